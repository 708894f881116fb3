package auth

import (
	"net/netip"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/rate"
)

// A Principal is an authenticated peer: the result of a login source. Its permissions and roles are looked up at each
// decision, so an Access always has the rights that are in force. The zero Principal may do nothing.
//
// Decisions do not know the kinds of principals. They read a standing.
type Principal struct {
	name      string       // empty for anonymous clients
	id        uint64       // of the user in the catalogue
	login     *login       // nil unless an entry of auth.sources has admitted the peer
	scope     *entityScope // of the kind entityKey; nil while its peer is away
	kind      kind
	loopback  bool // where the rule of the kind depends on the peer's address
	asEnabled bool // see Authority.AccessOfAuthor
}

// A kind is the rule by which a principal may come in.
type kind uint8

const (
	named kind = iota + 1 // a user of the catalogue
	theGuest
	anonymous
	bearer    // of a certificate whose name is no user
	external  // a user of a login source, with the rights of its login
	emulator  // has the well-known key of the emulator of Service Bus
	entityKey // has a key of a queue or topic
	device    // of a registry, with the rights of its login
)

// is reports whether two principals are the same peer, from the same source.
func (p Principal) is(o Principal) bool {
	sameSource := p.login.sourceName() == o.login.sourceName()
	sameScope := p.scope.is(o.scope)
	p.login, o.login, p.scope, o.scope = nil, nil, nil, nil
	return sameSource && sameScope && p == o
}

func (u *user) principal() Principal { return Principal{kind: named, name: u.name, id: u.id} }

// guestPrincipal returns the guest of a broker without users.
func guestPrincipal(loopback bool) Principal {
	return Principal{kind: theGuest, name: GuestName, loopback: loopback}
}

func anonymousPrincipal(loopback bool) Principal {
	return Principal{kind: anonymous, loopback: loopback}
}

func isLoopback(peer netip.Addr) bool { return peer.Unmap().IsLoopback() }

// principalOf returns the user of a name, or else the bearer of a certificate with that name.
func (a *Authority) principalOf(name string) Principal {
	if u, _ := a.find(name); u != nil {
		return u.principal()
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
	admitted  bool     // the rule by which the principal came in still holds
	expired   bool     // that rule would hold, but the credential has expired
	disabled  bool     // that rule would hold, but the user is disabled
	regranted bool     // the login source has other grants now
	user      *user    // whose limits and client ids apply; nil for none
	tags      []string // must not be changed
	// grantee is the name whose permissions and roles apply, unless the principal is unrestricted.
	grantee      string
	unrestricted bool
	rights       *rights             // of an external user, which has no grantee
	source       *config.LoginSource // of a principal with a login
}

var guestTags = []string{catalog.TagAdministrator}

func (a *Authority) standingLocked(p Principal) standing {
	s := a.standingByKindLocked(p)
	if s.admitted && s.user != nil && s.user.disabled && !p.asEnabled {
		s.admitted, s.disabled = false, true
	}
	if p.login == nil || p.kind == device {
		return s
	}
	s.source = a.config().Auth.Source(p.login.source)
	if s.source == nil || p.login.isSuperseded() {
		s.admitted, s.regranted = false, s.source != nil
	}
	if t := p.login.terms.Load(); s.admitted && t.expires != 0 && t.hasExpired(time.Now()) {
		s.admitted, s.expired = false, true
	}
	return s
}

func (a *Authority) standingByKindLocked(p Principal) standing {
	switch p.kind {
	case external:
		r := p.login.terms.Load().rights
		return standing{admitted: a.users[p.name] == nil, tags: r.Tags, rights: r}
	case device:
		return standing{admitted: a.users[p.name] == nil && !p.login.withdrawn.Load(), rights: p.login.terms.Load().rights}
	case named:
		if u := a.users[p.name]; u != nil && u.id == p.id {
			return standing{admitted: true, user: u, tags: u.tags, grantee: p.name}
		}
	case bearer:
		return standing{admitted: a.admitsBearers() && a.users[p.name] == nil && catalog.CheckName(p.name) == nil, grantee: p.name}
	case emulator:
		rule := a.config().EmulatorKey()
		reaches := rule == config.EmulatorKeyAlways || rule == config.EmulatorKeyLoopback && p.loopback
		return standing{admitted: reaches && a.users[p.name] == nil, unrestricted: true}
	case entityKey:
		return standing{admitted: a.users[p.name] == nil}
	case theGuest:
		u := a.users[GuestName]
		kept, reaches := u != nil && u.keptGuest && !u.disabled, p.loopback || a.config().Auth.DefaultPasswords == config.DefaultPasswordsAlways
		return standing{admitted: (kept || a.hasNoUsersLocked()) && reaches, tags: guestTags, grantee: GuestName, unrestricted: !kept}
	case anonymous:
		u, rule := a.users[anonymousName], a.config().Auth.Anonymous
		admitted := p.login != nil || rule == "always" || rule == "loopback" && p.loopback && a.hasNoUsersLocked()
		mqtt := &a.config().MQTT // dynamic security allows nothing by default, also before its file is imported
		return standing{admitted: admitted, user: u, grantee: anonymousName, unrestricted: u == nil && !mqtt.DynamicSecurity && mqtt.DynamicSecurityFile == ""}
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
	case s.source != nil && (!s.source.ServesVirtualHost(host) || slices.Contains(p.login.barred, host)):
		return nil
	case p.kind == emulator && host != a.config().ServiceBus.DefaultVirtualHost():
		return nil
	case p.kind == entityKey:
		return p.scope.permissionIn(host)
	case s.rights != nil:
		return a.permissionOfLocked(s.rights, host)
	case s.unrestricted:
		return everything
	default:
		return a.grantedLocked(host, s.grantee)
	}
}

// limiterOf returns the rate limiter that all peers of a principal share, and whether their account has a name. A user's limiter lives as
// long as the user. Guest, anonymous clients, and each name that is no user have a limiter too.
func (a *Authority) limiterOf(p Principal) (_ *rate.Limiter, hasName bool) {
	switch u := a.standing(p).user; {
	case u != nil:
		return u.account, true
	case p.kind == theGuest:
		return a.guest, true
	case p.kind == bearer || p.kind == external || p.kind == emulator || p.kind == entityKey || p.kind == device:
		return a.clients.account(clientKey{user: a.accountOf(p, p.login.sourceName())}), true
	}
	return a.anonymousRate, false
}

// accountOf returns the name under which the limits of a principal are counted. Sources for different virtual hosts may give the same
// name to different users.
func (a *Authority) accountOf(p Principal, source string) string {
	if p.kind != external {
		return p.name
	}
	settings := &a.config().Auth
	if s := settings.Source(source); s != nil && len(s.VirtualHosts) > 0 && !s.SharedNames && settings.UserPrefixOf(s) == "" {
		return source + config.SourceSeparator + p.name
	}
	return p.name
}

// isRenamed reports whether the source of an external user no longer gives that name to its users.
func (a *Authority) isRenamed(p Principal, s standing) bool {
	return p.kind == external && s.source != nil && !a.config().Auth.HasUserName(s.source, p.name)
}
