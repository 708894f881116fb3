package amqp10

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
)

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
	leaveNode := e.termini.Surrender(t)
	if leaveNode == nil {
		return
	}
	e.Go(func() { // ends when the hub has answered
		select {
		case <-time.After(stealGiveUpTimeout):
		case <-e.Stopping():
		}
		leaveNode()
	})
}
