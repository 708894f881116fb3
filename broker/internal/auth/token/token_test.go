package token

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

const (
	issuerURL = "https://login.example"
	secret    = "a secret of more than thirty-two bytes"
)

var rsaKey = sync.OnceValue(func() *rsa.PrivateKey { return must.Get(rsa.GenerateKey(rand.Reader, 2048)) })

func newKey(id string) jose.JSONWebKey {
	return jose.JSONWebKey{Key: must.Get(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), KeyID: id, Algorithm: "ES256"}
}

func inPEM(public any) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: must.Get(x509.MarshalPKIXPublicKey(public))})
}

type fields = map[string]any

// sign returns a token for ann with further claims. A nil claim is left out.
func sign(key jose.JSONWebKey, more fields) string {
	claims := fields{"iss": issuerURL, "aud": "broker", "sub": "ann"}
	maps.Copy(claims, more)
	maps.DeleteFunc(claims, func(_ string, v any) bool { return v == nil })
	signer := must.Get(jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: key}, nil))
	return must.Get(must.Get(signer.Sign(must.Get(json.Marshal(claims)))).CompactSerialize())
}

// withKey returns a source that has one key in a file.
func withKey(key jose.JSONWebKey, c config.TokenSource) *Source {
	c.Issuer, c.Audiences, c.Keys = issuerURL, []string{"broker", "second"}, []config.TokenKey{{File: "key"}}
	return must.Get(New(config.LoginSource{Token: &c}, map[string][]byte{"key": inPEM(key.Public().Key)}, nil, new(auth.Processors)))
}

func ask(s *Source, token string) (auth.Claims, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Second)
	defer cancel()
	return s.Authenticate(ctx, auth.Credentials{User: "sent", Password: token})
}

// answer describes the answer of a source.
func answer(s *Source, token string) string {
	switch claims, err := ask(s, token); {
	case err == nil:
		return "yes: " + claims.User
	case errors.Is(err, auth.ErrNextSource):
		return "unknown: " + auth.Reason(err)
	case errors.Is(err, auth.ErrCredentials):
		return "no: " + auth.Reason(err)
	default:
		return "failed: " + err.Error()
	}
}

func expect(t *testing.T, what string, s *Source, token, want string) {
	t.Helper()
	kind, detail, _ := strings.Cut(want, ": ")
	if got := answer(s, token); !strings.HasPrefix(got, kind) || !strings.Contains(got, detail) {
		t.Errorf("%s: %.300s; want %s", what, got, want)
	}
}

