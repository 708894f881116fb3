package auth

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/rate"
)

// The authorities of a cluster share failed logins, verified passwords, the use of rates, and a secret. Package quota carries them.

// An Observer learns what the other nodes should know. Its functions must not block.
type Observer struct {
	OnFailure  func(Source)      // a login has failed
	OnVerified func(user string) // a user has a new Proof
}

// Observe sets the observer. It is called before the first login.
func (a *Authority) Observe(o Observer) {
	a.throttle.onFailure, a.verifier.onVerified = o.OnFailure, o.OnVerified
}

// AddFailures counts logins that have failed on another node.
func (a *Authority) AddFailures(s Source, n int) {
	a.throttle.mu.Lock()
	defer a.throttle.mu.Unlock()
	a.throttle.addLocked(s, n, time.Now())
}

// Verified returns the users that have a Proof.
func (a *Authority) Verified() (users []string) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	for name, u := range a.users {
		if u.verified.Load() != nil {
			users = append(users, name)
		}
	}
	return users
}

// Proof returns the proof of a user's current password; nil if it has not been verified.
func (a *Authority) Proof(user string) *Proof {
	if u, _ := a.find(user); u != nil {
		return u.verified.Load()
	}
	return nil
}

// AddProof takes the Proof of another node with the same Secret.
func (a *Authority) AddProof(user string, p Proof) {
	if u, _ := a.find(user); u != nil && u.hash != "" {
		u.verified.Store(&p)
	}
}

// Limiter returns the UserLimiter of the peers with an Account.
func (a *Authority) Limiter(account string) *rate.Limiter {
	if account == "" {
		return a.anonymousRate
	}
	limiter, _ := a.limiterOf(a.principalBehind(account))
	return limiter
}

// A Secret is the key of proofs, and of the SCRAM salts of unknown users. Each process makes one, and the nodes of a cluster use the
// oldest that they know. It is never written to disk.
type Secret struct {
	Made uint64 // milliseconds since 1970
	Key  [32]byte
}

func newSecret() *Secret {
	s := &Secret{Made: uint64(time.Now().UnixMilli())}
	rand.Read(s.Key[:])
	return s
}

func (s *Secret) precedes(other *Secret) bool {
	return cmp.Or(cmp.Compare(s.Made, other.Made), bytes.Compare(s.Key[:], other.Key[:])) < 0
}

// Secret returns the secret in use.
func (a *Authority) Secret() Secret { return *a.secret.Load() }

// AdoptSecret uses the secret of another node from now on, if it is the older one.
func (a *Authority) AdoptSecret(s Secret) {
	for own := a.secret.Load(); s.precedes(own) && !a.secret.CompareAndSwap(own, &s); own = a.secret.Load() {
	}
}
