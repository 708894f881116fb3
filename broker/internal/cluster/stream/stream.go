// Package stream carries records between two tenures (package visibility): each once, and in order. Peer messages keep their order but can be
// lost with their connection, so a stream keeps a record until its peer has applied it. Package ephemeral opens the streams, and
// closes them when either tenure ends. docs/development/formats/stream.md describes the format.
//
// An acknowledgement travels in line with the records of the other direction. So when a record is acknowledged, two things hold:
//
//   - The peer has applied the record.
//   - This side has applied all records that the peer had sent by then.
//
// Of two nodes that each send a record and wait for its acknowledgement, at least one therefore knows of the other's record.
//
// A stream keeps its records while the peer is away, and absence.go says who waits for them meanwhile.
package stream

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// window is how many bytes may be unacknowledged before AwaitRoom waits.
const window = 2 << 20

// ErrPeerEnded is the reason for closing a stream whose peer has lost its tenure.
var ErrPeerEnded = errors.New("the tenure of the peer has ended")

// A Stream is one end of a stream. Its methods are safe for concurrent use.
type Stream struct {
	accepted atomic.Pointer[Leases] // see Takes
	send     func(packet []byte)
	room     *semaphore.Weighted
	open     context.Context // ends with Close, whose reason is its cause
	close    context.CancelCauseFunc
	ready    chan struct{} // has a value after a packet that Run has not seen, and after Close

	apply    Applier    // guarded by applying; nil unless Run runs
	applying sync.Mutex // held while packets are handled
	inbox    struct {
		sync.Mutex
		packets [][]byte
	}

	mu       sync.Mutex         // held while a packet is passed on, so that records leave in their order
	leases   Leases             // of the packets that it sends
	present  context.Context    // ends when the peer goes away
	leave    context.CancelFunc // of present
	absent   context.Context    // ends when the peer returns; nil before its first absence
	come     context.CancelFunc // of absent
	unacked  []sent             // the last one has the number next-1
	waiters  []waiter           // by number
	next     uint64             // the number of the next record; they count from 1
	applied  uint64             // the peer's last record that this side has applied
	told     uint64             // the value of applied that was sent last
	attempt  uint64             // counts the repetitions of unacked
	oldest   uint64             // the first unacknowledged record at the last tick
	finished bool               // Run has ended
}

// A sent is a record that the peer has not acknowledged.
type sent struct {
	packet []byte
	room   Room // that it has taken
	Terms
}

// A waiter waits for the acknowledgement of a record.
type waiter struct {
	number    uint64
	done      Done
	impatient bool  // it does not wait for a peer that is away
	drains    bool  // it waits for the record of another sender
	err       error // replaces the acknowledgement
}

// Done gets the outcome of a record: the peer's reply, which may be nil, or why the stream was closed. It must not block.
type Done func(reply []byte, err error)

// New returns a stream, which the caller must Run and Close. Send passes a packet to the peer's Push; it must not block, and may lose it.
func New(leases Leases, send func(packet []byte)) *Stream {
	s := &Stream{leases: leases, send: send, room: semaphore.NewWeighted(window), ready: make(chan struct{}, 1), next: 1}
	s.open, s.close = context.WithCancelCause(context.Background())
	s.present, s.leave = context.WithCancel(s.open)
	s.accepted.Store(&leases)
	return s
}

// NewRecord returns an empty record with room for so many bytes, which the caller appends.
func NewRecord(size int) []byte { return collector.Bytes(headerBytes + size)[:headerBytes] }

// Send sends a record that NewRecord has begun, and keeps it. It does not block. Done may be nil.
func (s *Stream) Send(record []byte, done Done) { s.sendRecord(sent{packet: record}, done) }

// Room is a part of the stream's window, in bytes.
type Room int64

// usualWait is how long a sender may wait for room while its peer is only busy.
const usualWait = 500 * time.Millisecond

// TryRoom is AwaitRoom that gives up after a moment.
func (s *Stream) TryRoom(bytes int) Room {
	if n := roomFor(bytes); s.room.TryAcquire(n) {
		return Room(n)
	}
	ctx, cancel := context.WithTimeout(s.open, usualWait)
	defer cancel()
	return s.awaitRoom(ctx, bytes)
}

// AwaitRoom waits while much is unacknowledged, and returns room for a record that costs the peer so many bytes. Callers get room in
// their order. SendIn or Release must follow. The room is zero if ended, which may be nil, or the stream is closed before.
func (s *Stream) AwaitRoom(bytes int, ended <-chan struct{}) Room {
	ctx, cancel := context.WithCancel(s.open)
	defer cancel()
	crash.Go(func() { // ends with the call
		select {
		case <-ended:
			cancel()
		case <-ctx.Done():
		}
	})
	return s.awaitRoom(ctx, bytes)
}

