package topology_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/topology"
)

// The brokers of these tests store links and run none, so no URL is called.
var _ = Describe("A Link", func() {
	newLink := func(b *broker, namespace, name string) *v1.Link {
		return &v1.Link{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, Spec: v1.LinkSpec{
			BrokerRef: v1.BrokerReference{Name: b.name, Namespace: b.namespace}, User: "admin",
			Source: v1.LinkEnd{Queue: "from"}, Target: v1.LinkEnd{Queue: "to"},
		}}
	}
	merge := func(ctx context.Context, o client.Object, patch string) {
		GinkgoHelper()
		Expect(api.Patch(ctx, o, client.RawPatch(types.MergePatchType, []byte(patch)))).To(Succeed())
	}
	status := func(ctx context.Context, l *v1.Link) func(Gomega) string {
		return func(g Gomega) string {
			fresh := &v1.Link{}
			g.Expect(api.Get(ctx, client.ObjectKeyFromObject(l), fresh)).To(Succeed())
			text, err := json.Marshal(fresh.Status)
			g.Expect(err).NotTo(HaveOccurred())
			return string(text)
		}
	}

	It("takes its login from a shared Secret, follows that Secret, and shows none of it", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		stored := func() (specs string) {
			for _, o := range b.node.Objects(object.KindLink) {
				specs += string(o.Spec)
			}
			return specs
		}
		l := newLink(b, b.namespace, "away")
		l.Spec.DriftPolicy, l.Spec.Target.URLSecretRef = v1.DriftReport, &v1.SecretKeyReference{Name: "far", Key: "uri"}
		secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: b.namespace, Name: "far"}, StringData: map[string]string{"uri": "amqp://u:s3cr3t-1@one.example,amqp://u:s3cr3t-1@two.example\n"}}
		Expect(api.Create(ctx, secret)).To(Succeed())
		createAndExpect(ctx, condition.SecretNotShared, l)
		merge(ctx, secret, `{"metadata":{"labels":{"messaging.turnstone.dev/shared":"true"}}}`)
		expectReason(ctx, condition.Synced, l)
		Expect(stored()).To(ContainSubstring(`"urls":["amqp://one.example","amqp://two.example"],"username":"u","password":"s3cr3t-1"`))
		merge(ctx, secret, `{"stringData":{"uri":"amqp://u:s3cr3t-2@one.example,amqp://u:s3cr3t-2@two.example"}}`)
		Eventually(stored, waitTimeout).Should(ContainSubstring("s3cr3t-2"))
		merge(ctx, secret, `{"stringData":{"uri":"amqp://u:s3cr3t-2@s3cr3t.example"}}`)
		Eventually(stored, waitTimeout).Should(ContainSubstring("s3cr3t.example"))
		Eventually(status(ctx, l), waitTimeout).Should(ContainSubstring(`"state":"starting"`))

		changed := b.node.Objects(object.KindLink)[0]
		changed.Spec = []byte(`{"user":"admin","source":{"queue":"from"},"target":{"urls":["amqp://s3cr3t.example:1"],"username":"s3cr3t","queue":"to"}}`)
		Expect(b.node.Apply(ctx, topology.DefaultOwner, object.Change{Object: changed})).To(HaveExactElements(HaveField("Outcome", object.Updated)))
		expectReason(ctx, condition.Drifted, l)
		Expect(status(ctx, l)(Default)).NotTo(ContainSubstring("s3cr3t"))
		merge(ctx, l, `{"metadata":{"annotations":{"messaging.turnstone.dev/plan":"true"}},"spec":{"paused":true}}`)
		expectReason(ctx, condition.Planned, l)
		Expect(status(ctx, l)(Default)).To(And(ContainSubstring("target.urls"), Not(ContainSubstring("s3cr3t"))))
		merge(ctx, l, `{"metadata":{"annotations":null}}`)

		Expect(api.Delete(ctx, secret)).To(Succeed())
		Expect(api.Delete(ctx, l)).To(Succeed())
		Eventually(stored, waitTimeout).Should(BeEmpty())
	})

	It("is the model for a Rule, whose webhook follows a Secret, and whose statement the broker checks", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		stored := func() (specs string) {
			for _, o := range b.node.Objects(object.KindRule) {
				specs += string(o.Spec)
			}
			return specs
		}
		named := metav1.ObjectMeta{Namespace: b.namespace, Name: "hook"}
		secret := &corev1.Secret{ObjectMeta: named, StringData: map[string]string{"token": "s3cr3t-1"}}
		secret.Labels = map[string]string{"messaging.turnstone.dev/shared": "true"}
		Expect(api.Create(ctx, secret)).To(Succeed())
		webhook := &v1.RuleWebhook{URL: "https://far.example/${secret.token}"}
		webhook.SecretRefs = map[string]v1.SecretKeyReference{"token": {Name: "hook", Key: "token"}}
		r := &v1.Rule{ObjectMeta: named, Spec: v1.RuleSpec{
			BrokerRef: v1.BrokerReference{Name: b.name}, User: "admin", SQL: `SELECT jq('.', payload) FROM "t"`, Actions: []v1.RuleAction{{Webhook: webhook}},
		}}
		createAndExpect(ctx, condition.Invalid, r)
		merge(ctx, r, `{"spec":{"sql":"SELECT * FROM \"t\""}}`)
		expectReason(ctx, condition.Synced, r)
		Expect(stored()).To(ContainSubstring(`"secrets":{"token":"s3cr3t-1"}`))
		merge(ctx, secret, `{"stringData":{"token":"s3cr3t-2"}}`)
		Eventually(stored, waitTimeout).Should(ContainSubstring("s3cr3t-2"))
		merge(ctx, r, `{"spec":{"actions":[{"webhook":{"url":"https://far.example/first","headers":{"X-Key":"first"}}}]}}`)
		Eventually(stored, waitTimeout).Should(ContainSubstring(`"X-Key":"first"`))
		merge(ctx, r, `{"spec":{"actions":[{"webhook":{"url":"https://far.example/second","headers":{"X-Key":"second"}}}]}}`) // the digest stays
		Eventually(stored, waitTimeout).Should(And(ContainSubstring(`"X-Key":"second"`), ContainSubstring("/second")))
		Expect(api.Delete(ctx, r)).To(Succeed())
		Eventually(stored, waitTimeout).Should(BeEmpty())
	})

	It("keeps its waiting messages through a change and a deletion, unless its policy is Delete", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		l := newLink(b, b.namespace, "gathers")
		l.Spec.Source = v1.LinkEnd{Exchange: "amq.fanout"}
		createAndExpect(ctx, condition.Synced, l)
		buffer, err := object.New(object.KindQueue, "/", "link:gathers", object.QueueSpec{Durable: true})
		Expect(err).NotTo(HaveOccurred())
		Expect(b.node.Apply(ctx, object.LinkOwner, object.Change{Object: buffer})).To(HaveExactElements(HaveField("Outcome", object.Created)))
		Expect(b.node.Put(ctx, "/", buffer.Name)).To(Succeed())

		merge(ctx, l, `{"spec":{"source":{"exchange":null,"queue":"from"}}}`)
		Eventually(status(ctx, l), waitTimeout).Should(ContainSubstring("deletionPolicy: Delete allows that"))
		Expect(api.Delete(ctx, l)).To(Succeed())
		expectReason(ctx, condition.DeletionBlocked, l)
		merge(ctx, l, `{"spec":{"deletionPolicy":"Delete"}}`)
		Eventually(func() []object.Object { return b.node.Objects(object.KindLink) }, waitTimeout).Should(BeEmpty())
	})

	It("acts in a restricted namespace only as its own User and in its own virtual hosts", func(ctx SpecContext) {
		b := newBroker(ctx)
		ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "tenant-"}}
		Expect(api.Create(ctx, ns)).To(Succeed())
		merge(ctx, &v1.MessageBroker{ObjectMeta: metav1.ObjectMeta{Namespace: b.namespace, Name: b.name}},
			`{"spec":{"allowedNamespaces":{"restricted":[{"names":["`+ns.Name+`"],"virtualHosts":["/"]}]}}}`)
		startOperator(nil)
		as := func(name, user string) *v1.Link {
			l := newLink(b, ns.Name, name)
			l.Spec.User, l.Spec.UserRef = "", &v1.LocalReference{Name: user}
			return l
		}
		named, borrowed, beyond, own := newLink(b, ns.Name, "named"), as("borrowed", "admin"), as("beyond", "app"), as("own", "app")
		beyond.Spec.Source.VHost = "other"
		user := func(name string) *v1.User {
			return &v1.User{ObjectMeta: metav1.ObjectMeta{Namespace: ns.Name, Name: name}, Spec: v1.UserSpec{BrokerRef: own.Spec.BrokerRef}}
		}
		create(ctx, user("app"), user("admin"), named, borrowed, beyond, own)
		expectReason(ctx, condition.NamespaceNotAllowed, named, beyond)
		expectReason(ctx, condition.Missing, borrowed)
		expectReason(ctx, condition.Synced, own)
		Expect(b.objects(object.KindLink)).To(ConsistOf("own"))

		Expect(api.Delete(ctx, user("app"))).To(Succeed())
		Eventually(gone(ctx, user("app")), waitTimeout).Should(BeTrue())
		Expect(api.Delete(ctx, own)).To(Succeed())
		Eventually(func() []string { return b.objects(object.KindLink) }, waitTimeout).Should(BeEmpty())
	})

	It("of mode once does not come back", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		l := newLink(b, b.namespace, "once")
		l.Spec.Mode = "once"
		createAndExpect(ctx, condition.Synced, l)
		Expect(b.node.Apply(ctx, topology.DefaultOwner, object.Change{Object: b.node.Objects(object.KindLink)[0], Delete: object.DeleteAlways})).To(HaveLen(1))
		merge(ctx, l, `{"metadata":{"annotations":{"messaging.turnstone.dev/plan":"false"}}}`) // causes a reconcile
		Eventually(status(ctx, l), waitTimeout).Should(ContainSubstring(`"state":"completed"`))
		Expect(b.objects(object.KindLink)).To(BeEmpty())
	})

	It("waits for a broker that knows links, and holds up no other object", func(ctx SpecContext) {
		b := newBroker(ctx)
		b.traffic.Lock()
		b.serves = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/digest" {
				b.node.ServeHTTP(w, r)
				return
			}
			answer, digests := httptest.NewRecorder(), admin.Digests{}
			b.node.ServeHTTP(answer, r)
			Expect(json.Unmarshal(answer.Body.Bytes(), &digests)).To(Succeed())
			delete(digests.Kinds, object.KindLink)
			Expect(json.NewEncoder(w).Encode(digests)).To(Succeed())
		})
		b.traffic.Unlock()
		startOperator(nil)
		l := newLink(b, b.namespace, "early")
		q := &v1.Queue{ObjectMeta: l.ObjectMeta, Spec: v1.QueueSpec{BrokerRef: l.Spec.BrokerRef}}
		create(ctx, l, q)
		expectReason(ctx, condition.Synced, q)
		expectReason(ctx, condition.BrokerUnavailable, l)
		Expect(api.Delete(ctx, l)).To(Succeed())
		Eventually(gone(ctx, l), waitTimeout).Should(BeTrue())
	})
})
