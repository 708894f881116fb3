package client

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// The requests of a node to a shard form one sequence, so that a purge, a deletion or another publisher's message stays behind the messages
// before it. A message that a shortcut's consumer refuses joins that sequence late. So each request about a queue first waits for the
// outcomes of the node's messages that are on their way to the queue's consumer: see Shard.awaitPassages.

// A permit is one use of a Shortcut, from its request until a message is refused.
type permit struct {
	// The publisher's.
	queue *Queue
	to    shardrpc.Shortcut
	home  *ephemeral.Peer // nil if the consumer is on this node

	outcome syncs.Signal // of finished

	mu             sync.Mutex
	sent, finished uint64 // guarded by mu; batches for another node, and those with an outcome
	heard          int64  // guarded by mu; when the permit was last known to hold
	ended          bool   // guarded by mu; it takes no more messages
}

// The times are in milliseconds.
const (
	// maxSilence is for how long messages go to another node after its last sign of life. They wait for the end of its lease if it is lost.
	maxSilence = 100
	// maxIdle is for how long a permit is kept without a use. Its publisher may have ended.
	maxIdle = 1000
)

// permits has the permits of a node for the queues of one shard.
type permits struct {
	any     atomic.Bool
	mu      sync.Mutex
	byQueue map[*Queue][]*permit // guarded by mu; a slice is never changed
}

func (s *Shard) newPermit(q *Queue) *permit {
	p, ps := &permit{queue: q, heard: s.store.Now()}, &s.permits
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.byQueue == nil {
		ps.byQueue = make(map[*Queue][]*permit)
	}
	ps.byQueue[q] = append(ps.byQueue[q], p)
	ps.any.Store(true)
	return p
}

// sweep drops the permits that have ended or are idle, unless they have messages on their way.
func (ps *permits) sweep(now int64) {
	if !ps.any.Load() {
		return
	}
	isOver := func(p *permit) bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.ended = p.ended || p.isOlder(now, maxIdle)
		return p.ended && p.finished == p.sent
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for q, all := range ps.byQueue {
		if !slices.ContainsFunc(all, isOver) {
			continue
		}
		all = slices.DeleteFunc(slices.Clone(all), isOver)
		if ps.byQueue[q] = all; len(all) == 0 {
			delete(ps.byQueue, q)
		}
	}
	if len(ps.byQueue) == 0 {
		ps.byQueue = nil // a map keeps the memory of its largest size
		ps.any.Store(false)
	}
}

// isOlder reports whether the permit was last known to hold so long ago, or the clock has been set; mu is held.
func (p *permit) isOlder(now, age int64) bool { return max(now-p.heard, p.heard-now) > age }

// The arguments of awaitPassages: a transaction ends the permits, because its publisher's next messages must not overtake it.
const keepPermits, endPermits = false, true

// awaitPassages waits until the messages that this node has sent past a queue are with its consumer, or on their way to the queue.
// The queue may be nil.
func (s *Shard) awaitPassages(q *Queue, ends bool) error {
	if !s.permits.any.Load() {
		return nil
	}
	s.permits.mu.Lock()
	all := s.permits.byQueue[q]
	s.permits.mu.Unlock()
	for _, p := range all {
		if !p.await(ends) {
			return errcode.Errorf(errcode.Unavailable, "the node of the consumer of queue '%s' does not respond: check the members of the cluster", q.Name())
		}
	}
	return nil
}

// awaitPassagesOf is awaitPassages for the queues of some items.
func (s *Shard) awaitPassagesOf(items []shard.Enqueue, ends bool) (err error) {
	for i := 0; i < len(items) && err == nil && s.permits.any.Load(); i++ {
		if i == 0 || items[i].Queue != items[i-1].Queue {
			err = s.awaitPassages(QueueOf(items[i].Queue), ends)
		}
	}
	return err
}

// await waits for the outcomes of the batches so far, for shardrpc.Timeout at most.
func (p *permit) await(ends bool) bool {
	p.mu.Lock()
	p.ended = p.ended || ends
	sent := p.sent
	p.mu.Unlock()
	finished := func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.finished >= sent
	}
	if finished() {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), shardrpc.Timeout)
	defer cancel()
	return p.outcome.Await(finished, ctx.Done(), nil)
}

func (p *permit) hear(now int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.heard = now
}

// begin reports whether the permit takes another batch, and counts that.
func (p *permit) begin(now int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.ended:
	case p.home == nil:
		p.heard = now
	case p.isOlder(now, maxSilence) || syncs.Closed(p.home.Closed()):
		p.ended = true
	default:
		p.sent++
	}
	return !p.ended
}

// send sends all messages, or none.
func (p *permit) send(messages []*message.Message) bool {
	in := p.queue.Shard()
	if !p.begin(in.store.Now()) {
		return false
	}
	if p.home == nil {
		return in.store.pass(in.Number(), p.to, messages)
	}
	p.home.Pass(in.Number(), p.to, messages, p.finish)
	return true
}

// finish takes the outcome of a part of a batch.
func (p *permit) finish(o ephemeral.PassageOutcome) {
	p.queue.enqueueRefused(o.Refused, o.InDoubt)
	p.mu.Lock()
	p.heard, p.ended = p.queue.Shard().store.Now(), p.ended || len(o.Refused) > 0
	if o.Last {
		p.finished++
	}
	p.mu.Unlock()
	p.outcome.Broadcast()
}

// enqueueRefused sends messages to the queue, without blocking. The window of the stream has bounded them, and their permit ends.
func (q *Queue) enqueueRefused(messages []*message.Message, again bool) {
	items := make([]shard.Enqueue, len(messages))
	var keeper message.Keeper
	for i, m := range messages {
		items[i] = shard.Enqueue{Message: keeper.Clone(m, len(messages)-i), Queue: q.Unwrap()}
	}
	for s := q.Shard(); len(items) > 0; {
		n := entryLength(items)
		r := s.store.requestOf(items[:n])
		for i := range r.Items {
			r.Items[i].Again = again
		}
		s.rpc.PublishNow(&r)
		items = items[n:]
	}
}

// deliveries pools the slices of pass; each is used for one call.
var deliveries = sync.Pool{New: func() any { return new([]queue.Delivery) }}

// pass is ephemeral.Options.Pass.
func (st *Store) pass(number int, to shardrpc.Shortcut, messages []*message.Message) bool {
	if number >= len(st.shards) {
		return false
	}
	pooled := deliveries.Get().(*[]queue.Delivery)
	ds := slices.Grow(*pooled, len(messages))[:len(messages)]
	for i, m := range messages {
		record.InitItem(&ds[i].Item, m, 0)
	}
	taken := st.shards[number].rpc.Pass(to, ds)
	clear(ds)
	*pooled = ds[:0]
	deliveries.Put(pooled)
	return taken
}
