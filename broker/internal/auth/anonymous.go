package auth

import (
	"net/netip"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// anonymousName is the user whose permissions anonymous clients have, if there is such a user.
const anonymousName = "anonymous"

// identifyAnonymous identifies a peer without a name, and with auth.unknownUsers a peer whose name is no user.
func (a *Authority) identifyAnonymous(c Credentials) (Principal, error) {
	p := anonymousPrincipal(isLoopback(c.Peer))
	if !a.admits(p) || !a.admitsInternal(c.Listener) {
		return Principal{}, ErrAnonymous
	}
	return p, nil
}

// isStranger reports whether a client with a name counts as anonymous, since there is no such user.
func (a *Authority) isStranger(c Credentials) bool {
	if a.config().Auth.UnknownUsers != config.UnknownUsersAnonymous || c.VirtualHost == "" || c.Certificate != nil || c.passwordOnly || c.Token {
		return false
	}
	return !a.isInternal(c) && a.admits(anonymousPrincipal(isLoopback(c.Peer)))
}

// AllowsAnonymous reports whether a peer may come in without a name now.
func (a *Authority) AllowsAnonymous(peer netip.Addr, listener string) bool {
	return a.admits(anonymousPrincipal(isLoopback(peer))) && a.admitsInternal(listener) || a.HasAnonymousSource(listener)
}

// HasAnonymousSource reports whether a listener has a login source for peers without a name.
func (a *Authority) HasAnonymousSource(listener string) bool {
	return slices.ContainsFunc(a.LoginSources(), func(s *LoginSource) bool { return s.config.Anonymous != nil && s.config.ServesListener(listener) })
}
