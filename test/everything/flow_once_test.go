package everything

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

func init() { flows["once"] = once }

// once sends messages with QoS 2 from one persistent session to another, and to a queue. Each must arrive exactly once in both.
func once(f *flow) {
	queue, subscriber := f.queue("queue", nil), f.own("subscriber")
	f.subscribeSession(subscriber, queue, 2, f.login)
	sender, unreleased := &onceSender{account: f.account}, map[uint16]bool{}
	receive := func(ctx context.Context) error {
		return f.inSession(ctx, subscriber, f.login(), func(c *clientMQTT) error { return f.receiveOnce(c, unreleased) })
	}
	publish := func() {
		f.publishThrough(message{key: queue}, func(ctx context.Context, use func(client) error) error {
			return f.inSession(ctx, f.own("publisher"), f.login(), func(c *clientMQTT) error {
				sender.clientMQTT = c
				return use(sender)
			})
		})
	}
	f.enter(loading)
	stop := f.repeat(receive)
	publish()
	stop()
	f.enter(recovering)
	defer f.repeat(receive)()
	publish()
	f.enter(auditing)
	f.awaitAll()
	f.await("find each message once in the queue", func(ctx context.Context) error {
		bodies, err := f.peek(ctx, queue)
		if err != nil {
			return err
		}
		for _, body := range f.account.where(isConfirmed) {
			if i := slices.Index(bodies, body); i < 0 || slices.Contains(bodies[i+1:], body) {
				return fmt.Errorf("%s is missing or repeated in %v", body, bodies)
			}
		}
		return nil
	})
}

// A onceSender keeps the state of its session through its connections. All messages have one packet identifier.
type onceSender struct {
	*clientMQTT
	account    *account
	open       *packet.Publish // nil if no exchange is open
	isReceived bool            // the open exchange has had its PUBREC
}

// send first completes the exchange that an earlier connection has left open.
func (s *onceSender) send(m message) error {
	if err := s.complete(); err != nil {
		return err
	}
	s.open, s.isReceived = &packet.Publish{QoS: 2, PacketID: 1, Topic: []byte(m.key), Payload: []byte(m.body)}, false
	return s.complete()
}

func (s *onceSender) complete() error {
	p := s.open
	if p == nil {
		return nil
	}
	if !s.isReceived {
		err := s.offer(p)
		p.Dup = true
		if errors.Is(err, errRefused) {
			s.open = nil
		}
		if err != nil {
			return err
		}
		s.isReceived = true
		s.account.update(string(p.Payload), func(e *entry) { e.confirmed = true })
	}
	if err := s.release(p.PacketID); err != nil {
		return err
	}
	s.open = nil
	return nil
}

// receiveOnce accepts messages of QoS 2 until the connection ends. Unreleased has the packet identifiers that await their PUBREL.
func (f *flow) receiveOnce(c *clientMQTT, unreleased map[uint16]bool) error {
	for {
		p, err := c.read()
		if err != nil {
			return err
		}
		switch p := p.(type) {
		case *packet.Publish:
			body := string(p.Payload)
			if !unreleased[p.PacketID] {
				isNew := false
				f.account.update(body, func(e *entry) { isNew, e.received = !e.received, true })
				if !isNew {
					f.fail("flow %s has received %q more often than it has sent it", f.name, body)
				}
			}
			unreleased[p.PacketID] = true
			err = c.write(&packet.Pubrec{PacketID: p.PacketID})
		case *packet.Pubrel:
			delete(unreleased, p.PacketID)
			err = c.write(&packet.Pubcomp{PacketID: p.PacketID})
		default:
			err = fmt.Errorf("got %T %v, want a message or its release", p, p)
		}
		if err != nil {
			return err
		}
	}
}
