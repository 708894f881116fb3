package auth

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
)

// Credentials are a peer's user name, password, certificate and address.
type Credentials struct {
	User, Password string
	// Certificate is the client's certificate, verified by the listener (see PeerCertificate). Without a password it determines the
	// user, by auth.certificateName.
	Certificate *x509.Certificate
	Anonymous   bool // the peer gave no name
	// passwordOnly is set by a mechanism in which the peer has chosen to prove a password, and may not come in otherwise.
	passwordOnly bool
	Peer         netip.Addr // for loopback rules and for counting failures
	// VirtualHost is where the peer wants to enter; empty for the admin API, which covers all virtual hosts.
	VirtualHost string
	ClientID    string // of MQTT
}

// An Authenticator is a login source: it identifies a peer. The Authority asks its sources in order, and then decides about
// client ids, virtual hosts and permissions in the same way for all of them. A new source joins LoginSources in server/server.go.
type Authenticator interface {
	// Authenticate returns the principal that the credentials prove, or ErrNextSource to let the next source decide. Any other error
	// refuses the login, and the peer sees its text. It is called concurrently, and may block until ctx ends.
	Authenticate(ctx context.Context, a *Authority, c Credentials) (Principal, error)
}

// ErrNextSource is the answer of an Authenticator to credentials that are not for it.
var ErrNextSource = errors.New("the credentials are for another login source")

// BuiltInSources returns the login sources that need nothing but the catalogue and the configuration. They end a chain: passwords
// decide about all credentials, so that the time of a refusal does not reveal whether a user exists.
func BuiltInSources() []Authenticator {
	return []Authenticator{certificates{}, anonymousClients{}, passwords{}}
}

// The ways in which authentication fails. The texts are fit for a peer: they do not reveal which half was wrong.
var (
	ErrCredentials = errors.New("user name or password is wrong, or the certificate names no user")
	ErrAnonymous   = errors.New("clients without a user name are not admitted")
	ErrClientID    = errors.New("the user may not have this client id")
)

// GuestName is the user that exists, with itself as password, while there is no other user. It is a default password: see
// defaultPasswords.
const GuestName = "guest"

// Authenticate identifies a peer and decides whether it may enter the virtual host. The error is one of the Err values or a
// *Denied. The context bounds the wait for the password to be verified: see ErrBusy.
func (a *Authority) Authenticate(ctx context.Context, c Credentials) (*Access, error) {
	p, err := a.identify(ctx, c)
	if err != nil {
		a.countFailure(err)
		return nil, err
	}
	access, err := a.admit(p, c)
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
func (a *Authority) admit(p Principal, c Credentials) (*Access, error) {
	if !a.mayBe(p, c.ClientID) {
		return nil, ErrClientID
	}
	access := &Access{authority: a, principal: p, host: c.VirtualHost, clientID: c.ClientID, certified: attributesOf(c.Certificate)}
	access.account, access.hasAccount = a.limiterOf(p)
	if err := access.enter(); err != nil {
		return nil, err
	}
	return access, nil
}

// identify returns the answer of the first source that decides about the credentials.
func (a *Authority) identify(ctx context.Context, c Credentials) (Principal, error) {
	for _, source := range a.sources {
		if p, err := source.Authenticate(ctx, a, c); !errors.Is(err, ErrNextSource) {
			return p, err
		}
	}
	return Principal{}, refuse(c.User, "no login source knows the user")
}

// refuse returns ErrCredentials, and for the log the user as whom the client failed to log in. A name may be as long as a packet.
func refuse(user, why string) error {
	const maxLogged = 100
	return &Failure{Err: ErrCredentials, Why: fmt.Sprintf("user %.*q: %s", maxLogged, user, why)}
}
