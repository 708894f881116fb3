package operator_test

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

var _ = It("Fleets: devices get a Service, and a User gets the variables of AWS once the pods serve them", Label("long"), func(ctx SpecContext) {
	first := newBench(api)
	b, p := first.serving(ctx)
	startOperator(b.Namespace, first.pods, time.Minute)
	u := permitted(ctx, b.Namespace, "app", nil)
	settled(ctx, u)
	service := func() error {
		return api.Get(ctx, client.ObjectKey{Namespace: b.Namespace, Name: "broker-devices"}, &corev1.Service{})
	}

	By("waiting for the listener")
	change(ctx, b, func(s *v1.MessageBrokerSpec) {
		s.Fleets = []v1.Fleet{{Dialect: "aws-iot", Region: "eu-west-1"}}
	})
	Expect(api.Patch(ctx, u, merge(`{"spec": {"accessKey": {}}}`))).To(Succeed())
	Eventually(ctx, userCondition).WithArguments(u).
		Should(And(because(metav1.ConditionFalse, condition.ServiceBusMissing), HaveField("Message", ContainSubstring("not all pods"))))
	Eventually(ctx, template).WithArguments(b).Should(HaveField("Spec.Volumes", ContainElement(HaveField("Name", "encryption"))))
	Eventually(service).Should(Succeed())

	By("restarting the pod")
	Expect(first.pods.restart(ctx, b, p).listen).To(And(HaveKey("iots"), HaveKey("mqtts")))
	settled(ctx, u)
	Eventually(func() map[string][]byte { return credentials(ctx, u).Data }).Should(And(
		HaveKeyWithValue("AWS_ACCESS_KEY_ID", BeEquivalentTo("app")),
		HaveKeyWithValue("AWS_REGION", BeEquivalentTo("eu-west-1")),
		HaveKeyWithValue("AWS_ENDPOINT_URL", BeEquivalentTo("https://broker-devices."+b.Namespace+".svc")),
		HaveKey("AWS_SECRET_ACCESS_KEY"), Not(HaveKey(resource.KeyConnectionString)),
	))

	By("removing the fleet")
	change(ctx, b, func(s *v1.MessageBrokerSpec) { s.Fleets = nil })
	Eventually(service).Should(MatchError(ContainSubstring("not found")))
})
