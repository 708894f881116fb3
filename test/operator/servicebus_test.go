package operator_test

import (
	"context"
	"time"

	"github.com/Azure/go-amqp"
	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// signsIn connects to a pod's sb listener with a shared access key.
func (p *pod) signsIn(ctx context.Context, user, key string) error {
	conn, err := amqp.Dial(ctx, "amqp://"+p.listen["sb"], &amqp.ConnOptions{SASLType: amqp.SASLTypePlain(user, key)})
	if err != nil {
		return err
	}
	return conn.Close()
}

var _ = It("Service Bus: a User gets a key once the pods can store it, replaces it, and loses it", Label("long"), func(ctx SpecContext) {
	first := newBench(api)
	b, p := first.serving(ctx)
	startOperator(b.Namespace, first.pods, time.Minute)
	u := permitted(ctx, b.Namespace, "app", nil)
	settled(ctx, u)
	patch := func(spec string) { Expect(api.Patch(ctx, u, merge(`{"spec": `+spec+`}`))).To(Succeed()) }
	key := func() string { return string(credentials(ctx, u).Data[resource.KeyAccessKey]) }
	waits := func(why string) OmegaMatcher {
		return And(because(metav1.ConditionFalse, condition.ServiceBusMissing), HaveField("Message", ContainSubstring(why)))
	}

	By("waiting for the listener")
	patch(`{"accessKey": {}}`)
	Eventually(ctx, userCondition).WithArguments(u).Should(waits("add serviceBus"))
	change(ctx, b, func(s *v1.MessageBrokerSpec) {
		s.ServiceBus, s.Listeners = &v1.ServiceBus{}, []string{"amqp", "amqps"}
	})
	Eventually(ctx, userCondition).WithArguments(u).Should(waits("not all pods"))
	Eventually(ctx, template).WithArguments(b).Should(HaveField("Spec.Volumes", ContainElement(HaveField("Name", "encryption"))))
	encryption := secretOf(ctx, b, "broker-encryption").Data

	By("restarting the pod")
	p = first.pods.restart(ctx, b, p)
	Expect(p.listen).To(HaveKey("sb"))
	settled(ctx, u)
	Eventually(key).ShouldNot(BeEmpty())
	old := key()
	Expect(string(credentials(ctx, u).Data[resource.KeyConnectionString])).
		To(Equal("Endpoint=sb://broker." + b.Namespace + ".svc;SharedAccessKeyName=app;SharedAccessKey=" + old))
	Expect(p.signsIn(ctx, "app", old)).To(Succeed())

	By("replacing the key")
	patch(`{"accessKey": {"revision": 1}}`)
	settled(ctx, u)
	Eventually(key).ShouldNot(Equal(old))
	next := key()
	Expect(p.signsIn(ctx, "app", next)).To(Succeed())
	Expect(p.signsIn(ctx, "app", old)).To(Succeed())

	By("removing it")
	patch(`{"accessKey": null}`)
	settled(ctx, u)
	Eventually(key).Should(BeEmpty())
	Expect(p.signsIn(ctx, "app", next)).NotTo(Succeed())
	Expect(secretOf(ctx, b, "broker-encryption").Data).To(Equal(encryption))
})
