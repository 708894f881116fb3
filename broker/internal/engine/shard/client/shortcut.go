package client

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A Shortcut takes the messages of one publisher for one queue straight to its consumer, whenever the leader permits that.
// Package shardrpc has the protocol. A Shortcut belongs to the publisher's goroutine. Its messages must be transient,
// and need no confirmation.
type Shortcut struct {
	queue   *Queue
	logged  int // messages since the last request
	needed  int // before the next request
	request *shardrpc.ShortcutRequest
	current bool // no message has followed the request
	open    *openShortcut
}

// An openShortcut has a permit.
type openShortcut struct {
	shardrpc.Shortcut
	home   *ephemeral.Peer // nil if the consumer is on this node
	passed int

	// Shared with the stream's goroutine.
	flying  atomic.Int32 // passages without an outcome
	heard   atomic.Int64 // when the last one had its outcome, or the first of them was sent
	ended   atomic.Bool  // one was refused, or the stream has ended
	outcome syncs.Signal
}

const (
	// A request makes the publisher wait for a commit. So it follows minLogged messages, and twice as many after each attempt that has not
	// paid, up to maxLogged.
	minLogged, maxLogged = 1 << 7, 1 << 16
	// requestTimeout is how long a publisher waits for the answer.
	requestTimeout = 250 * time.Millisecond
	// maxSilence is for how many milliseconds messages go to a node that does not respond. They are lost if that node is.
	maxSilence = 100
)

// MayHaveShortcut reports whether a Shortcut past the queue is worth its memory.
func (q *Queue) MayHaveShortcut() bool { return !q.IsSession() && q.Stats().Consumers == 1 }

// NewShortcut returns a closed shortcut past a queue in a shard, in a cluster that has Store.Ephemerals.
func (q *Queue) NewShortcut() Shortcut { return Shortcut{queue: q, needed: minLogged} }

// Queue returns the queue.
func (s *Shortcut) Queue() *Queue { return s.queue }

// Take sends messages by the shortcut, and reports whether it has. Otherwise the caller enqueues them, and then calls Logged.
func (s *Shortcut) Take(messages []*message.Message) bool {
	if s.current {
		s.awaitAnswer()
	}
	if s.open == nil {
		return false
	}
	if !s.open.send(s.queue, messages) {
		s.Close()
		return false
	}
	s.open.passed += len(messages)
	s.queue.totals().ByShortcut.Add(uint64(len(messages)))
	return true
}

// Logged counts messages that the caller has enqueued, and asks for a shortcut when it is time.
func (s *Shortcut) Logged(n int) {
	if s.logged += n; s.logged < s.needed || s.request != nil && !syncs.Closed(s.request.Done()) {
		return
	}
	if s.logged = 0; s.queue.MayHaveShortcut() {
		s.request, s.current, s.needed = s.queue.Shard().rpc.RequestShortcut(s.queue.Identity()), true, min(2*s.needed, maxLogged)
	}
}

func (s *Shortcut) awaitAnswer() {
	s.current = false
	if !syncs.Closed(s.request.Done()) && syncs.Sleep(requestTimeout, s.request.Done()) {
		return
	}
	c, to := s.queue.Shard().store.cluster, s.request.Shortcut()
	if home := c.ephemerals.Peer(to.Member); home != nil || to.Member == c.node.Member() {
		s.open = &openShortcut{Shortcut: to, home: home}
	}
}

// Close returns when all messages so far are with the consumer or on their way to the queue, so that others can follow through the log.
func (s *Shortcut) Close() {
	open := s.open
	if s.open, s.current, s.logged = nil, false, 0; open == nil {
		return
	}
	if open.passed >= s.needed {
		s.needed = minLogged
	}
	if open.flying.Load() > 0 {
		ctx, cancel := context.WithTimeout(context.Background(), shardrpc.Timeout) // a node that is cut off does not learn that its lease has ended
		defer cancel()
		open.outcome.Await(func() bool { return open.flying.Load() == 0 }, ctx.Done(), nil)
	}
}

// send sends all messages, or none.
func (s *openShortcut) send(q *Queue, messages []*message.Message) bool {
	in := q.Shard()
	if s.home == nil {
		return in.store.pass(in.Number(), s.Shortcut, messages)
	}
	now := in.store.Now()
	if s.flying.Load() == 0 {
		s.heard.Store(now)
	}
	if s.ended.Load() || now-s.heard.Load() > maxSilence || syncs.Closed(s.home.Closed()) {
		return false
	}
	finish := func(refused []*message.Message, err error) {
		if len(refused) > 0 || err != nil {
			s.ended.Store(true)
			q.enqueueRefused(refused)
		}
		s.heard.Store(in.store.Now())
		if s.flying.Add(-1) == 0 {
			s.outcome.Broadcast()
		}
	}
	for len(messages) > 0 {
		s.flying.Add(1)
		messages = messages[s.home.Pass(in.Number(), s.Shortcut, messages, finish):]
	}
	return true
}

// enqueueRefused sends messages to the queue, without blocking. The window of the stream has bounded them, and the publisher waits.
func (q *Queue) enqueueRefused(messages []*message.Message) {
	items := make([]shard.Enqueue, len(messages))
	var keeper message.Keeper
	for i, m := range messages {
		items[i] = shard.Enqueue{Message: keeper.Clone(m, len(messages)-i), Queue: q.Unwrap()}
	}
	for s := q.Shard(); len(items) > 0; {
		n := entryLength(items)
		s.rpc.PublishNow(new(s.store.requestOf(items[:n])))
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
