package exhaustion

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// accessKey is the shared access key of all users.
const accessKey = "key-of-all-greedy-users"

// batchFormat is the message-format of a delivery whose data sections are messages.
const batchFormat = 0x80013700

var serviceBusBehaviours = []behaviour{
	{"servicebus-connections", 0, func(e *episode) {
		e.workQueue(nil)
		e.serviceBus(2000, func(b *busConn) { b.receiver(&frame.Source{Address: e.id}) })
	}},
	{"servicebus-tokens", 0, func(e *episode) {
		e.serviceBus(8, func(b *busConn) { b.flood(func(int) { b.putToken(padded(e.unique(), 200)) }) })
	}},
	{"servicebus-session-waits", 0, func(e *episode) {
		e.workQueue(object.Arguments{object.ExclusiveGroups: true})
		e.serviceBus(30, func(b *busConn) {
			b.repeat(10_000, func(int) { b.lockSession(frame.AppendNull(nil)) })
		})
	}},
	{"servicebus-session-states", 512 * mib, func(e *episode) {
		e.workQueue(object.Arguments{object.ExclusiveGroups: true})
		state := frame.AppendBinary(frame.AppendString(nil, "session-state"), filler[:256*kib])
		e.serviceBus(8, func(b *busConn) {
			b.node(e.id + "/$management")
			b.repeat(5000, func(int) {
				id := frame.AppendString(nil, e.unique())
				b.lockSession(id)
				b.manage("set-session-state", append(frame.AppendString(nil, "session-id"), id...), state)
			})
		})
	}},
	{"servicebus-sessions", 256 * mib, func(e *episode) {
		e.workQueue(object.Arguments{object.ExclusiveGroups: true})
		e.sendEach(func(id []byte) []byte { return (&frame.Properties{GroupID: id}).Append(nil) })
	}},
	{"servicebus-duplicate-ids", 256 * mib, func(e *episode) {
		e.workQueue(object.Arguments{object.DuplicateWindow: 3_600_000, "x-message-ttl": 1})
		e.sendEach(func(id []byte) []byte {
			return frame.AppendList(frame.AppendDescriptor(nil, frame.CodeProperties), frame.AppendBinary(nil, id))
		})
	}},
	{"servicebus-scheduled", 256 * mib, func(e *episode) {
		e.workQueue(object.Arguments{object.Scheduling: true})
		due := frame.AppendTimestamp(frame.AppendSymbol(nil, "x-opt-scheduled-enqueue-time"), time.Now().Add(time.Hour).UnixMilli())
		e.sendEach(func([]byte) []byte { return frame.AppendMapSection(nil, frame.CodeMessageAnnotations, due) })
	}},
	{"servicebus-locks", 256 * mib, func(e *episode) {
		e.workQueue(object.Arguments{object.LockDuration: 300_000})
		e.serviceBus(4, func(b *busConn) { b.receiver(&frame.Source{Address: e.id}) })
		e.sendEach(func([]byte) []byte { return nil })
	}},
	{"servicebus-properties", 256 * mib, func(e *episode) {
		e.workQueue(object.Arguments{object.LockDuration: 300_000})
		e.sendEach(func([]byte) []byte { return nil })
		changed := frame.AppendString(frame.AppendString(nil, "why"), filler[:15*kib])
		deferral := (&frame.Modified{UndeliverableHere: true, MessageAnnotations: changed}).State()
		e.serviceBus(4, func(b *busConn) {
			b.receiver(&frame.Source{Address: e.id})
			b.flood(func(int) {
				b.send(&frame.Disposition{Role: frame.Receiver, Last: frame.Some[uint32](math.MaxInt32), Settled: true, State: deferral})
				b.flush()
				sleep(b.ctx, time.Second)
			})
		})
	}},
	{"servicebus-wide-batches", 16 * mib, func(e *episode) {
		var topic atomic.Pointer[string]
		e.amqp091(1, func(a *amqp091Conn) { topic.Store(new(a.fanOut(2000, durable))) })
		batch := slices.Repeat(frame.AppendData(nil, frame.AppendData(nil, nil)), 10_000)
		e.serviceBus(4, func(b *busConn) {
			for topic.Load() == nil {
				if !sleep(b.ctx, 100*time.Millisecond) {
					return
				}
			}
			b.sender(*topic.Load())
			b.flood(func(int) { b.transferBytes(frame.Transfer{MessageFormat: frame.Some[uint32](batchFormat)}, nil, batch) })
		})
	}},
	{"servicebus-deaf-peeks", 128 * mib, func(e *episode) {
		e.workQueue(nil)
		count := frame.AppendInt(frame.AppendString(nil, "message-count"), 250)
		e.serviceBus(1, func(b *busConn) {
			b.sender(e.id)
			b.repeat(8, func(int) { b.transfer(frame.Transfer{}, frame.AppendDataHeader(nil, 4*mib), 4*mib) })
		})
		e.serviceBus(40, func(b *busConn) {
			b.attach(&frame.Attach{Role: frame.Receiver, Source: &frame.Source{Address: e.id + "/$management"}}) // without credit
			b.sender(e.id + "/$management")
			b.flood(func(int) { b.manage("peek-message", count) })
		})
	}},
	{"servicebus-rules", 64 * mib, func(e *episode) {
		rule := "<RuleDescription xmlns:i='http://www.w3.org/2001/XMLSchema-instance'><Filter i:type='SqlFilter'><SqlExpression>" +
			strings.Repeat("a=1 OR b LIKE 'a%b_c' OR ", 40) + "a=2</SqlExpression></Filter></RuleDescription>"
		spawn(e, 8, "sb", func(c *conn) (*httpConn, error) { return &httpConn{conn: c}, nil }, func(h *httpConn) {
			topic := e.unique()
			h.create(topic, "<TopicDescription/>")
			h.flood(func(i int) {
				subscription := fmt.Sprint(topic, "/Subscriptions/s", i/50)
				if i%50 == 0 {
					h.create(subscription, "<SubscriptionDescription/>")
				}
				h.create(fmt.Sprint(subscription, "/Rules/r", i), rule)
			})
		})
	}},
}

