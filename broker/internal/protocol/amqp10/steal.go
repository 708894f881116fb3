package amqp10

import (
	"errors"
	"log/slog"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
)

// claim makes the connection the owner of the terminus of a link's name. If another link has that name, it ends. 2 §2.6.1
func (c *connection) claim(a *frame.Attach, size int) (*linkEnd, error) {
	t, err := c.own(c.client().NameOf(c.container, a))
	if err != nil {
		return nil, err
	}
	if err = c.admitTerminus(t, a, size); err == nil {
		err = c.endpoint.termini.Acquire(t, c.client(), a)
	}
	if err != nil {
		c.leaveTerminus(t, terminus.Detached)
		return nil, err
	}
	return t, nil
}

// own is claim among the connections of this node.
func (c *connection) own(name terminus.Name) (*linkEnd, error) {
	for {
		t, other := c.endpoint.termini.Own(name, c)
		switch {
		case other != nil:
			c.Log(slog.LevelDebug, "link is stolen", "link", name.Link, "from", other.Address())
			if err := c.steal(name, other); err != nil {
				return nil, err
			}
		case !c.detachStolen(t): // it did not survive that its link was stolen
		case c.endpoint.termini.RemoveIfDemanded(t):
			t.Link.dropDeliveries()
			c.endpoint.surrender(t)
		default:
			return t, nil
		}
	}
}

const (
	// stealTimeout is how long a connection has to give up a link before it is ended: it waits for its peer, or for room
	// that its own publishes need.
	stealTimeout = time.Second
	// stealGiveUpTimeout is how long it has altogether.
	stealGiveUpTimeout = 5 * time.Second
)

var errStolen = errors.New("another connection took over a link of this one, which did not answer")

// steal waits until another connection has given up a terminus. Meanwhile it runs the functions queued for this connection,
// which may be the other one.
func (c *connection) steal(name terminus.Name, other *connection) error {
	done := make(chan struct{})
	if !other.runOnReader(func() {
		other.handOver(name)
		close(done)
	}) {
		<-other.readerEnded.Done() // its reader has ended, and gives up all it has
		return nil
	}
	end, slow := time.After(stealGiveUpTimeout), time.After(stealTimeout)
	asked, stopping := c.tasks.Ready(), c.End.Done()
	for {
		select {
		case <-done:
			return nil
		case <-asked:
			c.tasks.Run(c, false)
		case <-slow:
			other.Stop(errStolen)
		case <-stopping:
			return fault.Link(frame.ResourceLocked, "link %q is attached by another connection", name.Link)
		case <-end:
			return fault.Link(frame.ResourceLocked, "link %q is attached by another connection, which did not give it up within %v", name.Link, stealGiveUpTimeout)
		}
	}
}

// handOver gives up the terminus of a name, which another connection has asked for. The reader calls it.
func (c *connection) handOver(name terminus.Name) {
	t := c.endpoint.termini.Owned(name, c)
	if t == nil || !c.detachStolen(t) {
		return
	}
	t.Link.dropDeliveries()
	t.Link = detachedLink{}
	c.endpoint.termini.Suspend(t, terminus.Stolen, c.endpoint.now(), &c.Config.Limits, true)
}

// detachStolen ends the link of a terminus of this connection; it returns false if the terminus is gone with it.
func (c *connection) detachStolen(t *linkEnd) bool {
	e := fault.Link(frame.Stolen, "link %q was attached again", t.Name.Link) // 2 §2.6.1
	if t.Name.Role == frame.Sender {
		if l := c.links.incoming.Get(t.Name.Link); l != nil {
			l.endWith(e, terminus.Stolen)
		}
	} else if l := c.links.outgoing.Get(t.Name.Link); l != nil {
		l.endWith(e, terminus.Stolen)
	}
	delete(c.suspended, t)
	return c.endpoint.termini.Owned(t.Name, c) == t
}

// A link that attaches through another node of a cluster is stolen in two steps: its connection hands the terminus over as it does for
// another connection, and the endpoint surrenders it. See package terminus.

// serveDemands surrenders the termini that other nodes want or may have, until the endpoint stops.
func (e *Endpoint) serveDemands() {
	var again <-chan time.Time // nil while no connection was asked
	for {
		select {
		case <-e.Stopping():
			return
		case <-e.termini.Demanded():
		case <-again:
		}
		again = nil
		for _, d := range e.termini.Demands() {
			if d.Owner == nil {
				e.Go(func() { e.surrender(d.Terminus) }) // ends when the hub has answered
				continue
			}
			if d.Owner.demand(d); again == nil {
				again = time.After(stealTimeout)
			}
		}
	}
}

// demand has the connection give up a terminus, or end. After the loss of a claim it always ends: a detach could not tell the peer
// that its link is there to be resumed, and its deliveries are in doubt.
func (c *connection) demand(d terminus.Demand[connection, detachedLink]) {
	switch t := d.Terminus; {
	case d.Lost:
		c.Stop(hub.ErrClaimLost)
	case time.Since(d.Since) >= stealTimeout:
		c.Stop(errStolen)
	case !d.Repeated:
		c.runOnReader(func() {
			if c.endpoint.termini.Owned(t.Name, c) == t {
				c.handOver(t.Name)
			}
		})
	}
}

// surrender gives up a terminus that was removed. Its dynamic node counts it until the link has had time to attach.
func (e *Endpoint) surrender(t *linkEnd) {
	if leaveNode := e.termini.Surrender(t); leaveNode != nil {
		e.Go(func() { // ends when the hub has answered
			select {
			case <-time.After(stealGiveUpTimeout):
			case <-e.Stopping():
			}
			leaveNode()
		})
	}
}
