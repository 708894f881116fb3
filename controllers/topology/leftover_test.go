package topology_test

import (
	"context"
	"io"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/topology"
)

func patch(ctx context.Context, o client.Object, text string) {
	GinkgoHelper()
	Expect(api.Patch(ctx, o, client.RawPatch(types.MergePatchType, []byte(text)))).To(Succeed())
}

func (b *broker) messageBroker() *v1.MessageBroker {
	return &v1.MessageBroker{ObjectMeta: in(b.namespace, b.name)}
}

// reportsReady writes the status that the controller of MessageBrokers would write.
func (b *broker) reportsReady(ctx context.Context) {
	mb := b.messageBroker()
	before := mb.DeepCopy()
	condition.Set(&mb.Status.Conditions, 1, condition.OK(condition.Available, ""))
	Expect(api.Status().Patch(ctx, mb, client.MergeFrom(before))).To(Succeed())
}

func (b *broker) hibernate(ctx context.Context) {
	patch(ctx, b.messageBroker(), `{"spec":{"replicas":0}}`)
	b.stop()
}

func (b *broker) wake(ctx context.Context) {
	b.start()
	patch(ctx, b.messageBroker(), `{"spec":{"replicas":1}}`)
}

// backup returns a copy of the data of a stopped broker.
func (b *broker) backup() *vfs.Memory { return copyOf(b.disk) }

func copyOf(disk *vfs.Memory) *vfs.Memory {
	out := vfs.NewMemory()
	names, err := disk.List("data")
	Expect(err).NotTo(HaveOccurred())
	Expect(names).NotTo(BeEmpty())
	for _, name := range names {
		name = "data/" + name
		from, err := disk.Open(name)
		Expect(err).NotTo(HaveOccurred())
		size, err := from.Size()
		Expect(err).NotTo(HaveOccurred())
		to, err := out.Create(name)
		Expect(err).NotTo(HaveOccurred())
		Expect(io.Copy(io.NewOffsetWriter(to, 0), io.NewSectionReader(from, 0, size))).To(Equal(size))
	}
	return out
}

func (b *broker) having(kind object.Kind) func() []string {
	return func() []string { return b.objects(kind) }
}

