package service

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// A consumer stands for a shardrpc.Consumer at the leader. It is its own sink, and sends the deliveries to the client's node.
// agent.addConsumer makes it when that node calls Join, or registers with a new leader.
type consumer struct {
	shard.Consumer
	agent        *agent
	id, order    uint64
	round        uint64
	sent, window uint64 // bytes in the round
	marks        queue.Marks
	asks         uint64 // grants that have asked for an answer
	crowded      bool   // see pauseIfCrowded
}

// consumerOf returns the consumer with a state. For a consumer that joined before the node forwarded, it returns an empty one.
func consumerOf(c *queue.Consumer) *consumer {
	if sink, ok := shard.SinkOf(c).(*consumer); ok {
		return sink
	}
	return new(consumer)
}

func compareOrder(a, b *queue.Consumer) int {
	return cmp.Compare(consumerOf(a).order, consumerOf(b).order)
}
func marksOf(c *queue.Consumer) queue.Marks { return consumerOf(c).marks }

func (k *consumer) beginRound(round uint64, marks queue.Marks) {
	k.round, k.sent, k.window, k.marks = round, 0, 0, slices.Clone(marks)
	k.State().Pause(true)
}

func (k *consumer) widen(window uint64) {
	k.window = max(k.window, window)
	k.State().Pause(k.sent >= k.window || k.crowded)
}

// follow takes the window and the question of an update.
func (k *consumer) follow(u *shardrpc.Update) {
	k.widen(u.Window)
	if g, ok := u.Change.(queue.GrantCredit); ok && (g.Drain || g.Ask) {
		k.asks++
	}
}

func (k *consumer) send(e *shardrpc.Event) {
	if !k.agent.service.ended() {
		e.Consumer, e.Round = k.id, k.round
		k.agent.outlet.Send(e)
	}
}

// Deliver sends deliveries to the consumer's node, as an event that leaves at the end of the shard's round. That node's shardrpc.Client
// passes the event to Consumer.handle, which calls Consumer.deliver.
func (k *consumer) Deliver(ds []queue.Delivery) bool {
	for i := range ds {
		k.sent += shardrpc.Weight(&ds[i])
		k.State().KeepOwnOrder(k.marks, &ds[i])
		k.marks.Add(&ds[i].Item)
	}
	k.send(&shardrpc.Event{Kind: shardrpc.Delivered, Deliveries: ds})
	k.pauseIfCrowded()
	return k.sent < k.window && !k.crowded
}

func (k *consumer) Credit(s queue.Credit) {
	k.send(&shardrpc.Event{Kind: shardrpc.Credited, Credit: s, Asks: k.asks})
}

func (k *consumer) Cancelled() {
	k.send(&shardrpc.Event{Kind: shardrpc.Cancelled})
	k.agent.service.reviewShortcuts(k.Queue())
}

func (*consumer) Account() *budget.Account { return nil }
