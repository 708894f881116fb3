package queue

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

func TestPrefetchIsBoundedInBytes(t *testing.T) {
	const size = 100_000
	for anyBytes, want := range map[bool]int{false: 3, true: 10} {
		w := &twin{Queue: New(Options{})}
		w.Sources = &Sources{MaxHeldBytes: func() int64 { return 2*size + 1 }}
		w.consumer = w.AddConsumer(ConsumerOptions{AnyBytes: anyBytes})
		for range 10 {
			w.Enqueue(0, &Item{Message: &message.Message{Owned: true}, Size: size})
		}
		w.step(t)
		if len(w.got) != want {
			t.Errorf("with AnyBytes %t the consumer has %d messages, want %d", anyBytes, len(w.got), want)
		}
		w.consumer.Settle(1, 2, Accept)
		w.step(t)
		if len(w.got) != min(want+2, 10) {
			t.Errorf("with AnyBytes %t the consumer has got %d messages after two settlements", anyBytes, len(w.got))
		}
	}
}
