package auth

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"net/netip"
	"sync"
	"time"
)

// throttle counts failed logins by user and address. After as many in a minute as the configuration allows, further
// attempts of that user from there wait before they are checked, each longer than the one before. None is refused for the
// failures of others: a right password is late, at most.
type throttle struct {
	onFailure func(Source) // nil on a single node

	mu       sync.Mutex
	failures map[Source]*failures
}

// A Source is where failures come from: a user at an address, or, with a zero user, the address itself, for which users that failed are
// counted. So a client that tries one name after the other has to wait as well.
type Source struct {
	Address netip.Addr // of IPv4, or the first of the /64 that one host of IPv6 has to itself
	User    uint64     // a hash of the name, which the client chooses; equal on all nodes
}

type failures struct {
	since time.Time
	count int
	// wrong is the proof of the password that failed last, and of is the user, nil for none, that it was compared with. A client with
	// an outdated password sends the same one again and again.
	wrong Proof
	of    *user
	// succeeded is set when a delayed attempt had the right password.
	succeeded bool
}

// maxSources bounds the memory of the throttle. When it is reached, outdated entries go, or everything if those are few:
// counting does not stop an attacker with so many addresses.
const maxSources = 1 << 16

// How long an attempt waits, after each failure from the limit on, and at most. In that time a connection has its own goroutine
// wait, and nothing else.
const (
	delayStep = 100 * time.Millisecond
	maxDelay  = 2 * time.Second
)

func newThrottle() throttle {
	return throttle{failures: make(map[Source]*failures)}
}

// HostOf returns the Source.Address of a peer.
func HostOf(a netip.Addr) netip.Addr {
	a = a.Unmap()
	bits := a.BitLen()
	if a.Is6() {
		bits = 64
	}
	p, _ := a.WithZone("").Prefix(bits) // the zero address has a zero prefix
	return p.Addr()
}

func sourceOf(c Credentials) Source {
	sum := sha256.Sum256([]byte(c.User))
	return Source{HostOf(c.Peer), max(1, binary.LittleEndian.Uint64(sum[:]))}
}

// delay returns how long an attempt has to wait.
func (t *throttle) delay(c Credentials, limit int, now time.Time) time.Duration {
	s := sourceOf(c)
	t.mu.Lock()
	defer t.mu.Unlock()
	over := max(t.recentLocked(s, now).count, t.recentLocked(Source{Address: s.Address}, now).count) - limit
	if over < 0 {
		return 0
	}
	return min(time.Duration(min(over, 1<<10)+1)*delayStep, maxDelay)
}

// suspects reports whether even a cached password has to wait. Without that, a client could guess at full speed by giving up
// each attempt that gets no immediate answer. One success ends it for the minute, so that devices which share a user and an
// address with a failing one are not delayed.
func (t *throttle) suspects(c Credentials, limit int, now time.Time) bool {
	if t.delay(c, limit, now) == 0 {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return !t.recentLocked(sourceOf(c), now).succeeded
}

// succeeded records that a delayed attempt had the right password.
func (t *throttle) succeeded(c Credentials, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.entryLocked(sourceOf(c), now).succeeded = true
}

// await waits as long as an attempt has to, and reports whether it had to. It takes no more than half of the time that ctx leaves, so
// that a right password is still in time.
func (t *throttle) await(ctx context.Context, c Credentials, limit int) (late bool, err error) {
	d := t.delay(c, limit, time.Now())
	if d == 0 {
		return false, nil
	}
	if end, ok := ctx.Deadline(); ok {
		d = min(d, time.Until(end)/2)
	}
	select {
	case <-time.After(d):
		return true, nil
	case <-ctx.Done():
		return true, errBusy(ctx)
	}
}

// isWrong reports whether the password is the one that failed last for the same user, as it is now, from the same address.
func (t *throttle) isWrong(c Credentials, u *user, p Proof, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.recentLocked(sourceOf(c), now)
	return f.count > 0 && f.of == u && f.wrong == p
}

// failed counts a failure. The proof is that of the password, if there was one, and of the user that it was compared with.
func (t *throttle) failed(c Credentials, u *user, p Proof, now time.Time) {
	s := sourceOf(c)
	if t.onFailure != nil {
		t.onFailure(s)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.addLocked(s, 1, now)
	f.wrong, f.of = p, u
}

// recentLocked returns the failures of the last minute; without any, an empty value.
func (t *throttle) recentLocked(s Source, now time.Time) failures {
	if f := t.failures[s]; f != nil && now.Sub(f.since) < time.Minute {
		return *f
	}
	return failures{}
}

// addLocked counts failures of a user at an address, and with the first the user for the address.
func (t *throttle) addLocked(s Source, n int, now time.Time) *failures {
	f := t.entryLocked(s, now)
	if f.count == 0 {
		t.entryLocked(Source{Address: s.Address}, now).count++
	}
	f.count += n
	return f
}

// entryLocked returns the entry of the current minute, and makes it if there is none.
func (t *throttle) entryLocked(s Source, now time.Time) *failures {
	f := t.failures[s]
	if f == nil || now.Sub(f.since) >= time.Minute {
		if f == nil && len(t.failures) >= maxSources {
			t.sweepLocked(now)
		}
		f = &failures{since: now}
		t.failures[s] = f
	}
	return f
}

func (t *throttle) sweepLocked(now time.Time) {
	maps.DeleteFunc(t.failures, func(_ Source, f *failures) bool { return now.Sub(f.since) >= time.Minute })
	if len(t.failures) > maxSources-maxSources/16 { // or the next few failures would each read all entries again
		clear(t.failures)
	}
}
