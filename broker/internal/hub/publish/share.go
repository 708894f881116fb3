package publish

import (
	"cmp"
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/session"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// Forward publishes messages to members of shared subscriptions, each to a member of the group that group returns,
// and returns those that a member has refused. See session.Options.Forward for only.
func (h *Host) Forward(left []queue.Delivery, only session.Eligible, group func(*message.Message) *client.Queue) (refused []queue.Delivery) {
	for _, e := range message.Encodings {
		p, done := h.newForwarder(e)
		p.picker.Only = only
		for i, d := range left {
			if d.Message == nil || d.Message.Encoding != e {
				continue
			}
			g := group(d.Message)
			if placed := g != nil && p.forward(d.Message, g, uint64(i+1)); !placed && only != nil {
				refused = append(refused, d)
			}
		}
		if p.batch.HasToken() {
			p.Flush()
			for _, r := range <-done {
				refused = append(refused, left[r.Token-1])
			}
		}
	}
	return refused
}

// HandOver is Forward for messages that wait in a queue which this node leads, and returns the IDs of those that have found a member.
func (h *Host) HandOver(o session.HandOver) (handed []uint64, err error) {
	for _, e := range message.Encodings {
		p := h.NewPublisher(Options{Access: internal, Encoding: e})
		p.picker.Only = o.To
		var ids []uint64
		for _, d := range o.Messages {
			if d.Message.Encoding != e {
				continue
			}
			if g := o.Group(d.Message); g != nil && p.forward(d.Message, g, 0) {
				ids = append(ids, d.ID)
			}
		}
		if len(ids) == 0 {
			continue
		}
		leaving := ids
		if o.Copies {
			leaving = nil
		}
		if err := p.batch.HandOver(o.From, leaving); err != nil {
			return handed, err
		}
		p.Submit()
		handed = append(handed, ids...)
	}
	return handed, nil
}

// SettleHandedOver removes waiting messages of which HandOver has made copies.
func (h *Host) SettleHandedOver(from *client.Queue, ids []uint64) error {
	return h.NewPublisher(Options{Access: internal}).batch.HandOver(from, ids)
}

// maxReroutes is how many other members a stray may try before it is refused.
const maxReroutes = 8

// Reroute implements batch.Rerouter. Strays whose subscription has no member left are dropped, like the messages of the last member.
// Strays need no claim: their first shard has checked it, and they have no deduplication entry that a later holder could miss.
func (h *Host) Reroute(strays []batch.Stray, reply shard.Reply) {
	var bytes int64
	for _, s := range strays {
		bytes += int64(s.Message.Size()) + message.Overhead
	}
	h.State.Memory().AddTransient(bytes)
	h.Running.Go(func() { // ends when shards have answered, which they also do when the broker stops
		defer reply.Done()
		defer h.State.Memory().AddTransient(-bytes)
		var err error
		for i := 0; i < maxReroutes && len(strays) > 0; i++ {
			if err = h.AwaitLease(h.Closing); err != nil {
				break
			}
			strays = h.tryReroute(strays, reply)
		}
		for _, s := range strays {
			reply.Refuse(nil, s.Token, cmp.Or[error](err, shard.ErrMemberLeft))
		}
	})
}

// tryReroute gives each stray to a member, and returns the strays whose new member has left too.
func (h *Host) tryReroute(strays []batch.Stray, reply shard.Reply) (again []batch.Stray) {
	p, done := h.newForwarder(strays[0].Message.Encoding) // they are from one publisher
	for i, s := range strays {
		if share := s.Share.Shared().(*session.Group).Current(); share != nil {
			p.forward(s.Message, share, uint64(i+1))
		}
	}
	if !p.batch.HasToken() {
		return nil
	}
	p.Submit() // Flush could wait for the memory that the strays hold
	for _, r := range <-done {
		if s := strays[r.Token-1]; errors.Is(r.Err, shard.ErrMemberLeft) {
			again = append(again, s)
		} else {
			reply.Refuse(r.Queue.Unwrap(), s.Token, r.Err)
		}
	}
	return again
}

// newForwarder returns a publisher for one batch, and the channel that gets the batch's refusals, also when the broker stops. The refusals
// include the strays.
func (h *Host) newForwarder(e message.Encoding) (*Publisher, <-chan []batch.Refusal) {
	done := make(chan []batch.Refusal, 1)
	p := h.NewPublisher(Options{Access: internal, Encoding: e, Confirmed: func(c batch.Confirmation) { done <- slices.Clone(c.Refused) }})
	p.batch.Rerouter = nil
	return p, done
}

// forward adds a message for one member of the shared subscription whose queue is share, and reports whether there is one.
func (p *Publisher) forward(m *message.Message, share *client.Queue, token uint64) bool {
	p.batch.SetToken(token)
	return p.add(p.batch.Add(m), &destination{Target: batch.Target{Queue: share}}, token) > 0
}
