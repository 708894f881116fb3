package exhaustion

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
)

var amqp091Behaviours = []behaviour{
	{"amqp091-connections", 0, func(e *episode) {
		e.amqp091(3000, func(a *amqp091Conn) { a.consume(a.declare(e.id, transient, nil)) })
	}},
	{"amqp091-channels", 0, func(e *episode) {
		e.amqp091(300, func(a *amqp091Conn) {
			a.onChannels(maxChannels, func() {
				a.send(&frame.ConfirmSelect{NoWait: true})
				a.publish("", e.id, transient, 1)
			})
		})
	}},
	{"amqp091-consumers", 0, func(e *episode) {
		e.amqp091(20, func(a *amqp091Conn) {
			a.onChannels(20, func() {
				queue := a.declare(e.unique(), transient, nil)
				a.repeat(10_000, func(int) { a.consume(queue) })
			})
		})
	}},
	{"amqp091-incomplete", 0, func(e *episode) {
		e.amqp091(16, func(a *amqp091Conn) {
			a.onChannels(16, func() {
				a.beginPublish(&frame.BasicPublish{RoutingKey: []byte(e.id)}, transient, large)
				a.body(4 * mib)
			})
		})
	}},
	{"amqp091-transactions", 0, func(e *episode) {
		e.amqp091(4, func(a *amqp091Conn) {
			queue := a.declare(e.id, durable, nil)
			a.onChannels(16, func() {
				a.send(&frame.TxSelect{})
				a.repeat(15, func(int) { a.publish("", queue, durable, mib) })
			})
		})
	}},
	{"amqp091-tiny-transactions", 0, func(e *episode) {
		e.amqp091(8, func(a *amqp091Conn) {
			exchange := a.fanOut(20, durable)
			a.onChannels(16, func() {
				a.send(&frame.TxSelect{})
				a.repeat(50_000, func(int) { a.publish(exchange, "", durable, 1) })
			})
		})
	}},
	{"amqp091-transient-large", 0, func(e *episode) { e.backlog(40, transient, large) }},
	{"amqp091-transient-tiny", 0, func(e *episode) { e.backlog(4, transient, 1) }},
	{"amqp091-durable-large", 640 * mib, func(e *episode) { e.backlog(40, durable, large) }},
	{"amqp091-durable-tiny", 64 * mib, func(e *episode) {
		e.amqp091(2, func(a *amqp091Conn) {
			exchange := a.fanOut(200, durable)
			a.flood(func(int) { a.publish(exchange, "", durable, 1) })
		})
	}},
	{"amqp091-transient-fan-out", 0, func(e *episode) {
		e.amqp091(2, func(a *amqp091Conn) {
			exchange := a.fanOut(200, transient)
			a.flood(func(int) { a.publish(exchange, "", transient, 1) })
		})
	}},
	{"amqp091-large-fan-out", 256 * mib, func(e *episode) {
		e.amqp091(60, func(a *amqp091Conn) {
			a.consume(a.bind(a.declare(e.unique(), durable, nil), "amq.direct", e.id, nil))
		})
		e.amqp091(1, func(a *amqp091Conn) {
			a.flood(func(int) { a.publish("amq.direct", e.id, durable, large) })
		})
	}},
	{"amqp091-unacknowledged", 256 * mib, func(e *episode) {
		e.amqp091(4, func(a *amqp091Conn) {
			exchange := a.fanOut(10, durable)
			a.onChannels(10, func() { a.consume(fmt.Sprint(exchange, "-", a.channel-2)) })
			a.flood(func(int) { a.publish(exchange, "", durable, 16) })
		})
	}},
	{"amqp091-deaf-consumers", 128 * mib, func(e *episode) {
		e.deafAMQP091(150, func(a *amqp091Conn) {
			a.consume(a.bind(a.declare(e.unique(), durable, nil), "amq.direct", e.id, nil))
		})
		e.amqp091(1, func(a *amqp091Conn) {
			a.flood(func(int) { a.publish("amq.direct", e.id, durable, 8*kib) })
		})
	}},
	{"amqp091-deaf-getters", 128 * mib, func(e *episode) {
		e.backlog(1, durable, large)
		e.deafAMQP091(100, func(a *amqp091Conn) {
			queue := a.declare(e.id, durable, nil)
			a.flood(func(int) { a.send(&frame.BasicGet{Queue: queue}) })
		})
	}},
	{"amqp091-deaf-publishers", 0, func(e *episode) {
		e.deafAMQP091(150, func(a *amqp091Conn) {
			a.flood(func(int) {
				a.beginPublish(&frame.BasicPublish{RoutingKey: []byte("nowhere"), Mandatory: true}, transient, 64*kib)
				a.body(64 * kib)
			})
		})
	}},
	{"amqp091-reconnects", 0, func(e *episode) {
		e.amqp091(16, func(a *amqp091Conn) {
			queue := a.declare(e.id, transient, nil)
			defer time.AfterFunc(200*time.Millisecond, a.cancel).Stop()
			a.flood(func(int) { a.publish("", queue, transient, mib) })
			a.left = true
		})
	}},
	{"amqp091-routing-keys", 0, func(e *episode) {
		e.amqp091(100, func(a *amqp091Conn) {
			a.bind(a.declare(e.id, transient, table{"x-max-length": 1}), "amq.topic", e.id+".#", nil)
			a.onChannels(20, func() {
				a.repeat(2000, func(int) { a.publish("amq.topic", padded(e.id+"."+e.unique(), 250), transient, 1) })
			})
		})
	}},
	{"amqp091-queues", 0, func(e *episode) {
		e.amqp091(32, func(a *amqp091Conn) {
			a.flood(func(i int) { a.declare(e.unique(), persistence(i%8 == 0), nil) })
		})
	}},
	{"amqp091-queue-features", 64 * mib, func(e *episode) {
		features := []table{{"x-max-priority": 255}, {"x-group-buckets": 65_536}, {"x-last-value-key": "x-amqp-group-id"}, {"x-message-ttl": 600_000}}
		e.amqp091(8, func(a *amqp091Conn) {
			a.flood(func(i int) {
				queue := a.declare(e.unique(), persistence(i%3 == 0), features[i%len(features)])
				a.consume(queue)
				a.repeat(16, func(i int) {
					a.headers = frame.NewTable(table{"x-amqp-group-id": e.unique()})
					a.priority = uint8(i * 17)
					a.publish("", queue, durable, 1)
				})
			})
		})
	}},
	{"amqp091-bindings", 256 * mib, func(e *episode) {
		arguments := table{}
		for i := range 1000 {
			arguments[fmt.Sprint("k", i)] = i
		}
		e.amqp091(16, func(a *amqp091Conn) {
			queue := a.declare(e.unique(), persistence(e.serial.Load()%2 == 0), nil)
			a.flood(func(i int) {
				if i%16 == 0 {
					a.bind(queue, "amq.headers", e.unique(), arguments)
				} else {
					a.bind(queue, "amq.topic", e.unique()+strings.Repeat(".*.a", 55), nil)
				}
			})
		})
	}},
	{"amqp091-delayed", 640 * mib, func(e *episode) {
		e.amqp091(4, func(a *amqp091Conn) {
			a.send(&frame.ExchangeDeclare{Exchange: e.id, Type: "x-delayed-message", Durable: true, Arguments: frame.NewTable(table{"x-delayed-type": "direct"})})
			a.bind(a.declare(e.id, durable, nil), e.id, "", nil)
			a.headers = frame.NewTable(table{"x-delay": 8000})
			a.flood(func(i int) { a.publish(e.id, "", persistence(i%4 != 0), 4*mib) })
		})
	}},
	{"amqp091-dead-letters", 384 * mib, func(e *episode) {
		e.amqp091(4, func(a *amqp091Conn) {
			queue := a.declare(e.unique(), durable, table{"x-message-ttl": 3000, "x-dead-letter-exchange": a.fanOut(4, transient)})
			a.flood(func(int) { a.publish("", queue, durable, mib) })
		})
	}},
}

