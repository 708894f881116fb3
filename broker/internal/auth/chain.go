package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// The chain asks the login sources in their order. A yes or a no ends it, and "unknown user" or a failure passes on to the next source.
// The broker's own users end the chain, unless it has them at an earlier place.
//
// The name of an internal user belongs to that user. No source can give it to another peer, and no directory is asked about it. So an
// internal user's password stays in the broker, and its login never waits for a server. A source with internalUsers is the exception,
// but not for the password of an administrator.

// SetLoginSources replaces the chain. Logins that have begun may still use the former sources.
func (a *Authority) SetLoginSources(sources []*LoginSource) {
	changed := false
	for _, s := range sources {
		if former := a.loginSource(s.Name()); former != nil && former != s {
			s.succeed(former)
			changed = true
		}
	}
	a.chain.Store(&sources)
	if changed {
		a.Refresh()
	}
}

// LoginSources returns the chain, which must not be changed.
func (a *Authority) LoginSources() []*LoginSource { return *a.chain.Load() }

// loginSource returns the source of a name; nil if there is none.
func (a *Authority) loginSource(name string) *LoginSource {
	for _, s := range a.LoginSources() {
		if s.Name() == name {
			return s
		}
	}
	return nil
}

// An attempt is the way of one login through the chain.
type attempt struct {
	Credentials
	authority *Authority

	reasons []string // of the sources that have not admitted the peer
	barred  []string // the virtual hosts whose sources have refused the peer
	refused error    // by a source
	failed  bool     // a source has given no answer
	guessed bool     // a directory has judged the password
	waited  bool     // for the throttle
	late    bool     // the throttle has delayed it
}

// identify returns the principal that credentials prove.
func (a *Authority) identify(ctx context.Context, c Credentials) (Principal, error) {
	t := attempt{Credentials: c, authority: a}
	for _, s := range a.LoginSources() {
		if !s.serves(c) {
			continue
		}
		if s.config.Internal != nil && a.isInternal(c) {
			break
		}
		p, err := s.identify(ctx, &t)
		switch {
		case err == nil:
			p.login.barred = t.barred
			return p, (&Access{authority: a, principal: p, host: c.VirtualHost}).askToConnect(ctx)
		case errors.Is(err, ErrBusy):
			return Principal{}, err
		}
		if t.note(s, err); !errors.Is(err, ErrCredentials) {
			continue
		}
		if c.VirtualHost != "" || len(s.config.VirtualHosts) == 0 {
			t.countGuess()
			return Principal{}, t.refusal()
		}
		t.barred = append(t.barred, s.config.VirtualHosts...) // an AMQP client names its virtual host later, and it may be another one
	}
	if len(t.reasons) == 0 && !c.Token || a.isInternal(c) {
		return a.identifyInternal(ctx, c)
	}
	switch t.countGuess(); {
	case t.failed:
		return Principal{}, &Failure{Err: errSourceFailed, Why: t.why()}
	case t.refused == nil && a.isStranger(c):
		return a.identifyAnonymous(c)
	}
	return Principal{}, t.refusal()
}

// errSourceFailed is ErrBusy for a login that a source could have admitted.
var errSourceFailed = errcode.Wrap(errcode.Unavailable, "a login source gives no answer: try again", ErrBusy)

// note records an answer other than yes.
func (t *attempt) note(s *LoginSource, err error) {
	switch {
	case err == ErrNextSource:
		return
	case errors.Is(err, ErrCredentials):
		t.refused = err
	case !errors.Is(err, ErrNextSource):
		t.failed = true
	}
	t.reasons = append(t.reasons, fmt.Sprintf("source %q: %s", s.config.Name, Reason(err)))
}

func (t *attempt) why() string {
	reasons := cmp.Or(strings.Join(t.reasons, "; "), "no login source takes this token")
	if t.User == "" {
		return reasons
	}
	return fmt.Sprintf("user %.*q: %s", maxLogged, t.User, reasons)
}

// countGuess counts an attempt that no source has admitted as a wrong password, if a directory has judged the password.
func (t *attempt) countGuess() {
	if t.guessed {
		t.authority.throttle.failed(t.Credentials, nil, Proof{}, time.Now())
	}
}

// refusal returns the error of an attempt that no source has admitted.
func (t *attempt) refusal() error {
	refusal := &Failure{Err: ErrCredentials, Why: t.why()}
	if f, ok := errors.AsType[*Failure](t.refused); ok {
		refusal.Err = f.Err
	}
	return refusal
}

// isInternal reports whether credentials are meant for a user of the catalogue, or for guest.
func (a *Authority) isInternal(c Credentials) bool {
	if c.Token {
		return false
	}
	name := c.User
	if c.showsCertificate() {
		name = a.CertificateUser(c.Certificate)
	}
	u, alone := a.find(name)
	return u != nil || alone && c.User == GuestName && c.Password == GuestName
}

// identifyInternal identifies a peer by the catalogue and the configuration alone. Passwords decide about all credentials, so that the time
// of a refusal does not reveal whether a user exists.
func (a *Authority) identifyInternal(ctx context.Context, c Credentials) (Principal, error) {
	switch {
	case c.showsCertificate() && a.config().Auth.CertificateName != config.CertificateNone:
		return a.identifyByCertificate(c)
	case c.isNameless() || a.isStranger(c):
		return a.identifyAnonymous(c)
	}
	return a.identifyByPassword(ctx, c)
}

// admitsInternal reports whether a listener admits the peers that identifyInternal and SCRAM identify.
func (a *Authority) admitsInternal(listener string) bool {
	return !slices.ContainsFunc(a.LoginSources(), func(s *LoginSource) bool { return s.config.Internal != nil && !s.config.ServesListener(listener) })
}

// checkListener returns an error if a listener does not admit an internal peer. The admin API admits every administrator.
func (a *Authority) checkListener(p Principal, c Credentials) error {
	isAdminAPI := strings.HasPrefix(c.Listener, "http")
	if p.login != nil || a.admitsInternal(c.Listener) || isAdminAPI && slices.Contains(a.standing(p).tags, catalog.TagAdministrator) {
		return nil
	}
	return refuse(p.name, "auth.sources has no internal users on listener "+c.Listener)
}

// MayUse reports whether the peer could have logged in at a listener.
func (a *Access) MayUse(listener string) bool {
	if s := a.authority.standing(a.principal).source; s != nil {
		return s.ServesListener(listener)
	}
	return a.authority.checkListener(a.principal, Credentials{Listener: listener}) == nil
}

// DropCache forgets the cached answers and keys of all login sources. The other nodes of a cluster follow.
func (a *Authority) DropCache() {
	a.AdoptCacheDrop(max(a.LastCacheDrop()+1, uint64(time.Now().UnixMilli())))
}

// LastCacheDrop identifies the last call of DropCache on any node. It only grows.
func (a *Authority) LastCacheDrop() uint64 { return a.lastCacheDrop.Load() }

// AdoptCacheDrop drops the cache, unless it was dropped for this LastCacheDrop or a later one.
func (a *Authority) AdoptCacheDrop(drop uint64) {
	for {
		last := a.lastCacheDrop.Load()
		if drop <= last {
			return
		}
		if a.lastCacheDrop.CompareAndSwap(last, drop) {
			break
		}
	}
	for _, s := range a.LoginSources() {
		s.forget()
	}
	a.Refresh() // publishers keep the answers about their topics
}
