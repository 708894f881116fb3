package soak

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/eclipse/paho.golang/packets"
)

// retained are the retained messages below a topic that one client has for itself. Those of a topic are numbered.
type retained struct {
	history
	rng    *rand.Rand
	next   int
	topics map[string]*value
}

// value is the state of a topic: one of the possible messages. One that was confirmed leaves only itself.
type value struct {
	possible []message
}

// message is a retained message; that with number zero is none.
type message struct {
	number int
	size   int
	life   *span // nil for one that does not expire
}

// span is when something happens: between two times, since only the broker knows it exactly.
type span struct{ from, to time.Time }

// clocks is how much times of the broker, which it rounds to milliseconds, may differ from those of the test.
const clocks = 10 * time.Millisecond

func newRetained(s *soak, n int) *retained {
	return &retained{history: history{name: fmt.Sprint("retained-", n), soak: s}, rng: s.random(), next: 1, topics: make(map[string]*value)}
}

func (r *retained) live(l *life, stop <-chan struct{}) {
	r.life = l.number
	r.left(l, r.work(l, stop))
}

func (r *retained) work(l *life, stop <-chan struct{}) error {
	m, _, err := l.mqtt(r.rng, &packets.Connect{ClientID: r.name, CleanStart: true})
	if err != nil {
		return err
	}
	defer m.end()
	for {
		if err := r.compare(m); err != nil {
			return err
		}
		for range r.rng.IntN(60) {
			if isClosed(stop) {
				return r.compare(m)
			}
			if err := r.publish(m); err != nil {
				return err
			}
		}
	}
}

// publish sets or clears some topics, and waits until that is certain.
func (r *retained) publish(m *mqtt) error {
	topic := fmt.Sprintf("%s/%d", r.name, r.rng.IntN(40))
	next := message{number: r.next, size: 8 + r.rng.IntN(2000)}
	p := &packets.Publish{Topic: topic, Retain: true, QoS: byte(1 + r.rng.IntN(2)), Properties: &packets.Properties{}}
	expiry := time.Duration(0)
	switch r.rng.IntN(12) {
	case 0, 1, 2:
		next = message{}
	case 3:
		next.size = 10_000 + r.rng.IntN(90_000)
	case 4:
		if r.soak.has("expiry") {
			expiry = time.Duration(1+r.rng.IntN(5)) * time.Second
			p.Properties.MessageExpiry = some(uint32(expiry / time.Second))
		}
	}
	if next.number > 0 {
		r.next++
		p.Payload = body(next.number, next.size)
	}
	if expiry > 0 {
		next.life = &span{from: time.Now().Add(expiry)}
	}
	r.note(r.index(topic), r.index(topic), "%s: set %d, %d bytes, QoS %d, expires after %v", topic, next.number, next.size, p.QoS, expiry)
	v := r.topics[topic]
	if v == nil {
		v = &value{possible: []message{{}}}
		r.topics[topic] = v
	}
	v.possible = append(v.possible, next)
	if err := m.publish(p); err != nil {
		if next.life != nil {
			next.life.to = time.Now().Add(expiry)
		}
		return err
	}
	if next.life != nil {
		next.life.to = time.Now().Add(expiry)
	}
	v.possible = []message{next}
	return nil
}

func (r *retained) index(topic string) int {
	n, _ := strconv.Atoi(topic[strings.LastIndexByte(topic, '/')+1:])
	return n + 1
}

// compare subscribes to all topics, and compares the received messages.
func (r *retained) compare(m *mqtt) error {
	filter := r.name + "/#"
	before := time.Now()
	if err := m.subscribe(packets.SubOptions{Topic: filter}); err != nil {
		return err
	}
	found := make(map[string]int)
	for until := before.Add(startTimeout); ; {
		if err := m.ping(); err != nil {
			return err
		}
		for _, p := range m.came {
			if err := r.found(found, p.Content.(*packets.Publish), before); err != nil {
				return err
			}
		}
		m.came = nil
		missing, ok := r.missing(found)
		if !ok {
			break
		}
		if time.Now().After(until) {
			v := r.topics[missing]
			return r.fault(missing, "%s does not come, which must have one of %v", missing, v.possible)
		}
	}
	for topic, v := range r.topics {
		v.possible = v.only(found[topic])
	}
	return m.unsubscribe(filter)
}

func (r *retained) fault(topic string, format string, args ...any) error {
	r.soak.faults.about(&r.history, r.index(topic), format, args...)
	return errWrong
}

// found takes note of a message that came.
func (r *retained) found(found map[string]int, p *packets.Publish, since time.Time) error {
	v := r.topics[p.Topic]
	if v == nil || len(p.Payload) < 8 || !p.Retain || found[p.Topic] != 0 {
		return r.fault(p.Topic, "%s comes with %d bytes, retained: %v; before: %d", p.Topic, len(p.Payload), p.Retain, found[p.Topic])
	}
	n := int(numberOf(p.Payload))
	for _, m := range v.possible {
		if m.number != n || string(body(n, m.size)) != string(p.Payload) {
			continue
		}
		if m.life != nil && since.After(m.life.to.Add(clocks)) {
			return r.fault(p.Topic, "%s holds %d, which expired %v ago", p.Topic, n, since.Sub(m.life.to))
		}
		found[p.Topic] = n
		return nil
	}
	return r.fault(p.Topic, "%s holds %d with %d bytes, and must hold one of %v", p.Topic, n, len(p.Payload), v.possible)
}

// missing is a topic whose message must come and has not.
func (r *retained) missing(found map[string]int) (topic string, ok bool) {
	for topic, v := range r.topics {
		if found[topic] == 0 && !v.mayBeEmpty() {
			return topic, true
		}
	}
	return "", false
}

func (v *value) mayBeEmpty() bool {
	for _, m := range v.possible {
		if m.number == 0 || m.life != nil && time.Now().After(m.life.from.Add(-clocks)) {
			return true
		}
	}
	return false
}

// only leaves the message with a number; zero is none.
func (v *value) only(n int) []message {
	for _, m := range v.possible {
		if m.number == n {
			return []message{m}
		}
	}
	return []message{{}}
}

func (r *retained) count(a *account) {
	for _, v := range r.topics {
		switch {
		case !v.mayBeEmpty():
			a.retained.add(1, 1)
		case v.possible[0].number > 0: // it expires; when it is dropped is open
			a.retained.add(0, 1)
		}
	}
}