func TestBadTokens(t *testing.T) {
	key := jose.JSONWebKey{Key: rsaKey(), Algorithm: "RS256"}
	s, encode := withKey(key, config.TokenSource{}), func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }
	good, other := strings.Split(sign(key, nil), "."), strings.Split(sign(key, fields{"sub": "root"}), ".")
	embedding := must.Get(jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: newKey("")}, &jose.SignerOptions{EmbedJWK: true}))
	now := time.Now().Unix()
	for what, c := range map[string]struct{ token, want string }{
		"a good token":               {sign(key, fields{"exp": 1e30, "nbf": float64(now) + 0.5, "aud": []any{1, "x", "second"}}), "yes: ann"},
		"a line break from a file":   {sign(key, nil) + "\r\n", "yes: ann"},
		"a password":                 {"e.g", "unknown: another login source"},
		"a password with dots":       {"e.g.secret", "unknown: no well-formed token"},
		"no signature":               {good[0] + "." + good[1] + ".", "no: no key verifies"},
		"the algorithm none":         {encode(`{"alg":"none"}`) + "." + good[1] + ".", `unknown: "none" is not allowed`},
		"another payload":            {good[0] + "." + other[1] + "." + good[2], "no: no key verifies"},
		"another issuer's key":       {sign(newKey(""), nil), "no: no key verifies"},
		"a key in the header":        {must.Get(must.Get(embedding.Sign(must.Get(base64.RawURLEncoding.DecodeString(good[1])))).CompactSerialize()), "no: no key verifies"},
		"the public key as a secret": {sign(jose.JSONWebKey{Key: inPEM(&rsaKey().PublicKey), Algorithm: "HS256"}, nil), "no: no key verifies"},
		"100 KB":                     {sign(key, fields{"x": strings.Repeat("x", 75_000)}), "no: more than 32768"},
		"another issuer":             {sign(key, fields{"iss": issuerURL + "/"}), "unknown: issuer is"},
		"iss as a list":              {sign(key, fields{"iss": []string{issuerURL}}), "unknown: issuer is"},
		"another audience":           {sign(key, fields{"aud": "brokers"}), "unknown: audience is"},
		"an audience with a space":   {sign(key, fields{"aud": "other broker"}), "unknown: audience is"},
		"no audience":                {sign(key, fields{"aud": nil}), "unknown: audience is"},
		"aud as an object":           {sign(key, fields{"aud": fields{"broker": true}}), "unknown: audience is"},
		"exp as text":                {sign(key, fields{"exp": "never"}), "no: exp is no number"},
		"exp as null":                {sign(key, fields{"exp": json.RawMessage("null")}), "no: exp is no number"},
		"nbf in the future":          {sign(key, fields{"nbf": now + 600}), "no: not valid before"},
		"nbf as a list":              {sign(key, fields{"nbf": []int{1}}), "no: nbf is no number"},
		"sub as a number":            {sign(key, fields{"sub": 7}), "no: no user name"},
		"no sub":                     {sign(key, fields{"sub": nil}), "no: no user name"},
		"acl as text":                {sign(key, fields{"acl": "deny"}), "no: claim acl"},
		"a payload that is a list":   {good[0] + "." + encode("[]") + "." + good[2], "unknown: no JSON object"},
	} {
		expect(t, what, s, c.token, c.want)
	}
	if claims, err := ask(s, sign(key, fields{"exp": -5, "scope": fields{"a": 1}})); err != nil || claims.Expires.IsZero() || len(claims.Scopes) > 0 {
		t.Errorf("an expiry before 1970 must count, and a scope of the wrong type must not: %+v, %v", claims, err)
	}
	expect(t, "an algorithm that is not listed", withKey(key, config.TokenSource{Algorithms: []string{"PS256"}}), sign(key, nil), "unknown: is not allowed")
}

func TestKeyFiles(t *testing.T) {
	_, edwards, _ := ed25519.GenerateKey(nil)
	elliptical, shared := newKey("k"), jose.JSONWebKey{Key: []byte(secret), Algorithm: "HS256"}
	asRSA := jose.JSONWebKey{Key: rsaKey(), Algorithm: "PS256"}
	certificate := certs.PEM(certs.IssueForKey(nil, &x509.Certificate{}, rsaKey()))
	fromWindows := append([]byte("\ufeff"), bytes.ReplaceAll(certificate, []byte("\n"), []byte("\r\n"))...)
	public, private := config.TokenKey{File: "f"}, config.TokenKey{SecretFile: "f"}
	for what, c := range map[string]struct {
		named config.TokenKey
		file  []byte
		key   jose.JSONWebKey
		want  string
	}{
		"Ed25519":              {public, inPEM(edwards.Public()), jose.JSONWebKey{Key: edwards, Algorithm: "EdDSA"}, "yes"},
		"a certificate":        {public, fromWindows, asRSA, "yes"},
		"a JSON Web Key":       {public, must.Get(json.Marshal(elliptical.Public())), elliptical, "yes"},
		"another id":           {config.TokenKey{File: "f", ID: "other"}, inPEM(elliptical.Public().Key), elliptical, "unknown: no key"},
		"a secret":             {private, []byte(secret + "\r\n"), shared, "yes"},
		"a secret with a zero": {private, []byte("\x00" + secret), jose.JSONWebKey{Key: []byte("\x00" + secret), Algorithm: "HS256"}, "yes"},
		"a short secret":       {private, []byte("secret"), shared, "f: the secret has 6 bytes"},
		"a key as a secret":    {private, certificate, shared, "f: it has a key"},
		"a secret as a key":    {public, []byte(secret), shared, "f: it has neither"},
		"a secret in a set":    {public, must.Get(json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{shared}})), shared, "f: it has no public key"},
		"a private key":        {public, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY"}), asRSA, "f: it has a PRIVATE KEY"},
		"a key that is broken": {public, inPEM(&must.Get(rsa.GenerateKey(rand.Reader, 1024)).PublicKey), asRSA, "f: an RSA key has 1024 bits"},
	} {
		s, err := New(config.LoginSource{Token: &config.TokenSource{AnyAudience: true, Keys: []config.TokenKey{c.named}}}, map[string][]byte{"f": c.file}, nil, new(auth.Processors))
		if err == nil {
			expect(t, what, s, sign(c.key, nil), c.want)
		} else if !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%s: %v; want %s", what, err, c.want)
		}
	}
}

