package topology_test

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/brokertest"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/topology"
)

// request calls the admin API of a broker as its administrator.
func (b *broker) request(ctx context.Context, method, target, body string) string {
	GinkgoHelper()
	r, w := httptest.NewRequestWithContext(ctx, method, target, strings.NewReader(body)), httptest.NewRecorder()
	r.SetBasicAuth(brokertest.User, brokertest.Password)
	r.Header.Set("Content-Type", "application/json")
	b.node.ServeHTTP(w, r)
	Expect(w.Code).To(BeNumerically("<", 300), w.Body.String())
	return w.Body.String()
}

// A store has data that belong to the object "one" of some kind, and that no manifest can bring back.
type store struct {
	fill  func(context.Context, *broker)
	check func(context.Context, *broker)
}

func messageIn(vhost, queue string, isDeclared bool) *store {
	return &store{
		fill: func(ctx context.Context, b *broker) {
			if !isDeclared {
				b.apply(ctx, object.LinkOwner, object.KindQueue, vhost, queue, object.QueueSpec{Durable: true}, "")
			}
			put(ctx, b, vhost, queue)
		},
		check: func(_ context.Context, b *broker) { Expect(b.node.Purge(vhost, queue)).To(Equal(1)) },
	}
}

const shadow = "/v1/document?vhost=%2F&device=one"

var document = &store{
	fill: func(ctx context.Context, b *broker) { b.request(ctx, http.MethodPut, shadow, `{"state":"on"}`) },
	check: func(ctx context.Context, b *broker) {
		Expect(b.request(ctx, http.MethodGet, shadow, "")).To(ContainSubstring(`"on"`))
	},
}

// stores has an entry for each kind. It is nil if the resource is nothing but its spec.
var stores = map[string]*store{
	"VirtualHost": messageIn("one", "undeclared", false), "Queue": messageIn("/", "one", true), "Subscription": messageIn("/", "anchor/Subscriptions/one", true),
	"Link": messageIn("/", "link:one", false), "Rule": messageIn("/", "rule:one", false),
	"Device": document,
	"User":   nil, "Permission": nil, "Role": nil, "TopicPolicy": nil, "Policy": nil, "OperatorPolicy": nil, "Exchange": nil, "Binding": nil,
	"DevicePolicy": nil, "DeviceGroup": nil, "ProvisioningTemplate": nil, "Ban": nil,
}

