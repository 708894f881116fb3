package server

import (
	"errors"
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/filter"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// crashed ends the process after a panic in the state that all connections share.
func (s *Server) crashed(p *crash.Panic) {
	var attrs []any
	if served, ok := p.Owner.(slog.LogValuer); ok {
		attrs = []any{"connection", served}
	}
	crash.Log(s.logger, "the process ends without a clean stop because of an internal error; the next start recovers from the log; please report it", p, attrs...)
	s.options.Crashed()
}

// examination returns the owner for reading a message's headers with the code of its protocol.
func (s *Server) examination() crash.Task {
	return crash.Task{Logger: s.logger, Text: "message cannot be examined because of an internal error; please report it"}
}

// deadLetter makes the message that goes to a dead-letter exchange. A message whose headers cannot be written is passed on as it is.
func (s *Server) deadLetter(m *message.Message, d hub.Death) (dead hub.Dead) {
	defer crash.ContainCallback(s.examination())
	dead.Message = m
	return deadLetter(m, d)
}

func (s *Server) attributes(m *message.Message) router.Attributes {
	defer crash.ContainCallback(s.examination())
	return attributes(m)
}

func (s *Server) group(m *message.Message) (id []byte, closes bool) {
	defer crash.ContainCallback(s.examination())
	return mapping.Group(m)
}

func (s *Server) header(m *message.Message, name string) []byte {
	defer crash.ContainCallback(s.examination())
	return mapping.Header(m, name)
}

// annotate adds the annotations of a consumer to those of a message. After a panic the message keeps the old ones.
func (s *Server) annotate(old, added []byte) []byte {
	defer crash.ContainCallback(s.examination())
	return mapping.Annotated(old, added)
}

var errSelector = errors.New("the selector cannot be compiled because of an internal error; the broker's log says more")

// selector compiles the filters of an AMQP 1.0 link of another node. A message that cannot be examined is selected: a
// subscription would discard it otherwise.
func (s *Server) selector(encoded []byte) (_ queue.Filter, err error) {
	var owner crash.Owner = s.examination()
	defer crash.ContainCallback(owner)
	err = errSelector
	filters, decodeErr := filter.Decode(encoded)
	if decodeErr != nil {
		return nil, decodeErr
	}
	return func(it *queue.Item) (matches bool, cost int) {
		defer crash.ContainCallback(owner)
		matches = true
		return filters.Matches(it)
	}, nil
}
