package operator_test

import (
	"fmt"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

var _ = Describe("In its environment, a broker", func() {
	It("admits a client that shares the address of a node with one that has a wrong password", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) {
			s.Configuration = &v1.Configuration{Limits: &v1.Limits{AuthFailuresPerMinute: new(int64(2))}}
		}))
		address := b.pods.start(ctx, o).listen["mqtt"]
		for range 3 {
			Expect(login(address, "device", "device", "wrong")).NotTo(BeZero())
		}
		Expect(login(address, "app", "default", string(secretOf(ctx, o, "broker-default-user").Data["password"]))).To(BeZero())
	}, NodeTimeout(time.Minute))

	It("has an event for a message that is longer than the API server allows", func(ctx SpecContext) {
		n := newNamespace(ctx)
		startOperator(n, &pods{}, time.Minute)
		var volumes []string
		for i := range 20 {
			volumes = append(volumes, fmt.Sprintf(`{"name":"v%d","hostPath":{"path":"/"}}`, i))
		}
		o := newBroker(ctx, n, func(s *v1.MessageBrokerSpec) {
			s.PodTemplate = &apiextensionsv1.JSON{Raw: []byte(`{"spec":{"volumes":[` + strings.Join(volumes, ",") + `]}}`)}
		})
		Eventually(func() ([]corev1.Event, error) {
			var list corev1.EventList
			err := api.List(ctx, &list, client.InNamespace(n))
			return list.Items, err
		}).Should(ContainElement(HaveField("Reason", "InvalidConfiguration")))
		Expect(len(readiness(reread(ctx, o)).Message)).To(BeNumerically(">", 1024))
	}, NodeTimeout(time.Minute))

	It("is found by controllers of service bindings, which may read it", func(ctx SpecContext) {
		var kinds metav1.PartialObjectMetadataList
		kinds.SetGroupVersionKind(apiextensionsv1.SchemeGroupVersion.WithKind("CustomResourceDefinitionList"))
		Expect(api.List(ctx, &kinds, client.MatchingLabels{"servicebinding.io/provisioned-service": "true"})).To(Succeed())
		Expect(kinds.Items).To(ConsistOf(HaveField("Name", HavePrefix("messagebrokers.")), HaveField("Name", HavePrefix("users."))))
		Expect(userRoles(ctx)).To(ContainElement(And(
			HaveField("Labels", HaveKeyWithValue("servicebinding.io/controller", "true")),
			HaveField("Rules", ConsistOf(HaveField("Resources", ConsistOf("messagebrokers", "users")))),
		)))
	}, NodeTimeout(time.Minute))
})
