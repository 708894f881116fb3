package state

import (
	"cmp"
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// Older versions did not write into the log when a message expires in its queue, which key it has there, and whether a retained
// message was refused. The first start on their log decides it, and saves the decisions in checkpoints before clients are admitted:
//
//   - Expiry and key follow from the queue's own arguments, which those versions never changed, and from the policies at the time of
//     the entry. The journal has entries and changes of policies in their order. For an entry that is older than the checkpoint of
//     the metadata, the policies of that checkpoint apply.
//   - A retained message was refused when its virtual host had limits.retainedMessages others that had not expired. That setting
//     is in no log: its value at the start counts.

// HasDecided reports whether recovery has made such decisions.
func (r *Replica) HasDecided() bool { return r.hasDecided }

// decide returns an undecided item with its expiry and its key.
func (qs *Queues) decide(e entry, q *Queue, it queue.Item, m *message.Message) queue.Item {
	qs.replica.hasDecided = true
	qs.replica.owner.DecideItem(e.now, e.index, cmp.Or(qs.homes[q], q), &it, m)
	return it
}

// decide reports whether an undecided message was retained.
func (rt *Retained) decide(e entry, h *Host, m *message.Message) bool {
	r := rt.replica
	if r.hasDecided = true; len(m.Payload) == 0 {
		return true
	}
	for _, topic := range h.retained.Due(e.now, math.MaxInt) {
		if h.retained.Expired(topic, e.now) {
			previous, _ := h.retained.Clear(topic)
			r.set.replicas[r.set.ShardFor(h.name, topic)].Retained.release(h, previous)
		}
	}
	return h.retained.Has(m.Topic()) || h.retained.Len() < r.owner.MaxRetained()
}
