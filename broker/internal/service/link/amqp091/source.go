package amqp091

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/stream"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A source consumes the end's queue.
type source struct {
	conn     *conn
	inbox    *end.Inbox
	tag      string
	maxBytes int64
	wanted   context.Context // ends with Stop and Close
	stop     context.CancelFunc

	// These belong to the goroutine that reads.
	awaited     frame.Type // of the next frame of a message; zero between messages
	deliver     frame.BasicDeliver
	encoded     []byte // the arguments of deliver
	message     message.Message
	missing     uint64 // bytes of its body
	unreadable  error
	lockedUntil int64
	discards    bool // the peer gets the further messages back at Close
	keeper      message.Keeper
	delivered   []end.Delivery
}

// OpenSource implements end.End.
func (e *End) OpenSource(ctx context.Context, inbox *end.Inbox) (_ end.Source, err error) {
	s := &source{inbox: inbox, tag: frame.Shorten(e.Name()), maxBytes: e.MaxMessageBytes}
	s.wanted, s.stop = context.WithCancel(context.Background())
	if s.conn, err = e.dial(ctx, s); err != nil {
		s.stop()
		return nil, err
	}
	inbox.OnLocksEnding(s.giveBack)
	arguments := object.Arguments{mapping.ReleaseOnClose: true} // other brokers ignore it
	maps.Copy(arguments, e.End.ConsumerArguments)
	if _, err = call[*frame.BasicQosOk](ctx, s.conn, &frame.BasicQos{PrefetchCount: uint16(inbox.Limit())}); err == nil {
		_, err = call[*frame.BasicConsumeOk](ctx, s.conn, &frame.BasicConsume{Queue: e.queue, ConsumerTag: s.tag, Arguments: frame.NewTable(arguments)})
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// giveBack closes the connection without waiting, which is the protocol's only way to return messages that need not count as failed.
func (s *source) giveBack() {
	s.stop()
	s.conn.finish()
}

func (s *source) fail(err error) { s.inbox.Fail(err) }

func (s *source) handle(id frame.ID, f frame.Frame) (handled bool, err error) {
	switch {
	case s.awaited != 0 && f.Type != s.awaited:
		return true, fmt.Errorf("the broker has sent a frame of type %v inside a message", f.Type)
	case s.awaited == frame.TypeHeader:
		return true, s.readHeader(f.Payload)
	case s.awaited == frame.TypeBody:
		return true, s.readBody(f.Payload)
	case id == frame.BasicDeliverID:
		s.awaited = frame.TypeHeader
		return true, s.readDeliver(f.Payload)
	case id == frame.BasicCancelID:
		s.inbox.Fail(errors.New("the broker has cancelled the consumer: its queue was deleted, or has lost its node"))
		return true, nil
	case id == frame.BasicCancelOkID:
		s.put() // Stop promises them
	}
	return false, nil
}

// readDeliver decodes a basic.deliver. Most differ from the one before only in their delivery tag, and need no new strings.
func (s *source) readDeliver(arguments []byte) error {
	const tagSize = 8
	if len(s.encoded) > 0 && len(arguments) == len(s.encoded) {
		at := 1 + int(s.encoded[0]) // behind the consumer tag
		if copy(s.encoded[at:at+tagSize], arguments[at:]); bytes.Equal(arguments, s.encoded) {
			s.deliver.DeliveryTag = binary.BigEndian.Uint64(arguments[at:])
			return nil
		}
	}
	s.encoded = append(s.encoded[:0], arguments...)
	return s.deliver.Decode(arguments)
}

func (s *source) readHeader(payload []byte) error {
	var h frame.ContentHeader
	var summary frame.Summary
	if err := h.Decode(payload); err != nil {
		return err
	}
	s.missing, s.awaited, s.unreadable = h.BodySize, frame.TypeBody, h.Properties.Scan(tableLimits, &summary)
	if h.BodySize > uint64(s.maxBytes) {
		s.unreadable = end.TooLarge(s.maxBytes)
	}
	s.lockedUntil = 0
	if len(s.delivered) == 0 && s.unreadable == nil { // the inbox needs only the first lock of a read
		if v, ok := summary.Headers.Lookup(mapping.HeaderLockedUntil); ok {
			s.lockedUntil, _ = v.Any().(int64)
		}
	}
	m := &s.message
	*m = message.Message{
		Exchange: s.deliver.Exchange, Key: s.deliver.RoutingKey, Encoding: message.AMQP091, Priority: summary.Priority,
		Properties: append(m.Properties[:0], h.Properties...),
	}
	if summary.DeliveryMode == frame.Persistent {
		m.Durable, m.QoS = true, 1
	}
	if summary.Expiration != nil {
		if ms, err := strconv.ParseInt(string(summary.Expiration), 10, 64); err == nil && ms >= 0 && ms <= object.MaxMillis {
			m.Expiry = time.Now().UnixMilli() + ms
		}
	}
	if s.missing == 0 {
		return s.readBody(nil)
	}
	return nil
}

func (s *source) readBody(part []byte) error {
	if uint64(len(part)) > s.missing {
		return errors.New("the broker has sent more than the announced size of a message")
	}
	m := &s.message
	switch s.missing -= uint64(len(part)); {
	case s.unreadable != nil || s.discards:
	case s.missing == 0 && m.Payload == nil:
		m.Payload = part
	default:
		m.Payload = append(m.Payload, part...) // the buffer grows with what arrives
	}
	if s.missing > 0 {
		return nil
	}
	if s.unreadable != nil {
		s.delivered = append(s.delivered, end.Unreadable(s.deliver.DeliveryTag, s.unreadable))
	} else {
		more := 1 + len(s.delivered) // a read with many messages probably has more
		s.delivered = append(s.delivered, end.Delivery{
			Message: s.keeper.Clone(m, more), Tag: s.deliver.DeliveryTag, Redelivered: s.deliver.Redelivered, LockedUntil: s.lockedUntil,
		})
	}
	m.Payload, s.awaited = nil, 0
	return nil
}

// put hands the complete messages over.
func (s *source) put() (hasRoom bool) {
	hasRoom = len(s.delivered) == 0 || s.discards || s.inbox.Put(s.delivered...)
	clear(s.delivered)
	s.delivered = s.delivered[:0]
	s.keeper.Done()
	return hasRoom
}

// endRead waits while the inbox is full. After Stop it discards the further messages instead, because the peer's answer is behind them.
func (s *source) endRead(c *stream.Conn) {
	hasRoom := s.put()
	if errors.Is(s.inbox.Err(), end.ErrLockEnded) {
		s.discards = true
		s.giveBack()
	} else if !s.discards {
		c.Pause(func() {
			s.discards = !hasRoom && !s.inbox.AwaitRoom(s.wanted.Done()) || !s.inbox.Reserve(s.arriving(), s.wanted.Done())
		})
	}
}

// arriving returns the size of the body that is arriving; zero if there is none to keep.
func (s *source) arriving() int64 {
	if s.awaited != frame.TypeBody || s.unreadable != nil {
		return 0
	}
	return int64(len(s.message.Payload)) + int64(s.missing)
}

func (s *source) isShort() bool { return s.inbox.IsShort() }

// Settle implements end.Source.
func (s *source) Settle(_ context.Context, tags []uint64, how end.Settlement) error {
	last, multiple := tags[len(tags)-1], len(tags) > 1
	if how == end.Reject {
		s.conn.send(&frame.BasicNack{DeliveryTag: last, Multiple: multiple})
	} else {
		s.conn.send(&frame.BasicAck{DeliveryTag: last, Multiple: multiple})
	}
	return nil
}

// Stop implements end.Source.
func (s *source) Stop(ctx context.Context) error {
	s.stop()
	_, err := call[*frame.BasicCancelOk](ctx, s.conn, &frame.BasicCancel{ConsumerTag: s.tag})
	return err
}

// Close implements end.Source.
func (s *source) Close() {
	s.stop()
	s.conn.close()
}
