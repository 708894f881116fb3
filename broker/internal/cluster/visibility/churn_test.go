package visibility

import (
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

func TestBarrierChurn(t *testing.T) {
	churn.Run(t, churn.Options{FIFO: true, Sorted: true, FixedBytes: 4096, BytesPerKey: 256}, func(t *testing.T) churn.Structure {
		b := new(Barrier[int])
		return churn.Structure{
			Value: b,
			Add:   func(key int) { b.Add(Position{}, key) },
			Remove: func(key int) {
				if b.BeginRead() {
					b.EndRead(1, nil)
				}
				if got, _ := b.Next(nil, 1); got != key {
					t.Fatalf("answer %d passes, want %d", got, key)
				}
			},
			Keys: func() (keys []int) {
				for _, w := range b.waiting {
					keys = append(keys, w.answer)
				}
				return keys
			},
		}
	})
}
