package auth

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// tokens is an Authenticator that has claims by their password.
type tokens map[string]Claims

func (t tokens) Authenticate(_ context.Context, c Credentials) (Claims, error) {
	claims, ok := t[c.Password]
	if !ok {
		return claims, ErrNextSource
	}
	return claims, nil
}

// people is a Directory. It knows the names that begin with its prefix, whose password is "right", and whose group is their name.
type people struct {
	prefix string
	delay  time.Duration
	down   atomic.Bool

	asked, inside, peak atomic.Int64
}

func (*people) Question(c Credentials) []string {
	if c.Password == "" || c.Token {
		return nil
	}
	return []string{c.User, c.Password}
}

func (p *people) Authenticate(ctx context.Context, c Credentials) (Claims, error) {
	p.asked.Add(1)
	for n, peak := p.inside.Add(1), p.peak.Load(); n > peak && !p.peak.CompareAndSwap(peak, n); peak = p.peak.Load() {
	}
	defer p.inside.Add(-1)
	if time.Sleep(p.delay); p.down.Load() {
		<-ctx.Done()
		return Claims{}, fmt.Errorf("%w: %w", ErrNoAnswer, ctx.Err())
	}
	switch {
	case !strings.HasPrefix(c.User, p.prefix):
		return Claims{}, UnknownUser("no such entry")
	case c.Password != "right":
		return Claims{}, Refusal("wrong password")
	}
	return Claims{User: strings.ToLower(c.User), IgnoreCase: true, Attribute: func(string) []string { return []string{"all", c.User} }}, nil
}

// A link is a login source of a test.
type link struct {
	config.LoginSource
	Authenticator
}

func (w *world) chain(links ...link) {
	var sources []*LoginSource
	w.config.Auth.Sources = nil
	for _, l := range links {
		w.config.Auth.Sources, sources = append(w.config.Auth.Sources, l.LoginSource), append(sources, NewLoginSource(l.LoginSource, l.Authenticator, new(SourceCounts)))
	}
	w.SetLoginSources(sources)
}

var staff = []config.Grant{{Roles: []string{"staff"}}}

// inBubble runs a test with a fake clock, the role staff, and the administrator root.
func inBubble(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.user("root", "root's", "administrator")
		w.permit("root", anything)
		w.apply(wish(t, object.KindRole, "/", "staff", object.RoleSpec{Read: "^staff"}))
		test(w)
	})
}

func as(user, password string) Credentials {
	return Credentials{User: user, Password: password, VirtualHost: "/"}
}

// from returns the source that admits some credentials, or the reason of their refusal.
func (w *world) from(c Credentials) string {
	a, err := w.login(c)
	if err != nil {
		return "refused: " + Reason(err)
	}
	return a.LoginSource() + "/" + a.User()
}

func (w *world) expectFrom(c Credentials, want string) {
	w.t.Helper()
	if got := w.from(c); got != want && !(strings.HasPrefix(got, "refused") && want != "" && strings.Contains(got, want) && !strings.Contains(want, "/")) {
		w.t.Errorf("%s with %q: %s; want %s", c.User, c.Password, got, want)
	}
}

func TestYesAndNoEndTheChain(t *testing.T) {
	inBubble(t, func(w *world) {
		first, second := &people{prefix: "a"}, &people{}
		w.chain(link{config.LoginSource{Name: "first", Grants: staff}, first}, link{config.LoginSource{Name: "second", Grants: staff}, second})
		w.expectFrom(as("ann", "right"), "first/ann")
		w.expectFrom(as("ann", "wrong"), `source "first": wrong password`)
		if second.asked.Load() != 0 {
			t.Error("the second source was asked after an answer of the first")
		}
		w.expectFrom(as("bob", "right"), "second/second:bob")
		w.expectFrom(as("bob", "wrong"), `source "first": no such entry; source "second": wrong password`)
		if w.Failures() != 2 || w.Verifications() != 0 {
			t.Errorf("%d failures and %d hashes", w.Failures(), w.Verifications())
		}
		if c := w.LoginSources()[0].Counts(); c.Admitted.Load() != 1 || c.Refused.Load() != 1 || c.Unknown.Load() != 2 || c.Lookups.Load() != 4 {
			t.Errorf("the counts are %+v", c)
		}
	})
}