func TestUsersAndAttributes(t *testing.T) {
	key := newKey("")
	s := withKey(key, config.TokenSource{UserClaims: []string{"kubernetes.io.pod.name", "name", sentName}})
	expect(t, "a nested claim", s, sign(key, fields{"kubernetes.io": fields{"pod": fields{"name": "p"}}, "name": "n"}), "yes: p")
	expect(t, "the next claim", s, sign(key, fields{"name": "n"}), "yes: n")
	expect(t, "the client's name", s, sign(key, fields{"name": ""}), "yes: sent")
	claims := must.Get(ask(s, sign(key, fields{"a": []any{fields{"b": []any{"x y", 7}}, fields{"b": true}, "c"}})))
	if got := fmt.Sprintf("%q", claims.Attribute("a.b")); got != `["x y" "7" "true"]` {
		t.Errorf("the attribute is %s", got)
	}
}

func TestScopes(t *testing.T) {
	key := newKey("")
	aliases := map[string][]string{"admin": {"broker.tag:administrator", "broker.read:*/*"}}
	extra := config.TokenSource{ScopeClaims: []string{"roles", "authorization.permissions.scopes"}, ScopeAliases: aliases}
	for _, c := range []struct {
		config config.TokenSource
		claims fields
		want   string
	}{
		{claims: fields{"scope": "openid broker.read:%2F/q* other.write:*/* brokers.write:*/*"}, want: `[{read ["/"] ["q" ""] ["" ""]}] []`},
		{claims: fields{"scope": []any{"broker.write:v/a%2Ab/k.*", 1, "broker.tag:monitoring", "broker.tag:other"}}, want: `[{write ["v"] ["a*b"] ["k." ""]}] [monitoring]`},
		{claims: fields{"scope": "broker.read:v broker.read:a/b/c/d broker.read:v/%zz broker.publish:*/* broker.read:v/{missing}"}, want: `[] []`},
		{claims: fields{"scope": "broker.read:v/{vhost}-*{sub}/u-{x}", "sub": "*/%2F", "x": "y"}, want: `[{read ["v"] ["{vhost}-" "*/%2F"] ["u-y"]}] []`},
		{claims: fields{"scope": "broker.read:v/n/u.{a}.* broker.read:v/n/{b} broker.read:v/n/{c}", "a": "+", "b": "#", "c": "x.*"}, want: `[] []`},
		{claims: fields{"scope": "broker.read:v/" + strings.Repeat("{x}", 1000), "x": strings.Repeat("x", 1000)}, want: `[] []`},
		{claims: fields{"scope": "broker.read:*/* broker.read:v/n/k"}, want: `[{read ["" ""] ["" ""] []} {read ["v"] ["n"] ["k"]}] []`},
		{claims: fields{"scope": "broker.read:*/* broker.read:v/n/{sub}", "sub": "#"}, want: `[{read ["" ""] ["" ""] []}] []`},
		{config.TokenSource{TopicsNeedKeys: true}, fields{"scope": "broker.read:v/q"}, `[{read ["v"] ["q"] []}] []`},
		{claims: fields{"authorization": fields{"permissions": []fields{{"scopes": []string{"broker.tag:management"}}}}}, want: `[] [management]`},
		{config.TokenSource{ScopePrefix: new("")}, fields{"scope": "configure:v/q"}, `[{configure ["v"] ["q"] ["" ""]}] []`},
		{extra, fields{"roles": []string{"admin"}}, `[{read ["" ""] ["" ""] ["" ""]}] [administrator]`},
		{extra, fields{"roles": fields{"broker": "tag:management", "other": "tag:administrator"}}, `[] [management]`},
		{config.TokenSource{ScopePrefix: new("api://"), ScopeClaims: []string{"p"}}, fields{"p": fields{"broker": []string{"tag:administrator"}}}, `[] []`},
		{config.TokenSource{ScopePrefix: new("broker."), ScopeClaims: []string{"p"}}, fields{"p": fields{"broker": "tag:management"}}, `[] [management]`},
		{extra, fields{"authorization": fields{"permissions": []fields{{"scopes": []string{"broker.tag:policymaker"}}}}}, `[] [policymaker]`},
	} {
		claims := must.Get(ask(withKey(key, c.config), sign(key, c.claims)))
		var scopes []string
		for _, s := range claims.Scopes {
			scopes = append(scopes, fmt.Sprintf("{%s %q %q %q}", s.Action, s.VirtualHost, s.Name, s.Key))
		}
		if got := fmt.Sprint(scopes, claims.Tags); got != c.want {
			t.Errorf("%.200v:\n got %s\nwant %s", c.claims, got, c.want)
		}
	}
}

