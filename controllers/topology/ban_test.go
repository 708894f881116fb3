package topology_test

import (
	"fmt"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

var _ = Describe("A Ban", func() {
	It("changes its target and its end, and stays Ready when it has ended", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		ban := &v1.Ban{ObjectMeta: in(b.namespace, "ban"), Spec: v1.BanSpec{BrokerRef: toBroker, Target: v1.BanTarget{Network: "192.0.2.7/24"}}}
		createAndExpect(ctx, condition.Synced, ban)
		Expect(b.objects(object.KindBan)).To(ConsistOf("network=192.0.2.0/24"))
		expireIn := func(d time.Duration) {
			patchAndExpect(ctx, condition.Synced, ban, fmt.Sprintf(`{"spec":{"expires":%q}}`, time.Now().Add(d).UTC().Format(time.RFC3339)))
		}
		expireIn(time.Hour)
		Expect(b.has(object.KindBan, "network=192.0.2.0/24")).To(ContainSubstring("expires"))
		patchAndExpect(ctx, condition.Synced, ban, `{"spec":{"target":{"network":null,"user":"shop"}}}`)
		Expect(b.objects(object.KindBan)).To(ConsistOf("user=shop"))

		expireIn(-time.Hour)
		Expect(b.objects(object.KindBan)).To(BeEmpty())
		expireIn(3 * time.Second)
		Eventually(func() string { return sentence(ctx, ban) }, waitTimeout).Should(ContainSubstring("has ended"))
		Expect(b.objects(object.KindBan)).To(BeEmpty())
		expectReason(ctx, condition.Synced, ban)
	})

	It("does not take over an administrator's ban when its target changes", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		b.apply(ctx, "", object.KindBan, "", "user=thief", object.BanSpec{BanTarget: object.BanTarget{User: "thief"}}, "")
		ban := &v1.Ban{ObjectMeta: in(b.namespace, "ban"), Spec: v1.BanSpec{BrokerRef: toBroker, Target: v1.BanTarget{User: "shop"}}}
		ban.Spec.Expires = new(metav1.NewTime(time.Now().Add(time.Hour)))
		createAndExpect(ctx, condition.Synced, ban)
		patch(ctx, ban, `{"spec":{"target":{"user":"thief"}}}`)
		Eventually(reason(ctx, ban), waitTimeout).Should(BeElementOf(condition.ResourceConflict, condition.Invalid))
		Expect(b.has(object.KindBan, "user=thief")).NotTo(ContainSubstring("expires"))
	})
})
