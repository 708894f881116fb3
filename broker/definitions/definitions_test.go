package definitions

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

func sample(t testing.TB) []byte {
	t.Helper()
	file := testfile.Read(t, filepath.Join("testdata", "rabbitmq.json"))
	return file
}

func mustImport(t testing.TB, file []byte, vhost string) *Imported {
	t.Helper()
	i, err := Import(file, vhost)
	if err != nil {
		t.Fatal(err)
	}
	return i
}

func mustApply(t testing.TB, i *Imported, state *catalog.State) client.ImportReport {
	t.Helper()
	report, err := Apply(i, false, apply(t, state))
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func mustExport(t testing.TB, objects []object.Object, vhost, version string) []byte {
	t.Helper()
	file, err := Export(objects, vhost, version)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// apply applies to a catalogue as the hub does.
func apply(t testing.TB, state *catalog.State) func([]object.Change) ([]object.Result, error) {
	return func(changes []object.Change) ([]object.Result, error) {
		plan, err := state.Plan(catalog.Anyone, changes, catalog.Passwords{
			Hash: func(p string) (string, error) { return "$argon2id$" + p, nil },
			Keys: func(string, []string) ([]string, error) { return nil, nil }, Now: time.Now,
			Verify: func(string, string) bool { return false },
		})
		if err != nil {
			t.Fatal(err)
		}
		if plan.Command != nil {
			if _, err := state.Apply(plan.Command); err != nil {
				t.Fatal(err)
			}
		}
		return plan.Results, nil
	}
}

func TestImport(t *testing.T) {
	i := mustImport(t, sample(t), "")
	state := catalog.New()
	report := mustApply(t, i, state)
	var got []string
	for _, s := range report.Skipped {
		got = append(got, s.What+": "+s.Why)
	}
	slices.Sort(got)
	want := []string{
		`bindings[1] of "later" to "plain" in "tenants": Exchange "later" in vhost "tenants" was not imported`,
		`bindings[2] of "dlx" to "events" in "tenants": Queue "events" in vhost "tenants" was not imported`,
		`exchanges[1] "later" in "tenants": exchanges of type x-recent-history do not exist; there are [direct fanout headers topic x-consistent-hash x-delayed-message x-federation-upstream x-local-random x-random]`,
		`global_parameters[1] "mqtt_default_vhosts": neither ports nor certificates choose a virtual host: clients name it in their user name, as VHOST:USER`,
		`parameters[2] shovel "away" in "tenants": src-queue or src-exchange is required`,
		`queues[1] "events" in "tenants": streams do not exist`,
		`shards: the section is not known`,
		`users[0] "alice" limits: users have no channel limit: limits.channels in the configuration applies to every connection`,
		`users[2] "older" password: the hash is damaged: it is not base64: the user has no password until you set one`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("skipped\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if report.Created != 14 {
		t.Errorf("%d objects were created", report.Created)
	}
	var specs []string
	for _, o := range state.List("", "") {
		specs = append(specs, fmt.Sprintf("%s %s", o.Key, o.Spec))
	}
	for _, want := range []string{
		`VirtualHost "tenants" {"maxConnections":100,"maxQueues":50,"topicMapping":"rabbitmq"}`,
		`VirtualHost "/" {"description":"Default virtual host","topicMapping":"rabbitmq"}`,
		`User "alice" {"passwordHash":"$rabbit-sha256$H7dLR0wsOEEbzZXWLUS9iL2RjnFo/Zreoix7P7Q4tAWv53Dx","tags":["management","policymaker"],"limits":{"maxConnections":5}}`,
		`User "old" {"tags":["administrator","impersonator"]}`,
		`Permission "old" in vhost "/" {"configure":"","write":"","read":"","topicPermissions":[{"exchange":"amq.topic","write":"^a","read":"^b"}],"noAccess":true}`,
		`GlobalParameter "cluster_name" {"value":"rabbit@host"}`,
		`Permission "alice" in vhost "tenants" {"configure":"^alice","write":".*","read":".*","topicPermissions":[{"exchange":"amq.topic","write":"^a","read":"^b"}]}`,
		`Policy "lim" in vhost "tenants" {"pattern":"^orders","applyTo":"queues","priority":3,"definition":{"dead-letter-exchange":"dlx","max-length":1000}}`,
		`OperatorPolicy "cap" in vhost "tenants" {"pattern":".*","applyTo":"queues","definition":{"max-length":100000}}`,
		`Queue "orders" in vhost "tenants" {"durable":true,"arguments":{"x-delivery-limit":5,"x-queue-type":"quorum"}}`,
	} {
		if !slices.Contains(specs, want) {
			t.Errorf("there is no %s among\n%s", want, strings.Join(specs, "\n"))
		}
	}
	again, err := Apply(i, false, apply(t, state))
	if err != nil || again.Created+again.Updated != 0 {
		t.Errorf("the second time: %+v, %v", again, err)
	}
}

// An export comes back as it was, in all and for each virtual host.
func TestRoundTrip(t *testing.T) {
	state := catalog.New()
	i := mustImport(t, sample(t), "")
	mustApply(t, i, state)
	topics, _ := object.New(object.KindPermission, "/", "old", object.PermissionSpec{Write: ".*", Topics: []object.TopicRule{{Filter: "a/#", Publish: true}}})
	limits, _ := object.New(object.KindTopicPolicy, "/", "quiet", object.TopicPolicySpec{Filter: "#", MaxPayloadBytes: 5})
	role, _ := object.New(object.KindRole, "/", "devices", object.RoleSpec{Users: []string{"dev-*"}, Topics: []object.RoleRule{{Filter: "a/%u", Publish: true, Deny: true}}})
	own, _ := object.New(object.KindUser, "", "new", object.UserSpec{
		PasswordHash: "$argon2id$v=19$m=19456,t=2,p=1$c2FsdA$aGFzaA",
		Scram:        []string{object.ScramKeys{Mechanism: object.ScramSHA256, Iterations: 5000, Salt: []byte("salt"), StoredKey: make([]byte, 32), ServerKey: make([]byte, 32)}.String()},
		Limits:       object.UserLimits{MaxConnections: 7, Client: object.Rate{MessagesPerSecond: 2.5}, OnExcess: object.Drop},
	})
	withEvents, _ := object.New(object.KindVirtualHost, "", "tenants", object.VirtualHostSpec{MaxConnections: 100, MaxQueues: 50, Events: []object.EventKind{object.EventConnected}})
	if _, err := apply(t, state)([]object.Change{{Object: topics}, {Object: role}, {Object: limits}, {Object: own}, {Object: withEvents}}); err != nil {
		t.Fatal(err)
	}
	digest := func(s *catalog.State, vhost string) string {
		d, err := object.Digest(slices.DeleteFunc(s.List("", ""), func(o object.Object) bool {
			return vhost != "" && (o.VirtualHost != vhost || o.Kind == object.KindPermission)
		}))
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	hashes := func(s *catalog.State) (all []string) {
		for _, o := range s.List("", object.KindUser) {
			all = append(all, string(o.Spec))
		}
		return all
	}
	for _, vhost := range []string{"", "tenants", "/"} {
		file := mustExport(t, state.List("", ""), vhost, "1.2.3")
		back, err := Import(file, vhost)
		if err != nil || len(back.Skipped) > 0 {
			t.Fatalf("%v, %+v in\n%s", err, back.Skipped, file)
		}
		other := catalog.New()
		if vhost != "" {
			v, _ := object.New(object.KindVirtualHost, "", vhost, object.VirtualHostSpec{})
			if _, err := apply(t, other)([]object.Change{{Object: v}}); err != nil {
				t.Fatal(err)
			}
		}
		if report, err := Apply(back, false, apply(t, other)); err != nil || len(report.Skipped) > 0 {
			t.Fatalf("%v, %+v in\n%s", err, report.Skipped, file)
		}
		if digest(state, vhost) != digest(other, vhost) {
			t.Errorf("virtual host %q comes back otherwise from\n%s", vhost, file)
		}
		if vhost == "" && !slices.Equal(hashes(state), hashes(other)) {
			t.Errorf("users come back as %v, not %v", hashes(other), hashes(state))
		}
	}
}

func TestWrongFiles(t *testing.T) {
	for file, want := range map[string]string{
		"":                                       "the file is empty",
		"{\n\"users\": [}":                       "line 2",
		"{\n\"users\": [{\"name\":":              "line 2: the file was cut off",
		"{\"users\": [{\"name\": \"K\xf6ln\"}]}": "line 1: byte 0xF6 is not UTF-8, so the file is in another encoding, such as Windows-1252",
		"[]":                                     "definitions are not JSON with sections",
		`{"users": 5}`:                           "users must be a list",
		`{} {}`:                                  "more follows",
		`{"users":[{"tags": 5}]}`:                "users[0]: tags must be",
		`{"queues":[{},{"name": 5}]}`:            "queues[1]: name: want a text, not number",
		`{"policies":[{"definition": 5}]}`:       "want an object",
	} {
		if _, err := Import([]byte(file), ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", file, err)
		}
	}
}

// TestFilesAsTheyAreSaved: the additions of editors and shells change nothing.
func TestFilesAsTheyAreSaved(t *testing.T) {
	for name, file := range map[string]string{
		"byte-order mark": "\ufeff{\"vhosts\":[{\"name\":\"Köln\"}]}",
		"UTF-16":          "\xff\xfe{\x00\"\x00v\x00h\x00o\x00s\x00t\x00s\x00\"\x00:\x00[\x00{\x00\"\x00n\x00a\x00m\x00e\x00\"\x00:\x00\"\x00K\x00\xf6\x00l\x00n\x00\"\x00}\x00]\x00}\x00",
		"YAML in UTF-16":  "\xff\xfe" + strings.Join(strings.Split("vhosts: [{name: \"K\\xf6ln\"}]", ""), "\x00") + "\x00",
		"comments":        "// all of them\n{\"vhosts\": [{\"name\": \"Köln\"}, /* more */ ],}",
	} {
		i, err := Import([]byte(file), "")
		if err != nil || len(i.Objects) != 1 || i.Objects[0].Name != "Köln" || len(i.Skipped) > 0 {
			t.Errorf("%s: %+v, %v", name, i, err)
		}
	}
}

// TestOneVirtualHost imports exports of a single virtual host, which do not name it where its objects are.
func TestOneVirtualHost(t *testing.T) {
	const objects = `"policies":[{"name":"p","pattern":"^q","apply-to":"queues","definition":{"max-length":5}}],"queues":[{"name":"q","durable":true,"arguments":{}}]`
	for _, test := range []struct{ file, vhost, want string }{
		{`{"rabbit_version":"3.8.9",` + objects + `}`, "", "definitions: they are an export of one virtual host: name"},
		{`{"rabbitmq_definition_format":"single_virtual_host","original_vhost_name":"shop","limits":[],` + objects + `}`, "", `definitions: they are an export of one virtual host "shop": name`},
		{`{"rabbitmq_definition_format":"single_virtual_host","original_vhost_name":"shop","limits":[],` + objects + `}`, "shop", ""},
		{`{"rabbitmq_definition_format":"single_virtual_host","limits":{"max-connections":10},` + objects + `}`, "shop", ""},
	} {
		i := mustImport(t, []byte(test.file), test.vhost)
		var got string
		for _, s := range i.Skipped {
			got += s.What + ": " + s.Why
		}
		if !strings.HasPrefix(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%s into %q: skipped %q, want %q", test.file, test.vhost, got, test.want)
		}
		if want := 3 * min(len(test.vhost), 1); len(i.Objects) != want {
			t.Errorf("%s into %q: %d objects, want %d", test.file, test.vhost, len(i.Objects), want)
		}
	}
}

func FuzzImport(f *testing.F) {
	f.Add(sample(f), "")
	f.Add([]byte(`{"queues":[{"name":"q","arguments":{"x-queue-type":"quorum"}}],"bindings":[{"source":"x","destination":"q","destination_type":"queue"}]}`), "v")
	f.Fuzz(func(t *testing.T, file []byte, vhost string) {
		i, err := Import(file, vhost)
		if err != nil {
			return
		}
		if len(i.Objects) != len(i.At) {
			t.Fatalf("%d objects at %d places", len(i.Objects), len(i.At))
		}
		report := mustApply(t, i, catalog.New())
		if n := report.Created + report.Updated + report.Unchanged + len(report.Skipped); n < len(i.Objects) {
			t.Fatalf("%d objects, but only %d are reported", len(i.Objects), n)
		}
	})
}

// TestExportOfRabbitMQ imports rabbitmqctl 3.10.8's export of a broker with every kind of object, and compares with a text: the outcome
// of each.
func TestExportOfRabbitMQ(t *testing.T) {
	file := testfile.Read(t, filepath.Join("testdata", "rabbitmq-3.10.json"))
	i := mustImport(t, file, "")
	var got strings.Builder
	for _, o := range i.Objects {
		fmt.Fprintf(&got, "%s %s\n", o.Key, o.Spec)
	}
	for _, s := range i.Translated {
		fmt.Fprintf(&got, "translated: %s: %s\n", s.What, s.Why)
	}
	for _, s := range i.Skipped {
		fmt.Fprintf(&got, "not imported: %s: %s\n", s.What, s.Why)
	}
	golden.Equal(t, filepath.Join("testdata", "rabbitmq-3.10.txt"), []byte(got.String()))
}

// TestBeyond: the parts of an export that RabbitMQ would ignore are named, and those it would refuse have fields of their own.
func TestBeyond(t *testing.T) {
	state := catalog.New()
	var changes []object.Change
	for _, o := range []struct {
		kind        object.Kind
		vhost, name string
		spec        any
	}{
		{object.KindVirtualHost, "", "/", object.VirtualHostSpec{Events: []object.EventKind{object.EventConnected}}},
		{object.KindUser, "", "plain", object.UserSpec{PasswordHash: object.HashRabbitSHA256 + "H7dLR0wsOEEbzZXWLUS9iL2RjnFo/Zreoix7P7Q4tAWv53Dx"}},
		{object.KindUser, "", "own", object.UserSpec{PasswordHash: object.HashMosquitto + "6$a$b", ClientIDs: []string{"a*"}}},
		{object.KindPermission, "/", "own", object.PermissionSpec{Topics: []object.TopicRule{{Filter: "a", Publish: true}}}},
		{object.KindPolicy, "/", "p", object.PolicySpec{Pattern: "a", Definition: object.Arguments{"durability": "none", "lock-duration": int64(5000), "max-length": int64(5)}}},
		{object.KindQueue, "/", "q", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-last-value-key": "k", "x-scheduling": true}}},
	} {
		made := objecttest.New(t, o.kind, o.vhost, o.name, o.spec)
		changes = append(changes, object.Change{Object: made})
	}
	results, _ := apply(t, state)(changes)
	for _, r := range results {
		if r.Outcome != object.Created {
			t.Fatalf("%+v", r)
		}
	}
	file := mustExport(t, state.List("", ""), "", "1.2.3")
	for _, refused := range []string{`"password_hash": "$`, `"hashing_algorithm": "argon2id"`, "\"definition\": {\n        \"durability\""} {
		if strings.Contains(string(file), refused) {
			t.Errorf("RabbitMQ refuses %s in\n%s", refused, file)
		}
	}
	beyond, err := Beyond(file)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, b := range beyond {
		got = append(got, b.What)
	}
	want := []string{`vhost "/" events`, `password of user "own"`, `client ids of user "own"`, `topic rules of "own" in "/"`, `policy "p" in "/": durability, lock-duration`, `queue "q" in "/": x-last-value-key, x-scheduling`}
	if !slices.Equal(got, want) {
		t.Errorf("named are %q, not %q", got, want)
	}
	back := mustImport(t, file, "")
	if report, err := Apply(back, false, apply(t, state)); err != nil || report.Unchanged != len(changes) {
		t.Errorf("it comes back as something else: %+v, %v", report, err)
	}
}