func TestACL(t *testing.T) {
	for acl, want := range map[string]string{
		`[{"permission":"allow","action":"publish","topic":"a/${clientid}/${username}"}]`:                 `[{"f":"a/%c/%u","p":true}]`,
		`[{"permission":"deny","action":"subscribe","topic":"eq #"}]`:                                     `[{"f":"#","e":true,"s":true,"d":true}]`,
		`[{"permission":"allow","action":"all","topics":["a","b"],"qos":[0,1,2],"retain":"all"}]`:         `[{"f":"a","p":true,"s":true},{"f":"b","p":true,"s":true}]`,
		`[{"permission":"allow","action":"all","topic":"a","qos":[0,"1"]}]`:                               `[{"f":"a","p":true,"s":true,"m":27}]`,
		`[{"permission":"allow","action":"all","topic":"a","qos":"1,2","retain":0}]`:                      `[{"f":"a","p":true,"m":6},{"f":"a","s":true,"m":54}]`,
		`[{"permission":"allow","action":"sub","topic":"a","qos":null,"retain":"x"}]`:                     `[{"f":"a","s":true}]`,
		`[{"permission":"deny","action":"all","topic":"a","qos":[]}]`:                                     `null`,
		`[{"permission":"deny","action":"all","topic":"a","qos":[1,3]}]`:                                  `rule 1: qos must`,
		`[{"permission":"deny","action":"all","topic":"a","retain":[true]}]`:                              `rule 1: retain must`,
		`[{"permission":"allow","action":"all","topic":"a","ipaddr":"10.0.0.1"}]`:                         `null`,
		`[{"permission":"deny","action":"publish","topic":"a","retain":true}]`:                            `[{"f":"a","p":true,"d":true,"m":56}]`,
		`[{"permission":"allow","action":"publish","topics":["a/${client_attrs.x}","100%used"]}]`:         `null`,
		`[{"permission":"deny","action":"publish","topics":["a/b${client_attrs.x}/c","${peerhost}/%u"]}]`: `[{"f":"a/#","p":true,"d":true},{"f":"#","p":true,"d":true}]`,
		`{"pub":["a"],"sub":["b/#"]}`:                                                                      `[{"f":"a","p":true},{"f":"b/#","s":true},{"f":"#","p":true,"s":true,"d":true}]`,
		`[{"permission":"Deny","action":"all","topic":"a"}]`:                                               `rule 1: permission must`,
		`[{"permission":"deny","action":"all"}]`:                                                           `rule 1: topic is missing`,
		`[{"permission":"deny","action":"all","topic":"a"},{"permission":"deny","action":"x","topic":""}]`: `rule 2: action must`,
		`[7]`:               `rule 1: permission must`,
		`{"all":["a/#/b"]}`: `all: topic "a/#/b"`,
		`{"sub":[7]}`:       `sub: topic ""`,
	} {
		rules, err := ReadACL(must.Get(decodeClaims([]byte(`{"acl":` + acl + `}`)))["acl"])
		got := string(must.Get(json.Marshal(rules)))
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s:\n got %s\nwant %s", acl, got, want)
		}
	}
}

