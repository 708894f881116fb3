package wire

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"reflect"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/internal/testkit/heap"
)

const testLimit = 16 << 20

// A filler gives every exported field of a value another content that is not zero.
type filler struct{ n uint64 }

func (f *filler) fill(v reflect.Value) {
	f.n++
	switch p := v.Addr().Interface().(type) {
	case **slot.Layout:
		*p, _ = slot.Initial(2).Grow(3, f.n) // these numbers are valid
	case *raftpb.MessageType:
		*p = raftpb.MsgApp
	case *raftpb.EntryType:
		*p = raftpb.EntryConfChangeV2
	case *[]*raftpb.Message: // Responses
	default:
		f.fillKind(v)
	}
}

// localFields concern only the memory of one node.
var localFields = []string{"Message.Memory", "Message.Cold", "Message.admitted"}

func (f *filler) fillKind(v reflect.Value) {
	switch k := v.Kind(); {
	case v.CanUint():
		v.SetUint(math.MaxUint64 - f.n)
	case v.CanInt():
		v.SetInt(-int64(f.n))
	case k == reflect.Bool:
		v.SetBool(true)
	case k == reflect.String:
		v.SetString(fmt.Sprint("text ", f.n))
	case k == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.fill(v.Elem())
	case k == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		f.fill(v.Index(0))
		f.fill(v.Index(1))
	case k == reflect.Struct:
		for i := range v.NumField() {
			if slices.Contains(localFields, v.Type().Name()+"."+v.Type().Field(i).Name) {
				continue
			}
			if v.Field(i).CanSet() {
				f.fill(v.Field(i))
			} else if v.Type().PkgPath() != reflect.TypeFor[raftpb.Entry]().PkgPath() {
				panic(fmt.Sprintf("%v has a field that cannot be encoded", v.Type()))
			}
		}
	default:
		panic(fmt.Sprintf("cannot fill a %v", v.Type()))
	}
}

func filled[T any]() (v T) {
	new(filler).fill(reflect.ValueOf(&v).Elem())
	return v
}

// keepPointer clears the pointers of a struct but that of one field, and reports whether that field is a pointer.
func keepPointer(p any, field int) bool {
	v := reflect.ValueOf(p).Elem()
	for i := range v.NumField() {
		if i != field && v.Field(i).Kind() == reflect.Pointer {
			v.Field(i).SetZero()
		}
	}
	return field >= 0 && v.Field(field).Kind() == reflect.Pointer && !v.Field(field).IsNil()
}

// samples returns a message with all fields for each pointer of replication.Message and raftgroup.Message.
func samples() (all []replication.Message) {
	for i := range reflect.TypeFor[replication.Message]().NumField() {
		if m := filled[replication.Message](); keepPointer(&m, i) {
			m.Group = raftgroup.Message{}
			if p := m.PeerMessage; p != nil {
				p.Pooled = false // it concerns only the sender
			}
			all = append(all, m)
		}
	}
	for i := range reflect.TypeFor[raftgroup.Message]().NumField() {
		m := filled[replication.Message]()
		m.Group.Raft.Vote = nil
		if keepPointer(&m, -1); keepPointer(&m.Group, i) {
			all = append(all, m)
		}
	}
	return all
}

