package amqp10

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/section"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
)

const (
	// maxHeadBytes is the room for a message's sections beside its payload.
	maxHeadBytes = 256 << 10
	// tagSettled is set above the delivery id in the tag of a delivery that the peer has settled.
	tagSettled = 1 << 32
)

// A source is an end.Source. Its credit and its unsettled deliveries together are at most the inbox's limit.
type source struct {
	*connection
	inbox *end.Inbox
	// wanted ends with Stop and Close, and with the connection.
	wanted context.Context
	stop   context.CancelFunc

	// Owned by the reader.
	partial       bool   // the last transfer had "more"
	tag           uint64 // of the current delivery
	body          []byte // its earlier transfers
	oversized     bool   // its transfers are discarded
	scanned       frame.Message
	exchange, key string // of the last message
	keeper        message.Keeper
	batch         []end.Delivery // of the current read

	// Guarded by mu.
	unsettled      int
	oldest, newest uint32 // the ids of the unsettled deliveries
	stopped        bool
}

func (s *source) attach() frame.Attach {
	return frame.Attach{
		Role: frame.Receiver, SenderSettleMode: frame.SenderUnsettled, Target: &frame.Target{ExpiryPolicy: frame.ExpireSessionEnd},
		Properties: frame.AppendBool(frame.AppendSymbol(nil, mapping.ReleaseOnClose), true), // other brokers ignore it
		Source: &frame.Source{
			Address: s.client.End.Address, ExpiryPolicy: frame.ExpireSessionEnd, DefaultOutcome: frame.Released,
			Outcomes: []string{"amqp:accepted:list", "amqp:rejected:list", "amqp:released:list"},
		},
	}
}

// grantLocked renews the credit when a quarter of it can be given, or none is left.
func (s *source) grantLocked() {
	credit := uint32(max(s.inbox.Limit()-s.unsettled, 0))
	if s.stopped || credit <= s.credit || s.credit > 0 && int(credit-s.credit) < s.inbox.Limit()/4 {
		return
	}
	s.credit = credit
	if err := s.sendFlowLocked(false); err != nil {
		s.stream.Stop(err)
	}
}

func (s *source) onFlowLocked(p *frame.Flow) error {
	if p.Handle.Present && p.DeliveryCount.Present && int32(p.DeliveryCount.Value-s.deliveryCount) > 0 && !s.partial { // credit was given up
		s.credit, s.deliveryCount = left(s.credit, s.deliveryCount, p.DeliveryCount.Value), p.DeliveryCount.Value
		s.grantLocked()
	}
	return nil
}

// onDisposition ignores that the peer settles a delivery first: a later settlement of that id has no effect.
func (s *source) onDisposition([]byte) error { return nil }

func (s *source) onTransfer(body []byte) error {
	var t frame.Transfer
	if err := t.Decode(body, limits); err != nil {
		return err
	}
	if wanted, err := s.count(&t); err != nil || !wanted {
		s.body, s.oversized = nil, false
		return err
	}
	if t.Settled {
		s.tag |= tagSettled
	}
	if s.oversized || int64(len(s.body)+len(t.Payload))-maxHeadBytes > s.client.MaxMessageBytes {
		if s.body, s.oversized = nil, t.More; !t.More {
			s.batch = append(s.batch, end.Unreadable(s.tag, end.TooLarge(s.client.MaxMessageBytes)))
		}
		return nil
	}
	whole := t.Payload
	if t.More || s.body != nil {
		if s.body = append(s.body, t.Payload...); t.More {
			return nil
		}
		whole, s.body = s.body, nil
	}
	if err := s.receive(whole); err != nil {
		s.batch = append(s.batch, end.Unreadable(s.tag, err))
	}
	return nil
}

// count applies a transfer to the state of the session and the link, and reports whether its bytes are wanted. 2 §2.6.14
func (s *source) count(t *frame.Transfer) (wanted bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nextIncoming++
	switch first := !s.partial; {
	case s.stopped:
		return false, nil
	case !first && t.DeliveryID.Present && t.DeliveryID.Value != uint32(s.tag):
		return false, errors.New("the peer has begun a delivery before the last one was complete")
	case !first:
	case !t.DeliveryID.Present:
		return false, errors.New("the peer has begun a delivery without a delivery-id")
	case t.MessageFormat.Value != 0: // 2 §2.8.11
		return false, fmt.Errorf("the peer has sent a message of the unknown format %d", t.MessageFormat.Value)
	case s.credit == 0:
		return false, errors.New("the peer has sent a message without credit")
	default:
		s.tag, s.newest = uint64(t.DeliveryID.Value), t.DeliveryID.Value
		if s.unsettled == 0 {
			s.oldest = s.newest
		}
		s.credit, s.deliveryCount, s.unsettled = s.credit-1, s.deliveryCount+1, s.unsettled+1
	}
	if s.partial = t.More && !t.Aborted; t.Aborted {
		s.unsettled--
		s.grantLocked()
	}
	return !t.Aborted, nil
}

