package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// A WillOp decides about a session's current will, and gives the session another will. No other WillOp of the session may be under
// way, so that the shard's state equals the log.
type WillOp struct {
	Session *state.Session
	Event   state.WillEvent
	Only    *state.Will  // the will to decide about, if it is still current; nil for any
	Next    *record.Will // nil for none
	Stores  bool         // the log may refuse it like a message
	Done    chan error   // gets the outcome, also when the store stops

	// The results.
	Discarded bool        // the old will is discarded, though its user may publish it
	Made      *state.Will // of Next

	resolve *record.ResolveWill // the decision about the old will; nil for none
	keep    *record.KeepWill    // of Next
}

// Size returns zero: the caller waits.
func (o *WillOp) Size() int64 { return 0 }

// Abandon fails the operation, as the shard stops.
func (o *WillOp) Abandon() { o.Done <- errcode.ErrClosed }

// Run writes the decision and the next will.
func (o *WillOp) Run(s *Shard, now int64) {
	if err := s.CheckLeader(); err != nil {
		o.Done <- err
		return
	}
	sess := o.Session
	o.resolve, o.Discarded = nil, false // it may run again
	if old := s.Replica.Wills.Of(sess); old != nil && (o.Only == nil || o.Only == old) {
		o.resolve = sess.Resolution(old.After(o.Event, now))
		if o.Discarded = o.resolve.State == record.WillDiscarded; !o.Discarded && !o.mayRelease(s, old) {
			o.resolve = sess.Resolution(old.After(state.ConnectionClosed, now))
		}
		s.WriteRecord(now, journal.Always, o.resolve)
		s.Replica.Wills.Reserve(old)
	}
	if o.resolve == nil && o.Next == nil {
		o.Done <- nil
		return
	}
	if o.Next != nil {
		o.keep = &record.KeepWill{VirtualHost: sess.Queue().Host.Name(), Queue: sess.Queue().ID, Will: *o.Next}
		o.keep.Offset = s.WriteRecord(now, journal.Always, o.keep)
	}
	if o.Stores {
		s.SetHasMessages()
	}
	s.OnCommit(o)
	s.ProposeIfFull(now)
}

// mayRelease reports whether the session's user may publish its will. If the will cannot be read, that is noticed when it is due.
func (o *WillOp) mayRelease(s *Shard, w *state.Will) bool {
	stored, err := s.bodies.ReadStored(w.Ref)
	return err != nil || HostOf(w.Host).Hooks.MayPublishWill(o.Session, stored.Message)
}

// Commit applies the records.
func (o *WillOp) Commit(s *Shard, now int64, index uint64) {
	if o.resolve != nil {
		s.Replica.ApplyProposed(now, index, o.Session.Queue().Host, o.resolve)
	}
	if o.keep != nil {
		s.Replica.ApplyProposed(now, index, o.Session.Queue().Host, o.keep)
		o.Made = s.Replica.Wills.Of(o.Session)
	}
	o.Done <- nil
}

// Fail writes the records again if only the messages of their entry were refused.
func (o *WillOp) Fail(s *Shard, err error) {
	if commit.Repeats(err) && !o.Stores {
		o.Run(s, s.store.Now())
		return
	}
	s.Replica.Wills.Unreserve(o.Session)
	o.Done <- Unavailable(err)
}
