package queue

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// A final consumer gets whole messages, but the queue keeps only those that another member of a shared subscription may need.
func TestFinalConsumer(t *testing.T) {
	q := New(Options{NoDeadLetter: true})
	c := q.AddConsumer(ConsumerOptions{Final: true, Limit: 2})
	buffer := make([]byte, 1)
	publish := func(body byte, shared, wantKept bool) (delivered string) {
		if kept := q.WouldKeep(1, shared); kept != wantKept {
			t.Errorf("WouldKeep is %t for %c", kept, body)
		}
		buffer[0] = body
		q.Enqueue(0, &Item{Message: &message.Message{Payload: buffer}, Size: 1, Flags: flagged(Shared, shared)})
		q.Effects.Take(func(_ *Consumer, ds []Delivery) { delivered = string(ds[0].Message.Payload) })
		buffer[0] = '?'
		return delivered
	}
	if got := publish('a', false, false) + publish('b', true, true) + publish('c', false, true); got != "ab" {
		t.Errorf("delivered %q, want ab", got)
	}

	c.Remove(Release)
	left := ""
	q.Each(func(it *Item) { left += string(it.Message.Payload) })
	if want := int64(2 * (1 + message.Overhead)); left != "bc" || q.Unacked() != 0 || q.MemoryBytes() != want {
		t.Errorf("%q are left with %d bytes, and %d unacknowledged; want bc with %d, and none", left, q.MemoryBytes(), q.Unacked(), want)
	}
}
