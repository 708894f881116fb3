package budget

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTransitRefusesNoClient(t *testing.T) {
	b := newBudget()
	b.NewTransit(1).Add(90 * mebibyte)
	if n := fillUser(b, "ann"); n != 80 || b.InTransit() != 90*mebibyte {
		t.Errorf("the user gets %d MiB beside %d bytes in transit", n, b.InTransit())
	}
}

func TestStageHasRoomForSmallDataBesideLargeData(t *testing.T) {
	b := newBudget()
	stage := b.NewStage(10)
	for _, c := range []struct {
		add  int64
		want bool
	}{{9 * mebibyte, true}, {16 * mebibyte, false}, {-16 * mebibyte, true}} {
		stage.For(Large).Add(c.add)
		if got := stage.For(Large).HasRoom(); got != c.want || !stage.For(Large-1).HasRoom() {
			t.Errorf("with %d large bytes, HasRoom is %v for large data and %v for small data", stage.Large.Used(), got, stage.Small.HasRoom())
		}
	}
	b.Open(Backlog, "/").Add(95 * mebibyte)
	if stage.Large.HasRoom() || !stage.Small.HasRoom() {
		t.Error("in a full budget, a stage does not have just its least share")
	}
}

func TestTurnsFollowEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns, ended := newBudget().NewTransit(32), make(chan struct{})
		turn := func(ended <-chan struct{}) func() bool {
			still := waits(func() { turns.AwaitTurn(8*mebibyte, ended) })
			synctest.Wait()
			return still
		}
		first, leaving, second, third := turn(nil), turn(ended), turn(nil), turn(nil)
		close(ended)
		if first() || leaving() || !second() || !third() {
			t.Fatalf("these wait: %v, %v, %v, %v", first(), leaving(), second(), third())
		}
		turns.Add(-8 * mebibyte)
		if second() || !third() {
			t.Fatalf("after the first turn these wait: %v, %v", second(), third())
		}
		turns.Add(-8 * mebibyte)
		if third() || turns.Used() != 8*mebibyte {
			t.Errorf("after the second turn, %d bytes are counted", turns.Used())
		}
	})
}

func TestOnlyLargeLoansWaitForDataInTransit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		transit, writes := b.NewTransit(1), b.Open(Writes, "/")
		transit.Add(95 * mebibyte)
		overdrawn := writes.Borrow(10*mebibyte, nil, nil)
		defer overdrawn.Repay()
		large := waits(func() { writes.Borrow(10*mebibyte, nil, nil).Repay() })
		small := waits(func() { writes.Borrow(smallLoan, nil, nil).Repay() })
		if !large() || small() {
			t.Fatalf("the large loan waits: %v; the small one: %v", large(), small())
		}
		transit.Add(-95 * mebibyte)
		if large() {
			t.Error("the large loan still waits")
		}
	})
}

func TestOriginWaitsForOtherDataOnlyForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		origin := b.NewOrigin(32)
		b.NewTransit(1).Add(80 * mebibyte)
		for range 2 {
			if origin.HasRoom() {
				t.Fatal("the origin does not wait")
			}
			time.Sleep(yieldTimeout) // of the bubble's clock
			if !origin.HasRoom() {
				t.Fatal("the origin waits for ever")
			}
			origin.Add(Large)
			origin.Add(-Large)
		}
	})
}
