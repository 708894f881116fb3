package budget

import (
	"fmt"
	"testing"
)

func TestLanesLeaveRoomForOthers(t *testing.T) {
	const limit, message = 64 << 20, 1 << 20
	b := New(func() int64 { return limit })
	for _, lane := range []Lane{Stalled, Keeping, Moving} {
		a := b.OpenLane(lane, "/")
		if !a.MayDeliver(8 * message) {
			t.Errorf("the empty lane %d refuses a large message", lane)
		}
		for a.MayDeliver(message) {
			a = b.OpenLane(lane, "/")
			a.Add(message)
		}
		if !a.IsCrowded() {
			t.Errorf("the full lane %d is not crowded", lane)
		}
	}
	if b.Used() > limit/2 || len(b.Largest(5)) != 1 || !b.OpenLane(Moving, "other").MayDeliver(message) {
		t.Errorf("the lanes hold %d bytes: %v", b.Used(), b.Largest(5))
	}
}

func TestOneVirtualHostCannotTakeAllPlaces(t *testing.T) {
	const limit = 2000
	var p Places
	for n := range 20 {
		held := 0
		for p.Take(fmt.Sprint(n), limit) {
			held++
		}
		if held == 0 || n == 0 && held != limit || p.taken > limit+limit/reserveFraction {
			t.Errorf("virtual host %d has got %d of %d places", n, held, p.taken)
		}
	}
}
