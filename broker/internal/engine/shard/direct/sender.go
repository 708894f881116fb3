package direct

import (
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
)

const (
	// With busyBytes unacknowledged a member is busy, and publishers wait. With maxBytes, peer messages are dropped.
	// A peer message of any size fits below both.
	busyBytes = 2 << 20
	maxBytes  = 16 << 20
	// busyTimeout is how long a peer message waits for a busy member.
	busyTimeout = time.Second
	// probeInterval is how often a busy member is asked for an acknowledgement: peer messages or acknowledgements may have been lost.
	probeInterval = 100 * time.Millisecond
)

// A peerMessage is encoded, and has no position yet.
type peerMessage struct {
	data       []byte
	deliveries uint64
}

// A sender has the window of the peer messages to one member.
type sender struct {
	o          *Options
	member     uint64
	closing    <-chan struct{}
	probeTimer *time.Timer // runs while the member is busy

	mu      sync.Mutex // held while a peer message is passed on, so that positions arrive in order
	sent    header     // of the last peer message
	acked   uint64     // offset
	waiters []*waiter  // oldest first; there are none unless the member is busy
	stalled bool       // nothing was acknowledged during a whole wait, nor since: publishers do not wait
}

// A waiter is a publisher whose peer message waits for room.
type waiter struct {
	peerMessage
	acked uint64        // when it began to wait
	sent  chan struct{} // closed when it has left the waiters
}

func newSender(o *Options, member uint64, closing <-chan struct{}) *sender {
	s := &sender{o: o, member: member, closing: closing, probeTimer: time.NewTimer(probeInterval)}
	s.probeTimer.Stop()
	return s
}

// send returns when a peer message is on its way, or dropped.
func (s *sender) send(p peerMessage) {
	w := s.sendOrEnqueue(p)
	if w == nil {
		return
	}
	timeout := time.NewTimer(busyTimeout)
	defer timeout.Stop()
	select {
	case <-w.sent:
		return
	case <-timeout.C:
	case <-s.closing:
	}
	s.endWait(w)
}

func (s *sender) sendOrEnqueue(p peerMessage) *waiter {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.busyLocked() || s.stalled {
		s.sendLocked(p)
		return nil
	}
	w := &waiter{peerMessage: p, acked: s.acked, sent: make(chan struct{})}
	s.waiters = append(s.waiters, w)
	return w
}

// endWait sends the peer message of a waiter although the member is busy. If that has stalled, no other publisher waits either.
func (s *sender) endWait(w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.waiters, w); i >= 0 {
		s.waiters, s.stalled = slices.Delete(s.waiters, i, i+1), s.acked == w.acked
		s.sendLocked(w.peerMessage)
		s.releaseLocked()
	}
}

func (s *sender) busyLocked() bool { return s.sent.offset-s.acked >= busyBytes }

func (s *sender) sendLocked(p peerMessage) {
	next := header{kind: kindDeliveries, offset: s.sent.offset + weight(p.data), total: s.sent.total + p.deliveries}
	if s.sent.offset-s.acked >= maxBytes || !s.o.Peers.SendPeerMessage(s.member, replication.Direct, next.put(p.data)) {
		s.o.Dropped.Add(p.deliveries)
		return
	}
	wasBusy := s.busyLocked()
	if s.sent = next; !wasBusy && s.busyLocked() {
		s.probeTimer.Reset(probeInterval)
	}
}

// releaseLocked sends the peer messages that need not wait any longer.
func (s *sender) releaseLocked() {
	for len(s.waiters) > 0 && (!s.busyLocked() || s.stalled) {
		w := s.waiters[0]
		s.waiters[0], s.waiters = nil, s.waiters[1:]
		s.sendLocked(w.peerMessage)
		close(w.sent)
	}
}

// acknowledge takes the offset up to which the member has delivered. One beyond the last peer message is meant for an earlier process.
func (s *sender) acknowledge(offset uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if offset > s.acked && offset <= s.sent.offset {
		s.acked, s.stalled = offset, false
		s.releaseLocked()
	}
}

// probe asks a busy member for an acknowledgement. The window of one that has left the cluster is emptied.
func (s *sender) probe() {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := header{kind: kindProbe, offset: s.sent.offset, total: s.sent.total}
	switch {
	case !s.busyLocked():
	case s.o.Peers.SendPeerMessage(s.member, replication.Direct, h.put(make([]byte, headerBytes))):
		s.probeTimer.Reset(probeInterval)
	default:
		s.acked = s.sent.offset
		s.releaseLocked()
	}
}
