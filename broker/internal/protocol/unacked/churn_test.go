package unacked

import (
	"fmt"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

func TestSetChurn(t *testing.T) {
	for name, consumers := range map[string]int{"one consumer": 1, "a run for each delivery": 2} {
		t.Run(name, func(t *testing.T) {
			churn.Run(t, churn.Options{Sorted: true, FixedBytes: 80 << 10, BytesPerKey: 512}, func(t *testing.T) churn.Structure {
				s, to := &Set[consumer]{next: 1}, make([]consumer, consumers)
				var settled []Settled[consumer]
				return churn.Structure{
					Value: s,
					Add:   func(key int) { s.Add(&to[key%consumers], uint64(key/consumers), 0) },
					Remove: func(key int) {
						settled = s.Settle(uint64(key), uint64(key), settled[:0])
						if len(settled) != 1 || settled[0].Consumer != &to[key%consumers] || settled[0].To != uint64(key/consumers) || settled[0].Count != 1 {
							t.Fatalf("delivery %d is settled as %v", key, settled)
						}
					},
					Has: func(key int) bool { return s.Has(uint64(key)) },
					Keys: func() (keys []int) {
						s.Each(0, s.next, func(_ *consumer, id, _ uint64) { keys = append(keys, int(id)) })
						return keys
					},
					Check: func() error {
						if s.Runs() > 2*s.Len()+33 {
							return fmt.Errorf("a range can have %d runs", s.Runs())
						}
						return nil
					},
				}
			})
		})
	}
}

func BenchmarkSetAgainstMap(b *testing.B) {
	const prefetch = 256
	to := new(consumer)
	churn.Benchmark(b, "set", prefetch, churn.Rising, func() churn.Structure {
		s := &Set[consumer]{next: 1}
		var settled []Settled[consumer]
		return churn.Structure{
			Add:    func(key int) { s.Add(to, uint64(key), 0) },
			Remove: func(key int) { settled = s.Settle(uint64(key), uint64(key), settled[:0]) },
			Has:    func(key int) bool { return s.Has(uint64(key)) },
		}
	})
	type delivery struct {
		to    *consumer
		tag   uint64
		since uint32
	}
	churn.Benchmark(b, "map", prefetch, churn.Rising, func() churn.Structure {
		return churn.Map(func(key int) uint64 { return uint64(key) }, func(key int) delivery { return delivery{to, uint64(key), 0} })
	})
}
