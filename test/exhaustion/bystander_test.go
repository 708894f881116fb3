package exhaustion

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	amqp10 "github.com/Azure/go-amqp"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

const (
	bystanderName = "bystander" // its user and its virtual host
	keptQueue     = "kept"
	messagePause  = 50 * time.Millisecond
)

// messageSizes are the sizes of one connection's messages.
var messageSizes = []int{16, kib, kib, 16, 100 * kib, kib, 16, kib, kib, 16}

// A bystander is an ordinary application with a user and a virtual host of its own. It must never get an error, or wait long.
type bystander struct {
	broker *broker

	mu      sync.Mutex
	waits   []time.Duration // guarded by mu; one for each step
	longest time.Duration   // guarded by mu
	slowest string          // guarded by mu; the step that took longest
}

func (by *bystander) String() string {
	sorted := slices.Sorted(slices.Values(by.waits))
	percentile := func(p int) time.Duration { return sorted[(len(sorted)-1)*p/100].Round(time.Millisecond) }
	return fmt.Sprintf("%d steps, median %v, p99 %v, the longest %v (%s)", len(sorted), percentile(50), percentile(99), percentile(100), by.slowest)
}

// A visit is one connection of the bystander. After a step has failed, it skips the others.
type visit struct {
	*bystander
	protocol string
	ctx      context.Context // ends with the visit, and closes its socket
	cancel   context.CancelFunc
	err      error
}

func (by *bystander) once(protocol string, work func(*visit)) error {
	v := &visit{bystander: by, protocol: protocol}
	v.ctx, v.cancel = context.WithCancel(by.broker.life)
	defer v.cancel()
	work(v)
	return v.err
}

// visit connects with each protocol again and again, at least once, until the context ends.
func (by *bystander) visit(ctx context.Context) {
	var protocols sync.WaitGroup
	for protocol, work := range map[string]func(*visit){"MQTT": (*visit).mqtt, "AMQP 0-9-1": (*visit).amqp091, "AMQP 1.0": (*visit).amqp10, "HTTP": (*visit).http} {
		protocols.Go(func() {
			for again := true; again; again = sleep(ctx, messagePause) {
				if err := by.once(protocol, work); err != nil && by.broker.life.Err() == nil {
					by.broker.fail("the bystander: %v", err)
				}
			}
		})
	}
	protocols.Wait()
}

