package metarpc

import (
	"encoding/json"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A header begins the data of a peer message. Its fields are in unsigned LEB128, and zero if its kind does not use them. The body is a
// request or a response as JSON, and aliases the data.
//
//	kind | number | process | oldest | term | lease | dropped | within | body
type header struct {
	kind    uint64
	number  uint64 // of the call
	process uint64 // of a response: the caller

	// Of a call.
	oldest               uint64 // the caller waits for no call before this one
	term, lease, dropped uint64 // see metadata.Caller
	within               time.Duration
}

// The kinds are on the wire.
const (
	kindCall = 1 + iota
	kindResponse
)

func (h *header) code(c *codec.Codec) {
	codec.Numbers(c, &h.kind, &h.number, &h.process, &h.oldest, &h.term, &h.lease, &h.dropped)
	codec.Number(c, &h.within)
}

func (h header) encode(body []byte) []byte {
	var c codec.Codec
	h.code(&c)
	return append(c.Out, body...)
}

func decode(data []byte) (h header, body []byte, ok bool) {
	c := codec.Reading(data, errMalformed)
	h.code(&c)
	body = c.In.Rest()
	return h, body, c.Err() == nil && (h.kind == kindCall || h.kind == kindResponse) && len(body) <= maxBody
}

// A request has one of its fields.
type request struct {
	Apply   *metadata.Request      `json:"apply,omitempty"`
	Members []membership.VoterSlot `json:"members,omitempty"`
}

type response struct {
	Results  []object.Result `json:"results,omitempty"`
	Revision uint64          `json:"revision,omitempty"` // of the leader afterwards

	Outdated bool         `json:"outdated,omitempty"` // see metadata.ErrOutdated
	Code     errcode.Code `json:"code,omitempty"`
	Error    string       `json:"error,omitempty"`
}

// decodeResponse returns a response with the error that it reports.
func decodeResponse(body []byte) (r response, err error) {
	switch {
	case json.Unmarshal(body, &r) != nil:
		return response{}, errMalformed
	case r.Outdated:
		return r, metadata.ErrOutdated
	case r.Error != "":
		return r, &errcode.Error{Code: r.Code, Text: r.Error}
	}
	return r, nil
}
