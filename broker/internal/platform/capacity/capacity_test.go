package capacity

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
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

// A map that empties keeps its keys, is replaced whenever three quarters of them are gone, and stays once it is small.
func TestTrimMap(t *testing.T) {
	const size, keep = 4000, 100
	m, peak := make(map[int]int), 0
	for key := range size {
		m[key] = -key
	}
	var replacedAt []int
	for key := range size - 1 {
		delete(m, key)
		before := m
		m = TrimMap(m, &peak, 1, keep)
		if m[size-1] != 1-size || len(m) != len(before) {
			t.Fatalf("%d of %d keys are left", len(m), len(before))
		}
		if reflect.ValueOf(m).Pointer() != reflect.ValueOf(before).Pointer() {
			replacedAt = append(replacedAt, len(m))
		}
	}
	if want := []int{999, 248, 61}; !slices.Equal(replacedAt, want) {
		t.Errorf("the map was replaced at the lengths %v, want %v", replacedAt, want)
	}
}
