package management

import (
	"crypto/rand"
	"crypto/sha256"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

const (
	loginIdleTimeout = time.Hour      // without a request
	loginTimeout     = 12 * time.Hour // from its beginning
	// At either bound the login that was used least recently ends: of the same user, or else of any.
	maxLoginsPerUser = 32
	maxLogins        = 4096
)

// A login lets the bearer of a token act as a user without the password. It ends with the process.
type login struct {
	key     tokenKey
	expires time.Time
	lastUse atomic.Int64 // nanoseconds since 1970
	ended   atomic.Bool
}

func (l *login) over(now time.Time) bool {
	return l.ended.Load() || !now.Before(l.expires) || now.Sub(time.Unix(0, l.lastUse.Load())) >= loginIdleTimeout
}

// A tokenKey is the hash of a token. Tokens are not kept, and the time of a lookup tells nothing about them.
type tokenKey [sha256.Size]byte

func keyOf(token string) tokenKey { return sha256.Sum256([]byte(token)) }

// Logins are the callers that have a login. Their methods are safe for concurrent use.
type Logins struct {
	sampler *sampler

	mu      sync.Mutex
	callers map[tokenKey]*Caller // guarded by mu
}

// Begin begins a login for an authenticated user with a tag, and returns its token and its caller.
func (l *Logins) Begin(c *Caller) (token string, _ *Caller, err error) {
	if err := c.Require(Management); err != nil {
		return "", nil, err
	}
	token, now := rand.Text(), time.Now()
	l.sampler.markUse(now)
	in := &Caller{access: c.access, password: c.password, isAcceptedFrom: c.isAcceptedFrom, login: &login{key: keyOf(token), expires: now.Add(loginTimeout)}}
	in.login.lastUse.Store(now.UnixNano())
	if c.access != nil {
		if expires := c.access.Expires(); !expires.IsZero() && expires.Before(in.login.expires) {
			in.login.expires = expires
		}
	}

	account := c.account()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.makeRoomLocked(maxLoginsPerUser, func(other *Caller) bool { return other.User() == c.User() && other.account() == account })
	l.makeRoomLocked(maxLogins, func(*Caller) bool { return true })
	l.callers[in.login.key] = in
	return token, in, nil
}

// Resume returns the caller of a token, and renews its idle time. The error is ErrLoginEnded, also at a listener that does not admit
// the user, and from an address that may not use the user's default password.
func (l *Logins) Resume(token string, origin auth.Credentials) (*Caller, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.callers[keyOf(token)]
	if c == nil || c.access != nil && !c.access.MayUse(origin.Listener) || c.isAcceptedFrom != nil && !c.isAcceptedFrom(origin) {
		return nil, ErrLoginEnded
	}
	if err := c.Check(); err != nil {
		l.endLocked(c)
		return nil, err
	}
	c.login.lastUse.Store(time.Now().UnixNano())
	return c, nil
}

// End ends the login of a token, if there is one.
func (l *Logins) End(token string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.callers[keyOf(token)]; c != nil {
		l.endLocked(c)
	}
}

// Identity describes the caller.
func (c *Caller) Identity() client.Identity {
	i := client.Identity{User: c.User(), Tags: append([]string{}, c.Tags()...)}
	if c.login != nil {
		i.Expires = c.login.expires.UTC()
	}
	return i
}

// makeRoomLocked ends the least recently used of some logins if there are as many as the limit.
func (l *Logins) makeRoomLocked(limit int, counts func(*Caller) bool) {
	var oldest *Caller
	n := 0
	for c := range maps.Values(l.callers) {
		if !counts(c) {
			continue
		}
		if n++; oldest == nil || c.login.lastUse.Load() < oldest.login.lastUse.Load() {
			oldest = c
		}
	}
	if n >= limit {
		l.endLocked(oldest)
	}
}

// sweep ends the logins that are no longer valid, so that a tag that is given back does not revive them.
func (l *Logins) sweep() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.callers {
		if c.Check() != nil {
			l.endLocked(c)
		}
	}
}

func (l *Logins) endLocked(c *Caller) {
	c.login.ended.Store(true)
	delete(l.callers, c.login.key)
}
