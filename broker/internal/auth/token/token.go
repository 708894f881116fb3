// Package token is the login source for JSON Web Tokens (RFC 7519), which clients send in place of a password. It verifies their signatures
// with configured keys or with the keys that their issuer publishes, and reads RabbitMQ's scopes and EMQX's acl from their claims.
// Package loginsource makes a Source for each issuer.
package token

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

// A Source verifies the tokens of one issuer. It is safe for concurrent use.
type Source struct {
	config     config.TokenSource
	algorithms []jose.SignatureAlgorithm
	keys       []jose.JSONWebKey // from files
	issuer     *issuer           // nil if all keys are in files
	processors *auth.Processors
	decisive   []string    // the claims without which a user may have more rights, since a role or a rule can deny
	postSecret atomic.Bool // the provider has last accepted the page's secret in the form
}

// New returns the source of a valid configuration. Files has the contents of the files that the configuration names.
func New(c config.LoginSource, files map[string][]byte, secure *tls.Config, processors *auth.Processors) (*Source, error) {
	s := &Source{config: *c.Token, processors: processors, decisive: c.Attributes()}
	if !s.config.IgnoreACL {
		s.decisive = append(s.decisive, "acl")
	}
	names := s.config.Algorithms
	if len(names) == 0 {
		names = config.TokenAlgorithms
	}
	for _, name := range names {
		s.algorithms = append(s.algorithms, jose.SignatureAlgorithm(name))
	}
	for _, k := range s.config.Keys {
		keys, err := readKeys(k, files)
		if err != nil {
			return nil, err
		}
		if secret, ok := keys[0].Key.([]byte); ok {
			if err := s.config.CheckSecret(len(secret)); err != nil {
				return nil, fmt.Errorf("%s: %w", k.SecretFile, err)
			}
		}
		s.keys = append(s.keys, keys...)
	}
	if c.AsksServer() {
		s.issuer = newIssuer(c, secure)
	}
	return s, nil
}

// Authenticate implements auth.Authenticator.
func (s *Source) Authenticate(ctx context.Context, c auth.Credentials) (auth.Claims, error) {
	if !strings.HasPrefix(c.Password, "e") || strings.Count(c.Password, ".") != 2 { // "e" begins the base64 of a JSON object
		return auth.Claims{}, auth.ErrNextSource
	}
	if len(c.Password) > auth.MaxTokenBytes {
		return auth.Claims{}, auth.OpenRefusal("the token has %d bytes, more than %d", len(c.Password), auth.MaxTokenBytes)
	}
	signed, err := jose.ParseSignedCompact(strings.TrimSpace(c.Password), s.algorithms)
	if unexpected, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok {
		return auth.Claims{}, auth.UnknownUser("the token's algorithm %.20q is not allowed", unexpected.Got)
	}
	if err != nil { // it may be a password, so the log gets no part of it
		return auth.Claims{}, auth.UnknownUser("the password is no well-formed token")
	}
	claims, err := decodeClaims(signed.UnsafePayloadWithoutVerification())
	if err != nil {
		return auth.Claims{}, auth.UnknownUser("the token's payload is no JSON object")
	}
	if name, _ := claims["iss"].(string); s.config.Issuer != "" && name != s.config.Issuer {
		return auth.Claims{}, auth.UnknownUser("the token's issuer is %.200q, not %q", name, s.config.Issuer)
	}
	if err := s.verify(ctx, signed, c.Peer); err != nil {
		return auth.Claims{}, err
	}
	out, err := s.interpret(claims, c.User, time.Now())
	if err == nil && c.Notes != nil {
		s.noteIgnoredScopes(c.Notes, claims)
	}
	return out, err
}

