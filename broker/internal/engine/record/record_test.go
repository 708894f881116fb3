package record

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

const sessionQueue = 1<<63 | 3

// transcript lists the records of an entry, and re-encodes those that can stand alone.
type transcript struct {
	text  bytes.Buffer
	again []byte
}

func (v *transcript) add(rec Record) {
	switch r := rec.(type) {
	case *Enqueue:
		v.enqueue(r)
	case *Settle:
		v.line("settle %d %v", r.Queue, r.Runs)
	case *Receive:
		v.line("receive %d %v", r.Queue, r.Runs)
	case *Reject:
		v.line("reject %d %v", r.Queue, r.Runs)
	case *Dead:
		v.line("dead %d %v %v", r.Queue, r.Reason, r.Runs)
	case *Bury:
		v.line("bury %d %v %v", r.Queue, r.Reason, r.Runs)
	case *Return:
		v.line("return %d %v", r.Queue, r.Items)
		v.again = AppendReturn(v.again, r.Queue, r.Items)
	case *Annotate:
		v.line("annotate %d %v %q", r.Queue, r.Items, r.Annotations)
		var items []queue.Return
		for _, id := range r.Items {
			items = append(items, queue.Return{ID: id, Annotations: r.Annotations})
		}
		v.again = AppendAnnotations(v.again, r.Queue, items)
	case *DeleteQueue:
		v.line("delete queue %d", r.Queue)
		v.again = AppendDeleteQueue(v.again, r.Queue)
	case *Session:
		v.line("session %s %s %d %v", r.VirtualHost, r.State.ClientID, r.State.QueueID, r.State.Subscriptions)
		v.again = Append(v.again, r)
	case *ChangeSession:
		v.line("change %s %s %d %v without %v", r.VirtualHost, r.State.ClientID, r.State.Expiry, r.State.Subscriptions, r.Removed)
		v.again = Append(v.again, r)
	case *EndSession:
		v.line("end %s %s", r.VirtualHost, r.State.ClientID)
		v.again = Append(v.again, r)
	case *Owner:
		v.line("owner %d %s", r.ID, r.Identity)
		v.again = Append(v.again, r)
	case *KeepWill:
		v.line("will %s %d %d %d %d %s", r.VirtualHost, r.Queue, r.Delay, r.Wait, r.Lifetime, r.Message.Key)
		v.again = Append(v.again, r)
	case *ResolveWill:
		v.line("resolve will %s %d %d %d", r.VirtualHost, r.Queue, r.State, r.Due)
		v.again = Append(v.again, r)
	case *Retain:
		v.line("retain %s %s undecided %t", r.VirtualHost, r.Message.Key, r.Undecided)
		v.again = Append(v.again, r)
	case *Delay:
		v.line("delay %s %d %s %q", r.VirtualHost, r.Due, r.Message.Key, r.ExtraKeys)
		v.again = Append(v.again, r)
	case *Due:
		v.line("due %s %v", r.VirtualHost, r.Messages)
		v.again = BeginDue(v.again, r.VirtualHost, len(r.Messages))
		for _, m := range r.Messages {
			v.again = AppendDelayed(v.again, m.Due, m.Ref)
		}
	case *DropVirtualHost:
		v.line("drop %s", r.Name)
		v.again = Append(v.again, r)
	default:
		v.addOther(rec)
	}
}

func (v *transcript) addOther(rec Record) {
	switch r := rec.(type) {
	case *Dedup:
		v.line("dedup %d %d %q %d", r.Producer, r.Packet, r.Tag, r.Shards)
		v.again = Append(v.again, r)
	case *Complete:
		v.line("complete %d %v", r.Producer, r.Messages)
		v.again = Append(v.again, r)
	case *Producer:
		v.line("producer %s %d %d %s", r.VirtualHost, r.ID, r.Expiry, r.Name)
		v.again = Append(v.again, r)
	case *EndProducer:
		v.line("end producer %s %d", r.VirtualHost, r.ID)
		v.again = Append(v.again, r)
	case *Prepare:
		v.line("prepare %x shard %d", r.ID[:2], r.Coordinator)
	case *Prepared:
		v.line("prepared")
	case *Decide:
		v.line("decide %x", r.ID[:2])
	case *Resolve:
		v.line("resolve %x %t", r.ID[:2], r.Commits)
	case *Forget:
		v.line("forget %x", r.ID[:2])
	case *Abort, *FeatureLevel, *DedupShare, *Watermark, *Fence, *InUse, *MaybeDelivered, *Claim, *Release, *SetAside, *GroupState, *Seen, *ForgetSeen:
		v.line("%T %v", r, r)
		v.again = Append(v.again, r)
	default:
		panic(fmt.Sprintf("%T", rec))
	}
}

