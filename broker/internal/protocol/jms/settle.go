package jms

import (
	"maps"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Holds reports whether the subscription has an unsettled delivery with a number.
func (s *Subscription) Holds(number uint64) bool {
	s.client.mu.Lock()
	defer s.client.mu.Unlock()
	return s.held.Has(number)
}

// HasDelivered reports whether a delivery of the connection has had a number.
func (c *Client) HasDelivered(number uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.firstNumber <= number && number < c.nextNumber
}

func (s *Subscription) holds() bool {
	s.client.mu.Lock()
	defer s.client.mu.Unlock()
	return s.held.Len() > 0
}

// Count returns how many deliveries of a range are not settled.
func (s *Subscription) Count(from, to uint64) (n int) {
	s.client.mu.Lock()
	defer s.client.mu.Unlock()
	s.held.Each(from, to, func(*source, uint64, uint64) { n++ })
	return n
}

// CountUnseen is Count for the deliveries that the application has not had, as far as See was told.
func (s *Subscription) CountUnseen(from, to uint64) int { return s.Count(max(from, s.seen), to) }

// See records that the application has had the subscription's deliveries up to a number.
func (s *Subscription) See(number uint64) {
	c := s.client
	c.progress.Store(c.endpoint.Seconds())
	if number < s.seen {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.Credited {
		s.held.Each(s.seen, number, func(k *source, _, tag uint64) {
			k.seen = uint32(tag)
			k.touch()
		})
	}
	s.seen = max(s.seen, min(number+1, s.held.Next()))
}

// Settle settles the subscription's deliveries with the numbers of a range.
func (s *Subscription) Settle(from, to uint64, o queue.Outcome) {
	s.See(to)
	for _, t := range s.take(from, to) {
		switch k := t.Consumer; {
		case s.Browse:
		case o == queue.Accept:
			k.accepted = unacked.AppendRange(k.accepted, t.Range)
			k.touch()
		default:
			k.consumer.Settle(o, t.Range)
		}
	}
	if s.state == draining {
		s.closeIfDone()
	}
}

// Reject makes dead letters of the deliveries of a range, which name a cause. Expired ones are dropped if their queue says so.
func (s *Subscription) Reject(from, to uint64, cause string, expired bool) {
	s.See(to)
	annotations := mapping.FailureCause(cause)
	for _, t := range s.take(from, to) {
		switch k := t.Consumer; {
		case s.Browse:
		case expired && s.client.dropsExpired(k.queue):
			k.consumer.Settle(queue.Accept, t.Range)
		case !expired && s.client.setsAside(k.queue):
			k.consumer.SettleAnnotated(queue.SetAside, t.Range, annotations)
		default:
			k.consumer.SettleAnnotated(queue.Reject, t.Range, annotations)
		}
	}
}

// take removes the deliveries of a range from the held set. The result is valid until the next call.
func (s *Subscription) take(from, to uint64) []unacked.Settled[source] {
	const kept = 16
	c := s.client
	c.mu.Lock()
	defer c.mu.Unlock()
	taken := s.held.Settle(from, to, s.taken[:0])
	for i := range taken {
		c.unsettled -= taken[i].Count
	}
	if cap(taken) <= kept {
		s.taken = taken
	}
	c.forgetSettledLocked()
	return taken
}

func allDeliveries(held *unacked.Set[source]) (all unacked.Span) {
	all.Add(0)
	all.Add(held.Next())
	return all
}

func (k *source) touch() {
	if c := k.subscription.client; !k.touched {
		k.touched, c.touched = true, append(c.touched, k)
	}
}

// submitSettled hands the accepted deliveries to the hub, and grants the credit that they have freed.
func (c *Client) submitSettled() {
	const kept = 16
	for _, k := range c.touched {
		if k.touched = false; len(k.accepted) > 0 {
			k.consumer.Settle(queue.Accept, k.accepted...)
			if k.accepted = k.accepted[:0]; cap(k.accepted) > kept {
				k.accepted = nil
			}
		}
		if k.subscription.Credited {
			k.refill()
		}
	}
	clear(c.touched)
	c.touched = c.touched[:0]
}

// Some clients acknowledge a delivery by the id of its message. Names finds such deliveries by a hash of that id. Its entries outlast their
// deliveries until they are the majority.
type names struct {
	all     map[uint64]named
	counted int // entries in the account
}

type named struct {
	of     *Subscription
	number uint64
}

// nameStep is how many names are counted at a time.
const nameStep = 64

// Name lets Find find a delivery, unless an unsettled delivery has the name already. Only Receiver.AppendMessage may call it.
func (s *Subscription) Name(d *Delivery, name uint64) (ok bool) {
	n := &s.client.names
	if old, taken := n.all[name]; taken && old.of.held.Has(old.number) {
		return false
	}
	if n.all == nil {
		n.all = make(map[uint64]named)
	}
	if n.all[name] = (named{s, d.Number}); len(n.all) > n.counted {
		n.counted += nameStep
		s.client.Account().Add(nameStep * nameBytes)
	}
	return true
}

// Find returns the unsettled delivery with a name; a nil subscription for none.
func (c *Client) Find(name uint64) (_ *Subscription, number uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if found, ok := c.names.all[name]; ok && found.of.held.Has(found.number) {
		return found.of, found.number
	}
	return nil, 0
}

func (c *Client) forgetSettledLocked() {
	n := &c.names
	if len(n.all) < 2*c.unsettled+nameStep {
		return
	}
	maps.DeleteFunc(n.all, func(_ uint64, e named) bool { return !e.of.held.Has(e.number) })
	kept := make(map[uint64]named, len(n.all)) // a map never frees its room
	maps.Copy(kept, n.all)
	c.Account().Add(int64(len(kept)-n.counted) * nameBytes)
	n.all, n.counted = kept, len(kept)
}

// setsAside reports whether a message that an OpenWire client gives up is set aside. The client does that by its default policy, and expects
// a dead-letter queue. So a queue deletes the message only by a setting.
func (c *Client) setsAside(q *hub.Queue) bool {
	a := c.Host.Queues.PoliciesOf(q).Arguments
	strategy, _, _ := a.Text(object.DeadLetterStrategy)
	hasSetting := a["x-dead-letter-exchange"] != nil || a[object.DeadLetterQueue] != nil || strategy == object.AtMostOnce
	return q.Durable() && !hasSetting && !c.Host.Conventions().ActiveMQ
}