// verify checks the signature of a token. If no known key has made it, the issuer may have a new key.
func (s *Source) verify(ctx context.Context, signed *jose.JSONWebSignature, peer netip.Addr) error {
	var busy error
	isSignedBy := func(keys []jose.JSONWebKey) bool {
		if len(keys) == 0 || busy != nil {
			return false
		}
		var turn *auth.Turn
		if turn, busy = s.processors.Enter(ctx, peer); busy != nil {
			return false
		}
		defer turn.Leave()
		return isSignedByAny(signed, keys)
	}
	if isSignedBy(s.keys) {
		return nil
	}
	header := signed.Signatures[0].Header
	if s.issuer != nil && !isSymmetric(header.Algorithm) {
		ok, err := s.issuer.hasSigned(ctx, isSignedBy)
		if ok || err != nil {
			return cmp.Or(busy, err)
		}
	}
	if busy != nil {
		return busy
	}
	why := fmt.Sprintf("no key verifies the token's signature, which has the algorithm %s and the key id %.100q", header.Algorithm, header.KeyID)
	need := config.SecretBytes(header.Algorithm)
	for _, k := range s.keys {
		if secret, ok := k.Key.([]byte); ok && len(secret) < need {
			why += fmt.Sprintf("; a secret has %d bytes, and %s needs at least %d", len(secret), header.Algorithm, need)
		}
	}
	if s.config.Issuer == "" { // the token may be for another source
		return auth.UnknownUser("%s", why)
	}
	return auth.Refusal("%s", why)
}

// maxClockSkew is by how much the issuer's clock may be ahead, for the claim nbf.
const maxClockSkew = 30 * time.Second

// interpret checks the claims of a token whose signature is right. Sent is the user name that the client has sent.
func (s *Source) interpret(claims claimSet, sent string, now time.Time) (out auth.Claims, err error) {
	if out.Expires, err = claims.time("exp"); err != nil {
		return out, err
	}
	audiences := wordsOf(claims["aud"])
	if only, isText := claims["aud"].(string); isText { // RFC 7519 §4.1.3
		audiences = []string{only}
	}
	notBefore, err := claims.time("nbf")
	switch {
	case err != nil:
		return out, err
	case notBefore.After(now.Add(maxClockSkew)):
		return out, auth.OpenRefusal("the token is not valid before %s", notBefore.UTC().Format(time.RFC3339))
	case !s.config.AnyAudience && !slices.ContainsFunc(audiences, s.isAudience):
		// Another source may have the same issuer and this audience.
		why := fmt.Sprintf("the token's audience is %.200q, and not one of %q", strings.Join(audiences, ", "), s.config.Audiences)
		return out, &auth.Failure{Err: auth.ErrOtherAudience, Why: why}
	}
	if out.User, err = s.userOf(claims, sent); err != nil {
		return out, err
	}
	if i := slices.IndexFunc(s.decisive, claims.omits); i >= 0 {
		return out, auth.OpenRefusal("the issuer has left the claim %s out of the token, as it does with too many groups: "+
			"let it send only the groups that are assigned to this application", s.decisive[i])
	}
	if !s.config.IgnoreACL {
		if out.Topics, err = ReadACL(claims["acl"]); err != nil {
			return out, auth.OpenRefusal("the token's claim acl: %v", err)
		}
	}
	out.Scopes, out.Tags = s.scopesOf(claims)
	out.Attribute = claims.texts
	return out, nil
}

func (s *Source) isAudience(name string) bool { return slices.Contains(s.config.Audiences, name) }

// sentName is the entry of userClaims that stands for the user name which the client has sent.
const sentName = "%u"

func (s *Source) userOf(claims claimSet, sent string) (string, error) {
	names := s.config.UserClaims
	if len(names) == 0 {
		names = []string{"sub"}
	}
	for _, name := range names {
		if name == sentName && sent != "" {
			return sent, nil
		}
		if found := claims.find(name); len(found) == 1 {
			if user, _ := found[0].(string); user != "" {
				return user, nil
			}
		}
	}
	return "", auth.OpenRefusal("the token has no user name as text in %s", strings.Join(names, " or "))
}

// Forget implements auth.Forgetter.
func (s *Source) Forget() {
	if s.issuer != nil {
		s.issuer.forget()
	}
}
