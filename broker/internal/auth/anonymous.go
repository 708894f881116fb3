package auth

import (
	"context"
	"net/netip"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// anonymousName is the user whose permissions anonymous clients have, if there is such a user.
const anonymousName = "anonymous"

// anonymousClients is the login source for peers without a name, and with auth.unknownUsers for peers whose name is no user.
type anonymousClients struct{}

func (anonymousClients) Authenticate(_ context.Context, a *Authority, c Credentials) (Principal, error) {
	switch {
	case c.passwordOnly || !c.Anonymous && !a.isStranger(c):
		return Principal{}, ErrNextSource
	case !a.AllowsAnonymous(c.Peer):
		return Principal{}, ErrAnonymous
	}
	return anonymousPrincipal(isLoopback(c.Peer)), nil
}

// isStranger reports whether a client with a name counts as anonymous, since there is no such user.
func (a *Authority) isStranger(c Credentials) bool {
	if a.config().Auth.UnknownUsers != config.UnknownUsersAnonymous || c.VirtualHost == "" || c.Certificate != nil {
		return false
	}
	u, alone := a.find(c.User)
	return u == nil && !(alone && c.User == GuestName && c.Password == GuestName) && a.AllowsAnonymous(c.Peer)
}

// AllowsAnonymous reports whether a peer may come in without a name now.
func (a *Authority) AllowsAnonymous(peer netip.Addr) bool {
	return a.admits(anonymousPrincipal(isLoopback(peer)))
}
