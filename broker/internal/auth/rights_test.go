package auth

import (
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func scope(action Action, host, name, key string) Scope {
	return Scope{action, strings.Split(host, "*"), strings.Split(name, "*"), strings.Split(key, "*")}
}

// bearing logs in with a token that has some claims.
func (w *world) bearing(claims Claims, grants ...config.Grant) *Access {
	w.t.Helper()
	if claims.User == "" {
		claims.User = "ann"
	}
	w.chain(link{config.LoginSource{Name: "idp", Grants: grants}, tokens{"t": claims}})
	return w.mustLogin(Credentials{Password: "t", VirtualHost: "/", ClientID: "c1"})
}

// decisions checks the results of some questions: those whose description begins with "no" must be refusals.
func decisions(t *testing.T, results map[string]error) {
	t.Helper()
	for description, err := range results {
		if (err != nil) != strings.HasPrefix(description, "no ") {
			t.Errorf("%s: %v", description, err)
		}
	}
}

func TestScopesDecide(t *testing.T) {
	inBubble(t, func(w *world) {
		w.apply(wish(t, object.KindVirtualHost, "", "other", object.VirtualHostSpec{}))
		a := w.bearing(Claims{Scopes: []Scope{
			scope(ActionConfigure, "/", "q-*-x", "*"), scope(ActionWrite, "/", "amq.*", "a.*"), scope(ActionWrite, "/", "end", "*.z"),
			scope(ActionRead, "/", "amq.topic", "b.*"), scope(ActionRead, "/", "in{vhost}", "*"), scope(ActionRead, "third", "*", "*"),
		}})
		_, elsewhere := a.In("other")
		decisions(t, map[string]error{
			"a name":                          a.Configure(OnQueue, "q-1-x"),
			"no part of a name":               a.Configure(OnQueue, "q-1-xy"),
			"no other action":                 a.Read(OnQueue, "q-1-x"),
			"the default exchange":            a.Write(OnExchange, ""),
			"a key":                           a.Publish("a/b"),
			"no other key":                    a.Publish("b/a"),
			"no key of another exchange":      a.PublishTo("end", "a/b"),
			"a filter":                        a.Subscribe("b/#"),
			"no wider filter":                 a.Subscribe("#"),
			"all keys with a beginning":       a.PublishAll("amq.topic", "a/#"),
			"no keys that may end otherwise":  a.PublishAll("end", "z/z/#"),
			"the virtual host's name":         a.Read(OnQueue, "in/"),
			"no scope of another host":        a.Read(OnQueue, "any"),
			"no virtual host without a scope": elsewhere,
		})
		if a.PublishesFreely() || !w.bearing(Claims{Scopes: []Scope{scope(ActionWrite, "*", "*", "*")}}).PublishesFreely() {
			t.Error("topics must be checked exactly if a scope restricts them")
		}

		w.apply(wish(t, object.KindVirtualHost, "", "/", object.VirtualHostSpec{TopicMapping: object.MappingRabbitMQ}))
		if err := a.Publish("a.b"); err != nil {
			t.Errorf("where a dot stays a dot: %v", err)
		}
	})
}

func TestTopicRulesOfACredential(t *testing.T) {
	inBubble(t, func(w *world) {
		w.apply(wish(t, object.KindRole, "/", "open", object.RoleSpec{Topics: []object.RoleRule{{Filter: "#", Subscribe: true}}}))
		w.apply(wish(t, object.KindVirtualHost, "", "other", object.VirtualHostSpec{}))
		a := w.bearing(Claims{Topics: []TopicRule{
			{Filter: "up/%u/%c", Publish: true}, {Filter: "#", Exact: true, Subscribe: true, Deny: true}, {Filter: "s/+", Exact: true, Subscribe: true},
			{Filter: "s/#", Subscribe: true, Deny: true},
		}}, config.Grant{Roles: []string{"open"}})
		_, elsewhere := a.In("other")
		decisions(t, map[string]error{
			"placeholders":               a.Publish("up/ann/c1"),
			"no other client":            a.Publish("up/ann/c2"),
			"no filter that is denied":   a.Subscribe("#"),
			"an exact filter":            a.Subscribe("s/+"),
			"no role against a denial":   a.Subscribe("s/x"),
			"a role where none matches":  a.Subscribe("t/#"),
			"no queue":                   a.Read(OnQueue, "q"),
			"no rules in a further host": elsewhere,
		})
	})
}

func TestOwnerKeepsRightsUntilTheyExpire(t *testing.T) {
	inBubble(t, func(w *world) {
		a := w.bearing(Claims{User: "a/b", Expires: time.Now().Add(time.Minute), Scopes: []Scope{scope(ActionRead, "/", "q", "*")}}, staff...)
		owner := a.Owner()
		if owner.Peer() != "external/idp/a/b" || owner.Peer() != a.Identity() || owner.User() != "a/b" || owner.WithoutExpiry().Peer() != owner.Peer() {
			t.Fatalf("the owner is %q", owner)
		}
		away := w.AccessOf(owner, "/", "c1")
		decisions(t, map[string]error{"a scope": away.Read(OnQueue, "q"), "a role": away.Read(OnQueue, "staff"), "no more": away.Read(OnQueue, "x")})
		if away.Rules() != a.Rules() {
			t.Error("equal rights are not shared")
		}
		w.apply(wish(t, object.KindRole, "/", "staff", object.RoleSpec{Read: "^x"}))
		decisions(t, map[string]error{"the changed role": away.Read(OnQueue, "x"), "no former right": a.Read(OnQueue, "staff")})

		time.Sleep(time.Minute)
		for _, i := range []Identity{owner, owner.Peer(), owner.Peer() + "\x00idp\x000\x00{", owner.Peer() + "\x00idp\x00x\x00{\"r\":[\"staff\"]}"} {
			if away := w.AccessOf(i, "/", "c1"); away == nil || away.Read(OnQueue, "q") == nil || away.Read(OnQueue, "x") == nil {
				t.Errorf("%q must remain the owner, without rights", i)
			}
		}
		will := w.AccessOf(owner, "/", "c1").ForWill()
		decisions(t, map[string]error{"the will that the expiry causes": will.Read(OnQueue, "q")})
		time.Sleep(willGrace * time.Second)
		decisions(t, map[string]error{"no later will": will.Read(OnQueue, "q")})
		if w.chain(); w.AccessOf(owner, "/", "c1") != nil {
			t.Error("an owner outlasts its source")
		}
	})
}

func TestRenewal(t *testing.T) {
	inBubble(t, func(w *world) {
		began := time.Now()
		token := func(minutes time.Duration, names ...string) *Access {
			claims := Claims{Expires: began.Add(minutes * time.Minute)}
			for _, name := range names {
				claims.Scopes = append(claims.Scopes, scope(ActionRead, "/", name, "*"))
			}
			return w.bearing(claims)
		}
		a := token(1, "a")
		copied := a.OverMQTT()
		for _, step := range []struct {
			later    *Access
			minutes  time.Duration
			renewals uint64
			readsB   bool
		}{
			{token(2, "a"), 2, 0, false},
			{token(3, "a", "b"), 3, 1, true},
			{token(4, "a"), 4, 2, false},
			{token(1, "a"), 1, 2, false},
		} {
			err := a.Renew(step.later)
			if err != nil || copied.Expires().Sub(began) != step.minutes*time.Minute || copied.Revision() != step.renewals || (copied.Read(OnQueue, "b") == nil) != step.readsB {
				t.Errorf("%+v: %v; it ends after %v, with %d renewals", step, err, copied.Expires().Sub(began), copied.Revision())
			}
		}
		other := w.bearing(Claims{User: "bob"}, staff...)
		if err := a.Renew(other); !errors.Is(err, ErrCredentials) || a.Expires().IsZero() {
			t.Errorf("another user's token: %v", err)
		}
	})
}

func TestUnusableClaims(t *testing.T) {
	inBubble(t, func(w *world) {
		many := make([]Scope, 1000)
		for i := range many {
			many[i] = scope(ActionRead, "/", "name", "*")
		}
		w.chain(link{config.LoginSource{Name: "idp", Grants: staff, UserPrefix: "p-"}, tokens{
			"nul": {User: "a\x00idp\x000\x00{}"}, "empty": {}, "long": {User: strings.Repeat("x", 254)},
			"large": {User: "a", Scopes: many}, "old": {User: "a", Expires: time.Unix(0, 0)},
		}})
		for password, want := range map[string]string{"nul": "without NUL", "empty": "1 to 255", "long": "1 to 255", "large": "use wildcards", "old": "has expired"} {
			w.expectFrom(as("", password), want)
		}
	})
}

func TestUnusedRightsAreFreed(t *testing.T) {
	var table rightsTable
	kept := table.of(`{"r":["kept"]}`)
	table.of(`{"r":["gone"]}`)
	size := func() int {
		table.mu.Lock()
		defer table.mu.Unlock()
		return len(table.byText)
	}
	for end := time.Now().Add(time.Minute); size() > 1 && time.Now().Before(end); {
		runtime.GC()
	}
	if size() != 1 || table.of(kept.text) != kept {
		t.Errorf("the table has %d entries", size())
	}
}

func TestOperationWithoutAModeNeedsAllModes(t *testing.T) {
	inBubble(t, func(w *world) {
		a := w.bearing(Claims{Topics: []TopicRule{
			{Filter: "+", Publish: true, Modes: Unretained}, {Filter: "both", Publish: true, Modes: Retained},
			{Filter: "denied", Publish: true, Deny: true, Modes: ModeOf(2, true)}, {Filter: "denied", Publish: true},
		}})
		earlier := w.AccessOf("external/idp/ann\x00idp\x000\x00"+`{"t":[{"f":"a","p":true}],"h":["/"]}`, "/", "c1")
		decisions(t, map[string]error{
			"rules that cover all modes":  a.Publish("both"),
			"no rule for some modes":      a.Publish("some"),
			"no denial of one mode":       a.Publish("denied"),
			"a mode beside a denial":      a.InMode(ModeOf(1, true)).Publish("denied"),
			"a stored rule without modes": earlier.InMode(ModeOf(2, true)).Publish("a"),
		})
	})
}
