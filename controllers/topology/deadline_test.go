package topology_test

import (
	"context"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

func isStalled(ctx context.Context, o v1.Topology) func(Gomega) bool {
	return func(g Gomega) bool {
		fresh := o.DeepCopyObject().(v1.Topology)
		g.Expect(api.Get(ctx, client.ObjectKeyFromObject(o), fresh)).To(Succeed())
		return meta.IsStatusConditionTrue(fresh.Common().Conditions, condition.Stalled)
	}
}

var _ = Describe("An object that waits", func() {
	It("is Stalled after its broker's deadline, and still becomes Ready", Label("long"), func(ctx SpecContext) {
		b := newBroker(ctx)
		patch(ctx, b.messageBroker(), `{"spec":{"progressDeadline":"2s"}}`)
		startOperator(nil)
		typo := &v1.Binding{ObjectMeta: in(b.namespace, "typo"), Spec: v1.BindingSpec{BrokerRef: toBroker, Source: "amq.topic", Destination: "mesurements"}}
		keyed := &v1.User{ObjectMeta: in(b.namespace, "keyed"), Spec: v1.UserSpec{BrokerRef: toBroker, AccessKey: &v1.AccessKey{}}}
		foreign := &v1.Queue{ObjectMeta: in(newNamespace(ctx, "guest"), "q"), Spec: v1.QueueSpec{BrokerRef: v1.BrokerReference{Name: b.name, Namespace: b.namespace}}}
		create(ctx, typo, keyed, foreign)
		for _, o := range []v1.Topology{typo, keyed, foreign} {
			Eventually(isStalled(ctx, o), waitTimeout).Should(BeTrue(), o.GetName())
		}
		Eventually(eventsOf(ctx, b.namespace, condition.Missing), waitTimeout).Should(ConsistOf(ContainSubstring("mesurements")))
		create(ctx, queueNamed(b.namespace, "mesurements"))
		expectReason(ctx, condition.Synced, typo)
		Expect(isStalled(ctx, typo)(Default)).To(BeFalse())
	})
})
