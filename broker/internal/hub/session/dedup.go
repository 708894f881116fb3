package session

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
)

// IfCurrent runs a function that changes exchanges of QoS 2, unless another connection has taken over the session.
// That connection waits for the function, so the function must not wait for it.
func (s *Session) IfCurrent(fn func()) error {
	s.exchanging.Lock()
	defer s.exchanging.Unlock()
	if s.displaced.Load() || s.closed {
		return errTakenOver()
	}
	fn()
	return nil
}

// displace marks this connection as displaced, and waits until it is out of IfCurrent.
func (s *Session) displace() {
	s.exchanging.Lock()
	defer s.exchanging.Unlock()
	s.displaced.Store(true)
}

// endExchanges is displace for a connection that ends. It counts the exchanges that stay unfinished.
func (s *Session) endExchanges() {
	defer s.state.countMemory()
	s.exchanging.Lock()
	defer s.exchanging.Unlock()
	s.closed = true
}

// HasPacketID reports whether a message of QoS 2 with a packet identifier was taken and its exchange is not yet known to be over.
func (s *Session) HasPacketID(packet uint16) bool {
	return s.state.Unfinished.Knows(record.MessageID{Packet: packet})
}

// BeginPublish precedes a message of QoS 2. It fails if another connection has the session, or its user has no memory for a new exchange.
func (s *Session) BeginPublish(packet uint16) error {
	if s.displaced.Load() {
		return errTakenOver()
	}
	if err := s.state.admitExchange(); err != nil && !s.HasPacketID(packet) {
		return err
	}
	return nil
}

// Complete ends the exchange of messages of QoS 2 that their client released or that are refused, and calls done when
// their identifiers may be used again: durably, if the session is resumable. Messages that were never taken count as complete.
// Done may be called before Complete returns; it must not block and must not call the hub.
func (s *Session) Complete(packets []uint16, done func(error)) {
	if !s.resumable {
		done(s.IfCurrent(func() { s.state.Unfinished.DeletePackets(packets) }))
		return
	}
	d, ids := s.state.Dedup(), make([]record.MessageID, len(packets))
	for i, packet := range packets {
		ids[i].Packet = packet
	}
	if err := s.IfCurrent(func() { d.Complete(ids, done) }); err != nil {
		done(err)
	}
}

// Receive records that the session's client has received deliveries of QoS 2 (PUBREC), and calls done when that is
// as durable as the deliveries are: they are then never sent to it again. The rules for done are as for Complete.
func (s *Session) Receive(done func(error), ranges ...client.Range) {
	if !s.resumable && s.state.Durable() { // no other connection gets the deliveries
		done(nil)
		return
	}
	if s.isSharing() {
		ranges, _ = splitTags(ranges) // as above
	}
	if err := s.IfCurrent(func() { s.consumer.Receive(done, ranges) }); err != nil {
		done(err)
	}
}
