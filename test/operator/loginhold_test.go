package operator_test

import (
	"fmt"
	"time"

	"github.com/Azure/go-amqp"
	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var _ = Describe("A User that is deleted during a hibernation", func() {
	It("does not log in before the operator has reached the broker", func(ctx SpecContext) {
		n := newNamespace(ctx)
		op := startOperator(n, &pods{}, time.Hour)
		o, p := op.serving(ctx, n)
		kept, deleted := permitted(ctx, n, "kept", nil), permitted(ctx, n, "deleted", nil)
		settled(ctx, kept)
		settled(ctx, deleted)
		passwords := map[*v1.User]string{kept: bindingPassword(ctx, kept)(), deleted: bindingPassword(ctx, deleted)()}
		logsIn := func(u *v1.User) byte { return login(p.listen["mqtt"], u.Name, u.Name, passwords[u]) }
		Eventually(logsIn).WithArguments(deleted).Should(Equal(accepted))

		hibernate(ctx, o, p)
		Expect(api.Delete(ctx, deleted)).To(Succeed())
		Eventually(func() error { return api.Get(ctx, client.ObjectKeyFromObject(deleted), deleted) }).Should(MatchError(ContainSubstring("not found")))
		scaleTo(ctx, o, 1)
		op.stop()
		p = op.pods.startIn(ctx, o, p.root)
		Expect(logsIn(deleted)).To(Equal(unavailable))
		Expect(logsIn(kept)).To(Equal(unavailable))
		_, err := amqp.Dial(ctx, "amqp://"+p.listen["amqp"], &amqp.ConnOptions{SASLType: amqp.SASLTypePlain(kept.Name, passwords[kept])})
		Expect(err).To(MatchError(ContainSubstring("code 0x4")), "the code sys-temp")

		op = startOperator(n, op.pods, time.Hour)
		Eventually(func() byte {
			Expect(logsIn(deleted)).NotTo(Equal(accepted))
			return logsIn(kept)
		}).Should(Equal(accepted))
		Expect(logsIn(deleted)).NotTo(Equal(accepted))

		By("restarting without the operator")
		op.stop()
		p = op.pods.restart(ctx, o, p)
		Expect(logsIn(kept)).To(Equal(accepted))
	}, NodeTimeout(time.Minute))
})

var _ = Describe("A hibernation", func() {
	It("renews the hold of logins while the configuration cannot be applied", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.Replicas, s.TLS = new(int32(0)), &v1.TLS{SecretRef: &v1.LocalReference{Name: "missing"}}
		})
		Expect(readiness(b.settle(ctx, o)).Status).To(Equal(metav1.ConditionFalse))
		Expect(setOf(ctx, o).Spec.Replicas).To(HaveValue(BeZero()))
		m := &corev1.ConfigMap{}
		Expect(api.Get(ctx, client.ObjectKeyFromObject(o), m)).To(Succeed())
		Expect(m.Data[object.LoginHoldFile]).To(MatchJSON(fmt.Sprintf(`{"broker": %q, "generation": %d}`, o.UID, o.Generation)))
	}, NodeTimeout(time.Minute))
})
