package auth

import (
	"strconv"
	"strings"
)

// Identity is the owner of something that outlives a connection, such as an MQTT session. It is written to disk:
//
//	user/ID/NAME   a user, with the id of its object: one that was deleted and made again is another
//	cert/NAME      the bearers of certificates with a name that is no user
//	guest          the guest of a broker without users
//	anonymous      clients without a user name, all of them
//
// A password, a certificate or an exchange that proves the same user leads to the same identity. The empty Identity is unknown.
type Identity string

const (
	guestIdentity     Identity = "guest"
	anonymousIdentity Identity = "anonymous"
	userIdentity               = "user/"
	bearerIdentity             = "cert/"
)

func newIdentity(id uint64, name string) Identity {
	return Identity(userIdentity + strconv.FormatUint(id, 10) + "/" + name)
}

// principal returns the peer of an identity; its kind is zero for one that cannot be read.
func (i Identity) principal() principal {
	switch i {
	case guestIdentity:
		return principal{kind: theGuest, name: GuestName, loopback: true}
	case anonymousIdentity:
		return principal{kind: anonymous, loopback: true}
	}
	if name, ok := strings.CutPrefix(string(i), bearerIdentity); ok {
		return principal{kind: bearer, name: name}
	}
	rest, _ := strings.CutPrefix(string(i), userIdentity)
	number, name, ok := strings.Cut(rest, "/")
	id, err := strconv.ParseUint(number, 10, 64)
	if !ok || err != nil {
		return principal{}
	}
	return principal{kind: named, name: name, id: id}
}

// Name returns the name of the user or of the certificate; it is empty for anonymous clients.
func (i Identity) Name() string { return i.principal().name }

// Identity is that of the peer.
func (a *Access) Identity() Identity {
	switch a.principal.kind {
	case theGuest:
		return guestIdentity
	case anonymous:
		return anonymousIdentity
	case bearer:
		return Identity(bearerIdentity + a.principal.name)
	}
	a.authority.mu.RLock()
	defer a.authority.mu.RUnlock()
	if u := a.authority.users[a.principal.name]; u != nil && u.id == a.principal.id {
		return u.identity
	}
	return newIdentity(a.principal.id, a.principal.name)
}

// AccessOf returns the permissions of an identity with a client id while no such client is connected; nil when the identity is unknown or
// can no longer log in.
func (a *Authority) AccessOf(i Identity, host, clientID string) *Access {
	w := i.principal()
	if !a.standing(w) {
		return nil
	}
	return &Access{authority: a, principal: w, host: host, clientID: clientID, away: true}
}
