package auth

import (
	"net/netip"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/rate"
)

// A Principal is an authenticated peer: the result of a login source. It identifies the peer and carries no rights, so an Access
// always has the rights that are in force. Equal principals are the same peer, and the zero Principal may do nothing.
//
// Only this file knows the kinds of principals. Other files read a standing.
type Principal struct {
	name     string // empty for anonymous clients
	id       uint64 // of the user in the catalogue
	kind     kind
	loopback bool // where the rule of the kind depends on the peer's address
}

// A kind is the rule by which a principal may come in.
type kind uint8

const (
	named kind = iota + 1 // a user of the catalogue
	theGuest
	anonymous
	bearer // of a certificate whose name is no user
)

func (u *user) principal() Principal { return Principal{kind: named, name: u.name, id: u.id} }

// guestPrincipal returns the guest of a broker without users.
func guestPrincipal(loopback bool) Principal {
	return Principal{kind: theGuest, name: GuestName, loopback: loopback}
}

func anonymousPrincipal(loopback bool) Principal {
	return Principal{kind: anonymous, loopback: loopback}
}

func isLoopback(peer netip.Addr) bool { return peer.Unmap().IsLoopback() }

// User returns the principal of a user of the catalogue, and whether there is such a user. A login source calls it for a name that
// the peer has proved.
func (a *Authority) User(name string) (_ Principal, ok bool) {
	if u, _ := a.find(name); u != nil {
		return u.principal(), true
	}
	return Principal{}, false
}

// principalOf returns the user of a name, or else the bearer of a certificate with that name.
func (a *Authority) principalOf(name string) Principal {
	if p, ok := a.User(name); ok {
		return p
	}
	return Principal{kind: bearer, name: name}
}

// principalBehind returns the principal that has logged in under a name, by whichever source. The empty name is an anonymous client from another
// machine, and guest is on this machine.
func (a *Authority) principalBehind(name string) Principal {
	switch _, alone := a.find(name); {
	case name == "":
		return anonymousPrincipal(false)
	case name == GuestName && alone:
		return guestPrincipal(true)
	}
	return a.principalOf(name)
}

// A standing is what a principal is by the catalogue and the configuration in force.
type standing struct {
	admitted bool     // the rule by which the principal came in still holds
	user     *user    // whose limits and client ids apply; nil for none
	tags     []string // must not be changed
	// grantee is the name whose permissions and roles apply, unless the principal is unrestricted.
	grantee      string
	unrestricted bool
}

var guestTags = []string{catalog.TagAdministrator}

func (a *Authority) standingLocked(p Principal) standing {
	switch p.kind {
	case named:
		if u := a.users[p.name]; u != nil && u.id == p.id {
			return standing{admitted: true, user: u, tags: u.tags, grantee: p.name}
		}
	case bearer:
		return standing{admitted: a.admitsBearers() && a.users[p.name] == nil && catalog.CheckName(p.name) == nil, grantee: p.name}
	case theGuest:
		u := a.users[GuestName]
		kept, reaches := u != nil && u.keptGuest, p.loopback || a.config().Auth.DefaultPasswords == config.DefaultPasswordsAlways
		return standing{admitted: (kept || a.hasNoUsersLocked()) && reaches, tags: guestTags, grantee: GuestName, unrestricted: !kept}
	case anonymous:
		u, rule := a.users[anonymousName], a.config().Auth.Anonymous
		admitted := rule == "always" || rule == "loopback" && p.loopback && a.hasNoUsersLocked()
		return standing{admitted: admitted, user: u, grantee: anonymousName, unrestricted: u == nil}
	}
	return standing{}
}

func (a *Authority) standing(p Principal) standing {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.standingLocked(p)
}

// admits reports whether the rule by which a principal comes in holds now.
func (a *Authority) admits(p Principal) bool { return a.standing(p).admitted }

// permissionLocked returns the permission of a principal in a virtual host; nil if it may do nothing there.
func (a *Authority) permissionLocked(p Principal, host string) *permission {
	_, exists := a.hosts[host]
	switch s := a.standingLocked(p); {
	case !exists || !s.admitted:
		return nil
	case s.unrestricted:
		return everything
	default:
		return a.grantedLocked(host, s.grantee)
	}
}

// limiterOf returns the rate limiter that all peers of a principal share, and whether their account has a name. A user's limiter lives as
// long as the user. Guest, anonymous clients, and each name in a certificate that is no user have a limiter too.
func (a *Authority) limiterOf(p Principal) (_ *rate.Limiter, hasName bool) {
	switch u := a.standing(p).user; {
	case u != nil:
		return u.account, true
	case p.kind == theGuest:
		return a.guest, true
	case p.kind == bearer:
		return a.clients.account(clientKey{user: p.name}), true
	}
	return a.anonymousRate, false
}

// An Identity is the stored form of a Principal: the owner of something that outlives a connection, such as an MQTT session.
//
//	user/ID/NAME   a user, with the id of its object: a user that was deleted and made again is another user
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

// Identity returns the identity of the peer.
func (a *Access) Identity() Identity {
	p := a.principal
	switch p.kind {
	case theGuest:
		return guestIdentity
	case anonymous:
		return anonymousIdentity
	case bearer:
		return Identity(bearerIdentity + p.name)
	}
	if u := a.authority.standing(p).user; u != nil {
		return u.identity // all sessions of the user share the string
	}
	return newIdentity(p.id, p.name)
}

// principal is the reverse of Access.Identity. It returns the zero Principal for an identity that cannot be read.
func (i Identity) principal() Principal {
	switch i {
	case guestIdentity:
		return guestPrincipal(true)
	case anonymousIdentity:
		return anonymousPrincipal(true)
	}
	if name, ok := strings.CutPrefix(string(i), bearerIdentity); ok {
		return Principal{kind: bearer, name: name}
	}
	number, name, ok := strings.Cut(strings.TrimPrefix(string(i), userIdentity), "/")
	id, err := strconv.ParseUint(number, 10, 64)
	if !ok || err != nil {
		return Principal{}
	}
	return Principal{kind: named, name: name, id: id}
}

// User returns the name of the user or of the certificate; empty for anonymous clients and for an unknown identity.
func (i Identity) User() string { return i.principal().name }

// AccessOf returns the permissions of an identity with a client id while no such client is connected; nil when the identity is unknown or
// can no longer log in.
func (a *Authority) AccessOf(i Identity, host, clientID string) *Access {
	p := i.principal()
	if !a.admits(p) {
		return nil
	}
	return &Access{authority: a, principal: p, host: host, clientID: clientID, away: true}
}
