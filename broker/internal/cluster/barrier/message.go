package barrier

import (
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// A message is the data of a peer message: its kind, and then all fields in unsigned LEB128, the positions up to the end. Those that a kind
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

var errMalformed = errors.New("a message of the barrier is malformed")

func (m *message) code(c *codec.Codec, shards int) {
	codec.Byte(c, &m.kind)
	c.Require(m.kind >= ask && m.kind <= hurry)
	codec.Numbers(c, &m.round, &m.process)
	codec.Tail(c, (*[]visibility.Position)(&m.wanted), shards, func(p *visibility.Position) {
		codec.Numbers(c, &p.Source, &p.Number)
		c.Require(p.Source < uint64(shards))
	})
}

func (m *message) encode() []byte {
	var c codec.Codec
	m.code(&c, 0)
	return c.Out
}

// decode is the reverse of encode, in a cluster with so many shards.
func decode(data []byte, shards int) (m message, ok bool) {
	c := codec.Reading(data, errMalformed)
	m.code(&c, shards)
	return m, c.Err() == nil
}
