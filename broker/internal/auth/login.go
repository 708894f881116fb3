package auth

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// A login is what a configured login source has given to one peer. All copies of the peer's Access share it, so that a renewal reaches them.
type login struct {
	source   string
	barred   []string // virtual hosts whose own sources have refused the peer before it named one
	aliases  []string // the other names by which bans know the peer; see aliasesOf
	terms    atomic.Pointer[terms]
	revision atomic.Uint64 // see Access.Revision

	// For devices.
	device    *deviceLogin // nil while the peer is away
	withdrawn atomic.Bool

	// For delegated rights.
	ended    <-chan struct{} // see Access.AskUntil; nil for none
	outdated atomic.Int64    // milliseconds since 1970 at which the first answer in use is outdated; zero for none
}

// terms are the rights of a login, and its end. They are immutable.
type terms struct {
	rights  *rights  // nil for a user of the catalogue, and for an anonymous client
	client  *Client  // nil unless the rights are delegated, and the peer is here
	expires int64    // seconds since 1970; zero for never
	grants  *edition // nil for a peer that is away, and where no source has given rights
}

func newLogin(source string, t terms) *login {
	l := &login{source: source}
	l.terms.Store(&t)
	return l
}

// sourceName returns the name of the login's source; empty for a nil login.
func (l *login) sourceName() string {
	if l == nil {
		return ""
	}
	return l.source
}

func (t *terms) hasExpired(now time.Time) bool { return t.expires != 0 && now.Unix() >= t.expires }

// LoginSource returns the name of the entry of auth.sources that has admitted the peer; empty if the broker has done so itself.
func (a *Access) LoginSource() string { return a.principal.login.sourceName() }

// ExternalSource returns the settings of the source whose own user the peer is; nil for any other peer, and if the source is gone.
func (a *Access) ExternalSource() *config.LoginSource {
	if a.principal.kind != external {
		return nil
	}
	return a.authority.config().Auth.Source(a.LoginSource())
}

// Expired reports whether the peer's credential has expired. Its connection should end. Generation does not change for that.
func (a *Access) Expired(now time.Time) bool {
	l := a.principal.login
	return l != nil && l.terms.Load().hasExpired(now)
}

// Expires returns when the peer's credential expires; zero for never.
func (a *Access) Expires() time.Time {
	if l := a.principal.login; l != nil {
		if expires := l.terms.Load().expires; expires != 0 {
			return time.Unix(expires, 0)
		}
	}
	return time.Time{}
}

// Revision grows when the rights from the peer's login source may have changed. The peer's answers hold until this number or
// Authority.Generation changes.
func (a *Access) Revision() uint64 {
	if l := a.principal.login; l != nil {
		return l.revision.Load()
	}
	return 0
}

// MemoryBytes estimates the memory of the rights and the names that a login source has given to the peer.
func (a *Access) MemoryBytes() int {
	if l := a.principal.login; l != nil {
		const headerBytes = 16
		t := l.terms.Load()
		size := t.rights.memory() + t.client.memory()
		for _, alias := range l.aliases {
			size += headerBytes + len(alias)
		}
		return size
	}
	return 0
}

// Reauthenticate is Authenticate for a peer that shows a new token. Where has the peer's address and listener.
func (a *Authority) Reauthenticate(ctx context.Context, peer *Access, where Credentials, token string) (*Access, error) {
	where.Password, where.Token, where.VirtualHost, where.ClientID = token, true, peer.host, peer.clientID
	where.Connected = true
	settings := &a.config().Auth
	if source := settings.Source(peer.LoginSource()); source != nil {
		where.User = strings.TrimPrefix(peer.User(), settings.UserPrefixOf(source)) // for %u in the source's settings
	}
	return a.Authenticate(ctx, where)
}

// ErrOtherUser is the error of a renewal with the credentials of another peer.
var ErrOtherUser = OpenRefusal("the new credentials belong to another user")

// Renew gives the peer the rights and the expiry of a later login of the same user. One goroutine calls it at a time.
//
// The caller then has the peer's consumers reviewed.
func (a *Access) Renew(later *Access) error {
	if !a.Same(later) {
		return ErrOtherUser
	}
	l := a.principal.login
	if l == nil {
		return nil
	}
	old, next := l.terms.Load(), *later.principal.login.terms.Load()
	if old.rights.isDelegated() != next.rights.isDelegated() {
		return OpenRefusal("the login source decides about the user's rights in another way now: connect again")
	}
	l.terms.Store(&next)
	if next.rights != old.rights || next.rights.isDelegated() {
		l.revision.Add(1)
	}
	return nil
}

// willGrace is how long after the expiry of a credential its will may be published: the expiry ends the connection, which causes the will.
const willGrace = 5 // seconds

// ForWill returns the access with which the peer's will is published. The access may be nil.
func (a *Access) ForWill() *Access {
	if a == nil {
		return nil
	}
	if a = a.Presuming(); a.Expires().IsZero() {
		return a
	}
	c, t := *a, *a.principal.login.terms.Load()
	t.expires += willGrace
	c.principal.login = newLogin(a.LoginSource(), t)
	return &c
}
