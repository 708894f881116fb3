package auth

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A Proof stands for a user's password that was verified against a hash: a MAC of all three under the Secret. It fits no other hash, so
// one that arrives after a change of the password admits no client.
type Proof [sha256.Size]byte

// verifier verifies passwords against hashes, a few at a time, and recognizes passwords that it verified before.
//
// Attempts with the same password share one verification. Each waits for a turn of its own, and the first that gets one verifies for all:
// otherwise an attempt from a congested address would hold the others back. An attempt passes up to four gates: of its user at its
// address, of its address, of the late attempts, and of all. Each gate lets only a few wait at the next, so one user or address with
// many attempts delays the others by a few verifications.
type verifier struct {
	secret     *atomic.Pointer[Secret] // of the authority
	onVerified func(user string)       // nil on a single node

	decoy string        // a hash of no password, for users who do not exist
	done  atomic.Uint64 // verifications

	devices deviceProofs

	width       int // of the gates of an address and of all
	sources     gates[Source]
	late, slots gates[struct{}]
	processors  Processors

	mu       sync.Mutex
	attempts map[attemptKey]*verification // guarded by mu
}

// An attemptKey is equal for attempts that have the same result.
type attemptKey struct {
	user  *user // nil for a name that is none
	proof Proof // of the name and the password
}

// A verification is shared by the attempts that wait for it.
type verification struct {
	waiting int // guarded by verifier.mu
	begun   atomic.Bool
	done    chan struct{}
	right   bool // set before done is closed
}

func newVerifier(secret *atomic.Pointer[Secret]) *verifier {
	v := &verifier{secret: secret, width: max(2, min(runtime.GOMAXPROCS(0), maxHashes)), attempts: make(map[attemptKey]*verification)}
	random := make([]byte, saltBytes+hashBytes)
	rand.Read(random)
	v.decoy = encoded{costMemory, costTime, costThreads, random[:saltBytes], random[saltBytes:]}.String()
	return v
}

func (v *verifier) proofOf(user, hash, password string) Proof {
	m := hmac.New(sha256.New, v.secret.Load().Key[:])
	fmt.Fprintf(m, "proof %d:%s%d:%s%s", len(user), user, len(hash), hash, password)
	return Proof(m.Sum(nil))
}

// known reports whether the password is one that was right last, the present or the former one, without much work.
func (v *verifier) known(u *user, password string) bool {
	if u == nil {
		return false
	}
	fits := func(p *storedPassword) bool {
		right := p.verified.Load()
		if right == nil {
			return false
		}
		got := v.proofOf(u.name, p.hash, password)
		return hmac.Equal(got[:], right[:])
	}
	former := u.former(time.Now())
	return fits(&u.storedPassword) || former != nil && fits(former)
}

// verify reports whether the credentials have the user's password; the user may be nil. It waits for a free hashing slot until ctx
// ends. Late attempts, which follow many failures, run one at a time, and so leave room for others.
func (v *verifier) verify(ctx context.Context, c Credentials, u *user, late bool) (bool, error) {
	key := attemptKey{u, v.proofOf(c.User, "", c.Password)}
	shared := v.join(key)
	defer v.leave(key, shared)
	v.inTurn(ctx, sourceOf(c), late, shared.done, func() {
		if !shared.begun.Swap(true) {
			defer close(shared.done)
			shared.right = v.known(u, c.Password) || v.compare(u, c.Password)
		}
	})
	select {
	case <-shared.done:
	case <-ctx.Done():
	}
	if !syncs.Closed(shared.done) { // a result counts also if ctx has ended meanwhile
		return false, errBusy(ctx)
	}
	return shared.right, nil
}

func (v *verifier) join(key attemptKey) *verification {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.attempts[key] == nil {
		v.attempts[key] = &verification{done: make(chan struct{})}
	}
	v.attempts[key].waiting++
	return v.attempts[key]
}

func (v *verifier) leave(key attemptKey, shared *verification) {
	v.mu.Lock()
	defer v.mu.Unlock()
	shared.waiting--
	if v.attempts[key] == shared && (shared.waiting == 0 || syncs.Closed(shared.done)) {
		delete(v.attempts, key) // a later attempt must not get an old result: a former password expires
	}
}

// inTurn calls work when an attempt has passed its gates, unless ctx ends or needless is closed before.
func (v *verifier) inTurn(ctx context.Context, s Source, late bool, needless <-chan struct{}, work func()) {
	address, all := Source{Address: s.Address}, struct{}{}
	if !v.sources.enter(ctx, s, 1, needless) {
		return
	}
	defer v.sources.leave(s)
	if !v.sources.enter(ctx, address, v.width, needless) {
		return
	}
	defer v.sources.leave(address)
	if late {
		if !v.late.enter(ctx, all, 1, needless) {
			return
		}
		defer v.late.leave(all)
	}
	if v.slots.enter(ctx, all, v.width, needless) {
		defer v.slots.leave(all)
		work()
	}
}

// compare takes the same steps whether there is such a user, whether the user has a password, and whether it is right; of
// a user whose former password is right too, a wrong one takes twice as long.
func (v *verifier) compare(u *user, password string) bool {
	if u == nil || u.hash == "" {
		return v.verifyHash(v.decoy, nil, u, password)
	}
	if v.verifyHash(u.hash, &u.verified, u, password) {
		if v.onVerified != nil {
			v.onVerified(u.name)
		}
		return true
	}
	p := u.former(time.Now())
	return p != nil && v.verifyHash(p.hash, &p.verified, u, password)
}

// verifyHash verifies a password and, if it is right, keeps its proof.
func (v *verifier) verifyHash(hash string, keep *atomic.Pointer[Proof], u *user, password string) bool {
	ok := Verify(hash, password) && keep != nil
	v.done.Add(1)
	if ok {
		keep.Store(new(v.proofOf(u.name, hash, password)))
	}
	return ok
}

// ErrBusy is the cause of a login that ended before its password was verified. Such a login has not failed: the error has the
// code errcode.Unavailable, and also wraps the error of the context.
var ErrBusy = errors.New("the broker is too busy to verify the password in time: try again")

func errBusy(ctx context.Context) error {
	return errcode.Wrap(errcode.Unavailable, ErrBusy.Error(), errors.Join(ErrBusy, ctx.Err()))
}
