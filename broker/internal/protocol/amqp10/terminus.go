package amqp10

import (
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// linkEnd is the broker's end of a link. The reader of the connection that owns it reads and changes it.
type linkEnd = terminus.Terminus[connection, detachedLink]

// detachedLink is the state of a link that was detached, with which it can continue in the same session. 2 §2.6.5
type detachedLink struct {
	session *session  // nil when that has ended
	holder  *outgoing // of a source: the link, whose deliveries still have their ids in the session; nil for none
	carried *delivery // of a target: one that has begun; nil for none
}

// dropDeliveries takes the deliveries of the link out of its session.
func (d *detachedLink) dropDeliveries() {
	if d.holder == nil {
		return
	}
	d.holder.abandon()
	d.holder.drop()
	d.holder = nil
}

// client returns the connection as package terminus needs it.
func (c *connection) client() terminus.Client {
	return terminus.Client{Host: c.Host, Access: c.Access, Origin: c.Origin, Limits: &c.Config.Limits}
}

// expire ends the termini whose time is up.
func (e *Endpoint) expire() {
	gone, back, owners := e.termini.Expire(e.now())
	for c := range owners {
		c.runOnReader(c.expire)
	}
	if len(gone)+len(back) == 0 {
		return
	}
	e.Go(func() { // ends when the hub has answered
		for i := range back {
			back[i].Release()
		}
		for _, t := range gone {
			e.termini.Dispose(t)
		}
	})
}

// expire ends the termini of the connection whose time is up. The reader calls it.
func (c *connection) expire() {
	ts, now := c.endpoint.termini, c.endpoint.now()
	for t := range c.suspended {
		switch due, release := ts.Overdue(t, now); {
		case due:
			delete(c.suspended, t)
			t.Link.dropDeliveries()
			ts.Remove(t)
			c.endpoint.termini.Dispose(t)
		case release:
			t.Link.dropDeliveries()
			t.Release()
			delete(c.suspended, t)
			c.leaveTerminus(t, terminus.Detached)
		}
	}
}

// holding returns the state that the link leaves to its source. Its deliveries have the default-outcome when that goes;
// accepted counts as released, since the receiver may never have seen a message. A release because the receiver failed, or
// was lost, counts against the queue's delivery limit. 3 §3.5.3
func (l *outgoing) holding(how terminus.Cause) terminus.Holding {
	o := l.defaultOutcome
	if o == queue.Accept {
		o = queue.Release
	}
	cause := l.session.conn.End.Cause()
	failed := how.Fails() && !l.releases && !errors.Is(cause, endpoint.ErrShutdown) && !errors.Is(cause, hub.ErrClaimLost)
	if o == queue.Release && failed {
		o = queue.Requeue
	}
	return terminus.Holding{Consumer: l.hub, Outcome: o, Failed: failed}
}

// leaveTerminus ends the link endpoint of a terminus of the connection, which stays for another one or goes.
func (c *connection) leaveTerminus(t *linkEnd, how terminus.Cause) {
	if how == terminus.Failed {
		t.Release()
		if how = terminus.Detached; t.Bound || t.HasNode() {
			how = terminus.Closed
		}
	}
	switch {
	case t.Bound && how == terminus.ConnectionEnded, !t.Survives(how):
		t.Link.dropDeliveries()
		c.endpoint.termini.Remove(t)
		c.endpoint.termini.Dispose(t)
	case how != terminus.Stolen && t.Link.carried == nil && t.Empty():
		t.Link.dropDeliveries()
		c.endpoint.termini.Remove(t)
		t.Forget()
	case how == terminus.ConnectionEnded:
		c.endpoint.termini.Suspend(t, how, c.endpoint.now(), &c.Config.Limits, true)
	default:
		if c.suspended == nil {
			c.suspended = make(map[*linkEnd]struct{})
		}
		c.suspended[t] = struct{}{}
		c.endpoint.termini.Suspend(t, how, c.endpoint.now(), &c.Config.Limits, false)
	}
}

// endSuspended ends the termini that were suspended only within a session or the connection.
func (c *connection) endSuspended(how terminus.Cause, s *session) {
	for t := range c.suspended {
		if s != nil && t.Link.session != s {
			continue
		}
		t.Link.dropDeliveries()
		t.Link = detachedLink{}
		delete(c.suspended, t)
		c.leaveTerminus(t, how)
	}
}

// now returns the second of the endpoint.
func (e *Endpoint) now() int64 { return int64(e.Seconds()) + 1 }
