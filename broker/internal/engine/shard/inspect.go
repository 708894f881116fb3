package shard

import "github.com/turnstone-mq/turnstone/broker/internal/model/queue"

// A Located sink knows where its consumer is. The queue's owner calls Location, which must take no lock.
type Located interface {
	Location() (origin uint64, channel uint16)
}

// ConsumerInfo describes a consumer. Origin is zero if its sink is not Located.
type ConsumerInfo struct {
	queue.ConsumerState
	Tag       string
	Origin    uint64
	Channel   uint16
	Exclusive bool
}

// Consumers returns the consumers that get messages without Get. It waits for the queue's owner. In a cluster they are those of
// this node.
func (q *Queue) Consumers() (all []ConsumerInfo) {
	if q.forwards() {
		return q.inspectProxies()
	}
	q.do(func(q *Queue, _ int64) {
		q.state.Inspect(func(state *queue.Consumer, s queue.ConsumerState) {
			c := ownerOf(state)
			info := ConsumerInfo{ConsumerState: s, Tag: c.Tag, Exclusive: q.exclusiveConsumer}
			if l, ok := c.sink.(Located); ok {
				info.Origin, info.Channel = l.Location()
			}
			all = append(all, info)
		})
	})
	return all
}

// ExclusiveTo returns the connection that owns an exclusive queue; zero for other queues.
func (q *Queue) ExclusiveTo() uint64 { return q.exclusive }

// Slot returns a number that package management keeps with the queue, to find its samples without a map. It is zero until
// SetSlot is called.
func (q *Queue) Slot() int     { return int(q.slot.Load()) }
func (q *Queue) SetSlot(n int) { q.slot.Store(uint32(n)) }

// NewTap makes a transient queue without a name, to which no policy applies, for a consumer that takes every message at once.
func (h *Host) NewTap() *Queue {
	return &Queue{host: h, state: queue.New(queue.Options{NoDeadLetter: true})}
}

// countDeliveries adds deliveries to one consumer to the totals.
func (q *Queue) countDeliveries(ds []queue.Delivery) {
	totals, again := q.host.store.Stats(), uint64(0)
	for i := range ds {
		if ds[i].Returned {
			again++
		}
	}
	totals.Messages.Redelivered.AddAny(again)
	if ds[0].Tag != 0 {
		totals.Messages.DeliveredToAck.Add(uint64(len(ds)))
	}
	totals.Delivered.Add(uint64(len(ds)))
}

// countGet adds the result of a get to the totals.
func (q *Queue) countGet(r *get) {
	totals := &q.host.store.Stats().Messages
	switch {
	case !r.ok:
		totals.GetEmpty.Add(1)
		return
	case r.delivery.Tag != 0:
		totals.GetToAck.Add(1)
	default:
		totals.GetAutoAck.Add(1)
	}
	if r.delivery.Returned {
		totals.Redelivered.Add(1)
	}
}
