package stomp

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/destination"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/stomp/frame"
)

// A delivery has the handle T_CONNECTION.SUBSCRIPTION.NUMBER, by which a client acknowledges it. The handle is also the message-id, except in
// a virtual host of ActiveMQ for a message with an id of its own: requesters expect that id as the correlation-id of their reply.
// Before STOMP 1.2 a client acknowledges by the message-id, so such a delivery also gets a name.

const handlePrefix = "T_"

func (s *subscription) appendHandle(dst []byte, number uint64) []byte {
	dst = append(strconv.AppendUint(append(dst, handlePrefix...), s.conn.Origin, 36), '.')
	return strconv.AppendUint(append(strconv.AppendUint(dst, uint64(s.Slot), 10), '.'), number, 10)
}

// parseHandle returns nil for a text that is no handle of a subscription of this connection.
func (c *connection) parseHandle(text []byte) (_ *subscription, number uint64) {
	text, ok := bytes.CutPrefix(text, []byte(handlePrefix))
	first, rest, _ := bytes.Cut(text, []byte{'.'})
	second, third, _ := bytes.Cut(rest, []byte{'.'})
	if origin, err := strconv.ParseUint(string(first), 36, 64); !ok || err != nil || origin != c.Origin {
		return nil, 0
	}
	of, err := strconv.ParseUint(string(second), 10, 32)
	found := c.InSlot(uint32(of))
	if number, _ = strconv.ParseUint(string(third), 10, 64); err != nil || found == nil {
		return nil, 0
	}
	return found.Receiver.(*subscription), number
}

var seed = maphash.MakeSeed()

// nameOf returns the name of a delivery with a message-id. A message may reach several subscriptions, which only STOMP 1.1 tells apart.
func (c *connection) nameOf(messageID []byte, subscription string) uint64 {
	if c.version == frame.V11 {
		return maphash.Bytes(seed, messageID) + 3*maphash.String(seed, subscription)
	}
	return maphash.Bytes(seed, messageID)
}

// A lastDestination is the header destination of a subscription's last delivery, which the next one mostly repeats.
type lastDestination struct {
	of     destination.Destination
	header string
}

func (s *subscription) formatCached(d destination.Destination) string {
	if d != s.last.of {
		s.last = lastDestination{d, s.conn.format(d)}
	}
	return s.last.header
}

// AppendMessage implements jms.Receiver.
func (s *subscription) AppendMessage(dst []byte, d *jms.Delivery) []byte {
	c, m := s.conn, d.Message
	to := mapping.ToSTOMP{Version: c.version, ActiveMQ: c.activeMQ}
	to.Read(m)
	dst = s.appendCommand(dst)
	from, original := c.Space().OfRoute(m.Exchange, m.RoutingKey()), destination.Destination{}
	if c.activeMQ {
		from, original = d.Destinations(c.Space(), to.DiedIn)
	}
	if dst = frame.AppendHeader(dst, c.version, "destination", s.formatCached(from)); original.Kind != 0 {
		dst = frame.AppendHeader(dst, c.version, "original-destination", c.format(original))
	}
	if id := to.MessageID; c.activeMQ && frame.CanRepeat(id) && (s.AutoAck || c.version == frame.V12 || s.Name(d, c.nameOf(id, s.id))) {
		dst = frame.AppendHeader(dst, c.version, "message-id", id)
	} else {
		dst = append(s.appendHandle(append(dst, "message-id:"...), d.Number), '\n')
	}
	if c.version == frame.V12 && s.acknowledges {
		dst = append(s.appendHandle(append(dst, "ack:"...), d.Number), '\n')
	}
	if again := d.Returned || d.Count > 0; again || !c.activeMQ {
		dst = frame.AppendHeader(dst, c.version, "redelivered", strconv.FormatBool(again))
	}
	if d.Count > 0 && !c.activeMQ {
		dst = frame.AppendNumber(dst, "x-delivery-count", int64(d.Count))
	}
	if replyTo := c.formatReplyTo(to.ReplyTo, to.ReplyQueue); replyTo != "" {
		dst = frame.AppendHeader(dst, c.version, "reply-to", replyTo)
	}
	return to.Append(dst)
}

func (s *subscription) appendCommand(dst []byte) []byte {
	if dst = frame.AppendCommand(dst, "MESSAGE"); s.hasID {
		dst = frame.AppendHeader(dst, s.conn.version, "subscription", s.id)
	}
	return dst
}

// AppendEnd implements jms.Receiver, with ActiveMQ's last message for a browser.
func (s *subscription) AppendEnd(dst []byte) []byte {
	dst = frame.AppendHeader(s.appendCommand(dst), s.conn.version, "destination", s.header)
	return frame.AppendBody(append(dst, "message-id:0\nbrowser:end\n"...), "")
}

// acknowledge handles ACK and NACK.
func (c *connection) acknowledge(f *frame.Frame) error {
	in, err := c.transactionOf(f)
	if err != nil {
		return err
	}
	s, last, err := c.deliveryOf(f)
	if err != nil || s == nil {
		return err
	}
	first, outcome := last, queue.Accept
	if s.cumulative {
		first = 0
	}
	if string(f.Command) == "NACK" {
		if outcome = queue.Requeue; string(f.Get("requeue")) == "false" || c.activeMQ && !isTrue(f, "requeue") {
			outcome = queue.Reject
		}
	}
	if in == nil {
		s.Settle(first, last, outcome)
		return nil
	}
	if c.activeMQ && s.Prefetch > 0 {
		in.widen(s, first, last)
	}
	return in.Settle(s.Subscription, first, last, outcome)
}

// deliveryOf returns the delivery that a frame acknowledges. The subscription is nil if there is nothing to do.
func (c *connection) deliveryOf(f *frame.Frame) (s *subscription, number uint64, err error) {
	id := f.Get("message-id")
	if own, ok := f.Lookup("id"); ok && (c.version == frame.V12 || id == nil) {
		id = own
	}
	if s, number = c.parseHandle(id); s == nil {
		if found, n := c.Find(c.nameOf(id, string(f.Get("subscription")))); found != nil {
			s, number = found.Receiver.(*subscription), n
		}
	}
	switch {
	case s != nil && s.Holds(number):
		return s, number, nil
	case s != nil && c.HasDelivered(number): // an acknowledgement of a later one has covered it, or it needs none
		return nil, 0, nil
	case s == nil && c.activeMQ && c.subscriptions.Get(string(f.Get("subscription"))) != nil:
		return nil, 0, nil // its name has gone with it
	}
	return nil, 0, harmless{fmt.Errorf("%s names no message that this connection holds: %.80q", f.Command, id)}
}
