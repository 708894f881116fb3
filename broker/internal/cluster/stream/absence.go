package stream

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// While the peer is away, a stream keeps its records for the peer's return. Only the senders of ordinary records wait that long.
// A record that must not arrive after an absence of either end is made void: it keeps its number and loses its content, and its
// sender gets an error, although an earlier copy may have arrived.

// ErrAway is the outcome of Drain and of an optional record while the peer is away.
var ErrAway = errors.New("the peer is away")

// ErrVoid is the outcome of a record whose Terms.Obsolete has returned true.
var ErrVoid = errors.New("the record was obsolete after an absence")

// Terms say what an absence does to a record.
type Terms struct {
	// Optional makes the record void when the peer goes away. It needs a Done.
	Optional bool
	// Obsolete reports whether the record must be void. The stream asks when either end returns, and for each record after Renew. It must
	// not block, and may be nil.
	Obsolete func() bool
}

func (s *Stream) awayLocked() bool { return s.present.Err() != nil && s.open.Err() == nil }

// SetAway sets whether the peer is away. A caller that has got ErrAway did so before the peer's return was set.
func (s *Stream) SetAway(away bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case away == s.awayLocked(), s.open.Err() != nil:
	case away:
		s.leave()
		s.absent, s.come = context.WithCancel(s.open)
		syncs.Offer(s.ready, struct{}{})
	default:
		s.come()
		s.present, s.leave = context.WithCancel(s.open)
		s.voidObsoleteLocked()
	}
}

// Away returns a channel that is closed when the peer is away, or the stream is closed.
func (s *Stream) Away() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.present.Done()
}

// Return returns a channel that is closed when the peer returns, or the stream is closed; nil unless the peer is away.
func (s *Stream) Return() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.awayLocked() {
		return nil
	}
	return s.absent.Done()
}

// Accept has the stream take only the packets that the peer sends under a lease; with zero, none.
func (s *Stream) Accept(lease uint64) {
	if now := *s.accepted.Load(); now.Peer != lease {
		s.accepted.Store(&Leases{Own: now.Own, Peer: lease})
	}
}

// AwaitAccept returns when no packet is being handled that the last Accept has excluded. An Applier of the stream must not call it.
func (s *Stream) AwaitAccept() {
	s.applying.Lock()
	defer s.applying.Unlock()
}

// Renew has all packets name a new lease of this side, also the packets of earlier records. The peer can then tell them from the copies that
// were sent before the obsolete records became void.
func (s *Stream) Renew(lease uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if lease == s.leases.Own {
		return
	}
	s.leases.Own = lease
	s.voidObsoleteLocked()
	for i := range s.unacked {
		r := &s.unacked[i]
		r.packet = bytes.Clone(r.packet) // a connection may still have the old one
		putSender(r.packet, lease)
	}
}

// voidsLocked reports whether a new record is void from the start. Its sender may have been waiting since before Renew.
func (s *Stream) voidsLocked(r *sent) bool {
	return s.leases.Own != s.accepted.Load().Own && r.Obsolete != nil && r.Obsolete()
}

func (s *Stream) voidObsoleteLocked() {
	first := s.next - uint64(len(s.unacked))
	for i := range s.unacked {
		if r := &s.unacked[i]; r.Obsolete != nil && r.Obsolete() {
			r.void()
			at, found := slices.BinarySearchFunc(s.waiters, first+uint64(i), func(w waiter, number uint64) int { return cmp.Compare(w.number, number) })
			if found && !s.waiters[at].drains {
				s.waiters[at].err = ErrVoid
			}
		}
	}
}

func (r *sent) void() { r.packet, r.Terms = bytes.Clone(r.packet[:headerBytes]), Terms{} }

// dismiss ends the waits that do not outlast the absence of the peer; applying is held, so the outcomes keep their order.
func (s *Stream) dismiss() {
	var dismissed []waiter
	s.mu.Lock()
	if s.awayLocked() {
		first := s.next - uint64(len(s.unacked))
		s.waiters = slices.DeleteFunc(s.waiters, func(w waiter) bool {
			if !w.impatient {
				return false
			}
			if !w.drains {
				s.unacked[w.number-first].void()
			}
			dismissed = append(dismissed, w)
			return true
		})
	}
	s.mu.Unlock()
	for _, w := range dismissed {
		w.done(nil, cmp.Or(w.err, ErrAway))
	}
}
