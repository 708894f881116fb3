package auth

import (
	"context"
	"errors"
	"net/netip"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestFailuresDelay: the attempts of a user at an address where it failed often, and never those of others, and they are heard.
func TestFailuresDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.config.Limits.AuthFailuresPerMin = 3
		for _, name := range []string{"ann", "bob"} {
			w.user(name, name)
			w.permit(name, anything)
		}
		try := func(user, password string, from netip.Addr) (time.Duration, error) {
			began := time.Now()
			_, err := w.login(Credentials{User: user, Password: password, Peer: from, VirtualHost: "/"})
			return time.Since(began), err
		}
		for i := range 30 {
			d, err := try("ann", strconv.Itoa(i), remote)
			if want := min(time.Duration(max(0, i-2))*delayStep, maxDelay); d != want || !errors.Is(err, ErrCredentials) {
				t.Errorf("failure %d took %v, wanted %v: %v", i, d, want, err)
			}
		}
		if d, err := try("bob", "bob", remote); d != 0 || err != nil {
			t.Errorf("another user behind the address waits %v: %v", d, err)
		}
		if d, err := try("ann", "ann", local); d != 0 || err != nil {
			t.Errorf("the user waits %v at another address: %v", d, err)
		}
		w.user("ann", "new")
		if d, err := try("ann", "new", remote); d != maxDelay || err != nil {
			t.Errorf("a right password waits %v: %v", d, err)
		}
		if d, err := try("ann", "new", remote); d != 0 || err != nil {
			t.Errorf("a known password waits %v: %v", d, err)
		}
		for _, mechanism := range scramMechanisms {
			began := time.Now()
			if _, err := w.scram(mechanism, "ann", "new"); err != nil || time.Since(began) != maxDelay {
				t.Errorf("%s waits %v: %v", mechanism, time.Since(began), err)
			}
			if _, err := w.scram(mechanism, "ann", "wrong"); !errors.Is(err, ErrCredentials) {
				t.Errorf("%s: %v", mechanism, err)
			}
		}
		time.Sleep(time.Minute)
		if d, _ := try("ann", "x", remote); d != 0 {
			t.Errorf("a minute later it waits %v", d)
		}
	})
}

// TestGuessOfCachedPasswordWaits: the time of an answer does not tell a client that has only failed which password is right.
func TestGuessOfCachedPasswordWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.config.Limits.AuthFailuresPerMin = 1
		w.user("ann", "right")
		w.permit("ann", anything)
		for i, c := range []struct {
			password string
			from     netip.Addr
			wait     time.Duration
		}{{"right", local, 0}, {"wrong", remote, 0}, {"right", local, 0}, {"right", remote, delayStep}, {"right", remote, 0}} {
			began := time.Now()
			_, err := w.login(Credentials{User: "ann", Password: c.password, Peer: c.from, VirtualHost: "/"})
			if d := time.Since(began); d != c.wait || (err == nil) != (c.password == "right") {
				t.Errorf("attempt %d took %v, want %v: %v", i, d, c.wait, err)
			}
		}
	})
}

// TestManyNamesFromOneAddress: a client that tries names instead of passwords is delayed as well.
func TestManyNamesFromOneAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.config.Limits.AuthFailuresPerMin = 3
		for i := range 4 {
			began := time.Now()
			w.login(Credentials{User: "user" + strconv.Itoa(i), Password: "x", Peer: remote}) //nolint:errcheck // it takes its time
			if d, want := time.Since(began), time.Duration(i/3)*delayStep; d != want {
				t.Errorf("name %d took %v, wanted %v", i, d, want)
			}
		}
	})
}

// TestDelayLeavesTimeForTheAnswer: a right password of a client with little time is in time.
func TestDelayLeavesTimeForTheAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.config.Limits.AuthFailuresPerMin = 1
		w.user("ann", "a")
		for i := range 30 {
			w.login(Credentials{User: "ann", Password: strconv.Itoa(i), Peer: remote}) //nolint:errcheck // they are wrong
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := w.Authenticate(ctx, Credentials{User: "ann", Password: "a", Peer: remote}); err != nil {
			t.Error(err)
		}
		cancel()
		if _, err := w.Authenticate(ctx, Credentials{User: "ann", Password: "b", Peer: remote}); !errors.Is(err, context.Canceled) {
			t.Errorf("a client that is gone is waited for: %v", err)
		}
	})
}

// TestRepeatedWrongPassword: it is verified once, and again when the user has changed, whose password it may be by then.
func TestRepeatedWrongPassword(t *testing.T) {
	w := newWorld(t)
	w.user("ann", "a")
	bad := Credentials{User: "ann", Password: "b", Peer: remote}
	before := w.Verifications()
	for range 5 {
		if _, err := w.login(bad); !errors.Is(err, ErrCredentials) {
			t.Fatal(err)
		}
	}
	if n := w.Verifications() - before; n != 1 {
		t.Errorf("%d verifications, wanted 1", n)
	}
	w.user("ann", "b")
	w.mustLogin(bad)
	w.remove(object.KindUser, "", "ann")
	if _, err := w.login(bad); !errors.Is(err, ErrCredentials) {
		t.Errorf("the user is gone: %v", err)
	}
	w.user("ann", "b")
	w.mustLogin(bad)
}

// TestLateVerificationsTakeTurns: many attempts after many failures take one slot, and others have the rest.
func TestLateVerificationsTakeTurns(t *testing.T) {
	w := newWorld(t)
	w.user("ann", "a")
	w.verifier.late.enter(t.Context(), struct{}{}, 1, nil)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	u, _ := w.find("ann")
	c := Credentials{User: "ann", Password: "a"}
	if _, err := w.verifier.verify(ctx, c, u, true); !errors.Is(err, context.Canceled) {
		t.Errorf("a second late one has a slot: %v", err)
	}
	if ok, err := w.verifier.verify(t.Context(), c, u, false); !ok || err != nil {
		t.Errorf("another one has none: %v", err)
	}
}

func TestThrottleIsBounded(t *testing.T) {
	h := newThrottle()
	at := time.Now()
	c := Credentials{Peer: netip.MustParseAddr("10.0.0.0")}
	for range maxSources + 10 {
		h.failed(c, nil, Proof{}, at)
		c.Peer = c.Peer.Next()
	}
	if n := len(h.failures); n > maxSources {
		t.Errorf("%d sources are kept, more than %d", n, maxSources)
	}
	a, b := netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("2001:db8::ffff:2")
	if HostOf(a) != HostOf(b) || HostOf(a) == HostOf(netip.MustParseAddr("2001:db8:0:1::1")) {
		t.Error("IPv6 addresses do not count by /64")
	}
}
