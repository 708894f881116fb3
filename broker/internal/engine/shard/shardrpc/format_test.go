package shardrpc

import (
	"bytes"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/internal/testkit/heap"
)

// unsent are the fields that the format lacks on purpose.
var unsent = []string{
	"Header.Origin",          // the connection knows it
	"Message.Owned",          // concerns the reader's memory
	"RemoveConsumer.Outcome", // that of the update counts

	"Item.Ref", "Item.Key", "Item.Head", // only the leader needs them
	"View.Group", // the leader computes it
}

// A filler gives every field a value, so that a field which is added and not encoded fails a round trip.
type filler struct {
	numbers uint64
	flags   int // how many booleans it has set
	unset   int // the one that it leaves false, from 1 on
}

func (f *filler) fill(v reflect.Value) {
	switch f.numbers++; v.Kind() {
	case reflect.Bool:
		f.flags++
		v.SetBool(f.flags != f.unset)
	case reflect.Int, reflect.Int64:
		v.SetInt(int64(f.numbers))
	case reflect.Uint8:
		if v.SetUint(1 + f.numbers%2); v.Type() == reflect.TypeOf(message.Message{}.Mapping) {
			v.SetUint(1)
		} else if v.Type() == reflect.TypeFor[queue.Flags]() { // only the leader needs Closes
			v.SetUint(uint64([...]queue.Flags{queue.Retained, queue.Shared}[f.unset%2]))
		}
	case reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(f.numbers)
	case reflect.String:
		v.SetString(time.Duration(f.numbers).String())
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			f.fill(v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if !slices.Contains(unsent, v.Type().Name()+"."+v.Type().Field(i).Name) {
				f.fill(v.Field(i))
			}
		}
		if m, ok := v.Addr().Interface().(*message.Message); ok && m.Encoding == message.MQTT {
			m.Dead = false // a dead letter is of AMQP
		}
		if c, ok := v.Addr().Interface().(*Call); ok && f.unset%2 == 0 {
			c.Work = nil
		} else if ok {
			c.Operation = Peek
		}
	case reflect.Interface: // the caller has chosen its type, or nil
		if !v.IsNil() {
			e := reflect.New(v.Elem().Type()).Elem()
			if e.Set(v.Elem()); e.Kind() == reflect.Pointer {
				f.fill(e.Elem())
			} else {
				f.fill(e)
			}
			v.Set(e)
		}
	default:
		panic("the filler lacks " + v.Type().String())
	}
}

// eachFilling fills a value with all booleans set, and then with each one unset in turn.
func eachFilling(value any, fn func()) {
	for unset := 0; ; unset++ {
		f := filler{unset: unset}
		f.fill(reflect.ValueOf(value).Elem())
		if fn(); unset == f.flags {
			return
		}
	}
}

// equal is reflect.DeepEqual, except that empty slices are equal and that Owned does not count.
func equal(a, b reflect.Value) bool {
	switch a.Kind() {
	case reflect.Pointer, reflect.Interface:
		return a.IsNil() == b.IsNil() && (a.IsNil() || a.Elem().Type() == b.Elem().Type() && equal(a.Elem(), b.Elem()))
	case reflect.Slice:
		for i := range min(a.Len(), b.Len()) {
			if !equal(a.Index(i), b.Index(i)) {
				return false
			}
		}
		return a.Len() == b.Len()
	case reflect.Struct:
		for i := range a.NumField() {
			if a.Type().Field(i).Name != "Owned" && !equal(a.Field(i), b.Field(i)) {
				return false
			}
		}
		return true
	}
	return a.Equal(b)
}

func same(a, b any) bool { return equal(reflect.ValueOf(a), reflect.ValueOf(b)) }

// eachEnvelope calls fn with a probe, and with every kind of request and of change.
func eachEnvelope(fn func(*Envelope)) {
	requests := []Request{nil, &Write{Record: &record.Resolve{}}, &Leased{Request: new(Change)}}
	for kind := kindProbe + 1; newRequest(kind) != nil; kind++ {
		if kind != kindWrite && kind != kindLeased {
			requests = append(requests, newRequest(kind))
		}
	}
	for _, change := range changes[changeNone+1:] {
		requests = append(requests, &Update{Change: change})
	}
	for _, r := range requests {
		e := &Envelope{Request: r}
		eachFilling(e, func() { fn(e) })
	}
}

// eventFields names the fields of each kind of event.
var eventFields = map[EventKind][]string{
	Done: {"Watermark"}, Resend: {}, Delivered: {"Consumer", "Round", "Deliveries"}, Credited: {"Consumer", "Round", "Credit", "Asks"},
	Cancelled: {"Consumer"}, Answered: {"Call", "Result"}, Counted: {"Counts", "All"}, Applied: {"Watermark", "Index"},
	Permitted: {"Consumer", "Round", "Permit"},
}

