package auth

import (
	"cmp"
	"maps"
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

// Rates returns the peer's rates now: its user's rates, and the configuration's rates where the user has none.
func (a *Access) Rates() Rates {
	own, c := a.userLimits(), a.authority.config().Limits.Rates
	return Rates{Client: own.Client.Or(c.Client), User: own.User.Or(c.User), OnExcess: cmp.Or(own.OnExcess, c.OnExcess)}
}

// MaxConnections returns how many connections the peer's user may have at a time; zero is any number.
func (a *Access) MaxConnections() int { return a.userLimits().MaxConnections }

// NoConnections reports whether the peer's user may have no connection at all.
func (a *Access) NoConnections() bool { return a.userLimits().NoConnections }

func (a *Access) userLimits() object.UserLimits {
	if u := a.authority.standing(a.principal).user; u != nil {
		return u.limits
	}
	return object.UserLimits{}
}

// UserLimiter returns the limiter that the peer shares with all peers of the same user. It is the same from the beginning of
// the connection to its end.
func (a *Access) UserLimiter() *rate.Limiter {
	limiter, _ := a.accountOrLookup()
	return limiter
}

// accountOrLookup also serves an access that no login has made, such as a link's access.
func (a *Access) accountOrLookup() (_ *rate.Limiter, hasName bool) {
	if a.account == nil {
		return a.authority.limiterOf(a.principal)
	}
	return a.account, a.hasAccount
}

// Account returns the name that the UserLimiter has on every node; it is empty for anonymous clients, unless they are a user.
func (a *Access) Account() string {
	_, hasName := a.accountOrLookup()
	switch {
	case !hasName:
		return ""
	case a.principal.kind == theGuest:
		return GuestName
	case a.principal.kind == anonymous:
		return anonymousName
	}
	return a.authority.accountOf(a.principal, a.LoginSource())
}

// AccountOf is Access.Account for the owner of something that outlives a connection. It is empty for anonymous clients.
func (a *Authority) AccountOf(i Identity) string { return a.accountOf(i.principal()) }

// ClientLimiter returns the limiter of the peer alone. An MQTT client finds its account again when it connects again.
func (a *Access) ClientLimiter() *rate.Limiter {
	if a.clientID == "" {
		return rate.NewLimiter()
	}
	return a.authority.clients.account(clientKey{a.host, a.principal.name, a.clientID})
}

// Connections returns how many connections a user has, in all virtual hosts.
func (a *Authority) Connections(name string) int {
	if u, _ := a.find(name); u != nil {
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
	maps.DeleteFunc(c.by, func(_ clientKey, a *rate.Limiter) bool { return a.Idle() })
	if len(c.by) > maxClients/2 {
		clear(c.by)
	}
}
