package budget

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// partialUsers returns connections of one user whose partial messages of 10 MiB fill its share.
func partialUsers(b *Budget) (all []*Account) {
	for {
		a := b.Open(Connections, "ann")
		if !a.TryTakePartial(10 * mebibyte) {
			a.Close()
			return all
		}
		all = append(all, a)
	}
}

func TestPartialMessagesDoNotWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		all := partialUsers(b)
		full, finish := b.Used(), make(chan struct{})
		var served []func() bool
		for _, a := range all {
			served = append(served, waits(func() {
				if err := a.AwaitPartial(10*mebibyte, "a test", nil); err != nil {
					t.Error(err)
				}
				<-finish
				a.ReleasePartial(20 * mebibyte)
			}))
		}
		synctest.Wait()
		if more := b.partials.bytes.Load() - full; more != 10*mebibyte || b.Used() != full {
			t.Errorf("%d bytes are overdrawn, and %d of them are charged", more, b.Used()-full)
		}
		close(finish)
		for i, still := range served {
			if still() {
				t.Errorf("connection %d still waits", i)
			}
		}
		if b.Used() != 0 || b.partials.bytes.Load() != 0 || b.partials.overdrawn.Load() != nil {
			t.Errorf("%d bytes are left", b.Used())
		}
	})
}

func TestStallsOnlyWhileOthersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		all := partialUsers(b)
		stalls := func(a *Account, bytesPerSecond uint64) (stalled bool) {
			for second := range uint64(2 * StallSeconds) {
				stalled = a.Stalls(second*bytesPerSecond) || stalled
			}
			return stalled
		}
		if stalls(all[0], 0) {
			t.Error("a connection stalls although none waits")
		}
		overdrawn := b.Open(Connections, "ann")
		if err := overdrawn.AwaitPartial(10*mebibyte, "a test", nil); err != nil {
			t.Fatal(err)
		}
		var err error
		still := waits(func() { err = b.Open(Connections, "ann").AwaitPartial(10*mebibyte, "a test", nil) })
		if !still() || !stalls(overdrawn, 100) || stalls(all[1], 100<<10) {
			t.Error("only the trickling connection should stall")
		}
		overdrawn.Close()
		if still() || err != nil {
			t.Errorf("after the end of the stalled connection: %v", err)
		}
	})
}

func TestPartialMessagesLeaveRoomForDeliveries(t *testing.T) {
	b := newBudget()
	partialUsers(b)
	if !b.Open(Connections, "ann").MayDeliver(20 * mebibyte) {
		t.Errorf("partial messages of %d bytes leave no room for a delivery", b.Used())
	}
}

func TestNewestAndOldestWaitTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		partialUsers(b)
		holder := b.Open(Connections, "ann")
		if err := holder.AwaitPartial(10*mebibyte, "a test", nil); err != nil {
			t.Fatal(err)
		}
		var order []int
		served := make(chan *Account)
		for i := range 5 {
			go func() {
				a := b.Open(Connections, "ann")
				if err := a.AwaitPartial(10*mebibyte, "a test", nil); err != nil {
					t.Error(err)
				}
				order = append(order, i)
				served <- a
			}()
			synctest.Wait()
		}
		for range 5 {
			holder.Close()
			holder = <-served
		}
		if !slices.Equal(order, []int{4, 0, 3, 1, 2}) {
			t.Errorf("the order is %v", order)
		}
	})
}

func TestMessageThatIsTooLargeForTheRestIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		kind       Kind
		held       int64
		shrinks    int64 // in each roomTimeout
		wantsError bool
	}{
		"retained messages":  {Retained, 70 * mebibyte, 0, true},
		"an idle queue":      {Transient, 40 * mebibyte, 0, true},
		"a shrinking queue":  {Transient, 45 * mebibyte, mebibyte, false},
		"a full budget":      {Transient, 80 * mebibyte, 0, false},
		"writes to the disk": {Writes, 40 * mebibyte, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBudget()
			other := b.Open(c.kind, "host")
			other.Add(c.held)
			result := make(chan error)
			go func() { result <- b.Open(Connections, "ann").AwaitPartial(32*mebibyte, "a message", nil) }()
			for range 5 {
				time.Sleep(roomTimeout / 2) // of the bubble's clock
				other.Add(-c.shrinks)
				time.Sleep(roomTimeout / 2)
			}
			other.Close()
			if err := <-result; errors.Is(err, ErrExhausted) != c.wantsError {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func TestPassingMessagesRefuseNothingSmallThatStays(t *testing.T) {
	b := newBudget()
	delayed := b.Open(Backlog, "/")
	b.Open(Writes, "/").Add(100 * mebibyte)
	if small, large := delayed.CheckStored(100, "a test"), delayed.CheckStored(mebibyte, "a test"); small != nil || large == nil {
		t.Errorf("beside writes, 100 bytes get %v, and a mebibyte gets %v", small, large)
	}
	delayed.Add(90 * mebibyte)
	if delayed.CheckStored(100, "a test") == nil {
		t.Error("a full share takes more")
	}
}
