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
	Fates                         fate.Counts // not in a Board
	DeadLetters                   int         // pending ones, since no queue takes them
	Bytes                         int64
	Published, Delivered, Settled uint64
}

// A Board holds the latest counts of a queue. One goroutine at a time sets them. A reader may get counts of different moments.
type Board struct {
	bytes                         atomic.Int64
	ready, unacked                atomic.Uint32
	consumers, dead               atomic.Int32
	published, delivered, settled atomic.Uint64
}

// Set replaces the counts.
func (b *Board) Set(m QueueMetrics) {
	b.ready.Store(uint32(m.Ready))
	b.unacked.Store(uint32(m.Unacked))
	b.bytes.Store(m.Bytes)
	b.dead.Store(int32(m.DeadLetters))
	b.consumers.Store(int32(m.Consumers))
	b.published.Store(m.Published)
	b.delivered.Store(m.Delivered)
	b.settled.Store(m.Settled)
}

// Stats returns the counts that clients can ask for.
func (b *Board) Stats() QueueStats {
	return QueueStats{int(b.ready.Load()), int(b.unacked.Load()), int(b.consumers.Load())}
}

// Metrics returns all counts.
func (b *Board) Metrics() QueueMetrics {
	return QueueMetrics{
		QueueStats: b.Stats(), DeadLetters: int(b.dead.Load()), Bytes: b.bytes.Load(),
		Published: b.published.Load(), Delivered: b.delivered.Load(), Settled: b.settled.Load(),
	}
}
