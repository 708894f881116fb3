package retain

import (
	"encoding/binary"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// Position is the place of a message in a log that the store's caller keeps; the zero Position is nowhere.
type Position struct {
	Index uint64 // of the entry
	At    uint32 // in the entry
	Share uint32 // bytes
}

// record is a message as the store keeps it, in one piece and without its topic:
//
//	index | at | share | origin | omitted | message without key, in the form of the journal
//
// where the first five are uvarints. A message is made of it when one is wanted. Omitted is the size of the properties and the payload
// of a stub; see IsStub.
type record []byte

// newRecord returns the record of a message, or of its stub.
func newRecord(m *message.Message, at Position, stub bool) record {
	kept, omitted := *m, 0
	if kept.Key = ""; stub {
		omitted = kept.Size()
		kept.Exchange, kept.Publisher, kept.Properties, kept.Payload = "", "", nil, nil
	}
	var space [512]byte
	b := kept.Append(codec.AppendNumbers(space[:0], at.Index, uint64(at.At), uint64(at.Share), m.Origin, uint64(omitted)))
	return append(make(record, 0, len(b)), b...) // with no room for more
}

// place returns where the record's message is, and the rest of the record.
func (r record) place() (p Position, rest []byte) {
	var n [3]uint64
	rest = r
	for i := range n {
		v, w := binary.Uvarint(rest)
		n[i], rest = v, rest[w:]
	}
	return Position{Index: n[0], At: uint32(n[1]), Share: uint32(n[2])}, rest
}

// body returns the fields of the record behind its place.
func (r record) body() (origin uint64, omitted int, encoded []byte) {
	_, rest := r.place()
	origin, w := binary.Uvarint(rest)
	n, v := binary.Uvarint(rest[w:])
	return origin, int(n), rest[w+v:]
}

// omitted returns how many bytes the record's message lacks.
func (r record) omitted() int {
	_, n, _ := r.body()
	return n
}

// message returns the record as the message of a topic. Its properties and payload are the record's.
func (r record) message(name string) *message.Message {
	m := new(message.Message)
	r.decode(m, name)
	return m
}

// decode is message into m, and returns the omitted bytes. It keeps the strings of m that are right already.
func (r record) decode(m *message.Message, name string) (omitted int) {
	origin, omitted, encoded := r.body()
	if _, err := m.Decode(encoded); err != nil {
		panic(fmt.Sprintf("BUG: record of a retained message: %v", err))
	}
	m.Origin, m.Owned = origin, true
	if m.Key = name; m.Encoding != message.MQTT {
		m.Key = m.Mapping.Key(name)
	}
	return omitted
}
