package shard

import (
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// Older versions did not write into the log when a message expires in its queue, which key it has there, and whether a retained
// message was refused. The first start on their log decides it, and saves the decisions in checkpoints before clients are admitted:
//
//   - Expiry and key follow from the queue's own arguments, which those versions never changed, and from the policies at the time of
//     the entry. The journal has entries and changes of policies in their order. For an entry that is older than the checkpoint of
//     the metadata, the policies of that checkpoint apply.
//   - A retained message was refused when its virtual host had limits.retainedMessages others that had not expired. That setting
//     is in no log: its value at the start counts.

// decideItem decides the expiry and the key of an undecided item.
func (a *applier) decideItem(q *Queue, it *queue.Item, m *message.Message) {
	st := a.shard.store
	if q.declaredQueue != nil {
		q = q.declaredQueue
	}
	rules := st.options.SettingsAt(a.shard.Group(), a.index, q)
	it.Expiry = rules.Expiry(a.now, it.Expiry)
	st.setKey(it, rules.KeySource, m)
	a.shard.hasDecided = true
}

// retained reports whether an undecided message was retained.
func (a *applier) retained(h *Host, m *message.Message) bool {
	a.shard.hasDecided = true
	if len(m.Payload) == 0 {
		return true
	}
	for _, topic := range h.retained.Due(a.now, math.MaxInt) {
		if h.retained.Expired(topic, a.now) {
			previous, _ := h.retained.Clear(topic)
			a.shard.store.ShardFor(h.name, topic).unretain(h, previous)
		}
	}
	return h.retained.Has(m.Topic()) || h.retained.Len() < a.shard.store.Limits().RetainedMessages
}

// saveDecisions makes checkpoints of the shards that decided something. If one fails, the next start decides again.
func (st *Store) saveDecisions() {
	for _, s := range st.shards {
		if !s.hasDecided {
			continue
		}
		if write := s.Group().Capture(); write != nil {
			st.compactor.Checkpoint(func(question func(*raftgroup.Group)) bool { // the shard has no goroutine yet
				question(s.Group())
				return true
			}, write)
		}
	}
}
