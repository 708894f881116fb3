package sas

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/sealing"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var (
	local  = auth.Credentials{Peer: netip.MustParseAddr("127.0.0.1")}
	remote = auth.Credentials{Peer: netip.MustParseAddr("192.0.2.7")}
)

const first, second, third = "the-first-key-of-the-test", "the-second-key-of-the-test", "the-third-key-of-the-test"

// A world is a verifier with the virtual hosts / and shop. Its entities are queues, except for events.
type world struct {
	*Verifier
	t        *testing.T
	config   config.Config
	catalog  *catalog.State
	entities map[string]map[string]any // by virtual host and name
	log      bytes.Buffer
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, config: config.Default(), catalog: catalog.New(), entities: make(map[string]map[string]any)}
	current := func() *config.Config { return &w.config }
	w.Verifier = New(Options{
		Authority: auth.New(current), Config: current, Logger: slog.New(slog.NewTextHandler(&w.log, nil)),
		IsQueue: func(_, name string) bool { return name != "events" },
		Lookup: func(vhost, path string) (string, map[string]any, bool) {
			metadata, ok := w.entities[vhost+" "+strings.ToLower(path)]
			return strings.ToLower(path), metadata, ok
		},
	})
	w.put(object.KindVirtualHost, "", "/", object.VirtualHostSpec{})
	w.put(object.KindVirtualHost, "", "shop", object.VirtualHostSpec{})
	return w
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(auth.Reason(err))
	}
}

func (w *world) put(kind object.Kind, vhost, name string, spec any) {
	w.t.Helper()
	o, err := object.New(kind, vhost, name, spec)
	w.check(err)
	plan, err := w.catalog.Plan("", []object.Change{{Object: o}}, catalog.Passwords{Now: time.Now})
	if w.check(err); plan.Command == nil {
		w.t.Fatal(plan.Results)
	}
	applied, err := w.catalog.Apply(plan.Command)
	w.check(err)
	for _, c := range applied {
		w.o.Authority.Update(c)
	}
}

// user sets those keys of a user that are not empty, and lets it write in some virtual hosts.
func (w *world) user(name, primary, secondary string, vhosts ...string) {
	w.t.Helper()
	var spec object.UserSpec
	spec.SealedKeys.Primary, _ = w.SealForUser(name, primary)
	spec.SealedKeys.Secondary, _ = w.SealForUser(name, secondary)
	w.put(object.KindUser, "", name, spec)
	for _, vhost := range vhosts {
		w.put(object.KindPermission, vhost, name, object.PermissionSpec{Write: ".*"})
	}
}

// rule gives an entity of / one rule.
func (w *world) rule(entity, name, key string, rights ...any) {
	sealed, err := w.Seal("/", entity, key)
	w.check(err)
	w.entities["/ "+entity] = map[string]any{object.AccessKeys: []any{map[string]any{"name": name, "rights": rights, "secondary": sealed}}}
}

func (w *world) grants(c auth.Credentials, token, audience string) *Grant {
	w.t.Helper()
	g, err := w.Verify(w.t.Context(), c, token, audience)
	if w.check(err); g.Revoked() {
		w.t.Fatal("a new grant is revoked")
	}
	return g
}

func (w *world) refuses(c auth.Credentials, token, audience, reason string) {
	w.t.Helper()
	g, err := w.Verify(w.t.Context(), c, token, audience)
	if g != nil || err == nil || !strings.Contains(auth.Reason(err), reason) {
		w.t.Fatalf("%.200s at %.80s: got %v and %v, want a refusal with %q", token, audience, g, err, reason)
	}
	if text := err.Error() + auth.Reason(err); strings.Contains(text, "key-of-the-test") || strings.Contains(text, "sig=") {
		w.t.Fatalf("a refusal has a secret: %s", text)
	}
}

