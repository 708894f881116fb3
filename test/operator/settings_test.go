package operator_test

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

var _ = Describe("The settings of a MessageBroker", func() {
	It("choose the user of its pods", func(ctx SpecContext) {
		b := newBench(api)
		b.OpenShift = true
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) { s.SecurityContext = &v1.SecurityContext{RunAsUser: new(int64(1001))} }))
		c := template(ctx, o).Spec.SecurityContext
		Expect([]*int64{c.RunAsUser, c.RunAsGroup, c.FSGroup}).To(HaveEach(HaveValue(BeEquivalentTo(1001))))
		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.SecurityContext = nil
			s.PodTemplate = &apiextensionsv1.JSON{Raw: []byte(`{"spec": {"securityContext": {"runAsUser": 1002}}}`)}
		})
		c = template(ctx, b.settle(ctx, o)).Spec.SecurityContext
		Expect(c.RunAsUser).To(HaveValue(BeEquivalentTo(1002)))
		Expect(c.FSGroupChangePolicy).To(HaveValue(Equal(corev1.FSGroupChangeAlways)), "the former user's files must become readable")
	}, NodeTimeout(time.Minute))

	It("reach its Services and claims without a restart", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.Service.Labels = map[string]string{"team": "plant"}
			s.Service.TrafficDistribution = new("PreferClose")
			s.Storage.VolumeAttributesClassName = new("fast")
		})
		Expect(b.restarts(ctx, o)).To(BeFalse())
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))
		service := reread(ctx, &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: o.Name}})
		Expect(service.Labels).To(HaveKeyWithValue("team", "plant"))
		Expect(service.Spec.TrafficDistribution).To(HaveValue(Equal("PreferClose")))
		claim := reread(ctx, &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: "data-broker-0"}})
		Expect(claim.Spec.VolumeAttributesClassName).To(HaveValue(Equal("fast")))
	}, NodeTimeout(time.Minute))

	It("give it exactly the declared global parameters", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		admin, err := b.Connections.To(ctx, o)
		Expect(err).NotTo(HaveOccurred())
		after := func(parameters map[string]apiextensionsv1.JSON) []object.Object {
			GinkgoHelper()
			b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.GlobalParameters = parameters })
			list, err := admin.Objects(ctx, "", object.KindGlobalParameter)
			Expect(err).NotTo(HaveOccurred())
			return list.Objects
		}
		Expect(after(map[string]apiextensionsv1.JSON{"cluster_name": {Raw: []byte(`"plant"`)}, "tool": {Raw: []byte(`{"a": 1}`)}})).To(HaveLen(2))
		Expect(note(o, condition.ParametersApplied)).To(because(metav1.ConditionTrue, condition.Synced))
		Expect(after(map[string]apiextensionsv1.JSON{"tool": {Raw: []byte(`2`)}})).To(ConsistOf(HaveField("Spec", MatchJSON(`{"value": 2}`))))
		Expect(after(nil)).To(BeEmpty())
		Expect(note(o, condition.ParametersApplied)).To(BeZero())
	}, NodeTimeout(time.Minute))

	It("describe its fleets", func(ctx SpecContext) {
		b := newBench(api)
		b.Namespace = "turnstone-system"
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) {
			s.Fleets = []v1.Fleet{{Dialect: "emqx"}, {VHost: "meters", HostNames: []string{"iot.example.com"}}}
			s.DeviceService = &v1.DeviceService{WithoutTLS: true}
		}))
		Expect(b.pods.start(ctx, o).listen).To(HaveKey("iot"))
		withPorts(ctx, o)
		Expect(note(b.settle(ctx, o), condition.FleetsReady).Message).To(ContainSubstring(`do not exist: "meters"`))
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))
		service := reread(ctx, &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: "broker-devices"}})
		Expect(service.Spec.Ports).To(ContainElement(And(HaveField("Port", BeEquivalentTo(1883)), HaveField("TargetPort.StrVal", "iot"))))
		policy := reread(ctx, &networkingv1.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: o.Name}})
		Expect(policy.Spec.Ingress[1].From).To(ContainElement(HaveField("NamespaceSelector.MatchLabels", ContainElement(o.Namespace))))

		admin, err := b.Connections.To(ctx, o)
		Expect(err).NotTo(HaveOccurred())
		Expect(admin.CreateDevice(ctx, "/", "pump", adminapi.NewDevice{})).Error().NotTo(HaveOccurred())
		meters, _ := object.New(object.KindVirtualHost, "", "meters", object.VirtualHostSpec{})
		Expect(admin.Apply(ctx, adminapi.ApplyRequest{Owner: "test", Changes: []object.Change{{Object: meters}}})).Error().NotTo(HaveOccurred())
		b.now = b.now.Add(time.Minute)
		Expect(note(b.settle(ctx, o), condition.FleetsReady)).To(BeZero())
		Expect(o.Status.Fleets).To(Equal([]v1.FleetStatus{
			{VHost: "/", Address: "iots://broker-devices." + o.Namespace + ".svc:8883", Devices: new(int64(1))},
			{VHost: "meters", Address: "iots://iot.example.com:8883", Devices: new(int64(0))},
		}))
	}, NodeTimeout(time.Minute))

	It("keep their image behind a webhook that names a mirror", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), nil))
		Expect(api.Patch(ctx, setOf(ctx, o), client.RawPatch("application/json-patch+json",
			[]byte(`[{"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": "mirror.example/broker:test"}]`)))).To(Succeed())
		b.pods.start(ctx, o)
		Expect(b.settle(ctx, o).Status.Image).To(Equal("broker:test"))
		Expect(note(o, condition.UpgradeAvailable)).To(BeZero())
	}, NodeTimeout(time.Minute))

	DescribeTable("adopt its objects", func(ctx SpecContext, restored func([]metav1.OwnerReference) []metav1.OwnerReference) {
		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) { s.Storage.Ephemeral = true })) // so that it owns its Secrets
		b.pods.start(ctx, o)
		b.settle(ctx, o)
		password := secretOf(ctx, o, "broker-default-user").Data["password"]
		for _, child := range children(ctx, o.Namespace) {
			child.SetOwnerReferences(restored(child.GetOwnerReferences()))
			Expect(api.Update(ctx, child)).To(Succeed())
		}
		Expect(b.restarts(ctx, o)).To(BeFalse())
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))
		for _, child := range children(ctx, o.Namespace) {
			Expect(child.GetOwnerReferences()).To(ConsistOf(HaveField("UID", o.UID)), "%T %s", child, child.GetName())
		}
		Expect(secretOf(ctx, o, "broker-default-user").Data["password"]).To(Equal(password))
	},
		Entry("that a tool has restored without owners", func([]metav1.OwnerReference) []metav1.OwnerReference { return nil }, NodeTimeout(time.Minute)),
		Entry("whose owner has the earlier version", func(owners []metav1.OwnerReference) []metav1.OwnerReference {
			owners[0].APIVersion = v1.GroupVersion.Group + "/" + v1.EarlierVersion
			return owners
		}, NodeTimeout(time.Minute)),
	)
})

// withPorts gives the first pod the ports of its template.
func withPorts(ctx SpecContext, o *v1.MessageBroker) {
	GinkgoHelper()
	p := reread(ctx, firstPod(o))
	Expect(api.Delete(ctx, p)).To(Succeed())
	status := p.Status
	p.ResourceVersion = ""
	p.Spec.Containers[0].Ports = brokerOf(template(ctx, o).Spec).Ports
	Expect(api.Create(ctx, p)).To(Succeed())
	p.Status = status
	Expect(api.Status().Update(ctx, p)).To(Succeed())
}
