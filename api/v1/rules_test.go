package v1_test

import (
	"context"
	"fmt"
	"slices"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"
)

// object reads "Kind NAME" and a spec in YAML.
func object(kind, name, spec string) *unstructured.Unstructured {
	GinkgoHelper()
	var s any
	Expect(yaml.Unmarshal([]byte(spec), &s)).To(Succeed())
	u := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "messaging.turnstone.dev/v1", "kind": kind,
		"metadata": map[string]any{"namespace": "default", "name": name},
		"spec":     s,
	}}
	return u
}

func create(ctx context.Context, o client.Object) error {
	return client.WithFieldValidation(api, "Strict").Create(ctx, o)
}

var _ = DescribeTable("an object that breaks a rule is refused with the rule's sentence",
	func(ctx SpecContext, kind, name, spec, sentence string) {
		err := create(ctx, object(kind, name, spec))
		Expect(err).To(MatchError(ContainSubstring(sentence)))
	},
	Entry(nil, "MessageBroker", "many", "{replicas: 2}", "replicas must be 1, 3 or 5, or 0 to hibernate"),
	Entry(nil, "MessageBroker", "fleet-host", "{fleets: [{hostNames: [Not A Host]}]}", "hostNames[0] in body should match"),
	Entry(nil, "MessageBroker", "fleet-account", "{fleets: [{account: '12'}]}", "account in body should match"),
	Entry(nil, "MessageBroker", "fleet-names", "{fleets: [{vhost: a}, {vhost: b}]}", "only one fleet may lack hostNames"),
	Entry(nil, "MessageBroker", "devices", "{deviceService: {}}", "deviceService needs fleets"),
	Entry(nil, "MessageBroker", "stomp", "{listeners: [stomp]}", "the listeners stomp and stomps need stomp"),
	Entry(nil, "MessageBroker", "stompws", "{listeners: [stompws], stomp: {}, activeMQ: {}}", "need stomp.webSocket"),
	Entry(nil, "MessageBroker", "schedule", "{backup: {schedule: daily, s3: {bucket: backups}}}", "schedule needs five fields"),
	Entry(nil, "MessageBroker", "root", "{securityContext: {runAsUser: 0}}", "greater than or equal to 1"),
	Entry(nil, "MessageBroker", "nowhere", "{restore: {}}", "restore needs either backupRef, or s3"),
	Entry(nil, "MessageBroker", "newest", "{restore: {policy: IfAvailable, backupRef: {name: a}}}", "policy IfAvailable takes the newest backup"),
	Entry(nil, "Backup", "policy", "{brokerRef: {name: a}, deletionPolicy: DeleteIfEmpty}", `supported values: "Retain", "Delete"`),
	Entry(nil, "MessageBroker", "lb", "{service: {loadBalancerClass: a}}", "loadBalancerClass and loadBalancerSourceRanges need type LoadBalancer"),
	Entry(nil, "MessageBroker", "ranges", "{service: {type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0]}}", "must be a network such as 10.0.0.0/8 or fd00::/8"),
	Entry(nil, "MessageBroker", "nodeports", "{service: {nodePorts: {mqtt: 31883}}}", "nodePorts and externalTrafficPolicy need type NodePort or LoadBalancer"),
	Entry(nil, "MessageBroker", "nodeport", "{service: {type: NodePort, nodePorts: {mqtt: 70000}}}", "less than or equal to 65535"),
	Entry(nil, "MessageBroker", "families", "{service: {ipFamilies: [IPv6, IPv4]}}", "two ipFamilies need ipFamilyPolicy PreferDualStack or RequireDualStack"),
	Entry(nil, "MessageBroker", "wspath", "{webSocket: {path: mqtt}}", "should match"),
	Entry(nil, "MessageBroker", "wshost", "{webSocket: {ingress: {className: a}}}", "spec.webSocket.ingress.host: Required value"),
	Entry(nil, "MessageBroker", "wsgateway", "{webSocket: {gateway: {parentRefs: []}}}", "should have at least 1 items"),
	Entry(nil, "MessageBroker", "activemq-vhost", "{activeMQ: {vhosts: ['']}}", "should be at least 1 chars long"),
	Entry(nil, "MessageBroker", "activemq-name", "{activeMQ: {virtualTopics: [{name: 'a.>.b', prefix: c.}]}}", "virtualTopics[0].name in body should match"),
	Entry(nil, "MessageBroker", "activemq-prefix", "{activeMQ: {virtualTopics: [{name: a, prefix: 'Consumer.*'}]}}", "virtualTopics[0].prefix in body should match"),
	Entry(nil, "MessageBroker", "activemq-route", "{routes: [{listener: openwire, parentRefs: [{name: g}], hostnames: [a]}]}", "hostnames require TLS"),
	Entry(nil, "MessageBroker", "activemq-tls", "{tls: {listeners: [{listener: stomp}]}}", `Unsupported value: "stomp"`),
	Entry(nil, "MessageBroker", "sources", "{tls: {secretRef: {name: a}, issuerRef: {name: b}}}", "secretRef and issuerRef exclude each other: a certificate has one source"),
	Entry(nil, "MessageBroker", "names", "{tls: {secretRef: {name: a}, dnsNames: [b]}}", "dnsNames are for certificates that are issued"),
	Entry(nil, "MessageBroker", "dnsname", "{tls: {dnsNames: ['a b']}}", "should match"),
	Entry(nil, "MessageBroker", "clientca", "{tls: {clientAuthentication: {mode: Required}}}", "caSecretRef: Required value"),
	Entry(nil, "MessageBroker", "clientmode", "{tls: {clientAuthentication: {mode: None, caSecretRef: {name: a}}}}", `supported values: "Optional", "Required"`),
	Entry(nil, "MessageBroker", "userfrom", "{tls: {clientAuthentication: {userFrom: Serial, caSecretRef: {name: a}}}}", `supported values: "CommonName", "DNSName", "Email", "URI"`),
	Entry(nil, "MessageBroker", "template", "{podTemplate: [a]}", "must be of type object"),
	Entry(nil, "MessageBroker", "1broker", "{}", "the name of a MessageBroker must be a DNS label"),
	Entry(nil, "MessageBroker", strings.Repeat("b", 41), "{}", "at most 40 characters"),
	Entry(nil, "MessageBroker", "small", "{storage: {size: 1Mi}}", "storage.size must be at least 512Mi: the journal needs room for its segments"),
	Entry(nil, "MessageBroker", "unknown", "{replicaz: 1}", `unknown field "spec.replicaz"`),
	Entry(nil, "MessageBroker", "kept", "{storage: {deletionPolicy: DeleteIfEmpty}}", `supported values: "Retain", "Delete"`),
	Entry(nil, "Exchange", "type", "{brokerRef: {name: b}, type: x-later}", `supported values: "direct", "topic", "fanout", "headers", "x-consistent-hash", "x-random", "x-local-random", "x-delayed-message"`),
	Entry(nil, "Exchange", "delayed", "{brokerRef: {name: b}, type: x-delayed-message}", "delayedType is the routing type, such as direct: it is required for type x-delayed-message"),
	Entry(nil, "Exchange", "reserved", "{brokerRef: {name: b}, name: amq.mine}", "names that begin with amq. are reserved for the broker: choose another name"),
	Entry(nil, "Exchange", "nobroker", "{type: direct}", "spec.brokerRef: Required value"),
	Entry(nil, "Queue", "long", "{brokerRef: {name: b}, name: '"+strings.Repeat("ü", 200)+"'}", "name must be at most 255 bytes of UTF-8 without NUL"),
	Entry(nil, "Queue", "nul", `{brokerRef: {name: b}, name: "a\0b"}`, "name must be at most 255 bytes of UTF-8 without NUL"),
	Entry(nil, "Queue", "reserved", "{brokerRef: {name: b}, name: amq.gen-1}", "names that begin with amq. are reserved for the broker: choose another name"),
	Entry(nil, "Queue", "overflow", "{brokerRef: {name: b}, overflow: drop-head}", "overflow needs maxLength or maxLengthBytes: without them the queue never overflows"),
	Entry(nil, "Queue", "ttl", "{brokerRef: {name: b}, messageTTL: -1s}", "messageTTL must be between 0s and 1193h"),
	Entry(nil, "Queue", "expires", "{brokerRef: {name: b}, expires: 0s}", "expires must be between 1ms and 1193h"),
	Entry(nil, "Queue", "limit", "{brokerRef: {name: b}, deliveryLimit: -2}", "greater than or equal to -1"),
	Entry(nil, "Queue", "groups", "{brokerRef: {name: b}, messageGroups: {buckets: 65537}}", "less than or equal to 65536"),
	Entry(nil, "Queue", "both", "{brokerRef: {name: b}, messageGroups: {}, lastValueKey: id}", "lastValueKey and messageGroups exclude each other"),
	Entry(nil, "Queue", "sessions", "{brokerRef: {name: b}, exclusiveGroups: true, maxPriority: 3}", "exclusiveGroups excludes messageGroups"),
	Entry(nil, "Queue", "transient", "{brokerRef: {name: b}, durable: false, scheduling: true}", "need a durable queue"),
	Entry(nil, "User", "sharedkey", "{brokerRef: {name: b}, ownershipPolicy: Shared, passwordSecretRef: {name: a}, accessKey: {}}", "a Shared user cannot have accessKey"),
	Entry(nil, "Queue", "lastvalue", `{brokerRef: {name: b}, lastValueKey: ""}`, "should be at least 1 chars long"),
	Entry(nil, "Queue", "vhost", `{brokerRef: {name: b}, vhost: ""}`, "should be at least 1 chars long"),
	Entry(nil, "Binding", "nosource", "{brokerRef: {name: b}, destination: q}", "spec.source: Required value"),
	Entry(nil, "Role", "nothing", "{brokerRef: {name: b}, users: ['*']}", "the role allows nothing: set topics, configure, write or read"),
	Entry(nil, "Role", "nameless", "{brokerRef: {name: b}, users: [''], read: a}", "should be at least 1 chars long"),
	Entry(nil, "Role", "mute", "{brokerRef: {name: b}, users: ['*'], topics: [{filter: a, deny: true}]}", "a topic rule must have an action: set publish, subscribe, receive or unsubscribe"),
	Entry(nil, "Role", "certified", "{brokerRef: {name: b}, topics: [{filter: '{certificate.uri}/#', receive: true}]}", "a rule for receive cannot name an attribute"),
	Entry(nil, "Role", "wordy", "{brokerRef: {name: b}, description: "+strings.Repeat("é", 513)+"}", "description must be at most 1024 bytes"),
	Entry(nil, "User", "wordy", "{brokerRef: {name: b}, description: "+strings.Repeat("é", 513)+"}", "description must be at most 1024 bytes"),
	Entry(nil, "Role", "exact", "{brokerRef: {name: b}, topics: [{filter: a, publish: true, match: exact}]}", "match exact is only for subscribe and unsubscribe"),
	Entry(nil, "Link", "nouser", "{brokerRef: {name: b}, source: {queue: q}}", "exactly one of user and userRef"),
	Entry(nil, "Link", "login", "{brokerRef: {name: b}, user: u, target: {urls: ['amqp://u:p@far.example']}}", "without a login"),
	Entry(nil, "Link", "both", "{brokerRef: {name: b}, user: u, target: {urls: ['amqp://far.example'], urlSecretRef: {name: s, key: k}}}", "urls and urlSecretRef exclude each other"),
	Entry(nil, "TopicPolicy", "nothing", "{brokerRef: {name: b}}", "filter, queues or autoSubscribe must be set: the policy would cover nothing"),
	Entry(nil, "TopicPolicy", "nofilter", "{brokerRef: {name: b}, queues: {pattern: a}, maxQoS: 1}", "publishers, subscribers, rewrite and the limits of messages need a filter to select the topics"),
	Entry(nil, "TopicPolicy", "norename", "{brokerRef: {name: b}, filter: a/#, rewrite: {to: b}}", "a rewrite must rename something: set publish or subscribe"),
	Entry(nil, "TopicPolicy", "towild", "{brokerRef: {name: b}, filter: a/#, rewrite: {to: b/#, publish: true}}", "to must be a topic name that does not begin with $"),
	Entry(nil, "TopicPolicy", "whose", "{brokerRef: {name: b}, rewrite: {to: b, publish: true}, autoSubscribe: [{filter: a}]}", "publishers, subscribers, rewrite and the limits of messages need a filter"),
	Entry(nil, "TopicPolicy", "sharenolocal", "{brokerRef: {name: b}, autoSubscribe: [{filter: $share/g/a, noLocal: true}]}", "noLocal is not for a shared subscription"),
	Entry(nil, "TopicPolicy", "qos", "{brokerRef: {name: b}, filter: a, maxQoS: 3}", "less than or equal to 2"),
	Entry(nil, "TopicPolicy", "excess", "{brokerRef: {name: b}, filter: a, onExcess: drop}", "onExcess needs maxMessagesPerSecond or maxBytesPerSecond"),
	Entry(nil, "MessageBroker", "rates", "{configuration: {limits: {rates: {client: {bytesPerSecond: -2}}}}}", "greater than or equal to -1"),
	Entry(nil, "User", "excess", "{brokerRef: {name: b}, limits: {onExcess: wait}}", `supported values: "slow-down", "drop", "disconnect"`),
	Entry(nil, "VirtualHost", "events", "{brokerRef: {name: b}, events: [exploded]}", `supported values: "connected", "disconnected", "subscribed", "unsubscribed"`),
	Entry(nil, "Policy", "nothing", "{brokerRef: {name: b}, pattern: a, definition: {}}", "should have at least 1 properties"),
	Entry(nil, "Policy", "streams", "{brokerRef: {name: b}, pattern: a, applyTo: streams, definition: {max-length: 1}}", `supported values: "all", "exchanges", "queues", "classic_queues", "quorum_queues"`),
	Entry(nil, "OperatorPolicy", "exchanges", "{brokerRef: {name: b}, pattern: a, applyTo: exchanges, definition: {max-length: 1}}", `supported values: "queues", "classic_queues", "quorum_queues"`),
	Entry(nil, "User", "tag", "{brokerRef: {name: b}, tags: ['']}", "should be at least 1 chars long"),
	Entry(nil, "Permission", "nobody", "{brokerRef: {name: b}}", "exactly one of user and userRef must be set"),
	Entry(nil, "Permission", "both", "{brokerRef: {name: b}, user: a, userRef: {name: a}}", "exactly one of user and userRef must be set"),
	Entry(nil, "Permission", "idle", "{brokerRef: {name: b}, user: a, topics: [{filter: a}]}", "a topic rule must allow something: set publish or subscribe"),
	Entry(nil, "MessageBroker", "iterations", "{configuration: {scramIterations: 100}}", "must be 4096 at least, or -1"),
	Entry(nil, "MessageBroker", "moved", "{configuration: {mqtt: {serverMoved: true}}}", "serverMoved needs serverReference"),
	Entry(nil, "MessageBroker", "reference", "{configuration: {mqtt: {serverReference: 'a  b'}}}", "should match"),
	Entry(nil, "User", "twice", "{brokerRef: {name: b}, passwordSecretRef: {name: a}, passwordHashSecretRef: {name: a}}", "passwordSecretRef and passwordHashSecretRef exclude each other: a user has one password"),
	Entry(nil, "User", "revision", "{brokerRef: {name: b}, passwordSecretRef: {name: a}, passwordRevision: 2}", "passwordRevision is for generated passwords: change the Secret instead"),
	Entry(nil, "User", "overlap", "{brokerRef: {name: b}, rotationOverlap: 721h}", "rotationOverlap must be between 0s and 720h"),
	Entry(nil, "User", "ids", "{brokerRef: {name: b}, clientIDs: ['']}", "should be at least 1 chars long"),
	Entry(nil, "User", "idnul", `{brokerRef: {name: b}, clientIDs: ["a\0b"]}`, "a pattern must be at most 1024 bytes of UTF-8 without NUL"),
	Entry(nil, "Queue", "nowhere", "{brokerRef: {}}", "brokerRef needs exactly one of name, for a MessageBroker, and connectionSecret, for a broker elsewhere"),
	Entry(nil, "Queue", "twobrokers", "{brokerRef: {name: b, connectionSecret: {name: s}}}", "brokerRef needs exactly one of name"),
	Entry(nil, "Queue", "othersecret", "{brokerRef: {namespace: other, connectionSecret: {name: s}}}", "a connectionSecret is always in the object's own namespace"),
	Entry(nil, "MessageBroker", "nobody", "{allowedNamespaces: {}}", "allowedNamespaces needs names or a selector; an empty selector {} allows every namespace"),
	Entry(nil, "MessageBroker", "noname", `{allowedNamespaces: {names: [""]}}`, "should be at least 1 chars long"),
	Entry(nil, "Queue", "ownership", "{brokerRef: {name: b}, ownershipPolicy: Common}", `supported values: "Exclusive", "Shared"`),
	Entry(nil, "MessageBroker", "kinds", "{loginSources: [{name: a, internal: {}, anonymous: {}}]}", "a login source needs exactly one of"),
	Entry(nil, "User", "account", "{brokerRef: {name: b}, serviceAccountName: a, name: b}", "a service account has its own name and no password"),
	Entry(nil, "Role", "everywhere", "{brokerRef: {name: b}, read: a, serviceAccounts: [{name: a, namespace: '*'}]}", "should match"),
	Entry(nil, "User", "shared", "{brokerRef: {name: b}, ownershipPolicy: Shared}", "a Shared user needs passwordSecretRef: a generated password cannot be shared"),
	Entry(nil, "Queue", "deletion", "{brokerRef: {name: b}, deletionPolicy: Keep}", `supported values: "Retain", "Delete", "DeleteIfEmpty", "DeleteIfUnused"`),
	Entry(nil, "VirtualHost", "deletion", "{brokerRef: {name: b}, deletionPolicy: Keep}", `supported values: "Retain", "Delete", "DeleteIfEmpty", "DeleteIfUnused"`),
	Entry(nil, "User", "deletion", "{brokerRef: {name: b}, deletionPolicy: DeleteIfEmpty}", `supported values: "Retain", "Delete", "DeleteIfUnused"`),
	Entry(nil, "Policy", "deletion", "{brokerRef: {name: b}, pattern: a, definition: {a: 1}, deletionPolicy: DeleteIfEmpty}", `supported values: "Retain", "Delete", "DeleteIfUnused"`),
	Entry(nil, "Binding", "deletion", "{brokerRef: {name: b}, source: s, destination: d, deletionPolicy: DeleteIfUnused}", `supported values: "Retain", "Delete"`),
	Entry(nil, "Permission", "configure", "{brokerRef: {name: b}, user: a, configure: '['}", "configure must be a regular expression in RE2 syntax"),
	Entry(nil, "Permission", "write", "{brokerRef: {name: b}, user: a, write: '(?!a)'}", "write must be a regular expression in RE2 syntax"),
	Entry(nil, "Permission", "read", `{brokerRef: {name: b}, user: a, read: '(a)\1'}`, "read must be a regular expression in RE2 syntax"),
	Entry(nil, "Permission", "user", "{brokerRef: {name: b}, user: '"+strings.Repeat("ü", 200)+"'}", "user must be at most 255 bytes of UTF-8 without NUL"),
	Entry(nil, "Permission", "hash", "{brokerRef: {name: b}, user: a, topics: [{filter: 'a/#/b', publish: true}]}", "filter must be an MQTT topic filter: + is a whole level, # the whole last one, and NUL is invalid"),
	Entry(nil, "Permission", "plus", "{brokerRef: {name: b}, user: a, topics: [{filter: 'a/b+', publish: true}]}", "filter must be an MQTT topic filter"),
	Entry(nil, "TopicPolicy", "hash", "{brokerRef: {name: b}, filter: 'a#', maxQoS: 1}", "filter must be an MQTT topic filter"),
	Entry(nil, "TopicPolicy", "subscribe", "{brokerRef: {name: b}, autoSubscribe: [{filter: '$share/g/a/#/b'}]}", "filter must be an MQTT topic filter"),
	Entry(nil, "TopicPolicy", "pattern", "{brokerRef: {name: b}, queues: {pattern: '*'}}", "pattern must be a regular expression in RE2 syntax"),
	Entry(nil, "TopicPolicy", "nouser", `{brokerRef: {name: b}, filter: a, publishers: [""]}`, "should be at least 1 chars long"),
	Entry(nil, "Policy", "pattern", "{brokerRef: {name: b}, pattern: 'a(', definition: {max-length: 1}}", "pattern must be a regular expression in RE2 syntax"),
	Entry(nil, "OperatorPolicy", "pattern", "{brokerRef: {name: b}, pattern: '+', definition: {max-length: 1}}", "pattern must be a regular expression in RE2 syntax"),
	Entry(nil, "Binding", "source", `{brokerRef: {name: b}, source: "a\0", destination: d}`, "source must be at most 255 bytes of UTF-8 without NUL"),
	Entry(nil, "Binding", "destination", "{brokerRef: {name: b}, source: s, destination: '"+strings.Repeat("ü", 200)+"'}", "destination must be at most 255 bytes of UTF-8 without NUL"),
	Entry(nil, "Binding", "key", "{brokerRef: {name: b}, source: s, destination: d, routingKey: '"+strings.Repeat("k", 256)+"'}", "may not be more than 255"),
	Entry(nil, "Exchange", "alternate", `{brokerRef: {name: b}, alternateExchange: "a\0"}`, "alternateExchange must be at most 255 bytes of UTF-8 without NUL"),
	Entry(nil, "Queue", "dead", `{brokerRef: {name: b}, deadLetter: {exchange: "a\0"}}`, "deadLetter.exchange must be at most 255 bytes of UTF-8 without NUL"),
	Entry(nil, "Queue", "longest", "{brokerRef: {name: b}, name: '"+strings.Repeat("q", 256)+"'}", "may not be more than 255"),
	Entry(nil, "VirtualHost", "negative", "{brokerRef: {name: b}, maxQueues: -1}", "greater than or equal to 0"),
)