// step does what an application would wait for.
func (v *visit) step(name string, f func() error) {
	if v.err != nil {
		return
	}
	name = v.protocol + ": " + name
	began, late := time.Now(), time.AfterFunc(*patience, v.cancel)
	err := f()
	took := time.Since(began)
	if !late.Stop() {
		err = fmt.Errorf("no response within %v", *patience)
	}
	if err != nil {
		v.err = fmt.Errorf("%s: %w", name, err)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.waits = append(v.waits, took)
	if took > v.longest {
		v.longest, v.slowest = took, name
	}
}

// messages makes a step for each message. Every second one is durable.
func (v *visit) messages(exchange func(body []byte, p persistence) error) {
	for i, size := range messageSizes {
		v.step(fmt.Sprintf("send and receive %d bytes", size), func() error { return exchange(filler[:size], i%2 == 0) })
		if v.err == nil {
			sleep(v.ctx, messagePause)
		}
	}
}

func (v *visit) dial(scheme string) (*conn, error) {
	return dial(v.ctx, net.IPv4(127, 0, 0, 1), v.broker.Address(scheme))
}

func (v *visit) mqtt() {
	var m *mqttConn
	v.step("connect", func() error {
		c, err := v.dial("mqtt")
		if err == nil {
			m, err = connectMQTT(c, bystanderName+":"+bystanderName, bystanderName, mqttOptions{version: packet.V5})
		}
		return err
	})
	v.step("subscribe", func() error {
		m.subscribe(1, "news/+")
		return m.expect(packet.TypeSuback)
	})
	v.messages(func(body []byte, p persistence) error {
		m.publish(packet.Publish{QoS: 1, Retain: bool(p)}, "news/today", len(body))
		return m.expect(packet.TypePuback, packet.TypePublish)
	})
	v.step("delete the retained message", func() error {
		m.publish(packet.Publish{QoS: 1, Retain: true}, "news/today", 0)
		return m.expect(packet.TypePuback, packet.TypePublish)
	})
}

// openChannel connects with AMQP 0-9-1, and declares a durable queue.
func (v *visit) openChannel(queue string) (ch *amqp091.Channel) {
	v.step("connect", func() error {
		c, err := v.dial("amqp")
		if err != nil {
			return err
		}
		connection, err := amqp091.DialConfig("amqp://"+bystanderName+":"+password+"@"+v.broker.Address("amqp")+"/"+bystanderName,
			amqp091.Config{Dial: func(_, _ string) (net.Conn, error) { return c.socket, nil }})
		if err != nil {
			return err
		}
		if ch, err = connection.Channel(); err != nil {
			return err
		}
		return ch.Confirm(false)
	})
	v.step("declare", func() error {
		_, err := ch.QueueDeclare(queue, true, false, false, false, nil)
		return err
	})
	return ch
}

func (v *visit) publish(ch *amqp091.Channel, exchange, key string, body []byte, p persistence) error {
	m := amqp091.Publishing{Body: body}
	if p == durable {
		m.DeliveryMode = amqp091.Persistent
	}
	confirm, err := ch.PublishWithDeferredConfirm(exchange, key, false, false, m)
	if err == nil && !confirm.Wait() {
		err = errors.New("the message was not confirmed")
	}
	return err
}

func (v *visit) amqp091() {
	const queue = "orders"
	ch := v.openChannel(queue)
	var deliveries <-chan amqp091.Delivery
	v.step("bind and consume", func() (err error) {
		if err = ch.QueueBind(queue, queue, "amq.direct", false, nil); err == nil {
			deliveries, err = ch.Consume(queue, "", false, false, false, false, nil)
		}
		return err
	})
	v.messages(func(body []byte, p persistence) error {
		if err := v.publish(ch, "amq.direct", queue, body, p); err != nil {
			return err
		}
		d, open := <-deliveries
		if !open {
			return errors.New("the consumer has ended")
		}
		return d.Ack(false)
	})
	v.step("delete", func() error {
		_, err := ch.QueueDelete(queue, false, false, false)
		return err
	})
}

func (v *visit) amqp10() {
	var session *amqp10.Session
	v.step("connect", func() error {
		c, err := v.dial("amqp")
		if err != nil {
			return err
		}
		options := &amqp10.ConnOptions{HostName: "vhost:" + bystanderName, SASLType: amqp10.SASLTypePlain(bystanderName, password)}
		connection, err := amqp10.NewConn(v.ctx, c.socket, options)
		if err == nil {
			session, err = connection.NewSession(v.ctx, nil)
		}
		return err
	})
	var sender *amqp10.Sender
	var receiver *amqp10.Receiver
	v.step("attach", func() (err error) {
		if sender, err = session.NewSender(v.ctx, "/queue/jobs", nil); err == nil {
			receiver, err = session.NewReceiver(v.ctx, "/queue/jobs", nil)
		}
		return err
	})
	v.messages(func(body []byte, p persistence) error {
		m := amqp10.NewMessage(body)
		m.Header = &amqp10.MessageHeader{Durable: bool(p)}
		if err := sender.Send(v.ctx, m, nil); err != nil {
			return err
		}
		m, err := receiver.Receive(v.ctx, nil)
		if err != nil {
			return err
		}
		return receiver.AcceptMessage(v.ctx, m)
	})
}

func (v *visit) http() {
	h := &httpConn{login: bystanderName}
	call := func(method, path string, body ...[]byte) error {
		h.request(method, path, body...)
		return h.response()
	}
	const queue = "/api/queues/" + bystanderName + "/reports"
	v.step("connect and declare", func() (err error) {
		if h.conn, err = v.dial("http"); err != nil {
			return err
		}
		return call("PUT", queue, []byte(`{"durable":true}`))
	})
	v.messages(func(body []byte, _ persistence) error {
		if err := call("POST", "/v1/publish", []byte(`{"vhost":"`+bystanderName+`","routingKey":"reports","payload":"`), body, []byte(`"}`)); err != nil {
			return err
		}
		return call("POST", queue+"/get", []byte(`{"count":1,"ackmode":"ack_requeue_false","encoding":"auto"}`))
	})
}

// leaveMessage stores a message for fetchMessage.
func (by *bystander) leaveMessage() error {
	return by.once("AMQP 0-9-1", func(v *visit) {
		ch := v.openChannel(keptQueue)
		v.step("publish", func() error { return v.publish(ch, "", keptQueue, filler[:kib], durable) })
	})
}

func (by *bystander) fetchMessage() error {
	return by.once("AMQP 0-9-1", func(v *visit) {
		ch := v.openChannel(keptQueue)
		v.step("get", func() error {
			_, found, err := ch.Get(keptQueue, true)
			if err == nil && !found {
				err = errors.New("the queue is empty")
			}
			return err
		})
	})
}