var _ = Describe("The default deletionPolicy", func() {
	manifest := func(b *broker, kind, spec string) *unstructured.Unstructured {
		o := &unstructured.Unstructured{}
		Expect(yaml.Unmarshal([]byte(`{apiVersion: messaging.turnstone.dev/v1, kind: `+kind+`, metadata: {name: one}, spec: `+spec+`}`), o)).To(Succeed())
		o.SetNamespace(b.namespace)
		return o
	}
	// reasonOf returns the reason of the condition Ready, or "gone".
	reasonOf := func(ctx context.Context, o *unstructured.Unstructured) func() (string, error) {
		return func() (string, error) {
			if err := api.Get(ctx, client.ObjectKeyFromObject(o), o); err != nil {
				return "gone", client.IgnoreNotFound(err)
			}
			conditions, _, err := unstructured.NestedSlice(o.Object, "status", "conditions")
			for _, c := range conditions {
				if c := c.(map[string]any); c["type"] == condition.Ready {
					return c["reason"].(string), nil
				}
			}
			return "", err
		}
	}

	It("is tested for every kind", func() {
		var kinds []string
		for name := range all.KnownTypes(v1.GroupVersion) {
			if kind, isList := strings.CutSuffix(name, "List"); isList {
				kinds = append(kinds, kind)
			}
		}
		Expect(append(slices.Collect(maps.Keys(stores)), "MessageBroker", "Backup")).To(ConsistOf(kinds))
	})

	It("keeps the volumes of a MessageBroker, and the file of a Backup", func(ctx SpecContext) {
		b := newBroker(ctx)
		mb, backup := manifest(b, "MessageBroker", "{}"), manifest(b, "Backup", "{brokerRef: {name: one}}")
		Expect(api.Create(ctx, mb)).To(Succeed())
		Expect(api.Create(ctx, backup)).To(Succeed())
		Expect(mb.Object["spec"]).To(HaveKeyWithValue("storage", HaveKeyWithValue("deletionPolicy", "Retain")))
		Expect(backup.Object["spec"]).To(HaveKeyWithValue("deletionPolicy", "Retain"))
	})

	for _, kind := range slices.Sorted(maps.Keys(stores)) {
		if stores[kind] == nil {
			continue
		}
		It("keeps the data of a "+kind, func(ctx SpecContext) {
			b := newBroker(ctx)
			b.apply(ctx, "", object.KindExchange, "/", "anchor", object.ExchangeSpec{Type: "fanout", Durable: true}, "")
			b.apply(ctx, "", object.KindUser, "", "anchor-one", object.UserSpec{NoPassword: true}, "")
			serving{namespace: b.namespace, subscriptions: true}.start()
			// A link has a queue of its own only if it reads topics.
			spec := strings.NewReplacer("source: {queue: from-NAME}", "topics: [{filter: t}]", "NAME", "one", "EDIT", "1").Replace(editable[kind])
			o := manifest(b, kind, "{brokerRef: {name: broker}, "+spec[1:])
			Expect(api.Create(ctx, o)).To(Succeed())
			Eventually(reasonOf(ctx, o), waitTimeout).Should(Equal(condition.Synced))
			stores[kind].fill(ctx, b)
			Expect(api.Delete(ctx, o)).To(Succeed())
			want := map[bool]string{false: condition.DeletionBlocked, true: "gone"}[kind == "Device"]
			Eventually(reasonOf(ctx, o), waitTimeout).Should(Equal(want))
			stores[kind].check(ctx, b)
		})
	}

	It("keeps a virtual host with a retained Device", func(ctx SpecContext) {
		b := newBroker(ctx)
		serving{namespace: b.namespace}.start()
		host := &v1.VirtualHost{ObjectMeta: in(b.namespace, "plant"), Spec: v1.VirtualHostSpec{BrokerRef: toBroker}}
		pump := &v1.Device{ObjectMeta: in(b.namespace, "pump"), Spec: v1.DeviceSpec{BrokerRef: toBroker, VHost: "plant", DeletionPolicy: v1.DeletionRetain}}
		createAndExpect(ctx, condition.Synced, host, pump)
		removeAndExpectGone(ctx, pump)
		remove(ctx, host)
		expectReason(ctx, condition.DeletionBlocked, host)
		Expect(sentence(ctx, host)).To(ContainSubstring("1 device"))
	})

	It("keeps the virtual hosts of a broker whose version counts only messages", func(ctx SpecContext) {
		b := newBroker(ctx)
		b.reportsReady(ctx)
		b.serves = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/digest" || r.URL.Query().Has("kind") {
				b.node.ServeHTTP(w, r)
				return
			}
			defer GinkgoRecover()
			var digests admin.Digests
			Expect(json.Unmarshal([]byte(b.request(r.Context(), r.Method, r.URL.String(), "")), &digests)).To(Succeed())
			delete(digests.Kinds, object.KindDevice)
			w.Header().Set("Content-Type", "application/json")
			Expect(json.NewEncoder(w).Encode(digests)).To(Succeed())
		})
		for kind, name := range map[object.Kind]string{object.KindVirtualHost: "left", object.KindUser: "former"} {
			o := object.Object{Key: object.Key{Kind: kind, Name: name}, Spec: []byte("{}")}
			o.Ref = b.namespace + "/" + name + " in " + b.namespace + "/broker, deletionPolicy DeleteIfEmpty"
			if kind == object.KindUser {
				o.Ref, o.Spec = strings.TrimSuffix(o.Ref, "IfEmpty"), []byte(`{"noPassword":true}`)
			}
			Expect(b.node.Apply(ctx, topology.DefaultOwner, object.Change{Object: o})).To(ConsistOf(HaveField("Outcome", object.Created)))
		}
		serving{namespace: b.namespace, releaseAfter: time.Millisecond}.start()
		host := &v1.VirtualHost{ObjectMeta: in(b.namespace, "plant"), Spec: v1.VirtualHostSpec{BrokerRef: toBroker}}
		createAndExpect(ctx, condition.Synced, host)
		remove(ctx, host)
		expectReason(ctx, condition.DeletionBlocked, host)
		patch(ctx, host, `{"spec":{"deletionPolicy":"Delete"}}`)
		expectGone(ctx, host)
		Eventually(b.having(object.KindUser), waitTimeout).ShouldNot(ContainElement("former"), "the other leftover")
		Expect(b.objects(object.KindVirtualHost)).To(ConsistOf("/", "left"))
	})
})
