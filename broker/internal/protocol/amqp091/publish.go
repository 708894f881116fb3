package amqp091

import (
	"bytes"
	"fmt"
	"strconv"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// incoming is the side of a channel on which the client publishes. The reader owns it, except for confirmed.
type incoming struct {
	conn       *connection
	channel    *channel
	publisher  *hub.Publisher
	last       lastPublish
	content    content
	message    message.Message           // scratch of publishMessage
	attributes mapping.AttributesAMQP091 // scratch of publishMessage
	confirming bool
	sends      bool   // counted in Conn.Publishers
	batching   bool   // the publisher's batch surely has a message, so the next message does not wait
	published  uint64 // messages since confirm.select
	confirmed  uint64 // guarded by the order of the publisher's confirmations
}

// content is a message whose frames are arriving behind its method, the channel's last: header, bodies. §4.2.6
//
// The parts that arrived within one read alias the read buffer, and a message that did so as a whole is never copied here.
// detachContent copies the parts that must outlive the read. A body of several frames is put together in a buffer that grows with
// it.
type content struct {
	step       step
	listed     bool  // in the connection's begun
	detached   bool  // properties is a copy
	reserved   int64 // bytes in the connection's account
	properties frame.Properties
	size       uint64
	body       []byte // the received part of a body in several frames; owned
}

type step uint8

const (
	nothing step = iota
	header
	body
)

func (c *content) awaited() bool { return c.step != nothing }

func (c *content) next() string {
	if c.step == header {
		return "header for class 60"
	}
	return "body"
}

// handleBasicPublish takes a basic.publish, whose content follows. One that arrives with all its content usually takes publishWhole.
func (in *incoming) handleBasicPublish(f frame.Frame) error {
	if err := in.last.decode(f); err != nil {
		return err
	}
	in.content.step = header
	in.begin()
	return nil
}

// begin notes that the content must be detached when the read is over.
func (in *incoming) begin() {
	if !in.content.listed {
		in.content.listed = true
		in.conn.begun = append(in.conn.begun, in.channel)
	}
}

func (in *incoming) contentHeader(payload []byte) error {
	c := &in.content
	if c.step != header {
		return errorf(frame.UnexpectedFrame, "content header, but no method before it has content")
	}
	var h frame.ContentHeader
	if err := h.Decode(payload); err != nil {
		return err
	}
	if h.Class != frame.ClassBasic {
		return errorf(frame.UnexpectedFrame, "expected content header for class 60, got one for class %d instead", h.Class)
	}
	if limit := in.conn.Config.Limits.MessageBytes; h.BodySize > uint64(limit) {
		return &Error{Code: frame.PreconditionFailed, Text: fmt.Sprintf("message size %d is larger than configured max size %d", h.BodySize, limit), Method: frame.BasicPublishID}
	}
	c.properties, c.size, c.step = h.Properties, h.BodySize, body
	if c.size == 0 {
		return in.complete(nil, false)
	}
	in.begin()
	if len(c.properties) > keptScratch { // the body may never come
		return in.reserveContent()
	}
	return nil
}

// firstBody is the first capacity for a body in several frames; it grows as the body arrives.
const firstBody = 64 << 10

func (in *incoming) contentBody(payload []byte) error {
	c := &in.content
	missing := c.size - uint64(len(c.body))
	switch {
	case c.step != body:
		return errorf(frame.UnexpectedFrame, "content body, but no content header before it")
	case uint64(len(payload)) > missing:
		return errorf(frame.FrameError, "content body of %d bytes where %d are missing", len(payload), missing)
	case len(c.body) == 0 && uint64(len(payload)) == c.size:
		return in.complete(payload, false)
	}
	if err := in.reserveContent(); err != nil {
		return err
	}
	if need := len(c.body) + len(payload); need > cap(c.body) {
		room := min(c.size, uint64(max(2*need, firstBody)))
		c.body = append(collector.Bytes(int(room)), c.body...)
	}
	if c.body = append(c.body, payload...); uint64(len(c.body)) == c.size {
		return in.complete(c.body, true)
	}
	in.begin()
	return nil
}

// complete publishes a complete message; owned means that payload is not in the read buffer.
func (in *incoming) complete(payload []byte, owned bool) error {
	in.submitBeforeWait()
	properties := in.content.properties
	in.endContent()
	if err := in.publishMessage(properties, payload, owned); err != nil {
		in.conn.AuditRefusal(err)
		return toError(err, frame.BasicPublishID)
	}
	return nil
}

// publishMessage publishes a message with the channel's last method. It joins the publisher's batch, which channel.flush submits when
// all frames of a read are handled.
func (in *incoming) publishMessage(p frame.Properties, payload []byte, owned bool) error {
	s := &in.attributes.Summary
	if err := p.Scan(in.conn.tableLimits(), s); err != nil {
		return err
	}
	also, blind, err := mapping.ExtraKeysAMQP091(s.Headers)
	if err != nil {
		return err
	}
	if blind {
		p = withHeaders(p, func(t frame.Table) frame.Table { return t.Without(mapping.HeaderBCC) })
	}
	r, err := in.route(also)
	if err != nil {
		return err
	}
	if s.UserID != nil && string(s.UserID) != in.conn.Access.User() {
		in.conn.AuditRefusal(endpoint.ErrForeignUserID)
		return errorf(frame.PreconditionFailed, "user_id property set to '%s' but authenticated user was '%s'", s.UserID, in.conn.Access.User())
	}
	if string(s.ReplyTo) == replyTo {
		if p, err = in.withReplyQueue(p); err != nil {
			return err
		}
	}
	m := &in.message
	m.Exchange, m.Key, m.Encoding, m.Priority = r.Exchange, r.Key, message.AMQP091, s.Priority
	m.Properties, m.Payload, m.Owned = p, payload, false
	m.Durable, m.QoS, m.Expiry = false, 0, 0
	if s.DeliveryMode == frame.Persistent {
		m.Durable, m.QoS = true, 1
	}
	if s.Expiration != nil {
		if m.Expiry, err = expiry(s.Expiration); err != nil {
			return err
		}
	}
	if owned {
		m.Owned, m.Properties = true, bytes.Clone(p)
	}
	var token uint64
	if in.confirming {
		in.published++
		token = in.published
	}
	if !in.sends {
		in.sends = true
		in.conn.sends.Store(true)
		in.conn.Publishers.Add(1)
	}
	in.channel.touch()
	routed, err := in.publisher.Publish(r, m, &in.attributes, token) // into the batch, which is submitted at the end of the read
	in.conn.routed += in.publisher.TakeLoad()
	in.batching = routed > 0 && !r.Delays
	if errcode.CodeOf(err) == errcode.TooFast { // dropped, and counted
		if in.confirming {
			in.publisher.Refuse(token, err)
		}
		return nil
	}
	if err == nil && routed == 0 && in.last.method.Mandatory {
		in.publisher.CountReturn()
		in.returnMessage(m)
	}
	return err
}

// mayDrop reports whether a message over a rate may be dropped: its publisher gets a nack, or expects no answer. One of a
// transaction, which is committed as a whole, may not.
func (c *connection) mayDrop(*message.Message) bool { return c.current.transaction == nil }

// expiry returns when a message with this expiration property is no longer wanted: milliseconds, as a number in text.
func expiry(expiration []byte) (int64, error) {
	ms, err := strconv.ParseInt(string(expiration), 10, 64)
	if err != nil || ms < 0 || ms > object.MaxMillis {
		return 0, errorf(frame.PreconditionFailed, "invalid expiration '%s': not a number of milliseconds from 0 to %d", expiration, int64(object.MaxMillis))
	}
	return time.Now().UnixMilli() + ms, nil
}

// returnMessage returns a mandatory message that went to no queue. The confirm follows with the flush, so it comes later.
func (in *incoming) returnMessage(m *message.Message) {
	method := frame.BasicReturn{ReplyCode: uint16(frame.NoRoute), ReplyText: frame.NoRoute.String(), Exchange: m.Exchange, RoutingKey: m.Key}
	in.conn.Out.Append(func(dst []byte) []byte {
		dst = frame.AppendMethod(dst, in.channel.number, &method)
		return frame.AppendContent(dst, in.channel.number, frame.Properties(m.Properties), m.Payload, in.conn.frameMax)
	})
}

// confirm is the publisher's callback: it turns a range of tokens into as few methods as there can be.
func (in *incoming) confirm(c hub.Confirmation) {
	defer crash.ContainCallback(in.conn)
	in.channel.mu.Lock()
	defer in.channel.mu.Unlock()
	if in.channel.closed {
		return
	}
	in.conn.Out.Append(func(dst []byte) []byte {
		for _, r := range c.Refused {
			dst = in.appendAck(dst, r.Token-1)
			dst = frame.AppendMethod(dst, in.channel.number, &frame.BasicNack{DeliveryTag: r.Token})
			in.confirmed = r.Token
		}
		return in.appendAck(dst, c.UpTo)
	})
}

// appendAck confirms everything up to a token that was not confirmed before.
func (in *incoming) appendAck(dst []byte, upTo uint64) []byte {
	if upTo <= in.confirmed {
		return dst
	}
	m := frame.BasicAck{DeliveryTag: upTo, Multiple: upTo > in.confirmed+1}
	in.confirmed = upTo
	return frame.AppendAck(dst, in.channel.number, &m)
}
