package auth

import (
	"cmp"
	"context"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
)

// Credentials are a peer's user name, password, certificate and address.
type Credentials struct {
	User, Password string
	// Certificate is the client's, verified by the listener (see PeerCertificate). Without a password it determines the
	// user, by auth.certificateName.
	Certificate *x509.Certificate
	Anonymous   bool       // the peer gave no name
	Peer        netip.Addr // for loopback rules and for counting failures
	// VirtualHost is the one that the peer wants to enter; empty for the admin API, which covers all of them.
	VirtualHost string
	ClientID    string // of MQTT
}

// The ways in which authentication fails. The texts are fit for a peer: they do not reveal which half was wrong.
var (
	ErrCredentials = errors.New("user name or password is wrong, or the certificate names no user")
	ErrAnonymous   = errors.New("clients without a user name are not admitted")
	ErrClientID    = errors.New("the user may not have this client id")
)

// GuestName is the user that exists, with itself as password, while there is no other. It is a default password: see
// defaultPasswords.
const GuestName = "guest"

// anonymousName is the user whose permissions anonymous clients have, if there is such a user.
const anonymousName = "anonymous"

// Authenticate identifies a peer and decides whether it may enter the virtual host. The error is one of the Err values or a
// *Denied. The context bounds the wait for the password to be verified: see ErrBusy.
func (a *Authority) Authenticate(ctx context.Context, c Credentials) (*Access, error) {
	w, err := a.identify(ctx, c)
	if err != nil {
		a.countFailure(err)
		return nil, err
	}
	access, err := a.admit(w, c)
	if errors.Is(err, ErrClientID) {
		a.failures.Add(1)
	}
	return access, err
}

// countFailure counts a failed login, unless the broker has not judged it.
func (a *Authority) countFailure(err error) {
	if !errors.Is(err, ErrBusy) {
		a.failures.Add(1)
	}
}

// admit gives an authenticated peer access to the virtual host.
func (a *Authority) admit(w principal, c Credentials) (*Access, error) {
	if !a.mayBe(w, c.ClientID) {
		return nil, ErrClientID
	}
	access := &Access{authority: a, principal: w, host: c.VirtualHost, clientID: c.ClientID, certified: attributesOf(c.Certificate)}
	access.accountName, access.account = a.accountOf(w)
	if err := access.enter(); err != nil {
		return nil, err
	}
	return access, nil
}

// identify returns the user of the credentials.
func (a *Authority) identify(ctx context.Context, c Credentials) (principal, error) {
	c.Anonymous = c.Anonymous || a.isStranger(c)
	switch {
	case c.Password != "" && !c.Anonymous:
		return a.byPassword(ctx, c)
	case c.Certificate != nil && a.config().Auth.CertificateName != config.CertificateNone:
		return a.byCertificate(c)
	case c.Anonymous:
		w := principal{kind: anonymous, loopback: c.Peer.Unmap().IsLoopback()}
		if !a.standing(w) {
			return principal{}, ErrAnonymous
		}
		return w, nil
	}
	return a.byPassword(ctx, c)
}

// isStranger reports whether a client with a name counts as one without, since there is no such user.
func (a *Authority) isStranger(c Credentials) bool {
	if a.config().Auth.UnknownUsers != config.UnknownUsersAnonymous || c.VirtualHost == "" || c.Certificate != nil {
		return false
	}
	u, alone := a.find(c.User)
	return u == nil && !(alone && c.User == GuestName && c.Password == GuestName) && a.AllowsAnonymous(c.Peer)
}

// AllowsAnonymous reports whether a peer may come in without a name now.
func (a *Authority) AllowsAnonymous(peer netip.Addr) bool {
	return a.standing(principal{kind: anonymous, loopback: peer.Unmap().IsLoopback()})
}

// refuse returns ErrCredentials, and for the log the user as whom the client failed to log in. A name may be as long as a packet.
func refuse(user, why string) error {
	const maxLogged = 100
	return &Failure{Err: ErrCredentials, Why: fmt.Sprintf("user %.*q: %s", maxLogged, user, why)}
}

func (a *Authority) byPassword(ctx context.Context, c Credentials) (principal, error) {
	if IsDefaultPassword(c.User, c.Password) && !a.acceptsDefaults(c.User, c.Peer) {
		// It is refused before it is compared: the time that this takes does not reveal whether it is right.
		return principal{}, &Failure{Err: ErrCredentials, Why: errDefaultPassword(c.User).Error()}
	}
	u, alone := a.find(c.User)
	limit := a.config().Limits.AuthFailuresPerMin
	if a.verifier.known(u, c.Password) && !a.throttle.suspects(c, limit, time.Now()) {
		return principal{kind: named, name: u.name, id: u.id}, nil
	}
	late, err := a.throttle.await(ctx, c, limit)
	if err != nil {
		return principal{}, err
	}
	if late { // the user may have changed
		u, alone = a.find(c.User)
	}
	if alone && c.User == GuestName && subtle.ConstantTimeCompare([]byte(c.Password), []byte(GuestName)) == 1 {
		return newGuest(c.Peer), nil
	}
	p := a.verifier.proofOf(c.User, "", c.Password)
	if !a.throttle.isWrong(c, u, p, time.Now()) {
		ok := a.verifier.known(u, c.Password)
		if !ok {
			if ok, err = a.verifier.verify(ctx, c, u, late); err != nil {
				return principal{}, err
			}
		}
		if ok && late {
			a.throttle.succeeded(c, time.Now())
		}
		if ok {
			return principal{kind: named, name: u.name, id: u.id}, nil
		}
	}
	a.throttle.failed(c, u, p, time.Now())
	return principal{}, refuse(c.User, "the password is wrong, or there is no such user")
}