// serviceBusConfiguration gives each virtual host a host name, which is its own name.
func serviceBusConfiguration() []byte {
	text := []byte("serviceBus:\n  hosts:\n")
	for i := range tenants {
		text = fmt.Appendf(text, "    %s: %[1]s\n", hostName(i))
	}
	return text
}

// workQueue declares the episode's queue. If that is refused, so are the episode's links.
func (e *episode) workQueue(arguments object.Arguments) {
	if err := e.crowd.broker.apply(object.KindQueue, hostName(e.host), e.id, object.QueueSpec{Durable: true, Arguments: arguments}); err != nil {
		e.crowd.tally.add(e.name, other, err.Error())
	}
}

// sendEach floods the episode's queue with small messages. Their first sections come from a function of a new ID.
func (e *episode) sendEach(head func(id []byte) []byte) {
	e.serviceBus(4, func(b *busConn) {
		b.sender(e.id)
		b.flood(func(int) {
			b.transfer(frame.Transfer{}, frame.AppendDataHeader(head([]byte(padded(e.unique(), 128))), 1), 1)
		})
	})
}

// token returns a path's address, and a shared access signature of the episode's user for it.
func (e *episode) token(path string) (audience, token string) {
	audience = "sb://" + hostName(e.host) + "/" + path
	resource, expiry := url.QueryEscape(audience), time.Now().Add(time.Hour).Unix()
	mac := hmac.New(sha256.New, []byte(accessKey))
	fmt.Fprintf(mac, "%s\n%d", resource, expiry)
	signature := url.QueryEscape(base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	return audience, fmt.Sprintf("SharedAccessSignature sr=%s&sig=%s&se=%d&skn=%s", resource, signature, expiry, userName(e.user))
}

// create puts an entity through the administration API.
func (h *httpConn) create(path, description string) {
	_, token := h.token(path)
	body := "<entry xmlns='http://www.w3.org/2005/Atom'><content type='application/xml'>" + description + "</content></entry>"
	h.write(fmt.Appendf(nil, "%s /%s?api-version=2021-05 HTTP/1.1\r\nHost: %s\r\nAuthorization: %s\r\nContent-Length: %d\r\n\r\n%s",
		http.MethodPut, path, hostName(h.host), token, len(body), body))
	if h.flush(); h.response() != nil {
		h.cancel()
	}
}

// A busConn is a client that speaks the dialect of Service Bus.
type busConn struct{ *amqp10Conn }

// serviceBus starts n clients that have sent a token for all entities. Their newest sender leads to $cbs.
func (e *episode) serviceBus(n int, act func(*busConn)) {
	spawn(e, n, "sb", func(c *conn) (*busConn, error) {
		a, err := openAMQP10(c, &frame.SASLInit{Mechanism: "ANONYMOUS"})
		if err != nil {
			return nil, err
		}
		b := &busConn{a}
		b.node("$cbs")
		b.putToken("")
		return b, nil
	}, act)
}

// node attaches the links for the requests to a node and for its responses.
func (b *busConn) node(address string) {
	b.receiver(&frame.Source{Address: address})
	b.sender(address)
}

func (b *busConn) putToken(path string) {
	audience, token := b.token(path)
	b.request(frame.AppendString(nil, token), "operation", "put-token", "name", audience)
}

// manage sends an operation to a management node. Each field is an encoded key with its value.
func (b *busConn) manage(operation string, fields ...[]byte) {
	b.request(frame.AppendMap(nil, slices.Concat(fields...)), "operation", "com.microsoft:"+operation)
}

// request sends an encoded value, with the names and values of its properties in turn.
func (b *busConn) request(body []byte, properties ...string) {
	var m frame.Map
	for _, text := range properties {
		m = frame.AppendString(m, text)
	}
	b.transferBytes(frame.Transfer{}, frame.AppendDescriptor(frame.AppendMapSection(nil, frame.CodeApplicationProperties, m), frame.CodeValue), body)
}

// lockSession attaches a receiver for the session with an encoded ID; null means the next free session.
func (b *busConn) lockSession(id []byte) {
	b.receiver(&frame.Source{Address: b.id, Filter: append(frame.AppendSymbol(nil, frame.SessionFilter), id...)})
}
