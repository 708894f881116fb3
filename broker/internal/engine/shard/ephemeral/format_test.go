package ephemeral

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/stream"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/tally"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
)

// body returns a record without the room for the stream's header.
func body(packet []byte) []byte { return packet[len(stream.NewRecord(0)):] }

// examples have their encodings with the id 4097, which must never change.
var examples = []struct {
	Record
	encoded string
}{
	{&Session{Place{"/", 3, 9}, "c", "u", true}, "01 8120 012f 03 09 0163 0175 01"},
	{&Subscriptions{[]router.Subscription{{Filter: "t", Options: router.Options{QoS: 1, NoLocal: true, SubscriptionID: 7}}}, []string{"u"}}, "02 8120 01 0174 01 01 07 01 0175"},
	{&Queue{Place{"/", 3, 9}, "q", false, true, []byte("{}")}, "03 8120 012f 03 09 0171 02 027b7d"},
	{&Binding{"x", 5, "k", nil, true}, "04 8120 0178 05 016b 00 01"},
	{&Counts{QueueStats: tally.QueueStats{Ready: 1, Unacked: 2, Consumers: 3}, DeadLetters: 4, Bytes: 5, Published: 6, Delivered: 7, Settled: 8}, "05 8120 01 02 03 04 05 06 07 08"},
	{&end{}, "06 8120"},
	{&Confirmation{}, "0e 8120"},
	{&snapshotEnd{}, "07 8120"},
	{&Progress{5, true, []uint64{1, 300}}, "08 8120 05 01 02 01 ac02"},
	{&objection{}, "09 8120"},
	{&yield{}, "0a 8120"},
	{&question{}, "0b 8120"},
	{&Seal{Place{"/", 3, 0}}, "0c 8120 012f 03 00"},
	{&fence{3}, "12 8120 03"},
}

func TestRecordsKeepTheirFormat(t *testing.T) {
	for _, e := range examples {
		data := body(encode(4097, e.Record))
		if want := string(bytes.ReplaceAll([]byte(e.encoded), []byte(" "), nil)); fmt.Sprintf("%x", data) != want {
			t.Errorf("%T is %x, want %s", e.Record, data, want)
		}
		if id, got, err := decode(data); err != nil || id != 4097 || !reflect.DeepEqual(got, e.Record) {
			t.Errorf("%+v is read as %d, %+v: %v", e.Record, id, got, err)
		}
	}
}

func TestEncodedRecordsShareNoMemory(t *testing.T) {
	var records []Record
	var encoded [][]byte
	for length := range 2 * usualRecordBytes {
		r := &Queue{Name: strings.Repeat("q", length)}
		records, encoded = append(records, r), append(encoded, encode(4097, r))
	}
	for i, want := range records {
		if _, got, err := decode(body(encoded[i])); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v is read as %+v: %v", want, got, err)
		}
	}
}

func FuzzRecord(f *testing.F) {
	for _, e := range examples {
		f.Add(body(encode(4097, e.Record)))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		id, r, err := decode(data)
		if err != nil {
			return
		}
		if againID, again, err := decode(body(encode(id, r))); err != nil || againID != id || !reflect.DeepEqual(again, r) {
			t.Errorf("%d, %+v is read again as %d, %+v: %v", id, r, againID, again, err)
		}
	})
}

// A listing is an Inbox that describes what it gets, and refuses the last message.
type listing struct {
	to    []Destination
	lines []string
}

func (l *listing) Route(to []Destination) { l.to = slices.Clone(to) }

func (l *listing) Add(m *message.Message, key *record.DedupKey) {
	l.lines = append(l.lines, fmt.Sprintf("%s from %d until %d, %v, to %v", m.Payload, m.Origin, m.Expiry, key, l.to))
}

func (l *listing) Submit(t Ticket, _ bool) []Refusal {
	return []Refusal{{Message: len(l.lines) - 1, ID: uint64(t), Reason: Sealed}}
}

func (*listing) Resolve(Ticket, bool) {}
func (*listing) Close()               {}

// pass describes the messages of a passage, and refuses the second permit.
func (l *listing) pass(shard int, to shardrpc.Shortcut, messages []*message.Message) bool {
	for _, m := range messages {
		l.lines = append(l.lines, fmt.Sprintf("%s from %d until %d, to %v in shard %d", m.Payload, m.Origin, m.Expiry, to, shard))
	}
	return to.Permit != 2
}

// clockAhead is Peers whose clocks are ahead by so many milliseconds.
type clockAhead int64

func (clockAhead) Self() replication.Process                                { return replication.Process{Member: 1} }
func (clockAhead) SendPeerMessage(uint64, replication.Service, []byte) bool { return true }
func (c clockAhead) ClockAhead(uint64) int64                                { return int64(c) }

func readerInto(l *listing) *parcelReader {
	n := New(Options{Peers: clockAhead(100), Malformed: func(uint64, error) {}, Pass: l.pass})
	return &parcelReader{peer: n.newPeerLocked(1, visibility.Lease{}), inbox: l}
}