func eachEvent(fn func(*Event)) {
	var all Event
	eachFilling(&all, func() {
		all.Watermark.Last = 1000 // refusals are of earlier requests
		for kind, fields := range eventFields {
			e := Event{Kind: kind}
			for _, name := range fields {
				reflect.ValueOf(&e).Elem().FieldByName(name).Set(reflect.ValueOf(all).FieldByName(name))
			}
			fn(&e)
		}
	})
}

func encodeEvent(e *Event) []byte {
	var c coder
	c.event(e, nil)
	return c.Out
}

func decodeEvent(data []byte, ahead int64) (*Event, error) {
	c, e := reading(data, ahead), new(Event)
	var messages []message.Message
	c.event(e, &messages)
	for i := range messages {
		e.Deliveries[i].Message = &messages[i]
	}
	return e, c.Err()
}

// earlierLength returns the length of an envelope without the optional end of its request, as an earlier version sends it.
func earlierLength(e Envelope, shard int) int {
	switch r := e.Request.(type) {
	case *Retain:
		earlier := *r
		earlier.Reports, e.Request = false, &earlier
	case *Update:
		earlier := *r
		earlier.Progress, e.Request = nil, &earlier
	}
	return len(e.Encode(shard))
}

func TestEnvelopesSurviveTheWire(t *testing.T) {
	eachEnvelope(func(e *Envelope) {
		data, earlier := e.Encode(300), earlierLength(*e, 300)
		for n := range data {
			if whole := new(Envelope).Decode(data[:n], 0) == nil; whole != (n == earlier) {
				t.Fatalf("%T: %d of %d bytes are taken for all: %v", e.Request, n, len(data), whole)
			}
		}
		var got Envelope
		shard, err := ShardOf(data), got.Decode(data, 0)
		if clear(data); err != nil || shard != 300 || !same(&got, e) {
			t.Fatalf("shard %d, %v:\n got %+v\nwant %+v", shard, err, got.Request, e.Request)
		}
	})
}

func TestEventsSurviveTheWire(t *testing.T) {
	used := map[string]bool{"Kind": true}
	eachEvent(func(e *Event) {
		if got, err := decodeEvent(encodeEvent(e), 0); err != nil || !same(got, e) {
			t.Fatalf("%v:\n got %+v %+v\nwant %+v %+v", err, got, got.Result, e, e.Result)
		}
		for _, name := range eventFields[e.Kind] {
			used[name] = true
		}
	})
	if n := reflect.TypeFor[Event]().NumField(); len(used) != n {
		t.Errorf("eventFields has %d of the %d fields", len(used), n)
	}
}

// TestExamplesOfTheFormatPage has those of docs/development/formats/requests.md.
func TestExamplesOfTheFormatPage(t *testing.T) {
	e := Envelope{
		Header: sequence.Header{Number: 9, Received: 8, Term: 4, Lease: 6}, Epoch: 1,
		Request: &Update{Settlement: Settlement{Queue: 17, Consumer: 2, Runs: []queue.Run{{Tag: 1, ID: 40, Length: 3}}}},
	}
	if got, want := e.Encode(2), []byte{2, 9, 8, 4, 6, 1, 5, 0, 0, 0, 0, 17, 2, 1, 1, 40, 3, 0, 0, 0, 0, 0}; !bytes.Equal(got, want) {
		t.Errorf("the update is % x", got)
	}
	if got := peerMessage(Stamp{Term: 4, Epoch: 1, Sequence: 7}, &Event{Kind: Cancelled, Consumer: 2}); !bytes.Equal(got, []byte{0, 4, 1, 7, 5, 2}) {
		t.Errorf("the event is % x", got)
	}
}

func TestTimesFollowTheReadersClock(t *testing.T) {
	m := &message.Message{Encoding: message.MQTT, Expiry: 5000}
	e := Envelope{Request: &Enqueue{Items: []Item{{Message: m, Delay: &Delay{Due: 3000}}, {Message: m}, {Message: &message.Message{Encoding: message.MQTT}}}}}
	err := e.Decode(e.Encode(0), 1000)
	its := e.Request.(*Enqueue).Items
	if err != nil || its[0].Message.Expiry != 4000 || its[0].Delay.Due != 2000 || its[1].Message != its[0].Message || its[2].Message.Expiry != 0 {
		t.Errorf("%v: %+v", err, its)
	}
}

