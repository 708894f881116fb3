package stomp

import (
	"bytes"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/destination"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/broker/stomp/frame"
)

// A target is the header destination of the last SEND, which the next one mostly repeats.
type target struct {
	*jms.Target
	header string
}

// maxKeptTarget is the length of the longest header that a target keeps.
const maxKeptTarget = 512

func (c *connection) send(w *workspace) (err error) {
	f := &w.frame
	if _, named := f.Lookup("message-id"); named && !c.activeMQ {
		return errors.New("SEND cannot have the header message-id: use amqp-message-id")
	}
	in, err := c.transactionOf(f)
	if err != nil {
		return errors.Unwrap(err) // a message would be lost, so it is not harmless
	}
	if err := c.readReplyTo(w); err != nil {
		return err
	}
	to, err := c.target(f)
	if err != nil {
		return err
	}
	w.converter.ActiveMQ, w.converter.Now = c.activeMQ, time.Now().UnixMilli()
	scratch := c.Scratch()
	if at := len(*scratch); c.activeMQ {
		*scratch = c.appendMessageID(*scratch)
		w.converter.MessageID = (*scratch)[at:]
	}
	if *scratch, err = w.converter.Append(*scratch, f, &w.message, &w.attributes); err != nil {
		return err
	}
	if user := w.attributes.UserID; len(user) > 0 && string(user) != c.Access.User() {
		return endpoint.ErrForeignUserID
	}
	err = c.Send(to, &w.message, &w.attributes, in.transaction(), w.receipt)
	if errors.Is(err, jms.ErrNoRequester) {
		return harmless{err}
	}
	return err
}

// appendMessageID appends a new id, in the form that the messages of a producer of OpenWire have.
func (c *connection) appendMessageID(dst []byte) []byte {
	c.sent++
	dst = strconv.AppendUint(append(append(dst, c.endpoint.Instance...), '-'), c.Origin, 36)
	return strconv.AppendUint(append(dst, ":1:1:"...), c.sent, 10)
}

// target returns the prepared destinations of a SEND frame.
func (c *connection) target(f *frame.Frame) (*jms.Target, error) {
	const routing = "destination-type"
	t, header := c.lastTarget.Target, f.Get("destination")
	if t == nil || c.lastTarget.header != string(header) {
		all, err := c.destinations(f, routing)
		if err != nil {
			return nil, err
		}
		if t, err = c.NewTarget(all); err != nil {
			return nil, err
		}
		if c.lastTarget = (target{}); len(header) <= maxKeptTarget && header[0] == '/' { // the meaning of a plain name can change
			c.lastTarget = target{t, string(header)}
		}
	}
	return t, c.Prepare(t, func() (object.Arguments, error) { return queueArguments(f) })
}

// readReplyTo tells the converter where replies go. RabbitMQ keeps the header as it is, except that it subscribes to a temporary queue.
func (c *connection) readReplyTo(w *workspace) error {
	header := w.frame.Get("reply-to")
	w.converter.ReplyTo, w.converter.ReplyQueue = "", nil
	switch {
	case len(header) == 0:
	case c.activeMQ:
		d, err := c.parse(string(header), destination.Queue)
		if err != nil {
			return err
		}
		w.converter.ReplyTo = c.Space().Address(d)
	case bytes.HasPrefix(header, []byte(localQueuePrefix)):
		d, err := c.subscribeToReplies(string(header))
		if err != nil {
			return err
		}
		w.converter.ReplyQueue = []byte(d.Queue())
	case len(header) > 255:
		return errors.New("header reply-to: it has more than 255 bytes")
	default:
		w.converter.ReplyQueue = header
	}
	return nil
}

// The headers that are arguments of a new queue, as in RabbitMQ.
var (
	textArguments   = []string{"x-queue-type", "x-dead-letter-exchange", "x-dead-letter-routing-key", "x-overflow"}
	numberArguments = []string{"x-message-ttl", "x-expires", "x-max-length", "x-max-length-bytes", "x-max-priority", "x-delivery-limit"}
)

func queueArguments(f *frame.Frame) (object.Arguments, error) {
	all := make(object.Arguments)
	for _, name := range textArguments {
		if value, ok := f.Lookup(name); ok {
			all[name] = string(value)
		}
	}
	for _, name := range numberArguments {
		if value, ok := f.Lookup(name); ok {
			n, err := strconv.ParseInt(strings.TrimSpace(string(value)), 10, 64)
			if err != nil {
				return nil, errcode.Errorf(errcode.Invalid, "header %s: %.40q is no number", name, value)
			}
			all[name] = n
		}
	}
	if len(all) == 0 {
		return nil, nil
	}
	return all, nil
}
