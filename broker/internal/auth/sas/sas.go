// Package sas verifies what clients of Azure Service Bus show in the place of a password: shared access signatures, the keys behind them,
// and JSON Web Tokens. The result is a Grant for a path. The AMQP 1.0 front end and the ATOM API call it.
//
// A signature is checked with its key, so keys cannot be hashed as passwords are. They are stored encrypted; see seal.go.
package sas

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/sealing"
)

// A Lookup finds the queue or topic at a path, which has the client's spelling. It returns the entity's own name, and its argument
// object.Metadata, which the caller does not change.
type Lookup func(vhost, path string) (name string, metadata map[string]any, ok bool)

// Options configure a Verifier.
type Options struct {
	Authority *auth.Authority
	Config    func() *config.Config // in force
	Logger    *slog.Logger
	// Sealer encrypts the keys. Nil stands for one whose key ends with the process.
	Sealer *sealing.Sealer
	Lookup Lookup
	// IsQueue reports whether an entity that Lookup has found is a queue.
	IsQueue func(vhost, name string) bool
}

// A Verifier turns tokens and keys into grants. Its methods are safe for concurrent use.
type Verifier struct {
	// Totals of Verify and VerifyKey since the start.
	Accepted, Refused atomic.Uint64

	o      Options
	audit  atomic.Pointer[audit.Log] // nil without one
	logged atomic.Int64              // the minute since 1970 in which the log last had a key that does not open
}

// New returns a verifier.
func New(o Options) *Verifier {
	if o.Sealer == nil {
		o.Sealer = sealing.New(nil)
	}
	return &Verifier{o: o}
}

// SetAudit sets the log, which may be nil, in which the verifier records its refusals. Its callers record the logins.
func (v *Verifier) SetAudit(l *audit.Log) { v.audit.Store(l) }

// Verify returns what a shared access signature or a JSON Web Token grants at an audience, which is a URI or a path. The credentials have
// the peer's origin; their VirtualHost, if set, is the only one that the peer may enter. It returns the same errors as
// auth.Authority.Authenticate: their texts are for the peer, and auth.Reason is for the log.
func (v *Verifier) Verify(ctx context.Context, c auth.Credentials, token, audience string) (g *Grant, err error) {
	c = originOf(c)
	if fields, ok := cutScheme(token); ok {
		g, err = v.verifySignature(ctx, &c, fields, audience)
	} else {
		g, err = v.verifyBearer(ctx, c, token, audience)
	}
	v.record(c, err)
	return g, err
}

// VerifyKey is Verify for a peer that shows the key of a user or of the emulator itself, as with SASL PLAIN. The grant is for the whole
// namespace, and does not expire.
func (v *Verifier) VerifyKey(ctx context.Context, c auth.Credentials, name, key string) (*Grant, error) {
	c = originOf(c)
	c.User, c.Password = name, key
	shown := sha256.Sum256([]byte(key))
	g, err := v.logIn(ctx, c, func() (holder, error) {
		return v.findHolder(c, "", func(key string) bool {
			own := sha256.Sum256([]byte(key))
			return subtle.ConstantTimeCompare(own[:], shown[:]) == 1
		})
	})
	v.record(c, err)
	return g, err
}

// HasKey reports whether VerifyKey knows a key of that name. For other names, SASL PLAIN has a password.
func (v *Verifier) HasKey(name string) bool {
	if _, keys, found := v.o.Authority.UserKeys(name); found {
		return keys.Primary != "" || keys.Secondary != ""
	}
	return name == auth.EmulatorKeyName
}

// originOf returns those credentials that tell where a peer is, and none that claim who it is.
func originOf(c auth.Credentials) auth.Credentials {
	return auth.Credentials{Peer: c.Peer, Listener: c.Listener, Certificate: c.Certificate, Connected: c.Connected, VirtualHost: c.VirtualHost}
}

