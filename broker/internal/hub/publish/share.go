package publish

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// Forward publishes messages to members of shared subscriptions, each to a member of the group that group returns,
// and returns those that a member has refused, and those for which there was no member.
func (h *Host) Forward(left []queue.Delivery, group func(*message.Message) *client.Queue) (refused, unplaced []queue.Delivery) {
	for _, e := range message.Encodings {
		done := make(chan []batch.Refusal, 1)
		p := h.NewPublisher(Options{Access: internal, Encoding: e, Confirmed: func(c batch.Confirmation) { done <- slices.Clone(c.Refused) }})
		for i, d := range left {
			if d.Message == nil || d.Message.Encoding != e {
				continue
			}
			if g := group(d.Message); g == nil || !p.forward(d.Message, g, uint64(i+1)) {
				unplaced = append(unplaced, d)
			}
		}
		if p.batch.HasToken() {
			p.Flush()
			for _, r := range <-done { // is signalled also when the broker stops
				refused = append(refused, left[r.Token-1])
			}
		}
	}
	return refused, unplaced
}

// forward adds a message for one member of the shared subscription whose queue is share, and reports whether there is one.
func (p *Publisher) forward(m *message.Message, share *client.Queue, token uint64) bool {
	p.batch.SetToken(token)
	return p.add(p.batch.Add(m), &destination{Target: batch.Target{Queue: share}}, token) > 0
}
