package shard

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// The will of a persistent session is in the log from CONNECT on. When the connection ends without a DISCONNECT that
// discards it, it becomes a delayed message (see delay.go) that is due after the will's delay, and that the session
// can cancel as long as the delay lasts. A will that a crash leaves in the log without a time is that of a client
// that was connected: its delay begins with the next start, or in a cluster when its claim is free.

// Will is a client's will.
type Will = record.Will

// StoredWill is a will in the log.
type StoredWill struct {
	delayed
	delay, wait, lifetime int64
	due                   int64 // when it is published; never while the connection lives
	claimed               bool  // it is scheduled, but its session is about to decide otherwise
}

// A willEvent is a reason to decide about a will. The values are on the wire.
type willEvent uint8

const (
	connectionClosed willEvent = iota // the client has discarded the will
	connectionLost
	clientReconnected
	sessionEnded
)

// after returns the state and the due time of the will after an event.
func (w *StoredWill) after(e willEvent, now int64) (record.WillState, int64) {
	pending := w.due == never
	switch {
	case e == connectionClosed, e == clientReconnected && (pending && w.delay > 0 || !pending && now < w.due-w.wait):
		return record.WillDiscarded, never
	case e == connectionLost && w.delay != 0:
		return record.WillScheduled, now + w.delay + w.wait
	case e == connectionLost, pending:
		return record.WillReleased, now + w.wait
	}
	return record.WillReleased, min(w.due, now+w.wait)
}

// resolution returns the record that sets the state of the session's will.
func (s *Session) resolution(state record.WillState, due int64) *record.ResolveWill {
	return &record.ResolveWill{VirtualHost: s.host.name, Queue: s.queue.id, State: state, Due: due}
}

// HasWill reports whether the log has a will of the session.
func (s *Session) HasWill() bool { return s.hasWill.Load() }

// ReplaceWill gives the session the will of its next connection; nil for none. If this connection takes over
// another, the other's will is published, unless it has a delay: then it is discarded, as is a scheduled one whose
// delay has not ended. Replaced reports whether the client has come back in time for that.
func (s *Session) ReplaceWill(w *Will) (made *StoredWill, replaced bool, err error) {
	if w == nil && !s.hasWill.Load() {
		return nil, false, nil
	}
	o := &willOp{will: w, event: clientReconnected}
	if err := s.decide(o); err != nil {
		return nil, false, err
	}
	return o.made, o.discarded, nil
}

// DiscardWill discards the will of a connection, if the session still has it.
func (s *Session) DiscardWill(w *StoredWill) error {
	if w == nil {
		return nil
	}
	return s.decide(&willOp{only: w, event: connectionClosed})
}

// TriggerWill has the will of a connection published after its delay, if the session still has it.
func (s *Session) TriggerWill(w *StoredWill) error {
	if w == nil {
		return nil
	}
	return s.decide(&willOp{only: w, event: connectionLost})
}

// PublishWill publishes the will as the session ends. [MQTT5-3.1.2-8]
func (s *Session) PublishWill() error {
	if !s.durable || !s.hasWill.Load() {
		return nil
	}
	return s.decide(&willOp{event: sessionEnded})
}

// AwaitWills returns when the stored wills of the session's client that are due have been published, or when ctx ends.
func (s *Session) AwaitWills(ctx context.Context) {
	for shard := range s.host.store.ShardsEverFor(s.host.name, s.clientID) {
		if shard.forwards() {
			shard.client.Call(shardrpc.Call{Operation: shardrpc.AwaitWills}) //nolint:errcheck // the client goes on without its will
		} else {
			shard.nextDue.Await(ctx)
		}
	}
}

// decide runs an operation on the will of a session and returns when it is committed or failed. Until then no other
// decision about that will is possible, so it has no context that could end it.
func (s *Session) decide(o *willOp) error {
	if s.member != nil {
		return s.forwardWill(o)
	}
	s.willMu.Lock()
	defer s.willMu.Unlock()
	o.session, o.done = s, make(chan error, 1)
	s.queue.shard.Post(o)
	return <-o.done
}

// willOp decides about the session's current will, and gives it another one. The caller holds the session's willMu,
// so that the shard's state equals that of the log.
type willOp struct {
	session *Session
	only    *StoredWill // the will to decide about, if it is still current; nil for any
	event   willEvent
	will    *Will // the next will; nil for none
	stores  bool  // the log may refuse it like a message
	done    chan error

	resolve   *record.ResolveWill // the decision about the old will; nil for none
	discarded bool                // the old will is discarded, though its user may publish it; in a cluster: there was one
	keep      *record.KeepWill    // of the next will; nil for none
	made      *StoredWill
}