// receive adds a complete message to the batch, or returns why it cannot be read.
func (s *source) receive(whole []byte) error {
	scanned := &s.scanned
	if err := scanned.Scan(whole, limits); err != nil {
		return err
	}
	h := &scanned.Header
	m := message.Message{Encoding: message.AMQP10, Durable: h.Durable, Priority: h.Priority, Expiry: section.Expiry(h, &scanned.Properties)}
	if h.Durable {
		m.QoS = 1
	}
	m.Properties, m.Payload = section.Split(whole, &scanned.Sections)
	if int64(len(m.Payload)) > s.client.MaxMessageBytes && int64(len(mapping.Payload(&m))) > s.client.MaxMessageBytes {
		return end.TooLarge(s.client.MaxMessageBytes)
	}
	annotations := scanned.Sections.MessageAnnotations.Map()
	exchange, _ := text(annotations, "x-exchange")
	key, ok := text(annotations, "x-routing-key")
	if !ok {
		key = scanned.Properties.Subject
	}
	m.Exchange, m.Key = intern(&s.exchange, exchange, math.MaxUint8), intern(&s.key, key, math.MaxUint16)
	lock, _ := annotations.Lookup(mapping.AnnotationLockedUntil)
	lockedUntil, _ := lock.Int()
	// The chunks of a read double in size, so that a lone message holds no spare memory.
	s.batch = append(s.batch, end.Delivery{Message: s.keeper.Clone(&m, len(s.batch)+1), Tag: s.tag, Redelivered: h.DeliveryCount > 0, LockedUntil: lockedUntil})
	return nil
}

func text(annotations frame.Map, name string) ([]byte, bool) {
	v, _ := annotations.Lookup(name)
	return v.Bytes()
}

// intern returns a name as a string, without an allocation if it is the last one. A name that is too long counts as none.
func intern(last *string, name []byte, maxBytes int) string {
	if len(name) > maxBytes {
		return ""
	}
	if *last != string(name) {
		*last = string(name)
	}
	return *last
}

// onDrained hands the messages of a read over, and waits for the memory of a large message that is arriving. The peer does not announce
// its size, so it counts as modest first, and then as the largest message.
func (s *source) onDrained() error {
	s.put()
	var arriving int64
	switch {
	case len(s.body) > budget.ModestMessage:
		arriving = s.client.MaxMessageBytes
	case len(s.body) > end.SmallMessage:
		arriving = budget.ModestMessage
	}
	s.stream.Pause(func() { s.inbox.Reserve(arriving, s.wanted.Done()) }) // a source that is stopped drops the message
	return nil
}

func (s *source) isShort() bool { return s.inbox.IsShort() }

// put hands the complete messages over, and waits while the inbox is full.
func (s *source) put() {
	if len(s.batch) == 0 {
		return
	}
	s.mu.Lock()
	hasRoom := s.stopped || s.inbox.Put(s.batch...)
	s.mu.Unlock()
	clear(s.batch)
	s.batch, s.scanned = s.batch[:0], frame.Message{}
	s.keeper.Done()
	if errors.Is(s.inbox.Err(), end.ErrLockEnded) {
		s.giveBack()
	} else if !hasRoom {
		s.stream.Pause(func() { s.inbox.AwaitRoom(s.wanted.Done()) })
	}
}

// giveBack takes the credit back, releases the unsettled deliveries and detaches, without waiting. A release is no failed delivery, and
// some brokers keep the locks of a receiver that only detaches. 3 §3.4.4
func (s *source) giveBack() {
	defer s.detach()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped, s.credit = true, 0
	s.stop()
	if s.sendFlowLocked(false) == nil && !s.closed && s.unsettled > 0 {
		s.stream.Append(func(dst []byte) []byte {
			return s.appendDisposition(dst, frame.Receiver, s.oldest, s.newest, frame.Released)
		})
	}
}

func (s *source) onFailure(cause error) { s.inbox.Fail(cause) }

func (s *source) Settle(_ context.Context, tags []uint64, how end.Settlement) error {
	state := frame.Accepted
	if how == end.Reject {
		state = new(frame.Rejected).State()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return end.ErrLockEnded // only giveBack detaches before Close
	}
	s.stream.Append(func(dst []byte) []byte { // the flows in between bound it: they count as replies
		for first, last := 0, 0; first < len(tags); first = last + 1 {
			for last = first; last+1 < len(tags) && tags[last+1] == tags[last]+1 && uint32(tags[last+1]) != 0; {
				last++
			}
			if tags[first]&tagSettled == 0 {
				dst = s.appendDisposition(dst, frame.Receiver, uint32(tags[first]), uint32(tags[last]), state)
			}
		}
		return dst
	})
	s.unsettled, s.oldest = s.unsettled-len(tags), uint32(tags[len(tags)-1])+1
	s.grantLocked()
	s.stream.Flush()
	return s.stream.Err()
}

// Stop takes the credit back. Deliveries that are on their way stay unsettled, and return to their node at Close.
func (s *source) Stop(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.stream.Flush()
	s.stopped, s.credit = true, 0
	s.stop()
	return s.sendFlowLocked(false)
}

func (s *source) Close() {
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	s.stop()
	s.connection.Close()
}
