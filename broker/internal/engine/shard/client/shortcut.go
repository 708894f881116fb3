package client

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A Shortcut takes the messages of one publisher for one queue straight to its consumer, whenever the leader permits that.
// Package shardrpc has the protocol. A Shortcut belongs to the publisher's goroutine. Its messages must be transient,
// and need no confirmation.
type Shortcut struct {
	queue   *Queue
	request *shardrpc.ShortcutRequest // the last one
	permit  *permit                   // of that request; nil once a message has gone to the queue
	logged  int                       // messages that have gone to the queue since the request
	passed  int                       // messages that have taken the shortcut
	asked   int64                     // when the request was made
	pause   int64                     // before the next one
}

const (
	// A request makes the publisher wait for a commit. So it follows minLogged messages, and a pause that doubles after each attempt
	// that has not paid. The pauses are in milliseconds.
	minLogged          = 128
	minPause, maxPause = 16, 4096
	// requestTimeout is how long a publisher waits for the answer.
	requestTimeout = 250 * time.Millisecond
)

// MayHaveShortcut reports whether a Shortcut past the queue is worth its memory.
func (q *Queue) MayHaveShortcut() bool { return !q.IsSession() && q.Stats().Consumers == 1 }

// NewShortcut returns a closed shortcut past a queue in a shard, in a cluster that has Store.Ephemerals.
func (q *Queue) NewShortcut() Shortcut { return Shortcut{queue: q} }

// Queue returns the queue.
func (s *Shortcut) Queue() *Queue { return s.queue }

// Take sends messages by the shortcut, and reports whether it has. Otherwise the caller enqueues them, and then calls Logged.
func (s *Shortcut) Take(messages []*message.Message) bool {
	if s.permit == nil {
		return false
	}
	if s.passed == 0 && !s.awaitAnswer() || !s.permit.send(messages) {
		s.Close()
		return false
	}
	s.passed += len(messages)
	s.queue.totals().ByShortcut.Add(uint64(len(messages)))
	return true
}

// awaitAnswer reports whether the leader has permitted the shortcut.
func (s *Shortcut) awaitAnswer() bool {
	st, p := s.queue.Shard().store, s.permit
	if !syncs.Closed(s.request.Done()) {
		if syncs.Sleep(requestTimeout, s.request.Done()) {
			return false
		}
		p.hear(st.Now())
	}
	p.to = s.request.Shortcut()
	p.home = st.cluster.ephemerals.Peer(p.to.Member)
	return p.home != nil || p.to.Member == st.cluster.node.Member()
}

// Close precedes messages that go to the queue without a call of Take.
func (s *Shortcut) Close() {
	if s.passed >= minLogged {
		s.pause = 0
	}
	s.permit, s.logged, s.passed = nil, 0, 0
}

// Logged counts messages that the caller has enqueued, and asks for a permit when it is time.
func (s *Shortcut) Logged(n int) {
	if s.logged += n; s.logged < minLogged || s.request != nil && !syncs.Closed(s.request.Done()) {
		return
	}
	in := s.queue.Shard()
	if now := in.store.Now(); max(now-s.asked, s.asked-now) >= s.pause && s.queue.MayHaveShortcut() {
		s.logged, s.asked, s.pause = 0, now, min(max(2*s.pause, minPause), maxPause)
		s.permit, s.request = in.newPermit(s.queue), in.rpc.RequestShortcut(s.queue.Identity())
	}
}
