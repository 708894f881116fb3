package auth

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (w *world) role(name string, s object.RoleSpec) {
	w.t.Helper()
	w.apply(wish(w.t, object.KindRole, "/", name, s))
}

func publish(filter string) object.RoleRule { return object.RoleRule{Filter: filter, Publish: true} }
func listen(filter string) object.RoleRule  { return object.RoleRule{Filter: filter, Subscribe: true} }
func deny(r object.RoleRule) object.RoleRule {
	r.Deny = true
	return r
}

// may checks a peer's operations: "publish TOPIC", "subscribe FILTER", "write NAME" and so on, with ! before a forbidden one.
func (w *world) may(a *Access, questions ...string) {
	w.t.Helper()
	ask := map[string]func(string) error{
		"publish": a.Publish, "subscribe": a.Subscribe, "partly": a.SubscribePartly,
		"configure": func(name string) error { return a.Configure(OnQueue, name) },
		"write":     func(name string) error { return a.Write(OnExchange, name) },
		"read":      func(name string) error { return a.Read(OnQueue, name) },
	}
	for _, q := range questions {
		verb, target, _ := strings.Cut(strings.TrimPrefix(q, "!"), " ")
		if err := ask[verb](target); (err != nil) != strings.HasPrefix(q, "!") {
			w.t.Errorf("%s with client id %q: %s: %v", a.User(), a.ClientID(), q, err)
		}
	}
}

func (w *world) as(user, clientID string) *Access {
	w.t.Helper()
	return w.mustLogin(Credentials{User: user, Password: user, VirtualHost: "/", ClientID: clientID})
}

// TestRole: one role lets many users in, later ones too, and only as long as it is there.
func TestRole(t *testing.T) {
	w := newWorld(t)
	w.user("dev-1", "dev-1")
	w.user("ann", "ann")
	if _, err := w.login(Credentials{User: "dev-1", Password: "dev-1", VirtualHost: "/"}); err == nil {
		t.Error("a user without a permission was let in")
	}
	w.role("devices", object.RoleSpec{Users: []string{"dev-*"}, Topics: []object.RoleRule{publish("telemetry/%u/#"), listen("commands/%c"), listen("all/+")}})
	w.user("dev-2", "dev-2")
	if _, err := w.login(Credentials{User: "ann", Password: "ann", VirtualHost: "/"}); err == nil {
		t.Error("a user without the role was let in")
	}
	one, two := w.as("dev-1", "c1"), w.as("dev-2", "c/2")
	w.may(one, "publish telemetry/dev-1/t", "!publish telemetry/dev-2/t", "!publish commands/c1", "subscribe commands/c1", "!subscribe commands/+", "subscribe all/+", "!subscribe all/#",
		"write amq.topic", "read amq.topic", "!write amq.direct", "!configure q", "!read q")
	w.may(two, "publish telemetry/dev-2/t", "!subscribe commands/c/2")
	if one.SubscribesFreely() {
		t.Error("a user with topic rules subscribes freely")
	}
	before := one.Rules()
	w.permit("ann", anything)
	if one.Rules() != before {
		t.Error("the permission of another user changes the rules")
	}
	w.remove(object.KindRole, "/", "devices")
	if !one.Revoked() {
		t.Error("the role is gone, and its user is not")
	}
}

// TestRolesInOrder: the first rule that matches decides, of the role with the highest priority first.
func TestRolesInOrder(t *testing.T) {
	w := newWorld(t)
	w.user("ann", "ann")
	w.role("base", object.RoleSpec{Users: []string{"*"}, Topics: []object.RoleRule{
		{Filter: "secret/%u/#", Publish: true, Subscribe: true}, deny(publish("secret/#")), deny(listen("secret/#")), {Filter: "#", Publish: true, Subscribe: true},
	}})
	a := w.as("ann", "c")
	w.may(a, "publish a/b", "publish secret/ann/x", "!publish secret/bob/x", "!publish secret", "subscribe secret/ann/+", "!subscribe secret/+/x", "!subscribe #", "!subscribe +/b", "subscribe a/#")
	w.role("freeze", object.RoleSpec{Users: []string{"a*"}, Priority: 1, Topics: []object.RoleRule{deny(publish("a/#"))}})
	w.may(a, "!publish a/b", "publish b", "subscribe a/#")
	w.role("open", object.RoleSpec{Users: []string{"a*"}, Priority: 2, Topics: []object.RoleRule{publish("a/b")}})
	w.may(a, "publish a/b", "!publish a/c")
}

