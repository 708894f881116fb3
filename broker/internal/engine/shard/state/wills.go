package state

import (
	"iter"
	"maps"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// Wills has the wills of the shard's sessions. A will is in the log from CONNECT on, and is pending. When the connection ends without
// a DISCONNECT that discards the will, it becomes a delayed message that is due after the will's delay. The session can cancel it as
// long as the delay lasts. A will that a crash leaves pending belongs to a client that was connected: its delay begins with the next
// start, or in a cluster when its claim is free.
type Wills struct {
	replica   *Replica
	bySession map[*Session]*Will
	scheduled map[Delayed]*Session // the sessions whose wills wait among the delayed messages
}

// A Will is a will in the log.
type Will struct {
	Delayed
	delay, wait, lifetime int64
	due                   int64 // when it is published; never while it is pending
	reserved              bool  // see Wills.Reserve
}

// never is the due time of a pending will.
const never = 0

// A WillEvent is a reason to decide about a will. The values are on the wire.
type WillEvent uint8

// The events.
const (
	ConnectionClosed WillEvent = iota // the client has discarded the will
	ConnectionLost
	ClientReconnected
	SessionEnded
)

// IsPending reports whether the will's connection is not known to have ended.
func (w *Will) IsPending() bool { return w.due == never }

// After returns the state and the due time of the will after an event.
func (w *Will) After(e WillEvent, now int64) (record.WillState, int64) {
	pending := w.IsPending()
	switch {
	case e == ConnectionClosed, e == ClientReconnected && (pending && w.delay > 0 || !pending && now < w.due-w.wait):
		return record.WillDiscarded, never
	case e == ConnectionLost && w.delay != 0:
		return record.WillScheduled, now + w.delay + w.wait
	case e == ConnectionLost, pending:
		return record.WillReleased, now + w.wait
	}
	return record.WillReleased, min(w.due, now+w.wait)
}

// Resolution returns the record that sets the state of the session's will.
func (s *Session) Resolution(state record.WillState, due int64) *record.ResolveWill {
	return &record.ResolveWill{VirtualHost: s.queue.Host.name, Queue: s.queue.ID, State: state, Due: due}
}

func newWills(r *Replica) Wills {
	return Wills{replica: r, bySession: make(map[*Session]*Will), scheduled: make(map[Delayed]*Session)}
}

// Of returns the will of a session; nil if it has none.
func (ws *Wills) Of(s *Session) *Will { return ws.bySession[s] }

// All yields the wills with their sessions, in any order.
func (ws *Wills) All() iter.Seq2[*Session, *Will] { return maps.All(ws.bySession) }

// Reserve keeps a scheduled will from being published while another decision about it is on its way to the log.
func (ws *Wills) Reserve(w *Will) {
	if !w.IsPending() && !w.reserved {
		w.reserved = true
		ws.replica.Delays.schedule.Remove(w.due, w.Delayed)
	}
}

// Unreserve is the reverse of Reserve, for a decision that was not written.
func (ws *Wills) Unreserve(s *Session) {
	if w := ws.Of(s); w != nil && w.reserved {
		w.reserved = false
		ws.replica.Delays.add(DelayedEntry{Due: w.due, Value: w.Delayed})
	}
}

func (ws *Wills) apply(e entry, rec record.Record) bool {
	switch rec := rec.(type) {
	case *record.KeepWill:
		if s := ws.replica.Clients.Session(rec.Queue); s != nil {
			ref := queue.Ref{Index: e.index, At: rec.Offset, Share: max(1, uint32(rec.Message.Size()))}
			ws.drop(s)
			ws.put(s, &Will{Delayed: Delayed{s.queue.Host, ref}, delay: rec.Delay, wait: rec.Wait, lifetime: rec.Lifetime})
		}
	case *record.ResolveWill:
		if s := ws.replica.Clients.Session(rec.Queue); ws.Of(s) != nil {
			ws.resolve(s, rec.State, rec.Due)
			ws.replica.owner.DelaysChanged()
		}
	default:
		return false
	}
	return true
}

// put gives a session a will. Delays has counted a scheduled will.
func (ws *Wills) put(s *Session, w *Will) {
	ws.bySession[s] = w
	if s.setWill(w); w.IsPending() {
		ws.replica.addLive(w.Ref)
	} else {
		ws.scheduled[w.Delayed] = s
	}
}

// resolve applies a decision about the will of a session.
func (ws *Wills) resolve(s *Session, state record.WillState, due int64) {
	w, delays := ws.Of(s), &ws.replica.Delays.schedule
	if !w.IsPending() {
		delete(ws.scheduled, w.Delayed)
		if !w.reserved {
			delays.Remove(w.due, w.Delayed)
		}
		w.count(-1)
	}
	w.due, w.reserved = due, false
	if state == record.WillDiscarded {
		ws.replica.RemoveLive(w.Ref)
	} else {
		w.count(1)
		delays.Add(due, w.Delayed)
	}
	if state == record.WillScheduled {
		ws.scheduled[w.Delayed] = s
		s.setWill(w)
		return
	}
	delete(ws.bySession, s)
	s.setWill(nil)
}

// release takes a delayed message from its session, if it is a scheduled will, and returns that session. It cannot be cancelled any more.
func (ws *Wills) release(d Delayed) *Session {
	s := ws.scheduled[d]
	if s != nil {
		delete(ws.scheduled, d)
		delete(ws.bySession, s)
		s.setWill(nil)
	}
	return s
}

// drop drops the will of a session without a decision about it. If it is scheduled, it was being published, which the log records
// only afterwards.
func (ws *Wills) drop(s *Session) {
	switch w := ws.Of(s); {
	case w == nil:
	case w.IsPending():
		ws.resolve(s, record.WillDiscarded, never)
	default:
		ws.release(w.Delayed)
	}
}

func (ws *Wills) capture(c *checkpoint.State) {
	for s, w := range ws.bySession {
		w.capture(c, s)
	}
}

func (w *Will) capture(c *checkpoint.State, of *Session) {
	c.Wills = append(c.Wills, checkpoint.Will{Queue: of.queue.ID, Delay: w.delay, Wait: w.wait, Lifetime: w.lifetime, Due: w.due, Ref: w.Ref})
}

func (ws *Wills) restore(c *checkpoint.State) error {
	for _, w := range c.Wills {
		if s := ws.replica.Clients.Session(w.Queue); s != nil { // otherwise it was deleted since
			ws.put(s, &Will{Delayed: Delayed{s.queue.Host, w.Ref}, delay: w.Delay, wait: w.Wait, lifetime: w.Lifetime, due: w.Due})
		}
	}
	return nil
}

func (ws *Wills) clear(*checkpoint.State) {
	for _, w := range ws.bySession {
		if w.reserved {
			w.count(-1)
		}
	}
	clear(ws.bySession)
	clear(ws.scheduled)
}

// eachRef leaves the wills with a time to Delays.
func (ws *Wills) eachRef(_, _ uint64, fn func(queue.Ref)) {
	for _, w := range ws.bySession {
		if w.IsPending() {
			fn(w.Ref)
		}
	}
}

// dropHost does nothing: the wills have ended with their sessions.
func (*Wills) dropHost(entry, *Host) {}
