// Package tally has the counts of a queue, in a form that its owner stores and any goroutine reads without waiting.
package tally

import (
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
)

// QueueStats are the counts that clients can ask for.
type QueueStats struct{ Ready, Unacked, Consumers int }

// QueueMetrics are all counts of a queue.
type QueueMetrics struct {
	QueueStats
	queue.AsideCounts                         // a Board does not have them
	StateBytes                    int64       // its memory of the kind budget.States; not in a Board
	GroupStates                   int         // not in a Board
	Fates                         fate.Counts // not in a Board
	DeadLetters                   int         // pending ones, since no queue takes them; not in a Board
	Bytes                         int64       // of the bodies of all messages
	UnackedBytes                  int64       // the part of Bytes that is with consumers
	Published, Delivered, Settled uint64
}

// Messages returns how many messages the queue has, in any state.
func (m QueueMetrics) Messages() int { return m.Ready + m.Unacked + m.Total() + m.DeadLetters }

// ReadyBytes returns the part of Bytes that waits in the queue.
func (m QueueMetrics) ReadyBytes() int64 { return m.Bytes - m.UnackedBytes }

// Every queue has a Board, so two counts share a word. A count that exceeds its bits shows as their highest value.
const (
	consumerBits    = 24
	maxConsumers    = 1<<consumerBits - 1
	maxUnackedBytes = 1<<(64-consumerBits) - 1
)

// A Board holds the latest counts of a queue. One goroutine at a time sets them. A reader may get counts of different moments.
type Board struct {
	readyBytes                    atomic.Int64
	ready, unacked                atomic.Uint32
	consumption                   atomic.Uint64 // the unacknowledged bytes, above consumerBits for the consumers
	published, delivered, settled atomic.Uint64
}

// Set replaces the counts.
func (b *Board) Set(m QueueMetrics) {
	b.ready.Store(uint32(m.Ready))
	b.unacked.Store(uint32(m.Unacked))
	b.readyBytes.Store(m.ReadyBytes())
	b.consumption.Store(uint64(min(m.UnackedBytes, maxUnackedBytes))<<consumerBits | uint64(min(m.Consumers, maxConsumers)))
	b.published.Store(m.Published)
	b.delivered.Store(m.Delivered)
	b.settled.Store(m.Settled)
}

// Stats returns the counts that clients can ask for.
func (b *Board) Stats() QueueStats {
	return QueueStats{int(b.ready.Load()), int(b.unacked.Load()), int(b.consumption.Load() & maxConsumers)}
}

// Metrics returns all counts.
func (b *Board) Metrics() QueueMetrics {
	unackedBytes := int64(b.consumption.Load() >> consumerBits)
	return QueueMetrics{
		QueueStats: b.Stats(), Bytes: b.readyBytes.Load() + unackedBytes, UnackedBytes: unackedBytes,
		Published: b.published.Load(), Delivered: b.delivered.Load(), Settled: b.settled.Load(),
	}
}
