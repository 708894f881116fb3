package sequence

import (
	"iter"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
)

const (
	// maxWindow is how many bytes of requests may be sent and without an outcome. One request may be larger.
	maxWindow = 4 << 20
	// resendTimeout is how long a sender waits for any outcome before it sends its window again.
	resendTimeout = time.Second
)

// A Sender keeps the requests of one process to one shard until it has their outcomes. Times are those of a monotonic clock.
type Sender[R any] struct {
	origin      Origin
	term, lease uint64

	queue    []queued[R]  // the requests after received
	single   [1]queued[R] // the memory of a queue that has no other, so that one request at a time allocates nothing
	received uint64       // the newest request with an outcome
	sent     uint64       // the newest that was sent since the last Rewind; at least received
	added    uint64       // the newest of all

	sentBytes, bytes int           // of the requests after received: up to sent, and up to added
	patience         time.Duration // resendTimeout, or more
	resendAt         time.Duration // while sent is above received
}

// keptRequests is for how many requests there stays room, however few wait.
const keptRequests = 64

type queued[R any] struct {
	request R
	bytes   int
}

// NewSender returns the sender of a process. It sends nothing before it knows a term and a lease.
func NewSender[R any](o Origin) *Sender[R] {
	return &Sender[R]{origin: o, patience: resendTimeout}
}

// SetSlowdown sets how many times longer than usual the sender waits for an outcome: repetitions add to the load of a slow leader.
func (s *Sender[R]) SetSlowdown(times int) { s.patience = resendTimeout * time.Duration(times) }

func (s *Sender[R]) at(number uint64) *queued[R] { return &s.queue[number-s.received-1] }

// Add queues a request. It never refuses one: the caller holds back its clients while the sender is Full.
func (s *Sender[R]) Add(request R, bytes int) {
	if cap(s.queue) == 0 {
		s.queue = s.single[:0]
	}
	s.added++
	s.queue = append(s.queue, queued[R]{request, bytes})
	s.bytes += bytes
}

// Len returns how many requests have no outcome.
func (s *Sender[R]) Len() int { return int(s.added - s.received) }

// All returns the requests without an outcome, oldest first.
func (s *Sender[R]) All() iter.Seq[R] {
	return func(yield func(R) bool) {
		for n := s.received + 1; n <= s.added && yield(s.at(n).request); {
			n++
		}
	}
}

// Full reports whether the requests without an outcome fill the window.
func (s *Sender[R]) Full() bool { return s.bytes >= maxWindow }

// Follow tells the sender the term of a leader. It reports false if the sender knows a later one: nothing that this leader
// sends may be used then, neither responses nor deliveries.
func (s *Sender[R]) Follow(term uint64) bool {
	if term > s.term {
		s.term = term
		s.Rewind()
	}
	return term == s.term
}

// SetLease sets the number of the node's valid lease; zero while it has none, and sends nothing.
func (s *Sender[R]) SetLease(number uint64) {
	if number != s.lease {
		s.lease = number
		s.Rewind()
	}
}

// Rewind has all requests without an outcome sent again. The caller uses it when its connection to the leader was broken.
func (s *Sender[R]) Rewind() { s.sent, s.sentBytes = s.received, 0 }

// Postpone has the wait for an outcome begin again. The caller uses it while requests still wait in its connection to the leader.
func (s *Sender[R]) Postpone(now time.Duration) { s.resendAt = now + s.patience }

// Next returns the next request to send to the leader of the header's term. The caller takes all after each other call, and on each tick.
func (s *Sender[R]) Next(now time.Duration) (h Header, request R, ok bool) {
	if s.sent > s.received && now >= s.resendAt {
		s.Rewind()
	}
	if s.term == 0 || s.lease == 0 || s.sent == s.added || s.sentBytes >= maxWindow {
		return h, request, false
	}
	if s.sent == s.received {
		s.resendAt = now + s.patience
	}
	s.sent++
	q := s.at(s.sent)
	s.sentBytes += q.bytes
	return Header{Origin: s.origin, Number: s.sent, Received: s.received, Term: s.term, Lease: s.lease}, q.request, true
}

// Receive calls done for each request that a response ends, in their order. The refusals alias the response.
func (s *Sender[R]) Receive(r Response, now time.Duration, done func(request R, refusals []Refusal)) {
	if !s.Follow(r.Term) || r.Origin != s.origin || r.Last > s.added {
		return
	}
	for rest := after(r.Refusals, s.received); s.received < r.Last; {
		request := s.pop()
		later := after(rest, s.received)
		s.resendAt = now + s.patience
		done(request, rest[:len(rest)-len(later)])
		rest = later
	}
}

func (s *Sender[R]) pop() R {
	s.received++
	q := s.queue[0]
	s.queue[0], s.single[0] = queued[R]{}, queued[R]{}
	s.queue = capacity.Trim(s.queue[1:], keptRequests)
	s.bytes -= q.bytes
	if s.sentBytes -= q.bytes; s.sent < s.received {
		s.Rewind()
	}
	return q.request
}
