package definitions

import (
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
)

// TestRestrictions: RabbitMQ's restrictions hold here, and one that cannot be translated allows nothing and is named.
func TestRestrictions(t *testing.T) {
	const hash = "H7dLR0wsOEEbzZXWLUS9iL2RjnFo/Zreoix7P7Q4tAWv53Dx"
	state := catalog.New()
	for _, name := range []string{"gone", "md5", "old-md5"} { // with passwords from before
		o := objecttest.New(t, object.KindUser, "", name, object.UserSpec{PasswordHash: object.HashRabbitSHA256 + hash})
		if _, err := apply(t, state)([]object.Change{{Object: o}}); err != nil {
			t.Fatal(err)
		}
	}
	i, err := Import([]byte(`{"rabbit_version": "3.13.7",
		"vhosts": [{"name": "/"}, {"name": "closed"}, {"name": "full"}, {"name": "broken"}, {"name": "open", "limits": {"max-connections": -1, "max-queues": -1}}, {"name": "own", "limits": {"max-connections": 0}}],
		"users": [
			{"name": "locked", "password_hash": "`+hash+`", "hashing_algorithm": "rabbit_password_hashing_sha256", "tags": "", "limits": {"max-connections": 0}},
			{"name": "mute", "password_hash": "`+hash+`", "hashing_algorithm": "rabbit_password_hashing_sha256", "tags": "", "limits": {"max-channels": 0}},
			{"name": "free", "password_hash": "`+hash+`", "tags": [], "limits": {"max-connections": -1, "max-channels": -1}},
			{"name": "odd", "password_hash": "`+hash+`", "tags": [], "limits": {"max-connections": "many"}},
			{"name": "gone", "password_hash": "", "tags": []},
			{"name": "md5", "password_hash": "AQIDBAAAAAAAAAAAAAAAAAAAAAA=", "hashing_algorithm": "rabbit_password_hashing_md5", "tags": []},
			{"name": "old-md5", "password_hash": "AQIDBAAAAAAAAAAAAAAAAAAAAAA=", "tags": []}],
		"parameters": [
			{"component": "vhost-limits", "vhost": "closed", "name": "limits", "value": {"max-connections": 0, "max-queues": 0}},
			{"component": "vhost-limits", "vhost": "full", "name": "limits", "value": {"max-queues": 0}},
			{"component": "vhost-limits", "vhost": "broken", "name": "limits", "value": "none"},
			{"component": "operator_policy", "vhost": "/", "name": "op", "value": {"pattern": ".*", "apply-to": "queues", "definition": {"max-length-bytes": 1000, "dead-letter-exchange": "x"}}}],
		"queues": [{"name": "q", "vhost": "full", "durable": true, "auto_delete": false, "arguments": {}}],
		"policies": [
			{"vhost": "/", "name": "ha", "pattern": ".*", "apply-to": "queues", "definition": {"max-age": "1D", "ha-mode": "all", "max-length": 3}},
			{"vhost": "/", "name": "far", "pattern": ".*", "apply-to": "queues", "definition": {"max-age": "1D"}}]}`), "")
	if err != nil {
		t.Fatal(err)
	}
	report := mustApply(t, i, state)
	got := make(map[string]string)
	for _, o := range state.List("", "") {
		got[o.Key.String()] = string(o.Spec)
	}
	for key, want := range map[string]string{
		`VirtualHost "closed"`: `{"noConnections":true,"noQueues":true,"topicMapping":"rabbitmq"}`,
		`VirtualHost "full"`:   `{"maxQueues":1,"topicMapping":"rabbitmq"}`,
		`VirtualHost "broken"`: `{"noConnections":true,"noQueues":true,"topicMapping":"rabbitmq"}`,
		`VirtualHost "open"`:   `{"topicMapping":"rabbitmq"}`,
		`VirtualHost "own"`:    `{"noConnections":true,"topicMapping":"rabbitmq"}`,
		`User "locked"`:        `{"passwordHash":"$rabbit-sha256$` + hash + `","limits":{"noConnections":true}}`,
		`User "mute"`:          `{"passwordHash":"$rabbit-sha256$` + hash + `","limits":{"noConnections":true}}`,
		`User "odd"`:           `{"passwordHash":"$rabbit-sha256$` + hash + `","limits":{"noConnections":true}}`,
		`User "free"`:          `{"passwordHash":"$rabbit-sha256$` + hash + `"}`,
		`User "gone"`:          `{}`,
		`User "md5"`:           `{"passwordHash":"$rabbit-md5$AQIDBAAAAAAAAAAAAAAAAAAAAAA="}`,
		`User "old-md5"`:       `{"passwordHash":"$rabbit-md5$AQIDBAAAAAAAAAAAAAAAAAAAAAA="}`,

		`Policy "ha" in vhost "/"`:         `{"pattern":".*","applyTo":"queues","definition":{"ha-mode":"all","max-length":3}}`,
		`OperatorPolicy "op" in vhost "/"`: `{"pattern":".*","applyTo":"queues","definition":{"max-length-bytes":1000}}`,
	} {
		if got[key] != want {
			t.Errorf("%s is %s, wanted %s", key, got[key], want)
		}
	}
	var named []string
	for _, s := range report.Skipped {
		reason, _, _ := strings.Cut(s.Why, ";")
		named = append(named, s.What+": "+reason)
	}
	slices.Sort(named)
	want := []string{
		`parameters[2] vhost-limits of "broken": want an object: without limits that can be read, the virtual host takes neither connections nor new queues`,
		`parameters[3] operator_policy "op" in "/" dead-letter-exchange: operator policies have no such key: set it in a policy`,
		`policies[0] "ha" in "/" max-age: streams do not exist`,
		`policies[1] "far" in "/" max-age: streams do not exist`,
		`policies[1] "far" in "/": nothing is left of it, so that a policy of lower priority may apply to the same names`,
		`users[1] "mute" limits: users have no channel limit: since it allows none, the user may not connect`,
		`users[3] "odd" limits max-connections: want a whole number, not many: the limit allows nothing until you correct it`,
		`vhosts[2] "full" max-queues: it allows 0 queues, and the file has 1: these are imported, and no more are allowed`,
	}
	if !slices.Equal(named, want) {
		t.Errorf("named are\n%s\nwanted\n%s", strings.Join(named, "\n"), strings.Join(want, "\n"))
	}
}

