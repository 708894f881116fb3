package shard

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// An agentSink is the Sink of a consumer at the leader.
type agentSink struct {
	agent        *agent
	id, order    uint64
	round        uint64
	sent, window uint64 // bytes in the round
	marks        queue.Marks
	asks         uint64 // grants that have asked for an answer
}

// sinkOf returns the sink of a consumer at the leader. One that was added before the node forwarded has an empty one.
func sinkOf(c *queue.Consumer) *agentSink {
	if sink, ok := ownerOf(c).sink.(*agentSink); ok {
		return sink
	}
	return new(agentSink)
}

func compareOrder(a, b *queue.Consumer) int { return cmp.Compare(sinkOf(a).order, sinkOf(b).order) }
func marksOf(c *queue.Consumer) queue.Marks { return sinkOf(c).marks }

func (k *agentSink) beginRound(c *Consumer, round uint64, marks queue.Marks) {
	k.round, k.sent, k.window, k.marks = round, 0, 0, slices.Clone(marks)
	c.state.Pause(true)
}

func (k *agentSink) widen(c *Consumer, window uint64) {
	k.window = max(k.window, window)
	c.state.Pause(k.sent >= k.window)
}

// follow takes the window and the question of an update.
func (k *agentSink) follow(c *Consumer, u *shardrpc.Update) {
	k.widen(c, u.Window)
	if g, ok := u.Change.(queue.GrantCredit); ok && (g.Drain || g.Ask) {
		k.asks++
	}
}

func (k *agentSink) send(e *shardrpc.Event) {
	if !k.agent.service.ended() {
		e.Consumer, e.Round = k.id, k.round
		k.agent.outlet.Send(e)
	}
}

func (k *agentSink) Deliver(c *Consumer, ds []queue.Delivery) bool {
	for i := range ds {
		k.sent += shardrpc.Weight(&ds[i])
		c.queue.state.KeepOwnOrder(c.state, k.marks, &ds[i])
		k.marks.Add(&ds[i].Item)
	}
	k.send(&shardrpc.Event{Kind: shardrpc.Delivered, Deliveries: ds})
	return k.sent < k.window
}

func (k *agentSink) Credit(_ *Consumer, s queue.Credit) {
	k.send(&shardrpc.Event{Kind: shardrpc.Credited, Credit: s, Asks: k.asks})
}

func (k *agentSink) Cancelled(*Consumer) { k.send(&shardrpc.Event{Kind: shardrpc.Cancelled}) }
