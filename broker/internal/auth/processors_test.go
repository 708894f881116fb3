package auth

import (
	"net/netip"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestAddressesTakeTurnsAtTheProcessors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Processors
		work := func(address string) {
			peer := netip.MustParseAddr(address)
			if err := p.Enter(t.Context(), peer); err != nil {
				t.Error(err)
			}
			defer p.Leave(peer)
			time.Sleep(time.Millisecond)
		}
		var crowd sync.WaitGroup
		began := time.Now()
		for range 100 * max(1, runtime.GOMAXPROCS(0)-1) {
			crowd.Go(func() { work("192.0.2.1") })
		}
		synctest.Wait()
		if work("192.0.2.2"); time.Since(began) > 2*time.Millisecond {
			t.Errorf("another address has waited for %v", time.Since(began))
		}
		if crowd.Wait(); time.Since(began) != 101*time.Millisecond {
			t.Errorf("the crowd has taken %v", time.Since(began))
		}
	})
}

func TestBegunHandshakesGoBeforeNewOnes(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // which gives one turn
	for name, addressOf := range map[string]func(i byte) netip.Addr{
		"one address":    func(byte) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, 1}) },
		"many addresses": func(i byte) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, i}) },
	} {
		synctest.Test(t, func(t *testing.T) {
			var p Processors
			var crowd sync.WaitGroup
			var order []byte
			for i := range byte(6) {
				enter := p.Enter
				if i == 3 {
					enter = p.Return
				}
				crowd.Go(func() {
					if err := enter(t.Context(), addressOf(i)); err != nil {
						t.Error(err)
					}
					defer p.Leave(addressOf(i))
					order = append(order, i)
					time.Sleep(time.Millisecond)
				})
				synctest.Wait()
			}
			if crowd.Wait(); order[1] != 3 {
				t.Errorf("%s: the order is %v", name, order)
			}
		})
	}
}
