package pool

import "testing"

// A small user never gets the memory of a large one, whatever was put back before.
func TestRoomFitsTheRequest(t *testing.T) {
	var p Slices[byte]
	sizes := []int{maxPooled + 1, maxPooled, maxPooled/2 + 1}
	for n := 4100; n > 0; n-- {
		sizes = append(sizes, n)
	}
	for range 2 {
		for _, n := range sizes {
			s := p.Get(n)
			if len(*s) != 0 || cap(*s) < n || cap(*s) > n+n/4 {
				t.Errorf("Get(%d) returns length %d and capacity %d", n, len(*s), cap(*s))
			}
			*s = append(*s, make([]byte, n+n%3)...) // some outgrow their room
			p.Put(s)
		}
	}
}

func TestSlicesAreReused(t *testing.T) {
	const uses = 100
	var p Slices[int]
	allocations := testing.AllocsPerRun(10, func() {
		for range uses {
			p.Put(p.Get(1000))
		}
	})
	if allocations >= uses { // a new slice takes two, and the race detector drops a quarter of the slices
		t.Errorf("%v allocations for %d uses", allocations, uses)
	}
}