// TestRoleBesidePermission: a permission's grants stay, and a role opens nothing through the permission's expressions.
func TestRoleBesidePermission(t *testing.T) {
	w := newWorld(t)
	w.user("ann", "ann")
	w.permit("ann", object.PermissionSpec{Configure: "^q", Write: "^(other|q)$", Read: "^q", Topics: []object.TopicRule{{Filter: "own/#", Publish: true}}})
	w.role("r", object.RoleSpec{Users: []string{"ann"}, Read: "^log$", Topics: []object.RoleRule{publish("role/#"), deny(publish("own/no"))}})
	a := w.as("ann", "c")
	w.may(a, "configure q", "write q", "read q", "write other", "write amq.topic", "read log", "publish role/x", "!publish own/x", "!publish x")
	for topic, want := range map[string]bool{"own/x": true, "own/no": false, "role/x": false, "x": false} {
		if err := a.PublishTo("other", topic); (err == nil) != want {
			t.Errorf("publish %s to the exchange of the permission: %v", topic, err)
		}
	}
	w.role("all", object.RoleSpec{Users: []string{"ann"}, Write: "^amq.topic$"})
	w.may(a, "publish x", "!publish own/no")
}

func certificate(name, unit string) *x509.Certificate {
	return &x509.Certificate{SerialNumber: big.NewInt(0x1f), Subject: pkix.Name{CommonName: name, OrganizationalUnit: []string{unit}}}
}

// TestCertificateAttributes: rules see the certificate of the connection. That of an offline client is unknown, and the client keeps
// its subscriptions.
func TestCertificateAttributes(t *testing.T) {
	w := newWorld(t)
	w.user("dev", "dev")
	w.role("r", object.RoleSpec{Users: []string{"*"}, Topics: []object.RoleRule{
		deny(listen("unit/{certificate.organizational-unit}/secret")),
		{Filter: "unit/{certificate.organizational-unit}/#", Publish: true, Subscribe: true}, publish("{certificate.serial-number}"), publish("mail/{certificate.email}"),
	}})
	a := w.mustLogin(Credentials{Certificate: certificate("dev", "pumps"), VirtualHost: "/", ClientID: "c"})
	w.may(a, "publish unit/pumps/1", "!publish unit/valves/1", "publish 1f", "!publish mail/", "!subscribe unit/pumps/secret", "subscribe unit/pumps/x/#", "!subscribe unit/+/x")
	other := w.mustLogin(Credentials{Certificate: certificate("dev", "+"), VirtualHost: "/", ClientID: "c"})
	w.may(other, "!publish unit/pumps/1", "publish unit/+/1")
	if a.Rules() == other.Rules() {
		t.Error("clients with different certificates have the same rules")
	}
	w.may(w.as("dev", "c"), "!publish unit/pumps/1", "!subscribe unit/pumps/x")
	w.may(w.AccessOf(a.Identity(), "/", "c"), "subscribe unit/pumps/x", "publish unit/pumps/1", "!subscribe x")
}

// TestSubscribePartly: with mqtt.subscribe: filter, a filter with wildcards needs no more than a part that is allowed.
func TestSubscribePartly(t *testing.T) {
	w := newWorld(t)
	w.user("ann", "ann")
	w.user("dev", "dev")
	w.permit("ann", object.PermissionSpec{Read: ".*", Topics: []object.TopicRule{{Filter: "a/+/c", Subscribe: true}, {Filter: "p", Publish: true}}})
	w.role("r", object.RoleSpec{Users: []string{"dev"}, Topics: []object.RoleRule{listen("a/+/c"), publish("p")}})
	for _, user := range []string{"ann", "dev"} {
		a := w.as(user, "c")
		before := a.Rules()
		w.config.MQTT.Subscribe = ""
		w.may(a, "!partly #", "partly a/b/c")
		w.config.MQTT.Subscribe = config.SubscribeFilter
		w.may(a, "partly #", "partly a/#", "partly +/b/+", "!partly b/#", "!partly a/b", "!partly p/#", "partly a/b/c", "!subscribe #")
		if a.Rules() == before {
			t.Error("the setting does not change the rules")
		}
		w.config.MQTT.Subscribe = ""
	}
}