func (a *Authority) byCertificate(c Credentials) (principal, error) {
	name := a.CertificateUser(c.Certificate)
	w := a.principalOf(name)
	if !a.standing(w) || c.User != "" && c.User != name || name == GuestName && a.KeepsGuest() {
		return principal{}, refuse(cmp.Or(c.User, name), "the certificate names no user, or another one")
	}
	return w, nil
}

// principalOf returns the user of a name, or else the bearer of a certificate with that name.
func (a *Authority) principalOf(name string) principal {
	if u, _ := a.find(name); u != nil {
		return principal{kind: named, name: u.name, id: u.id}
	}
	return principal{kind: bearer, name: name}
}

// admitsBearers reports whether the name in a certificate needs no user.
func (a *Authority) admitsBearers() bool {
	c := a.config().Auth
	return c.CertificateUsers == config.CertificateUsersAny && c.CertificateName != config.CertificateNone
}

// OverridesPassword reports whether a certificate, which may be nil, identifies an MQTT client whatever password it sends.
func (a *Authority) OverridesPassword(c *x509.Certificate) bool {
	return c != nil && a.admitsBearers() && a.CertificateUser(c) != ""
}

// find returns the user of a name, nil if there is none, and whether there is no user at all.
func (a *Authority) find(name string) (u *user, none bool) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.users[name], a.hasNoUsersLocked()
}

// CertificateUser returns the name of the user that a certificate stands for; empty if it names none.
func (a *Authority) CertificateUser(c *x509.Certificate) string {
	return certificateName(c, a.config().Auth.CertificateName)
}

// certificateName returns the name of a certificate's bearer; empty if the certificate has no such name.
func certificateName(c *x509.Certificate, which string) string {
	switch which {
	case config.CertificateNone:
		return ""
	case config.CertificateCommonName:
		return c.Subject.CommonName
	case config.CertificateDNSName:
		return first(c.DNSNames)
	case config.CertificateEmail:
		return first(c.EmailAddresses)
	case config.CertificateURI:
		if len(c.URIs) == 0 {
			return ""
		}
		return c.URIs[0].String()
	}
	return cmp.Or(c.Subject.CommonName, first(c.DNSNames), first(c.EmailAddresses))
}

// PeerCertificate returns the client's certificate if a connection showed one that a known authority signed; nil otherwise.
func PeerCertificate(s tls.ConnectionState) *x509.Certificate {
	if len(s.VerifiedChains) == 0 || len(s.PeerCertificates) == 0 {
		return nil
	}
	return s.PeerCertificates[0]
}

// kind is the rule by which a peer was admitted.
type kind uint8

const (
	named kind = iota + 1
	theGuest
	anonymous
	bearer // of a certificate whose name is no user
)

// A principal is an authenticated peer.
type principal struct {
	kind     kind
	name     string
	id       uint64 // of a named user
	loopback bool
}

// newGuest returns the guest of a broker without users.
func newGuest(peer netip.Addr) principal {
	return principal{kind: theGuest, name: GuestName, loopback: peer.Unmap().IsLoopback()}
}

// standing reports whether the rule by which a peer was admitted still holds.
func (a *Authority) standing(w principal) bool {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.standingLocked(w)
}

func (a *Authority) standingLocked(w principal) bool {
	switch w.kind {
	case named:
		u := a.users[w.name]
		return u != nil && u.id == w.id
	case bearer:
		return a.admitsBearers() && a.users[w.name] == nil && catalog.CheckName(w.name) == nil
	case theGuest:
		return (a.hasNoUsersLocked() || a.keepsGuestLocked()) && (w.loopback || a.config().Auth.DefaultPasswords == config.DefaultPasswordsAlways)
	case anonymous:
		switch a.config().Auth.Anonymous {
		case "always":
			return true
		case "loopback":
			return w.loopback && a.hasNoUsersLocked()
		}
	}
	return false
}

func (a *Authority) tagsLocked(w principal) []string {
	switch w.kind {
	case named:
		if u := a.users[w.name]; u != nil {
			return slices.Clone(u.tags)
		}
	case theGuest:
		return []string{catalog.TagAdministrator}
	}
	return nil
}

// permissionLocked returns the permission of a peer in a virtual host; nil if it may do nothing there.
func (a *Authority) permissionLocked(w principal, host string) *permission {
	if _, ok := a.hosts[host]; !ok || !a.standingLocked(w) {
		return nil
	}
	switch w.kind {
	case named, bearer:
		return a.grantedLocked(host, w.name)
	case theGuest:
		if a.keepsGuestLocked() {
			return a.grantedLocked(host, GuestName)
		}
	case anonymous:
		if a.users[anonymousName] != nil {
			return a.grantedLocked(host, anonymousName)
		}
	}
	return everything
}
