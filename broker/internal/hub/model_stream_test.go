package hub_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The queues of the model that last, and their publishers.

// A stream is a queue with a publisher and a consumer on each node.
type stream struct {
	name      string
	arguments object.Arguments
	fed       bool   // other queues or publishers fill it
	copies    string // the queue that gets a copy of each message
	dead      bool   // it gets dead letters, at least once

	groups, priorities, lastValue, selects, annotates, rejects, delays, large, exclusive bool
}

func deadLettersTo(name string, a object.Arguments) object.Arguments {
	a["x-dead-letter-exchange"], a["x-dead-letter-routing-key"] = "", name
	return a
}

const deliveryLimit = 2

var streams = []*stream{
	{name: "grouped", arguments: object.Arguments{"x-group-buckets": 1024}, groups: true},
	{name: "ranked", arguments: object.Arguments{"x-max-priority": 3}, priorities: true},
	{name: "latest", arguments: object.Arguments{"x-last-value-key": "k"}, lastValue: true},
	{name: "selected", selects: true},
	{name: "annotated", arguments: deadLettersTo("short", object.Arguments{"x-delivery-limit": deliveryLimit}), annotates: true, rejects: true},
	{name: "brief", arguments: deadLettersTo("short", object.Arguments{"x-message-ttl": 40}), rejects: true},
	{name: "short", arguments: deadLettersTo("morgue", object.Arguments{"x-max-length": 2}), fed: true, dead: true, rejects: true},
	{name: "morgue", fed: true, dead: true},
	{name: "delayed", delays: true},
	{name: "fanned", copies: "copied", large: true},
	{name: "copied", fed: true},
	{name: "exclusive", exclusive: true},
}

func (m *model) declareStreams() {
	n := m.nodes[0]
	for _, k := range streams {
		n.queue(k.name, object.QueueSpec{Durable: true, Arguments: k.arguments})
	}
	n.bind("amq.fanout", "fanned", "")
	n.bind("amq.fanout", "copied", "")
}

// sent is a message that was published.
type sent struct {
	stream    *stream
	publisher uint64
	number    int
	key       string // its group or last value
	priority  uint8
	due       time.Time

	confirmed, refused bool
	items              map[string]*item // by queue
	consumed           map[string]bool  // by queue: a consumer has accepted it
}

// labelOf returns the text that identifies a message.
func labelOf(m *message.Message) string {
	label, _, _ := strings.Cut(string(m.Payload[:min(len(m.Payload), 64)]), ".")
	return label
}

var colours = []string{"red", "blue"}

// feed publishes to a stream until the model is quiet.
func (m *model) feed(s *site, k *stream) {
	var all []*sent // by token; guarded by m.mu
	rng, done := m.newRand(), uint64(0)
	p := s.host.NewPublisher(hub.PublisherOptions{Access: s.access, Encoding: message.AMQP091, Confirmed: func(c hub.Confirmation) {
		m.mu.Lock()
		defer m.mu.Unlock()
		for _, r := range c.Refused {
			all[r.Token-1].refused = m.failed(s, "publish to "+k.name, r.Err)
		}
		for ; done < c.UpTo; done++ {
			all[done].confirmed = !all[done].refused && !s.off.Load()
		}
	}})
	for number := 1; pause(rng, 300, nil) && !m.quiet.Load() && !s.left.Load(); p.Flush() {
		for range 1 + rng.IntN(4) {
			record, msg := m.compose(rng, s, k, number)
			m.mu.Lock()
			all, m.sent[labelOf(&msg)] = append(all, record), record
			m.mu.Unlock()
			if m.failed(s, "publish to "+k.name, publishSent(p, record, &msg)) {
				return
			}
			number++
		}
	}
	m.await(s, "the confirmations of "+k.name, p.AllConfirmed)
}

func (m *model) compose(rng *rand.Rand, s *site, k *stream, number int) (*sent, message.Message) {
	r := &sent{stream: k, publisher: s.id, number: number, items: make(map[string]*item), consumed: make(map[string]bool)}
	body := fmt.Sprint(k.name, " ", s.id, " ", number, " ", colours[rng.IntN(2)])
	switch {
	case k.groups:
		r.key = fmt.Sprint("g", rng.IntN(5), ":")
	case k.lastValue:
		r.key = fmt.Sprint(s.id, "-", rng.IntN(3), ":")
	case k.priorities:
		r.priority = uint8(rng.IntN(4))
	case k.delays:
		r.due = time.Now().Add(time.Duration(1+rng.IntN(1500)) * time.Millisecond)
	case k.large && rng.IntN(30) == 0:
		body += strings.Repeat(".", int(m.config.Storage.SegmentBytes/8))
	}
	return r, message.Message{Encoding: message.AMQP091, Durable: rng.IntN(3) > 0, Priority: r.priority, Payload: []byte(r.key + body)}
}

