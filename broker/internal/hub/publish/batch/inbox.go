package batch

import (
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/dedup"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// An Inbox gives the messages of a peer's parcels to this node's ephemeral objects, as a local publisher's batch does. It implements
// ephemeral.Inbox.
type Inbox struct {
	peer     *ephemeral.Peer
	batch    Batch // of the virtual host of the last parcel; the token of a message is its index plus one
	route    []arrival
	refusals []ephemeral.Refusal
	reserved map[ephemeral.Ticket][]reservation
}

// A reservation has the messages of a parcel whose transaction has no outcome yet.
type reservation struct {
	shard.Reservation
	host  *client.Host
	bytes int64 // that are counted in its memory
}

// An arrival is a destination of the next messages.
type arrival struct {
	Target
	qos uint8
}

// errHomeFull refuses a message for which the node of its subscriber has no memory.
var errHomeFull = errcode.Wrapf(errcode.TooMany, budget.ErrExhausted, "the messages of the vhost exceed its share of limits.memoryBudgetBytes on the node of a subscriber")

// NewInbox returns the inbox for the parcels of a peer.
func NewInbox(from *ephemeral.Peer) *Inbox { return &Inbox{peer: from} }

// Route implements ephemeral.Inbox. It leaves out the objects that have ended.
func (in *Inbox) Route(to []ephemeral.Destination) {
	b := &in.batch
	in.route = in.route[:0]
	for _, d := range to {
		o, ok := in.peer.Node().Object(d.ID).(interface{ Queue() *client.Queue })
		if !ok {
			continue
		}
		if host := o.Queue().Host(); host != b.host {
			messages := b.messages // those that had no destination
			*b = New(host, nil)
			b.messages = messages
		}
		in.route = append(in.route, arrival{b.Target(o.Queue()), d.QoS})
	}
}

// Add implements ephemeral.Inbox.
func (in *Inbox) Add(m *message.Message, key *record.DedupKey) {
	b := &in.batch
	i := b.Add(m)
	if key != nil {
		b.once.tag = b.once.newTag(dedup.Message{DedupKey: *key})
	}
	for _, to := range in.route {
		b.Enqueue(i, to.Target, nil, to.qos, uint64(i)+1)
	}
	b.once.tag = nil
}

// These bound the memory that an inbox keeps for the next parcel, and the unused targets that it keeps, whose queues may have ended.
const (
	maxKeptBytes   = 1 << 20
	maxKeptTargets = 256
)

// Submit implements ephemeral.Inbox.
func (in *Inbox) Submit(t ephemeral.Ticket, alarmed bool) []ephemeral.Refusal {
	b := &in.batch
	if in.refusals = in.refusals[:0]; len(b.local) > 0 {
		in.submit(t, alarmed)
		in.raiseAlarms()
	}
	idle := b.Targets() - len(b.local)
	clear(in.route)
	b.reset()
	if b.load = 0; b.KeptBytes() > maxKeptBytes || idle > maxKeptTargets {
		b.Forget()
	}
	return in.refusals
}

// raiseAlarms has the peer's publishers wait while the memory of the parcel's virtual host is full, or the backlog of one of its queues.
func (in *Inbox) raiseAlarms() {
	b := &in.batch
	memory := b.host.Memory()
	if memory.Full() {
		in.peer.Block(ephemeral.Alarm{VirtualHost: b.host.Name()}, func(ended <-chan struct{}) { memory.Wait(nil, ended) })
	}
	if !memory.HasFullBacklog() {
		return
	}
	for _, l := range b.local {
		over := l.queue.FullBacklog().Full()
		if over == nil {
			continue
		}
		what := ephemeral.Alarm{VirtualHost: b.host.Name()}
		if b.host.Store().FeatureLevel() >= feature.Fates {
			what.Object = l.queue.Ephemeral().ID
		}
		in.peer.Block(what, func(ended <-chan struct{}) {
			select {
			case <-over:
			case <-ended:
			}
		})
	}
}

func (in *Inbox) submit(t ephemeral.Ticket, alarmed bool) {
	b := &in.batch
	switch {
	case alarmed && farExceedsShare(b.host):
		in.refuseAll()
	case t != ephemeral.AtOnce:
		in.reserve(t)
	default:
		b.submitLocal(b.host.Store().Now())
		for _, r := range b.refused {
			in.refuse(int(r.Token-1), r.Queue.Unwrap(), errors.Is(r.Err, queue.ErrSealed))
		}
		b.refused = nil
	}
}

// reserve keeps the parcel's messages with room in their queues. It refuses the first message if a queue lacks room for them.
func (in *Inbox) reserve(t ephemeral.Ticket) {
	b := &in.batch
	bytes := b.heldCost()
	room, err := shard.Reserve(b.takeLocal())
	if full, ok := errors.AsType[*shard.TransactionFullError](err); ok {
		in.refuse(0, full.Queue, full.Sealed)
		return
	}
	if in.reserved == nil {
		in.reserved = make(map[ephemeral.Ticket][]reservation)
	}
	b.host.Memory().AddTransient(bytes)
	in.reserved[t] = append(in.reserved[t], reservation{room, b.host, bytes})
}

// Resolve implements ephemeral.Inbox.
func (in *Inbox) Resolve(t ephemeral.Ticket, commits bool) {
	for _, r := range in.reserved[t] {
		if r.host.Memory().AddTransient(-r.bytes); commits {
			r.Commit()
		} else {
			r.Release()
		}
	}
	delete(in.reserved, t)
}

// Close implements ephemeral.Inbox.
func (in *Inbox) Close() {
	for t := range in.reserved {
		in.Resolve(t, false)
	}
}

func (in *Inbox) refuse(message int, q *shard.Queue, sealed bool) {
	r := ephemeral.Refusal{Message: message, ID: q.Ephemeral().ID, Reason: ephemeral.Full}
	if sealed {
		r.Reason = ephemeral.Sealed
	}
	in.refusals = append(in.refusals, r)
}

// refuseAll refuses the messages of a publisher that could not wait for memory, as Batch.Admit does.
func (in *Inbox) refuseAll() {
	b := &in.batch
	for _, l := range b.local {
		for i := range l.items {
			in.refusals = append(in.refusals, ephemeral.Refusal{Message: int(l.items[i].message), ID: l.queue.Ephemeral().ID, Reason: ephemeral.NoMemory})
		}
		l.items = l.items[:0]
	}
	b.host.Store().Stats().Refused.Add(uint64(len(in.refusals)))
}