func (v *transcript) line(format string, args ...any) { fmt.Fprintf(&v.text, format+"\n", args...) }

func (v *transcript) enqueue(r *Enqueue) {
	v.again = BeginEnqueue(v.again, len(r.Items))
	for i := range r.Items {
		it := &r.Items[i].Item
		fmt.Fprintf(&v.text, "enqueue %d %d qos %d", r.Items[i].Queue, it.ID, it.QoS)
		for text, is := range []bool{it.Has(queue.Retained), it.Has(queue.Shared), it.Has(queue.Closes), it.Has(queue.Scheduled), r.Undecided} {
			if is {
				fmt.Fprint(&v.text, " ", []string{"retained", "shared", "closes", "scheduled", "undecided"}[text])
			}
		}
		if it.Expiry != 0 {
			fmt.Fprintf(&v.text, " until %d", it.Expiry)
		}
		if it.Key != 0 {
			fmt.Fprintf(&v.text, " key %x", it.Key)
		}
		v.line(" %q", r.Message.Payload)
		v.again = AppendItem(v.again, r.Items[i].Queue, it, r.Message)
	}
	v.again = r.Message.Append(v.again)
}

// read adds all records of an entry.
func (v *transcript) read(entry []byte) error {
	var in Reader
	if err := in.Reset(entry); err != nil {
		return err
	}
	v.line("at %d", in.Time())
	for in.More() {
		rec, err := in.Next()
		if err != nil {
			return err
		}
		v.add(rec)
	}
	return nil
}

// exampleEnqueue appends an Enqueue for two queues.
func exampleEnqueue(dst []byte, m *message.Message) []byte {
	dst = BeginEnqueue(dst, 2)
	dst = AppendItem(dst, 7, &queue.Item{ID: 3, QoS: 1, Expiry: 1_700_000_005_000, Key: 0xabc, Flags: queue.Closes}, m)
	dst = AppendItem(dst, sessionQueue, &queue.Item{ID: 901, QoS: 2, Flags: queue.Retained | queue.Shared}, m)
	return m.Append(dst)
}

// exampleEnqueue1 appends an Enqueue for two queues as older versions wrote it.
func exampleEnqueue1(dst []byte, m *message.Message) []byte {
	dst = append(dst, kindEnqueue1, 2, 7, 1, 1)
	dst = binary.AppendUvarint(dst, sessionQueue)
	dst = append(binary.AppendUvarint(dst, 900), FlagRetained|FlagShared)
	return m.Append(dst)
}

// exampleWork appends the records of work queues.
func exampleWork(dst []byte, m *message.Message) []byte {
	at := len(dst)
	dst = m.Append(AppendItem(BeginEnqueue(dst, 1), 7, &queue.Item{ID: 12, QoS: 1, Expiry: 1_700_000_009_000, Flags: queue.Scheduled}, m))
	MarkScheduled(dst[at:])
	dst = Append(dst, &SetAside{7, []queue.Aside{{ID: 3, Due: 300}}})
	dst = AppendBury(dst, 7, queue.Expired, []queue.Item{{ID: 13}, {ID: 14}})
	dst = Append(dst, &GroupState{7, queue.GroupState{Name: "a", Data: []byte{1}, At: 9}})
	return Append(Append(dst, &Seen{7, 3, IDHash{1}, 300}), &ForgetSeen{7, 301})
}

