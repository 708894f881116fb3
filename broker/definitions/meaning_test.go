package definitions

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// load imports a file into a catalogue that has the present objects. It returns the objects, and a line for each of them and for
// each skipped item.
func load(t *testing.T, state *catalog.State, present []object.Object, file, vhost string) ([]object.Object, string) {
	t.Helper()
	i := mustImport(t, []byte(file), vhost)
	i.Keep(present, func(string) bool { return false })
	report := mustApply(t, i, state)
	var text strings.Builder
	for _, o := range i.Objects {
		fmt.Fprintf(&text, "%s %s\n", o.Name, o.Spec)
	}
	for _, s := range report.Skipped {
		fmt.Fprintf(&text, "%s: %s\n", s.What, s.Why)
	}
	fmt.Fprintf(&text, "skipped %d.", len(report.Skipped))
	return i.Objects, text.String()
}

func wantParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("no %s in\n%s", part, text)
		}
	}
}

func TestPolicyKeysAreIndependent(t *testing.T) {
	_, got := load(t, catalog.New(), nil, `{"policies": [
		{"name": "a", "pattern": "a", "apply-to": "queues", "definition": {"alternate-exchange": "x", "max-length": 1}},
		{"name": "b", "pattern": "b", "apply-to": "exchanges", "definition": {"alternate-exchange": "x", "max-length": 2}},
		{"name": "c", "pattern": "c", "definition": {"dead-letter-routing-key": "k"}},
		{"name": "d", "pattern": "d", "definition": {"message-ttl": 999999999999999, "max-length": 4}}]}`, "v")
	wantParts(t, got, `"definition":{"max-length":4}`, `"d" in "v" message-ttl: `, "skipped 1.")
}

func TestAdviceOnLookahead(t *testing.T) {
	_, got := load(t, catalog.New(), nil, `{"policies": [{"name": "a", "pattern": "^(?!.*tmp).*", "definition": {"max-length": 1}}]}`, "v")
	wantParts(t, got, "list the names that match", "skipped 1.")
}

func TestEmptyListsAsObjects(t *testing.T) {
	_, got := load(t, catalog.New(), nil, `{"metadata": [], "queues": [{"name": "q", "arguments": []}],
		"exchanges": [{"name": "x", "type": "direct", "arguments": []}],
		"bindings": [{"source": "x", "destination": "q", "destination_type": "queue", "arguments": []}]}`, "v")
	wantParts(t, got, "x|queue|q|", "skipped 0.")
}

func TestDefaultTypeOfImportedQueues(t *testing.T) {
	const classic, quorum = ` {"durable":true}`, ` {"durable":true,"arguments":{"x-queue-type":"quorum"}}`
	state := catalog.New()
	present, got := load(t, state, nil, `{"metadata": {"default_queue_type": "quorum"}, "queues": [{"name": "plain"}, {"name": "old", "type": "classic"},
		{"name": "odd", "arguments": {"x-queue-type": "undefined"}}, {"name": "short", "auto_delete": true}]}`, "v")
	wantParts(t, got, "plain"+quorum, "old"+classic, "odd"+quorum, `short {"durable":true,"autoDelete":true}`, "skipped 0.")

	_, got = load(t, state, present, `{"queues": [{"name": "plain"}, {"name": "old"}, {"name": "new"}]}`, "v")
	wantParts(t, got, "plain"+quorum, "old"+classic, "new"+quorum, "skipped 0.")

	file := mustExport(t, present, "", "1")
	wantParts(t, string(file), `"x-queue-type": "classic"`)
}

func TestMetadataOfVirtualHost(t *testing.T) {
	state := catalog.New()
	present, got := load(t, state, nil, `{"vhosts": [{"name": "v", "limits": {"max-links": 1}, "metadata": {"protected_from_deletion": true, "colour": "red"}}]}`, "")
	wantParts(t, got, "metadata colour: ", "limits max-links: ", "skipped 2.")
	present, _ = load(t, state, present, `{"vhosts": [{"name": "v"}]}`, "")
	file := mustExport(t, present, "", "1")
	wantParts(t, string(file), `"protected_from_deletion": true`)

	host := object.Object{Key: present[0].Key}
	for _, step := range []struct {
		deletion object.Deletion
		want     object.Outcome
	}{{object.DeleteAlways, object.Refused}, {"", object.Updated}, {object.DeleteAlways, object.Deleted}} {
		results, err := apply(t, state)([]object.Change{{Object: host, Delete: step.deletion}})
		if err != nil || results[0].Outcome != step.want {
			t.Fatalf("%v, %v; want %s", results, err, step.want)
		}
	}
}

// TestOneOfSeveralVirtualHosts: items of a virtual host go into another one only if the file has no others and lacks the wanted one.
func TestOneOfSeveralVirtualHosts(t *testing.T) {
	const queue = `"vhosts": [{"name": "a"}, {"name": "b"}], "queues": [{"name": "orders", "vhost": "a"}]`
	const limit = `, "parameters": [{"component": "operator_policy", "vhost": "b", "name": "cap", "value": {"pattern": "", "definition": {"max-length": 1}}}]`
	const role = `, "turnstone_roles": [{"vhost": "b", "name": "all", "spec": {"users": ["*"], "read": ".*"}}]`
	for _, test := range []struct{ sections, vhost, want, not string }{
		{queue, "b", `the file has others in "a"`, "orders {"},
		{queue, "c", "orders {", "the file has others"},
		{queue + limit, "a", `the file has others in "b"`, "cap {"},
		{queue + limit, "b", "cap {", "orders {"},
		{queue + role, "a", "orders {", "all {"},
		{`"topic_permissions": [{"user": "u", "vhost": "a", "exchange": "amq.topic"}]`, "a", "users, permissions: ", "skipped 0."},
	} {
		_, got := load(t, catalog.New(), nil, "{"+test.sections+"}", test.vhost)
		if !strings.Contains(got, test.want) || strings.Contains(got, test.not) {
			t.Errorf("%s into %q: want %s and not %s in\n%s", test.sections, test.vhost, test.want, test.not, got)
		}
	}
}

