package topology_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/testkit/apicalls"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

const waitTimeout = 20 * time.Second

// one of each kind in a namespace, as a user would write them.
func samples(namespace string) []v1.Topology {
	ref := v1.BrokerReference{Name: "broker"}
	place := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: namespace, Name: name} }
	limit, alternate := int64(1000), "amq.fanout"
	raw := func(name, value string) map[string]apiextensionsv1.JSON {
		return map[string]apiextensionsv1.JSON{name: {Raw: []byte(value)}}
	}
	return []v1.Topology{
		&v1.VirtualHost{ObjectMeta: place("tenant"), Spec: v1.VirtualHostSpec{BrokerRef: ref}},
		&v1.User{ObjectMeta: place("app"), Spec: v1.UserSpec{BrokerRef: ref}},
		&v1.Permission{ObjectMeta: place("app"), Spec: v1.PermissionSpec{BrokerRef: ref, VHost: "tenant", UserRef: &v1.LocalReference{Name: "app"}, Read: ".*", Write: ".*", Configure: "^$"}},
		&v1.TopicPolicy{ObjectMeta: place("plant"), Spec: v1.TopicPolicySpec{BrokerRef: ref, VHost: "tenant", Filter: "plant/#", MaxPayloadBytes: &limit,
			Rewrite:       &v1.TopicRewrite{To: "factory/{#}", Publish: true},
			AutoSubscribe: []v1.AutoSubscription{{Filter: "$share/g/jobs/%u", QoS: 1, RetainHandling: 2}}}},
		&v1.Policy{ObjectMeta: place("dead"), Spec: v1.PolicySpec{BrokerRef: ref, VHost: "tenant", Pattern: "^orders", Definition: raw("dead-letter-exchange", `"dead"`)}},
		&v1.OperatorPolicy{ObjectMeta: place("cap"), Spec: v1.OperatorPolicySpec{BrokerRef: ref, VHost: "tenant", Pattern: ".*", Definition: raw("max-length", "10")}},
		&v1.Exchange{ObjectMeta: place("events"), Spec: v1.ExchangeSpec{BrokerRef: ref, VHost: "tenant", Type: "topic", AlternateExchange: &alternate}},
		&v1.Queue{ObjectMeta: place("orders"), Spec: v1.QueueSpec{BrokerRef: ref, VHost: "tenant", QueueSettings: v1.QueueSettings{MaxLength: &limit}}},
		&v1.Binding{ObjectMeta: place("orders"), Spec: v1.BindingSpec{BrokerRef: ref, VHost: "tenant", Source: "events", Destination: "orders", RoutingKey: "order.#"}},
	}
}

func create(ctx context.Context, objects ...v1.Topology) {
	GinkgoHelper()
	for _, o := range objects {
		Expect(api.Create(ctx, o)).To(Succeed())
	}
}

// reason is the Ready condition of an object as it is now: its reason, and a mark if it is about another generation.
func reason(ctx context.Context, o v1.Topology) func(g Gomega) string {
	return func(g Gomega) string {
		fresh := o.DeepCopyObject().(v1.Topology)
		g.Expect(api.Get(ctx, client.ObjectKeyFromObject(o), fresh)).To(Succeed())
		c := meta.FindStatusCondition(fresh.Common().Conditions, condition.Ready)
		if c == nil {
			return "none"
		}
		if c.ObservedGeneration != fresh.GetGeneration() {
			return c.Reason + " of an older generation"
		}
		return c.Reason
	}
}

// createAndExpect creates resources, and waits until each has a reason.
func createAndExpect(ctx context.Context, want string, objects ...v1.Topology) {
	GinkgoHelper()
	create(ctx, objects...)
	expectReason(ctx, want, objects...)
}

// patchAndExpect patches a resource, and waits until it has a reason.
func patchAndExpect(ctx context.Context, want string, o v1.Topology, text string) {
	GinkgoHelper()
	patch(ctx, o, text)
	expectReason(ctx, want, o)
}

func expectReason(ctx context.Context, want string, objects ...v1.Topology) {
	GinkgoHelper()
	for _, o := range objects {
		Eventually(reason(ctx, o), waitTimeout).Should(Equal(want), "%T %s", o, o.GetName())
	}
}

func gone(ctx context.Context, o v1.Topology) func() bool {
	return func() bool {
		return apierrors.IsNotFound(api.Get(ctx, client.ObjectKeyFromObject(o), o.DeepCopyObject().(client.Object)))
	}
}