func exampleEntry() []byte {
	m := &message.Message{Encoding: message.MQTT, Key: "a/b", QoS: 1, Durable: true, Payload: []byte("hello")}
	e := Begin(nil, 1_700_000_000_000)
	e = exampleEnqueue(exampleEnqueue1(e, m), m)
	e = AppendSettle(e, 7, []queue.Item{{ID: 4}, {ID: 5}, {ID: 6}, {ID: 2}, {ID: 9}})
	e = AppendReceive(e, 7, []queue.Item{{ID: 4}})
	e = Append(e, &Session{"/", SessionState{ClientID: "c", QueueID: 5, Subscriptions: map[string]router.Options{"x/#": {QoS: 1, NoLocal: true}}}})
	e = Append(e, &ChangeSession{Session{"/", SessionState{ClientID: "c", QueueID: 5, Expiry: 9, Subscriptions: map[string]router.Options{"y": {QoS: 2}}}}, []string{"x/#", "z"}})
	e = Append(e, &EndSession{"/", SessionState{ClientID: "c", QueueID: 5}})
	e = m.Append(codec.AppendText(append(e, kindRetain1), "tenant"))
	e = Append(e, &Retain{VirtualHost: "tenant", Message: m})
	id := TransactionID{1, 2, 3}
	e = AppendDelay(e, "tenant", 1_700_000_060_000, []string{"b", "c"}, m)
	e = AppendDelayed(BeginDue(e, "/", 2), 1_700_000_000_000, queue.Ref{Index: 5, At: 9, Share: 8})
	e = AppendDelayed(e, -1, queue.Ref{})
	e = Append(e, &KeepWill{VirtualHost: "/", Queue: 5, Will: Will{Message: m, Delay: 1000, Wait: 2000, Lifetime: 3000}})
	e = Append(e, &ResolveWill{"/", 5, WillScheduled, 1_700_000_001_000})
	e = Append(e, &DropVirtualHost{"left"})
	e = AppendDeleteQueue(e, 9)
	e = AppendDead(e, 7, queue.Expired, []queue.Item{{ID: 10}, {ID: 11}})
	e = AppendPrepare(e, id, 12, 4)
	e = AppendDelayed(BeginDue(e, "/", 1), 1_700_000_000_000, queue.Ref{Index: 5, At: 9, Share: 8})
	e = AppendSettle(e, 7, []queue.Item{{ID: 8}})
	e = exampleEnqueue(e, m)
	e = AppendDelay(e, "/", 1_700_000_090_000, nil, m)
	e = AppendPrepare(e, id, 1, 0)
	e = Append(Append(Append(e, &Decide{id}), &Resolve{id, true}), &Forget{id})
	e = AppendDedup(e, DedupKey{5, MessageID{Packet: 7}}, 0)
	e = Append(e, &Complete{5, []MessageID{{Packet: 7}, {Packet: 8}}})
	e = Append(e, &Producer{"/", 6, 60, "amqp/ann/container/link"})
	e = AppendDedup(e, DedupKey{6, MessageID{Tag: "tag\x00"}}, 2)
	e = Append(e, &Complete{6, []MessageID{{Tag: "a"}, {Tag: "b"}}})
	e = Append(e, &EndProducer{"/", 6})
	e = Append(e, &Owner{5, "user/17/ann"})
	refusals := []sequence.Refusal{{Request: 8, Token: 4, Reason: 1}}
	e = Append(e, &Watermark{sequence.Watermark{Origin: sequence.Origin{Member: 2, Process: 77}, Last: 9, Received: 7, Refusals: refusals}})
	e = Append(e, &Fence{sequence.Fence{Member: 2, Lease: 300}})
	e = Append(Append(e, &InUse{Queue: 7, Used: true}), &InUse{Queue: 8})
	e = Append(Append(e, &Claim{ClaimName{"/", "c"}, Holder{2, 300, 5, 9, true}}), &Release{Claim{ClaimName{"/", "d"}, Holder{2, 300, 6, 0, false}}, 7})
	e = exampleWork(Append(e, &MaybeDelivered{}), m)
	back := []queue.Return{{ID: 3, Count: 2}, {ID: 5, Count: 1, Annotations: []byte("a")}, {ID: 6, Annotations: []byte("a")}, {ID: 7, Annotations: []byte("b\x00")}}
	return AppendAnnotations(AppendReturn(e, 7, back), 7, back)
}