func TestInternalUsersNeedNoSource(t *testing.T) {
	inBubble(t, func(w *world) {
		for _, linked := range []bool{false, true} {
			p := &people{}
			p.down.Store(true)
			w.chain(link{config.LoginSource{Name: "down", InternalUsers: linked}, p})
			began := time.Now()
			w.expectFrom(as("root", "root's"), "/root")
			w.expectFrom(as("root", "right"), "the password is wrong")
			if p.asked.Load() != 0 || time.Since(began) != 0 {
				t.Errorf("an administrator's password has left the broker %d times, in %v", p.asked.Load(), time.Since(began))
			}
		}
	})
}

func TestNoSourceGivesAwayAnInternalName(t *testing.T) {
	inBubble(t, func(w *world) {
		claims := tokens{"root": {User: "root"}, "eve": {User: "eve"}}
		w.chain(link{config.LoginSource{Name: "idp", Grants: staff}, claims}, link{config.LoginSource{Name: "dir", Grants: staff}, &people{}})
		w.expectFrom(as("", "root"), "is the name of an internal user")
		w.expectFrom(as("ROOT", "right"), "is the name of an internal user")

		w.apply(wish(t, object.KindRole, "/", "all", object.RoleSpec{Users: []string{"*"}, Read: ".*"}))
		eve := w.mustLogin(as("", "eve"))
		if eve.Read(OnQueue, "staff") != nil || eve.Read(OnQueue, "other") == nil {
			t.Error("an external user must have the roles of its grants, and no others")
		}
		if w.user("eve", "own"); !eve.Revoked() || w.mustLogin(as("eve", "own")).Read(OnQueue, "x") != nil {
			t.Error("a new internal user must take the name")
		}

		w.chain(link{config.LoginSource{Name: "idp", Grants: staff, UserPrefix: "idp-"}, claims})
		w.expectFrom(as("", "root"), "idp/idp-root")
	})
}

func TestRoleWithoutUsersIsForGrantsAlone(t *testing.T) {
	inBubble(t, func(w *world) {
		w.user("ann", "own")
		w.expectFrom(as("ann", "own"), "no permission there")
	})
}

func TestSourceVerifiesInternalUsers(t *testing.T) {
	inBubble(t, func(w *world) {
		w.user("Ann", "", "monitoring")
		w.permit("Ann", object.PermissionSpec{Read: "^own"})
		w.chain(link{config.LoginSource{Name: "dir", InternalUsers: true, MaxLoginSeconds: 60}, &people{}})
		w.expectFrom(as("bob", "right"), "is no user of the broker")
		w.chain(link{config.LoginSource{Name: "dir", InternalUsers: true, UserPrefix: "ro"}, &people{}})
		w.expectFrom(as("ot", "right"), "is an administrator with a password")
		w.chain(link{config.LoginSource{Name: "dir", InternalUsers: true, MaxLoginSeconds: 60}, &people{}})
		ann := w.mustLogin(as("Ann", "right"))
		if ann.Read(OnQueue, "own") != nil || ann.Read(OnQueue, "staff") == nil || !slices.Equal(ann.Tags(), []string{"monitoring"}) || !strings.HasPrefix(string(ann.Identity()), "user/") {
			t.Errorf("the user has not its own rights: %s with %v", ann.Identity(), ann.Tags())
		}
		if time.Sleep(time.Minute); !ann.Expired(time.Now()) || ann.Read(OnQueue, "own") == nil || ann.Tags() != nil {
			t.Error("the login outlasts maxLoginSeconds")
		}
	})
}