func roomFor(bytes int) int64 { return min(int64(bytes)+recordOverhead, window) }

func (s *Stream) awaitRoom(ctx context.Context, bytes int) Room {
	n := roomFor(bytes)
	if s.room.Acquire(ctx, n) != nil { // SendIn gives the reason
		return 0
	}
	return Room(n)
}

// SendIn is Send for a record with terms, which holds room until it is acknowledged. The room may be zero.
func (s *Stream) SendIn(room Room, record []byte, t Terms, done Done) {
	s.sendRecord(sent{record, room, t}, done)
}

// Release returns room to the window.
func (s *Stream) Release(room Room) { s.room.Release(int64(room)) }

// Offer is AwaitRoom and SendIn for an optional record that costs its own bytes. It waits for no room while the peer is away.
func (s *Stream) Offer(record []byte, done Done) {
	s.mu.Lock()
	present := s.present
	s.mu.Unlock()
	s.SendIn(s.awaitRoom(present, len(record)), record, Terms{Optional: true}, done)
}

// recordOverhead is about how much memory a record takes on its way, beside its bytes.
const recordOverhead = 256

func (s *Stream) sendRecord(r sent, done Done) {
	s.mu.Lock()
	finished := s.finished
	if !finished {
		w := waiter{number: s.next, done: done, impatient: r.Optional}
		if s.voidsLocked(&r) {
			r.packet, r.Terms, w.err = NewRecord(0), Terms{}, ErrVoid
		}
		s.appendLocked(kindRecord, r)
		if done != nil {
			s.waitLocked(w)
		}
	}
	s.mu.Unlock()
	if finished && done != nil {
		done(nil, context.Cause(s.open))
	}
}

func (s *Stream) appendLocked(k kind, r sent) {
	header{kind: k, Leases: s.leases, number: s.next, ack: s.applied}.put(r.packet)
	s.unacked, s.next, s.told = push(s.unacked, r), s.next+1, s.applied
	s.send(r.packet)
}

// push appends to a slice that is consumed from its front. While that is short, append alone would allocate for nearly every element.
func push[T any](s []T, v T) []T {
	const room = 64
	if len(s) == cap(s) {
		s = slices.Grow(s, room)
	}
	return append(s, v)
}

func (s *Stream) waitLocked(w waiter) {
	s.waiters = push(s.waiters, w)
	if w.impatient && s.awayLocked() {
		syncs.Offer(s.ready, struct{}{})
	}
}

// Drain calls done when all records so far are acknowledged, perhaps before it returns, or with ErrAway. Done must ignore its reply.
func (s *Stream) Drain(done Done) {
	s.mu.Lock()
	waits := len(s.unacked) > 0
	if waits {
		s.waitLocked(waiter{number: s.next - 1, done: done, impatient: true, drains: true})
	}
	s.mu.Unlock()
	if !waits {
		done(nil, context.Cause(s.open))
	}
}

// Tick asks the peer what it lacks, if it has acknowledged nothing since the last tick. It is called about ten times a second.
func (s *Stream) Tick() {
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest := s.next - uint64(len(s.unacked))
	switch {
	case len(s.unacked) == 0:
		oldest = 0
	case oldest == s.oldest:
		s.signalLocked(kindProbe, s.attempt)
	}
	s.oldest = oldest
}

// signalLocked sends a packet without a record.
func (s *Stream) signalLocked(k kind, ack uint64) {
	s.send(header{kind: k, Leases: s.leases, number: s.next, ack: ack}.put(NewRecord(0)))
}

// Push takes a packet from the peer, and keeps it. It does not block. While the stream is idle, Push itself handles acknowledgements and
// the records that isQuick accepts: waking the goroutine of Run would cost more than they do. IsQuick may be nil.
func (s *Stream) Push(packet []byte, isQuick func(record []byte) bool) {
	if h, ok := decodeHeader(packet); ok && (h.kind != kindRecord || isQuick != nil && isQuick(packet[headerBytes:])) && s.tryReceive(packet) {
		return
	}
	s.inbox.Lock()
	s.inbox.packets = append(s.inbox.packets, packet)
	s.inbox.Unlock()
	syncs.Offer(s.ready, struct{}{})
}

// Close has Run return. The records without an acknowledgement fail with the reason.
func (s *Stream) Close(why error) {
	s.close(why)
	syncs.Offer(s.ready, struct{}{})
}

// Closed returns a channel that Close closes.
func (s *Stream) Closed() <-chan struct{} { return s.open.Done() }