func TestEntry(t *testing.T) {
	var v transcript
	if err := v.read(exampleEntry()); err != nil {
		t.Fatal(err)
	}
	want := `at 1700000000000
enqueue 7 1 qos 1 undecided "hello"
enqueue 9223372036854775811 900 qos 0 retained shared undecided "hello"
enqueue 7 3 qos 1 closes until 1700000005000 key abc "hello"
enqueue 9223372036854775811 901 qos 2 retained shared "hello"
settle 7 [{4 6} {2 2} {9 9}]
receive 7 [{4 4}]
session / c 5 map[x/#:{1 true false 0 0}]
change / c 9 map[y:{2 false false 0 0}] without [x/# z]
end / c
retain tenant a/b undecided true
retain tenant a/b undecided false
delay tenant 1700000060000 a/b ["b" "c"]
due / [{1700000000000 {5 9 8}} {-1 {0 0 0}}]
will / 5 1000 2000 3000 a/b
resolve will / 5 1 1700000001000
drop left
delete queue 9
dead 7 expired [{10 11}]
prepare 0102 shard 12
due / [{1700000000000 {5 9 8}}]
settle 7 [{8 8}]
enqueue 7 3 qos 1 closes until 1700000005000 key abc "hello"
enqueue 9223372036854775811 901 qos 2 retained shared "hello"
delay / 1700000090000 a/b []
prepared
prepare 0102 shard 1
prepared
decide 0102
resolve 0102 true
forget 0102
dedup 5 7 "" 0
complete 5 [{7 } {8 }]
producer / 6 60 amqp/ann/container/link
dedup 6 0 "tag\x00" 2
complete 6 [{0 a} {0 b}]
end producer / 6
owner 5 user/17/ann
*record.Watermark &{{{2 77} 9 7 [{8 4 1}]}}
*record.Fence &{{2 300}}
*record.InUse &{7 true}
*record.InUse &{8 false}
*record.Claim &{{/ c} {2 300 5 9 true}}
*record.Release &{{{/ d} {2 300 6 0 false}} 7}
*record.MaybeDelivered &{}
enqueue 7 12 qos 1 scheduled until 1700000009000 "hello"
*record.SetAside &{7 [{3 300}]}
bury 7 expired [{13 14}]
*record.GroupState &{7 {a [1] 9}}
*record.Seen &{7 3 [1 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0] 300}
*record.ForgetSeen &{7 301}
return 7 [{3 2 []} {5 1 []} {6 0 []} {7 0 []}]
annotate 7 [5 6] "a"
annotate 7 [7] "b\x00"
`
	if v.text.String() != want {
		t.Errorf("the entry contains\n%s\nwant\n%s", v.text.String(), want)
	}
}

// TestKindsKeepTheirNumbers: data directories have them.
func TestKindsKeepTheirNumbers(t *testing.T) {
	for kind, number := range map[byte]byte{
		kindEnqueue1: 1, kindSettle: 2, kindPrepare: 6, kindReturn: 10, kindDedupPacket: 12, kindDelay: 14, kindWill: 16, kindChangeSession: 18, kindProducer: 19,
		kindDedupTag: 21, kindDropVirtualHost: 23, kindAnnotate: 24, kindDeleteQueue: 26, kindEnqueue: 27, kindRetain: 33, kindOwner: 34, kindDead: 37,
		kindDedupShare: 38, kindReject: 39, kindWatermark: 25, kindFence: 29, kindInUse: 30, kindMaybeDelivered: 31, kindClaim: 35, kindRelease: 36,
		kindSchedule: 40,
	} {
		if kind != number {
			t.Errorf("a record that data directories have as %d is %d", number, kind)
		}
	}
}

// TestReadAt reads each record of an entry by its place, as messages are read for their consumers.
func TestReadAt(t *testing.T) {
	entry := exampleEntry()
	var in Reader
	if err := in.Reset(entry); err != nil {
		t.Fatal(err)
	}
	for in.More() {
		at := in.Offset()
		rec, err := in.Next()
		if err != nil {
			t.Fatal(err)
		}
		if in.Offset() == at {
			continue // Prepared has no bytes
		}
		if n, err := Length(entry[at:]); err != nil || uint32(n) != in.Offset()-at {
			t.Errorf("%T is %d bytes long, not %d: %v", rec, in.Offset()-at, n, err)
		}
		alone, err := ReadAt(at, entry[at:])
		if want, got := fmt.Sprintf("%T", rec), fmt.Sprintf("%T", alone); err != nil || got != want {
			t.Errorf("at %d there is %s, not %s: %v", at, want, got, err)
		}
		e, is := rec.(*Enqueue)
		var m message.Message
		if got, err := DecodeEnqueued(entry[at:], &m); got != is || err != nil || is && !bytes.Equal(m.Payload, e.Message.Payload) {
			t.Errorf("%T has the message %q: %v %v", rec, m.Payload, got, err)
		}
	}
}

func FuzzEntry(f *testing.F) {
	whole := exampleEntry()
	f.Add(whole)
	for n := 0; n < len(whole); n += 7 {
		f.Add(whole[:n])
	}
	f.Fuzz(func(t *testing.T, entry []byte) {
		var v, again transcript
		if v.read(entry) != nil {
			return
		}
		if err := again.read(append(Begin(nil, 0), v.again...)); err != nil {
			t.Fatalf("the re-encoded entry cannot be read: %v", err)
		}
		if !bytes.Equal(v.again, again.again) {
			t.Error("the re-encoded entry reads differently")
		}
	})
}
