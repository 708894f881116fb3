package topology_test

import (
	"context"
	"encoding/pem"
	"net/http/httptest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/brokertest"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/topology"
)

var _ = Describe("A fleet", func() {
	const things = brokertest.FleetHost
	ref := v1.BrokerReference{Name: "broker"}
	place := func(b *broker, name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: b.namespace, Name: name}
	}
	merge := func(ctx context.Context, o client.Object, patch string) {
		GinkgoHelper()
		Expect(api.Patch(ctx, o, client.RawPatch(types.MergePatchType, []byte(patch)))).To(Succeed())
	}

	It("is declared, and its device logs in with the token of its Secret until it is deleted", func(ctx SpecContext) {
		b := newBroker(ctx)
		merge(ctx, &v1.MessageBroker{ObjectMeta: place(b, b.name)}, `{"spec":{"fleets":[{"vhost":"things","dialect":"aws-iot"}]}}`)
		startOperator(nil)
		host := &v1.VirtualHost{ObjectMeta: place(b, things), Spec: v1.VirtualHostSpec{BrokerRef: ref}}
		pump := &v1.Device{ObjectMeta: place(b, "pump"), Spec: v1.DeviceSpec{BrokerRef: ref, VHost: things, Groups: []string{"pumps"}}}
		group := &v1.DeviceGroup{ObjectMeta: place(b, "pumps"), Spec: v1.DeviceGroupSpec{BrokerRef: ref, VHost: things, Policies: []string{"own"}}}
		policy := &v1.DevicePolicy{ObjectMeta: place(b, "own"), Spec: v1.DevicePolicySpec{BrokerRef: ref, VHost: things, Document: `{"Statement":{"Effect":"Maybe"}}`}}
		template := &v1.ProvisioningTemplate{ObjectMeta: place(b, "factory"), Spec: v1.ProvisioningTemplateSpec{
			BrokerRef: ref, VHost: things, Body: `{"Resources":{"c":{"Type":"AWS::IoT::Certificate"}}}`,
		}}
		create(ctx, host, pump, group, policy, template)
		expectReason(ctx, condition.Invalid, policy)
		expectReason(ctx, condition.Missing, pump, group)
		merge(ctx, policy, `{"spec":{"document":null,"statements":[{"actions":["connect"],"resources":["${device}"]}]}}`)
		expectReason(ctx, condition.Synced, policy, group, pump, template)
		Eventually(func(g Gomega) *int32 {
			g.Expect(api.Get(ctx, client.ObjectKeyFromObject(group), group)).To(Succeed())
			return group.Status.Members
		}, waitTimeout).Should(HaveValue(BeEquivalentTo(1)))

		secret := &corev1.Secret{ObjectMeta: place(b, topology.DeviceSecret("pump"))}
		token := func(g Gomega) string {
			g.Expect(api.Get(ctx, client.ObjectKeyFromObject(secret), secret)).To(Succeed())
			return string(secret.Data["token"])
		}
		admit := func(token string) func() (string, error) {
			return func() (string, error) { return b.node.AdmitDevice(ctx, things, token) }
		}
		first := token(Default)
		Expect(admit(first)()).To(Equal("pump"))
		Expect(string(secret.Data["mqtt_url"])).To(HavePrefix("mqtts://pump:" + first + "@broker-"))

		By("reporting a policy that is deleted")
		remove(ctx, policy)
		expectReason(ctx, condition.Missing, group)
		policy = &v1.DevicePolicy{ObjectMeta: place(b, "own"), Spec: policy.Spec}
		create(ctx, policy)
		expectReason(ctx, condition.Synced, group)

		By("adopting a Secret without an owner")
		merge(ctx, secret, `{"metadata":{"ownerReferences":null}}`)
		Eventually(func(g Gomega) []metav1.OwnerReference {
			g.Expect(token(g)).To(Equal(first))
			return secret.OwnerReferences
		}, waitTimeout).Should(HaveLen(1))

		By("undoing a change of the credential alone")
		changed := b.node.Objects(object.KindDevice)[0]
		changed.Spec = []byte(`{"groups":["pumps"],"token":"` + first + `x"}`)
		Expect(b.node.Apply(ctx, topology.DefaultOwner, object.Change{Object: changed})).To(HaveExactElements(HaveField("Outcome", object.Updated)))
		Eventually(admit(first), waitTimeout).Should(Equal("pump"))

		By("replacing the token of a deleted Secret")
		Expect(api.Delete(ctx, secret)).To(Succeed())
		Eventually(token, waitTimeout).ShouldNot(Equal(first))
		second := token(Default)
		Eventually(admit(second), waitTimeout).Should(Equal("pump"))
		Expect(admit(first)()).Error().To(HaveOccurred())

		for _, o := range []v1.Topology{host, pump, group, policy, template} {
			Expect(api.Delete(ctx, o)).To(Succeed())
		}
		Eventually(gone(ctx, host), waitTimeout).Should(BeTrue())
		Expect(b.node.Objects(object.KindDevice)).To(BeEmpty())
	})

	It("takes the certificate of a device from a Secret, and nothing else", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		server := httptest.NewTLSServer(nil) // only for its certificate
		server.Close()
		certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
		private := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte("private")})
		gateway := &v1.Device{ObjectMeta: place(b, "gateway"), Spec: v1.DeviceSpec{BrokerRef: ref, CertificateSecretRef: &v1.SecretKeyReference{Name: "issued", Key: "pem"}}}
		createAndExpect(ctx, condition.SecretNotFound, gateway)
		Expect(api.Create(ctx, &corev1.Secret{ObjectMeta: place(b, "issued"), Data: map[string][]byte{"pem": append(private, certificate...)}})).To(Succeed())
		expectReason(ctx, condition.Synced, gateway)
		Expect(object.Decode[object.DeviceSpec](b.node.Objects(object.KindDevice)[0])).To(HaveField("Certificate", string(certificate)))

		twin := &v1.Device{ObjectMeta: place(b, "twin"), Spec: v1.DeviceSpec{BrokerRef: ref, Name: "gateway"}}
		createAndExpect(ctx, condition.ResourceConflict, twin)
	})
})
