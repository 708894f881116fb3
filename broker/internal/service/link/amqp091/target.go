package amqp091

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/stream"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// contentOverhead is the size of a content header frame without its properties.
const contentOverhead = frame.Overhead + 12

var errNack = errors.New("the broker has not taken the message: a queue is full or has no leader")

// A target publishes with confirms. The peer numbers them as end.Outcomes does.
type target struct {
	conn       *conn
	end        *object.LinkEnd
	outcomes   *end.Outcomes
	needsRoute bool
	returns    returns

	publish frame.BasicPublish // scratch
	scratch []byte
}

// OpenTarget implements end.End.
func (e *End) OpenTarget(ctx context.Context, outcomes *end.Outcomes) (_ end.Target, err error) {
	if e.queue != "" {
		if err := e.Declare(ctx); err != nil {
			return nil, err
		}
	}
	t := &target{end: e.End, outcomes: outcomes, needsRoute: e.Spec.NeedsRoute()}
	if t.conn, err = e.dial(ctx, t); err != nil {
		return nil, err
	}
	if _, err = call[*frame.ConfirmSelectOk](ctx, t.conn, &frame.ConfirmSelect{}); err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

// fail passes the end of the channel on as a refusal, because one of the messages has caused it.
func (t *target) fail(err error) {
	if closed, ok := errors.AsType[*channelError](err); ok {
		err = &end.Refusal{Err: err, Final: closed.code == frame.PreconditionFailed || closed.code == frame.ContentTooLarge}
	}
	t.outcomes.Fail(err)
}

func (t *target) endRead(*stream.Conn) {}
func (t *target) isShort() bool        { return false }

func (t *target) handle(id frame.ID, f frame.Frame) (handled bool, err error) {
	if t.returns.awaited != 0 {
		return true, t.returns.read(f, t.outcomes)
	}
	switch id {
	case frame.BasicAckID:
		var m frame.BasicAck
		if err = m.Decode(f.Payload); err == nil {
			t.answer(m.DeliveryTag, m.Multiple, nil)
		}
	case frame.BasicNackID:
		var m frame.BasicNack
		if err = m.Decode(f.Payload); err == nil {
			t.answer(m.DeliveryTag, m.Multiple, errNack)
		}
	case frame.BasicReturnID: // it comes before the message's basic.ack
		err = t.returns.begin(f.Payload)
	default:
		return false, nil
	}
	return true, err
}

func (t *target) answer(tag uint64, multiple bool, refusal error) {
	t.returns.forget(tag, multiple)
	switch {
	case multiple && tag == 0: // §1.8.3.13
		t.outcomes.AnswerRange(1, math.MaxUint64, refusal)
	case multiple:
		t.outcomes.AnswerRange(1, tag, refusal)
	default:
		t.outcomes.Answer(tag, refusal)
	}
}

// Send implements end.Target. It does not wait for the socket: the messages in flight bound the output.
func (t *target) Send(_ context.Context, messages []*message.Message) (err error) {
	defer t.conn.Flush()
	t.conn.Append(func(dst []byte) []byte {
		t.returns.mu.Lock()
		defer t.returns.mu.Unlock()
		for _, m := range messages {
			if dst, err = t.appendMessage(dst, m); err != nil {
				break
			}
		}
		return dst
	})
	return err
}

func (t *target) appendMessage(dst []byte, m *message.Message) ([]byte, error) {
	var key string
	var p frame.Properties
	key, p, t.scratch = mapping.AMQP091(m, t.scratch, t.conn.frameMax)
	if p = t.acceptable(p); len(p)+contentOverhead > t.conn.frameMax {
		return dst, end.Final(fmt.Errorf("the message has %d bytes of properties, and the broker takes frames of %d", len(p), t.conn.frameMax))
	}
	exchange := ""
	if t.end.Queue == "" {
		exchange = end.Exchange(t.end, m, "amq.topic")
	}
	key = cmp.Or(t.end.Queue, t.end.RoutingKey, key)
	payload := mapping.Payload(m)
	t.publish.Exchange = append(t.publish.Exchange[:0], exchange...)
	t.publish.RoutingKey = append(t.publish.RoutingKey[:0], key...)
	// RabbitMQ's exchange for delayed messages keeps a message and returns it too.
	t.publish.Mandatory = exchange == "" || t.needsRoute && !bytes.Contains(p, []byte("\x07x-delay"))
	t.returns.addLocked(published{exchange: exchange, key: key, payload: payload})
	return frame.AppendContent(frame.AppendPublish(dst, channel, &t.publish), channel, p, payload, t.conn.frameMax), nil
}

// acceptable removes the header CC if the link chooses the key, since the peer would route by that header once more.
func (t *target) acceptable(p frame.Properties) frame.Properties {
	var b frame.Basic
	switch {
	case len(p) == 0: // a message of the broker's own
		return frame.NoProperties
	case t.end.Queue+t.end.RoutingKey == "" || !bytes.Contains(p, []byte("\x02CC")) || b.Decode(p) != nil:
		return p
	}
	b.Headers = b.Headers.Without("CC")
	return b.Append(nil)
}

// Close implements end.Target.
func (t *target) Close() { t.conn.close() }
