// Package trace records what happens to some messages and clients of a virtual host, on one node. The hub keeps a Set in step with the
// catalogue. Publishers, front ends and rules ask Set.On, which is one load while nothing is traced, and then Select and Add.
package trace

import (
	"bytes"
	"maps"
	"math/bits"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Set has the traces of a virtual host. The zero value has none. It is safe for concurrent use, and its methods do not wait.
type Set struct {
	active atomic.Pointer[[]*trace] // nil when all have ended

	mu  sync.Mutex
	all map[string]*trace // guarded by mu
}

// A trace is immutable, apart from its log.
type trace struct {
	object.TraceSpec
	network netip.Prefix
	log     *log
}

// Put adds or changes a trace, which keeps its records. A nil spec deletes it.
func (s *Set) Put(name string, spec *object.TraceSpec) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.all[name]
	if delete(s.all, name); spec != nil {
		t := &trace{TraceSpec: *spec, log: new(log)}
		if t.network, _ = object.ParseNetwork(spec.Network); before != nil { // the catalogue has checked it
			t.log = before.log
		}
		if s.all == nil {
			s.all = make(map[string]*trace)
		}
		s.all[name] = t
	}
	now := time.Now()
	if active := slices.DeleteFunc(slices.Collect(maps.Values(s.all)), func(t *trace) bool { return now.After(t.Until) }); len(active) > 0 {
		s.active.Store(&active)
	} else {
		s.active.Store(nil)
	}
}

// On reports whether any trace may be recording.
func (s *Set) On() bool { return s.active.Load() != nil }

// A Selection is the traces that want a record. The zero value is none.
type Selection struct {
	traces []*trace
	chosen uint64 // by index; there are at most object.MaxTraces
	now    time.Time
}

// Select returns the traces that match a topic, which may be empty, and one of some clients.
func (s *Set) Select(name string, clients ...message.Sender) Selection {
	active := s.active.Load()
	if active == nil {
		return Selection{}
	}
	selection, lasts := Selection{traces: *active, now: time.Now()}, false
	for i, t := range *active {
		if selection.now.After(t.Until) {
			continue
		}
		if lasts = true; !selection.now.Before(t.From) && t.matchesTopic(name) && slices.ContainsFunc(clients, t.matchesClient) {
			selection.chosen |= 1 << i
		}
	}
	if !lasts {
		s.active.CompareAndSwap(active, nil)
	}
	return selection
}

// matchesTopic also takes the filter of a subscription, if one of the two filters matches the other's text.
func (t *trace) matchesTopic(name string) bool {
	return t.Topic == "" || name != "" && (topic.Match(t.Topic, name) || strings.ContainsAny(name, "+#") && topic.Match(name, t.Topic))
}

func (t *trace) matchesClient(c message.Sender) bool {
	if t.ClientID != "" && t.ClientID != c.ClientID || t.User != "" && t.User != c.User {
		return false
	}
	if t.Network == "" {
		return true
	}
	address, _ := netip.ParseAddrPort(c.Address) // no network has the zero address
	return t.network.Contains(address.Addr().Unmap())
}

// Any reports whether the selection has a trace.
func (s Selection) Any() bool { return s.chosen != 0 }

// WithTopic returns the traces of the selection that name a topic.
func (s Selection) WithTopic() Selection {
	for i, t := range s.traces {
		if t.Topic == "" {
			s.chosen &^= 1 << i
		}
	}
	return s
}

// maxText bounds each text of a record, in which a client may have a say.
const maxText = 1024

// Add gives a record to the traces. They copy what they keep of the payload.
func (s Selection) Add(event object.TraceEvent, c message.Sender, name string, payload []byte, detail string) {
	if !s.Any() {
		return
	}
	cut := func(text string) string {
		return strings.Clone(strings.ToValidUTF8(text[:min(len(text), maxText)], "?"))
	}
	r := object.TraceRecord{
		Time: s.now.UTC(), Event: event, ClientID: cut(c.ClientID), User: cut(c.User), Address: cut(c.Address), Topic: cut(name), Detail: cut(detail), Size: len(payload),
	}
	for chosen := s.chosen; chosen != 0; chosen &= chosen - 1 {
		t := s.traces[bits.TrailingZeros64(chosen)]
		r.Payload = bytes.Clone(payload[:min(len(payload), t.PayloadBytes)])
		t.log.add(r)
	}
}

// Read returns the records of a trace from a number on, as far as a page has room. There are none for an unknown name.
func (s *Set) Read(name string, from uint64) Page {
	s.mu.Lock()
	t := s.all[name]
	s.mu.Unlock()
	if t == nil {
		return Page{}
	}
	return t.log.read(from)
}