func TestFailureGrantsNothing(t *testing.T) {
	inBubble(t, func(w *world) {
		w.config.Auth.Anonymous, w.config.Auth.UnknownUsers = "always", config.UnknownUsersAnonymous
		p := &people{prefix: "a"}
		w.chain(link{config.LoginSource{Name: "dir", Grants: staff}, p}, link{config.LoginSource{Name: "next", Grants: staff}, &people{prefix: "n"}})
		w.expectFrom(as("stranger", "any"), "/")
		w.expectFrom(as("ann", "wrong"), "wrong password")
		p.down.Store(true)
		before := w.Failures()
		if _, err := w.login(as("amy", "any")); !errors.Is(err, ErrBusy) || errcode.CodeOf(err) != errcode.Unavailable || w.Failures() != before {
			t.Errorf("while the source is down: %v", err)
		}
		w.expectFrom(as("ned", "right"), "next/next:ned")
	})
}

func TestSourcesByListener(t *testing.T) {
	inBubble(t, func(w *world) {
		const inside, outside, admin = "mqtt://10.0.0.1:1883", "mqtt://:1884", "https://:15671"
		w.user("ann", "own")
		w.permit("ann", anything)
		w.chain(
			link{LoginSource: config.LoginSource{Name: "open", Anonymous: &struct{}{}, Listeners: []string{inside}}},
			link{LoginSource: config.LoginSource{Name: "own", Internal: &struct{}{}, Listeners: []string{"amqp", inside}}},
			link{config.LoginSource{Name: "dir", Grants: staff, Listeners: []string{outside}}, &people{}},
		)
		at := func(listener string, c Credentials) Credentials { c.Listener = listener; return c }
		nameless := Credentials{Anonymous: true, VirtualHost: "/"}
		w.expectFrom(at(inside, nameless), "open/")
		w.expectFrom(at(outside, nameless), ErrAnonymous.Error())
		w.expectFrom(at(inside, as("ann", "own")), "/ann")
		w.expectFrom(at("amqp://:5672", as("ann", "own")), "/ann")
		w.expectFrom(at(outside, as("ann", "own")), "no internal users on listener")
		w.expectFrom(at(outside, as("root", "root's")), "no internal users on listener")
		w.expectFrom(at(outside, as("bob", "right")), "dir/bob")
		w.expectFrom(at(inside, as("bob", "right")), "there is no such user")
		w.expectFrom(at(admin, as("ann", "own")), "no internal users on listener")
		w.expectFrom(at(admin, as("root", "root's")), "/root")
		if !w.AllowsAnonymous(remote, inside) || w.AllowsAnonymous(remote, outside) {
			t.Error("ANONYMOUS is offered on the wrong listener")
		}
		if !slices.Contains(w.Mechanisms(inside), object.ScramSHA256) || slices.Contains(w.Mechanisms(outside), object.ScramSHA256) {
			t.Errorf("SCRAM must be offered only where all passwords are internal: %v and %v", w.Mechanisms(inside), w.Mechanisms(outside))
		}
	})
}

func TestSourcesByVirtualHost(t *testing.T) {
	inBubble(t, func(w *world) {
		w.apply(wish(t, object.KindVirtualHost, "", "shop", object.VirtualHostSpec{}))
		everywhere := []Scope{{Action: ActionRead, VirtualHost: AnyText, Name: AnyText, Key: AnyText}}
		w.chain(
			link{config.LoginSource{Name: "dir", VirtualHosts: []string{"/"}, Grants: staff}, &people{}},
			link{config.LoginSource{Name: "tenant", VirtualHosts: []string{"shop"}}, tokens{"t": {User: "ann", Tags: object.Tags, Scopes: everywhere}}},
		)
		w.expectFrom(as("ann", "t"), "wrong password")
		a := w.mustLogin(Credentials{User: "ann", Password: "t"}) // AMQP names its virtual host later
		if _, err := a.In("shop"); err != nil {
			t.Error(err)
		}
		if _, err := a.In("/"); err == nil || !slices.Equal(a.Tags(), []string{"management", "policymaker"}) {
			t.Errorf("a tenant's source reaches beyond its virtual host: %v, with the tags %v", err, a.Tags())
		}
		if w.chain(); !a.Revoked() {
			t.Error("a login outlasts its source")
		}
	})
}