func signUntil(uri, name, key string, expires time.Time) string {
	sr, mac := url.QueryEscape(uri), hmac.New(sha256.New, []byte(key))
	fmt.Fprintf(mac, "%s\n%d", sr, expires.Unix())
	sig := url.QueryEscape(base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	return fmt.Sprintf("SharedAccessSignature sr=%s&sig=%s&se=%d&skn=%s", sr, sig, expires.Unix(), name)
}

func sign(uri, name, key string) string { return signUntil(uri, name, key, time.Now().Add(time.Hour)) }

func TestSignatureCoversItsPath(t *testing.T) {
	w := newWorld(t)
	w.user("app", first, second, "/")
	for _, c := range []struct{ signed, audience, path string }{
		{"amqps://localhost:5672/orders", "amqps://localhost:5672/Orders", "orders"},
		{"localhost:5672", "sb://localhost/a/B/$management", "a/b/$management"},
		{"sb://[::1]:5672/", "", ""},
		{"https://bus.example/%24Resources/Queues?api-version=2021-05", "/$Resources/Queues/", "$resources/queues"},
		{"bus.example/Events", "events/Subscriptions/all", "events/subscriptions/all"},
	} {
		g := w.grants(remote, sign(c.signed, "app", second), c.audience)
		if g.Path != c.path || g.Rights != allRights || g.Access.User() != "app" || time.Until(g.Expires).Round(time.Minute) != time.Hour {
			t.Errorf("%v: got %+v", c, g)
		}
	}
	token := sign("sb://host/orders", "app", first)
	g := w.grants(remote, token, "orders")
	for path, want := range map[string]bool{"/ORDERS/": true, "orders/$DeadLetterQueue": true, "orders2": false, "order": false, "": false} {
		if g.Covers(path) != want {
			t.Errorf("Covers(%q) is not %v", path, want)
		}
		if !want {
			w.refuses(remote, token, path, "another path")
		}
	}
	if g.Access.Write(auth.OnQueue, "orders") != nil || g.Access.Read(auth.OnQueue, "orders") == nil {
		t.Error("the user's permission does not decide")
	}
	fields := strings.Split(strings.TrimPrefix(token, scheme+" "), "&")
	w.grants(remote, scheme+" "+strings.Join([]string{fields[3], unescaped(fields[1]), fields[2], fields[0]}, "&"), "orders")
}

func TestBadTokensGrantNothing(t *testing.T) {
	w := newWorld(t)
	w.user("app", first, "", "/")
	until := time.Unix(4000000000, 0)
	good := signUntil("sb://host/orders", "app", first, until)
	bad := map[string]string{
		signUntil("host", "app", first, time.Now()):          "expired",
		signUntil("host", "app", second, time.Unix(1, 0)):    "is wrong",
		sign("host", "app", ""):                              "is wrong",
		sign("host", "nobody", first):                        "is wrong",
		strings.Replace(good, "%2Forders", "", 1):            "is wrong",
		strings.Replace(good, "4000000000", "4000000001", 1): "is wrong",
		strings.Replace(good, "4000000000", "-1", 1):         "se is no number",
		strings.Replace(good, "sig=", "sig=AAAA", 1):         "sig is not",
		strings.Replace(good, "sr=", "sr=%zz", 1):            "sr is no URI",
		strings.TrimSuffix(good, "&skn=app"):                 "needs the fields",
		sign("host/other/../orders", "app", first):           "sr is no URI",
		good + "&sr=host":                                    "repeated",
		good + strings.Repeat("x", maxSignatureBytes):        "more than",
		scheme: "malformed",
		"":     "must have 1 to",
		"Bearer " + strings.Repeat("x", auth.MaxTokenBytes+1): "must have 1 to",
		first: "no login source",
	}
	for token, reason := range bad {
		w.refuses(local, token, "orders", reason)
	}
	for _, audience := range []string{"sb://host/orders/%2e%2e/other", "orders" + strings.Repeat("/x", maxSegments), "orders/" + strings.Repeat("x", maxPathBytes)} {
		w.refuses(local, good, audience, "the audience must")
	}
	w.grants(local, good, "orders")
	if want := uint64(len(bad) + 3); w.Refused.Load() != want || w.o.Authority.Failures() != want || w.Accepted.Load() != 1 {
		t.Errorf("counted %d refused, %d failures and %d accepted", w.Refused.Load(), w.o.Authority.Failures(), w.Accepted.Load())
	}
}

func TestGrantEndsWithItsKey(t *testing.T) {
	w := newWorld(t)
	w.user("app", first, second, "/")
	byFirst := w.grants(remote, sign("host", "app", first), "a")
	bySecond, err := w.VerifyKey(t.Context(), remote, "app", second)
	if w.check(err); !byFirst.Access.Same(bySecond.Access) || bySecond.Path != "" || !bySecond.Expires.IsZero() || !w.HasKey("app") {
		t.Fatalf("got %+v", bySecond)
	}
	if w.user("app", third, ""); !byFirst.Revoked() || bySecond.Revoked() {
		t.Error("a new primary key must revoke the grants of the former, and no others")
	}
	for _, key := range []string{first, ""} {
		if _, err := w.VerifyKey(t.Context(), remote, "app", key); !errors.Is(err, auth.ErrCredentials) {
			t.Errorf("key %q: %v", key, err)
		}
	}
	if w.put(object.KindUser, "", "app", object.UserSpec{Disabled: true}); !bySecond.Revoked() {
		t.Error("the grant of a disabled user stays")
	}
	w.refuses(remote, sign("host", "app", second), "a", "disabled")
	if w.put(object.KindUser, "", "app", object.UserSpec{NoKeys: true}); !bySecond.Revoked() || w.HasKey("app") {
		t.Error("a removed key stays")
	}
}

func TestEntityKeyReachesOnlyItsEntity(t *testing.T) {
	w := newWorld(t)
	w.user("admin", third, "", "/")
	w.rule("eu/orders", "admin", first, "Send", "Listen")
	w.rule("events", "admin", second, "Manage")
	queue := w.grants(remote, sign("host", "admin", first), "EU/Orders/$management")
	topic := w.grants(remote, sign("host/events", "admin", second), "events/Subscriptions/all")
	if queue.Rights != Send|Listen || topic.Rights != allRights || queue.Access.User() != "key:eu/orders:admin" || queue.Access.Same(topic.Access) {
		t.Fatalf("got %+v and %+v", queue, topic)
	}
	if again := w.grants(remote, sign("host", "admin", first), "eu/orders"); !again.Access.Same(queue.Access) {
		t.Error("two grants of a key differ")
	}
	for name, want := range map[string]*Grant{
		"eu/orders": queue, "eu/orders/$DeadLetterQueue": queue, "amq.default": queue, "eu/orders2": nil, "eu/orders/Subscriptions/a": nil,
		"events": topic, "events/Subscriptions/a": topic, "events/Subscriptions/a/$DeadLetterQueue": topic, "events/a": nil, "events/Subscriptions/a/b": nil,
	} {
		for _, g := range []*Grant{queue, topic} {
			if writes, reads := g.Access.Write(auth.OnQueue, name) == nil, g.Access.Read(auth.OnQueue, name) == nil; writes != (g == want) || reads != (writes && name != "amq.default") {
				t.Errorf("%s at %s: writes %v, reads %v", g.Access.User(), name, writes, reads)
			}
		}
	}
	if _, err := queue.Access.In("shop"); err == nil {
		t.Error("the key enters another virtual host")
	}
	w.refuses(remote, sign("host", "admin", first), "", "is wrong")
	w.refuses(remote, sign("host", "admin", first), "events", "is wrong")

	w.config.ServiceBus.Hosts = map[string]string{"shop": "shop"}
	w.entities["/ copy"], w.entities["shop events"] = w.entities["/ events"], w.entities["/ events"]
	w.refuses(remote, sign("host", "admin", second), "copy", "cannot decrypt")
	w.refuses(remote, sign("shop", "admin", second), "events", "cannot decrypt")
	if !strings.Contains(w.log.String(), "auth.encryptionKeyFile") {
		t.Errorf("log: %s", &w.log)
	}

	if w.rule("eu/orders", "admin", first, "Manage"); queue.Revoked() {
		t.Error("sealing the same key again revokes it")
	}
	if w.rule("eu/orders", "admin", first, "Send"); !queue.Revoked() {
		t.Error("a grant keeps a right that its key has lost")
	}
	if delete(w.entities, "/ events"); !topic.Revoked() {
		t.Error("a grant outlives its entity")
	}
	for _, junk := range []any{"text", []any{nil, 1, map[string]any{"name": []any{}}}, []any{map[string]any{"name": "admin", "rights": []any{7, "All"}, "primary": 1}}} {
		w.entities["/ junk"] = map[string]any{object.AccessKeys: junk}
		w.refuses(remote, sign("host", "admin", ""), "junk", "is wrong")
	}
}

func TestEmulatorKey(t *testing.T) {
	w := newWorld(t)
	token := sign("localhost", auth.EmulatorKeyName, EmulatorKey)
	w.refuses(local, token, "a", "switched off")
	w.config.Dialect = config.DialectServiceBus
	near := w.grants(local, token, "a")
	if _, err := near.Access.In("shop"); err == nil || near.Access.Tags() != nil || near.Access.Configure(auth.OnQueue, "a") != nil {
		t.Error("the key must have all rights in its virtual host, and no others")
	}
	w.refuses(remote, token, "a", "loopback")
	w.refuses(auth.Credentials{}, token, "a", "loopback")
	w.config.ServiceBus.EmulatorKey = config.EmulatorKeyAlways
	far := w.grants(remote, token, "a")
	if w.config.ServiceBus.EmulatorKey = ""; !far.Revoked() || near.Revoked() {
		t.Error("grants do not follow the configuration")
	}
	if w.user(auth.EmulatorKeyName, first, "", "/"); !near.Revoked() {
		t.Error("a user does not take the key's place")
	}
	w.refuses(local, token, "a", "is wrong")
}

func TestVirtualHostIsChosen(t *testing.T) {
	w := newWorld(t)
	w.config.ServiceBus.Hosts = map[string]string{"shop.example": "shop", "root.example": "/"}
	w.user("both", first, "", "/", "shop")
	w.user("one", first, "", "shop")
	for _, c := range [][3]string{{"both", "other.example", "/"}, {"both", "sb://Shop.example:5672", "shop"}, {"one", "other.example", "shop"}} {
		if got := w.grants(remote, sign(c[1], c[0], first), "a").Access.VirtualHost(); got != c[2] {
			t.Errorf("%v: got %s", c, got)
		}
	}
	w.refuses(remote, sign("root.example", "one", first), "a", "no permission")
	w.refuses(remote, sign("root.example", "both", first), "sb://shop.example/a", "another host")
	w.refuses(auth.Credentials{VirtualHost: "/"}, sign("shop.example", "both", first), "a", "another virtual host")
	if w.config.ServiceBus.VirtualHost = "shop"; w.grants(remote, sign("host", "both", first), "a").Access.VirtualHost() != "shop" {
		t.Error("the configured default does not apply")
	}
}

// issuer is a login source with one token.
type issuer struct{ expires time.Time }

func (i issuer) Authenticate(_ context.Context, c auth.Credentials) (auth.Claims, error) {
	if !c.Token || c.Password != "eyJ.valid.token" {
		return auth.Claims{}, auth.Refusal("the token is forged")
	}
	return auth.Claims{User: "app", Expires: i.expires}, nil
}

func TestOtherTokensGoToLoginSources(t *testing.T) {
	w := newWorld(t)
	w.user("app", "", "", "shop")
	source, expires := config.LoginSource{Name: "issuer", InternalUsers: true}, time.Now().Add(time.Hour).Truncate(time.Second)
	w.config.Auth.Sources = []config.LoginSource{source}
	w.o.Authority.SetLoginSources([]*auth.LoginSource{auth.NewLoginSource(source, issuer{expires}, new(auth.SourceCounts))})
	bare, bearer := w.grants(remote, "eyJ.valid.token", "sb://host/A"), w.grants(remote, "Bearer eyJ.valid.token", "b")
	if bare.Path != "a" || !bare.Expires.Equal(expires) || bare.Access.VirtualHost() != "shop" || !bare.Access.Same(bearer.Access) {
		t.Errorf("got %+v and %+v", bare, bearer)
	}
	w.refuses(remote, "eyJ.forged.token", "a", "forged")
}

func TestFailuresAreDelayedBannedAndAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		var records bytes.Buffer
		log, err := audit.Open(audit.Options{Config: config.Audit{Stdout: true, Categories: []string{config.AuditRefusals}}, Stdout: &records, Logger: w.o.Logger})
		w.check(err)
		w.SetAudit(log)
		w.config.Limits.AuthFailuresPerMin = 2
		w.user("app", first, "", "/")
		for i := range 3 {
			began := time.Now()
			if w.refuses(remote, sign("host", "app", second), "a", "is wrong"); (time.Since(began) > 0) != (i == 2) {
				t.Errorf("attempt %d took %v", i, time.Since(began))
			}
		}
		began := time.Now()
		if w.grants(remote, sign("host", "app", first), "a"); time.Since(began) == 0 {
			t.Error("a guess that is right gets its answer sooner")
		}
		if _, err := w.VerifyKey(t.Context(), local, first, "app"); err == nil {
			t.Error("name and key may be swapped")
		}
		ban := object.BanSpec{BanTarget: object.BanTarget{User: "app"}}
		w.put(object.KindBan, "", ban.Name(), ban)
		w.refuses(local, sign("host", "app", first), "a", "ban ")
		log.Close()
		if text := records.String(); strings.Count(text, `"login refused"`) != 5 || !strings.Contains(text, `"user":"app"`) || strings.Contains(text, "key-of-the-test") {
			t.Errorf("audit log: %s", text)
		}
	})
}