// verifySignature adds the key's name and the virtual host to the credentials.
func (v *Verifier) verifySignature(ctx context.Context, c *auth.Credentials, fields, audience string) (*Grant, error) {
	s, malformed := parseSignature(fields)
	at, badAudience := parseAudience(audience)
	c.User = strings.Clone(s.keyName) // the grant must not keep the token in memory
	elsewhere := v.place(c, s.resource.host)
	g, err := v.logIn(ctx, *c, func() (holder, error) {
		if err := cmp.Or(malformed, badAudience, elsewhere); err != nil {
			return holder{}, err
		}
		h, err := v.findHolder(*c, at.path, s.isSignedWith)
		hosts := v.o.Config().ServiceBus.Hosts
		switch {
		case err != nil:
			return holder{}, err
		case !time.Now().Before(s.expires):
			return holder{}, auth.OpenRefusal("the token has expired at %s", s.expires.UTC().Format(time.RFC3339))
		case !covers(strings.ToLower(s.resource.path), at.path):
			return holder{}, auth.OpenRefusal("the token is signed for another path")
		case at.host != "" && hosts[at.host] != hosts[s.resource.host]:
			return holder{}, auth.OpenRefusal("the token is signed for another host")
		}
		return h, nil
	})
	if err == nil {
		g.Path, g.Expires = at.lowerPath(), s.expires
	}
	return g, err
}

// verifyBearer asks the login sources.
func (v *Verifier) verifyBearer(ctx context.Context, c auth.Credentials, token, audience string) (*Grant, error) {
	if bare, ok := auth.CutBearer(token); ok {
		token = bare
	}
	at, err := parseAudience(audience)
	if token == "" || len(token) > auth.MaxTokenBytes {
		err = auth.OpenRefusal("a token must have 1 to %d bytes", auth.MaxTokenBytes)
	}
	if err = cmp.Or(err, v.place(&c, at.host)); err != nil {
		return v.logIn(ctx, c, func() (holder, error) { return holder{}, err }) // which counts the failure
	}
	c.Password, c.Token = token, true
	access, err := v.o.Authority.Authenticate(ctx, c)
	if err == nil {
		access, err = v.enter(access)
	}
	if err != nil {
		return nil, err
	}
	return &Grant{Access: access, Path: at.lowerPath(), Rights: allRights, Expires: access.Expires(), RightsBytes: access.MemoryBytes()}, nil
}

// place gives credentials the virtual host of a host name, if serviceBus.hosts has that name.
func (v *Verifier) place(c *auth.Credentials, host string) error {
	mapped := v.o.Config().ServiceBus.Hosts[host]
	if mapped != "" && c.VirtualHost != "" && mapped != c.VirtualHost {
		return auth.OpenRefusal("the token is for another virtual host than the connection")
	}
	c.VirtualHost = cmp.Or(c.VirtualHost, mapped)
	return nil
}

// logIn returns the grant of the key that find returns, for the whole namespace and for ever.
func (v *Verifier) logIn(ctx context.Context, c auth.Credentials, find func() (holder, error)) (*Grant, error) {
	var h holder
	access, err := v.o.Authority.AuthenticateKey(ctx, c, func() (_ auth.Principal, err error) {
		h, err = find()
		return h.principal, err
	})
	if err == nil {
		access, err = v.enter(access)
	}
	if err != nil {
		return nil, err
	}
	return &Grant{Access: access, Rights: h.rights, hasKey: h.hasKey}, nil
}

// enter returns an access in a virtual host, if neither the host name nor the caller has chosen one.
func (v *Verifier) enter(access *auth.Access) (*auth.Access, error) {
	if access.VirtualHost() != "" {
		return access, nil
	}
	return access.In(cmp.Or(access.OnlyVirtualHost(), v.o.Config().ServiceBus.DefaultVirtualHost()))
}

// record counts the result of a verification, and writes a refusal into the audit log.
func (v *Verifier) record(c auth.Credentials, err error) {
	if err == nil {
		v.Accepted.Add(1)
		return
	}
	if !errors.Is(err, auth.ErrBusy) {
		v.Refused.Add(1)
	}
	if log := v.audit.Load(); log.TakesRefusal(c.Peer) {
		by := audit.Actor{Log: log, Via: config.DialectServiceBus, Listener: c.Listener}
		if c.Peer.IsValid() {
			by.Address = netip.AddrPortFrom(c.Peer, 0).String()
		}
		by.RefusedLogin(v.o.Authority, c, err)
	}
}