func TestRequireAndGrants(t *testing.T) {
	inBubble(t, func(w *world) {
		p := &people{}
		w.chain(link{config.LoginSource{Name: "dir", Require: config.Match{"group": "%c"}, Grants: []config.Grant{
			{Match: config.Match{"group": "A*"}, Roles: []string{"staff", "missing"}},
			{Match: config.Match{"user": "ann", "group": "none"}, Tags: []string{"administrator"}},
			{Match: config.Match{"user": "ann", "group": "all"}, Tags: []string{"monitoring"}},
		}}, p})
		with := func(id string) Credentials { c := as("ann", "right"); c.ClientID = id; return c }
		if a := w.mustLogin(with("ann")); a.Read(OnQueue, "staff") != nil || !slices.Equal(a.Tags(), []string{"monitoring"}) {
			t.Errorf("the grants give the tags %v", a.Tags())
		}
		for _, id := range []string{"bob", "*", ""} {
			w.expectFrom(with(id), "group of user \"ann\" does not match require")
		}
	})
}

func TestCertificatesMapToRoles(t *testing.T) {
	inBubble(t, func(w *world) {
		grants := []config.Grant{{Match: config.Match{"uri": "spiffe://example.org/ns/shop/*", "organizational-unit": "second"}, Roles: []string{"staff"}}}
		w.chain(link{config.LoginSource{Name: "mesh", Grants: grants}, Certificates{}})
		showing := func(id, commonName string) Credentials {
			u, err := url.Parse(id)
			if err != nil {
				t.Fatal(err)
			}
			subject := pkix.Name{CommonName: commonName, OrganizationalUnit: []string{"first", "second"}}
			return Credentials{VirtualHost: "/", Certificate: &x509.Certificate{Subject: subject, URIs: []*url.URL{u}, NotAfter: time.Now().Add(time.Hour)}}
		}
		const cart = "spiffe://example.org/ns/shop/sa/cart"
		w.expectFrom(showing(cart, ""), "mesh/"+cart)
		w.expectFrom(showing("spiffe://example.org/ns/shopping/sa/cart", ""), "no permission there")
		w.expectFrom(showing(cart, "root"), "/root")
		a := w.mustLogin(showing(cart, ""))
		if time.Sleep(time.Hour); !a.Revoked() {
			t.Error("a login outlasts its certificate")
		}
	})
}

// crowd logs in many clients at once, from different addresses, and returns how many were admitted.
func (w *world) crowd(n int, credentials func(i int) Credentials) int {
	var clients sync.WaitGroup
	var admitted atomic.Int64
	for i := range n {
		clients.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
			defer cancel()
			c := credentials(i)
			c.Peer = netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})
			if _, err := w.Authenticate(ctx, c); err == nil {
				admitted.Add(1)
			}
		})
	}
	clients.Wait()
	return int(admitted.Load())
}

func TestEachQuestionIsAskedOnce(t *testing.T) {
	inBubble(t, func(w *world) {
		p := &people{delay: 10 * time.Millisecond}
		w.chain(link{config.LoginSource{Name: "dir", Grants: staff, CacheSeconds: 30}, p})
		expect := func(when, password string, admitted int, asked int64) {
			t.Helper()
			n := w.crowd(2000, func(i int) Credentials { return as(fmt.Sprint("u", i%100), password) })
			if got := p.asked.Swap(0); n != admitted || got != asked {
				t.Errorf("%s: %d admitted with %d questions, want %d with %d", when, n, got, admitted, asked)
			}
		}
		expect("at first", "right", 2000, 100)
		expect("again", "right", 2000, 0)
		expect("with another password", "wrong", 0, 100)
		time.Sleep(29 * time.Second)
		expect("within the cache time", "right", 2000, 0)
		expect("when the refusals are outdated", "wrong", 0, 100)
		time.Sleep(time.Second)
		expect("after the cache time", "right", 2000, 100)
		w.DropCache()
		expect("after a drop", "right", 2000, 100)
		w.AdoptCacheDrop(w.LastCacheDrop())
		expect("when another node reports the same drop", "right", 2000, 0)
		if p.peak.Load() != MaxLookups {
			t.Errorf("%d lookups at a time", p.peak.Load())
		}
	})
}