func TestNonsenseIsMalformed(t *testing.T) {
	settle := func(runs ...queue.Run) Request { return &Update{Settlement: Settlement{Runs: runs}} }
	for name, r := range map[string]Request{
		"empty run":         settle(queue.Run{Tag: 1}),
		"tag zero":          settle(queue.Run{Length: 1}),
		"tags overflow":     settle(queue.Run{Tag: math.MaxInt64, Length: 2}),
		"IDs overflow":      settle(queue.Run{Tag: 1, ID: math.MaxUint64, Length: 2}),
		"long run":          settle(queue.Run{Tag: 1, Length: math.MaxUint32}),
		"many long runs":    settle(slices.Repeat([]queue.Run{{Tag: 1, Length: 1 << 24}}, 100)...),
		"many marks":        &Update{Marks: make(queue.Marks, 257)},
		"unknown outcome":   &Update{Outcome: 200},
		"no next tag":       &Register{Consumers: []Registration{{}}},
		"lease in a lease":  &Leased{Request: &Leased{Request: new(Change)}},
		"unknown operation": &Call{Operation: operations, Work: new(Work)},
	} {
		if e := (Envelope{Request: r}); e.Decode(e.Encode(0), 0) == nil {
			t.Errorf("%s is accepted", name)
		}
	}
	for name, e := range map[string]*Event{ // the next Register would be malformed
		"highest tag":      {Kind: Delivered, Deliveries: []queue.Delivery{delivery(math.MaxUint64, 1)}},
		"highest ID":       {Kind: Delivered, Deliveries: []queue.Delivery{delivery(1, math.MaxUint64)}},
		"highest next tag": {Kind: Answered, Result: &Result{NextTag: math.MaxUint64}},
	} {
		if _, err := decodeEvent(encodeEvent(e), 0); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}

// expectFrugal fails if a function allocates much more than an input of a size can describe.
func expectFrugal(t *testing.T, size int, fn func()) {
	if n := heap.Allocated(fn); n > uint64(1<<20+512*size) {
		t.Fatalf("%d bytes of input have allocated %d", size, n)
	}
}

// addSeed adds the first filling of each kind to the corpus: the others have the same length.
func addSeed(f *testing.F, seen map[int]bool, data []byte) {
	if !seen[len(data)] {
		seen[len(data)] = true
		f.Add(data)
	}
}

func FuzzEnvelope(f *testing.F) {
	seen := map[int]bool{}
	eachEnvelope(func(e *Envelope) { addSeed(f, seen, e.Encode(1)) })
	f.Fuzz(func(t *testing.T, data []byte) {
		var e, again Envelope
		var err error
		if expectFrugal(t, len(data), func() { err = e.Decode(data, 0) }); err != nil {
			return
		}
		if w, ok := e.Request.(*Write); ok {
			switch w.Record.(type) {
			case *record.Decide, *record.Resolve, *record.Forget, *record.Complete:
			default:
				return // a leader refuses it, and record.Append cannot write every record
			}
		}
		Needs(e.Request, func(uint64) {})
		if err := again.Decode(e.Encode(1), 0); err != nil || !same(&again, &e) {
			t.Fatalf("%v:\n got %+v\nwant %+v", err, again.Request, e.Request)
		}
	})
}

// FuzzReceiveEvents sends events to a client with consumers. Whatever they are, the leader can read the client's requests afterwards.
func FuzzReceiveEvents(f *testing.F) {
	seen := map[int]bool{}
	eachEvent(func(e *Event) { addSeed(f, seen, encodeEvent(e)) })
	for consumer := range uint64(3) {
		f.Add(encodeEvent(&Event{Kind: Delivered, Consumer: 1 + consumer, Round: 1, Deliveries: []queue.Delivery{delivery(1, 1), delivery(2, 2)}}))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if e, err := decodeEvent(data, 0); err == nil {
			if again, err := decodeEvent(encodeEvent(e), 0); err != nil || !same(again, e) {
				t.Fatalf("%v:\n got %+v\nwant %+v", err, again, e)
			}
		}
		s := newStage(t)
		s.addConsumer(s.NewConsumer(1, s, Options{Credited: true}, false, new(queue.Flow)))
		s.addConsumer(s.NewConsumer(1, s, Options{}, true, nil))
		s.addConsumer(s.NewConsumer(1, nil, Options{Passive: true}, false, nil))
		s.elect(1)
		expectFrugal(t, len(data), func() {
			if err := s.ReceiveEvents(leader, append(peerMessage(Stamp{Term: 1, Epoch: 1, Sequence: 1}), data...), 0); err != nil && s.epoch == 1 {
				t.Error("the client has not noticed that it lacks events")
			}
		})
		s.elect(2)
	})
}
