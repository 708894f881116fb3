package auth

import (
	"context"
	"crypto/x509"
	"errors"
	"net/netip"
	"net/url"
	"strings"
)

// Credentials are a peer's user name, password, certificate and address.
type Credentials struct {
	User, Password string
	Token          bool // the peer has sent the password as a bearer token, so it is no user's password
	// Certificate is the client's certificate, verified by the listener (see PeerCertificate). Without a password it determines the
	// user, by auth.certificateName.
	Certificate *x509.Certificate
	// Unverified is a certificate of any authority whose key the peer has, and HostName the name by which the peer has reached the broker.
	// Only listeners for devices set them.
	Unverified *x509.Certificate
	HostName   string
	Anonymous  bool // the peer gave no name
	AdminAPI   bool // the peer calls an HTTP API
	Connected  bool // the peer has an open connection, to which no automatic ban applies
	// passwordOnly is set by a mechanism in which the peer has chosen to prove a password, and may not come in otherwise.
	passwordOnly bool
	Peer         netip.Addr // for loopback rules and for counting failures
	Relayed      bool       // the peer may be a proxy or a foreign web page; see package ambient
	Listener     string     // the entry of config.Config.Listeners at which the peer has arrived
	// VirtualHost is where the peer wants to enter; empty for the admin API, which covers all virtual hosts.
	VirtualHost string
	ClientID    string // of MQTT
	Instance    bool   // a dialect has made the client id up for this connection
	// PathHost is the virtual host in the path of a request to RabbitMQ's HTTP API. A web service is told of it, and it restricts nothing.
	PathHost string
	// Notes is nil unless an administrator checks the credentials.
	Notes *Notes
}

// showsCertificate reports whether a peer has a certificate and no password.
func (c *Credentials) showsCertificate() bool {
	return c.Certificate != nil && !c.passwordOnly && (c.Password == "" || c.Anonymous)
}

// isNameless reports whether a peer asks to come in without a name.
func (c *Credentials) isNameless() bool { return c.Anonymous && !c.passwordOnly }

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
	access, err := a.logIn(ctx, c)
	a.countFailure(err)
	return access, err
}

// logIn is Authenticate without the count of failures.
func (a *Authority) logIn(ctx context.Context, c Credentials) (*Access, error) {
	p, err := a.identifyUnlessBanned(ctx, c)
	if err != nil {
		return nil, err
	}
	return a.admit(p, c)
}

// countFailure counts the error of a login, unless the broker has not judged the login, or has refused only its virtual host.
func (a *Authority) countFailure(err error) {
	switch _, denied := errors.AsType[*Denied](err); {
	case errors.Is(err, ErrBanned):
		a.bans.refusals.Add(1)
	case err != nil && !denied && !errors.Is(err, ErrBusy):
		a.failures.Add(1)
	}
}

// admit gives an authenticated peer access to the virtual host.
func (a *Authority) admit(p Principal, c Credentials) (*Access, error) {
	if err := a.checkHold(p); err != nil {
		return nil, err
	}
	if err := a.checkListener(p, c); err != nil {
		return nil, err
	}
	if !a.mayBe(p, c.ClientID) {
		return nil, ErrClientID
	}
	access := &Access{authority: a, principal: p, host: c.VirtualHost, clientID: c.ClientID, instance: c.Instance, certified: attributesOf(c.Certificate)}
	if err := access.CheckBans(c); err != nil {
		return nil, err
	}
	access.account, access.hasAccount = a.limiterOf(p)
	if err := access.enter(); err != nil {
		return nil, err
	}
	return access, nil
}

// maxLogged is how much of a name the log gets. A name may be as long as a packet.
const maxLogged = 100

// refuse returns ErrCredentials, and for the log the user as whom the client failed to log in.
func refuse(user, why string) error { return Refusal("user %.*q: %s", maxLogged, user, why) }

// UnescapeName returns a name of the form VHOST:USER that a client has left as its URL had it, with an escaped colon. Clients such as
// Mosquitto's do so. Other names stay as they are.
func UnescapeName(name string) string {
	if strings.Contains(name, "%3A") && !strings.Contains(name, ":") {
		if plain, err := url.PathUnescape(name); err == nil {
			return plain
		}
	}
	return name
}