// TestExpressionThatIsNoneHere: it allows nothing, also to a user who had a permission before.
func TestExpressionThatIsNoneHere(t *testing.T) {
	state := catalog.New()
	for _, file := range []string{
		`{"vhosts": [{"name": "/"}], "users": [{"name": "a", "password": "a", "tags": ""}],
			"permissions": [{"user": "a", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}]}`,
		`{"permissions": [{"user": "a", "vhost": "/", "configure": "^a", "write": "^(?=a)secret", "read": ".*"}],
			"topic_permissions": [{"user": "a", "vhost": "/", "exchange": "amq.topic", "write": "^a", "read": "^(?=a)secret"}]}`,
	} {
		i := mustImport(t, []byte(file), "")
		report := mustApply(t, i, state)
		for _, s := range report.Skipped {
			if !strings.Contains(s.Why, "it allows nothing until you write another one") {
				t.Errorf("%s: %s", s.What, s.Why)
			}
		}
		if want := 2 * strings.Count(file, "topic_permissions"); len(report.Skipped) != want {
			t.Errorf("%d expressions are named, wanted %d", len(report.Skipped), want)
		}
	}
	want := `{"configure":"^a","write":"","read":".*","topicPermissions":[{"exchange":"amq.topic","write":"^a","read":"\\b\\B"}]}`
	if got := state.List("", object.KindPermission); len(got) != 1 || string(got[0].Spec) != want {
		t.Errorf("the permission is %v", got)
	}
}

// TestLastPasswordStays: an import does not lock out the last administrator.
func TestLastPasswordStays(t *testing.T) {
	state := catalog.New()
	i, err := Import([]byte(`{"users": [{"name": "a", "password": "a", "tags": "administrator"}, {"name": "b", "password": "b", "tags": "administrator"}]}`), "")
	if err != nil {
		t.Fatal(err)
	}
	mustApply(t, i, state)
	if i, err = Import([]byte(`{"users": [{"name": "a", "password_hash": "", "tags": "administrator"}, {"name": "b", "password_hash": "", "tags": "administrator"}]}`), ""); err != nil {
		t.Fatal(err)
	}
	report, err := Apply(i, false, apply(t, state))
	if err != nil || report.Updated != 1 || len(report.Skipped) != 1 || !strings.Contains(report.Skipped[0].Why, "last administrator with a password") {
		t.Errorf("%+v, %v", report, err)
	}
}
