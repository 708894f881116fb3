package auth

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// occupy takes every slot for verifications. Free gives one back.
func (w *world) occupy() (free func()) {
	for range w.verifier.width {
		w.verifier.slots.enter(context.Background(), struct{}{}, w.verifier.width, nil)
	}
	return func() { w.verifier.slots.leave(struct{}{}) }
}

func addressNumber(n int) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, byte(n)}) }

func TestAttemptsShareOneVerification(t *testing.T) {
	for _, password := range []string{"right", "wrong"} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.user("ann", "right")
			free := w.occupy()
			var clients sync.WaitGroup
			for i := range 1000 {
				clients.Go(func() {
					if _, err := w.login(Credentials{User: "ann", Password: password, Peer: addressNumber(i % 50)}); (err == nil) != (password == "right") {
						t.Errorf("password %s: %v", password, err)
					}
				})
			}
			synctest.Wait()
			free()
			free()
			clients.Wait()
			if n, v := w.Verifications(), w.verifier; n != 1 || len(v.attempts)+len(v.sources.byKey) > 0 {
				t.Errorf("password %s: %d verifications, want 1; %d attempts and %d gates are left", password, n, len(v.attempts), len(v.sources.byKey))
			}
		})
	}
}

func TestOverloadIsNoFailedLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.user("ann", "a")
		w.occupy()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		c := Credentials{User: "ann", Password: "a", Peer: remote}
		_, direct := w.Authenticate(ctx, c)
		exchange, err := w.Begin(MechanismPlain, func(string) (Credentials, error) { return c, nil })
		if err != nil {
			t.Fatal(err)
		}
		_, _, inSteps := exchange.Step(ctx, []byte("\x00ann\x00a"))
		for _, err := range []error{direct, inSteps} {
			if !errors.Is(err, ErrBusy) || !errors.Is(err, context.DeadlineExceeded) || errcode.CodeOf(err) != errcode.Unavailable {
				t.Errorf("with every slot taken: %v", err)
			}
		}
		if w.Failures() > 0 || len(w.throttle.failures) > 0 {
			t.Errorf("%d failures were counted, and the throttle has %d", w.Failures(), len(w.throttle.failures))
		}
	})
}

// TestRightPasswordPassesWrongOnes: a burst of different wrong passwords delays a right one by a few verifications, wherever it comes from.
func TestRightPasswordPassesWrongOnes(t *testing.T) {
	for name, right := range map[string]Credentials{
		"same user and address": {User: "ann", Password: "ann", Peer: remote},
		"other user":            {User: "bob", Password: "bob", Peer: remote},
		"other address":         {User: "ann", Password: "ann", Peer: local},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.user("ann", "ann")
			w.user("bob", "bob")
			var before uint64
			w.Observe(Observer{OnVerified: func(string) { before = w.Verifications() }})
			free := w.occupy()
			var clients sync.WaitGroup
			for i := range 200 {
				clients.Go(func() { w.login(Credentials{User: "ann", Password: strconv.Itoa(i), Peer: remote}) }) //nolint:errcheck // it is wrong
			}
			synctest.Wait()
			clients.Go(func() {
				if _, err := w.login(right); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
			free()
			clients.Wait()
			if before > 3 {
				t.Errorf("%s: the right password was verification %d", name, before)
			}
		})
	}
}

// TestHashWaitsForMemory leaves one unit to a hash that needs two.
func TestHashWaitsForMemory(t *testing.T) {
	for range maxHashes - 1 {
		hashing.units <- struct{}{}
	}
	var hash sync.WaitGroup
	hash.Go(func() { encoded{memory: costMemory + 1, time: 1, threads: 1}.sum("a", hashBytes) })
	for len(hashing.units) < maxHashes {
		runtime.Gosched()
	}
	if len(hashing.taking) == 0 {
		t.Error("the hash does not wait for its second unit")
	}
	for range maxHashes - 1 {
		<-hashing.units
	}
	hash.Wait()
}

// TestGatesUnderChurn lets waiters give up at random. No gate ever has more inside than its room, and none is left at the end.
func TestGatesUnderChurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const room = 2
		var gs gates[int]
		var inside [3]atomic.Int32
		var clients sync.WaitGroup
		random := rand.New(rand.NewPCG(1, 2))
		for range 500 {
			key, arrival, patience := random.IntN(len(inside)), random.IntN(100), random.IntN(20)
			clients.Go(func() {
				time.Sleep(time.Duration(arrival) * time.Second)
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(patience)*time.Second)
				defer cancel()
				if !gs.enter(ctx, key, room, nil) {
					return
				}
				if n := inside[key].Add(1); n > room {
					t.Errorf("%d are inside", n)
				}
				time.Sleep(2 * time.Second)
				inside[key].Add(-1)
				gs.leave(key)
			})
		}
		clients.Wait()
		if len(gs.byKey) > 0 {
			t.Errorf("%d gates are left", len(gs.byKey))
		}
	})
}
