package soak

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/eclipse/paho.golang/packets"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// host is a virtual host that is deleted and made again under the same name. Nothing of its contents may be left then.
type host struct {
	history
	rng     *rand.Rand
	there   bool
	unsure  bool // it was being made or deleted when the process ended
	remade  bool // it may have been deleted and made again, both without an answer
	now     hostContents
	pending *hostContents // with an operation that was not answered
	maybe   int           // delayed messages that were not confirmed
}

// hostContents are the numbers of messages in a virtual host: in a queue, retained, and delayed for longer than the test takes.
type hostContents struct{ queued, retained, delayed int }

func newHost(s *soak, n int) *host {
	return &host{history: history{name: fmt.Sprint("host-", n), soak: s}, rng: s.random()}
}

func (h *host) live(l *life, stop <-chan struct{}) {
	h.life = l.number
	h.left(l, h.work(l, stop))
}

func (h *host) work(l *life, stop <-chan struct{}) error {
	if h.remade { // it has all that it had, or nothing, and no answer says which
		if err := h.remove(l); err != nil {
			return err
		}
	}
	for {
		if err := h.apply(l, object.Change{}); err != nil { // it is there, or is made
			return err
		}
		c, err := h.clients(l)
		if err != nil {
			return err
		}
		err = h.use(c, stop)
		c.close()
		if err != nil {
			return err
		}
		if isClosed(stop) {
			return nil
		}
		if err := h.remove(l); err != nil {
			return err
		}
	}
}

// remove deletes the virtual host with all that it has.
func (h *host) remove(l *life) error {
	h.all("delete")
	h.unsure = true
	if err := h.apply(l, object.Change{Delete: object.DeleteAlways}); err != nil {
		return err
	}
	h.there, h.unsure, h.remade, h.now, h.maybe = false, false, false, hostContents{}, 0
	return nil
}

// apply makes or deletes the virtual host.
func (h *host) apply(l *life, c object.Change) error {
	o, err := object.New(object.KindVirtualHost, "", h.name, object.VirtualHostSpec{})
	if err != nil {
		return err
	}
	c.Object = o
	changes := []object.Change{c}
	if c.Delete == "" {
		permission, err := object.New(object.KindPermission, h.name, "guest", object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
		if err != nil {
			return err
		}
		changes = append(changes, object.Change{Object: permission})
	}
	ctx, cancel := soon()
	defer cancel()
	a, err := l.admin.Apply(ctx, client.ApplyRequest{Changes: changes})
	if err != nil {
		h.remade = h.remade || h.unsure && c.Delete == ""
		return err
	}
	switch r := a.Results[0]; {
	case r.Outcome == object.Refused || r.Outcome == object.Conflict:
		return h.fault("a change of the virtual host is answered with %+v", r)
	case c.Delete == "" && r.Outcome == object.Created && h.there && !h.unsure:
		return h.fault("the virtual host is gone")
	case c.Delete == "" && r.Outcome == object.Created:
		h.begin("make the virtual host")
		h.now, h.maybe, h.pending = hostContents{}, 0, nil
	}
	h.there, h.unsure = c.Delete == "", false
	return nil
}

func (h *host) fault(format string, args ...any) error {
	h.soak.faults.add(&h.history, format, args...)
	return errWrong
}

// hostClients are the clients in the virtual host.
type hostClients struct {
	conn *request.Connection
	ch   *request.Channel
	mqtt *mqtt
}

func (c *hostClients) close() {
	c.conn.Close() //nolint:errcheck // the broker may be gone
	if c.mqtt != nil {
		c.mqtt.end()
	}
}

func (h *host) clients(l *life) (*hostClients, error) {
	conn, err := l.dial091("amqp", h.name)
	if err != nil {
		return nil, err
	}
	c := &hostClients{conn: conn}
	if c.ch, err = conn.Channel(); err == nil {
		err = c.ch.Confirm(false)
	}
	if err == nil {
		c.mqtt, _, err = l.mqtt(h.rng, &packets.Connect{ClientID: h.name, CleanStart: true, UsernameFlag: true, Username: h.name + ":guest", PasswordFlag: true, Password: []byte("guest")})
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// use compares the contents of the virtual host, and adds messages.
func (h *host) use(c *hostClients, stop <-chan struct{}) error {
	if err := h.compare(c); err != nil {
		return err
	}
	for range h.rng.IntN(40) {
		if isClosed(stop) {
			return nil
		}
		next := h.now
		var err error
		switch h.rng.IntN(3) {
		case 0:
			next.queued++
			h.all("publish %d", next.queued)
			h.pending = &next
			err = h.publish(c)
		case 1:
			next.retained++
			h.all("retain %d", next.retained)
			h.pending = &next
			err = c.mqtt.publish(&packets.Publish{Topic: fmt.Sprint("retained/", next.retained), Retain: true, QoS: 1, Payload: body(next.retained, 1000)})
		case 2:
			next.delayed++
			h.all("delay %d", next.delayed)
			h.pending = &next
			err = c.mqtt.publish(&packets.Publish{Topic: fmt.Sprint("$delayed/4000000/delayed/", next.delayed), QoS: 1, Payload: body(next.delayed, 1000)})
		}
		if err != nil {
			return err
		}
		h.now, h.pending = next, nil
	}
	return nil
}

func (h *host) publish(c *hostClients) error {
	ctx, cancel := soon()
	defer cancel()
	if _, err := c.ch.QueueDeclare(h.name, true, false, false, false, nil); err != nil {
		return err
	}
	a, err := c.ch.Publish("", h.name, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: make([]byte, 1000)})
	if err != nil {
		return err
	}
	if ack, err := a.Wait(ctx); err != nil || !ack {
		return fmt.Errorf("a message is confirmed: %v, %v", ack, err)
	}
	return nil
}

// compare compares the contents of the virtual host with the model.
func (h *host) compare(c *hostClients) error {
	found := hostContents{delayed: h.now.delayed} // which only the metrics show
	ch, err := c.conn.Channel()
	if err != nil {
		return err
	}
	state, err := ch.QueueDeclarePassive(h.name, true, false, false, false, nil)
	var refused *amqp.Error
	if err != nil && (!errors.As(err, &refused) || refused.Code != amqp.NotFound) {
		return err
	}
	found.queued = state.Messages
	if err := c.mqtt.subscribe(packets.SubOptions{Topic: "retained/#", QoS: 1}); err != nil {
		return err
	}
	for until := time.Now().Add(startTimeout); ; {
		if err := c.mqtt.ping(); err != nil {
			return err
		}
		found.retained = len(c.mqtt.came)
		if found == h.now || h.pending != nil && found.queued == h.pending.queued && found.retained == h.pending.retained {
			break
		}
		if time.Now().After(until) {
			return h.fault("the virtual host holds %+v, and must hold %+v", found, h.now)
		}
	}
	if h.pending != nil {
		h.maybe += h.pending.delayed - h.now.delayed
		h.now.queued, h.now.retained, h.pending = found.queued, found.retained, nil
	}
	return c.mqtt.unsubscribe("retained/#")
}

func (h *host) count(a *account) {
	if h.now.queued > 0 {
		a.queues[h.name] = tally{h.now.queued, h.now.queued}
	}
	a.retained.add(h.now.retained, h.now.retained)
	a.delayed.add(h.now.delayed, h.now.delayed+h.maybe)
}
