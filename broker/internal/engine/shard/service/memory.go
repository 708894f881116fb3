package service

import (
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// Requests and events are memory in transit (package budget). A node limits its own requests, but repeats them while a shard is
// stuck, so the repetitions are dropped. A leader encodes a message once for each of its consumers, so deliveries wait in their queues
// while the connection to their node has much to send.

// The fractions of the budget.
const (
	requestsFraction    = 16 // the requests in the inboxes of all shards, from which repetitions are dropped
	smallEventsFraction = 16 // the small events for one member
	largeEventsFraction = 16 // the large events for all members, this one included
)

// minReceived is how many bytes of requests a shard takes in any case, also while a stuck shard has used up the requestsFraction.
const minReceived = 256 << 10

// envelopeBytes is the memory of a request beside its encoding.
const envelopeBytes = 256

// memory has the accounts of a Server.
type memory struct {
	requests    budget.Stage
	largeEvents *budget.Account
	smallEvents sync.Map // of *budget.Account, by member
}

func (m *memory) open(b *budget.Budget) {
	m.requests, m.largeEvents = b.NewStage(requestsFraction), b.NewOrigin(largeEventsFraction)
}

// eventsTo returns the memory of the events for a member. Those for this node are not encoded, but their messages are read from the disk.
func (srv *Server) eventsTo(member uint64) budget.Stage {
	if member == srv.node.Member() {
		return budget.Stage{Large: srv.memory.largeEvents}
	}
	small, _ := srv.memory.smallEvents.LoadOrStore(member, srv.store.Budget().NewTransit(smallEventsFraction))
	return budget.Stage{Small: small.(*budget.Account), Large: srv.memory.largeEvents}
}

// A newestRequest is the request with the highest number that a shard has received from a member's present process.
type newestRequest struct {
	process uint64
	number  atomic.Uint64
}

// isRepeated records a request of another node, and reports whether it has come before. A probe counts as repeated.
func (b *mailbox) isRepeated(h sequence.Header) bool {
	stored, _ := b.newest.Load(h.Member)
	newest, _ := stored.(*newestRequest)
	if newest == nil || newest.process != h.Process {
		newest = &newestRequest{process: h.Process}
		b.newest.Store(h.Member, newest)
	}
	if h.Number <= newest.number.Load() {
		return true
	}
	newest.number.Store(h.Number)
	return false
}

var _ shard.FarSink = (*consumer)(nil)

// AccountFor returns the memory of the way to the consumer's node.
func (k *consumer) AccountFor(bytes int) *budget.Account { return k.agent.events.For(int64(bytes)) }

// A promise is memory that is counted for deliveries until they are encoded.
type promise struct {
	account *budget.Account
	bytes   int64
}

// Promise counts deliveries until they are encoded. A negative number ends the promises of all consumers, which get their
// deliveries in the same round.
func (k *consumer) Promise(bytes int) {
	v := k.agent.service
	if bytes < 0 || v.ended() {
		v.endPromises()
	} else if account := k.AccountFor(bytes); account != nil {
		account.Add(int64(bytes))
		v.promises = append(v.promises, promise{account, int64(bytes)})
	}
}

func (v *service) endPromises() {
	for _, p := range v.promises {
		p.account.Add(-p.bytes)
	}
	v.promises = v.promises[:0]
}

// pauseIfCrowded pauses the consumer until the connection to its node has room. Its queue asks only before deliveries of some size,
// and thousands of consumers can fill their windows with smaller ones.
func (k *consumer) pauseIfCrowded() {
	small := k.agent.events.Small
	if k.crowded || small.HasRoom() {
		return
	}
	k.crowded = true
	k.WhenMayDeliver(small, 0, func() {
		k.crowded = false
		k.widen(0)
	})
}

// answerBytes returns how much memory to count for the messages in the answer to a call.
func (c *remoteCall) answerBytes(q *shard.Queue) int64 {
	switch c.Operation {
	case shardrpc.Get:
		if size := q.Items().NextSize(); c.Before == queue.AnySize || size <= int64(c.Before) {
			return size
		}
	case shardrpc.Peek, shardrpc.TakeDeferred:
		return min(c.Work.Room, budget.Large)
	}
	return 0
}

// awaitRoom tries the call again when the way to its node has room for the answer.
func (c *remoteCall) awaitRoom(s *shard.Shard, memory *budget.Account) {
	memory.WhenMayDeliver(0, func() {
		made := make(chan bool, 1)
		s.Later(func(s *shard.Shard, now int64) {
			c.Commit(s, now, 0)
			made <- true
		})
		shard.AwaitResumed(made)
	})
}
