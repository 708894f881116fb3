package operator_test

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	brokerconfig "github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

var _ = Describe("The NetworkPolicy of links", func() {
	It("opens their ports in the allowed networks and closes them again, and no pod restarts", Label("long"), func(ctx SpecContext) {
		n := newNamespace(ctx)
		b, _ := startOperator(n, &pods{}, time.Minute).serving(ctx, n)
		set := &appsv1.StatefulSet{}
		Expect(api.Get(ctx, client.ObjectKeyFromObject(b), set)).To(Succeed())
		l := &v1.Link{Spec: v1.LinkSpec{
			BrokerRef: v1.BrokerReference{Name: b.Name}, User: "default", Paused: true, // so it connects to nothing
			Source: v1.LinkEnd{Queue: "q"}, Target: v1.LinkEnd{URLs: []string{"amqps://far.invalid"}},
		}}
		l.Namespace, l.Name = n, "away"
		Expect(api.Create(ctx, l)).To(Succeed())
		policy := &networkingv1.NetworkPolicy{}
		read := func() error { return api.Get(ctx, client.ObjectKey{Namespace: n, Name: b.Name + "-links"}, policy) }
		Eventually(read, 10*time.Second).Should(Succeed())
		Expect(policy.Spec.Egress[1].Ports).To(HaveExactElements(HaveField("Port.IntVal", BeEquivalentTo(5671))))
		Expect(policy.Spec.Egress[1].To[0].IPBlock.Except).To(ContainElement("10.0.0.0/8"), "its user is no administrator")

		const networks = `{"spec":{"configuration":{"links":{"allowedNetworks":["192.0.2.0/24"]}}}}`
		Expect(api.Patch(ctx, b, client.RawPatch(types.MergePatchType, []byte(networks)))).To(Succeed())
		Eventually(func(g Gomega) []networkingv1.NetworkPolicyPeer {
			g.Expect(read()).To(Succeed())
			return policy.Spec.Egress[1].To
		}).Should(HaveExactElements(HaveField("IPBlock.CIDR", "192.0.2.0/24")))
		Eventually(func() string { return reread(ctx, l).Status.State }).Should(Equal("paused"))

		Expect(api.Delete(ctx, l)).To(Succeed())
		Eventually(read, 10*time.Second).Should(MatchError(apierrors.IsNotFound, "not found"))
		Expect(reread(ctx, set).Spec.Template).To(Equal(set.Spec.Template))
	})

	It("lets a tenant's link reach a broker of its namespace, but no other Service", Label("long"), func(ctx SpecContext) {
		n := newNamespace(ctx)
		b, _ := startOperator(n, &pods{}, time.Minute).serving(ctx, n)
		service := reread(ctx, &corev1.Service{Namespace: n, Name: b.Name})
		l := &v1.Link{Namespace: n, Name: "near", Spec: v1.LinkSpec{
			BrokerRef: v1.BrokerReference{Name: b.Name}, User: "default", Paused: true, // so it connects to nothing
			Source: v1.LinkEnd{Queue: "q"}, Target: v1.LinkEnd{URLs: []string{"amqps://" + b.Name + "." + n + ".svc", "amqps://kubernetes.default.svc"}},
		}}
		Expect(api.Create(ctx, l)).To(Succeed())
		allowed := func(g Gomega) []string {
			var c brokerconfig.Config
			g.Expect(yaml.Unmarshal([]byte(reread(ctx, &corev1.ConfigMap{Namespace: n, Name: b.Name}).Data[resource.ConfigFile]), &c)).To(Succeed())
			return c.Links.AllowedNetworks
		}
		Eventually(allowed, 10*time.Second).Should(ConsistOf("0.0.0.0/0", "::/0", service.Spec.ClusterIP))
		Expect(api.Delete(ctx, l)).To(Succeed())
		Eventually(allowed, 10*time.Second).Should(BeEmpty())
	})
})
