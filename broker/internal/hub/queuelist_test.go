package hub

import (
	"maps"
	"slices"
	"testing"
	"unsafe"

	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

func TestQueueListChurn(t *testing.T) {
	o := churn.Options{Returns: true, FixedBytes: 1024, BytesPerKey: int(unsafe.Sizeof(Queue{})) + 64, Peak: 2000, Replacements: 100_000}
	churn.Run(t, o, func(*testing.T) churn.Structure {
		l, queues := new(queueList), make(map[int]*Queue)
		return churn.Structure{
			Value: l,
			Add: func(key int) {
				queues[key] = new(Queue)
				queues[key].SetSlot(key)
				l.add(queues[key])
			},
			Remove: func(key int) {
				l.remove(queues[key])
				l.remove(queues[key]) // changes nothing
				delete(queues, key)
			},
			Has: func(key int) bool { i, ok := l.places[queues[key]]; return ok && l.all[i].Slot() == key },
			Keys: func() (keys []int) {
				for _, q := range l.all {
					keys = append(keys, q.Slot())
				}
				return keys
			},
		}
	})
}

// An operation lists 100,000 queues and reads each, as metrics and management do.
func BenchmarkQueueListAgainstMap(b *testing.B) {
	var l queueList
	for range 100_000 {
		l.add(new(Queue))
	}
	for name, list := range map[string]func([]*Queue) []*Queue{
		"list": func(dst []*Queue) []*Queue { return append(dst, l.all...) },
		"map":  func(dst []*Queue) []*Queue { return slices.AppendSeq(dst, maps.Keys(l.places)) },
	} {
		b.Run(name, func(b *testing.B) {
			var all []*Queue
			for b.Loop() {
				all = list(all[:0])
				for _, q := range all {
					q.SetSlot(q.Slot() + 1)
				}
			}
		})
	}
}
