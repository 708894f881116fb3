package soak

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
)

// copied is a message as a receiver of AMQP 1.0 that browses is shown it.
type copied struct {
	id       string // message-id
	body     []byte
	priority int
	count    int // deliveries that failed
}

// browse returns all messages that wait in a queue, and leaves them there.
func (l *life) browse(queue string) (all []copied, err error) {
	c, err := l.frames("browser-" + queue)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	a, err := c.Attach(&frame.Attach{
		Name: queue, Role: frame.Receiver, SenderSettleMode: frame.SenderSettled,
		Source: &frame.Source{Address: "/queues/" + queue, DistributionMode: frame.DistributionCopy, ExpiryPolicy: frame.ExpireSessionEnd},
	})
	if err != nil {
		return nil, err
	}
	if a.Source == nil || a.Source.DistributionMode != frame.DistributionCopy {
		return nil, fmt.Errorf("queue %s cannot be browsed: %+v", queue, a)
	}
	c.Send(&frame.Flow{NextIncomingID: frame.Some[uint32](0), IncomingWindow: 1 << 20, OutgoingWindow: 1 << 20, Handle: frame.Some[uint32](0), DeliveryCount: frame.Some[uint32](0), LinkCredit: frame.Some[uint32](1 << 20), Drain: true})
	if err := c.Flush(); err != nil {
		return nil, err
	}
	var payload []byte
	for {
		p, err := c.Next()
		if err != nil {
			return nil, err
		}
		switch p := p.(type) {
		case *frame.Flow:
			if p.Handle.Present && p.LinkCredit.Value == 0 {
				return all, nil
			}
		case *frame.Transfer:
			if payload = append(payload, p.Payload...); p.More {
				continue
			}
			m, err := shown(payload)
			if err != nil {
				return nil, err
			}
			all, payload = append(all, m), nil
		default:
			return nil, fmt.Errorf("%v comes: %+v", p.Descriptor(), p)
		}
	}
}

// shown reads a message.
func shown(payload []byte) (c copied, err error) {
	limits := frame.Limits{Depth: 10, Elements: 1000}
	var m frame.Message
	if err := m.Scan(payload, limits); err != nil {
		return c, err
	}
	body, _, err := frame.ReadValue(m.Sections.Body, limits)
	if err != nil {
		return c, err
	}
	c = copied{priority: int(m.Header.Priority), count: int(m.Header.DeliveryCount)}
	c.body, _ = body.Bytes()
	id, _ := m.Properties.MessageID.Bytes()
	c.id = string(id)
	return c, nil
}