// frames returns the frames of messages, with at most limit bytes in each.
func frames(t testing.TB, limit int, messages ...replication.Message) (all [][]byte) {
	for _, m := range messages {
		e := NewEncoder(ClassOf(&m), testLimit)
		err := e.Begin(&m)
		for err == nil && e.Busy() {
			var b bytes.Buffer
			_, err = e.WriteFrame(&b, limit)
			all = append(all, b.Bytes())
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

func decodeAll(stream ...[]byte) (all []replication.Message, err error) {
	for d := NewDecoder(bytes.NewReader(slices.Concat(stream...)), testLimit); ; {
		m, err := d.Next()
		if err != nil {
			return all, err
		}
		if p := m.PeerMessage; p != nil && p.IsBorrowed() {
			p.Data = bytes.Clone(p.Data)
		}
		all = append(all, m)
	}
}

func expect(t *testing.T, stream [][]byte, want ...replication.Message) {
	t.Helper()
	if got, err := decodeAll(stream...); !errors.Is(err, io.EOF) || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %+v and %v, want %+v", got, err, want)
	}
}

// TestEveryFieldIsEncoded fails when a struct of a message gets a field that the coder lacks.
func TestEveryFieldIsEncoded(t *testing.T) {
	for _, limit := range []int{1, 7, maxFrame} {
		for _, m := range samples() {
			expect(t, frames(t, limit, m), m)
		}
		expect(t, frames(t, limit, samples()...), samples()...) // no message aliases the decoder's memory
	}
	want := filled[Hello]()
	if got, err := ReadHello(bytes.NewReader(want.Append(nil))); err != nil || got != want {
		t.Errorf("decoded %+v and %v, want %+v", got, err, want)
	}
}

func peerMessage(s replication.Service, data []byte) replication.Message {
	return replication.Message{Process: 1, To: 2, PeerMessage: &replication.PeerMessage{Service: s, From: 3, Data: data}}
}

func raftMessage(t raftpb.MessageType) replication.Message {
	return replication.Message{Group: raftgroup.Message{Raft: &raftpb.Message{Type: &t}}}
}

// TestExample has the example of docs/development/formats/peer.md.
func TestExample(t *testing.T) {
	const want = "00 00 02 01 02 00 00 00 00 68 69 00 00 05 02 02 00 00 00 00 03 01 02 03 03"
	if got := fmt.Sprintf("% x", slices.Concat(frames(t, maxFrame, peerMessage(replication.Requests, []byte("hi")))...)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestClassesInterleave(t *testing.T) {
	large, small := peerMessage(replication.Events, bytes.Repeat([]byte("large"), 1<<20)), peerMessage(replication.Leases, []byte("small"))
	expect(t, slices.Insert(frames(t, math.MaxInt, large), 3, frames(t, 2, small)...), small, large)
}

func TestOnlyBorrowedDataIsReused(t *testing.T) {
	var stream [][]byte
	var sent []replication.Message
	for i, service := range slices.Repeat([]replication.Service{replication.Changes, replication.Events, replication.Calls}, 5) {
		m := peerMessage(service, bytes.Repeat([]byte{byte(i)}, 2*minPooled))
		stream, sent = append(stream, frames(t, minPooled/2, m)...), append(sent, m)
	}
	expect(t, stream, sent...)
}

func TestClassOf(t *testing.T) {
	for class, messages := range map[Class][]replication.Message{
		Control: {
			{Heartbeat: new(replication.Heartbeat)}, {Refusal: new(replication.Refusal)}, peerMessage(replication.Leases, nil),
			raftMessage(raftpb.MsgVote), raftMessage(raftpb.MsgHeartbeat), raftMessage(raftpb.MsgAppResp), {Group: raftgroup.Message{Cursor: new(raftgroup.Cursor)}},
		},
		Log: {
			raftMessage(raftpb.MsgApp), raftMessage(raftpb.MsgSnap),
			{Group: raftgroup.Message{Chunk: new(raftgroup.Chunk)}}, {Group: raftgroup.Message{Repair: new(raftgroup.Repair)}},
		},
		PeerMessages: {peerMessage(replication.Calls, nil), peerMessage(replication.Requests, nil), peerMessage(replication.Events, nil)},
		Direct:       {peerMessage(replication.Direct, nil)},
	} {
		for _, m := range messages {
			if got := ClassOf(&m); got != class {
				t.Errorf("%+v has class %d, want %d", m, got, class)
			}
		}
	}
}

func frame(h header, data ...byte) []byte {
	h.length = len(data)
	return append(h.append(nil), data...)
}

func TestUnknownThingsAreSkipped(t *testing.T) {
	m := peerMessage(replication.Leases, []byte("x"))
	body := frame(header{kind: frameBody}, 'x')
	stream := [][]byte{
		AppendPing(nil), frame(header{kind: 99}, 1, 2, 3), frame(header{kind: frameHead, class: 99}, 1),
		body, frame(header{kind: frameHead}, 99, 1, 2), // a kind of message
		body, body, frame(header{kind: frameHead}, 3, 1, 2, 1, 3, 77, 77), // further fields and a further body
	}
	for _, local := range []raftpb.MessageType{raftpb.MsgHup, raftpb.MsgProp, raftpb.MsgStorageAppendResp, raftpb.MsgForgetLeader, 99, -1} {
		stream = append(stream, frames(t, maxFrame, raftMessage(local))...)
	}
	expect(t, stream, m)
}

// The report of cd1b7cc ends before Stuck.
func TestReportOfAnOlderVersion(t *testing.T) {
	older := coder{Codec: codec.Reading([]byte{2, 7, 3, 0, 0, 1}, ErrMalformed)}
	var got membership.Report
	older.report(&got)
	if want := (membership.Report{Member: 2, Revision: 7, Supports: 3, Unfit: true}); older.Err() != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %+v, failed %v", got, older.Err())
	}
}

func TestOptionalFlagsOfAReport(t *testing.T) {
	for flags, want := range map[string]membership.Report{
		"\x01": {Stuck: true}, "\x00\x01\x00": {Unleased: true}, "\x00\x00\x01": {OnlySkewed: true},
	} {
		const required = 6 // fields
		c := coder{Codec: codec.Reading(append(make([]byte, required), flags...), ErrMalformed)}
		var got membership.Report
		if c.report(&got); c.Err() != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: decoded %+v, failed %v", flags, got, c.Err())
		}
	}
}

func TestMalformedInput(t *testing.T) {
	badEntry := raftMessage(raftpb.MsgApp)
	badEntry.Group.Raft.Entries = []*raftpb.Entry{{Type: raftpb.EntryType(3).Enum()}}
	heartbeat := func(h replication.Heartbeat) [][]byte { return frames(t, maxFrame, replication.Message{Heartbeat: &h}) }
	for name, stream := range map[string][][]byte{
		"long frame":      {header{length: maxFrame + 1, kind: 99}.append(nil)},
		"long head":       {frame(header{kind: frameHead, rest: maxHead}, 1)},
		"long body":       {frame(header{kind: frameBody, rest: math.MaxUint32}, 1)},
		"long bodies":     {frame(header{kind: frameBody}, 1), frame(header{kind: frameBody, rest: testLimit})},
		"many bodies":     {bytes.Repeat(frame(header{kind: frameBody}), maxBodies+1)},
		"other rest":      {frame(header{kind: frameBody, rest: 2}, 1), frame(header{kind: frameBody}, 1)},
		"other type":      {frame(header{kind: frameBody, rest: 1}, 1), frame(header{kind: frameHead}, 1)},
		"empty head":      {frame(header{kind: frameHead})},
		"missing body":    {frame(header{kind: frameHead}, 3, 1, 2, 1, 3)},
		"large service":   {frame(header{kind: frameBody}), frame(header{kind: frameHead}, 3, 1, 2, 0x81, 2, 3)},
		"type of entry":   frames(t, maxFrame, badEntry),
		"many marks":      heartbeat(replication.Heartbeat{DurablePositions: make([]replication.DurablePosition, maxMembers+1)}),
		"many replicas":   heartbeat(replication.Heartbeat{Report: &membership.Report{Replicas: make([]membership.Replica, maxGroups+1)}}),
		"address is long": heartbeat(replication.Heartbeat{Address: string(make([]byte, maxText+1))}),
	} {
		if _, err := decodeAll(stream...); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestMemoryGrowsAsBytesArrive(t *testing.T) {
	d := NewDecoder(bytes.NewReader(frame(header{kind: frameBody, rest: 1 << 30}, 1)), MaxMessage(1<<30))
	var err error
	n := heap.Allocated(func() { _, err = d.Next() })
	if !errors.Is(err, io.EOF) || n > 2*maxAhead {
		t.Errorf("%d bytes were allocated before %v", n, err)
	}
}

func FuzzDecoder(f *testing.F) {
	for _, m := range samples() {
		f.Add(slices.Concat(frames(f, 40, m)...))
	}
	f.Fuzz(func(t *testing.T, stream []byte) {
		messages, _ := decodeAll(stream) // it always ends with an error
		expect(t, frames(t, maxFrame, messages...), messages...)
	})
}

func FuzzHead(f *testing.F) {
	for _, m := range samples() {
		var c coder
		c.encode(&m)
		f.Add(c.Out, uint8(len(c.bodies)))
	}
	f.Fuzz(func(t *testing.T, head []byte, bodies uint8) {
		if m, known, _ := new(coder).decode(head, make([][]byte, bodies)); known {
			expect(t, frames(t, maxFrame, m), m)
		}
	})
}

func FuzzHello(f *testing.F) {
	f.Add(filled[Hello]().Append(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		h, err := ReadHello(bytes.NewReader(data))
		if err != nil {
			return
		}
		if again, err := ReadHello(bytes.NewReader(h.Append(nil))); err != nil || again != h {
			t.Errorf("decoded %+v and %v, want %+v", again, err, h)
		}
	})
}
