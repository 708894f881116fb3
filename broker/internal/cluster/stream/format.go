package stream

import "encoding/binary"

// A packet is the data of one peer message. Its numbers are big-endian.
//
//	kind u8 | sender's lease u64 | receiver's lease u64 | number u64 | ack u64 | record
//
// An empty record is void.
type header struct {
	kind kind
	Leases
	number uint64 // of its record; without one, of the sender's next record
	ack    uint64 // the last record that the sender has applied; in a probe and its answer kindMissing, the attempt
}

const headerBytes = 1 + 4*8

// Leases are the numbers of the tenures at the two ends of a stream. After Renew, a sender names its newest lease instead of its tenure.
type Leases struct{ Own, Peer uint64 }

type kind uint8

// The kinds are on the wire.
const (
	kindRecord  kind = 1 + iota
	kindReply        // a record that answers the one that it acknowledges
	kindAck          // has no record, like the following kinds
	kindProbe        // asks for an acknowledgement
	kindMissing      // asks for all unacknowledged records
)

// put writes the header over the first bytes of a packet, and returns the packet.
func (h header) put(packet []byte) []byte {
	packet[0] = byte(h.kind)
	for i, n := range [...]uint64{h.Own, h.Peer, h.number, h.ack} {
		binary.BigEndian.PutUint64(packet[1+8*i:], n)
	}
	return packet
}

// putSender replaces the sender's lease in the header of a packet.
func putSender(packet []byte, lease uint64) { binary.BigEndian.PutUint64(packet[1:], lease) }

// decodeHeader returns a header with the leases as its receiver sees them. It reports whether the packet has one of a known kind.
func decodeHeader(packet []byte) (h header, ok bool) {
	if len(packet) < headerBytes {
		return h, false
	}
	u64 := binary.BigEndian.Uint64
	h = header{kind: kind(packet[0]), Leases: Leases{Peer: u64(packet[1:]), Own: u64(packet[9:])}, number: u64(packet[17:]), ack: u64(packet[25:])}
	return h, h.kind >= kindRecord && h.kind <= kindMissing
}

// Takes reports whether a packet belongs to the stream, and not to one between other leases of the same members.
func (s *Stream) Takes(packet []byte) bool {
	h, ok := decodeHeader(packet)
	return ok && h.Leases == *s.accepted.Load()
}

// IsProbe reports whether a packet asks for an acknowledgement. After a lost record, the answer has the sender repeat its records.
func IsProbe(packet []byte) bool { return len(packet) >= headerBytes && kind(packet[0]) == kindProbe }

// RecordOf returns the record that a packet has for an Applier; nil if it has none.
func RecordOf(packet []byte) []byte {
	if len(packet) < headerBytes || kind(packet[0]) != kindRecord {
		return nil
	}
	return packet[headerBytes:]
}
