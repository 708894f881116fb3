package stream

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// An Applier applies a record of the peer, which it may keep. It returns nil, or a reply that NewRecord has begun.
type Applier func(record []byte) (reply []byte)

// Run applies the peer's records and handles its acknowledgements, until Close.
func (s *Stream) Run(apply Applier) {
	s.setApplier(apply)
	defer s.finish()
	defer s.setApplier(nil)
	s.mu.Lock()
	s.signalLocked(kindMissing, 0) // the peer may have begun earlier, and its first records were dropped
	s.mu.Unlock()
	for spare := [][]byte(nil); ; {
		if <-s.ready; syncs.Closed(s.Closed()) {
			return
		}
		spare = s.receiveAll(spare)
	}
}

func (s *Stream) setApplier(apply Applier) {
	s.applying.Lock()
	defer s.applying.Unlock()
	s.apply = apply
}

// receiveAll handles the packets that wait. It takes an empty slice for the next ones, and returns another.
func (s *Stream) receiveAll(spare [][]byte) [][]byte {
	s.applying.Lock()
	defer s.applying.Unlock()
	s.inbox.Lock()
	packets := s.inbox.packets
	s.inbox.packets = spare
	s.inbox.Unlock()
	for i := 0; i < len(packets) && !syncs.Closed(s.Closed()); i++ {
		s.receive(packets[i])
	}
	s.acknowledge()
	s.dismiss()
	clear(packets)
	return packets[:0]
}

// tryReceive handles a packet unless others are before it, and reports whether it did.
func (s *Stream) tryReceive(packet []byte) bool {
	if !s.applying.TryLock() {
		return false
	}
	defer s.applying.Unlock()
	s.inbox.Lock()
	idle := len(s.inbox.packets) == 0
	s.inbox.Unlock()
	if !idle || s.apply == nil || syncs.Closed(s.Closed()) {
		return false
	}
	s.receive(packet)
	s.acknowledge()
	return true
}

// receive handles one packet; applying is held, without which applied does not change.
func (s *Stream) receive(packet []byte) {
	h, ok := decodeHeader(packet)
	switch inLine := h.number == s.applied+1; {
	case !ok, h.Leases != *s.accepted.Load(): // Accept may have changed since Push
	case h.kind == kindMissing:
		s.repeat(h.ack)
	case h.kind == kindProbe:
		s.answerProbe(inLine, h.ack)
	case !inLine: // it is a repetition, or follows a loss
	case h.kind == kindAck:
		s.complete(h.ack, nil)
	case h.kind == kindReply:
		s.complete(h.ack, packet[headerBytes:])
		s.markApplied(nil)
	case len(packet) == headerBytes: // it is void
		s.complete(h.ack, nil)
		s.markApplied(nil)
	default:
		s.complete(h.ack, nil)
		s.markApplied(s.apply(packet[headerBytes:]))
	}
}

// markApplied counts a record of the peer as applied. A reply is the first packet that acknowledges it.
func (s *Stream) markApplied(reply []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.applied++; reply != nil {
		s.appendLocked(kindReply, sent{packet: reply})
	}
}

// acknowledge tells the peer what was applied, unless a record has done that.
func (s *Stream) acknowledge() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.told != s.applied {
		s.told = s.applied
		s.signalLocked(kindAck, s.applied)
	}
}

// answerProbe acknowledges the records before a probe, or asks for them again. Packets keep their order, so a gap is a loss.
func (s *Stream) answerProbe(inLine bool, attempt uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.signalLocked(kindAck, s.applied)
	if !inLine {
		s.signalLocked(kindMissing, attempt)
	}
}

// repeat sends the unacknowledged records again, once for all the probes of an attempt.
func (s *Stream) repeat(attempt uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if attempt != s.attempt {
		return
	}
	s.attempt++
	for _, r := range s.unacked {
		s.send(r.packet)
	}
}

// complete forgets the records up to a number, and calls their waiters. The reply belongs to the last record.
func (s *Stream) complete(number uint64, reply []byte) {
	s.mu.Lock()
	first, room := s.next-uint64(len(s.unacked)), Room(0)
	if number < first || number >= s.next {
		s.mu.Unlock()
		return
	}
	acked := s.unacked[:number-first+1]
	for _, r := range acked {
		room += r.room
	}
	clear(acked)
	n := 0
	for n < len(s.waiters) && s.waiters[n].number <= number {
		n++
	}
	done := s.waiters[:n]
	s.unacked, s.waiters = s.unacked[len(acked):], s.waiters[n:]
	s.mu.Unlock()

	s.Release(room)
	for _, w := range done {
		if w.number == number {
			w.done(reply, w.err)
		} else {
			w.done(nil, w.err)
		}
	}
	clear(done)
}

// finish fails the records that wait, in their order. Records that are sent meanwhile wait for their turn.
func (s *Stream) finish() {
	for {
		s.mu.Lock()
		waiters := s.waiters
		if len(waiters) == 0 {
			s.unacked, s.finished = nil, true
			s.mu.Unlock()
			return
		}
		s.waiters = nil
		s.mu.Unlock()
		for _, w := range waiters {
			w.done(nil, context.Cause(s.open))
		}
	}
}
