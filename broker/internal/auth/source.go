package auth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A LoginSource is an entry of auth.sources, ready to be asked. It maps the Claims of its Authenticator to a principal.
type LoginSource struct {
	config        config.LoginSource
	authenticator Authenticator // nil for the kinds internal and anonymous
	directory     *directory    // nil unless the authenticator is a Directory
	authorizer    Authorizer    // nil unless the authenticator is one
	checks        lookups       // of the authorizer; apart from the logins, which no client's topics may displace
	pageLogins    turns         // of the authenticator, if it is an Issuer
	byMode        bool          // the authorizer's questions have the mode
	counts        *SourceCounts
	edition       *edition
}

// SourceCounts count the answers of a login source, cached ones included.
type SourceCounts struct {
	Admitted, Refused, Unknown, Failed atomic.Uint64
	// Lookups counts the questions about logins that a directory was asked.
	Lookups atomic.Uint64
	// CheckLookups counts the questions about rights that a server was asked, and FailedChecks the operations that have got no answer.
	CheckLookups, FailedChecks atomic.Uint64
}

// NewLoginSource returns the source of a valid configuration. The counts may have been used by a former source of the same name.
func NewLoginSource(c config.LoginSource, authenticator Authenticator, counts *SourceCounts) *LoginSource {
	s := &LoginSource{config: c, authenticator: authenticator, counts: counts, edition: new(edition), checks: lookups{cacheTime: c.CacheTime(), outageTime: c.OutageTime()}}
	s.byMode = c.HTTP != nil && c.HTTP.AsksAboutQoSOrRetain()
	s.authorizer, _ = authenticator.(Authorizer)
	if d, ok := authenticator.(Directory); ok {
		s.directory = &directory{lookups: lookups{cacheTime: c.CacheTime()}, source: s, server: d}
	}
	return s
}

// Name returns the name of the source.
func (s *LoginSource) Name() string { return s.config.Name }

// Counts returns the counts of the source.
func (s *LoginSource) Counts() *SourceCounts { return s.counts }

// serves reports whether the source is asked about a peer. Access.In checks a virtual host that is named later.
func (s *LoginSource) serves(c Credentials) bool {
	return s.config.ServesListener(c.Listener) && (c.VirtualHost == "" || s.config.ServesVirtualHost(c.VirtualHost))
}

func (s *LoginSource) forget() {
	if s.directory != nil {
		s.directory.forget()
		s.checks.forget()
	}
	if f, ok := s.authenticator.(Forgetter); ok {
		f.Forget()
	}
}

// An answer is the result of an Authenticator, mapped by the source's configuration.
type answer struct {
	user     string
	rights   *rights // nil with internalUsers
	memo     string
	caseless bool      // the source ignores the case of names
	expires  time.Time // of the credential
	outdated time.Time // when the server must be asked again
	err      error     // as of Authenticator.Authenticate
}

// identify returns the principal that the source has for an attempt. Its errors are those of an Authenticator, and ErrBusy.
func (s *LoginSource) identify(ctx context.Context, t *attempt) (p Principal, err error) {
	var found answer
	switch {
	case s.config.Anonymous != nil && t.isNameless() && (t.Certificate == nil || t.authority.CertificateUser(t.Certificate) == ""):
		s.counts.Admitted.Add(1)
		return Principal{kind: anonymous, login: newLogin(s.config.Name, terms{})}, nil
	case s.authenticator == nil:
		return p, ErrNextSource
	case s.directory != nil:
		found = s.directory.lookUp(ctx, t)
	default:
		found = s.ask(ctx, t.authority, t.Credentials)
	}
	if s.config.Token != nil && (found.err == nil || errors.Is(found.err, ErrOtherAudience)) {
		t.Token = true // it is valid somewhere, so no directory may get it as a password
	}
	if err = found.err; err == nil {
		p, err = s.principalOf(t, found)
	}
	switch {
	case err == nil:
		p.login.aliases = aliasesOf(p.name, t.authority.claimedName(t.Credentials), found.caseless)
		s.counts.Admitted.Add(1)
	case err == ErrNextSource:
	case errors.Is(err, ErrNextSource):
		s.counts.Unknown.Add(1)
	case errors.Is(err, ErrCredentials):
		s.counts.Refused.Add(1)
	default:
		s.counts.Failed.Add(1)
	}
	return p, err
}

// ask calls the authenticator, within the source's timeout.
func (s *LoginSource) ask(ctx context.Context, a *Authority, c Credentials) answer {
	var claims Claims
	err := s.inTime(ctx, func(ctx context.Context) (err error) {
		claims, err = s.authenticator.Authenticate(ctx, c)
		return err
	})
	if err != nil {
		return answer{err: err}
	}
	return s.answerOf(a, claims, c)
}

// inTime calls a function with the source's timeout. Its failure becomes ErrBusy if it has not had that time.
func (s *LoginSource) inTime(ctx context.Context, call func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, s.config.Timeout())
	defer cancel()
	err := call(limited)
	if end, hasEnd := ctx.Deadline(); isFailure(err) && (ctx.Err() != nil || hasEnd && !time.Now().Before(end)) {
		return errBusy(ctx)
	}
	return err
}

// isFailure reports whether the error of an Authenticator is none of its answers.
func isFailure(err error) bool {
	return err != nil && !errors.Is(err, ErrNextSource) && !errors.Is(err, ErrCredentials)
}

