package openwire

import (
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

// The classes of exceptions, by which applications tell errors apart. Clients for Jakarta translate the package.
const (
	general            = "javax.jms.JMSException"
	security           = "java.lang.SecurityException" // the client makes a JMSSecurityException of it
	illegalState       = "javax.jms.IllegalStateException"
	invalidClientID    = "javax.jms.InvalidClientIDException"
	invalidDestination = "javax.jms.InvalidDestinationException"
	invalidSelector    = "javax.jms.InvalidSelectorException"
	messageFormat      = "javax.jms.MessageFormatException"
	resourceAllocation = "javax.jms.ResourceAllocationException"
	rolledBack         = "javax.jms.TransactionRolledBackException"
)

// An exception is an error with its class.
type exception struct {
	class string
	error
}

func (e exception) Unwrap() error { return e.error }

// A fatal error ends the connection.
type fatal struct{ error }

func (f fatal) Unwrap() error { return f.error }

var errXA = exception{general, errors.New("XA transactions are not supported: use ActiveMQConnectionFactory with a transacted session")}

func classOf(err error) string {
	if e, ok := errors.AsType[exception](err); ok {
		return e.class
	}
	switch code := errcode.CodeOf(err); {
	case errors.Is(err, jms.ErrClientIDInUse):
		return invalidClientID
	case errors.Is(err, jms.ErrSelector):
		return invalidSelector
	case code == errcode.Refused, errors.As(err, new(*auth.Denied)):
		return security
	case code == errcode.TooMany, code == errcode.TooFast, errors.Is(err, budget.ErrExhausted), errors.As(err, new(queue.FullError)):
		return resourceAllocation
	case code == errcode.NotFound, code == errcode.BadTopic:
		return invalidDestination
	}
	return general
}

// appendException writes the response to a command that has failed. If that needs none, the client's exception listener gets the error.
func (c *connection) appendException(dst []byte, id int32, responds bool, err error) []byte {
	const maxText = 4 << 10
	reason := err.Error()
	e := command.Exception{Class: []byte(classOf(err)), Text: command.Modified([]byte(reason[:min(len(reason), maxText)]))}
	if responds {
		return (&command.Response{Command: id, Exception: e}).Append(dst, c.version)
	}
	return command.AppendConnectionError(dst, e)
}

// AppendRefusal implements jms.Protocol. The receipt is a Response, a ProducerAck or empty.
func (c *connection) AppendRefusal(dst, receipt []byte, err error) []byte {
	if c.CountError(err); c.mustReconnect(err) {
		c.Stop(err)
		return dst
	}
	var r command.Response
	if cmd, _, _ := command.Read(receipt, len(receipt)); cmd.Type == command.TypeResponse && r.Decode(cmd.Fields, c.version) == nil {
		return c.appendException(dst, r.Command, true, err)
	}
	return c.appendException(append(dst, receipt...), 0, false, err)
}