func exampleParcel(destinations int) []byte {
	var p Parcel
	p.Begin(300, 0)
	to := make([]Destination, destinations)
	to[0] = Destination{ID: 4097, QoS: 2}
	p.Add(&message.Message{Encoding: message.MQTT, Payload: []byte("a"), Origin: 5, Expiry: 1000}, nil, to)
	p.Add(&message.Message{Encoding: message.MQTT, Payload: []byte("b")}, &record.DedupKey{Producer: 6, MessageID: record.MessageID{Packet: 7}}, to)
	p.Add(&message.Message{Encoding: message.AMQP091, Payload: []byte("c")}, nil, []Destination{{ID: 1}})
	return body(p.data)
}

func TestParcelIsReadAsItWasWritten(t *testing.T) {
	var got listing
	reply := readerInto(&got).apply(exampleParcel(1))
	want := []string{"a from 5 until 900, <nil>, to [{4097 2}]", "b from 0 until 0, &{6 {7 }}, to [{4097 2}]", "c from 0 until 0, <nil>, to [{1 0}]"}
	if !slices.Equal(got.lines, want) {
		t.Errorf("got %q, want %q", got.lines, want)
	}
	if refusals := decodeRefusals(body(reply)); !slices.Equal(refusals, []Refusal{{Message: 2, ID: 300, Reason: Sealed}}) {
		t.Errorf("refusals %v", refusals)
	}
	if !isQuick(exampleParcel(maxQuickDestinations-1)) || isQuick(exampleParcel(maxQuickDestinations)) {
		t.Error("a parcel is quick up to maxQuickDestinations")
	}
}

// siblings returns a parcel whose messages differ only in their payloads.
func siblings(key string, payloads ...string) *Parcel {
	p := new(Parcel)
	p.Begin(AtOnce, 0)
	for _, payload := range payloads {
		p.Add(&message.Message{Encoding: message.MQTT, Key: key, Payload: []byte(payload), Origin: 5, Expiry: 1000}, nil, []Destination{{ID: 1}})
	}
	return p
}

func TestSiblingsShareTheirHead(t *testing.T) {
	data := body(siblings("topic", "a", "b").data)
	if want := append(body(siblings("topic", "a").data), flagSibling, 0, 1, 'b'); !bytes.Equal(data, want) {
		t.Errorf("got %x, want %x", data, want)
	}
	var got listing
	r := readerInto(&got)
	r.apply(data)
	r.apply([]byte{kindParcel, 0, 0, flagSibling | flagDestinations, 0, 1, 'c', 1, 1, 0}) // must not get the head of another parcel
	if want := []string{"a from 5 until 900, <nil>, to [{1 0}]", "b from 5 until 900, <nil>, to [{1 0}]"}; !slices.Equal(got.lines, want) {
		t.Errorf("got %q, want %q", got.lines, want)
	}
}

func TestSiblingsCountWithTheirKeys(t *testing.T) {
	key := strings.Repeat("k", maxQuickBytes/2)
	if p := siblings(key, "a", "b", "c"); p.Len() < 3*len(key) || isQuick(body(p.data)) {
		t.Errorf("three keys of %d bytes count as %d bytes; quick: %t", len(key), p.Len(), isQuick(body(p.data)))
	}
}

func examplePassage(permit byte) []byte {
	return (&message.Message{Encoding: message.AMQP091, Payload: []byte("a"), Origin: 5, Expiry: 1000}).AppendForPeer([]byte{kindPassage, 3, 4, permit})
}

func TestPassageIsRefusedByAReply(t *testing.T) {
	var got listing
	r := readerInto(&got)
	if taken, refused := r.apply(examplePassage(1)), r.apply(examplePassage(2)); taken != nil || refused == nil {
		t.Errorf("the replies are %v and %v", taken, refused)
	}
	want := []string{"a from 5 until 900, to {0 4 1} in shard 3", "a from 5 until 900, to {0 4 2} in shard 3"}
	if !slices.Equal(got.lines, want) {
		t.Errorf("got %q, want %q", got.lines, want)
	}
}

func FuzzParcel(f *testing.F) {
	f.Add(exampleParcel(2))
	f.Add(body(siblings("topic", "a", "b").data))
	f.Add([]byte{kindCompletion, 6, 7, 0})
	f.Add([]byte{kindAlarm, 1, 1, '/'})
	f.Add(examplePassage(1))
	f.Add([]byte{kindOutcome, 1, 1})
	f.Fuzz(func(t *testing.T, data []byte) {
		var got listing
		readerInto(&got).apply(data)
		if len(got.lines)+len(got.to)+len(decodeRefusals(data)) > 2*len(data) {
			t.Errorf("%d bytes have %d messages and %d destinations", len(data), len(got.lines), len(got.to))
		}
	})
}
