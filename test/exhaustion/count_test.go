package exhaustion

import (
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	amqp091 "github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	amqp10 "github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// items is how many things of one kind the clients of a hoard create.
const items = 2000

// hoards create many small things, and keep them.
var hoards = []behaviour{
	{"mqtt-publishers", 0, func(e *episode) {
		e.mqtt(items, mqttOptions{}, func(m *mqttConn) { m.publish(packet.Publish{QoS: 1}, e.unique(), 1) })
	}},
	{"mqtt-subscribers", 0, func(e *episode) {
		e.mqtt(items, mqttOptions{}, func(m *mqttConn) { m.subscribe(1, e.unique()) })
	}},
	{"mqtt-subscriptions", 0, func(e *episode) {
		e.mqtt(5, mqttOptions{}, func(m *mqttConn) { m.repeat(items, func(int) { m.subscribe(1, e.unique()+"/+/#") }) })
	}},
	{"mqtt-shared-subscriptions", 0, func(e *episode) {
		e.mqtt(1, mqttOptions{}, func(m *mqttConn) { m.repeat(items, func(int) { m.subscribe(1, "$share/"+e.unique()+"/shared") }) })
	}},
	{"mqtt-routes", 0, func(e *episode) {
		e.mqtt(5, mqttOptions{}, func(m *mqttConn) {
			m.repeat(items, func(int) { m.publish(packet.Publish{}, padded(e.unique()+"/", 250), 1) })
		})
	}},
	{"amqp091-channels", 0, func(e *episode) {
		e.amqp091(2, func(a *amqp091Conn) {
			a.onChannels(items/2, func() {
				a.send(&amqp091.ConfirmSelect{NoWait: true})
				a.publish("", e.id, transient, 1)
			})
		})
	}},
	{"amqp091-consumers", 0, func(e *episode) {
		e.amqp091(1, func(a *amqp091Conn) {
			queue := a.declare(e.id, transient, nil)
			a.repeat(items, func(int) { a.consume(queue) })
		})
	}},
	{"amqp091-routes", 0, func(e *episode) {
		e.amqp091(5, func(a *amqp091Conn) {
			a.bind(a.declare(e.id, transient, table{"x-max-length": 1}), "amq.topic", e.id+".#", nil)
			a.repeat(items, func(int) { a.publish("amq.topic", padded(e.id+"."+e.unique(), 250), transient, 1) })
		})
	}},
	{"amqp10-sessions", 0, func(e *episode) {
		e.amqp10(2, func(a *amqp10Conn) {
			a.repeat(items/2, func(int) {
				a.begin()
				a.attach(&amqp10.Attach{Role: amqp10.Sender, Target: &amqp10.Target{Address: "/topic/" + e.id}})
			})
		})
	}},
	{"amqp10-receivers", 0, func(e *episode) {
		e.amqp10(1, func(a *amqp10Conn) {
			a.repeat(items, func(int) { a.receiver(&amqp10.Source{Address: "/queue/" + e.id}) })
		})
	}},
	{"amqp10-subscriptions", 0, func(e *episode) {
		e.amqp10(1, func(a *amqp10Conn) {
			a.repeat(items, func(int) { a.receiver(&amqp10.Source{Address: "/topic/" + e.unique()}) })
		})
	}},
	{"servicebus-tokens", 0, func(e *episode) {
		e.serviceBus(1, func(b *busConn) { b.repeat(items, func(int) { b.putToken(padded(e.unique()+"?", 4*kib)) }) })
	}},
	{"servicebus-receivers", 0, func(e *episode) {
		e.workQueue(nil)
		e.serviceBus(1, func(b *busConn) { b.repeat(items, func(int) { b.receiver(&amqp10.Source{Address: e.id}) }) })
	}},
	{"servicebus-session-waits", 0, func(e *episode) {
		e.workQueue(object.Arguments{object.ExclusiveGroups: true})
		e.serviceBus(1, func(b *busConn) { b.repeat(items, func(int) { b.lockSession(amqp10.AppendNull(nil)) }) })
	}},
	{"stomp-subscriptions", 0, func(e *episode) {
		e.stomp(1, func(s *stompConn) {
			s.repeat(items, func(i int) { s.frame("SUBSCRIBE\nid:%d\ndestination:/topic/%s", i, e.unique()) })
		})
	}},
	{"stomp-selectors", 0, func(e *episode) {
		e.stomp(1, func(s *stompConn) {
			s.repeat(items, func(i int) {
				s.frame("SUBSCRIBE\nid:%d\ndestination:/queue/%s\nselector:%sa=2", i, e.id, strings.Repeat("a=1 OR ", 100))
			})
		})
	}},
	{"openwire-consumers", 0, func(e *episode) {
		e.openWire(1, func(o *openWireConn) {
			o.repeat(items, func(i int) {
				id := command.ID{Type: command.TypeConsumerID, Connection: filler[:500], Session: int64(i), Value: int64(i)}
				o.command(&command.ConsumerInfo{Consumer: id, Destination: o.queue, Prefetch: 1000})
			})
		})
	}},
}

// TestBudgetCountsWhatTheHeapHolds compares the broker's estimates with its heap. The half of the memory that is not in the budget has no
// room for errors in them.
func TestBudgetCountsWhatTheHeapHolds(t *testing.T) {
	panics.Watch(t)
	buildProgram(t)
	for _, hoard := range hoards {
		t.Run(hoard.name, func(t *testing.T) {
			b := startBroker(t)
			c := newCrowd(b)
			before := c.gather(hoard, "first", b.settledUse(0)) // it fills the broker's own caches
			after := c.gather(hoard, "second", before)
			counted, held := after.counted-before.counted, after.heap-before.heap
			t.Logf("%d KiB are counted, and %d KiB are held", counted/kib, held/kib)
			if counted < held {
				b.fail("the estimate is too low")
			}
			if refusals := c.tally.report(t); refusals > 0 {
				t.Errorf("clients were refused %d times", refusals)
			}
		})
	}
}

// gather starts a hoard, which lasts until the test ends, and returns the broker's memory with it.
func (c *crowd) gather(hoard behaviour, id string, before use) use {
	t := c.broker.t
	e := &episode{crowd: c, ctx: t.Context(), id: id, sent: new([tenants]atomic.Int64), logins: make(chan struct{}, maxLogins)}
	e.name, e.host = hoard.name, 1
	t.Cleanup(e.clients.Wait)
	hoard.start(e)
	return c.broker.settledUse(before.counted + mib)
}

// A use is the memory of a broker, in bytes.
type use struct{ counted, heap int64 }

// settledUse returns the broker's memory once the budget counts at least so many bytes, and nothing changes any more.
func (b *broker) settledUse(least int64) use {
	const same = 3 // rounds; the pools need two collections to become empty
	var last use
	deadline := time.Now().Add(adminTimeout)
	for rounds := 0; rounds < same; rounds++ {
		if !sleep(b.life, sampleInterval) || time.Now().After(deadline) {
			b.t.Fatalf("the budget counts %d bytes, want a steady count of at least %d; %s", last.counted, least, b.LogTail())
		}
		now := b.collectedUse()
		change := max(now.counted-last.counted, last.counted-now.counted, now.heap-last.heap, last.heap-now.heap)
		if now.counted < least || change > 128*kib { // a request of the watcher is less
			rounds = -1
		}
		last = now
	}
	return last
}

// collectedUse has the broker collect its garbage, and returns its memory.
func (b *broker) collectedUse() use {
	return use{heap: b.sum("/debug/pprof/heap?gc=1&debug=1", heapBytes), counted: b.sum("/metrics", countedBytes)}
}

var (
	heapBytes    = regexp.MustCompile(`(?m)^# HeapAlloc = (.+)$`)
	countedBytes = regexp.MustCompile(`(?m)^turnstone_memory_used_bytes\S+ (.+)$`)
)

// sum returns the sum of the numbers that an expression finds in a page of the broker.
func (b *broker) sum(path string, numbers *regexp.Regexp) (sum int64) {
	page, err := b.Get(b.life, path)
	if err != nil {
		b.t.Fatal(err)
	}
	for _, match := range numbers.FindAllSubmatch(page, -1) {
		n, err := strconv.ParseFloat(string(match[1]), 64)
		if err != nil {
			b.t.Fatal(err)
		}
		sum += int64(n)
	}
	if sum == 0 {
		b.t.Fatalf("%s has no %s", path, numbers)
	}
	return sum
}
