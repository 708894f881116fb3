package auth

import (
	"encoding/json"
	"strconv"
	"strings"
	"unique"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// An Identity is the stored form of a Principal: the owner of something that outlives a connection, such as an MQTT session.
//
//	user/ID/NAME           a user, with the id of its object: a user that was deleted and made again is another user
//	cert/NAME              the bearers of certificates with a name that is no user
//	external/SOURCE/NAME   a user of a login source
//	key/NAME               a shared access key of a queue or topic
//	device/NAME            a device of a registry
//	emulator               the well-known key of the emulator of Service Bus
//	guest                  the guest of a broker without users
//	anonymous              clients without a user name, all of them
//
// A password, a certificate or an exchange that proves the same user leads to the same identity. The empty Identity is unknown.
//
// The result of Access.Owner may continue with the terms of a login: NUL, source, NUL, expiry in seconds since 1970, NUL, rights.
// No name has a NUL. The result of Access.CertifiedOwner may end with NUL, the byte 1, and the attributes of a certificate as a JSON list.
type Identity string

const (
	guestIdentity        Identity = "guest"
	anonymousIdentity    Identity = "anonymous"
	emulatorIdentity     Identity = "emulator"
	keyIdentity                   = "key/"
	deviceIdentity                = "device/"
	userIdentity                  = "user/"
	bearerIdentity                = "cert/"
	externalIdentity              = "external/"
	termsSeparator                = "\x00"
	certificateSeparator          = "\x00\x01"
)

func newIdentity(id uint64, name string) Identity {
	return Identity(userIdentity + strconv.FormatUint(id, 10) + "/" + name)
}

// Identity returns the identity of the peer. It is the same for all its logins.
func (a *Access) Identity() Identity {
	p := a.principal
	switch p.kind {
	case theGuest:
		return guestIdentity
	case anonymous:
		return anonymousIdentity
	case emulator:
		return emulatorIdentity
	case entityKey:
		return Identity(keyIdentity + p.name)
	case device:
		return Identity(deviceIdentity + p.name[len(DevicePrefix):])
	case bearer:
		return Identity(bearerIdentity + p.name)
	case external:
		return Identity(externalIdentity + p.login.source + "/" + p.name)
	}
	if u := a.authority.standing(p).user; u != nil {
		return u.identity // all sessions of the user share the string
	}
	return newIdentity(p.id, p.name)
}

// Owner returns the peer's identity with the terms of its login, for a session whose rights are needed where the peer is not connected.
func (a *Access) Owner() Identity {
	l := a.principal.login
	if l == nil {
		return a.Identity()
	}
	t, text := l.terms.Load(), ""
	if t.rights != nil {
		text = t.rights.text
	}
	return Identity(strings.Join([]string{string(a.Identity()), l.source, strconv.FormatInt(t.expires, 10), text}, termsSeparator))
}

// CertifiedOwner is Owner with the attributes of the peer's certificate, if its rights depend on them.
func (a *Access) CertifiedOwner() Identity {
	if a.certified == (Attributes{}) || !a.DependsOnCertificate() {
		return a.Owner()
	}
	attributes, _ := json.Marshal(a.certified.values.Value()) // texts have no error
	return a.Owner() + certificateSeparator + Identity(attributes)
}

// WithCertificateOf returns the result of AccessOf as it is while the owner's last connection lasts. That is the same access unless the
// owner is a result of CertifiedOwner.
func (a *Access) WithCertificateOf(owner Identity) *Access {
	_, text, _ := strings.Cut(string(owner), certificateSeparator)
	var values attributeValues
	if a == nil || text == "" || json.Unmarshal([]byte(text), &values) != nil {
		return a
	}
	return &Access{authority: a.authority, principal: a.principal, host: a.host, clientID: a.clientID, certified: Attributes{unique.Make(values)}, presumes: true}
}

// Peer returns the identity without the terms of a login, as Access.Identity has it.
func (i Identity) Peer() Identity {
	peer, _, _ := strings.Cut(string(i), termsSeparator)
	return Identity(peer)
}

// terms returns the terms behind an identity, and whether it has any. An expiry that cannot be read is in the past.
func (i Identity) terms() (source string, expires int64, rights string, ok bool) {
	uncertified, _, _ := strings.Cut(string(i), certificateSeparator)
	_, rest, ok := strings.Cut(uncertified, termsSeparator)
	if !ok {
		return "", 0, "", false
	}
	source, rest, _ = strings.Cut(rest, termsSeparator)
	number, rights, _ := strings.Cut(rest, termsSeparator)
	expires, err := strconv.ParseInt(number, 10, 64)
	if err != nil {
		expires = 1
	}
	return source, expires, rights, true
}

// WithoutExpiry returns an owner whose login does not expire.
func (i Identity) WithoutExpiry() Identity {
	source, expires, rights, _ := i.terms()
	if expires == 0 {
		return i
	}
	return Identity(strings.Join([]string{string(i.Peer()), source, "0", rights}, termsSeparator))
}

// MemoryBytes estimates the memory of the terms of an owner.
func (i Identity) MemoryBytes() int { return rightsMemoryFactor * (len(i) - len(i.Peer())) }

// principal is the reverse of Access.Identity, without a login. It returns the zero Principal for an identity that cannot be read.
func (i Identity) principal() (_ Principal, source string) {
	i = i.Peer()
	switch i {
	case guestIdentity:
		return guestPrincipal(true), ""
	case anonymousIdentity:
		return anonymousPrincipal(true), ""
	case emulatorIdentity:
		return Principal{kind: emulator, name: EmulatorKeyName, loopback: true}, ""
	}
	if name, ok := strings.CutPrefix(string(i), keyIdentity); ok {
		return Principal{kind: entityKey, name: name}, ""
	}
	if name, ok := strings.CutPrefix(string(i), deviceIdentity); ok {
		return Principal{kind: device, name: DevicePrefix + name}, ""
	}
	if name, ok := strings.CutPrefix(string(i), bearerIdentity); ok {
		return Principal{kind: bearer, name: name}, ""
	}
	if rest, ok := strings.CutPrefix(string(i), externalIdentity); ok {
		source, name, _ := strings.Cut(rest, "/")
		return Principal{kind: external, name: name}, source
	}
	number, name, ok := strings.Cut(strings.TrimPrefix(string(i), userIdentity), "/")
	id, err := strconv.ParseUint(number, 10, 64)
	if !ok || err != nil {
		return Principal{}, ""
	}
	return Principal{kind: named, name: name, id: id}, ""
}

// User returns the name of the user or of the certificate; empty for anonymous clients and for an unknown identity.
func (i Identity) User() string {
	p, _ := i.principal()
	return p.name
}

// AccessOf returns the permissions of an identity with a client id while no such client is connected; nil when the identity is unknown or
// can no longer log in. An owner whose login has expired can log in again, so it has an access, which allows nothing. The same holds for
// a disabled user, and for an external user without the terms of a login. The access is Presuming.
func (a *Authority) AccessOf(i Identity, host, clientID string) *Access {
	p, home := i.principal()
	switch source, expires, text, ok := i.terms(); {
	case ok && (p.kind == external || p.kind == device):
		p.login = newLogin(source, terms{rights: a.rights.of(text), expires: expires})
	case ok:
		p.login = newLogin(source, terms{expires: expires})
	case p.kind == external || p.kind == device:
		p.login = newLogin(home, terms{rights: noRights})
	}
	if s := a.standing(p); !s.admitted && !s.expired && !s.disabled {
		return nil
	}
	return &Access{authority: a, principal: p, host: host, clientID: clientID, away: true, presumes: true}
}

// Is reports whether an identity is the peer's. An external user stays the same when its source gains or loses its default prefix.
func (a *Access) Is(i Identity) bool {
	if a.principal.kind != external {
		return i.Peer() == a.Identity()
	}
	p, source := i.principal()
	prefix, own := source+config.SourceSeparator, a.principal.name
	if p.kind != external || source != a.LoginSource() {
		return false
	}
	return p.name == own || (prefix+p.name == own || p.name == prefix+own) && a.authority.isRenamed(p, a.authority.standing(a.principal))
}

// IsJudgedAway reports whether AccessOf has all rights of an identity without the terms of a login. The rights of other peers come with
// each login, and are known only while they are connected.
func (i Identity) IsJudgedAway() bool {
	p, _ := i.principal()
	return p.kind != external && p.kind != device && p.kind != entityKey
}

// Protects reports whether other users must leave alone what an identity owns in a virtual host: its user exists, and the broker tells
// users apart.
func (a *Authority) Protects(owner Identity, host string) bool {
	_, alone := a.find("")
	if alone && (owner == guestIdentity || owner == anonymousIdentity) {
		return false
	}
	return a.AccessOf(owner, host, "") != nil
}
