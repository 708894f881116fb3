// Package terminus keeps the broker's ends of AMQP 1.0 links, sources and targets, which may outlive their links and
// connections: a node, a lifetime, and the state of unsettled deliveries. Links attach to a terminus and detach; it ends when
// one of them is closed, or when it expires. It sends no frames. 2 §2.6.3, 3 §3.5.3, 3 §3.5.4
//
// A terminus has one owner, which alone reads and changes it: the reader of the connection on which its link is or was
// last, and when that has ended, the goroutine that takes it out of the Registry.
package terminus

import (
	"unique"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
)

// A Terminus is a source or a target. C is the type of connections, and L the state of a detached link in its session.
type Terminus[C, L any] struct {
	Name Name
	Lifetime
	host   *hub.VirtualHost
	access *auth.Access
	origin uint64     // the connection to which its queue belongs
	claim  *hub.Claim // see claim.go; nil for none

	Queue   string       // deleted with the terminus; empty for none
	node    *DynamicNode // that the terminus is a link of; nil for none
	creator bool         // its link is the one for which the node was made
	Bound   bool         // Queue is the connection's own, and deleted with that

	// Of a source.
	Source  *frame.Source // as it was answered last
	Options string        // its queue and consumer options, in one string
	Holding

	// Of a target.
	Dedup *Deliveries // of deliveries that the sender has not settled; nil where none is kept
	Part  Part        // of a delivery that can be resumed

	// Account counts its memory until it is removed; Counted is the part for its attach. The owner sets both.
	Account *budget.Account
	Counted int64

	Link L // the owner sets and clears it

	// Guarded by Registry.mu.
	owner     *C    // whose reader owns the terminus; nil while it has no owner
	expiresAt int64 // second of the endpoint at which it expires; zero is never
	releaseAt int64 // at which its unsettled deliveries return to the queue; zero is never
	counted   bool  // in Registry.lasting
}

// Name identifies a link among all. Each user has names of its own: another user with the same container-id cannot take
// over its links. 2 §2.6.1
type Name struct {
	Container unique.Handle[Container]
	Link      string
	Role      frame.Role // the peer's
}

// Container is the client to which links belong. It is the same for all of them.
type Container struct {
	Host, User, ID string
	Identity       auth.Identity // of the user: one that was deleted and made again has other links
	Origin         uint64        // of the connection of one without an id, which no other one is; else zero
}

// Holding is the consumer of a suspended source, with its unsettled deliveries.
type Holding struct {
	Consumer *hub.Consumer // nil while a link has it, or nothing is held
	Outcome  queue.Outcome // of deliveries that have none when the source goes
	Failed   bool          // the receiver failed, or its connection was lost
}

// Release returns the deliveries to the queue.
func (h *Holding) Release() {
	if h.Consumer != nil {
		h.Consumer.CloseWith(h.Outcome)
		h.Consumer = nil
	}
}

// holdTimeout returns for how many seconds a suspended source may hold deliveries; zero is for ever.
func (t *Terminus[C, L]) holdTimeout(limits *config.Limits) int64 {
	if t.Consumer == nil {
		return 0
	}
	return (unacked.Timeout(t.Consumer, limits) + 999) / 1000
}

// Empty reports whether nothing would be lost with the terminus: the next attach has all that is needed to create it again.
func (t *Terminus[C, L]) Empty() bool {
	return t.Consumer == nil && t.node == nil && (t.Queue == "" || t.Policy == frame.ExpireNever) && t.Part.Tag == "" &&
		(t.Dedup == nil || t.Dedup.Len() == 0 && (!t.Dedup.Durable() || t.Policy == frame.ExpireNever))
}

// A Client is the connection that attaches a link.
type Client struct {
	Host   *hub.VirtualHost
	Access *auth.Access
	Origin uint64
	Limits *config.Limits
}

// NameOf returns the name of the link that the client attaches under a container-id.
func (c Client) NameOf(container string, a *frame.Attach) Name {
	at := Container{Host: c.Host.Name(), User: c.Access.User(), Identity: c.Access.Identity(), ID: container}
	if at.ID == "" {
		at.Origin = c.Origin
	}
	return Name{Container: unique.Make(at), Link: a.Name, Role: a.Role}
}