var _ = Describe("A topology object in a broker", func() {
	It("is there when the objects are, whatever their order", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		objects := samples(b.namespace)
		seed.Shared().Shuffle(len(objects), func(i, j int) { objects[i], objects[j] = objects[j], objects[i] })
		createAndExpect(ctx, condition.Synced, objects...)
		Expect(b.objects(object.KindQueue)).To(ConsistOf("orders"))
		Expect(b.objects(object.KindBinding)).To(HaveLen(1))

		secret := &corev1.Secret{}
		Expect(api.Get(ctx, client.ObjectKey{Namespace: b.namespace, Name: v1.DefaultSecretName("app")}, secret)).To(Succeed())
		Expect(string(secret.Data["amqp_url"])).To(HavePrefix("amqp://app:"))
	})

	It("has the limits and the events that the objects say", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		ref, rate, none := v1.BrokerReference{Name: "broker"}, int64(100), int64(-1)
		place := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: b.namespace, Name: name} }
		create(ctx,
			&v1.VirtualHost{ObjectMeta: place("told"), Spec: v1.VirtualHostSpec{BrokerRef: ref, Events: []string{"disconnected", "connected"}}},
			&v1.User{ObjectMeta: place("held"), Spec: v1.UserSpec{BrokerRef: ref, Limits: &v1.UserLimits{MaxConnections: 5, Rates: v1.Rates{
				Client: &v1.Rate{MessagesPerSecond: &rate, ConnectsPerSecond: &none}, User: &v1.Rate{BytesPerSecond: &rate}, OnExcess: "drop",
			}}}},
			&v1.TopicPolicy{ObjectMeta: place("fast"), Spec: v1.TopicPolicySpec{BrokerRef: ref, VHost: "told", Filter: "a", MaxMessagesPerSecond: &rate, OnExcess: "disconnect"}},
		)
		for key, want := range map[object.Key]string{
			{Kind: object.KindVirtualHost, Name: "told"}:                      `{"events":["connected","disconnected"]}`,
			{Kind: object.KindUser, Name: "held"}:                             `"limits":{"maxConnections":5,"client":{"messagesPerSecond":100,"connectsPerSecond":-1},"user":{"bytesPerSecond":100},"onExcess":"drop"}`,
			{Kind: object.KindTopicPolicy, VirtualHost: "told", Name: "fast"}: `{"filter":"a","maxMessagesPerSecond":100,"onExcess":"disconnect"}`,
		} {
			Eventually(func() string {
				all := b.node.Objects(key.Kind)
				for _, o := range all {
					if o.Key == key {
						return string(o.Spec)
					}
				}
				return "none"
			}, waitTimeout).Should(ContainSubstring(want))
		}
	})

	It("is deleted in any order, and nothing hangs", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		random := seed.Shared()
		for range 3 {
			objects := samples(b.namespace)
			createAndExpect(ctx, condition.Synced, objects...)
			random.Shuffle(len(objects), func(i, j int) { objects[i], objects[j] = objects[j], objects[i] })
			for _, o := range objects {
				Expect(api.Delete(ctx, o)).To(Succeed())
			}
			for _, o := range objects {
				Eventually(gone(ctx, o), waitTimeout).Should(BeTrue(), "%T %s", o, o.GetName())
			}
			Expect(b.objects(object.KindQueue)).To(BeEmpty())
			Expect(b.objects(object.KindVirtualHost)).To(ConsistOf("/"))
		}
	})

	It("is put right within seconds when it is changed in the broker", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		objects := samples(b.namespace)
		createAndExpect(ctx, condition.Synced, objects...)
		drop := object.Change{Object: object.Object{Key: object.Key{Kind: object.KindQueue, VirtualHost: "tenant", Name: "orders"}}, Delete: object.DeleteAlways}
		results, err := b.node.Apply(ctx, "*", drop)
		Expect(err).NotTo(HaveOccurred())
		Expect(results[0].Outcome).To(Equal(object.Deleted))
		Expect(b.objects(object.KindBinding)).To(BeEmpty())
		Eventually(func() []string { return b.objects(object.KindBinding) }, 5*time.Second).Should(HaveLen(1))
		Expect(b.objects(object.KindQueue)).To(ConsistOf("orders"))
	})

	It("reports errors, and serves the rest", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		ref := v1.BrokerReference{Name: "broker"}
		place := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: b.namespace, Name: name} }
		older := &v1.Queue{ObjectMeta: place("older"), Spec: v1.QueueSpec{BrokerRef: ref, Name: "shared"}}
		createAndExpect(ctx, condition.Synced, older)
		younger := &v1.Queue{ObjectMeta: place("younger"), Spec: v1.QueueSpec{BrokerRef: ref, Name: "shared"}}
		lost := &v1.Binding{ObjectMeta: place("lost"), Spec: v1.BindingSpec{BrokerRef: ref, Source: "amq.topic", Destination: "nowhere"}}
		alone := &v1.Queue{ObjectMeta: place("alone"), Spec: v1.QueueSpec{BrokerRef: v1.BrokerReference{Name: "other"}}}
		secretless := &v1.User{ObjectMeta: place("secretless"), Spec: v1.UserSpec{BrokerRef: ref, PasswordSecretRef: &v1.PasswordReference{Name: "missing"}}}
		good := &v1.Queue{ObjectMeta: place("good"), Spec: v1.QueueSpec{BrokerRef: ref}}
		create(ctx, younger, lost, alone, secretless, good)
		expectReason(ctx, condition.Synced, good, older)
		expectReason(ctx, condition.ResourceConflict, younger)
		expectReason(ctx, condition.Missing, lost)
		expectReason(ctx, condition.BrokerNotFound, alone)
		expectReason(ctx, condition.SecretNotFound, secretless)

		create(ctx, &v1.Queue{ObjectMeta: place("nowhere"), Spec: v1.QueueSpec{BrokerRef: ref}})
		expectReason(ctx, condition.Synced, lost)
		Expect(api.Delete(ctx, older)).To(Succeed())
		expectReason(ctx, condition.Synced, younger)
	})

	It("keeps a queue that holds messages until it is empty", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		q := &v1.Queue{ObjectMeta: metav1.ObjectMeta{Namespace: b.namespace, Name: "full"}, Spec: v1.QueueSpec{BrokerRef: v1.BrokerReference{Name: "broker"}}}
		createAndExpect(ctx, condition.Synced, q)
		put(ctx, b, "/", "full")
		Expect(api.Delete(ctx, q)).To(Succeed())
		expectReason(ctx, condition.DeletionBlocked, q)
		Expect(b.node.Purge("/", "full")).To(Equal(1))
		Eventually(gone(ctx, q), waitTimeout).Should(BeTrue())
	})

	It("keeps a virtual host in which clients have messages until there are none, or until its policy allows it", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		host := func(name string, policy v1.DeletionPolicy) *v1.VirtualHost {
			o := &v1.VirtualHost{ObjectMeta: in(b.namespace, name), Spec: v1.VirtualHostSpec{BrokerRef: toBroker, DeletionPolicy: policy}}
			createAndExpect(ctx, condition.Synced, o)
			q, err := object.New(object.KindQueue, name, "invoices", object.QueueSpec{Durable: true})
			Expect(err).NotTo(HaveOccurred())
			_, err = b.node.Apply(ctx, "*", object.Change{Object: q}) // as a client declares it
			Expect(err).NotTo(HaveOccurred())
			put(ctx, b, name, "invoices")
			return o
		}
		shop, scratch := host("shop", ""), host("scratch", v1.DeletionDelete)
		Expect(sentence(ctx, shop)).To(BeEmpty())
		Expect(sentence(ctx, scratch)).To(HavePrefix("deleting this object deletes the virtual host with its queues and messages"))
		remove(ctx, shop, scratch)
		expectGone(ctx, scratch)
		expectReason(ctx, condition.DeletionBlocked, shop)
		Expect(b.node.Purge("shop", "invoices")).To(Equal(1))
		expectGone(ctx, shop)
		Expect(b.objects(object.KindVirtualHost)).To(ConsistOf("/"))
	})

	It("does not hold up a namespace that is deleted, and keeps its messages", Label("long"), func(ctx SpecContext) {
		for _, namespaced := range []bool{false, true} {
			b := newBroker(ctx)
			o := serving{releaseAfter: 2 * time.Second}
			if namespaced {
				o.namespace = b.namespace
			}
			running := o.start()
			q := &v1.Queue{ObjectMeta: in(b.namespace, "full"), Spec: v1.QueueSpec{BrokerRef: toBroker}}
			createAndExpect(ctx, condition.Synced, q)
			put(ctx, b, "/", "full")
			remove(ctx, q)
			expectReason(ctx, condition.DeletionBlocked, q)
			Consistently(gone(ctx, q), 4*time.Second).Should(BeFalse(), "a namespace that stays waits for its owner")
			Expect(api.Delete(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: b.namespace}})).To(Succeed())
			expectGone(ctx, q)
			Expect(b.objects(object.KindQueue)).To(ConsistOf("full"))
			running.stop()
		}
	})

	It("says so when its broker is in a namespace that the operator does not serve", func(ctx SpecContext) {
		b := newBroker(ctx)
		guest := newNamespace(ctx, "guest")
		serving{namespace: guest}.start()
		q := &v1.Queue{ObjectMeta: in(guest, "q"), Spec: v1.QueueSpec{BrokerRef: v1.BrokerReference{Name: "broker", Namespace: b.namespace}}}
		createAndExpect(ctx, condition.BrokerNotFound, q)
		Expect(sentence(ctx, q)).To(Equal(fmt.Sprintf("this operator serves namespace %s alone and sees no broker in %q: add that to its --namespaces", guest, b.namespace)))
		Expect(api.Get(ctx, client.ObjectKeyFromObject(q), q)).To(Succeed())
		Expect(meta.IsStatusConditionTrue(q.Status.Conditions, condition.Stalled)).To(BeTrue())
		removeAndExpectGone(ctx, q)
	})

	It("is left as it is while its broker is paused", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		before, late := &v1.Queue{ObjectMeta: in(b.namespace, "before"), Spec: v1.QueueSpec{BrokerRef: toBroker}}, &v1.Queue{ObjectMeta: in(b.namespace, "late"), Spec: v1.QueueSpec{BrokerRef: toBroker}}
		createAndExpect(ctx, condition.Synced, before)
		mb := &v1.MessageBroker{ObjectMeta: in(b.namespace, b.name)}
		change(ctx, mb, func(mb *v1.MessageBroker) {
			mb.Annotations = map[string]string{v1.AnnotationPaused: "true"}
		})
		createAndExpect(ctx, condition.Paused, late)
		remove(ctx, before)
		expectReason(ctx, condition.Paused, before)
		Expect(b.objects(object.KindQueue)).To(ConsistOf("before"))
		calls := b.called("/v1/apply")
		Consistently(func() int { return b.called("/v1/apply") }, 3*time.Second).Should(Equal(calls))
		change(ctx, mb, func(mb *v1.MessageBroker) { mb.Annotations = nil })
		expectReason(ctx, condition.Synced, late)
		expectGone(ctx, before)
		Expect(b.objects(object.KindQueue)).To(ConsistOf("late"))
	})

	It("has no User that takes over the account of the operator", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		guest := newNamespace(ctx, "guest")
		b.connection(ctx, guest, "there")
		there := v1.BrokerReference{ConnectionSecret: &v1.LocalReference{Name: "there"}}
		admins := v1.UserSpec{BrokerRef: toBroker, Tags: []string{"administrator"}, RotationOverlap: &metav1.Duration{}, Management: v1.Management{Adopt: true}}
		byName, byObject, elsewhere, same := admins, admins, admins, admins
		byName.Name, elsewhere.Name, elsewhere.BrokerRef, same.BrokerRef, same.Name = "admin", "admin", there, there, "admin"
		same.PasswordSecretRef = &v1.PasswordReference{Name: "there", Key: "password"}
		refused := []v1.Topology{
			&v1.User{ObjectMeta: in(b.namespace, "root"), Spec: byName},
			&v1.User{ObjectMeta: in(b.namespace, "admin"), Spec: byObject},
			&v1.User{ObjectMeta: in(guest, "root"), Spec: elsewhere},
		}
		createAndExpect(ctx, condition.ResourceConflict, refused...)
		Expect(sentence(ctx, refused[0])).To(Equal(`user "admin" is the operator's own account in this broker: choose another name`))
		removeAndExpectGone(ctx, refused...)
		managed := &v1.User{ObjectMeta: in(guest, "managed"), Spec: same}
		q := &v1.Queue{ObjectMeta: in(b.namespace, "q"), Spec: v1.QueueSpec{BrokerRef: toBroker}}
		createAndExpect(ctx, condition.Synced, managed, q)
	})

	It("tells Users the authority of the broker's certificate as long as it has one that clients do not know", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		authority := func(text string) {
			change(ctx, &corev1.Secret{ObjectMeta: in(b.namespace, resource.AdminSecret(b.name))}, func(s *corev1.Secret) {
				s.Labels["app.kubernetes.io/instance"] = b.name
				if s.Data["ca.crt"] = []byte(text); text == "" {
					delete(s.Data, "ca.crt")
				}
			})
		}
		authority("of the operator")
		u := &v1.User{ObjectMeta: in(b.namespace, "app"), Spec: v1.UserSpec{BrokerRef: toBroker}}
		createAndExpect(ctx, condition.Synced, u)
		binding := func() map[string][]byte {
			s := &corev1.Secret{}
			Expect(api.Get(ctx, client.ObjectKey{Namespace: b.namespace, Name: "app-user-credentials"}, s)).To(Succeed())
			return s.Data
		}
		Expect(binding()).To(HaveKeyWithValue("ca.crt", []byte("of the operator")))
		authority("")
		Eventually(binding, waitTimeout).ShouldNot(HaveKey("ca.crt"))
		authority("of another issuer")
		Eventually(binding, waitTimeout).Should(HaveKeyWithValue("ca.crt", []byte("of another issuer")))

		By("a User that is not Ready, whose clients go on using the binding")
		change(ctx, u, func(u *v1.User) { u.Spec.PasswordSecretRef = &v1.PasswordReference{Name: "missing"} })
		expectReason(ctx, condition.SecretNotFound, u)
		password := binding()["password"]
		authority("of the next rotation")
		Eventually(binding, waitTimeout).Should(And(HaveKeyWithValue("ca.crt", []byte("of the next rotation")), HaveKeyWithValue("password", password)))
	})

	It("waits for a broker that does not answer, and is released when the broker goes", Label("long"), func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		objects := samples(b.namespace)
		createAndExpect(ctx, condition.Synced, objects...)
		b.stop()
		expectReason(ctx, condition.BrokerUnavailable, objects...)
		b.start()
		expectReason(ctx, condition.Synced, objects...)
		b.stop()
		for _, o := range objects {
			Expect(api.Delete(ctx, o)).To(Succeed())
		}
		Consistently(gone(ctx, objects[0]), time.Second).Should(BeFalse())
		mb := &v1.MessageBroker{}
		mb.Namespace, mb.Name = b.namespace, b.name
		Expect(api.Delete(ctx, mb)).To(Succeed())
		for _, o := range objects {
			Eventually(gone(ctx, o), waitTimeout).Should(BeTrue(), "%T", o)
		}
	})

	It("gives everything again to a broker that lost its data", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		objects := samples(b.namespace)
		createAndExpect(ctx, condition.Synced, objects...)
		b.stop()
		b.disk = newDisk()
		b.start()
		Eventually(func() []string { return b.objects(object.KindBinding) }, waitTimeout).Should(HaveLen(1))
		expectReason(ctx, condition.Synced, objects...)
	})

	It("makes 2,000 queues Ready in batches, and a restart writes nothing", Label("long"), func(ctx SpecContext) {
		b := newBroker(ctx)
		var writes atomic.Int64
		count := func(c client.WithWatch) client.Client { return counting(c, b.namespace, &writes) }
		o := startOperator(count)
		const many = 2000
		start := time.Now()
		for i := range many {
			create(ctx, &v1.Queue{ObjectMeta: metav1.ObjectMeta{Namespace: b.namespace, Name: fmt.Sprintf("q%04d", i)}, Spec: v1.QueueSpec{BrokerRef: v1.BrokerReference{Name: "broker"}}})
		}
		created := time.Since(start)
		Eventually(func(g Gomega) int { return readyQueues(ctx, g, b.namespace) }, 2*time.Minute, 200*time.Millisecond).Should(Equal(many))
		AddReportEntry("2,000 queues", fmt.Sprintf("created in %v, Ready in %v, %d writes by the operator", created, time.Since(start), writes.Load()))
		Expect(writes.Load()).To(BeNumerically("<", 3*many), "a finalizer and a status each, and few a second time")
		o.stop()

		writes.Store(0)
		again := startOperator(count)
		sentinel := &v1.Queue{ObjectMeta: metav1.ObjectMeta{Namespace: b.namespace, Name: "sentinel"}, Spec: v1.QueueSpec{BrokerRef: v1.BrokerReference{Name: "broker"}}}
		createAndExpect(ctx, condition.Synced, sentinel)
		again.stop()
		Expect(writes.Load()).To(BeNumerically("<=", 2), "one finalizer and one status, those of the sentinel")
	}, SpecTimeout(5*time.Minute))
})

func readyQueues(ctx context.Context, g Gomega, namespace string) (n int) {
	list := &v1.QueueList{}
	g.Expect(api.List(ctx, list, client.InNamespace(namespace))).To(Succeed())
	for i := range list.Items {
		if condition.IsReady(list.Items[i].Status.Conditions) {
			n++
		}
	}
	return n
}

// put publishes one durable message to a queue.
func put(ctx context.Context, b *broker, vhost, queue string) {
	GinkgoHelper()
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	Expect(b.node.Put(ctx, vhost, queue)).To(Succeed())
}

// counting is a client that counts its writes in a namespace: there are objects of other tests in others.
func counting(c client.WithWatch, namespace string, writes *atomic.Int64) client.Client {
	return apicalls.Before(c, func(verb string, o any) error {
		if o, ok := o.(client.Object); ok && apicalls.IsWrite(verb) && o.GetNamespace() == namespace {
			writes.Add(1)
		}
		return nil
	})
}
