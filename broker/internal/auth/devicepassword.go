package auth

import (
	"context"
	"sync"
	"time"
)

// A device may have a password that a person has chosen. Unlike a token it can be guessed, so it has the hash, the throttle and the turns of
// a user's password.

// maxDeviceProofs is how many right passwords of devices a node recognises without their hash.
const maxDeviceProofs = 1 << 17

// deviceProofs are the proofs of right passwords. A new one beyond the limit displaces any other.
type deviceProofs struct {
	mu  sync.Mutex
	set map[Proof]struct{} // guarded by mu
}

func (d *deviceProofs) has(p Proof) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, ok := d.set[p]
	return ok
}

func (d *deviceProofs) add(p Proof) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.set == nil {
		d.set = make(map[Proof]struct{})
	}
	for old := range d.set {
		if len(d.set) < maxDeviceProofs {
			break
		}
		delete(d.set, old)
	}
	d.set[p] = struct{}{}
}

// VerifyDevicePassword returns an error unless the password of the credentials matches a result of Hash. The error is ErrCredentials or ErrBusy.
func (a *Authority) VerifyDevicePassword(ctx context.Context, c Credentials, device, hash string) error {
	c.User = DevicePrefix + device
	v, limit := a.verifier, a.config().Limits.AuthFailuresPerMin
	p := v.proofOf(c.User, hash, c.Password)
	if v.devices.has(p) && !a.throttle.suspects(c, limit, time.Now()) {
		return nil
	}
	late, err := a.throttle.await(ctx, c, limit)
	if err != nil {
		return err
	}
	right := v.devices.has(p)
	if !right && !a.throttle.isWrong(c, nil, p, time.Now()) {
		var compared bool
		v.inTurn(ctx, sourceOf(c), late, nil, func() { compared, right = true, v.devices.has(p) || Verify(hash, c.Password) })
		if !compared {
			return errBusy(ctx)
		}
	}
	if !right {
		a.throttle.failed(c, nil, p, time.Now())
		return refuse(c.User, "the password is wrong")
	}
	if v.devices.add(p); late {
		a.throttle.succeeded(c, time.Now())
	}
	return nil
}

// HashDevicePassword is Hash in a turn, so that many registrations at once take no more processors and memory than many logins.
func (a *Authority) HashDevicePassword(ctx context.Context, password string) (hash string, err error) {
	err = errBusy(ctx)
	a.verifier.inTurn(ctx, Source{}, true, nil, func() { hash, err = Hash(password) })
	return hash, err
}