func TestAnswerFromBeforeADropIsNotCached(t *testing.T) {
	inBubble(t, func(w *world) {
		p := &people{delay: time.Second}
		w.chain(link{config.LoginSource{Name: "dir", Grants: staff}, p})
		time.AfterFunc(time.Second/2, w.DropCache)
		w.mustLogin(as("ann", "right"))
		if w.mustLogin(as("ann", "right")); p.asked.Load() != 2 {
			t.Errorf("%d questions", p.asked.Load())
		}
	})
}

func TestSilentDirectoryIsLeftAlone(t *testing.T) {
	inBubble(t, func(w *world) {
		p := &people{}
		w.chain(link{config.LoginSource{Name: "dir", Grants: staff}, p})
		w.mustLogin(as("cached", "right"))
		p.down.Store(true)
		everyone, began := func(i int) Credentials { return as(fmt.Sprint("u", i), "right") }, time.Now()
		if n := w.crowd(1000, everyone); n != 0 || p.asked.Load() > 2*MaxLookups || time.Since(began) > 8*time.Second {
			t.Errorf("%d admitted after %d questions and %v", n, p.asked.Load(), time.Since(began))
		}
		w.expectFrom(as("cached", "right"), "dir/cached")
		p.down.Store(false)
		if time.Sleep(maxPause); w.crowd(1000, everyone) != 1000 {
			t.Error("the directory is not asked again")
		}
	})
}

// TestHastyClientCannotPauseADirectory: it sends its credentials just before its login times out.
func TestHastyClientCannotPauseADirectory(t *testing.T) {
	inBubble(t, func(w *world) {
		p := &people{}
		w.chain(link{config.LoginSource{Name: "dir", Grants: staff}, p})
		p.down.Store(true)
		for range 2 * toleratedSilences {
			ctx, cancel := context.WithTimeout(context.Background(), time.Millisecond)
			if _, err := w.Authenticate(ctx, as("ann", "right")); !errors.Is(err, ErrBusy) {
				t.Error(err)
			}
			cancel()
		}
		p.down.Store(false)
		w.expectFrom(as("ann", "right"), "dir/ann")
	})
}

func TestGuessesAtADirectoryAreDelayed(t *testing.T) {
	inBubble(t, func(w *world) {
		w.config.Limits.AuthFailuresPerMin = 3
		w.chain(link{config.LoginSource{Name: "dir", Grants: staff}, &people{}})
		w.mustLogin(as("ann", "right"))
		for i := range 3 {
			w.expectFrom(as("ann", fmt.Sprint(i)), "wrong password")
		}
		for _, want := range []time.Duration{delayStep, 0} { // the cached password waits once, like a wrong one
			began := time.Now()
			if w.mustLogin(as("ann", "right")); time.Since(began) != want {
				t.Errorf("the login took %v, want %v", time.Since(began), want)
			}
		}
	})
}

