package outcome

import (
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
)

// A Ledger has the deliveries of one session whose sender waits for their outcome. The zero value has none.
//
// The session's reader calls Await, AwaitRecorded, Release and Shrink without a lock. The other methods need the session's lock.
type Ledger struct {
	added    []run // since the last Flush
	unrouted []IDs // since the last Flush
	awaited  []run // guarded by the session's lock
}

// A run is deliveries whose tokens of the publisher and delivery-ids both rise by one.
type run struct {
	token  uint64
	first  uint32
	count  uint32
	second bool

	entry *terminus.Delivery // of a single delivery, whose sender may wait in another session now; nil for others
}

// Await notes a delivery whose outcome comes with a token.
func (l *Ledger) Await(token uint64, id uint32, second bool) {
	if n := len(l.added); n > 0 {
		a := &l.added[n-1]
		if a.entry == nil && a.second == second && a.token+uint64(a.count) == token && a.first+a.count == id {
			a.count++
			return
		}
	}
	l.added = append(l.added, run{token: token, first: id, count: 1, second: second})
}

// AwaitRecorded is Await for a delivery whose outcome is kept until its sender has settled it.
func (l *Ledger) AwaitRecorded(token uint64, id uint32, entry *terminus.Delivery) {
	l.added = append(l.added, run{token: token, first: id, count: 1, second: true, entry: entry})
}

// Release notes a delivery that went to no queue: the peer gets it back.
func (l *Ledger) Release(id uint32, second bool) {
	if n := len(l.unrouted); n > 0 {
		if r := &l.unrouted[n-1]; r.Second == second && r.Last+1 == id {
			r.Last = id
			return
		}
	}
	l.unrouted = append(l.unrouted, One(id, second))
}

// Shrink frees the memory of a ledger that was flushed.
func (l *Ledger) Shrink() { l.added, l.unrouted = nil, nil }

// Flush begins to wait for the deliveries of Await, and sends the outcomes of Release. It precedes the submission of their messages.
func (l *Ledger) Flush(w Writer) {
	if w.Out != nil {
		l.awaited = append(l.awaited, l.added...)
	}
	if w.Out != nil && len(l.unrouted) > 0 {
		w.Out.Append(func(dst []byte) []byte {
			for _, ids := range l.unrouted {
				dst = w.append(dst, ids, frame.Released)
			}
			return dst
		})
	}
	l.added, l.unrouted = l.added[:0], l.unrouted[:0]
}

// End follows the end of the session. Recorded deliveries get their outcomes all the same.
func (l *Ledger) End() {
	l.awaited = slices.DeleteFunc(l.awaited, func(a run) bool { return a.entry == nil })
}

// Moved is the outcome of a delivery whose link was resumed in another session.
type Moved struct {
	Session terminus.Session
	ID      uint32
	State   frame.State
}

// Confirm sends the outcomes of a confirmation, and returns the outcomes that other sessions must send. InDoubt reports that a
// refused message may be stored all the same. Such a message gets no outcome, and the connection must end.
func (l *Ledger) Confirm(w Writer, done hub.Confirmation) (moved []Moved, inDoubt bool) {
	if len(l.awaited) == 0 {
		return nil, false
	}
	c := confirmation{Ledger: l, to: w}
	write := func(dst []byte) []byte {
		for _, r := range done.Refused {
			dst = c.appendRefused(c.appendAccepted(dst, r.Token-1), r)
		}
		return c.appendAccepted(dst, done.UpTo)
	}
	if w.Out == nil {
		write(nil)
	} else {
		w.Out.Append(write)
	}
	return c.moved, c.inDoubt
}

// A confirmation is one call of Confirm.
type confirmation struct {
	*Ledger
	to      Writer
	moved   []Moved
	inDoubt bool
}

// appendAccepted accepts the awaited deliveries up to a token.
func (c *confirmation) appendAccepted(dst []byte, upTo uint64) []byte {
	for len(c.awaited) > 0 && c.awaited[0].token <= upTo {
		a := &c.awaited[0]
		if a.entry != nil {
			dst = c.appendRecorded(dst, upTo)
			continue
		}
		n := uint32(min(uint64(a.count), upTo-a.token+1))
		dst = c.to.append(dst, IDs{a.first, a.first + n - 1, a.second}, frame.Accepted)
		c.pop(n)
	}
	return dst
}

// appendRecorded accepts the recorded deliveries that are awaited next, as one range where they lie side by side.
func (c *confirmation) appendRecorded(dst []byte, upTo uint64) []byte {
	var ids IDs
	found := false
	for len(c.awaited) > 0 && c.awaited[0].token <= upTo && c.awaited[0].entry != nil {
		id, here := c.decide(c.awaited[0].entry, frame.Accepted)
		c.pop(1)
		switch {
		case !here:
		case found && ids.Last+1 == id:
			ids.Last = id
		default:
			if found {
				dst = c.to.append(dst, ids, frame.Accepted)
			}
			ids, found = One(id, true), true
		}
	}
	if found {
		dst = c.to.append(dst, ids, frame.Accepted)
	}
	return dst
}

// appendRefused rejects the delivery of a token, which is the first awaited delivery.
func (c *confirmation) appendRefused(dst []byte, r hub.Refusal) []byte {
	if len(c.awaited) == 0 || c.awaited[0].token != r.Token {
		return dst
	}
	a := c.awaited[0]
	if c.pop(1); errors.Is(r.Err, hub.ErrClaimLost) {
		c.inDoubt = true
		return dst
	}
	id, here, state := a.first, true, Rejected(fault.From(r.Err))
	if a.entry != nil {
		id, here = c.decide(a.entry, state)
	}
	if here {
		dst = c.to.append(dst, One(id, a.second), state)
	}
	return dst
}

// decide gives a recorded delivery its outcome; here is false if its sender does not wait for it in this session.
func (c *confirmation) decide(r *terminus.Delivery, state frame.State) (id uint32, here bool) {
	waiter, id := r.Decide(state)
	if here = waiter == c.to.Session; !here && waiter != nil {
		c.moved = append(c.moved, Moved{waiter, id, state})
	}
	return id, here
}

// pop takes out the first n awaited deliveries.
func (l *Ledger) pop(n uint32) {
	a := &l.awaited[0]
	a.token, a.first, a.count = a.token+uint64(n), a.first+n, a.count-n
	if a.count > 0 {
		return
	}
	if l.awaited = l.awaited[1:]; len(l.awaited) == 0 {
		l.awaited = nil
	}
}
