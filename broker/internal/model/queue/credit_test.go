package queue

import (
	"math"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// credited is a queue with a consumer that counts its credit, and the recorded effects.
type credited struct {
	*Queue
	consumer *Consumer
	got      int
	answers  []Credit
}

func newCredited(o ConsumerOptions) *credited {
	q := &credited{Queue: New(Options{})}
	o.Credited = true
	q.consumer = q.AddConsumer(o)
	return q
}

func (q *credited) publish(n int) {
	for range n {
		q.Enqueue(0, &Item{Message: &message.Message{Owned: true}})
	}
	q.after()
}

func (q *credited) grant(upTo uint32, drain, ask bool) {
	q.consumer.Grant(upTo, drain, ask)
	q.Pump(0)
	q.after()
}

func (q *credited) after() {
	for more := true; more; more = q.DeliverMore(0) {
		q.Effects.Take(func(_ *Consumer, ds []Delivery) { q.got += len(ds) })
	}
	q.ReportCredit(func(_ *Consumer, s Credit) { q.answers = append(q.answers, s) })
}

func (q *credited) expect(t *testing.T, got int, answers ...Credit) {
	t.Helper()
	if q.got != got || len(q.answers) != len(answers) {
		t.Fatalf("%d deliveries, answers %+v; want %d, %+v", q.got, q.answers, got, answers)
	}
	for i, a := range answers {
		if q.answers[i] != a {
			t.Errorf("answer %+v, want %+v", q.answers[i], a)
		}
	}
	q.got, q.answers = 0, nil
}

func TestCreditBoundsDeliveries(t *testing.T) {
	for _, noAck := range []bool{false, true} {
		q := newCredited(ConsumerOptions{NoAck: noAck})
		q.publish(5)
		q.expect(t, 0)
		q.grant(3, false, false)
		q.expect(t, 3)
		q.grant(3, false, true)
		q.expect(t, 0, Credit{Given: 3, Available: 2})
		q.grant(7, false, true)
		q.expect(t, 2, Credit{Given: 5, Left: 2})
		q.grant(4, false, true) // an earlier grant, or credit that is taken back
		q.expect(t, 0, Credit{Given: 5})
		q.publish(1)
		q.expect(t, 0)
	}
}

func TestDrain(t *testing.T) {
	q := newCredited(ConsumerOptions{})
	q.publish(2)
	q.grant(10, true, false)
	q.expect(t, 2, Credit{Given: 10, Drained: 8, Drain: true})
	q.publish(1)
	q.expect(t, 0)
	q.grant(11, true, false)
	q.expect(t, 1, Credit{Given: 11, Drain: true})
}

// TestDrainWaitsForRoom: ready messages are delivered before the rest of the credit is discarded.
func TestDrainWaitsForRoom(t *testing.T) {
	q := newCredited(ConsumerOptions{})
	q.publish(2)
	q.consumer.Pause(true)
	q.grant(5, true, false)
	q.expect(t, 0)
	q.consumer.Pause(false)
	q.Pump(0)
	q.after()
	q.expect(t, 2, Credit{Given: 5, Drained: 3, Drain: true})
}

func TestCreditWraps(t *testing.T) {
	q := newCredited(ConsumerOptions{})
	q.consumer.credit.given = math.MaxUint32 - 1
	q.grant(3, false, false)
	q.publish(9)
	q.expect(t, 5)
}

// TestNotes: a consumer's annotations reach the next consumer, and are removed with the message.
func TestNotes(t *testing.T) {
	q := newCredited(ConsumerOptions{})
	q.publish(2)
	q.grant(10, false, false)
	leave := func(text string) AnnotateFunc {
		return func(old []byte) []byte { return append(old[:len(old):len(old)], text...) }
	}
	take := func() (annotated []string) {
		q.Pump(0)
		q.Effects.Take(func(_ *Consumer, ds []Delivery) {
			for _, d := range ds {
				annotated = append(annotated, string(d.Annotations))
			}
		})
		return annotated
	}
	q.consumer.SettleAnnotated(1, 1, Release, leave("a"))
	if got := take(); len(got) != 1 || got[0] != "a" || q.StateBytes() != AnnotationOverhead+1 {
		t.Errorf("annotations %q, %d bytes", got, q.StateBytes())
	}
	q.consumer.SettleAnnotated(3, 3, Fail, leave("b"))
	if got := take(); len(got) != 1 || got[0] != "ab" {
		t.Errorf("annotations %q", got)
	}
	q.consumer.SettleAnnotated(4, 4, Release, leave(string(make([]byte, MaxAnnotationBytes))))
	if got := take(); len(got) != 1 || got[0] != "ab" {
		t.Errorf("annotations %q", got)
	}
	q.consumer.Settle(0, 9, Accept)
	if q.MemoryBytes() != 0 || q.StateBytes() != 0 {
		t.Errorf("%d bytes, %d annotations are left", q.MemoryBytes(), len(q.Annotations.byID))
	}
}

// TestAnnotationsOfDurableItems: annotations are logged with the requeue, and stay until the log has the settlement.
func TestAnnotationsOfDurableItems(t *testing.T) {
	q := New(Options{})
	c := q.AddConsumer(ConsumerOptions{})
	size := uint32(1)
	for range 3 {
		q.Enqueue(0, &Item{Durable: true, Size: size, Message: &message.Message{Owned: true}})
	}
	text := strings.Repeat("a", 600)
	c.SettleAnnotated(1, 2, Release, func([]byte) []byte { return []byte(text) })
	c.Settle(3, 3, Fail)
	if r := q.Effects.TakeReturned(1000); len(r) != 2 || r[0].ID != 1 || r[0].Count != 0 || string(r[1].Annotations) != text {
		t.Errorf("returned %+v", r)
	}
	if r := q.Effects.TakeReturned(1000); len(r) != 1 || r[0].ID != 3 || r[0].Count != 1 || r[0].Annotations != nil || q.Effects.HasReturned() {
		t.Errorf("returned %+v", r)
	}
	annotated := func() (n int) {
		q.Annotations.Each(func(uint64, []byte) { n++ })
		return n
	}
	q.Pump(0)
	c.Settle(0, 9, Accept)
	if gone, _ := q.Effects.Take(func(*Consumer, []Delivery) {}); len(gone) != 3 || annotated() != 2 {
		t.Errorf("%d are gone, with %d annotations", len(gone), annotated())
	}
	q.Restore(Item{ID: 1, Durable: true, Size: size}) // the log could not be written
	for _, id := range []uint64{2, 3} {
		q.Annotations.Trim(id)
	}
	var annotation []byte
	q.Pump(0)
	q.Effects.Take(func(_ *Consumer, ds []Delivery) { annotation = ds[0].Annotations })
	if string(annotation) != text || annotated() != 1 || q.StateBytes() != int64(AnnotationOverhead+len(text)) {
		t.Errorf("annotations %q, %d annotated items, %d bytes", annotation, annotated(), q.StateBytes())
	}
}

// TestWaits finds items wherever they wait, packed or not.
func TestWaits(t *testing.T) {
	q := New(Options{MaxPriority: 1})
	const count = 5 * pageItems
	for i := range uint64(count) {
		q.Enqueue(0, &Item{Durable: true, Priority: uint8(i % 2), Message: &message.Message{Owned: true}})
	}
	for id := uint64(1); id <= count; id += 3 {
		q.Remove(id, id, func(*Item) {})
	}
	for id := range uint64(count + 2) {
		if want := id > 0 && id <= count && id%3 != 1; q.IsReady(id) != want {
			t.Errorf("item %d: waits %t", id, !want)
		}
	}
}

// TestFailCounts: a failed delivery raises the delivery count, whether or not the queue counts deliveries.
func TestFailCounts(t *testing.T) {
	q := newCredited(ConsumerOptions{})
	q.publish(1)
	q.grant(10, false, false)
	for tag, o := range []Outcome{Requeue, Fail, Release, Fail} {
		q.consumer.Settle(uint64(tag+1), uint64(tag+1), o)
		q.Pump(0)
		var last Delivery
		q.Effects.Take(func(_ *Consumer, ds []Delivery) { last = ds[0] })
		if want := []uint32{0, 1, 1, 2}[tag]; last.Count != want || !last.Returned {
			t.Errorf("after %d the count is %d, want %d", o, last.Count, want)
		}
	}
}

// TestDrainOfAConsumerThatSelects waits with the answer until everything was looked at.
func TestDrainOfAConsumerThatSelects(t *testing.T) {
	q := newCredited(ConsumerOptions{Filter: func(it *Item) (bool, int) { return it.ID%1000 == 0, 0 }})
	q.publish(3 * maxExamined)
	q.grant(10, true, false)
	q.expect(t, 2)
	for q.Examining() {
		q.Examine(0)
		q.after()
	}
	q.expect(t, 4, Credit{Given: 10, Drained: 4, Available: 3*maxExamined - 6, Drain: true})
}

func TestAQuestionForCreditKeepsNoDeadMessages(t *testing.T) {
	e := Effects{rare: &rareEffects{dead: make([]Dead, 1), asking: make([]*Consumer, 1)}}
	e.Take(func(*Consumer, []Delivery) {})
	if e.Release(); cap(e.rare.dead) > 0 || len(e.rare.asking) != 1 {
		t.Errorf("%d dead items and %d questions remain", cap(e.rare.dead), len(e.rare.asking))
	}
}
