package auth

import (
	"context"
	"net/netip"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// workInTurn takes some time at the Processors, for one of 256 addresses.
func workInTurn(t *testing.T, enter func(context.Context, netip.Addr) (*Turn, error), address byte, d time.Duration) {
	turn, err := enter(t.Context(), netip.AddrFrom4([4]byte{192, 0, 2, address}))
	if err != nil {
		t.Error(err)
		return
	}
	defer turn.Leave()
	time.Sleep(d)
}

func TestAddressesTakeTurnsAtTheProcessors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Processors
		var crowd sync.WaitGroup
		began := time.Now()
		for range 100 * max(1, runtime.GOMAXPROCS(0)-1) {
			crowd.Go(func() { workInTurn(t, p.Enter, 1, time.Millisecond) })
		}
		synctest.Wait()
		if workInTurn(t, p.Enter, 2, time.Millisecond); time.Since(began) > 2*time.Millisecond {
			t.Errorf("another address has waited for %v", time.Since(began))
		}
		if crowd.Wait(); time.Since(began) != 101*time.Millisecond {
			t.Errorf("the crowd has taken %v", time.Since(began))
		}
	})
}

func TestBegunHandshakesGoBeforeNewOnes(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))           // which gives one turn
	for addresses, own := range map[byte]byte{1: 0, 10: 10} { // behind a crowd of its own address, and of others
		synctest.Test(t, func(t *testing.T) {
			var p Processors
			var crowd sync.WaitGroup
			began := time.Now()
			for i := range byte(10) {
				crowd.Go(func() { workInTurn(t, p.Enter, i%addresses, time.Millisecond) })
			}
			synctest.Wait()
			if workInTurn(t, p.Return, own, time.Millisecond); time.Since(began) > 2*time.Millisecond {
				t.Errorf("behind %d addresses, the handshake has taken %v", addresses, time.Since(began))
			}
			crowd.Wait()
		})
	}
}

func TestCostlyCertificatesDoNotStopNewHandshakes(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // which gives one turn
	synctest.Test(t, func(t *testing.T) {
		var p Processors
		var crowd sync.WaitGroup
		began := time.Now()
		for address := range byte(100) {
			crowd.Go(func() { workInTurn(t, p.Return, address, time.Second) })
		}
		synctest.Wait()
		if workInTurn(t, p.Enter, 100, 0); time.Since(began) > (1+maxOvertakes)*maxReturnTime {
			t.Errorf("a new handshake has waited for %v", time.Since(began))
		}
		crowd.Wait()
		if synctest.Wait(); len(p.all.byKey)+len(p.addresses.byKey) > 0 {
			t.Error("a place was not given back")
		}
	})
}
