package syncs

import (
	"testing"
	"testing/synctest"
)

func TestKeyLocksServeWaitersInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l KeyLocks
		l.Lock("a")
		const waiters = 3
		holders := make(chan int, waiters)
		for i := range waiters {
			go func() {
				l.Lock("a")
				holders <- i
			}()
			synctest.Wait()
		}
		l.Lock("b")
		l.Unlock("b")
		for want := range waiters {
			if synctest.Wait(); len(holders) > 0 {
				t.Fatal("two goroutines hold the key")
			}
			l.Unlock("a")
			if got := <-holders; got != want {
				t.Errorf("waiter %d got the key before waiter %d", got, want)
			}
		}
		if l.Unlock("a"); len(l.held) > 0 {
			t.Errorf("%d keys remain", len(l.held))
		}
	})
}

func TestFreeKeyLockDoesNotAllocate(t *testing.T) {
	var l KeyLocks
	if n := testing.AllocsPerRun(100, func() { l.Lock("a"); l.Unlock("a") }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestUnlockOfAFreeKeyPanics(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("Unlock returned")
		}
	}()
	new(KeyLocks).Unlock("a")
}
