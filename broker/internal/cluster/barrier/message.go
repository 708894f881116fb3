package barrier

import (
	"encoding/binary"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
)

// A message is the data of a parcel: its kind, and then all fields in unsigned LEB128, the positions up to the end. Those that a kind
// does not use are zero.
//
//	kind u8 | round | process | (shard | index)...
type message struct {
	kind    kind
	round   uint64               // ask and answer
	process uint64               // answer: the one that has asked
	wanted  visibility.Positions // ask and hurry
}

type kind uint8

// The kinds are on the wire.
const (
	ask    kind = 1 + iota // to all
	answer                 // to the process that has asked
	hurry                  // to all, for the leaders of the shards; it has no answer
)

func (m *message) encode() []byte {
	data := binary.AppendUvarint(binary.AppendUvarint([]byte{byte(m.kind)}, m.round), m.process)
	for _, p := range m.wanted {
		data = binary.AppendUvarint(binary.AppendUvarint(data, p.Source), p.Number)
	}
	return data
}

// decode is the reverse of encode, in a cluster with so many shards.
func decode(data []byte, shards int) (m message, ok bool) {
	if len(data) == 0 || kind(data[0]) < ask || kind(data[0]) > hurry {
		return m, false
	}
	m.kind, data, ok = kind(data[0]), data[1:], true
	number := func() uint64 {
		v, n := binary.Uvarint(data)
		ok, data = ok && n > 0, data[max(n, 0):]
		return v
	}
	m.round, m.process = number(), number()
	for ok && len(data) > 0 {
		p := visibility.Position{Source: number(), Number: number()}
		ok = ok && p.Source < uint64(shards) && len(m.wanted) < shards
		m.wanted = append(m.wanted, p)
	}
	return m, ok
}
