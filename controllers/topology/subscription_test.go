package topology_test

import (
	"context"
	"fmt"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

var _ = Describe("A Subscription", func() {
	const queue = "orders/Subscriptions/audit"
	var b *broker
	var s *v1.Subscription
	ready := func(ctx context.Context) func(Gomega) string {
		return func(g Gomega) string {
			g.Expect(api.Get(ctx, client.ObjectKeyFromObject(s), s)).To(Succeed())
			c := meta.FindStatusCondition(s.Status.Conditions, condition.Ready)
			g.Expect(c).To(HaveField("ObservedGeneration", s.Generation))
			return fmt.Sprint(c.Reason, ": ", c.Message)
		}
	}
	isGone := func(ctx context.Context) func() bool {
		return func() bool {
			return apierrors.IsNotFound(api.Get(ctx, client.ObjectKeyFromObject(s), &v1.Subscription{}))
		}
	}
	BeforeEach(func(ctx SpecContext) {
		b = newBroker(ctx)
		serving{namespace: b.namespace, subscriptions: true}.start()
		b.apply(ctx, "", object.KindExchange, "/", "orders", object.ExchangeSpec{Type: "fanout", Durable: true}, "")
		s = &v1.Subscription{ObjectMeta: in(b.namespace, "audit"), Spec: v1.SubscriptionSpec{BrokerRef: toBroker, Topic: "orders"}}
		Expect(api.Create(ctx, s)).To(Succeed())
		Eventually(ready(ctx), waitTimeout).Should(Equal("Synced: "))
	})

	It("has the defaults of Service Bus, follows its rules, and keeps its messages", func(ctx SpecContext) {
		Expect(b.has(object.KindQueue, queue)).To(And(ContainSubstring(`"x-delivery-limit":9`), ContainSubstring(`"`+object.DeadLetterQueue+`":true`)))
		Expect(b.objects(object.KindBinding)).To(ConsistOf(ContainSubstring("$Default")))
		patch(ctx, s, `{"spec":{"rules":[{"name":"red","filter":{"sql":"color = = 'red'"}}]}}`)
		Eventually(ready(ctx), waitTimeout).Should(HavePrefix(`Invalid: rule "red": `))
		Expect(b.objects(object.KindBinding)).To(ConsistOf(ContainSubstring("$Default")), "the former rule stays until the broker has the new one")
		patch(ctx, s, `{"spec":{"rules":[{"name":"red","filter":{"sql":"color = 'red'"}}]}}`)
		Eventually(ready(ctx), waitTimeout).Should(Equal("Synced: "))
		Expect(b.objects(object.KindBinding)).To(ConsistOf(ContainSubstring("'red'")))

		put(ctx, b, "/", queue)
		Eventually(func(g Gomega) int64 { ready(ctx)(g); return s.Status.Messages }, waitTimeout).Should(BeEquivalentTo(1))
		Expect(api.Delete(ctx, s)).To(Succeed())
		Eventually(ready(ctx), waitTimeout).Should(HavePrefix("DeletionBlocked"))
		patch(ctx, s, `{"spec":{"deletionPolicy":"Delete"}}`)
		Eventually(isGone(ctx), waitTimeout).Should(BeTrue())
		Expect(b.objects(object.KindQueue)).To(BeEmpty())
	})

	It("is planned as a whole, and retained as a whole", func(ctx SpecContext) {
		patch(ctx, s, `{"metadata":{"annotations":{"messaging.turnstone.dev/plan":"true"}},"spec":{"maxLength":5,"rules":[{"name":"new"}]}}`)
		Eventually(func(g Gomega) *v1.Plan { ready(ctx)(g); return s.Status.Plan }, waitTimeout).Should(And(HaveField("Action", v1.PlanUpdate),
			HaveField("Changes", ConsistOf(HaveField("Field", "arguments.x-max-length"), HaveField("Field", "rules.new"), HaveField("Field", "rules.$Default")))))
		Expect(b.objects(object.KindBinding)).To(ConsistOf(ContainSubstring("$Default")))
		patch(ctx, s, `{"metadata":{"annotations":null},"spec":{"deletionPolicy":"Retain"}}`)
		Eventually(ready(ctx), waitTimeout).Should(Equal("Synced: "))
		Expect(api.Delete(ctx, s)).To(Succeed())
		Eventually(isGone(ctx), waitTimeout).Should(BeTrue())
		Expect(b.has(object.KindQueue, queue)).To(ContainSubstring(`"x-max-length":5`))
		Expect(b.objects(object.KindBinding)).To(ConsistOf(ContainSubstring(`"new"`)))
	})
})
