package shard

import (
	"fmt"
	"maps"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Documents are changed optimistically. A node reads them from its own replica, computes their next values, and asks the leader to write
// those unless a document that it has read has changed. So a shard never parses a document, and a repeated request needs no stored result.
// The alternative, to run the change at the leader, would keep the shard's queues waiting for JSON.

// documents is the leader's state for the changes of documents.
type documents struct {
	pending map[documentKey]struct{} // on their way to the log
	turns   map[documentKey]turn
	holds   map[record.TransactionID]struct{} // see HoldNotices
	sweep   *time.Timer                       // nil unless it runs
}

type documentKey struct {
	host *state.Host
	key  string
}

// A turn keeps a document for the next attempt of a node that has lost a conflict. Otherwise the node with the most current replica, which
// is the leader, would win every time.
type turn struct {
	member uint64
	until  int64
}

const (
	turnMillis = 50
	// maxTurns is how many turns there may be before those that have ended are dropped.
	maxTurns = 1024
)

// An EditOp carries out a shardrpc.Edit.
type EditOp struct {
	*shardrpc.Edit
	In     *state.Host
	Member uint64      // that has sent it; zero for this node's own
	Done   func(error) // called on the shard's goroutine; nil when no caller waits

	// Conflicts is set by Run if it has refused the edit. Done then waits for the entries that it conflicts with.
	Conflicts bool

	documents []record.Document
	notices   []record.Delay
}

// Size returns the bytes of the edit.
func (o *EditOp) Size() int64 { return int64(o.Edit.Size()) }

// Abandon fails the edit, as the shard stops.
func (o *EditOp) Abandon() { o.finish(errcode.ErrClosed) }

func (o *EditOp) finish(err error) {
	if o.Done != nil {
		o.Done(err)
	}
}

// Run writes the edit, unless it conflicts.
func (o *EditOp) Run(s *Shard, now int64) {
	err := s.CheckLeader()
	if err == nil && o.In.Deleted() {
		err = errcode.Errorf(errcode.NotFound, "vhost '%s' was deleted", o.In.Name())
	}
	if err != nil {
		o.finish(err)
		return
	}
	if o.Conflicts = !o.admit(s, now); !o.Conflicts {
		o.write(s, now)
	}
	if s.OnCommit(o); o.Member == 0 { // otherwise the service proposes the entry, with the watermark of the request
		s.ProposeIfFull(now)
	}
}

// admit reports whether the conditions hold, and it is the sender's turn.
func (o *EditOp) admit(s *Shard, now int64) bool {
	d := &s.documents
	for _, c := range o.Conditions {
		key := documentKey{o.In, c.Key}
		t, hasTurn := d.turns[key]
		if hasTurn && t.member != o.Member && now < t.until {
			return false
		}
		if _, pending := d.pending[key]; pending || s.Replica.Documents.Get(o.In, c.Key).Ref.Index != c.Index {
			d.giveTurn(key, turn{o.Member, now + turnMillis}, now)
			return false
		}
	}
	for _, c := range o.Conditions {
		delete(d.turns, documentKey{o.In, c.Key})
	}
	return true
}

func (d *documents) giveTurn(key documentKey, t turn, now int64) {
	if len(d.turns) >= maxTurns {
		maps.DeleteFunc(d.turns, func(_ documentKey, t turn) bool { return t.until <= now })
	}
	if len(d.turns) < maxTurns {
		d.turns[key] = t
	}
}

func (o *EditOp) write(s *Shard, now int64) {
	o.documents, o.notices = make([]record.Document, len(o.Writes)), make([]record.Delay, len(o.Notices))
	for i, w := range o.Writes {
		s.documents.pending[documentKey{o.In, w.Key}] = struct{}{}
		rec := &o.documents[i]
		*rec = record.Document{VirtualHost: o.In.Name(), Key: w.Key, Expires: w.Expires, Value: w.Value}
		rec.Offset = s.WriteRecord(now, journal.Always, rec)
	}
	for i, m := range o.Notices {
		rec := &o.notices[i]
		*rec = record.Delay{VirtualHost: o.In.Name(), Due: s.NoticeTime(), Message: m}
		rec.Offset = s.WriteRecord(now, journal.Always, rec)
	}
	if !o.Essential {
		s.SetHasMessages()
	}
}

// Commit applies the records.
func (o *EditOp) Commit(s *Shard, now int64, index uint64) {
	if o.Conflicts {
		o.finish(shardrpc.ErrConflict)
		return
	}
	o.release(s)
	for i := range o.documents {
		s.Replica.ApplyProposed(now, index, o.In, &o.documents[i])
	}
	o.In.CountDelayed(int64(len(o.notices)))
	for i := range o.notices {
		s.Replica.ApplyProposed(now, index, o.In, &o.notices[i])
	}
	s.planSweep()
	o.finish(nil)
}

// Fail writes an essential edit again if only the messages of its entry were refused.
func (o *EditOp) Fail(s *Shard, err error) {
	if o.Conflicts {
		o.finish(shardrpc.ErrConflict)
		return
	}
	if commit.Repeats(err) && o.Essential && !o.In.Deleted() {
		o.write(s, s.store.Now())
		s.OnCommit(o)
		return
	}
	o.release(s)
	o.finish(Unavailable(err))
}

func (o *EditOp) release(s *Shard) {
	for _, w := range o.Writes {
		delete(s.documents.pending, documentKey{o.In, w.Key})
	}
}

// ReadDocument returns the value of a key and the index of its entry; zero if it has none. An expired key has an index and no value. The
// shard's goroutine calls it.
func (s *Shard) ReadDocument(h *state.Host, key string) (value []byte, index uint64, err error) {
	e := s.Replica.Documents.Get(h, key)
	if e.Ref.Index == 0 || e.HasExpired(s.store.Now()/1000) {
		return nil, e.Ref.Index, nil
	}
	if value, err = s.bodies.ReadDocument(e.Ref); err != nil {
		s.damaged(fmt.Errorf("document %q in vhost %q: %w", key, h.Name(), err))
		return nil, 0, errcode.Wrap(errcode.Unavailable, "a document cannot be read from the disk: see the broker's log", err)
	}
	return value, e.Ref.Index, nil
}

const (
	// sweepInterval is how long an expired document may keep its memory. No reader sees it meanwhile.
	sweepInterval = time.Minute
	// maxSwept is how many documents one edit removes.
	maxSwept = 1024
)

// planSweep has the leader look for expired documents after sweepInterval, if any document has a time.
func (s *Shard) planSweep() {
	if s.documents.sweep != nil || !s.IsLeader() {
		return
	}
	for _, x := range s.Replica.Documents.All() {
		if x.HasExpiring() {
			s.documents.sweep = crash.AfterFunc(sweepInterval, func() {
				s.Later(func(s *Shard, now int64) {
					s.documents.sweep = nil
					s.sweepDocuments(now)
				})
			})
			return
		}
	}
}

// sweepDocuments removes expired documents, and comes again at once after a removal.
func (s *Shard) sweepDocuments(now int64) {
	defer s.planSweep()
	for h, x := range s.Replica.Documents.All() {
		edit := &shardrpc.Edit{Essential: true}
		for _, key := range x.Expired(now/1000, maxSwept) {
			e, _ := x.Get(key)
			edit.Conditions = append(edit.Conditions, shardrpc.Condition{Key: key, Index: e.Ref.Index})
			edit.Writes = append(edit.Writes, shardrpc.DocumentWrite{Key: key})
		}
		if len(edit.Writes) == 0 || !h.Declared() || h.Deleted() {
			continue
		}
		(&EditOp{Edit: edit, In: h, Done: func(err error) {
			if err == nil {
				s.Later((*Shard).sweepDocuments)
			}
		}}).Run(s, now)
		return
	}
}
