package transport

import (
	"errors"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/transport/wire"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// maxQueued is the weight of one class's messages at which the class is full. A message of any size fits below it.
const maxQueued = 256 << 20

var errOverflow = errors.New("the peer takes messages more slowly than this node sends them")

// A queue has the messages that wait for the writer of a connection. Their senders limit them by the accounts in which they count.
//
// When wire.Log is full, its new messages are dropped: many groups that catch up at once can fill it on a sound connection, and raft repeats
// them. A full wire.Direct drops too: QoS 0 may be lost, and streams repeat. When another class is full, the queue drops everything and the connection ends.
type queue struct {
	ready chan struct{} // has a value after wake, until the writer has seen it

	mu      sync.Mutex
	waiting [wire.Classes]batch
	weight  [wire.Classes]int64 // includes the batches that the writer has taken
	broken  bool
}

type batch struct {
	messages []replication.Message
	weight   int64
}

func newQueue() *queue { return &queue{ready: make(chan struct{}, 1)} }

func (q *queue) push(m *replication.Message) {
	class, weight := wire.ClassOf(m), wire.Weight(m)
	q.mu.Lock()
	b := &q.waiting[class]
	wakes := len(b.messages) == 0
	switch {
	case q.broken:
	case q.weight[class] < maxQueued:
		b.messages = append(b.messages, *m)
		b.weight += weight
		q.weight[class] += weight
		m.Memory.Add(weight)
	case class != wire.Log && class != wire.Direct:
		q.discardLocked()
	}
	q.mu.Unlock()
	if wakes {
		q.wake()
	}
}

// wake has the writer look for work.
func (q *queue) wake() { syncs.Offer(q.ready, struct{}{}) }

// maxSpare is the capacity of the largest batch that is used again.
const maxSpare = 4 << 10

// exchange takes a batch that was written and cleared, and returns the messages that wait.
func (q *queue) exchange(class wire.Class, written batch) (batch, error) {
	spare := batch{}
	if cap(written.messages) <= maxSpare {
		spare.messages = written.messages[:0]
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.broken {
		return batch{}, errOverflow
	}
	next := q.waiting[class]
	q.waiting[class] = spare
	q.weight[class] -= written.weight
	return next, nil
}

// discard drops the messages that wait, and all later ones.
func (q *queue) discard() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.discardLocked()
}

func (q *queue) discardLocked() {
	for class := range q.waiting {
		uncount(q.waiting[class].messages)
	}
	q.waiting, q.broken = [wire.Classes]batch{}, true
}

// uncount takes messages that will not be sent out of their accounts.
func uncount(messages []replication.Message) {
	for i := range messages {
		messages[i].Memory.Add(-wire.Weight(&messages[i]))
	}
}
