package queue

import (
	"runtime"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/internal/testkit/heap"
)

// heapOf returns the mean memory that the results of build keep alive.
func heapOf[T any](build func() *T) int64 {
	results := make([]*T, 100)
	before := heap.Live()
	for i := range results {
		results[i] = build()
	}
	after := heap.Live()
	runtime.KeepAlive(results)
	return (after - before) / int64(len(results))
}

func TestIdleQueueKeepsNothingOfItsLargestRound(t *testing.T) {
	got := heapOf(func() *Queue {
		q := New(Options{})
		q.AddConsumer(ConsumerOptions{NoAck: true})
		for range 500 {
			q.Enqueue(0, &Item{Message: &message.Message{Payload: make([]byte, 100)}, Durable: true})
		}
		if gone, _ := q.Effects.Take(func(*Consumer, []Delivery) {}); len(gone) != 500 {
			t.Fatalf("%d items are gone", len(gone))
		}
		q.Effects.Release()
		return q
	})
	if got > 2<<10 {
		t.Errorf("an idle queue with a consumer holds %d bytes", got)
	}
}

func TestIdleConsumerKeepsNoLargeRing(t *testing.T) {
	got := heapOf(func() *Queue {
		q := New(Options{})
		c := q.AddConsumer(ConsumerOptions{})
		for range 1000 {
			q.Enqueue(0, &Item{})
		}
		q.Effects.Take(func(*Consumer, []Delivery) {})
		if c.Settle(1, 999, Accept); c.Unsettled() != 1 {
			t.Fatalf("%d deliveries are unsettled", c.Unsettled())
		}
		return q
	})
	if got > 3<<10 {
		t.Errorf("a consumer with one delivery holds %d bytes", got)
	}
}

func TestPrioritiesCountAsMuchAsTheyHold(t *testing.T) {
	got := heapOf(func() *Queue {
		q := New(Options{MaxPriority: 255})
		for p := range 256 {
			q.Enqueue(0, &Item{Priority: uint8(p)})
		}
		q.Purge(q.NextID(), 256)
		return q
	})
	if counted := PrioritiesSize(255); counted < got*9/10 || counted > 2*got {
		t.Errorf("255 priorities hold %d bytes, and count as %d", got, counted)
	}
}

func TestSettlingKeepsNothingWhenAllIsInTheLog(t *testing.T) {
	got := heapOf(func() *Settling {
		s := new(Settling)
		s.Add(make([]Item, 4000))
		s.Drop(4000)
		return s
	})
	if got > 1<<10 {
		t.Errorf("a queue whose settlements are in the log holds %d bytes for them", got)
	}
}

func TestQueueKeepsNothingOfConsumersThatHaveLeft(t *testing.T) {
	got := heapOf(func() *Queue {
		q := New(Options{})
		var all []*Consumer
		for range 1000 {
			all = append(all, q.AddConsumer(ConsumerOptions{NoAck: true}))
		}
		for range all {
			q.Enqueue(0, &Item{})
		}
		q.Effects.Take(func(*Consumer, []Delivery) {})
		q.Effects.Release()
		for _, c := range all {
			c.Remove(Requeue)
		}
		return q
	})
	if got > 2<<10 {
		t.Errorf("a queue without consumers holds %d bytes", got)
	}
}
