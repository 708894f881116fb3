package topology_test

import (
	"context"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// underPlan is the annotation.
func underPlan() map[string]string { return map[string]string{v1.PlanAnnotation: "true"} }

// planned returns the plan in the status of an object.
func planned(ctx context.Context, o v1.Topology) func(Gomega) *v1.Plan {
	return func(g Gomega) *v1.Plan {
		fresh := o.DeepCopyObject().(v1.Topology)
		g.Expect(api.Get(ctx, client.ObjectKeyFromObject(o), fresh)).To(Succeed())
		return fresh.Common().Plan
	}
}

func expectPlan(ctx context.Context, o v1.Topology, a v1.PlanAction) *v1.Plan {
	GinkgoHelper()
	Eventually(planned(ctx, o), waitTimeout).Should(And(Not(BeNil()), HaveField("Action", Equal(a))), "%T %s", o, o.GetName())
	return planned(ctx, o)(Default)
}

// carryOut takes the annotation away.
func carryOut(ctx context.Context, objects ...v1.Topology) {
	GinkgoHelper()
	for _, o := range objects {
		change(ctx, o, func(o v1.Topology) { o.SetAnnotations(nil) })
	}
}

var _ = Describe("An object under plan", func() {
	It("reports its plan, and applies it when the annotation goes", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		objects := samples(b.namespace)
		for _, o := range objects {
			o.SetAnnotations(underPlan())
		}
		create(ctx, objects...)
		for _, o := range objects {
			p := expectPlan(ctx, o, v1.PlanCreate)
			Expect(p.Message).To(BeEmpty(), "%T", o)
			fresh := o.DeepCopyObject().(v1.Topology)
			Expect(api.Get(ctx, client.ObjectKeyFromObject(o), fresh)).To(Succeed())
			Expect(fresh.GetFinalizers()).To(BeEmpty())
		}
		expectReason(ctx, condition.Planned, objects...)
		Expect(b.objects(object.KindQueue)).To(BeEmpty())
		Expect(b.objects(object.KindVirtualHost)).To(ConsistOf("/"))
		secret := client.ObjectKey{Namespace: b.namespace, Name: "app-user-credentials"}
		Expect(apierrors.IsNotFound(api.Get(ctx, secret, &corev1.Secret{}))).To(BeTrue())

		carryOut(ctx, objects...)
		expectReason(ctx, condition.Synced, objects...)
		for _, o := range objects {
			Expect(planned(ctx, o)(Default)).To(BeNil(), "%T", o)
		}
	})

	It("reports changes field by field, and the losses", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		p := newPolicy(b.namespace, "p", "", "5")
		q := &v1.Queue{ObjectMeta: in(b.namespace, "q"), Spec: v1.QueueSpec{BrokerRef: toBroker, DeletionPolicy: v1.DeletionDelete}}
		b.apply(ctx, "somebody", object.KindPolicy, "/", "theirs", object.PolicySpec{Pattern: "^a", Definition: object.Arguments{"max-length": 5}}, "")
		theirs := newPolicy(b.namespace, "theirs", "", "5")
		theirs.SetAnnotations(underPlan())
		theirs.Spec.Adopt = true
		create(ctx, p, q, theirs)
		expectReason(ctx, condition.Synced, p, q)
		Expect(expectPlan(ctx, theirs, v1.PlanAdopt).Changes).To(ConsistOf(v1.PlannedChange{Field: "pattern", Old: `"^a"`, New: `"^q"`}))

		change(ctx, p, func(p *v1.Policy) { p.SetAnnotations(underPlan()) })
		expectPlan(ctx, p, v1.PlanNone)
		expectReason(ctx, condition.Synced, p)
		change(ctx, p, func(p *v1.Policy) { p.Spec.Definition, p.Spec.Priority = definition("6"), 1 })
		Expect(expectPlan(ctx, p, v1.PlanUpdate).Changes).To(ConsistOf(
			v1.PlannedChange{Field: "definition.max-length", Old: "5", New: "6"}, v1.PlannedChange{Field: "priority", New: "1"},
		))
		Expect(b.has(object.KindPolicy, "p")).To(ContainSubstring(`"max-length":5`))
		carryOut(ctx, p)
		expectReason(ctx, condition.Synced, p)
		Expect(b.has(object.KindPolicy, "p")).To(ContainSubstring(`"max-length":6`))

		// Limits of a queue change while it lives.
		change(ctx, q, func(q *v1.Queue) { q.Spec.MaxLength = new(int64(5)) })
		Eventually(func() string { return b.has(object.KindQueue, "q") }, waitTimeout).Should(ContainSubstring(`"x-max-length":5`))
		expectReason(ctx, condition.Synced, q)

		// A queue that cannot be changed in place has to be made anew, which costs its messages.
		put(ctx, b, "/", "q")
		change(ctx, q, func(q *v1.Queue) {
			q.SetAnnotations(underPlan())
			q.Spec.Arguments = map[string]apiextensionsv1.JSON{"x-max-priority": {Raw: []byte("1")}}
		})
		plan := expectPlan(ctx, q, v1.PlanRecreate)
		Expect(plan.MessagesLost).To(Equal(int64(1)))
		Expect(plan.Changes).To(ConsistOf(v1.PlannedChange{Field: "arguments.x-max-priority", New: "1"}))
		expectReason(ctx, condition.Inequivalent, q)

		// A deletion waits for the annotation to go.
		remove(ctx, q)
		plan = expectPlan(ctx, q, v1.PlanDelete)
		Expect(plan.MessagesLost).To(Equal(int64(1)))
		expectReason(ctx, condition.Planned, q)
		put(ctx, b, "/", "q")
		Eventually(planned(ctx, q), waitTimeout).Should(HaveField("MessagesLost", Equal(int64(2))))
		carryOut(ctx, q)
		expectGone(ctx, q)
		Expect(b.objects(object.KindQueue)).To(BeEmpty())
	})

	It("reports obstacles", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		q := &v1.Queue{ObjectMeta: in(b.namespace, "q"), Spec: v1.QueueSpec{BrokerRef: toBroker}}
		createAndExpect(ctx, condition.Synced, q)
		put(ctx, b, "/", "q")
		lost := &v1.Binding{ObjectMeta: in(b.namespace, "lost"), Spec: v1.BindingSpec{BrokerRef: toBroker, Source: "amq.topic", Destination: "nowhere"}}
		second := &v1.Queue{ObjectMeta: in(b.namespace, "second"), Spec: v1.QueueSpec{BrokerRef: toBroker, Name: "q"}}
		lost.SetAnnotations(underPlan())
		second.SetAnnotations(underPlan())
		create(ctx, lost, second)
		Expect(expectPlan(ctx, lost, v1.PlanNone).Message).To(ContainSubstring(`refers to Queue "nowhere" in vhost "/", which does not exist`))
		expectReason(ctx, condition.Missing, lost)
		Expect(expectPlan(ctx, second, v1.PlanNone).Message).To(ContainSubstring("manages the same Queue"))
		expectReason(ctx, condition.ResourceConflict, second)

		change(ctx, q, func(q *v1.Queue) { q.SetAnnotations(underPlan()) })
		remove(ctx, q)
		Eventually(planned(ctx, q), waitTimeout).Should(And(Not(BeNil()), HaveField("MessagesLost", Equal(int64(1))), HaveField("Message", ContainSubstring("it holds 1 messages"))))
		expectReason(ctx, condition.DeletionBlocked, q)
		change(ctx, q, func(q *v1.Queue) { q.Spec.DeletionPolicy = v1.DeletionRetain })
		Eventually(planned(ctx, q), waitTimeout).Should(HaveField("Message", ContainSubstring("left in the broker")))
		carryOut(ctx, q)
		expectGone(ctx, q)
		Expect(b.objects(object.KindQueue)).To(ConsistOf("q"))
	})

	It("does not hold up the end of its broker or of its namespace", Label("long"), func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		mb := &v1.MessageBroker{ObjectMeta: in(b.namespace, b.name)}
		guest := newNamespace(ctx, "guest")
		change(ctx, mb, func(mb *v1.MessageBroker) {
			mb.Spec.AllowedNamespaces = &v1.AllowedNamespaces{Names: []string{guest}}
		})
		ref := v1.BrokerReference{Name: b.name, Namespace: b.namespace}
		own := &v1.Queue{ObjectMeta: in(b.namespace, "own"), Spec: v1.QueueSpec{BrokerRef: toBroker}}
		theirs := &v1.Queue{ObjectMeta: in(guest, "theirs"), Spec: v1.QueueSpec{BrokerRef: ref}}
		createAndExpect(ctx, condition.Synced, own, theirs)
		for _, q := range []*v1.Queue{own, theirs} {
			change(ctx, q, func(q *v1.Queue) { q.SetAnnotations(underPlan()) })
			remove(ctx, q)
			expectPlan(ctx, q, v1.PlanDelete)
		}
		Expect(api.Delete(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: guest}})).To(Succeed())
		expectGone(ctx, theirs)
		Expect(b.objects(object.KindQueue)).To(ConsistOf("own", "theirs"))
		Consistently(gone(ctx, own), "500ms").Should(BeFalse())
		Expect(api.Delete(ctx, mb)).To(Succeed())
		expectGone(ctx, own)
	})
})