// TestChangesOfMeaningAreReported: an item that is left out, or has another effect here, is in the report.
func TestChangesOfMeaningAreReported(t *testing.T) {
	for sections, want := range map[string]string{
		`"policies": [{"vhost": "/", "name": "p", "pattern": "", "apply-to": "queues", "definition": {"delivery-limit": 3}}]`:        "delivery-limit: it limits classic queues too",
		`"policies": [{"vhost": "/", "name": "p", "pattern": "", "apply-to": "quorum_queues", "definition": {"delivery-limit": 3}}]`: "",
		`"policies": [{"vhost": "/", "name": "p", "pattern": "", "definition": {"delivery-limit": -1}}]`:                             "",
		`"queues": [{"vhost": "/", "name": "q", "arguments": {"x-max-length": 1}}, {"vhost": "/", "name": "q"}]`:                     `queues[0] "q" in "/": the file has it again`,
		`"queues": [{"vhost": "/", "name": "q"}, {"vhost": "/", "name": "q"}]`:                                                       "",
		`"queues": [{"vhost": "/", "name": "q", "type": "jms"}]`:                                                                     "queues of type jms do not exist",
		`"vhosts": [{"name": "v", "limits": {"max-queues": "5"}}]`:                                                                   "limits max-queues: want a whole number",
		`"topic_permissions": [{"vhost": "/", "user": "u", "exchange": "", "write": "^a"}]`:                                          "the default exchange has no topics",
	} {
		i := mustImport(t, []byte("{"+sections+"}"), "")
		var got string
		for _, s := range append(i.Skipped, i.Translated...) {
			got += s.What + ": " + s.Why
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: reported %q, want %q", sections, got, want)
		}
	}
}

// TestRefusalsOfRabbitMQ: an export names each object for which RabbitMQ refuses the file, and nothing twice.
func TestRefusalsOfRabbitMQ(t *testing.T) {
	objects, _ := load(t, catalog.New(), nil, `{
		"policies": [{"name": "own", "pattern": "", "definition": {"durability": "none"}}],
		"parameters": [{"component": "operator_policy", "name": "slow", "value": {"pattern": "", "definition": {"consumer-timeout": 5}}}],
		"turnstone_roles": [{"name": "all", "spec": {"users": ["*"], "read": ".*"}}],
		"queues": [{"name": "classic", "arguments": {"x-delivery-limit": 1}}, {"name": "plain", "arguments": {"x-max-priority": 1}},
			{"name": "quorum", "type": "quorum", "auto_delete": true, "arguments": {"x-max-priority": 1, "x-delivery-limit": 1}}]}`, "v")
	file := mustExport(t, objects, "", "1")
	beyond, err := Beyond(file)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, b := range beyond {
		got = append(got, fmt.Sprint(b.What, " ", strings.Contains(b.Why, "refused")))
	}
	want := []string{
		`policy "own" in "v": durability true`, `operator policy "slow" in "v": consumer-timeout true`, `role "all" in "v" false`,
		`queue "classic" in "v": x-delivery-limit true`, `queue "quorum" in "v": x-max-priority, auto_delete true`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("named are %q, not %q", got, want)
	}
}

func TestLimitWithDecimalPoint(t *testing.T) {
	_, got := load(t, catalog.New(), nil, `{"vhosts": [{"name": "v", "limits": {"max-connections": 5.0}}]}`, "")
	wantParts(t, got, `"maxConnections":5`, "skipped 0.")
}

func TestDisabledUsersAndAssignedRolesStay(t *testing.T) {
	const role = `{"users":[],"topics":[{"filter":"a","deny":true,"receive":true,"unsubscribe":true,"match":"covering","priority":2}],"noWildcards":true}`
	const user, assigned = `"disabled":true,"displayName":"Pump","description":"Hall 2"`, `"roles":[{"name":"deaf","priority":3}]`
	present := []object.Object{
		{Key: object.Key{Kind: object.KindUser, Name: "pump"}, Spec: []byte("{" + user + "}")},
		{Key: object.Key{Kind: object.KindPermission, VirtualHost: "/", Name: "pump"}, Spec: []byte("{" + assigned + "}")},
		{Key: object.Key{Kind: object.KindRole, VirtualHost: "/", Name: "deaf"}, Spec: []byte(role)},
	}
	file := mustExport(t, present, "", "1")
	_, text := load(t, catalog.New(), nil, string(file), "")
	wantParts(t, text, user, assigned)
	wantParts(t, strings.Join(strings.Fields(text), ""), role)

	_, text = load(t, catalog.New(), present, `{"users": [{"name": "pump"}], "permissions": [{"user": "pump", "vhost": "/", "read": ".*"}]}`, "")
	wantParts(t, text, user, assigned)

	beyond, err := Beyond(file)
	if err != nil {
		t.Fatal(err)
	}
	wantParts(t, fmt.Sprint(beyond), `disabled user "pump"`, `roles of "pump"`)
}
