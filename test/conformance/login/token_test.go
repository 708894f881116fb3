package login_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/Azure/go-amqp"
	"github.com/eclipse/paho.golang/paho"
	"github.com/golang-jwt/jwt/v5"
	"github.com/oauth2-proxy/mockoidc"
	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/rabbitmq/rabbitmq-amqp-go-client/pkg/rabbitmqamqp"

	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// A provider is a server of OpenID Connect with TLS.
type provider struct {
	*mockoidc.MockOIDC
	authority *authority
}

func startProvider(t *testing.T) *provider {
	p := &provider{process.Must(mockoidc.NewServer(process.Must(rsa.GenerateKey(rand.Reader, 2048)))), newAuthority(t)}
	p.ClientID = "broker"
	process.Must(p.Keypair.KeyID()) // which it caches
	secure := &tls.Config{Certificates: []tls.Certificate{p.authority.forLoopback()}}
	check(t, p.Start(process.Must(tls.Listen("tcp", "127.0.0.1:0", secure)), secure))
	t.Cleanup(func() { check(t, p.Server.Close()) })
	return p
}

// source returns its entry of auth.sources.
func (p *provider) source(name string) string {
	return fmt.Sprintf(`
  - name: %s
    token: {issuer: %q, audiences: [broker], tls: {caFile: %q}}
    grants:
    - {match: {groups: engineering}, roles: [staff], tags: [management]}`, name, p.Issuer(), p.authority.file)
}

// token returns a token of a user with some scopes, which need no prefix.
func (p *provider) token(user string, lifetime time.Duration, scopes ...string) string {
	for i := range scopes {
		scopes[i] = "broker." + scopes[i]
	}
	return process.Must(p.Keypair.SignJWT(jwt.MapClaims{
		"iss": p.Issuer(), "aud": "broker", "sub": user, "exp": time.Now().Add(lifetime).Unix(), "scope": strings.Join(scopes, " "),
	}))
}

