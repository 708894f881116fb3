package capacity

import (
	"fmt"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/churn"
)

// A queue keeps its elements and little else, and copies each of them a few times at most.
func TestTrimQueueChurn(t *testing.T) {
	churn.Run(t, churn.Options{FIFO: true, Sorted: true, FixedBytes: 256, BytesPerKey: 80}, func(*testing.T) churn.Structure {
		var s []int
		head, removed, copied := 0, 0, 0
		return churn.Structure{
			Value: &s,
			Add:   func(key int) { s = append(s, key) },
			Remove: func(int) {
				removed++
				if s, head = TrimQueue(s, head+1, 16); head == 0 {
					copied += len(s)
				}
			},
			Keys: func() []int { return slices.Clone(s[head:]) },
			Check: func() error {
				if copied > removed {
					return fmt.Errorf("%d removals copied %d elements", removed, copied)
				}
				return nil
			},
		}
	})
}