func publishSent(p *hub.Publisher, s *sent, m *message.Message) error {
	exchange := ""
	if s.stream.copies != "" {
		exchange = "amq.fanout"
	}
	r, err := p.Route([]byte(exchange), []byte(s.stream.name))
	if err != nil {
		return err
	}
	if m.Exchange, m.Key = r.Exchange, r.Key; !s.due.IsZero() {
		p.Delay(time.Until(s.due))
	}
	_, err = p.Publish(r, m, nil, uint64(s.number))
	return err
}

// await waits for what must happen unless the clients of a site leave, and reports whether it has.
func (m *model) await(s *site, what string, holds func() bool) bool {
	for deadline := time.Now().Add(2 * time.Minute); !holds(); time.Sleep(20 * time.Millisecond) {
		if s.left.Load() {
			return false
		}
		if time.Now().After(deadline) {
			m.violate("node %d waits in vain for %s", s.number, what)
			return false
		}
	}
	return true
}

// awaitEmptyStreams waits until all queues were empty several times in a row: dead letters are in none on their way.
func (m *model) awaitEmptyStreams() {
	n, left := m.nodes[0], ""
	for empty, deadline := 0, time.Now().Add(2*time.Minute); empty < 4; time.Sleep(500 * time.Millisecond) {
		empty++
		for _, k := range streams {
			if c := n.host.Queues.Lookup(k.name).Count(); c.Ready+c.Unacked > 0 || n.hub.DelayedCount() > 0 {
				empty, left = 0, fmt.Sprintf("%s has %+v, %d are delayed", k.name, c, n.hub.DelayedCount())
			}
		}
		if time.Now().After(deadline) {
			m.violate("messages stay: %s", left)
			return
		}
	}
}

// checkArrivals checks that each confirmed message was consumed, somewhere on its way or as a later value.
func (m *model) checkArrivals() {
	latest := make(map[string]int)
	for _, s := range m.sent {
		if s.stream.lastValue && len(s.consumed) > 0 {
			latest[s.key] = max(latest[s.key], s.number)
		}
	}
	for label, s := range m.sent {
		k := s.stream
		if s.confirmed && (len(s.consumed) == 0 && s.number > latest[s.key] || k.copies != "" && len(s.consumed) < 2) {
			m.violate("%q is lost; it was consumed from %v, and delivered as %v", label, s.consumed, s.items)
		}
	}
	if len(m.items) < 100 {
		m.violate("%d messages were delivered: the test shows nothing", len(m.items))
	}
}

// retain replaces a retained message until the model is quiet.
func (m *model) retain(s *site) {
	rng, topic := m.newRand(), fmt.Sprint("kept/", s.id)
	for number := 0; pause(rng, 500, nil) && !m.quiet.Load() && !s.left.Load(); number++ {
		label := fmt.Sprintf("%06d", number)
		if m.send(s, message.MQTT, "amq.topic", topic, retained(1, label)) {
			m.mu.Lock()
			m.lastKept[topic] = label
			m.mu.Unlock()
		}
	}
}

// send publishes a message, and reports whether it was confirmed.
func (m *model) send(s *site, e message.Encoding, exchange, key string, msg message.Message) bool {
	outcome := make(chan hub.Confirmation, 1)
	p := s.host.NewPublisher(hub.PublisherOptions{Access: s.access, Encoding: e, Confirmed: func(c hub.Confirmation) {
		outcome <- hub.Confirmation{Refused: slices.Clone(c.Refused)}
	}})
	r, err := p.Route([]byte(exchange), []byte(key))
	if err == nil {
		msg.Exchange, msg.Key, msg.Encoding = r.Exchange, r.Key, e
		_, err = p.Publish(r, &msg, nil, 1)
	}
	if p.Flush(); m.failed(s, "publish to "+key, err) || !m.await(s, "a confirmation of "+key, func() bool { return len(outcome) > 0 }) {
		return false
	}
	refused := (<-outcome).Refused
	return (len(refused) == 0 || !m.failed(s, "publish to "+key, refused[0].Err)) && !s.off.Load()
}

func (m *model) checkRetained() {
	for _, n := range m.nodes {
		s, _ := n.session("reader", true, newSink())
		for topic, label := range m.lastKept {
			if found := finds(s, topic); len(found) != 1 || found[0] < label {
				m.violate("node %d retains %q for %s, want %s", n.number, found, topic, label)
			}
		}
		check(m.T, leave(s))
	}
}