// signIn gets a token as an application does, with an authorisation code.
func (p *provider) signIn(t *testing.T, user *mockoidc.MockUser) string {
	p.QueueUser(user)
	client := &http.Client{
		Transport:     &http.Transport{TLSClientConfig: p.authority.trust(), DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	query := url.Values{"client_id": {p.ClientID}, "response_type": {"code"}, "scope": {"openid groups"}, "state": {"s"}, "redirect_uri": {"http://127.0.0.1/"}}
	redirect := process.Must(client.Get(p.AuthorizationEndpoint() + "?" + query.Encode()))
	check(t, redirect.Body.Close())
	answer := process.Must(client.PostForm(p.TokenEndpoint(), url.Values{
		"client_id": {p.ClientID}, "client_secret": {p.ClientSecret}, "grant_type": {"authorization_code"},
		"code": {process.Must(redirect.Location()).Query().Get("code")},
	}))
	defer answer.Body.Close()
	var tokens struct {
		ID string `json:"id_token"`
	}
	check(t, json.NewDecoder(answer.Body).Decode(&tokens))
	return tokens.ID
}

func oauthBearer(token string) []byte { return []byte("n,,\x01auth=Bearer " + token + "\x01\x01") }

// mechanism091 is a mechanism of AMQP 0-9-1 with its response.
type mechanism091 [2]string

func (m mechanism091) Mechanism() string { return m[0] }
func (m mechanism091) Response() string  { return m[1] }

func TestTokenInEveryProtocol(t *testing.T) {
	first, second := startProvider(t), startProvider(t)
	b := start(t, first.source("first")+second.source("second"))
	token := second.signIn(t, &mockoidc.MockUser{Subject: "ann", Groups: []string{"design", "engineering"}})

	for _, p := range []*paho.Connect{
		{Username: "ignored", Password: []byte(token)},
		{Properties: &paho.ConnectProperties{AuthMethod: "OAUTHBEARER", AuthData: oauthBearer(token)}},
	} {
		p.CleanStart = true
		if d, code := b.connect(p); code != success || b.subscribe(d, "staff/#") != nil || b.subscribe(d, "#") == nil {
			t.Errorf("MQTT with %+v: %#x, or not the rights of the role", p.Properties, code)
		}
	}
	for _, m := range []mechanism091{{"PLAIN", "\x00\x00" + token}, {"OAUTHBEARER", string(oauthBearer(token))}} {
		c, err := amqp091.DialConfig("amqp://"+b.Address("amqp"), amqp091.Config{SASL: []amqp091.Authentication{m}})
		check(t, err)
		if declare(c, "staff-1") != nil || declare(c, "other") == nil {
			t.Errorf("AMQP 0-9-1 with %s has not the rights of the role", m[0])
		}
		check(t, c.Close())
	}
	for _, m := range []amqp.SASLType{amqp.SASLTypePlain("", token), amqp.SASLTypeXOAUTH2("ann", token, 4096)} {
		c, err := amqp.Dial(b.Soon(), "amqp://"+b.Address("amqp"), &amqp.ConnOptions{SASLType: m})
		check(t, err)
		process.Must(process.Must(c.NewSession(b.Soon(), nil)).NewReceiver(b.Soon(), "/queues/staff-1", nil))
		check(t, c.Close())
	}
	for _, as := range []func(*http.Request){bearer(token), basic("", token)} {
		if status, body := b.request(http.MethodGet, "/api/whoami", as, ""); status != http.StatusOK || !strings.Contains(body, `"is_internal_user":false,"name":"second:ann"`) {
			t.Errorf("whoami: %d %s", status, body)
		}
		if status, _ := b.request(http.MethodDelete, "/v1/login-cache", as, ""); status != http.StatusForbidden {
			t.Errorf("without the tag administrator: %d", status)
		}
	}

	forged := process.Must(first.Keypair.SignJWT(jwt.MapClaims{"iss": second.Issuer(), "aud": "broker", "sub": "ann", "groups": "engineering"}))
	b.expectLogin("ann", forged, badPassword)
	b.expectLogin("ann", first.token("ann", time.Hour), notAuthorized) // it has no rights
	if status, body := b.request(http.MethodGet, "/api/whoami", bearer(first.token("ann", -time.Hour)), ""); status != http.StatusUnauthorized {
		t.Errorf("an expired token: %d %s", status, body)
	}
	large := first.token("ann", time.Hour, strings.Repeat("x", 75_000), "read:*/*")
	_, err091 := b.dial091("", large)
	if status, _ := b.request(http.MethodGet, "/api/whoami", bearer(large), ""); err091 == nil || status == http.StatusOK {
		t.Errorf("a token of 100 KB: %v, and status %d", err091, status)
	}
}

// TestTokensExpireUnlessRenewed has two clients of each protocol, of which one renews its token.
func TestTokensExpireUnlessRenewed(t *testing.T) {
	p := startProvider(t)
	b := start(t, p.source("idp"))
	watcher, _ := b.connect(&paho.Connect{CleanStart: true, Username: "root", Password: []byte("secret")})
	check(t, b.subscribe(watcher, "wills"))
	short, long := p.token("ann", 6*time.Second, "write:*/*"), p.token("ann", time.Hour, "write:*/*", "read:*/*", "configure:*/new*")

	var devices [2]*device
	var channels [2]*amqp091.Connection
	var closed [2]chan *amqp091.Error
	for i := range devices {
		var code byte
		if devices[i], code = b.connect(&paho.Connect{
			CleanStart: true, Properties: &paho.ConnectProperties{AuthMethod: "OAUTHBEARER", AuthData: oauthBearer(short)},
			WillMessage: &paho.WillMessage{Topic: "wills", Payload: fmt.Append(nil, "will ", i), QoS: 1},
		}); code != success {
			t.Fatalf("CONNACK has %#x", code)
		}
		channels[i] = process.Must(b.dial091("", short))
		closed[i] = channels[i].NotifyClose(make(chan *amqp091.Error, 1))
	}
	lapsing := process.Must(amqp.Dial(b.Soon(), "amqp://"+b.Address("amqp"), &amqp.ConnOptions{SASLType: amqp.SASLTypePlain("", short)}))
	renewing := process.Must(rabbitmqamqp.Dial(b.Soon(), "amqp://"+b.Address("amqp"), &rabbitmqamqp.AmqpConnOptions{
		OAuth2Options: &rabbitmqamqp.OAuth2Options{Token: short}, RecoveryConfiguration: &rabbitmqamqp.RecoveryConfiguration{},
	}))

	const reauthenticate = 0x19
	process.Must(devices[1].Authenticate(b.Soon(), &paho.Auth{ReasonCode: reauthenticate, Properties: &paho.AuthProperties{AuthMethod: "OAUTHBEARER", AuthData: oauthBearer(long)}}))
	check(t, channels[1].UpdateSecret(long, "it expires"))
	check(t, renewing.RefreshToken(b.Soon(), long))

	if code := process.Receive(t, "DISCONNECT", devices[0].disconnects); code != maximumConnectTime {
		t.Errorf("DISCONNECT has %#x", code)
	}
	if will := process.Receive(t, "the will", watcher.messages); will != "will 0" {
		t.Errorf("got %q", will)
	}
	if err := process.Receive(t, "connection.close", closed[0]); err.Code != amqp091.ConnectionForced || !strings.Contains(err.Reason, "expired") {
		t.Errorf("AMQP 0-9-1 ends with %v", err)
	}
	select {
	case <-lapsing.Done():
	case <-b.Soon().Done():
	}
	if err, ok := errors.AsType[*amqp.ConnError](lapsing.Err()); !ok || err.RemoteErr == nil || err.RemoteErr.Condition != amqp.ErrCondUnauthorizedAccess {
		t.Errorf("AMQP 1.0 ends with %v", lapsing.Err())
	}

	check(t, b.subscribe(devices[1], "t"))
	process.Must(watcher.Publish(b.Soon(), &paho.Publish{Topic: "t", QoS: 1, Payload: []byte("renewed")}))
	process.Receive(t, "a message for the new rights", devices[1].messages)
	check(t, declare(channels[1], "new"))
	process.Must(renewing.Management().DeclareQueue(b.Soon(), &rabbitmqamqp.QuorumQueueSpecification{Name: "newer"}))

	bob := p.token("bob", time.Hour, "read:*/*")
	if channels[1].UpdateSecret(bob, "") == nil || process.Receive(t, "connection.close", closed[1]).Code != amqp091.NotAllowed {
		t.Error("AMQP 0-9-1 goes on with the token of another user")
	}
	if renewing.RefreshToken(b.Soon(), p.token("ann", time.Hour)) == nil {
		t.Error("AMQP 1.0 takes a token without rights")
	}
	process.Patience.Until(t, "only the MQTT clients are connected", func() bool { return b.total("turnstone_connections") == 2 })
}

// A session that has been without a connection notices the expiry itself, and suspends its subscriptions.
func TestResumedSessionEndsAsExpired(t *testing.T) {
	p := startProvider(t)
	b := start(t, p.source("idp"))
	token, expiry := p.token("ann", 4*time.Second, "read:*/*"), uint32(60)
	connect := &paho.Connect{ClientID: "c", Username: "ann", Password: []byte(token), Properties: &paho.ConnectProperties{SessionExpiryInterval: &expiry}}
	d, _ := b.connect(connect)
	check(t, b.subscribe(d, "t"))
	check(t, d.Disconnect(&paho.Disconnect{}))
	process.Patience.Until(t, "the client is away", func() bool { return b.total("turnstone_connections") == 0 })
	d, _ = b.connect(connect)
	if code := process.Receive(t, "DISCONNECT", d.disconnects); code != maximumConnectTime {
		t.Errorf("DISCONNECT has %#x", code)
	}
}

func TestGenuineTokenGoesToNoOtherServer(t *testing.T) {
	p, s := startProvider(t), startWebService(t)
	other := strings.Replace(p.source("other"), "audiences: [", "audiences: [other-", 1)
	for name, source := range map[string]string{"another audience": other, "an internal user": p.source("idp")} {
		t.Run(name, func(t *testing.T) {
			b := start(t, source+"\n"+s.source(60))
			b.expectLogin("any", p.token("root", time.Hour, "read:*/*"), badPassword)
			b.expectTotal("turnstone_login_source_lookups_total", 0)
		})
	}
}

func TestSecretFileRotates(t *testing.T) {
	secrets := []string{strings.Repeat("a", 32), strings.Repeat("b", 32)}
	file := writeFile(t, "secret", secrets[0]+"\n")
	b := start(t, fmt.Sprintf("  - {name: fleet, token: {anyAudience: true, userClaims: ['%%u'], keys: [{secretFile: %q}]}, require: {device: '%%c'}}", file))
	connect := func(secret, id string) (*device, byte) {
		claims := jwt.MapClaims{"device": "d1", "acl": []map[string]string{{"permission": "allow", "action": "all", "topic": "own/${clientid}/#"}}}
		token := process.Must(jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret)))
		return b.connect(&paho.Connect{CleanStart: true, ClientID: id, Username: "any", Password: []byte(token)})
	}
	admits := func(secret, id string) bool { _, code := connect(secret, id); return code == success }
	if d, code := connect(secrets[0], "d1"); code != success || b.subscribe(d, "own/d1/#") != nil || b.subscribe(d, "own/+/#") == nil {
		t.Errorf("%#x, or not the rights of the acl", code)
	}
	if admits(secrets[0], "d2") || admits(secrets[1], "d1") {
		t.Error("another client id or secret is admitted")
	}
	replaceFile(t, file, "cut off")
	process.Patience.Until(t, "the file is refused", func() bool { return b.total("turnstone_reload_failures_total") == b.Nodes() })
	if !admits(secrets[0], "d1") {
		t.Error("a broken file ends the former secret")
	}
	replaceFile(t, file, secrets[1])
	process.Patience.Until(t, "the new secret replaces the old one", func() bool { return admits(secrets[1], "d1") && !admits(secrets[0], "d1") })
}

