package amqp10

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/section"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
)

// A target is an end.Target.
type target struct {
	*connection
	outcomes *end.Outcomes
	room     end.Signal // a flow has come

	// Owned by Send.
	number uint64 // of the last message
	head   []byte
	tag    [8]byte

	// Guarded by mu.
	firstID uint32   // the delivery id of numbers[0]
	numbers []uint64 // of the messages from the oldest unsettled one on; zero for those that are settled
}

func (t *target) attach() frame.Attach {
	return frame.Attach{
		Role: frame.Sender, SenderSettleMode: frame.SenderUnsettled, InitialDeliveryCount: frame.Some[uint32](0),
		Target: &frame.Target{Address: t.client.End.Address, ExpiryPolicy: frame.ExpireSessionEnd},
		Source: &frame.Source{
			ExpiryPolicy: frame.ExpireSessionEnd,
			Outcomes:     []string{"amqp:accepted:list", "amqp:rejected:list", "amqp:released:list", "amqp:modified:list"},
		},
	}
}

func (t *target) Send(ctx context.Context, messages []*message.Message) error {
	for _, m := range messages {
		t.number++
		var d queue.Delivery
		d.Message = m
		t.head = section.AppendHead(t.head[:0], &d, false)
		if size := uint64(len(t.head) + len(m.Payload)); t.peerMaxMessage != 0 && size > t.peerMaxMessage {
			t.outcomes.Answer(t.number, end.Final(fmt.Errorf("the message has %d bytes, and the peer's maximum is %d", size, t.peerMaxMessage)))
		} else if err := t.transfer(ctx, m.Payload); err != nil {
			return err
		}
	}
	if cap(t.head) > maxFrameBytes {
		t.head = nil
	}
	t.stream.Flush()
	return t.stream.Err()
}

// transfer sends the head and a payload in as many frames as they need.
func (t *target) transfer(ctx context.Context, payload []byte) error {
	for sent := 0; sent < len(t.head)+len(payload); {
		n, hasRoom := t.appendFrame(payload, sent)
		var err error
		if sent += n; n == 0 {
			err = t.stream.Await(ctx, t.room)
		} else if !hasRoom {
			err = t.stream.Drain(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// appendFrame writes the frame that follows the bytes sent so far, and returns how many it has; zero if the peer allows none now.
func (t *target) appendFrame(payload []byte, sent int) (n int, hasRoom bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.peerWindow == 0 || sent == 0 && t.credit == 0 {
		return 0, false
	}
	p := frame.Transfer{Payload: payload[max(sent-len(t.head), 0):]}
	if sent == 0 {
		binary.BigEndian.PutUint64(t.tag[:], t.number)
		p.DeliveryID, p.DeliveryTag, p.MessageFormat = frame.Some(t.firstID+uint32(len(t.numbers))), t.tag[:], frame.Some[uint32](0)
		t.numbers = append(t.numbers, t.number)
		t.credit, t.deliveryCount = t.credit-1, t.deliveryCount+1
	}
	t.peerWindow, t.nextOutgoing = t.peerWindow-1, t.nextOutgoing+1
	hasRoom = t.stream.Append(func(dst []byte) []byte {
		dst, n, _ = frame.AppendTransfer(dst, 0, &p, t.head[min(sent, len(t.head)):], t.maxFrame) // some of it fits into the smallest frame
		return dst
	})
	return n, hasRoom
}

func (t *target) onFlowLocked(p *frame.Flow) error {
	t.room.Raise()
	if !p.Handle.Present || !p.LinkCredit.Present {
		return nil
	}
	t.credit = left(p.LinkCredit.Value, p.DeliveryCount.Value, t.deliveryCount)
	if !p.Drain {
		return nil
	}
	t.deliveryCount, t.credit = t.deliveryCount+t.credit, 0 // 2 §2.6.7
	return t.sendFlowLocked(true)
}

func (t *target) onDisposition(body []byte) error {
	var p frame.Disposition
	if err := p.Decode(body, limits); err != nil {
		return err
	}
	if p.Role != frame.Receiver || !p.Settled && !p.State.IsOutcome() {
		return nil
	}
	last, answer := p.First, refusal(p.State)
	if p.Last.Present {
		last = p.Last.Value
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	// The loop runs over the deliveries that are held, whatever range the peer names.
	for i := max(int(int32(p.First-t.firstID)), 0); i <= min(int(int32(last-t.firstID)), len(t.numbers)-1); i++ {
		if t.numbers[i] != 0 {
			t.outcomes.Answer(t.numbers[i], answer)
			t.numbers[i] = 0
		}
	}
	for len(t.numbers) > 0 && t.numbers[0] == 0 {
		t.numbers, t.firstID = t.numbers[1:], t.firstID+1
	}
	if p.Settled {
		return nil
	}
	return t.stream.Reply(func(dst []byte) []byte { return t.appendDisposition(dst, frame.Sender, p.First, last, frame.State{}) })
}

// refusal returns the answer that a delivery's last state means. 3 §3.4
func refusal(state frame.State) error {
	switch state.Code {
	case frame.CodeAccepted:
		return nil
	case frame.CodeReleased, frame.CodeModified:
		return errors.New("the peer has given the message back, perhaps because no queue takes it")
	case frame.CodeRejected:
		var r frame.Rejected
		if r.Decode(state) != nil || r.Error == nil { // as RabbitMQ answers for a full queue
			return errors.New("the peer has rejected the message without a reason, perhaps because a queue is full")
		}
		return &end.Refusal{Err: fmt.Errorf("the peer has rejected the message: %s", describe(r.Error)), Final: !passes(r.Error.Condition)}
	}
	return errors.New("the peer has settled the message without an outcome")
}

// passes reports whether a condition is about the peer's state, and not about the message.
func passes(c frame.Condition) bool {
	switch c {
	case frame.ResourceLimitExceeded, frame.ResourceLocked, frame.ResourceDeleted, frame.NotFound, frame.InternalError, frame.IllegalState,
		frame.TransferLimitExceeded, frame.DetachForced, frame.ConnectionForced, "com.microsoft:server-busy", "com.microsoft:timeout":
		return true
	}
	return false
}

func (t *target) onTransfer([]byte) error { return unexpected(frame.CodeTransfer) }
func (t *target) isShort() bool           { return false }
func (t *target) onDrained() error        { return nil }
func (t *target) onFailure(cause error)   { t.outcomes.Fail(cause) }
