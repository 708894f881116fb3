package ordered_test

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/ordered"
)

func TestNeighboursInAClone(t *testing.T) {
	m, s := ordered.NewMap[int, int](), ordered.NewSet(func(a, b int) bool { return a < b })
	for _, n := range []int{20, 10} {
		m.Set(n, n)
		s.Set(n)
	}
	mapClone, setClone := m.Clone(), s.Clone()
	m.Delete(10)
	s.Delete(10)
	for n, want := range map[int][2]int{9: {0, 10}, 10: {10, 10}, 15: {10, 20}, 21: {20, 0}} {
		for i, find := range []func(int) (int, bool){mapClone.Floor, mapClone.Ceiling, setClone.Floor, setClone.Ceiling} {
			if got, ok := find(n); got != want[i%2] || ok != (got != 0) {
				t.Errorf("method %d of %d: got %d and %t, want %d", i, n, got, ok, want[i%2])
			}
		}
	}
}