// answerOf applies require, grants and the prefix to claims.
func (s *LoginSource) answerOf(a *Authority, claims Claims, c Credentials) answer {
	name := claims.User
	if s.config.InternalUsers && claims.IgnoreCase && strings.EqualFold(name, c.User) {
		name = c.User // as the catalogue spells it
	}
	found := answer{user: s.config.UserPrefix + name, memo: claims.Memo, caseless: claims.IgnoreCase, expires: claims.Expires}
	if err := errors.Join(catalog.CheckName(name), catalog.CheckName(found.user)); err != nil {
		return answer{err: Refusal("the user's name must have 1 to 255 bytes of UTF-8 without NUL, and is %.*q", maxLogged, found.user)}
	}
	if c.Notes != nil {
		s.noteAttributes(c.Notes, &claims)
	}
	if attribute, ok := claims.match(s.config.Require, &c); !ok {
		return answer{err: Refusal("%s of user %q does not match require", attribute, found.user)}
	}
	if s.config.InternalUsers {
		return found
	}

	r := storedRights{Tags: slices.Clone(claims.Tags), Scopes: claims.Scopes, Topics: claims.Topics, Delegated: claims.Delegated}
	for _, g := range s.config.Grants {
		if _, ok := claims.match(g.Match, nil); ok {
			r.Roles, r.Tags = append(r.Roles, g.Roles...), append(r.Tags, g.Tags...)
		}
	}
	r.Roles, r.Tags = sortedSet(r.Roles), sortedSet(r.Tags)
	if c.Notes != nil {
		a.noteUnused(c.Notes, &r, c.VirtualHost)
	}
	if prefix := s.config.RoleUsersPrefix; prefix != "" {
		r.Member, r.MemberPrefix = found.user, prefix
	}
	if len(r.Topics) > 0 {
		if r.TopicHosts = s.config.VirtualHosts; len(r.TopicHosts) == 0 {
			r.TopicHosts = []string{object.DefaultVirtualHost}
		}
	}
	text, err := json.Marshal(r)
	switch {
	case err != nil:
		return answer{err: fmt.Errorf("encode the rights of user %q: %w", found.user, err)}
	case len(text) > maxRightsBytes:
		return answer{err: OpenRefusal("the rights of the credential take %d bytes, more than %d: use wildcards or roles", len(text), maxRightsBytes)}
	}
	found.rights = a.rights.of(string(text))
	return found
}

func sortedSet(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

// match reports whether every pattern matches a value of its attribute, and otherwise names an attribute that fails. With credentials,
// %u and %c stand for their user name and client id.
func (c *Claims) match(patterns config.Match, sent *Credentials) (failing string, ok bool) {
	fold := func(text string) string { return text }
	if c.IgnoreCase {
		fold = strings.ToLower
	}
	for attribute, pattern := range patterns {
		if sent != nil && lacks(pattern, placeholders{user: sent.User, client: sent.ClientID}) {
			return attribute, false
		}
		if c.NormalizePattern != nil {
			pattern = c.NormalizePattern(attribute, pattern)
		}
		parts := strings.Split(pattern, "*")
		for i := range parts {
			if sent != nil {
				parts[i] = strings.NewReplacer("%u", sent.User, "%c", sent.ClientID).Replace(parts[i])
			}
			parts[i] = fold(parts[i])
		}
		if !slices.ContainsFunc(c.valuesOf(attribute), func(value string) bool { return matchesParts(parts, fold(value)) }) {
			return attribute, false
		}
	}
	return "", true
}

func (c *Claims) valuesOf(attribute string) []string {
	if attribute == "user" {
		return []string{c.User}
	}
	return c.Attribute(attribute)
}

// principalOf returns the principal for a yes.
func (s *LoginSource) principalOf(t *attempt, found answer) (Principal, error) {
	now, given := time.Now(), terms{rights: found.rights, grants: s.edition}
	if limit := now.Add(time.Duration(s.config.MaxLoginSeconds) * time.Second); s.config.MaxLoginSeconds > 0 && (found.expires.IsZero() || limit.Before(found.expires)) {
		found.expires = limit
	}
	if !found.expires.IsZero() {
		given.expires = max(found.expires.Unix(), 1)
	}
	if found.rights.isDelegated() {
		given.client = ClientOf(t.Credentials)
		given.client.Memo, given.client.began = found.memo, now
	}
	settings := &t.authority.config().Auth
	u, _ := t.authority.find(found.user)
	if u == nil {
		found.user = settings.UserName(&s.config, found.user)
		u, _ = t.authority.find(found.user)
	}
	switch {
	case given.hasExpired(now):
		return Principal{}, OpenRefusal("the credential has expired at %s", found.expires.UTC().Format(time.RFC3339))
	case s.config.InternalUsers && (u == nil || u.keptGuest):
		return Principal{}, UnknownUser("%q is no user of the broker, which internalUsers demands", found.user)
	case s.config.InternalUsers && s.directory != nil && s.directory.keepsInternal(t.authority, found.user): // under another name than it has sent
		return Principal{}, Refusal("%q is an administrator with a password, for whom no directory can answer", found.user)
	case s.config.InternalUsers:
		return Principal{kind: named, name: u.name, id: u.id, login: newLogin(s.config.Name, given)}, nil
	case u != nil:
		return Principal{}, UnknownUser("%q is the name of an internal user: delete that user, or set userPrefix or internalUsers", found.user)
	case catalog.CheckName(found.user) != nil:
		return Principal{}, Refusal("the user's name is too long with the prefix of its source: %.*q", maxLogged, found.user)
	case !settings.HasUserName(&s.config, found.user):
		return Principal{}, Refusal("%q begins with the prefix of another login source: give this source a userPrefix", found.user)
	}
	return Principal{kind: external, name: found.user, login: newLogin(s.config.Name, given)}, nil
}
