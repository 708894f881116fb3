package frame

import "encoding/binary"

// CutPublish is Read and Decode for a basic.publish on one channel, and returns the size of its frame. The exchange and the key of m
// then alias src. If src begins with anything else, or with a frame that is incomplete, malformed or larger than maxSize, it returns
// zero and leaves m unchanged. Read and Decode then report the cause.
func CutPublish(src []byte, channel uint16, maxSize int, m *BasicPublish) (n int) {
	const exchangeAt = IDSize + 2 + 1 // behind the reserved short and the length of the name
	payload, n := cutFrame(src, TypeMethod, channel, maxSize)
	if len(payload) < exchangeAt || ID(binary.BigEndian.Uint32(payload)) != BasicPublishID {
		return 0
	}
	keyAt := exchangeAt + int(payload[exchangeAt-1]) + 1
	if len(payload) < keyAt {
		return 0
	}
	bitsAt := keyAt + int(payload[keyAt-1])
	if len(payload) != bitsAt+1 {
		return 0
	}
	m.Exchange, m.RoutingKey = payload[exchangeAt:keyAt-1:keyAt-1], payload[keyAt:bitsAt:bitsAt]
	m.Mandatory, m.Immediate = payload[bitsAt]&1 != 0, payload[bitsAt]&2 != 0
	return n
}
