package liveness

import (
	"encoding/binary"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
)

// A message is the data of a parcel: its kind, and then all fields in unsigned LEB128, the silent members up to the end. Those that
// a kind does not use are zero.
//
//	kind u8 | installed | applied | term | process | sent | number | silent...
type message struct {
	kind kind

	installed, applied uint64        // report: revisions of the catalogue
	term               uint64        // report: in which the sender leads the metadata; zero if it does not
	process            uint64        // grant: the holder
	sent               time.Duration // request and grant
	number             uint64        // grant and surrender; in a request the lease to renew; in a report the slowdown that the sender needs, or zero
	silent             []uint64      // request

	from visibility.Process // not encoded
}

type kind uint8

// The kinds are on the wire.
const (
	report    kind = 1 + iota // to all
	request                   // to the leader
	grant                     // from the leader
	release                   // to all: the sender no longer uses its lease, and asks for no other
	surrender                 // to all: the sender no longer uses the lease of a number, but may ask for another. Older versions ignore it
)

// maxSilent bounds the members that a request names. A change of members has ten at most.
const maxSilent = 32

func (m *message) encode() []byte {
	data := []byte{byte(m.kind)}
	for _, n := range append([]uint64{m.installed, m.applied, m.term, m.process, uint64(m.sent), m.number}, m.silent...) {
		data = binary.AppendUvarint(data, n)
	}
	return data
}

func decode(data []byte) (m message, ok bool) {
	const fixed = 6
	if len(data) == 0 || kind(data[0]) < report || kind(data[0]) > surrender {
		return m, false
	}
	var fields []uint64
	for rest := data[1:]; len(rest) > 0; {
		v, n := binary.Uvarint(rest)
		if n <= 0 || len(fields) == fixed+maxSilent {
			return m, false
		}
		fields, rest = append(fields, v), rest[n:]
	}
	if len(fields) < fixed {
		return m, false
	}
	return message{
		kind: kind(data[0]), installed: fields[0], applied: fields[1], term: fields[2],
		process: fields[3], sent: time.Duration(fields[4]), number: fields[5], silent: fields[fixed:],
	}, true
}