var _ = DescribeTable("a field that the broker cannot change in place is refused",
	func(ctx SpecContext, kind, before, after, sentence string) {
		name := fmt.Sprintf("immutable-%s-%d", strings.ToLower(kind), GinkgoRandomSeed()%1000+int64(len(before)*100+len(after)))
		o := object(kind, name, before)
		Expect(create(ctx, o)).To(Succeed())
		DeferCleanup(func(ctx SpecContext) { Expect(api.Delete(ctx, o)).To(Succeed()) })
		changed := object(kind, name, after)
		changed.SetResourceVersion(o.GetResourceVersion())
		Expect(api.Update(ctx, changed)).To(MatchError(ContainSubstring(sentence)))
	},
	Entry(nil, "Queue", "{brokerRef: {name: a}}", "{brokerRef: {name: b}}", "brokerRef cannot be changed: delete and recreate the object"),
	Entry(nil, "Queue", "{brokerRef: {name: a}}", "{brokerRef: {name: a, namespace: b}}", "brokerRef cannot be changed: delete and recreate the object"),
	Entry(nil, "Queue", "{brokerRef: {connectionSecret: {name: a}}}", "{brokerRef: {connectionSecret: {name: b}}}", "brokerRef cannot be changed: delete and recreate the object"),
	Entry(nil, "Queue", "{brokerRef: {name: a}}", "{brokerRef: {name: a}, vhost: other}", "vhost cannot be changed"),
	Entry(nil, "Queue", "{brokerRef: {name: a}}", "{brokerRef: {name: a}, name: other}", "name cannot be changed"),
	Entry(nil, "Queue", "{brokerRef: {name: a}}", "{brokerRef: {name: a}, durable: false}", "durable cannot be changed"),
	Entry(nil, "Queue", "{brokerRef: {name: a}, maxPriority: 3}", "{brokerRef: {name: a}}", "maxPriority cannot be changed"),
	Entry(nil, "Queue", "{brokerRef: {name: a}}", "{brokerRef: {name: a}, singleActiveConsumer: true}", "singleActiveConsumer cannot be changed"),
	Entry(nil, "Queue", "{brokerRef: {name: a}}", "{brokerRef: {name: a}, exclusiveGroups: true}", "exclusiveGroups cannot be changed"),
	Entry(nil, "Backup", "{brokerRef: {name: a}}", "{brokerRef: {name: a}, s3: {bucket: other}}", "a Backup is made once"),
	Entry(nil, "Exchange", "{brokerRef: {name: a}}", "{brokerRef: {name: a}, type: topic}", "type cannot be changed"),
	Entry(nil, "Binding", "{brokerRef: {name: a}, source: s, destination: d}", "{brokerRef: {name: b}, source: s, destination: d}", "brokerRef cannot be changed"),
	Entry(nil, "Permission", "{brokerRef: {name: a}, user: u}", "{brokerRef: {name: a}, userRef: {name: u}}", "user cannot be changed"),
)