func TestAdministratorNeedsNoSource(t *testing.T) {
	hung := process.Must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { check(t, hung.Close()) })
	b := start(t, fmt.Sprintf(`
  - {name: broken, token: {anyAudience: true, keys: [{file: %q}]}}
  - {name: idp, timeoutMillis: 200, token: {issuer: "https://%s", audiences: [broker]}}
  - {name: directory, timeoutMillis: 200, ldap: {servers: ["ldap://%[2]s"], userDN: "uid=%%u"}}`, t.TempDir()+"/missing", hung.Addr()))
	b.expectLogin("root", "secret", success)
	b.expectLogin("ann", "secret", unavailable)
	if status, _ := b.request(http.MethodGet, "/api/whoami", basic("ann", "secret"), ""); status != http.StatusServiceUnavailable {
		t.Errorf("the admin API answers with %d", status)
	}
	if _, err := b.dial091("ann", "secret"); err == nil || b.total("turnstone_authentication_failures_total") != 0 {
		t.Errorf("AMQP 0-9-1: %v; no attempt may count as a wrong password", err)
	}
}

func TestIssuerWithClientCertificates(t *testing.T) {
	p := startProvider(t)
	a, keys := p.authority, httptest.NewUnstartedServer(http.HandlerFunc(p.JWKS))
	keys.TLS = &tls.Config{Certificates: []tls.Certificate{a.forLoopback()}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: a.trust().RootCAs}
	keys.StartTLS()
	t.Cleanup(keys.Close)
	certFile, keyFile := certs.Write(t, a.forLoopback(), t.TempDir(), "tls")
	b := start(t, fmt.Sprintf(`
  - {name: without, listeners: [amqp], token: {issuer: %q, keysURL: %q, audiences: [broker], tls: {caFile: %q}}}
  - {name: with, listeners: [mqtt], token: {issuer: %[1]q, keysURL: %q, audiences: [broker], tls: {caFile: %q, certFile: %q, keyFile: %q}}}`,
		p.Issuer(), keys.URL, a.file, certFile, keyFile))
	token := p.token("ann", time.Hour, "read:*/*")
	b.expectLogin("ann", token, success)
	if _, err := b.dial091("ann", token); err == nil {
		t.Error("the issuer gives its keys to a source without a certificate")
	}
}
