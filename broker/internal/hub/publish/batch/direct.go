package batch

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/direct"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// In a cluster the queue of a session is in a shard that another node may lead, and its client may be on a third. Messages of
// QoS 0 bypass the queue, and go straight to the node of the client.

// bypass reports whether the entries are for a session in a shard or on another node. Then all have QoS 0.
func (l *localEntries) bypass() bool { return l.queue.Shard() != nil || l.queue.IsProxy() }

// submitDirect takes the entries of sessions whose clients other members serve, and sends them there.
func (b *Batch) submitDirect(carrier *direct.Carrier) {
	var out *direct.Batch
	for _, l := range b.local {
		if !l.bypass() {
			continue
		}
		member := l.queue.RemoteHolder()
		if member == 0 {
			continue
		}
		if out == nil {
			out = carrier.NewBatch()
		}
		out.Begin(member, l.queue.Address())
		for i := range l.items {
			for m, end := l.items[i].messages(); m < end; m++ {
				out.Add(m, l.items[i].share != nil)
			}
		}
		l.items = l.items[:0]
	}
	if out != nil {
		turn := b.awaitTurn()
		out.Send(b.messages)
		turn.End()
	}
}

// heldDirect has the entries of a transaction that bypass their queues.
type heldDirect struct {
	messages []*message.Message
	entries  []entry // with indexes into messages
}

// holdDirect takes the entries of QoS 0 for sessions, which bypass their queues, for commitDirect. Their messages keep their order.
func (b *Batch) holdDirect() {
	h := &b.held.direct
	first := len(h.messages)
	h.messages = append(h.messages, make([]*message.Message, len(b.messages))...)
	for _, l := range b.local {
		if !l.queue.IsSession() {
			continue
		}
		queued := l.items[:0]
		for _, it := range l.items {
			if it.qos > 0 {
				queued = append(queued, it)
				continue
			}
			for m, end := it.messages(); m < end; m++ {
				h.messages[first+int(m)] = b.clone(m)
				h.entries = append(h.entries, entry{message: int32(first) + m, queue: l.queue, share: it.share})
			}
		}
		l.items = queued
	}
}

// commitDirect delivers what holdDirect has taken. The batch must be empty.
func (b *Batch) commitDirect(h *heldDirect) {
	if len(h.entries) == 0 {
		return
	}
	b.messages = append(b.messages, make([]message.Message, len(h.messages))...)
	for _, it := range h.entries {
		b.messages[it.message] = *h.messages[it.message]
		*b.addLocal(b.Target(it.queue).local) = it
	}
	for i := range b.messages {
		b.large += sizeIfLarge(&b.messages[i])
	}
	b.submitLocal(b.host.Store().Now())
	b.reset()
}