const (
	maxChannels = 2046 // besides the first
	maxFrame    = 128 * kib
)

type table = map[string]any

// persistence says whether a queue or message survives a restart.
type persistence bool

const (
	transient persistence = false
	durable   persistence = true
)

// backlog starts n publishers that fill a queue without consumers.
func (e *episode) backlog(n int, p persistence, size int) {
	e.amqp091(n, func(a *amqp091Conn) {
		queue := a.declare(e.id, p, nil)
		a.send(&frame.ConfirmSelect{NoWait: true})
		a.flood(func(int) { a.publish("", queue, p, size) })
	})
}

// An amqp091Conn is a client that waits for no response after its login, and acknowledges nothing.
type amqp091Conn struct {
	*conn
	channel  uint16      // the newest, which it uses
	headers  frame.Table // of its messages
	priority uint8       // the same
	scratch  []byte
}

// amqp091 starts n clients with an open channel.
func (e *episode) amqp091(n int, act func(*amqp091Conn)) {
	e.deafAMQP091(n, func(a *amqp091Conn) {
		a.listen(func() error { _, err := a.read(); return err })
		act(a)
	})
}

// deafAMQP091 is amqp091 for clients that read nothing after their login.
func (e *episode) deafAMQP091(n int, act func(*amqp091Conn)) {
	properties := frame.NewTable(table{"capabilities": table{"connection.blocked": true, "authentication_failure_close": true}})
	spawn(e, n, "amqp", func(c *conn) (*amqp091Conn, error) {
		a := &amqp091Conn{conn: c}
		a.write([]byte(frame.ProtocolHeader))
		a.send(&frame.ConnectionStartOk{ClientProperties: properties, Mechanism: "PLAIN", Response: plain(userName(e.user)), Locale: "en_US"})
		a.send(&frame.ConnectionTuneOk{ChannelMax: maxChannels + 1, FrameMax: maxFrame})
		a.send(&frame.ConnectionOpen{VirtualHost: hostName(e.host)})
		a.onChannels(1, a.flush)
		for {
			m, err := a.read()
			if _, open := m.(*frame.ChannelOpenOk); open || err != nil {
				return a, err
			}
		}
	}, act)
}

