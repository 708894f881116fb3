package dedup

import (
	"iter"
	"maps"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
)

// A Table has the deduplication entries of one shard, including those on their way to its log. It belongs to the shard's goroutine.
// The zero value is empty.
type Table struct {
	rows   map[record.DedupKey]*row
	newest map[uint64]*row // by producer

	peakRows, peakProducers int // see capacity.TrimMap
}

// A row is an entry in the list of its producer. A list needs less memory than a map for each producer, since most producers have one entry.
type row struct {
	Entry
	id           record.MessageID
	older, newer *row
}

// Entry is a shard's state of one deduplication entry.
type Entry struct {
	Written bool     // the log has the deduplication entry
	writes  uint16   // log entries with it that are not committed yet
	Shards  uint16   // for tags: how many shards take the message, as the log has it
	Shares  []uint32 // the shared subscriptions that have the message; see record.DedupShare
}

// keptRows is for how many entries a table keeps room, however few it has. The budget does not count the room of removed entries.
const keptRows = 1 << 13

// Len returns the number of entries.
func (t *Table) Len() int { return len(t.rows) }

// Has reports whether an entry is in the log or on its way there.
func (t *Table) Has(k record.DedupKey) bool { return t.rows[k] != nil }

// Get returns an entry; the zero Entry if there is none.
func (t *Table) Get(k record.DedupKey) Entry {
	if r := t.rows[k]; r != nil {
		return r.Entry
	}
	return Entry{}
}

// Set adds or replaces an entry.
func (t *Table) Set(k record.DedupKey, e Entry) { t.open(k).Entry = e }

// Keys yields the keys of all entries, in any order.
func (t *Table) Keys() iter.Seq[record.DedupKey] { return maps.Keys(t.rows) }

// WrittenBy yields a producer's messages whose entries the log has. It reads no entry of another producer.
func (t *Table) WrittenBy(producer uint64) iter.Seq[record.MessageID] {
	return func(yield func(record.MessageID) bool) {
		for r := t.newest[producer]; r != nil; r = r.older {
			if r.Written && !yield(r.id) {
				return
			}
		}
	}
}

// open returns the row of a key, which it adds if there is none.
func (t *Table) open(k record.DedupKey) *row {
	if r := t.rows[k]; r != nil {
		return r
	}
	if t.rows == nil {
		t.rows, t.newest = make(map[record.DedupKey]*row), make(map[uint64]*row)
	}
	r := &row{id: k.MessageID, older: t.newest[k.Producer]}
	if r.older != nil {
		r.older.newer = r
	}
	t.rows[k], t.newest[k.Producer] = r, r
	return r
}

func (t *Table) remove(k record.DedupKey, r *row) {
	delete(t.rows, k)
	t.rows = capacity.TrimMap(t.rows, &t.peakRows, 1, keptRows)
	if r.older != nil {
		r.older.newer = r.newer
	}
	switch {
	case r.newer != nil:
		r.newer.older = r.older
	case r.older != nil:
		t.newest[k.Producer] = r.older
	default:
		delete(t.newest, k.Producer)
		t.newest = capacity.TrimMap(t.newest, &t.peakProducers, 1, keptRows)
	}
}

// Propose records that an entry is on its way to the log. Add or Fail follows.
func (t *Table) Propose(k record.DedupKey) { t.open(k).writes++ }

// Add applies a record of the log, proposed or replayed.
func (t *Table) Add(rec *record.Dedup) {
	r := t.open(rec.DedupKey)
	r.Entry = Entry{Written: true, writes: max(r.writes, 1) - 1, Shards: rec.Shards}
}

// AddShare applies a record that adds a shared subscription to an entry.
func (t *Table) AddShare(rec *record.DedupShare) {
	if r := t.rows[rec.DedupKey]; r != nil && r.Written {
		r.Shares = append(r.Shares, rec.Share)
	}
}

// Fail is the reverse of Propose.
func (t *Table) Fail(k record.DedupKey) {
	switch r := t.rows[k]; {
	case r == nil:
	case r.Written || r.writes > 1:
		r.writes--
	default:
		t.remove(k, r)
	}
}

// Complete applies a record that removes entries.
func (t *Table) Complete(rec *record.Complete) {
	for _, id := range rec.Messages {
		k := record.DedupKey{Producer: rec.Producer, MessageID: id}
		switch r := t.rows[k]; {
		case r == nil:
		case r.writes > 0: // of the next message with that ID
			r.Entry = Entry{writes: r.writes}
		default:
			t.remove(k, r)
		}
	}
}

// Records returns the entries that the log has, in any order.
func (t *Table) Records() (packets, tags []record.Dedup, shares []record.DedupShare) {
	for k, e := range t.rows {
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
