package dedup

import "github.com/turnstone-mq/turnstone/broker/internal/engine/record"

// A Table has the deduplication entries of one shard, including those on their way to its log. It belongs to the shard's goroutine.
type Table map[record.DedupKey]Entry

// Entry is a shard's state of one deduplication entry.
type Entry struct {
	Written bool     // the log has the deduplication entry
	writes  uint16   // log entries with it that are not committed yet
	Shards  uint16   // for tags: how many shards take the message, as the log has it
	Shares  []uint32 // the shared subscriptions that have the message; see record.DedupShare
}

// Propose records that an entry is on its way to the log. Add or Fail follows.
func (t Table) Propose(k record.DedupKey) {
	e := t[k]
	e.writes++
	t[k] = e
}

// Add applies a record of the log, proposed or replayed.
func (t Table) Add(rec *record.Dedup) {
	t[rec.DedupKey] = Entry{Written: true, writes: max(t[rec.DedupKey].writes, 1) - 1, Shards: rec.Shards}
}

// AddShare applies a record that adds a shared subscription to an entry.
func (t Table) AddShare(rec *record.DedupShare) {
	if e := t[rec.DedupKey]; e.Written {
		e.Shares = append(e.Shares, rec.Share)
		t[rec.DedupKey] = e
	}
}

// Fail is the reverse of Propose.
func (t Table) Fail(k record.DedupKey) {
	if e := t[k]; e.Written || e.writes > 1 {
		e.writes--
		t[k] = e
	} else {
		delete(t, k)
	}
}

// Complete applies a record that removes entries.
func (t Table) Complete(rec *record.Complete) {
	for _, id := range rec.Messages {
		k := record.DedupKey{Producer: rec.Producer, MessageID: id}
		if e := t[k]; e.writes > 0 { // of the next message with that ID
			t[k] = Entry{writes: e.writes}
		} else {
			delete(t, k)
		}
	}
}

// Records returns the entries that the log has, in any order.
func (t Table) Records() (packets, tags []record.Dedup, shares []record.DedupShare) {
	for k, e := range t {
		for _, share := range e.Shares {
			shares = append(shares, record.DedupShare{DedupKey: k, Share: share})
		}
		switch {
		case !e.Written:
		case k.Tag != "":
			tags = append(tags, record.Dedup{DedupKey: k, Shards: e.Shards})
		default:
			packets = append(packets, record.Dedup{DedupKey: k})
		}
	}
	return packets, tags, shares
}
