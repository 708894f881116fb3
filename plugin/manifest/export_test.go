package manifest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/brokertest"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/topology"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

func make2(t *testing.T, kind object.Kind, vhost, name string, spec any) object.Object {
	t.Helper()
	o := objecttest.New(t, kind, vhost, name, spec)
	if b, ok := spec.(object.BindingSpec); ok {
		o.Name = b.Name()
	}
	return o
}

// sample has everything that each kind can say, and names that Kubernetes does not take.
func sample(t *testing.T) []object.Object {
	t.Helper()
	qos, no := uint8(1), false
	pump := make2(t, object.KindDevice, "/", "Pump:1", object.DeviceSpec{Type: "pump", Attributes: map[string]string{"a": "b"}, Groups: []string{"pumps"}, Policies: []string{"own"}, Disabled: true})
	pump.Ref = "n/pump"
	return []object.Object{
		make2(t, object.KindVirtualHost, "", "/", object.VirtualHostSpec{}),
		make2(t, object.KindVirtualHost, "", "Tenant A", object.VirtualHostSpec{Description: "first", MaxConnections: 5, MaxQueues: 6, NoConnections: true, NoQueues: true, Events: []object.EventKind{object.EventConnected},
			DefaultQueueType: object.QueueQuorum, TopicMapping: object.MappingRabbitMQ, ProtectedFromDeletion: true, Tags: []string{"eu"}, Tracing: true}),
		make2(t, object.KindUser, "", "admin", object.UserSpec{PasswordHash: "$argon2id$x", Tags: []string{"administrator"}}),
		make2(t, object.KindUser, "", "app", object.UserSpec{PasswordHash: "$argon2id$x", Tags: []string{"monitoring"}, ClientIDs: []string{"%u", "plant-*"}, Limits: object.UserLimits{
			MaxConnections: 7, NoConnections: true, Client: object.Rate{MessagesPerSecond: 10, ConnectsPerSecond: -1}, User: object.Rate{BytesPerSecond: 1 << 20}, OnExcess: object.Drop,
		}}),
		make2(t, object.KindUser, "", "___", object.UserSpec{Disabled: true, DisplayName: "Pump", Description: "Hall 2"}),
		make2(t, object.KindPermission, "/", "admin", object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"}),
		make2(t, object.KindPermission, "/", "app", object.PermissionSpec{Read: "^a", Topics: []object.TopicRule{{Filter: "a/%u/#", Publish: true}}, TopicPermissions: []object.TopicPermission{{Exchange: "events", Write: "^a", Read: "^b"}}}),
		make2(t, object.KindPermission, "Tenant A", "app", object.PermissionSpec{Configure: "^$", Write: ".*", Roles: []object.RoleAssignment{{Name: "b", Priority: -1}, {Name: "a"}}}),
		make2(t, object.KindRole, "/", "devices", object.RoleSpec{
			Users: []string{"dev-*"}, Priority: 2, Configure: "^dev", Write: "^dev", Read: "^dev",
			Topics: []object.RoleRule{{Filter: "dev/%u/secret", Publish: true, Subscribe: true, Deny: true}, {Filter: "dev/%u/#", Publish: true}},
		}),
		make2(t, object.KindRole, "/", "group:pumps", object.RoleSpec{
			Users: []string{}, NoWildcards: true, Roles: []object.RoleAssignment{{Name: "devices", Priority: 4}}, DisplayName: "Pumps", Description: "All halls",
			Topics: []object.RoleRule{{Filter: "dev/#", Receive: true, Unsubscribe: true, Deny: true, Match: object.MatchCovering, Priority: 5}},
		}),
		make2(t, object.KindTopicPolicy, "/", "plant", object.TopicPolicySpec{
			Priority: 3, Filter: "plant/#", Publishers: []string{"app"}, Subscribers: []string{"app"}, MaxQoS: &qos, RetainAllowed: &no, MessageExpirySeconds: 60,
			MaxPayloadBytes: 1000, MaxMessagesPerSecond: 5, MaxBytesPerSecond: 6, OnExcess: object.Disconnect, QueuePattern: "^plant",
			QueueArguments: object.Arguments{"x-max-length": int64(10), "x-overflow": "reject-publish", "x-message-ttl": int64(1500)},
			Rewrite:        &object.TopicRewrite{To: "factory/{#}", Publish: true}, AutoSubscribe: []object.AutoSubscription{{Filter: "$share/g/a/%u", QoS: 1, RetainHandling: 2}},
		}),
		make2(t, object.KindPolicy, "/", "dead", object.PolicySpec{Pattern: "^a", Priority: 2, ApplyTo: object.ApplyToQueues, Definition: object.Arguments{"dead-letter-exchange": "dead", "max-length": int64(7)}}),
		make2(t, object.KindPolicy, "/", "all", object.PolicySpec{Pattern: "^b", Definition: object.Arguments{"alternate-exchange": "dead"}}),
		make2(t, object.KindOperatorPolicy, "/", "cap", object.PolicySpec{Pattern: ".*", Priority: 1, ApplyTo: object.ApplyToQueues, Definition: object.Arguments{"max-length": int64(9)}}),
		make2(t, object.KindOperatorPolicy, "/", "any", object.PolicySpec{Pattern: "^c", Definition: object.Arguments{"max-length": int64(9)}}),
		make2(t, object.KindExchange, "/", "events", object.ExchangeSpec{Type: "topic", Durable: true, Arguments: object.Arguments{"alternate-exchange": "amq.fanout"}}),
		make2(t, object.KindExchange, "/", "Events", object.ExchangeSpec{Type: "x-consistent-hash", Internal: true, Arguments: object.Arguments{"hash-header": "id"}}),
		make2(t, object.KindExchange, "/", "EVENTS", object.ExchangeSpec{Type: "fanout", Durable: true, AutoDelete: true}),
		make2(t, object.KindQueue, "/", "orders", object.QueueSpec{Durable: true, Arguments: object.Arguments{
			"x-message-ttl": int64(90_000), "x-expires": int64(3_600_000), "x-max-length": int64(1000), "x-max-length-bytes": int64(1 << 30), "x-overflow": "drop-head",
			"x-delivery-limit": int64(-1), "x-max-priority": int64(9), "x-single-active-consumer": true, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead",
			"x-queue-type": "quorum", "own": map[string]any{"a": []any{int64(1), 2.5, "x", nil}},
		}}),
		make2(t, object.KindQueue, "/", "sensor.data_1", object.QueueSpec{AutoDelete: true, Arguments: object.Arguments{"x-overflow": "drop-head", "x-message-ttl": int64(4294967295)}}),
		make2(t, object.KindQueue, "/", "grouped", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-group-buckets": int64(100), "x-group-rebalance": false}}),
		make2(t, object.KindQueue, "/", "states", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-last-value-key": "id"}}),
		make2(t, object.KindQueue, "Tenant A", "orders", object.QueueSpec{Durable: true}),
		make2(t, object.KindBinding, "/", "", object.BindingSpec{Source: "events", DestinationType: object.DestinationQueue, Destination: "orders", RoutingKey: "order.#"}),
		make2(t, object.KindBinding, "/", "", object.BindingSpec{Source: "events", DestinationType: object.DestinationQueue, Destination: "orders", RoutingKey: "order.*"}),
		make2(t, object.KindBinding, "/", "", object.BindingSpec{Source: "events", DestinationType: object.DestinationExchange, Destination: "EVENTS", Arguments: object.Arguments{"x-match": "any", "n": int64(1)}}),
		make2(t, object.KindLink, "/", "bridge", object.LinkSpec{
			User: "app", Target: object.LinkEnd{URLs: []string{"mqtts://far.example"}, Username: "near", TLS: object.LinkTLS{ServerName: "far"}, MQTT: object.LinkMQTT{ClientID: "id"}},
			Topics: []object.LinkTopic{{Filter: "#", Direction: object.LinkBoth, QoS: new(uint8(0)), SourcePrefix: "a/"}}, Selector: "n > 1", Paused: true,
			DropWhileAway: object.LinkDropQoS0,
			MaxInFlight:   5, MaxHops: 2, RetrySeconds: 9, MaxAttempts: 3, DeadLetterQueue: "dead", Set: object.LinkChanges{Headers: object.Arguments{"n": int64(1)}, Trace: true},
		}),
		make2(t, object.KindLink, "/", "Once", object.LinkSpec{
			User: "admin", Mode: object.LinkOnce, MaxMessages: 7, DropRefused: true, AsClient: true, Source: object.LinkEnd{Queue: "orders"}, Target: object.LinkEnd{VirtualHost: "Tenant A", Queue: "orders"},
		}),
		make2(t, object.KindLink, "/", "upstream", object.LinkSpec{
			User: "app", Mode: object.LinkFederate, Source: object.LinkEnd{URLs: []string{"amqp://far.example/v"}}, Federation: object.LinkFederation{Sets: []string{"a", "b"}},
		}),
		make2(t, object.KindRule, "/", "hot", object.RuleSpec{
			User: "app", Description: "d", SQL: "SELECT t FROM 's/+'", Grammar: object.GrammarPayload, IngestTopic: "in", QueueArguments: object.Arguments{"x-max-length": int64(9)},
			Actions: []object.RuleAction{
				{Name: "again", Republish: &object.RuleRepublish{Topic: "out/${t}", QoS: new(uint8(0)), Properties: object.RuleProperties{Keep: true}}},
				{Document: &object.RuleDocument{Device: "${topic(2)}"}}, {Webhook: &object.RuleWebhook{URL: "https://far.example", Username: "u"}},
				{History: &object.RuleHistory{Key: "${topic()}", Value: "${t}", Retention: &object.RuleRetention{MaxAgeSeconds: 60, MaxPoints: 5, MaxBytes: 1000}}},
			},
			ErrorAction: &object.RuleAction{Queue: &object.RuleEnqueue{Name: "dead"}}, Disabled: true, MaxAttempts: 2, MaxHops: 3, Concurrency: 4,
			Annotations: map[string]string{"a": "b"},
		}),
		make2(t, object.KindRule, "/", "drain", object.RuleSpec{User: "admin", SQL: "SELECT *", Queue: "orders", DropFailed: true}),
		make2(t, object.KindDevicePolicy, "/", "aws", object.DevicePolicySpec{Document: `{"Statement":{"Effect":"Allow","Action":"iot:*","Resource":"*"}}`}),
		make2(t, object.KindDevicePolicy, "/", "own", object.DevicePolicySpec{Statements: []object.DeviceStatement{{
			Deny: true, Actions: []string{"connect"}, Resources: []string{"${device}"},
			Conditions: []object.DeviceCondition{{Variable: "address", Operator: "in-network", Values: []string{"10.0.0.0/8"}, Not: true, IfAbsent: true}},
		}}}),
		make2(t, object.KindDeviceGroup, "/", "pumps", object.DeviceGroupSpec{Parent: "all", Description: "Pumps", Attributes: map[string]string{"a": "b"}, Policies: []string{"own"}}),
		make2(t, object.KindProvisioningTemplate, "/", "factory", object.ProvisioningTemplateSpec{Body: "{}", Description: "Line 1", Disabled: true}),
		pump,
		make2(t, object.KindBan, "", "client=pump,user=app,network=192.0.2.0/24", object.BanSpec{
			BanTarget: object.BanTarget{ClientID: "pump", User: "app", Network: "192.0.2.0/24"}, Reason: "stolen", Expires: time.Date(2100, 1, 2, 3, 4, 5, 0, time.UTC),
		}),
	}
}

// TestSampleIsWhole: a field that an object of a broker gets is one that export is tried with.
func TestSampleIsWhole(t *testing.T) {
	specs := map[object.Kind]reflect.Type{
		object.KindVirtualHost: reflect.TypeFor[object.VirtualHostSpec](), object.KindUser: reflect.TypeFor[object.UserSpec](),
		object.KindPermission: reflect.TypeFor[object.PermissionSpec](), object.KindTopicPolicy: reflect.TypeFor[object.TopicPolicySpec](),
		object.KindRole: reflect.TypeFor[object.RoleSpec](), object.KindPolicy: reflect.TypeFor[object.PolicySpec](), object.KindOperatorPolicy: reflect.TypeFor[object.PolicySpec](),
		object.KindExchange: reflect.TypeFor[object.ExchangeSpec](), object.KindQueue: reflect.TypeFor[object.QueueSpec](),
		object.KindBinding: reflect.TypeFor[object.BindingSpec](), object.KindLink: reflect.TypeFor[object.LinkSpec](),
		object.KindRule:                 reflect.TypeFor[object.RuleSpec](),
		object.KindDevicePolicy:         reflect.TypeFor[object.DevicePolicySpec](),
		object.KindDeviceGroup:          reflect.TypeFor[object.DeviceGroupSpec](),
		object.KindProvisioningTemplate: reflect.TypeFor[object.ProvisioningTemplateSpec](),
		object.KindDevice:               reflect.TypeFor[object.DeviceSpec](),
		object.KindBan:                  reflect.TypeFor[object.BanSpec](),
	}
	secret := []string{ // of a user: nothing that export writes
		"password", "passwordHash", "scram", "noPassword", "overlapSeconds", "previous", "primaryKey", "secondaryKey", "noKeys", "sealedKeys",
	}
	ownTests := []string{"automatic", "held", "noAccess", "sealed", "standbyFor", "typeIsDefault"}
	had := make(map[object.Kind]map[string]any)
	for _, kind := range object.Kinds {
		if specs[kind] == nil {
			t.Fatalf("%s is not known here", kind)
		}
		had[kind] = make(map[string]any)
	}
	for _, o := range sample(t) {
		all := had[o.Kind]
		if err := json.Unmarshal(o.Spec, &all); err != nil {
			t.Fatal(err)
		}
	}
	for kind, spec := range specs {
		for i := range spec.NumField() {
			name, _, _ := strings.Cut(spec.Field(i).Tag.Get("json"), ",")
			if _, ok := had[kind][name]; !ok && !spec.Field(i).Anonymous && !(kind == object.KindUser && slices.Contains(secret, name)) && !slices.Contains(ownTests, name) {
				t.Errorf("no sample of %s has %s", kind, name)
			}
		}
	}
}

func TestTopicPermissionsAloneGetNoManifest(t *testing.T) {
	alone := make2(t, object.KindPermission, "/", "app", object.PermissionSpec{NoAccess: true, TopicPermissions: []object.TopicPermission{{Exchange: "x"}}})
	if made, skipped := Export(sources([]object.Object{alone}), Target{}); len(made) != 0 || len(skipped) != 1 {
		t.Errorf("made %v, and skipped %v", made, skipped)
	}
}

func TestDefaultTypeOfAQueueIsExported(t *testing.T) {
	queue := make2(t, object.KindQueue, "/", "q", object.QueueSpec{Durable: true, Arguments: object.Arguments{object.QueueType: object.QueueQuorum}, TypeIsDefault: true})
	made, skipped := Export(sources([]object.Object{queue}), Target{Namespace: "n", Broker: "b"})
	if text, err := json.Marshal(made); err != nil || !bytes.Contains(text, []byte(`"x-queue-type":"quorum"`)) {
		t.Errorf("made %s, and skipped %v: %v", text, skipped, err)
	}
}

func TestCredentialOfADeviceIsReported(t *testing.T) {
	pump := make2(t, object.KindDevice, "/", "pump", object.DeviceSpec{})
	if made, skipped := Export(sources([]object.Object{pump}), Target{}); len(made) != 1 || len(skipped) != 1 {
		t.Errorf("made %v, and skipped %v", made, skipped)
	}
}

func TestHeldRuleIsExported(t *testing.T) {
	held := make2(t, object.KindRule, "/", "r", object.RuleSpec{User: "app", SQL: "SELECT *", Queue: "q", Held: true})
	if made, skipped := Export(sources([]object.Object{held}), Target{}); len(made) != 1 || len(skipped) != 0 {
		t.Errorf("made %v, and skipped %v", made, skipped)
	}
}

func TestStandbysGetNoManifest(t *testing.T) {
	standby := make2(t, object.KindLink, "/", "news", object.LinkSpec{
		User: "app", Source: object.LinkEnd{URLs: []string{"amqp://far.example"}, Exchange: "news"}, Target: object.LinkEnd{Queue: "news"},
		Paused: true, StandbyFor: object.LinkEnd{URLs: []string{"http://old.example/"}},
	})
	if made, skipped := Export(sources([]object.Object{standby}), Target{}); len(made) != 0 || len(skipped) != 1 {
		t.Errorf("made %v, and skipped %v", made, skipped)
	}
}

func TestLinksAreExportedWithoutSecrets(t *testing.T) {
	const secret = "s3cr3t"
	hook := make2(t, object.KindLink, "/", "hook", object.LinkSpec{
		User: "app", Source: object.LinkEnd{
			URLs: []string{"amqps://far.example"}, Queue: "q", Username: "u", Password: secret, TLS: object.LinkTLS{CA: secret, Certificate: secret, Key: secret},
		},
		Target: object.LinkEnd{URLs: []string{"https://hooks.example/" + secret}, HTTP: object.LinkWebhook{SigningKey: secret, Secrets: map[string]string{"token": secret}}},
	})
	far := object.LinkSpec{User: "app", Source: object.LinkEnd{Queue: "q"}, Target: object.LinkEnd{URLs: []string{"amqp://" + secret}, Username: secret, Password: secret}}
	declared, orphan := make2(t, object.KindLink, "/", "declared", far), make2(t, object.KindLink, "/", "orphan", far)
	declared.Ref, orphan.Ref = "n/declared", "n/orphan"
	webhook := &object.RuleWebhook{URL: "https://hooks.example/" + secret, LinkWebhook: object.LinkWebhook{Secrets: map[string]string{"token": secret}}}
	ruled := make2(t, object.KindRule, "/", "ruled", object.RuleSpec{User: "app", SQL: `SELECT * FROM "t"`, ErrorAction: &object.RuleAction{Webhook: webhook}})
	buffer := make2(t, object.KindQueue, "/", "buffer", object.QueueSpec{Durable: true})
	buffer.Owner = "turnstone-links"
	feed := object.BindingSpec{Source: "amq.topic", Destination: "buffer", DestinationType: object.DestinationQueue}
	made, skipped := Export(append(sources([]object.Object{hook, orphan, ruled, buffer, make2(t, object.KindBinding, "/", "", feed)}), Source{Object: declared, Declared: &v1.Link{
		Spec: v1.LinkSpec{Target: v1.LinkEnd{URLSecretRef: &v1.SecretKeyReference{Name: "own", Key: "uri"}}},
	}}), Target{Broker: "broker"})
	text, err := written(made)
	for _, s := range skipped {
		text = fmt.Appendf(text, "# %s: %s\n", s.What, s.Why)
	}
	if err != nil || len(made) != 4 || bytes.Contains(text, []byte(secret)) {
		t.Errorf("%v\n%s", err, text)
	}
	golden.Equal(t, filepath.Join("testdata", "links.yaml"), text)
}

func sources(objects []object.Object) (out []Source) {
	for _, o := range objects {
		out = append(out, Source{Object: o})
	}
	return out
}

// digests are those by kind, without the references to Kubernetes objects.
func digests(t *testing.T, objects []object.Object) map[object.Kind]string {
	t.Helper()
	out := make(map[object.Kind]string)
	for _, kind := range object.Kinds {
		var some []object.Object
		for _, o := range objects {
			if o.Kind == kind && !builtIn(o) {
				o = sameMeaning(o)
				o.Ref = ""
				some = append(some, o)
			}
		}
		d, err := object.Digest(some)
		if err != nil {
			t.Fatal(err)
		}
		out[kind] = fmt.Sprintf("%d %s", len(some), d)
	}
	return out
}

// TestExport: a broker's topology is written as expected, and a broker that is given it has the same.
func TestExport(t *testing.T) {
	from, to := brokertest.NewCatalog(), brokertest.NewCatalog()
	from.Apply(t, "", sample(t)[:5]) // users before the objects that name them
	from.Apply(t, "", sample(t))
	list := from.Objects()
	seed.Rand(t).Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	made, skipped := Export(sources(list), Target{Broker: "broker"})
	if len(skipped) > 0 {
		t.Fatalf("skipped %+v", skipped)
	}
	text, err := written(made)
	if err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, filepath.Join("testdata", "export.yaml"), text)
	if bytes.Contains(text, []byte("argon2id")) {
		t.Error("a hash is in it")
	}
	to.Apply(t, "", []object.Object{make2(t, object.KindVirtualHost, "", "/", object.VirtualHostSpec{})})
	to.Apply(t, topology.DefaultOwner, reread(t, text))
	want, got := digests(t, from.Objects()), digests(t, to.Objects())
	for kind := range want {
		if want[kind] != got[kind] {
			t.Errorf("%s: %s, wanted %s", kind, got[kind], want[kind])
		}
	}
}

// reread reads manifests as the operator sees them.
func reread(t *testing.T, text []byte) (out []object.Object) {
	t.Helper()
	scheme := newScheme(t)
	docs, err := ReadStream("-", text)
	if err != nil {
		t.Fatal(err)
	}
	users := make(map[string]*v1.User)
	for _, d := range docs {
		objects, err := d.Topology(scheme, "default")
		if err != nil {
			t.Fatal(err)
		}
		o := objects[0]
		Default(o)
		if u, ok := o.(*v1.User); ok {
			users[u.Name] = u
		}
		wanted, err := topology.Translate(o, users)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, wanted)
	}
	return out
}

// TestNotExported: settings that a Kubernetes object cannot express are reported.
func TestNotExported(t *testing.T) {
	far := int64(1) << 40 // more than the field of a Kubernetes object holds
	for _, c := range []struct {
		object object.Object
		why    string
	}{
		{make2(t, object.KindUser, "", "slow", object.UserSpec{Limits: object.UserLimits{Client: object.Rate{MessagesPerSecond: 0.5}}}), "limits.client.messagesPerSecond: 0.5 is not a whole number"},
		{make2(t, object.KindTopicPolicy, "/", "odd", object.TopicPolicySpec{QueuePattern: "a", QueueArguments: object.Arguments{"x-own": int64(1)}}), "queues: arguments [x-own] have no field"},
		{make2(t, object.KindTopicPolicy, "/", "far", object.TopicPolicySpec{Filter: "a", Priority: int(far)}), "a Kubernetes object cannot express all of it"},
	} {
		made, skipped := Export([]Source{{Object: c.object}}, Target{Broker: "b"})
		if len(made) != 0 || len(skipped) != 1 || skipped[0].What != c.object.Key.String() || !strings.Contains(skipped[0].Why, c.why) {
			t.Errorf("%s: %v, %+v", c.object.Key, made, skipped)
		}
	}
	made, skipped := Export([]Source{{Object: make2(t, object.KindUser, "", "admin", object.UserSpec{}), At: "users[0]"}}, Target{Broker: "b"})
	if len(made) != 0 || len(skipped) != 1 || skipped[0].What != "users[0]" {
		t.Errorf("admin of a file: %v %+v", made, skipped)
	}
}

// TestNames: whatever things are called, names are valid, different, and do not change when others come and go.
func TestNames(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	letters := []rune("abAB.-_/ü☃%0 ")
	word := func() string {
		var b strings.Builder
		for range random.IntN(6) {
			b.WriteRune(letters[random.IntN(len(letters))])
		}
		if random.IntN(20) == 0 {
			b.WriteString(strings.Repeat("long.", 60))
		}
		return b.String()
	}
	seen := make(map[object.Key]bool)
	var subjects []subject
	for range 3000 {
		k := object.Key{Kind: object.KindQueue, VirtualHost: []string{"/", "a", "B b"}[random.IntN(3)], Name: word()}
		if k.Name != "" && !seen[k] {
			seen[k] = true
			subjects = append(subjects, subject{key: k, base: k.Name})
		}
	}
	names := nameAll(subjects)
	used := make(map[string]object.Key)
	for i, n := range names {
		if errs := validation.IsDNS1123Subdomain(n); len(errs) > 0 || len(n) > longestName {
			t.Errorf("%s is called %q: %v", subjects[i].key, n, errs)
		}
		if other, taken := used[n]; taken {
			t.Errorf("%s and %s are both called %q", other, subjects[i].key, n)
		}
		used[n] = subjects[i].key
	}
	again := slices.Clone(subjects)
	seed.Rand(t).Shuffle(len(again), func(i, j int) { again[i], again[j] = again[j], again[i] })
	for i, n := range nameAll(again) {
		if used[n] != again[i].key {
			t.Fatalf("in another order %s is called %q", again[i].key, n)
		}
	}
	// A valid name is kept whatever else there is.
	valid := subject{key: object.Key{Kind: object.KindQueue, VirtualHost: "/", Name: "orders"}, base: "orders"}
	for _, others := range [][]subject{nil, subjects, {{key: object.Key{Kind: object.KindQueue, VirtualHost: "/", Name: "Orders"}, base: "Orders"}}} {
		if n := nameAll(append(slices.Clone(others), valid)); n[len(n)-1] != "orders" {
			t.Errorf("orders is called %q", n[len(n)-1])
		}
	}
	had := nameAll([]subject{{key: object.Key{Kind: object.KindQueue, VirtualHost: "v", Name: "x"}, had: "mine", base: "x"}})
	if had[0] != "mine" {
		t.Errorf("an object of Kubernetes is called %q", had[0])
	}
}

func written(objects []v1.Topology) ([]byte, error) {
	var b bytes.Buffer
	err := Write(&b, objects)
	return b.Bytes(), err
}

func TestServiceAccountsGetNoPassword(t *testing.T) {
	o := make2(t, object.KindUser, "", v1.ServiceAccountUser("shop", "app"), object.UserSpec{})
	if made, err := (Target{Namespace: "shop"}).make(Source{Object: o}, "app", nil); err != nil || made.(*v1.User).Spec.ServiceAccountName != "app" {
		t.Errorf("in its own namespace: %+v, error %v", made, err)
	}
	if made, err := (Target{Namespace: "other"}).make(Source{Object: o}, "app", nil); err == nil {
		t.Errorf("in another namespace: %+v", made)
	}
}