// plain returns a user's response in SASL PLAIN.
func plain(user string) []byte { return []byte("\x00" + user + "\x00" + password) }

func (a *amqp091Conn) send(m frame.Method) {
	a.scratch = frame.AppendMethod(a.scratch[:0], a.channel, m)
	a.write(a.scratch)
}

// onChannels opens up to n further channels, and calls f on each.
func (a *amqp091Conn) onChannels(n int, f func()) {
	a.repeat(n, func(int) {
		a.channel++
		a.send(&frame.ChannelOpen{})
		f()
	})
}

// declare returns the queue's name, as bind does.
func (a *amqp091Conn) declare(queue string, p persistence, arguments table) string {
	a.send(&frame.QueueDeclare{Queue: queue, Durable: bool(p), Arguments: frame.NewTable(arguments)})
	return queue
}

func (a *amqp091Conn) bind(queue, exchange, key string, arguments table) string {
	a.send(&frame.QueueBind{Queue: queue, Exchange: exchange, RoutingKey: key, Arguments: frame.NewTable(arguments)})
	return queue
}

// fanOut returns a new exchange with n queues, whose names are the exchange's with -0, -1 and so on.
func (a *amqp091Conn) fanOut(n int, p persistence) string {
	exchange := a.unique()
	a.send(&frame.ExchangeDeclare{Exchange: exchange, Type: "fanout", Durable: bool(p)})
	for i := range n {
		a.bind(a.declare(fmt.Sprint(exchange, "-", i), p, nil), exchange, "", nil)
	}
	return exchange
}

func (a *amqp091Conn) consume(queue string) {
	a.send(&frame.BasicConsume{Queue: queue, ConsumerTag: a.unique(), NoWait: true})
}

func (a *amqp091Conn) publish(exchange, key string, p persistence, size int) {
	a.beginPublish(&frame.BasicPublish{Exchange: []byte(exchange), RoutingKey: []byte(key)}, p, size)
	a.body(size)
}

// beginPublish sends a message up to its body.
func (a *amqp091Conn) beginPublish(m *frame.BasicPublish, p persistence, size int) {
	a.send(m)
	properties := frame.Basic{Headers: a.headers, Priority: a.priority, DeliveryMode: 1}
	if p == durable {
		properties.DeliveryMode = 2
	}
	header := frame.ContentHeader{Class: frame.ClassBasic, BodySize: uint64(size), Properties: properties.Append(nil)}
	a.frame(frame.TypeHeader, header.Append(nil))
}

func (a *amqp091Conn) body(size int) {
	for ; size > 0; size -= maxFrame - frame.Overhead {
		a.frame(frame.TypeBody, filler[:min(size, maxFrame-frame.Overhead)])
	}
}

func (a *amqp091Conn) frame(t frame.Type, payload []byte) {
	a.scratch = (&frame.Frame{Type: t, Channel: a.channel, Payload: payload}).Append(a.scratch[:0])
	a.write(a.scratch)
}

// read reads a frame, and returns its method if it has one.
func (a *amqp091Conn) read() (frame.Method, error) {
	head, err := a.in.Peek(frame.Overhead)
	if err != nil {
		return nil, err
	}
	if frame.Type(head[0]) != frame.TypeMethod {
		_, err := a.in.Discard(frame.Size(head))
		return nil, err
	}
	raw := make([]byte, frame.Size(head))
	if _, err := io.ReadFull(a.in, raw); err != nil {
		return nil, err
	}
	m, err := decodeMethod(raw)
	if err != nil {
		return nil, a.note(mistake, "%v", err)
	}
	switch m := m.(type) {
	case *frame.ConnectionClose:
		return m, a.note(outcomeOf(m.ReplyCode, m.ReplyText), "connection.close %d %s", m.ReplyCode, m.ReplyText)
	case *frame.ChannelClose:
		a.stopped.Store(true)
		a.record(outcomeOf(m.ReplyCode, m.ReplyText), "channel.close %d %s", m.ReplyCode, m.ReplyText)
	case *frame.ConnectionBlocked:
		a.record(refusal, "connection.blocked %s", m.Reason)
	case *frame.BasicNack:
		a.record(refusal, "basic.nack")
	}
	return m, nil
}

func decodeMethod(raw []byte) (frame.Method, error) {
	f, _, err := frame.Read(raw, maxFrame)
	if err != nil {
		return nil, err
	}
	id, arguments, err := frame.CutID(f.Payload)
	if err != nil {
		return nil, err
	}
	m := id.New()
	return m, m.Decode(arguments)
}

func outcomeOf(code uint16, text string) outcome {
	switch c := frame.ReplyCode(code); {
	case c == frame.ResourceError || strings.Contains(text, "memory"):
		return refusal
	case c >= frame.FrameError && c <= frame.UnexpectedFrame:
		return mistake
	}
	return other
}