var _ = DescribeTable("the replicas of a broker, in its spec and by /scale",
	func(ctx SpecContext, others string, allowed []int, sentence string) {
		b := object("MessageBroker", "scaled", "{"+others+"}")
		Expect(create(ctx, b)).To(Succeed())
		DeferCleanup(func(ctx SpecContext) { Expect(api.Delete(ctx, b)).To(Succeed()) })
		for replicas := range 8 {
			outcome := MatchError(ContainSubstring(sentence))
			if slices.Contains(allowed, replicas) {
				outcome = Succeed()
			}
			patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"spec": {"replicas": %d}}`, replicas))
			Expect(api.Patch(ctx, b.DeepCopy(), patch, client.DryRunAll)).To(outcome, "%d in the spec", replicas)
			Expect(api.SubResource("scale").Patch(ctx, b.DeepCopy(), patch, client.DryRunAll)).To(outcome, "%d by /scale", replicas)
		}
	},
	Entry(nil, "", []int{0, 1, 3, 5}, "so 2 pods survive no more failures than 1, and 4 no more than 3"),
	Entry(nil, "standalone: false, storage: {ephemeral: false}", []int{0, 1, 3, 5}, "replicas must be 1, 3 or 5, or 0 to hibernate"),
	Entry(nil, "standalone: true", []int{0, 1}, "several replicas need volumes and a peer listener"),
	Entry(nil, "storage: {ephemeral: true}", []int{0, 1}, "several replicas need volumes and a peer listener"),
)

var _ = Describe("a broker with activeMQ", func() {
	It("can name all its listeners", func(ctx SpecContext) {
		const all = "mqtt, mqtts, amqp, amqps, ws, wss, stomp, stomps, stompws, stompwss, openwire, openwires"
		b := object("MessageBroker", "activemq", `{webSocket: {}, stomp: {webSocket: true}, openWire: {},
			activeMQ: {vhosts: [/, shop], virtualTopics: [{name: "VirtualTopic.>", prefix: "Consumer.*."}, {name: ">", prefix: "All."}]},
			listeners: [`+all+`], service: {type: NodePort, ports: [https, `+all+`], nodePorts: {stomp: 31613, openwires: 31617}},
			tls: {listeners: [{listener: stomps}, {listener: stompwss}, {listener: openwires}]},
			routes: [{listener: stomp, parentRefs: [{name: g}]}, {listener: openwires, parentRefs: [{name: g}], hostnames: [a]}]}`)
		Expect(create(ctx, b)).To(Succeed())
		DeferCleanup(func(ctx SpecContext) { Expect(api.Delete(ctx, b)).To(Succeed()) })
		Expect(b.Object["spec"]).To(HaveKeyWithValue("openWire", BeEmpty()))
	})
})

var _ = Describe("durations", func() {
	It("are the same however they are written", func(ctx SpecContext) {
		q := object("Queue", "durations", "{brokerRef: {name: b}, messageTTL: 168h, expires: 90m}")
		Expect(create(ctx, q)).To(Succeed())
		DeferCleanup(func(ctx SpecContext) { Expect(api.Delete(ctx, q)).To(Succeed()) })
		again := object("Queue", "durations", "{brokerRef: {name: b}, messageTTL: 168h0m0s, expires: 1h30m0s}")
		again.SetResourceVersion(q.GetResourceVersion())
		Expect(api.Update(ctx, again)).To(Succeed())
	})
})

var _ = Describe("a queue", func() {
	It("changes in place as by a policy", func(ctx SpecContext) {
		q := object("Queue", "in-place", "{brokerRef: {name: b}}")
		Expect(create(ctx, q)).To(Succeed())
		DeferCleanup(func(ctx SpecContext) { Expect(api.Delete(ctx, q)).To(Succeed()) })
		for _, fields := range []string{
			"messageTTL: 1s, expires: 1h, maxLength: 5, maxLengthBytes: 1000, overflow: reject-publish, deadLetter: {exchange: x}, deliveryLimit: 3",
			"messageTTL: 2s, maxLength: 6, deadLetter: {exchange: late, routingKey: key}, deliveryLimit: -1, messageGroups: {}",
			"lastValueKey: k",
		} {
			changed := object("Queue", "in-place", "{brokerRef: {name: b}, "+fields+"}")
			changed.SetResourceVersion(q.GetResourceVersion())
			Expect(api.Update(ctx, changed)).To(Succeed(), fields)
			q = changed
		}
	})
})

var _ = Describe("defaults", func() {
	It("are those that keep data", func(ctx SpecContext) {
		q := object("Queue", "defaults", "{brokerRef: {name: b}}")
		Expect(create(ctx, q)).To(Succeed())
		DeferCleanup(func(ctx SpecContext) { Expect(api.Delete(ctx, q)).To(Succeed()) })
		Expect(q.Object["spec"]).To(Equal(map[string]any{
			"brokerRef": map[string]any{"name": "b"}, "vhost": "/", "durable": true, "deletionPolicy": "DeleteIfEmpty",
			"driftPolicy": "Correct", "ownershipPolicy": "Exclusive",
		}))
		b := object("MessageBroker", "defaults", "{}")
		Expect(create(ctx, b)).To(Succeed())
		DeferCleanup(func(ctx SpecContext) { Expect(api.Delete(ctx, b)).To(Succeed()) })
		Expect(b.Object["spec"]).To(Equal(map[string]any{
			"replicas": int64(1), "service": map[string]any{"type": "ClusterIP"},
			"storage": map[string]any{"size": "10Gi", "deletionPolicy": "Retain"},
		}))
	})

	It("leave room for filters and patterns that are right", func(ctx SpecContext) {
		for i, o := range []*unstructured.Unstructured{
			object("Permission", "right", `{brokerRef: {name: b}, user: a, read: '^(a|b)[[:alpha:]]\d{2}$', topics: [{filter: '#', publish: true}, {filter: '+', publish: true}, {filter: '/+/a//%u/%c-x/#', subscribe: true}, {filter: '$SYS/#', subscribe: true}]}`),
			object("Role", "empty", `{brokerRef: {name: b}}`),
			object("Role", "group", `{brokerRef: {name: b}, users: [a], roles: [{name: empty, priority: -1}]}`),
			object("Role", "right", `{brokerRef: {name: b}, users: ['dev-*'], topics: [{filter: '{certificate.common-name}/%c/#', publish: true, deny: true}]}`),
			object("Link", "right", `{brokerRef: {name: b}, user: u, retrySeconds: 1m, target: {urls: ['https://a.example/${topic}?to=a@b'], http: {timeoutSeconds: 5s, headers: {expires: never}}}}`),
			object("Exchange", "upstream", `{brokerRef: {name: b}, type: x-federation-upstream}`),
			object("Policy", "federated", `{brokerRef: {name: b}, pattern: a, definition: {federation-upstream-set: all}}`),
			object("TopicPolicy", "right", `{brokerRef: {name: b}, filter: 'a/+/#', maxQoS: 1, autoSubscribe: [{filter: '$share/g/a/+'}, {filter: '$exclusive/a'}, {filter: '$queue/work'}, {filter: '+/%c'}]}`),
			object("Queue", "right", `{brokerRef: {name: b, namespace: other}, ownershipPolicy: Shared, adopt: true}`),
			object("Binding", "right", `{brokerRef: {connectionSecret: {name: there}}, source: s, destination: d, routingKey: "a.*.#"}`),
		} {
			Expect(create(ctx, o)).To(Succeed(), "%d", i)
			Expect(api.Delete(ctx, o)).To(Succeed())
		}
	})

	It("leave room for every argument", func(ctx SpecContext) {
		q := object("Queue", "arguments", `{brokerRef: {name: b}, messageTTL: 1m30s, maxLength: 5, overflow: reject-publish, arguments: {x-queue-type: quorum, mine: [1, {a: true}]}}`)
		Expect(create(ctx, q)).To(Succeed())
		Expect(api.Delete(ctx, q)).To(Succeed())
	})
})
