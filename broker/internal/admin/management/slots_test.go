package management

import (
	"testing"
	"time"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

// Queues come and go between passes, and each finds its own track by its slot.
func TestQueueTracksChurn(t *testing.T) {
	o := churn.Options{FixedBytes: 8192, BytesPerKey: int(unsafe.Sizeof(hub.Queue{}) + 4*unsafe.Sizeof(queueTrack{})), Peak: 400, Replacements: 10_000}
	churn.Run(t, o, func(t *testing.T) churn.Structure {
		all, queues := &tracks{pass: 1}, make(map[int]*hub.Queue)
		return churn.Structure{
			Value: all,
			Add: func(key int) {
				var m hub.QueueMetrics
				queues[key], m.Published, m.Ready = new(hub.Queue), uint64(key), 1
				all.addQueueLocked(&sweep{elapsed: time.Second, complete: true}, queues[key], &m)
			},
			Remove: func(key int) {
				all.findLocked(queues[key]).pass--
				if all.dropQueuesLocked(); all.findLocked(queues[key]) != nil {
					t.Fatalf("queue %d finds a track", key)
				}
				delete(queues, key)
			},
			Has: func(key int) bool {
				if queues[key] == nil {
					return false
				}
				k := all.findLocked(queues[key])
				return k != nil && k.published == uint64(key)
			},
			Keys: func() (keys []int) {
				for _, k := range all.queues {
					keys = append(keys, int(k.published))
				}
				return keys
			},
		}
	})
}