var _ = Describe("A resource that no object declares", func() {
	var b *broker
	var serves serving
	BeforeEach(func(ctx SpecContext) {
		b = newBroker(ctx)
		b.reportsReady(ctx)
		serves = serving{namespace: b.namespace, releaseAfter: time.Hour}
	})
	queue := func(name string, policy v1.DeletionPolicy) *v1.Queue {
		return &v1.Queue{ObjectMeta: in(b.namespace, name), Spec: v1.QueueSpec{BrokerRef: toBroker, DeletionPolicy: policy}}
	}

	It("is deleted when its Binding changes, after the new one is made", func(ctx SpecContext) {
		operator := serves.start()
		q := queue("q", "")
		f := &v1.Binding{ObjectMeta: in(b.namespace, "f"), Spec: v1.BindingSpec{
			BrokerRef: toBroker, Source: "amq.direct", Destination: "q", RoutingKey: "k", Filter: &v1.BindingFilter{SQL: "color = 'red'"},
		}}
		create(ctx, q, f)
		expectReason(ctx, condition.Synced, f)
		patchAndExpect(ctx, condition.Synced, f, `{"spec":{"filter":{"sql":"color = 'blue'"}}}`)
		Expect(b.objects(object.KindBinding)).To(ConsistOf(ContainSubstring("blue")))

		operator.stop()
		patch(ctx, f, `{"spec":{"routingKey":"other","source":"amq.topic"}}`)
		serves.start()
		expectReason(ctx, condition.Synced, f)
		Expect(b.objects(object.KindBinding)).To(ConsistOf(HavePrefix("amq.topic|queue|q|other|")))

		patchAndExpect(ctx, condition.Invalid, f, `{"spec":{"filter":{"sql":"color = = ="}}}`)
		Expect(b.objects(object.KindBinding)).To(ConsistOf(ContainSubstring("blue")))
		removeAndExpectGone(ctx, f)
		Expect(b.objects(object.KindBinding)).To(BeEmpty())
	})

	It("follows the policy of an object that was deleted during a hibernation", func(ctx SpecContext) {
		serves.start()
		user := &v1.User{ObjectMeta: in(b.namespace, "former"), Spec: v1.UserSpec{BrokerRef: toBroker}}
		all := []v1.Topology{user, queue("empty", ""), queue("full", ""), queue("discarded", v1.DeletionDelete), queue("retained", v1.DeletionRetain)}
		late := queue("late", "")
		createAndExpect(ctx, condition.Synced, append(all, late)...)
		put(ctx, b, "/", "full")
		put(ctx, b, "/", "discarded")
		b.hibernate(ctx)
		patch(ctx, late, `{"spec":{"deletionPolicy":"Retain"}}`)
		remove(ctx, append(all, late)...)
		expectGone(ctx, all...)
		expectReason(ctx, condition.DeletionBlocked, late)

		b.wake(ctx)
		expectGone(ctx, late)
		Eventually(b.having(object.KindQueue), waitTimeout).Should(ConsistOf("full", "retained", "late"))
		Expect(b.objects(object.KindUser)).NotTo(ContainElement("former"))
		Expect(b.node.Purge("/", "full")).To(Equal(1))
		Eventually(b.having(object.KindQueue), waitTimeout).Should(ConsistOf("retained", "late"))
	})

	It("is deleted at once when an old broker wakes under a new operator", func(ctx SpecContext) {
		operator := serves.start()
		policy, stays := newPolicy(b.namespace, "p", "p", "1"), queue("stays", "")
		createAndExpect(ctx, condition.Synced, policy, stays)
		b.hibernate(ctx)
		removeAndExpectGone(ctx, policy)
		operator.stop()
		serves.wrap = func(c client.WithWatch) client.Client {
			return interceptor.NewClient(c, interceptor.Funcs{Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
				err := c.Get(ctx, key, o)
				o.SetCreationTimestamp(metav1.NewTime(o.GetCreationTimestamp().Add(-serves.releaseAfter)))
				return err
			}})
		}
		serves.start()
		b.wake(ctx)
		Eventually(b.having(object.KindPolicy), waitTimeout).Should(BeEmpty())
	})

	It("keeps its virtual host as long as it has messages", func(ctx SpecContext) {
		serves.start()
		vhost := &v1.VirtualHost{ObjectMeta: in(b.namespace, "shop"), Spec: v1.VirtualHostSpec{BrokerRef: toBroker, DeletionPolicy: v1.DeletionDelete}}
		full := queue("full", "")
		full.Spec.VHost = "shop"
		createAndExpect(ctx, condition.Synced, vhost, full)
		put(ctx, b, "shop", "full")
		b.hibernate(ctx)
		removeAndExpectGone(ctx, full, vhost)
		b.wake(ctx)
		Eventually(eventsOf(ctx, b.namespace, "LeftoverKept"), waitTimeout).ShouldNot(BeEmpty())
		Expect(b.node.Purge("shop", "full")).To(Equal(1))
		Eventually(b.having(object.KindVirtualHost), waitTimeout).Should(ConsistOf("/"))
	})

	It("cannot log in while another User with its name waits", func(ctx SpecContext) {
		serves.start()
		former := &v1.User{ObjectMeta: in(b.namespace, "former"), Spec: v1.UserSpec{BrokerRef: toBroker}}
		createAndExpect(ctx, condition.Synced, former)
		b.hibernate(ctx)
		removeAndExpectGone(ctx, former)
		next := &v1.User{ObjectMeta: in(b.namespace, "next"), Spec: v1.UserSpec{BrokerRef: toBroker, Name: "former", PasswordSecretRef: &v1.PasswordReference{Name: "missing"}}}
		createAndExpect(ctx, condition.SecretNotFound, next)
		b.wake(ctx)
		Eventually(func() string { return b.has(object.KindUser, "former") }, waitTimeout).Should(ContainSubstring(`"disabled":true`))
	})

	It("cannot log in after a restore, and is deleted later unless it has data", func(ctx SpecContext) {
		operator := serves.start()
		user := &v1.User{ObjectMeta: in(b.namespace, "former"), Spec: v1.UserSpec{BrokerRef: toBroker}}
		all := []v1.Topology{user, queue("empty", ""), queue("full", v1.DeletionDelete), queue("retained", v1.DeletionRetain)}
		createAndExpect(ctx, condition.Synced, all...)
		put(ctx, b, "/", "full")
		b.stop()
		backup := b.backup()
		b.start()
		removeAndExpectGone(ctx, all...)
		operator.stop()
		b.stop()
		b.disk = backup
		b.start()

		operator = serves.start()
		Eventually(func() string { return b.has(object.KindUser, "former") }, waitTimeout).Should(ContainSubstring(`"disabled":true`))
		Expect(b.objects(object.KindQueue)).To(ConsistOf("empty", "full", "retained"), "their objects may be about to come")
		operator.stop()
		serves.releaseAfter = time.Millisecond
		serves.start()
		Eventually(b.having(object.KindQueue), waitTimeout).Should(ConsistOf("full", "retained"))
		Eventually(b.having(object.KindUser), waitTimeout).ShouldNot(ContainElement("former"))
		Eventually(eventsOf(ctx, b.namespace, "LeftoverKept"), waitTimeout).Should(ContainElement(ContainSubstring(`Queue "full"`)))
	})

	It("keeps its restored messages although the last object had the policy Delete", func(ctx SpecContext) {
		serves.releaseAfter = time.Millisecond
		serves.start()
		full := queue("full", v1.DeletionDelete)
		createAndExpect(ctx, condition.Synced, full)
		put(ctx, b, "/", "full")
		backup := b.snapshot()
		removeAndExpectGone(ctx, full)
		b.restore(ctx, backup)
		Eventually(eventsOf(ctx, b.namespace, "LeftoverKept"), waitTimeout).ShouldNot(BeEmpty())
		Expect(b.node.Purge("/", "full")).To(Equal(1))
	})

	It("stays if it is unmarked, or was declared for another broker", func(ctx SpecContext) {
		store := func(name, ref string) {
			o, err := object.New(object.KindQueue, "/", name, object.QueueSpec{Durable: true})
			Expect(err).NotTo(HaveOccurred())
			o.Ref = ref
			Expect(b.node.Apply(ctx, topology.DefaultOwner, object.Change{Object: o})).To(ConsistOf(HaveField("Outcome", object.Created)))
		}
		store("unmarked", b.namespace+"/unmarked")
		store("copied", b.namespace+"/copied in "+b.namespace+"/production, deletionPolicy Delete")
		store("left", b.namespace+"/left in "+b.namespace+"/broker, deletionPolicy Delete")
		store("declared", b.namespace+"/declared")
		declared := queue("declared", "")
		declared.Spec.DriftPolicy, declared.Finalizers = v1.DriftReport, []string{topology.Finalizer}
		create(ctx, declared)
		declared.Status.Applied = &v1.Applied{Generation: 1, Incarnation: b.node.Incarnation()}
		meta.SetStatusCondition(&declared.Status.Conditions, metav1.Condition{Type: condition.Ready, Status: metav1.ConditionTrue, Reason: condition.Synced, ObservedGeneration: 1})
		Expect(api.Status().Update(ctx, declared)).To(Succeed())

		serves.releaseAfter = time.Millisecond
		serves.start()
		Eventually(b.having(object.KindQueue), waitTimeout).Should(ConsistOf("unmarked", "copied", "declared"))
		Eventually(func() []object.Object { return b.node.Objects(object.KindQueue) }, waitTimeout).
			Should(ContainElement(HaveField("Ref", b.namespace+"/declared in "+b.namespace+"/broker, deletionPolicy DeleteIfEmpty")))
		expectReason(ctx, condition.Synced, declared)
	})
})
