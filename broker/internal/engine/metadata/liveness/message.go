package liveness

import (
	"errors"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// A message is the data of a peer message: its kind, and then all fields in unsigned LEB128, the silent members up to the end. Those that
// a kind does not use are zero.
//
//	kind u8 | installed, or extension in a grant | applied | term | process | sent | number | silent...
type message struct {
	kind kind

	installed, applied uint64               // report: revisions of the catalogue
	term               uint64               // report: in which the sender leads the metadata; zero if it does not
	process            uint64               // grant: the holder
	extension          visibility.Extension // grant
	sent               time.Duration        // request and grant
	number             uint64               // grant and surrender; in a request the lease to renew; in a report the slowdown that the sender needs, or zero
	silent             []uint64             // request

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

var errMalformed = errors.New("a message about leases is malformed")

func (m *message) code(c *codec.Codec) {
	codec.Byte(c, &m.kind)
	c.Require(m.kind >= report && m.kind <= surrender)
	if m.kind == grant {
		codec.Number(c, &m.extension)
	} else {
		codec.Number(c, &m.installed)
	}
	codec.Numbers(c, &m.applied, &m.term, &m.process)
	codec.Number(c, &m.sent)
	codec.Number(c, &m.number)
	codec.Tail(c, &m.silent, maxSilent, func(member *uint64) { codec.Number(c, member) })
}

func (m *message) encode() []byte {
	var c codec.Codec
	m.code(&c)
	return c.Out
}

func decode(data []byte) (m message, ok bool) {
	c := codec.Reading(data, errMalformed)
	m.code(&c)
	return m, c.Err() == nil
}
