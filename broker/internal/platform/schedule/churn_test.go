package schedule

import (
	"fmt"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

func TestScheduleChurn(t *testing.T) {
	for name, due := range map[string]func(key int) int64{
		"in order":  func(key int) int64 { return int64(key) },
		"scattered": func(key int) int64 { return int64(key * 7919 % 10007) },
		"one time":  func(int) int64 { return 1 },
	} {
		t.Run(name, func(t *testing.T) {
			o := churn.Options{Returns: true, FixedBytes: 4096, BytesPerKey: 256, Peak: 5000, Replacements: 200_000}
			churn.Run(t, o, func(t *testing.T) churn.Structure {
				s := new(Schedule[int])
				return churn.Structure{
					Value: s,
					Add:   func(key int) { s.Add(due(key), key) },
					Remove: func(key int) {
						if _, ok := s.Next(); !ok || s.heap[0].Value != key {
							s.Remove(due(key), key)
						} else if e, ok := s.Take(due(key)); !ok || e.Value != key {
							t.Fatalf("took %v, want %d", e, key)
						}
					},
					Has: func(key int) bool { return s.Has(due(key), key) },
					Keys: func() (keys []int) {
						s.Each(func(key int) { keys = append(keys, key) })
						s.DropIndex()
						return keys
					},
					Check: func() error {
						for i := range s.heap {
							if s.heap[i].before(&s.heap[max(i-1, 0)/2]) {
								return fmt.Errorf("entry %d is before its parent", i)
							}
						}
						if len(s.heap) > 2*s.Len()+1 {
							return fmt.Errorf("a heap of %d has %d values", len(s.heap), s.Len())
						}
						return nil
					},
				}
			})
		})
	}
}

func BenchmarkAddAndTake(b *testing.B) {
	churn.Benchmark(b, "schedule", 100_000, churn.Rising, func() churn.Structure {
		var s Schedule[int]
		return churn.Structure{
			Add:    func(key int) { s.Add(int64(key+key*7919%10007), key) },
			Remove: func(int) { s.Take(1 << 60) },
		}
	})
}
