package sequence

import (
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

func TestSenderChurn(t *testing.T) {
	churn.Run(t, churn.Options{FIFO: true, Sorted: true, FixedBytes: 2048, BytesPerKey: 128}, func(t *testing.T) churn.Structure {
		s := NewSender[int](origin)
		s.Follow(1)
		s.SetLease(5)
		return churn.Structure{
			Value: s,
			Add: func(key int) {
				s.Add(key, 1)
				if h, request, _ := s.Next(0); request != key || h.Number != uint64(key) {
					t.Fatalf("sent %d as %d, want %d", request, h.Number, key)
				}
			},
			Remove: func(key int) {
				done := 0
				s.Receive(Response{1, Watermark{Origin: origin, Last: uint64(key)}}, 0, func(request int, _ []Refusal) { done += request })
				if done != key {
					t.Fatalf("request %d is done, want %d", done, key)
				}
			},
			Keys: func() []int { return slices.Collect(s.All()) },
		}
	})
}