func TestIgnoredACL(t *testing.T) {
	key := newKey("")
	var c config.TokenSource
	must.Get(0, json.Unmarshal([]byte(`{"ignoreACL": true}`), &c))
	for _, acl := range []any{fields{"all": []string{"#"}}, fields{"doors": 1}, "staff"} {
		if claims, err := ask(withKey(key, c), sign(key, fields{"acl": acl})); err != nil || claims.Topics != nil {
			t.Errorf("%v gives %v and the error %v", acl, claims.Topics, err)
		}
	}
}

// FuzzClaims: no payload that an issuer signs causes a panic.
func FuzzClaims(f *testing.F) {
	f.Add(`{"aud":"broker","sub":"a","exp":1,"scope":"broker.read:%2F/{sub}*/{vhost}","acl":[{"permission":"deny","action":"all","topic":"a/${x}"}]}`)
	f.Add(`{"aud":["broker"],"sub":"a","a":[{"b":{"broker":["tag:management"]}}],"acl":{"pub":["eq %u"]}}`)
	s := withKey(newKey(""), config.TokenSource{ScopeClaims: []string{"a.b"}})
	f.Fuzz(func(t *testing.T, payload string) {
		if claims, err := decodeClaims([]byte(payload)); err == nil {
			if out, err := s.interpret(claims, "", time.Now()); err == nil && out.User == "" {
				t.Error("a token without a user was accepted")
			}
		}
	})
}

// withSecret returns a source with a shared secret that is long enough only for HS256, and with a grant for a group.
func withSecret(algorithms ...string) (*Source, error) {
	c := config.TokenSource{Issuer: issuerURL, AnyAudience: true, Algorithms: algorithms, Keys: []config.TokenKey{{SecretFile: "f"}}}
	grants := []config.Grant{{Match: config.Match{"groups": "contractors"}}}
	return New(config.LoginSource{Token: &c, Grants: grants}, map[string][]byte{"f": []byte(secret)}, nil, new(auth.Processors))
}

func TestShortSecretIsNamed(t *testing.T) {
	if _, err := withSecret("RS256", "HS512"); !strings.Contains(fmt.Sprint(err), "HS512 needs at least 64") {
		t.Errorf("the source loads with %v", err)
	}
	token := sign(jose.JSONWebKey{Key: []byte(secret + secret), Algorithm: "HS384"}, nil)
	expect(t, "HS384", must.Get(withSecret()), token, "no: HS384 needs at least 48")
}

func TestGroupsThatAreLeftOutAdmitNoUser(t *testing.T) {
	s, key := must.Get(withSecret()), jose.JSONWebKey{Key: []byte(secret), Algorithm: "HS256"}
	expect(t, "groups elsewhere", s, sign(key, fields{"_claim_names": fields{"groups": "src1"}}), "no: left the claim groups out")
	expect(t, "hasgroups", s, sign(key, fields{"hasgroups": true}), "no: left the claim groups out")
	expect(t, "another claim elsewhere", s, sign(key, fields{"_claim_names": fields{"address": "src1"}}), "yes: ann")
}