func TestSealedKeyOpensOnlyForItsOwner(t *testing.T) {
	w, key := newWorld(t), NewKey()
	sealed, err := w.Seal("/", "a", key)
	w.check(err)
	if opened, err := w.Open("/", "a", sealed); opened != key || strings.Contains(sealed, key) {
		t.Fatalf("%s opens as %q, %v", sealed, opened, err)
	}
	ofUser, err := w.SealForUser("a", key)
	w.check(err)
	for _, c := range [][3]string{{"/", "A", sealed}, {"shop", "a", sealed}, {"/", "a", ofUser}, {"/", "a", sealed[:len(sealed)-4]}, {"/", "a", sealing.Prefix}, {"/", "a", key}} {
		if _, err := w.Open(c[0], c[1], c[2]); err == nil {
			t.Errorf("%v opens", c)
		}
	}
	for _, bad := range []string{"", EmulatorKey, first + ";", strings.Repeat("x", 257)} {
		if _, err := w.Seal("/", "a", bad); err == nil {
			t.Errorf("%q is sealed", bad)
		}
	}
	other := New(Options{Sealer: sealing.New(sealing.FixedKey(strings.Repeat("s", sealing.MinKeyBytes)))})
	if _, err := other.Open("/", "a", sealed); err == nil {
		t.Error("another secret opens the key")
	}
	const stored = "$aes-gcm$hAb6xlXEZz1tqaIzXqFLIQFHpvTr0QVLdvh0HByMO7x08lmcXlmNUWujgfDTrc8F2GLYeT0"
	if got, err := other.Seal("/", "a", first); got != stored {
		t.Errorf("the stored form has changed to %s, %v", got, err)
	}
}

func FuzzParseSignature(f *testing.F) {
	for _, uri := range []string{"sb://host:1/a/b?c", "[::1]", "host/%2e%2e"} {
		f.Add(sign(uri, "app", first), uri)
	}
	f.Fuzz(func(t *testing.T, token, audience string) {
		fields, _ := cutScheme(token)
		s, err := parseSignature(fields)
		if err == nil && (len(s.mac) != sha256.Size || s.keyName == "" || s.expires.Unix() < 0 || s.isSignedWith(second)) {
			t.Fatalf("got %+v", s)
		}
		at, err := parseAudience(audience)
		if g := (Grant{Path: strings.ToLower(at.path)}); err == nil && (at.path != strings.Trim(at.path, "/") || !g.Covers(at.path) || at.path != "" && g.Covers(at.path+"x")) {
			t.Fatalf("got %+v", at)
		}
	})
}