// TestEveryGuessCounts: a directory that binds without a search answers a wrong password with "unknown user".
func TestEveryGuessCounts(t *testing.T) {
	for _, nextFails := range []bool{false, true} {
		inBubble(t, func(w *world) {
			w.config.Limits.AuthFailuresPerMin, w.config.Auth.Anonymous, w.config.Auth.UnknownUsers = 1, "always", config.UnknownUsersAnonymous
			next := &people{prefix: "none"}
			next.down.Store(nextFails)
			w.chain(link{config.LoginSource{Name: "dir"}, &people{prefix: "none"}}, link{config.LoginSource{Name: "next"}, next})
			guess := as("ann", "guess")
			guess.Peer = remote
			if w.from(guess); w.throttle.delay(guess, 1, time.Now()) == 0 {
				t.Errorf("the next source fails: %t; the guess does not count", nextFails)
			}
		})
	}
}

func TestRefusalHoldsForAVirtualHostThatIsNamedLater(t *testing.T) {
	inBubble(t, func(w *world) {
		w.chain(link{config.LoginSource{Name: "dir", VirtualHosts: []string{"/"}}, &people{}}, link{config.LoginSource{Name: "idp", Grants: staff}, tokens{"t": {User: "ann"}}})
		if _, err := w.mustLogin(Credentials{User: "ann", Password: "t"}).In("/"); err == nil {
			t.Error("the user enters a virtual host whose source has refused it")
		}
	})
}

func TestAnswerCacheIsBounded(t *testing.T) {
	var c answerCache
	now, key := time.Now(), func(i int) Proof { return Proof{byte(i), byte(i >> 8)} }
	const room = 100
	for i := range 10 * room {
		c.put(key(i), answer{outdated: now.Add(time.Minute)}, now, room*answerBytes)
		if _, ok := c.get(key(max(i-room/2, 0)), now); !ok || len(c.newer.answers)+len(c.older.answers) > room {
			t.Fatalf("after %d answers: %d and %d are kept, the recent ones: %t", i, len(c.newer.answers), len(c.older.answers), ok)
		}
	}
	for i := range 2 {
		c.put(key(i), answer{outdated: now.Add(2 * time.Hour)}, now.Add(time.Hour), room*answerBytes)
	}
	if n := len(c.newer.answers) + len(c.older.answers); n != 2 {
		t.Errorf("%d answers are kept, of which all but 2 are outdated", n)
	}
}

func TestBearerMessages(t *testing.T) {
	for _, c := range []struct{ mechanism, message, want string }{
		{MechanismOAuthBearer, "n,a=a=2Cb,\x01host=h\x01auth=Bearer t\x01\x01", "a,b t"},
		{MechanismOAuthBearer, "n,,\x01auth=bearer t\x01\x01", " t"},
		{MechanismXOAuth2, "user=ann\x01auth=Bearer t\x01\x01", "ann t"},
		{MechanismOAuthBearer, "p=tls-unique,,\x01auth=Bearer t\x01\x01", " "},
		{MechanismOAuthBearer, "\x01", " "},
		{MechanismXOAuth2, "user=ann\x01auth=Basic t\x01\x01", " "},
	} {
		if user, token, err := ParseBearer(c.mechanism, []byte(c.message)); user+" "+token != c.want || (err != nil) != (token == "") {
			t.Errorf("%q: %q, %q, %v", c.message, user, token, err)
		}
	}
	inBubble(t, func(w *world) {
		w.expectFrom(Credentials{User: "root", Password: "root's", Token: true}, "no login source takes this token")
	})
}

func TestPatternsAreInTheFormOfTheirSource(t *testing.T) {
	inBubble(t, func(w *world) {
		claims := Claims{User: "ann", Attribute: func(string) []string { return []string{"cn=ann,dc=org"} }}
		claims.NormalizePattern = func(_, pattern string) string { return strings.ReplaceAll(pattern, " ", "") }
		grants := []config.Grant{{Match: config.Match{"group": "cn=*, dc=org"}, Roles: []string{"staff"}}}
		w.chain(link{config.LoginSource{Name: "dir", Require: config.Match{"dn": "cn=%u, *"}, Grants: grants}, tokens{"t": claims}})
		w.expectFrom(as("ann", "t"), "dir/ann")
		w.expectFrom(as("a nn", "t"), "does not match require")
	})
}