func (o *willOp) Size() int64 { return 0 }
func (o *willOp) Abandon()    { o.done <- errcode.ErrClosed }

func (o *willOp) Run(s *Shard, now int64) {
	if err := s.CheckLeader(); err != nil {
		o.done <- err
		return
	}
	sess := o.session
	o.resolve, o.discarded = nil, false // it may run again
	if old := s.wills[sess]; old != nil && (o.only == nil || o.only == old) {
		o.resolve = sess.resolution(old.after(o.event, now))
		if o.discarded = o.resolve.State == record.WillDiscarded; !o.discarded && !s.mayReleaseWill(sess, old) {
			o.resolve = sess.resolution(record.WillDiscarded, never)
		}
		s.writeRecord(now, journal.Always, o.resolve)
		if old.due != never && !old.claimed { // it must not be published in the meantime
			old.claimed = true
			s.delays.Remove(old.due, old.delayed)
		}
	}
	if o.resolve == nil && o.will == nil {
		o.done <- nil
		return
	}
	if o.will != nil {
		o.keep = &record.KeepWill{VirtualHost: sess.host.name, Queue: sess.queue.id, Will: *o.will}
		o.keep.Offset = s.writeRecord(now, journal.Always, o.keep)
	}
	if o.stores {
		s.SetHasMessages()
	}
	s.OnCommit(o)
	s.ProposeIfFull(now)
}

func (o *willOp) Commit(s *Shard, now int64, index uint64) {
	if o.resolve != nil {
		s.applyProposed(now, index, o.session.host, o.resolve)
	}
	if o.keep != nil {
		s.applyProposed(now, index, o.session.host, o.keep)
		o.made = s.wills[o.session]
	}
	o.done <- nil
}

func (o *willOp) Fail(s *Shard, err error) {
	if commit.Repeats(err) && !o.stores {
		o.Run(s, s.store.Now())
		return
	}
	if w := s.wills[o.session]; w != nil && w.claimed {
		w.claimed = false
		s.delays.Add(w.due, w.delayed)
		s.announceDue()
	}
	o.done <- unavailable(err)
}

// mayReleaseWill reports whether the user of a session may publish its will. If the will cannot be read, that is
// noticed when it is due.
func (s *Shard) mayReleaseWill(sess *Session, w *StoredWill) bool {
	stored, err := s.bodies.ReadStored(w.ref)
	return err != nil || sess.host.Hooks.MayPublishWill(sess, stored.Message)
}

// dropWill drops the will of a session without a decision about it. If it is scheduled, it was being published,
// which the log records only afterwards.
func (s *Shard) dropWill(sess *Session) {
	switch w := s.wills[sess]; {
	case w == nil:
	case w.due != never:
		s.releaseWill(w.delayed)
	default:
		s.resolveWill(sess, record.WillDiscarded, never)
	}
}

// resolveWill applies a decision about the will of a session.
func (s *Shard) resolveWill(sess *Session, state record.WillState, due int64) {
	w := s.wills[sess]
	if w.due != never { // it was scheduled
		delete(s.scheduledWills, w.delayed)
		if !w.claimed {
			s.delays.Remove(w.due, w.delayed)
		}
		w.host.delayed.Add(-1)
	}
	w.due, w.claimed = due, false
	if state == record.WillDiscarded {
		s.removeLive(w.ref)
	} else {
		w.host.delayed.Add(1)
		s.delays.Add(due, w.delayed)
	}
	if state == record.WillScheduled {
		s.scheduledWills[w.delayed] = sess
		sess.setWill(w)
		return
	}
	delete(s.wills, sess)
	sess.setWill(nil)
}

// releaseWill removes a scheduled will from its session, which cannot cancel it any more.
func (s *Shard) releaseWill(d delayed) {
	if sess := s.scheduledWills[d]; sess != nil {
		delete(s.scheduledWills, d)
		delete(s.wills, sess)
		sess.setWill(nil)
	}
}

// scheduleOrphanedWills begins the delay of the wills of clients that were connected when the broker was killed.
func (s *Shard) scheduleOrphanedWills(now int64) {
	for sess, w := range s.wills {
		if w.due == never { // if the record is refused, its client is still connected for the next start
			o := &recordOp{host: sess.host, records: []record.Record{sess.resolution(w.after(connectionLost, now))}}
			o.Run(s, now)
		}
	}
}
