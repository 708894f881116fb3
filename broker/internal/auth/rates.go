package auth

import (
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/rate"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Rates are the limits for a peer's messages and connections in a second; the zero value limits nothing.
type Rates struct {
	Client   object.Rate // of the client alone
	User     object.Rate // of all peers of the same user
	OnExcess object.OnExcess
}

// Rates returns those of the peer now: its user's own, and the configuration's where these are not set.
func (a *Access) Rates() Rates {
	own, c := a.userLimits(), a.authority.config().Limits.Rates
	r := Rates{Client: own.Client.Or(c.Client), User: own.User.Or(c.User), OnExcess: own.OnExcess}
	if r.OnExcess == "" {
		r.OnExcess = c.OnExcess
	}
	return r
}

// MaxConnections returns how many connections the peer's user may have at a time; zero is any number.
func (a *Access) MaxConnections() int { return a.userLimits().MaxConnections }

// NoConnections reports whether the peer's user may have no connection at all.
func (a *Access) NoConnections() bool { return a.userLimits().NoConnections }

func (a *Access) userLimits() object.UserLimits {
	a.authority.mu.RLock()
	defer a.authority.mu.RUnlock()
	if u := a.authority.userLocked(a.principal); u != nil {
		return u.limits
	}
	return object.UserLimits{}
}

// userLocked returns the user of the catalogue that a peer is; anonymous clients are the user of that name, if there is one.
func (a *Authority) userLocked(w principal) *user {
	switch w.kind {
	case named:
		if u := a.users[w.name]; u != nil && u.id == w.id {
			return u
		}
	case anonymous:
		return a.users[anonymousName]
	}
	return nil
}

// UserLimiter returns the one that the peer shares with all peers of the same user. It is the same from the beginning of
// the connection to its end.
func (a *Access) UserLimiter() *rate.Limiter { return a.account }

// Account returns the name that the UserLimiter has on every node; it is empty for anonymous clients, unless they are a user.
func (a *Access) Account() string { return a.accountName }

// ClientLimiter is that of the peer alone. An MQTT client finds its account again when it connects again.
func (a *Access) ClientLimiter() *rate.Limiter {
	if a.clientID == "" {
		return rate.NewLimiter()
	}
	return a.authority.clients.account(clientKey{a.host, a.principal.name, a.clientID})
}

// accountOf returns the account of a user, which lives as long as that. Guest and anonymous clients without such a user have
// one each, and so has each name in a certificate that is no user.
func (a *Authority) accountOf(w principal) (name string, _ *rate.Limiter) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	if u := a.userLocked(w); u != nil {
		return u.name, u.account
	}
	switch w.kind {
	case theGuest:
		return GuestName, a.guest
	case bearer:
		return w.name, a.clients.account(clientKey{user: w.name})
	}
	return "", a.anonymousRate
}

// Connections returns how many connections a user has, in all virtual hosts.
func (a *Authority) Connections(name string) int {
	a.mu.RLock()
	defer a.mu.RUnlock()
	if u := a.users[name]; u != nil {
		return u.account.Connections()
	}
	return 0
}

// clientKey names an MQTT client. The user is part of it, so that no user can exhaust another one's rate.
type clientKey struct{ host, user, clientID string }

// clients are the accounts of MQTT clients.
type clients struct {
	mu sync.Mutex
	by map[clientKey]*rate.Limiter // guarded by mu
}

// maxClients bounds how many accounts are kept for clients that may connect again. When it is reached, the
// accounts of idle clients are removed, or else all. Connected clients keep theirs.
const maxClients = 1 << 16

func (c *clients) account(k clientKey) *rate.Limiter {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := c.by[k]
	if a == nil {
		if len(c.by) >= maxClients {
			c.sweepLocked()
		}
		a = rate.NewLimiter()
		c.by[k] = a
	}
	return a
}

// sweepLocked makes room, so much that the next sweep is far.
func (c *clients) sweepLocked() {
	for k, a := range c.by {
		if a.Idle() {
			delete(c.by, k)
		}
	}
	if len(c.by) > maxClients/2 {
		clear(c.by)
	}
}