// TestAsterisk: it is text in a subscription of MQTT, and a wildcard in a binding.
func TestAsterisk(t *testing.T) {
	w := newWorld(t)
	w.user("dev", "dev")
	w.role("r", object.RoleSpec{Users: []string{"dev"}, Topics: []object.RoleRule{listen("b/*"), deny(listen("c/secret")), listen("c/#")}})
	a := w.as("dev", "c")
	w.may(a, "subscribe b/*", "!subscribe b/+", "!subscribe b/1", "subscribe c/*", "!subscribe c/+")
	for _, filter := range []string{"b/*", "c/*"} {
		if a.SubscribeTo(w.config.MQTT.Exchange, filter) == nil {
			t.Errorf("a binding for %s is allowed", filter)
		}
	}
}

func TestDenialOfSystemTopicsSparesALeadingWildcard(t *testing.T) {
	w := newWorld(t)
	w.user("ann", "ann")
	w.role("all", object.RoleSpec{Users: []string{"*"}, Topics: []object.RoleRule{deny(listen("$SYS/#")), listen("#")}})
	w.may(w.as("ann", "c"), "subscribe +/status", "!subscribe $SYS/+")
}

func TestAssignedRoles(t *testing.T) {
	w := newWorld(t)
	w.user("ann", "ann")
	w.permit("ann", object.PermissionSpec{Roles: []object.RoleAssignment{{Name: "own"}, {Name: "group", Priority: 1}, {Name: "missing"}}})
	w.role("own", object.RoleSpec{Topics: []object.RoleRule{publish("a"), deny(publish("b"))}})
	w.role("group", object.RoleSpec{Roles: []object.RoleAssignment{{Name: "included", Priority: 9}}})
	w.role("included", object.RoleSpec{Roles: []object.RoleAssignment{{Name: "group"}}, NoWildcards: true, Topics: []object.RoleRule{publish("#"), listen("#")}})
	ann := w.as("ann", "c")
	w.may(ann, "publish a", "!publish b", "publish c", "subscribe a", "!subscribe +")

	before := ann.Rules()
	w.role("other", object.RoleSpec{})
	if ann.Rules() != before {
		t.Error("the role of other users has changed the rules")
	}
	w.role("guard", object.RoleSpec{Users: []string{"*"}, Priority: 1, Topics: []object.RoleRule{deny(publish("a"))}})
	w.may(ann, "!publish a")
}

func TestBindingCannotWithhold(t *testing.T) {
	w := newWorld(t)
	w.user("ann", "ann")
	w.role("r", object.RoleSpec{Users: []string{"ann"}, Topics: []object.RoleRule{
		listen("a/#"), {Filter: "a/secret", Receive: true, Deny: true}, {Filter: "b/*", Subscribe: true, Match: object.MatchExact},
	}})
	ann := w.as("ann", "c")
	for filter, binds := range map[string]bool{"a/b": true, "a/#": false, "a/*": false, "b/*": false} {
		w.may(ann, "partly "+filter)
		if err := ann.SubscribeTo("amq.topic", filter); (err == nil) != binds {
			t.Errorf("a binding with %s: %v", filter, err)
		}
	}
}

func TestDisabledUserKeepsItsSessions(t *testing.T) {
	w := newWorld(t)
	w.user("ann", "ann")
	w.permit("ann", anything)
	ann := w.as("ann", "c")
	w.apply(wish(t, object.KindUser, "", "ann", object.UserSpec{Disabled: true, Tags: []string{"monitoring"}}))
	if _, err := w.login(Credentials{User: "ann", Password: "ann", AdminAPI: true}); err == nil || !ann.Revoked() || len(ann.Tags()) > 0 {
		t.Errorf("the user still has access; its login ends with %v", err)
	}
	if away := ann.authority.AccessOf(ann.Owner(), "/", "c"); away == nil || !away.NeedsFilter("#") {
		t.Error("its session is free for other users, or takes messages")
	}
}

func TestChangeOfARoleDoesNotIndexAllRoles(t *testing.T) {
	allocations := func(roles int) float64 {
		w := newWorld(t)
		w.user("ann", "right")
		var all []object.Change
		for i := range roles {
			all = append(all, wish(t, object.KindRole, "/", fmt.Sprint("r", i), object.RoleSpec{Read: ".*"}))
		}
		w.apply(all...)
		return testing.AllocsPerRun(20, func() {
			roles++
			w.apply(wish(t, object.KindRole, "/", "r0", object.RoleSpec{Read: ".*", Users: []string{"ann"}, Priority: roles}))
			if w.Inquire("ann", "/", "").Refused != nil {
				t.Fatal("ann lacks her role")
			}
		})
	}
	if few, many := allocations(10), allocations(10_000); many > few+15 {
		t.Errorf("%v allocations with few roles, and %v with many", few, many)
	}
}
