package operator_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/testkit/apicalls"
)

// inForce waits until a broker has read its configuration.
func (b *bench) inForce(ctx context.Context, o *v1.MessageBroker) {
	GinkgoHelper()
	Eventually(func() bool {
		c := b.settle(ctx, o).Status.Configuration
		return c != nil && c.InForce == c.Wanted
	}).Should(BeTrue())
	Expect(o.Status.Configuration.Pending).To(BeEmpty())
	Expect(note(o, condition.ConfigurationPending)).To(Equal(metav1.Condition{}))
}

// running is the configuration that a broker says is in force.
func (b *bench) running(ctx context.Context, o *v1.MessageBroker) string {
	GinkgoHelper()
	c, err := b.Connections.To(ctx, o)
	Expect(err).NotTo(HaveOccurred())
	state, err := c.Config(ctx)
	Expect(err).NotTo(HaveOccurred())
	return string(state.Config)
}

func template(ctx context.Context, o *v1.MessageBroker) corev1.PodTemplateSpec {
	GinkgoHelper()
	set := &appsv1.StatefulSet{}
	Expect(api.Get(ctx, client.ObjectKeyFromObject(o), set)).To(Succeed())
	return set.Spec.Template
}

var _ = Describe("The configuration of a MessageBroker", func() {
	It("is confirmed by the broker, and a restart is announced", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settleNew(ctx, nil)
		p := b.pods.start(ctx, o)
		b.inForce(ctx, o)

		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.Configuration = &v1.Configuration{Limits: &v1.Limits{AuthFailuresPerMinute: new(int64(77))}}
		})
		before := template(ctx, o)
		was := o.Status.Configuration.InForce
		b.settle(ctx, o)
		Expect(note(o, condition.ConfigurationPending)).To(Equal(metav1.Condition{}), "it is in force before the kubelet brings the file")
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))
		Expect(o.Status.Configuration.InForce).To(And(Equal(o.Status.Configuration.Wanted), Not(Equal(was))))
		Expect(b.running(ctx, o)).To(ContainSubstring(`"authFailuresPerMinute":77`))
		p.sync(ctx, o)
		b.inForce(ctx, o)
		Expect(b.running(ctx, o)).To(ContainSubstring(`"authFailuresPerMinute":77`))
		Expect(template(ctx, o)).To(Equal(before), "a live key restarts nothing")

		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.Configuration.MQTT = &v1.MQTTConfiguration{Exchange: "mqtt"}
		})
		announced := ""
		watching := interceptor.NewClient(api, interceptor.Funcs{
			Apply: func(ctx context.Context, to client.WithWatch, a runtime.ApplyConfiguration, opts ...client.ApplyOption) error {
				if u, ok := a.(client.Object); ok && u.GetObjectKind().GroupVersionKind().Kind == "StatefulSet" {
					announced = note(reread(ctx, o.DeepCopy()), condition.ConfigurationPending).Message
				}
				return to.Apply(ctx, a, opts...)
			},
		})
		c := newBenchOn(watching, b.pods)
		c.settle(ctx, o)
		Expect(template(ctx, o)).NotTo(Equal(before))
		Expect(announced).To(Equal("the pod restarts: mqtt.exchange takes effect at a start only"), "it is announced first")
		p.sync(ctx, o)
		Expect(note(c.settle(ctx, o), condition.ConfigurationPending)).To(because(metav1.ConditionTrue, condition.Restart))
		set := &appsv1.StatefulSet{}
		Expect(api.Get(ctx, client.ObjectKeyFromObject(o), set)).To(Succeed())
		ready(ctx, set) // as if a pod with the former content had come up again
		Eventually(func() string { return note(c.settle(ctx, o), condition.ConfigurationPending).Message }).
			Should(Equal("mqtt.exchange takes effect when the pod restarts"))
		b.pods.restart(ctx, o, p)
		b.inForce(ctx, o)
	}, NodeTimeout(time.Minute))

	It("has every key of the broker, but those that the operator decides", func(ctx SpecContext) {
		b := newBench(api)
		additional := func(text string) *v1.Configuration {
			return &v1.Configuration{Additional: &apiextensionsv1.JSON{Raw: []byte(text)}}
		}
		o := b.settleNew(ctx, func(s *v1.MessageBrokerSpec) {
			s.Configuration = additional(`{"limits": {"tableDepth": 32}, "storage": {"segmentBytes": 33554432}}`)
		})
		b.pods.start(ctx, o)
		b.settle(ctx, o)
		Expect(b.running(ctx, o)).To(And(ContainSubstring(`"tableDepth":32`), ContainSubstring(`"segmentBytes":33554432`)))
		for text, why := range map[string]string{
			`{"limits": {"tableDeep": 32}}`:              `unknown field "tableDeep"`,
			`{"listeners": ["mqtt://:1"]}`:               "listeners: must not be set here",
			`{"webSocket": {"path": "/a"}}`:              "webSocket.path: must not be set here",
			`{"limits": {"messageBytes": 999999999999}}`: "limits.messageBytes",
		} {
			b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Configuration = additional(text) })
			Expect(readiness(o)).To(because(metav1.ConditionFalse, condition.InvalidConfiguration))
			Expect(readiness(o).Message).To(ContainSubstring(why))
		}
	}, NodeTimeout(time.Minute))

	It("is left alone while the broker is paused", func(ctx SpecContext) {
		writes := &counter{}
		b := newBench(writes.client(api))
		o := b.settleNew(ctx, nil)
		reread(ctx, o)
		o.Annotations = map[string]string{v1.AnnotationPaused: "true"}
		o.Spec.Configuration = &v1.Configuration{LogLevel: "debug"}
		Expect(api.Update(ctx, o)).To(Succeed())
		writes.reset()
		b.settle(ctx, o)
		Expect(note(o, condition.Paused)).To(because(metav1.ConditionTrue, condition.ByAnnotation))
		b.settle(ctx, o)
		Expect(writes.calls()).To(HaveLen(1), "the status alone, once")
		o.Annotations = nil
		Expect(api.Update(ctx, o)).To(Succeed())
		b.settle(ctx, o)
		Expect(note(o, condition.Paused)).To(Equal(metav1.Condition{}))
		rendered := &corev1.ConfigMap{}
		rendered.Namespace, rendered.Name = o.Namespace, o.Name
		Expect(reread(ctx, rendered).Data["turnstone.yaml"]).To(ContainSubstring("level: debug"))
	}, NodeTimeout(time.Minute))

	It("patches the pod, and refuses a patch that gives it rights", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settleNew(ctx, func(s *v1.MessageBrokerSpec) {
			s.PodTemplate = &apiextensionsv1.JSON{Raw: []byte(`{"spec":{"containers":[{"name":"broker","env":[{"name":"A","value":"b"}]}]}}`)}
		})
		Expect(brokerOf(template(ctx, o).Spec).Env).To(ContainElement(corev1.EnvVar{Name: "A", Value: "b"}))
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.PodTemplate = &apiextensionsv1.JSON{Raw: []byte(`{"spec":{"hostPID":true}}`)}
		})
		Expect(readiness(o)).To(because(metav1.ConditionFalse, condition.InvalidConfiguration))
		Expect(readiness(o).Message).To(Equal("podTemplate.spec.hostPID: must not be set: the pod stays out of its node's namespaces"))
		Expect(template(ctx, o).Spec.HostPID).To(BeFalse())
	}, NodeTimeout(time.Minute))

	It("is applied without a further patch, which would conflict with the controller of StatefulSets", func(ctx SpecContext) {
		b := newBench(interceptor.NewClient(api, interceptor.Funcs{
			Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, options ...client.PatchOption) error {
				Expect(o.GetObjectKind().GroupVersionKind().Kind).NotTo(Equal("StatefulSet"))
				return c.Patch(ctx, o, p, options...)
			},
		}))
		b.settle(ctx, newBroker(ctx, newNamespace(ctx), nil))
	}, NodeTimeout(time.Minute))

	It("survives an API server that conflicts on every write", func(ctx SpecContext) {
		conflict := apierrors.NewConflict(schema.GroupResource{Resource: "things"}, "a", errors.New("somebody else was faster"))
		calls, conflicts := 0, true
		answer := func() error {
			if calls++; conflicts {
				return conflict
			}
			return nil
		}
		c := apicalls.Before(api, func(verb string, _ any) error {
			if verb == "create" || verb == "apply" || verb == "patch status" {
				return answer()
			}
			return nil
		})
		b := newBench(c)
		o := newBroker(ctx, newNamespace(ctx), nil)
		const attempts = 5
		for range attempts {
			_, err := b.reconcile(ctx, o)
			Expect(err).To(MatchError(ContainSubstring("somebody else was faster")), "it is tried again, ever more rarely")
		}
		Expect(calls).To(BeNumerically("<=", 2*attempts), "the first failure ends an attempt")
		conflicts = false
		b.settle(ctx, o)
		Expect(readiness(o)).To(because(metav1.ConditionFalse, condition.Pending))
		Expect(children(ctx, o.Namespace)).To(HaveLen(12))
	}, NodeTimeout(time.Minute))
})

var _ = Describe("The ways to a MessageBroker", func() {
	It("are the Services that the spec asks for, of both IP families where there are", func(ctx SpecContext) {
		const nodePort = 30082 // the API server leaves the ports up to 30085 out when it chooses ports for the Services of other tests
		b := newBench(api)
		o := b.settleNew(ctx, func(s *v1.MessageBrokerSpec) {
			s.Service = v1.Service{
				Type: corev1.ServiceTypeLoadBalancer, LoadBalancerClass: new("example.com/lb"), LoadBalancerSourceRanges: []string{"10.0.0.0/8"},
				ExternalTrafficPolicy: corev1.ServiceExternalTrafficPolicyLocal, NodePorts: &v1.NodePorts{MQTT: nodePort}, IPFamilyPolicy: new(corev1.IPFamilyPolicyPreferDualStack),
			}
		})
		inside, s := &corev1.Service{}, &corev1.Service{}
		inside.Namespace, inside.Name, s.Namespace, s.Name = o.Namespace, o.Name, o.Namespace, "broker-external"
		Expect(reread(ctx, inside).Spec.Type).To(Equal(corev1.ServiceTypeClusterIP))
		Expect(inside.Spec.Ports).To(HaveLen(5), "clients in the cluster go on as before")
		reread(ctx, s)
		Expect(s.Spec.Ports).To(HaveExactElements(HaveField("Name", "mqtt"), HaveField("Name", "mqtts"), HaveField("Name", "amqps")), "TLS, and the port that a node port was asked for")
		Expect(s.Spec.LoadBalancerClass).To(HaveValue(Equal("example.com/lb")))
		Expect(s.Spec.LoadBalancerSourceRanges).To(Equal([]string{"10.0.0.0/8"}))
		Expect(s.Spec.ExternalTrafficPolicy).To(Equal(corev1.ServiceExternalTrafficPolicyLocal))
		Expect(s.Spec.Ports[0].NodePort).To(BeEquivalentTo(nodePort))
		Expect(s.Spec.IPFamilyPolicy).To(HaveValue(Equal(corev1.IPFamilyPolicyPreferDualStack)))
		Expect(o.Status.Endpoints.External).To(BeEmpty())
		was := s.DeepCopy()
		s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "2001:db8::1"}, {Hostname: "lb.example.com"}}
		Expect(api.Status().Patch(ctx, s, client.MergeFrom(was))).To(Succeed())
		b.settle(ctx, o)
		Expect(o.Status.Endpoints.External).To(And(HaveLen(6), ContainElements("mqtts://[2001:db8::1]:8883", "amqps://lb.example.com:5671")))
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Service = v1.Service{Type: corev1.ServiceTypeClusterIP} })
		const afterTheBroker = 2
		_, err := newBenchOn((&counter{failAt: afterTheBroker}).client(api), b.pods).reconcile(ctx, o)
		Expect(err).To(MatchError(errInjected), "a first look that fails must not leave the ports open")
		b.settle(ctx, o)
		Expect(apierrors.IsNotFound(api.Get(ctx, client.ObjectKeyFromObject(s), s))).To(BeTrue())
		Expect(o.Status.Endpoints.External).To(BeEmpty())

		By("leaving a load balancer as it is that had every port before ports could be chosen, if the spec names them all")
		bind(ctx, o, "any")
		before := inside.DeepCopy()
		inside.Spec.Type = corev1.ServiceTypeLoadBalancer
		Expect(api.Patch(ctx, inside, client.MergeFrom(before))).To(Succeed())
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.Service = v1.Service{Type: corev1.ServiceTypeLoadBalancer, Ports: []string{"mqtt", "mqtts", "amqp", "amqps", "https"}}
		})
		Expect(reread(ctx, inside).Spec.Type).To(Equal(corev1.ServiceTypeLoadBalancer))
		Expect(note(o, condition.ExposureRestricted)).To(because(metav1.ConditionFalse, condition.EveryPort))
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Service.Ports = []string{"mqtts"} })
		Expect(reread(ctx, inside).Spec.Type).To(Equal(corev1.ServiceTypeClusterIP))
		Expect(reread(ctx, &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: "broker-external"}}).Spec.Ports).To(HaveExactElements(HaveField("Name", "mqtts")))
		Expect(note(o, condition.ExposureRestricted)).To(Equal(metav1.Condition{}))
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Service.Ports = nil })
		Expect(reread(ctx, inside).Spec.Type).To(Equal(corev1.ServiceTypeClusterIP), "a revert does not bring every port back")
	}, NodeTimeout(time.Minute))

	It("keep their fixed node ports when the choice of ports is reverted", func(ctx SpecContext) {
		const nodePort = 30083 // in the range that the API server assigns last
		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) {
			s.Service = v1.Service{Type: corev1.ServiceTypeNodePort, NodePorts: &v1.NodePorts{MQTTS: nodePort}}
		}))
		for _, t := range []struct {
			ports   []string
			service string
		}{{[]string{"mqtts"}, "broker-external"}, {nil, "broker-external"}} {
			change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Service.Ports = t.ports })
			Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionFalse, condition.Pending))
			s := reread(ctx, &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: t.service}})
			Expect(s.Spec.Ports).To(ContainElement(HaveField("NodePort", BeEquivalentTo(nodePort))))
		}
	}, NodeTimeout(time.Minute))

	It("include a Service for the admin API alone, whose name the certificate has", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), nil))
		before := template(ctx, o)
		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.AdminService = &v1.AdminService{Type: corev1.ServiceTypeLoadBalancer}
		})
		Expect(template(ctx, b.settle(ctx, o))).To(Equal(before))
		s := reread(ctx, &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: "broker-admin"}})
		Expect(s.Spec.Type).To(Equal(corev1.ServiceTypeLoadBalancer))
		Expect(s.Spec.Ports).To(HaveExactElements(HaveField("Name", "https")))
		Expect(resource.Pair(secretOf(ctx, o, "broker-tls")).Missing([]string{"broker-admin." + o.Namespace + ".svc"})).To(BeEmpty())
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.AdminService = nil })
		Expect(apierrors.IsNotFound(api.Get(ctx, client.ObjectKeyFromObject(s), s))).To(BeTrue())
	}, NodeTimeout(time.Minute))

	It("hold up nothing else when the API server refuses them", func(ctx SpecContext) {
		b := newBench(api)
		n := newNamespace(ctx)
		taken := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: n, Name: "other"}}
		taken.Spec.Type, taken.Spec.Ports = corev1.ServiceTypeNodePort, []corev1.ServicePort{{Port: 1}}
		Expect(api.Create(ctx, taken)).To(Succeed())
		port := taken.Spec.Ports[0].NodePort
		o := newBroker(ctx, n, func(s *v1.MessageBrokerSpec) {
			s.Service = v1.Service{Type: corev1.ServiceTypeNodePort, Ports: []string{"mqtts"}, NodePorts: &v1.NodePorts{MQTTS: port}}
		})
		b.settle(ctx, o)
		b.pods.start(ctx, o)
		b.settle(ctx, o)
		Expect(readiness(o)).To(because(metav1.ConditionFalse, condition.InvalidConfiguration))
		Expect(readiness(o).Message).To(And(HavePrefix("no Service exposes the broker outside the cluster: "), ContainSubstring("already allocated")))
		Expect(apimeta.IsStatusConditionTrue(o.Status.Conditions, condition.Stalled)).To(BeTrue())
		Expect(o.Status.Usage).NotTo(BeNil(), "everything else goes on")
		Expect(api.Delete(ctx, taken)).To(Succeed())
		b.settle(ctx, o)
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))

		By("reporting an error that waiting does not resolve")
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) {
			memory := func(q string) corev1.ResourceList {
				return corev1.ResourceList{corev1.ResourceMemory: apiresource.MustParse(q)}
			}
			s.Resources = &v1.Resources{Requests: memory("2Gi"), Limits: memory("1Gi")}
		})
		Expect(readiness(o)).To(because(metav1.ConditionFalse, condition.InvalidConfiguration))
		Expect(readiness(o).Message).To(ContainSubstring("must be less than or equal to memory limit"))
		Expect(apimeta.IsStatusConditionTrue(o.Status.Conditions, condition.Stalled)).To(BeTrue())
	}, NodeTimeout(time.Minute))

	It("admit the peers that the spec names, or have no NetworkPolicy", func(ctx SpecContext) {
		b := newBench(api)
		b.Namespace = "operators"
		team := func(name string) networkingv1.NetworkPolicyPeer {
			return networkingv1.NetworkPolicyPeer{NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"kubernetes.io/metadata.name": name}}}
		}
		o := b.settleNew(ctx, nil)
		policy := &networkingv1.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: "broker"}}
		byDefault := HaveExactElements(
			And(HaveField("From", BeEmpty()), HaveField("Ports", HaveLen(4))),
			HaveField("From", HaveExactElements(team("monitoring"), team("operators"))),
		)
		Expect(reread(ctx, policy).Spec.Ingress).To(byDefault)
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.NetworkPolicy = &v1.NetworkPolicy{From: []networkingv1.NetworkPolicyPeer{team("plant")}, AdminFrom: []networkingv1.NetworkPolicyPeer{team("monitoring")}}
		})
		Expect(reread(ctx, policy).Spec.Ingress).To(HaveExactElements(
			And(HaveField("From", HaveExactElements(team("plant"))), HaveField("Ports", HaveLen(4))),
			And(HaveField("From", HaveExactElements(team("monitoring"), team("operators"))), HaveField("Ports", HaveExactElements(HaveField("Port.IntVal", BeEquivalentTo(resource.PortAdmin))))),
		))
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.NetworkPolicy = &v1.NetworkPolicy{Enabled: new(false)} })
		Expect(apierrors.IsNotFound(api.Get(ctx, client.ObjectKeyFromObject(policy), policy))).To(BeTrue())
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.NetworkPolicy = nil })
		Expect(reread(ctx, policy).Spec.Ingress).To(byDefault)
	}, NodeTimeout(time.Minute))

	It("include an open admin port only where it is exposed or was open before, with a warning", func(ctx SpecContext) {
		b := newBench(api)
		expectOpen := func(o *v1.MessageBroker, open bool) {
			GinkgoHelper()
			Expect(note(b.settle(ctx, o), condition.AdminRestricted).Reason == condition.EveryPeer).To(Equal(open))
			rules := reread(ctx, &networkingv1.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: o.Name}}).Spec.Ingress
			Expect(len(rules[len(rules)-1].From) == 0).To(Equal(open))
		}
		old := b.settle(ctx, newBroker(ctx, newNamespace(ctx), nil)) // outside of the cluster, the operator writes the policy of 0.1.0
		bind(ctx, old, "any")
		b.Namespace = "operators"
		expectOpen(old, true)
		change(ctx, old, func(s *v1.MessageBrokerSpec) { s.NetworkPolicy = &v1.NetworkPolicy{} })
		expectOpen(old, false)
		change(ctx, old, func(s *v1.MessageBrokerSpec) { s.NetworkPolicy = nil })
		expectOpen(old, true)

		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), nil))
		bind(ctx, o, "any")
		for _, t := range []struct {
			service v1.Service
			admin   *v1.AdminService
			open    bool
		}{
			{service: v1.Service{Type: corev1.ServiceTypeNodePort}},
			{service: v1.Service{Type: corev1.ServiceTypeLoadBalancer}},
			{service: v1.Service{Type: corev1.ServiceTypeLoadBalancer, Ports: []string{"https"}}, open: true},
			{admin: &v1.AdminService{Type: corev1.ServiceTypeLoadBalancer}, open: true},
			{admin: &v1.AdminService{}},
		} {
			change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Service, s.AdminService = t.service, t.admin })
			expectOpen(o, t.open)
		}
	}, NodeTimeout(time.Minute))

	It("have TLS alone when the listeners are chosen so", Label("long"), func(ctx SpecContext) {
		b := newBench(api)
		o := b.settleNew(ctx, func(s *v1.MessageBrokerSpec) {
			s.Listeners = []string{"mqtts", "amqps"}
			s.Service.Type = corev1.ServiceTypeNodePort
		})
		p := b.pods.start(ctx, o)
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
		Expect(slices.Sorted(maps.Keys(p.listen))).To(Equal([]string{"amqps", "https", "mqtts"}))
		portsOf := func(service string) (names []string) {
			for _, port := range reread(ctx, &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: service}}).Spec.Ports {
				names = append(names, port.Name)
			}
			return names
		}
		Expect(portsOf("broker")).To(HaveExactElements("mqtts", "amqps", "https"))
		Expect(portsOf("broker-nodes")).To(HaveExactElements("mqtts", "amqps", "https", "peer"))
		policy := &networkingv1.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: "broker"}}
		Expect(reread(ctx, policy).Spec.Ingress[0].Ports).To(HaveLen(3))
		Expect(o.Status.Endpoints.MQTT).To(BeEmpty())
		Expect(o.Status.Endpoints.MQTTS).To(HavePrefix("mqtts://"))
		binding := secretOf(ctx, o, "broker-default-user").Data
		Expect(binding).To(And(HaveKey("mqtts_url"), HaveKey("amqps_url"), Not(HaveKey("mqtt_url")), Not(HaveKey("amqp_url"))))
		Expect(string(binding["ports"])).To(Equal("mqtts=8883,amqps=5671,https=15671"))
		Expect(string(binding["port"])).To(Equal("5671"))

		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Listeners = nil })
		Expect(note(o, condition.ConfigurationPending)).To(because(metav1.ConditionTrue, condition.Restart), "the pod restarts, and that is announced first")
		p = b.pods.restart(ctx, o, p)
		Expect(p.listen).To(HaveLen(5))
		Expect(secretOf(ctx, o, "broker-default-user").Data).To(HaveKey("mqtt_url"))

		By("closing those of a broker that had all")
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Listeners = []string{"mqtts"} })
		Expect(portsOf("broker")).To(HaveExactElements("mqtts", "https"))
		Expect(portsOf("broker-nodes")).To(HaveExactElements("mqtts", "https", "peer"))
		Expect(reread(ctx, policy).Spec.Ingress[0].Ports).To(HaveLen(2))
		Expect(brokerOf(template(ctx, o).Spec).Ports).To(HaveLen(3), "mqtts, https and peer")
		Expect(secretOf(ctx, o, "broker-default-user").Data).NotTo(Or(HaveKey("mqtt_url"), HaveKey("amqps_url")))
		Expect(b.pods.restart(ctx, o, p).listen).To(HaveLen(2))
	}, NodeTimeout(time.Minute))

	It("lead to the web page by an Ingress that restarts no pod, and go again", func(ctx SpecContext) {
		b := newBench(api)
		b.Namespace = "operators"
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), nil))
		set := reread(ctx, &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: o.Name}})
		template := set.Spec.Template.DeepCopy()
		ingress := &networkingv1.Ingress{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: "broker-management"}}
		Expect(api.Get(ctx, client.ObjectKeyFromObject(ingress), ingress)).To(MatchError(apierrors.IsNotFound, "IsNotFound"))

		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.Management = &v1.ManagementPage{Ingress: &v1.Ingress{
				Host: "broker.example.com", ClassName: new("nginx"), TLSSecretRef: &v1.LocalReference{Name: "web"},
				Annotations: map[string]string{"haproxy.org/server-ssl": "chosen"},
			}}
		})
		backend := func() networkingv1.IngressServiceBackend {
			return *reread(ctx, ingress).Spec.Rules[0].HTTP.Paths[0].Backend.Service
		}
		Expect(backend()).To(And(HaveField("Name", "broker"), HaveField("Port.Name", "https")))
		Expect(ingress.Spec.IngressClassName).To(HaveValue(Equal("nginx")))
		Expect(ingress.Spec.TLS).To(Equal([]networkingv1.IngressTLS{{Hosts: []string{"broker.example.com"}, SecretName: "web"}}))
		Expect(ingress.Annotations).To(HaveKeyWithValue("nginx.ingress.kubernetes.io/backend-protocol", "HTTPS"))
		Expect(ingress.Annotations).To(HaveKeyWithValue("haproxy.org/server-ssl", "chosen"))
		Expect(o.Status.Endpoints.External).To(Equal([]string{"https://broker.example.com/"}))
		Expect(reread(ctx, set).Spec.Template).To(Equal(*template))
		Expect(note(o, condition.RouteReady)).To(because(metav1.ConditionFalse, condition.NotAdmitted))

		for _, t := range []struct {
			policy v1.NetworkPolicy
			reason string
		}{
			{v1.NetworkPolicy{AdminFrom: []networkingv1.NetworkPolicyPeer{{NamespaceSelector: &metav1.LabelSelector{}}}}, condition.Routed},
			{v1.NetworkPolicy{}, condition.NotAdmitted},
			{v1.NetworkPolicy{Enabled: new(false)}, condition.Routed},
		} {
			change(ctx, o, func(s *v1.MessageBrokerSpec) { s.NetworkPolicy = &t.policy })
			Expect(note(b.settle(ctx, o), condition.RouteReady).Reason).To(Equal(t.reason), "%+v", t.policy)
		}
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.AdminService = &v1.AdminService{} })
		Expect(backend().Name).To(Equal("broker-admin"))

		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Management = nil })
		Expect(api.Get(ctx, client.ObjectKeyFromObject(ingress), ingress)).To(MatchError(apierrors.IsNotFound, "IsNotFound"))
		Expect(note(o, condition.RouteReady)).To(Equal(metav1.Condition{}))
		Expect(o.Status.Endpoints.External).To(BeEmpty())
		Expect(reread(ctx, set).Spec.Template).To(Equal(*template))
	}, NodeTimeout(time.Minute))

	It("lead to the WebSocket listener by Ingress and by Gateway, and go again", Label("long"), func(ctx SpecContext) {
		b := newBench(api)
		o := b.settleNew(ctx, func(s *v1.MessageBrokerSpec) {
			s.WebSocket = &v1.WebSocket{
				Path: "/mqtt", Ingress: &v1.Ingress{Host: "mqtt.example.com"},
				Gateway: &v1.Gateway{ParentRefs: []v1.GatewayReference{{Name: "public"}}},
			}
		})
		p := b.pods.start(ctx, o)
		b.settle(ctx, o)
		Expect(p.listen).To(And(HaveKey("ws"), HaveKey("wss")))
		Expect(o.Status.Endpoints.WS).To(Equal("ws://broker." + o.Namespace + ".svc:8083/mqtt"))
		Expect(o.Status.Endpoints.External).To(Equal([]string{"ws://mqtt.example.com/mqtt"}))
		Expect(readiness(o)).To(because(metav1.ConditionFalse, condition.GatewayMissing))
		Expect(readiness(o).Message).To(ContainSubstring("install the Gateway API, or use spec.webSocket.ingress"))
		ingress := &networkingv1.Ingress{}
		ingress.Namespace, ingress.Name = o.Namespace, "broker-ws"
		Expect(reread(ctx, ingress).Spec.Rules[0].HTTP.Paths[0].Path).To(Equal("/mqtt"))

		installKind(ctx, "gateway.networking.k8s.io", "HTTPRoute", "httproutes")
		b.settle(ctx, o)
		Expect(note(o, condition.RouteReady)).To(because(metav1.ConditionFalse, condition.NotAccepted))
		Expect(note(o, condition.RouteReady).Message).To(HavePrefix(`Gateway "public" has not accepted the HTTPRoute yet`))
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available), "the broker itself serves")
		route := resource.Foreign(o, resource.HTTPRouteKind, "broker-ws")
		answer := func(conditions ...any) {
			was := reread(ctx, route).DeepCopy()
			route.Object["status"] = map[string]any{"parents": []any{map[string]any{"parentRef": map[string]any{"name": "public"}, "conditions": conditions}}}
			Expect(api.Status().Patch(ctx, route, client.MergeFrom(was))).To(Succeed())
			b.settle(ctx, o)
		}
		taken := map[string]any{"type": "Accepted", "status": "True", "reason": "Accepted"}
		answer(taken, map[string]any{"type": "ResolvedRefs", "status": "False", "reason": "BackendNotFound", "message": "no such Service."})
		Expect(note(o, condition.RouteReady).Message).To(Equal(`Gateway "public" does not take the HTTPRoute: BackendNotFound: no such Service`))
		answer(taken, map[string]any{"type": "ResolvedRefs", "status": "True", "reason": "ResolvedRefs"})
		Expect(note(o, condition.RouteReady)).To(because(metav1.ConditionTrue, condition.Routed))
		taken["observedGeneration"] = reread(ctx, route).GetGeneration()
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.WebSocket.Gateway.Hostnames = []string{"mqtt.example.com"} })
		answer(taken)
		Expect(note(o, condition.RouteReady)).To(because(metav1.ConditionFalse, condition.NotAccepted), "the answer is about the former route")

		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.WebSocket.Gateway = nil })
		Expect(apierrors.IsNotFound(api.Get(ctx, client.ObjectKeyFromObject(route), route))).To(BeTrue())
		reread(ctx, ingress)
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.WebSocket = nil })
		Expect(apierrors.IsNotFound(api.Get(ctx, client.ObjectKeyFromObject(ingress), ingress))).To(BeTrue())
		Expect(note(o, condition.RouteReady)).To(Equal(metav1.Condition{}))
	}, NodeTimeout(time.Minute))
})

var _ = Describe("The listeners of a MessageBroker", func() {
	It("are reached by routes for TCP and TLS, past any HTTP", func(ctx SpecContext) {
		installKind(ctx, "gateway.networking.k8s.io", "TCPRoute", "tcproutes")
		installKind(ctx, "gateway.networking.k8s.io", "TLSRoute", "tlsroutes")
		b := newBench(api)
		gateways := []v1.GatewayReference{{Name: "public", Namespace: "gateways"}}
		o := b.settleNew(ctx, func(s *v1.MessageBrokerSpec) {
			s.Routes = []v1.ListenerRoute{{Listener: "mqtts", ParentRefs: gateways, Hostnames: []string{"mqtt.example.com"}}, {Listener: "amqp", ParentRefs: gateways}}
		})
		tls := resource.Foreign(o, resource.TLSRouteKind, "broker-mqtts")
		tcp := resource.Foreign(o, resource.TCPRouteKind, "broker-amqp")
		Expect(reread(ctx, tls).Object["spec"]).To(And(HaveKeyWithValue("hostnames", []any{"mqtt.example.com"}), HaveKey("parentRefs")))
		Expect(reread(ctx, tcp).Object["spec"]).To(HaveKeyWithValue("rules", []any{
			map[string]any{"backendRefs": []any{map[string]any{"group": "", "kind": "Service", "name": "broker", "port": int64(5672)}}},
		}))
		for _, port := range reread(ctx, resource.ClientService(o, nil)).Spec.Ports {
			Expect(port.AppProtocol == nil).To(Equal(port.Name == "mqtts" || port.Name == "amqp"), "%s: a Gateway may refuse a backend's protocol", port.Name)
		}
		Expect(note(o, condition.RouteReady)).To(because(metav1.ConditionFalse, condition.NotAccepted))
		for _, route := range []*unstructured.Unstructured{tls, tcp} {
			was := route.DeepCopy()
			accepted := map[string]any{"type": "Accepted", "status": "True", "reason": "Accepted"}
			route.Object["status"] = map[string]any{"parents": []any{map[string]any{
				"parentRef": map[string]any{"name": "public", "namespace": "gateways"}, "conditions": []any{accepted},
			}}}
			Expect(api.Status().Patch(ctx, route, client.MergeFrom(was))).To(Succeed())
		}
		b.settle(ctx, o)
		Expect(note(o, condition.RouteReady)).To(because(metav1.ConditionTrue, condition.Routed))

		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Routes = s.Routes[:1] })
		Expect(apierrors.IsNotFound(api.Get(ctx, client.ObjectKeyFromObject(tcp), tcp))).To(BeTrue())
		reread(ctx, tls)
		o.Spec.Routes[0].Listener = "mqtt"
		Expect(api.Update(ctx, o)).To(MatchError(ContainSubstring("only mqtts, amqps, stomps, openwires and iots have them")))
	}, NodeTimeout(time.Minute))
})

// scaleTo changes the replicas of a broker, and waits until its StatefulSet has them.
func scaleTo(ctx context.Context, o *v1.MessageBroker, replicas int32) {
	GinkgoHelper()
	change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Replicas = &replicas })
	Eventually(func() *int32 { return setOf(ctx, o).Spec.Replicas }).Should(HaveValue(Equal(replicas)))
}

// hibernate scales a broker to zero, ends its pod, and waits until the broker reports the hibernation.
func hibernate(ctx context.Context, o *v1.MessageBroker, p *pod) {
	GinkgoHelper()
	scaleTo(ctx, o, 0)
	p.stop()
	ended(ctx, setOf(ctx, o))
	Eventually(func() metav1.Condition { return readiness(reread(ctx, o)) }).Should(because(metav1.ConditionTrue, condition.Hibernated))
}

var _ = Describe("A MessageBroker that hibernates", func() {
	It("reports it, keeps its resources, and releases deleted objects", Label("long"), func(ctx SpecContext) {
		n := newNamespace(ctx)
		op := startOperator(n, &pods{}, time.Hour)
		o, p := op.serving(ctx, n)
		q := newQueue(n, "orders")
		Expect(api.Create(ctx, q)).To(Succeed())
		Eventually(func() metav1.Condition { return queueCondition(ctx, q) }).Should(HaveField("Status", metav1.ConditionTrue))

		hibernate(ctx, o, p)
		Eventually(func() metav1.Condition { return queueCondition(ctx, q) }).Should(
			And(because(metav1.ConditionFalse, condition.BrokerUnavailable), HaveField("Message", ContainSubstring("Hibernated"))))
		late := newQueue(n, "late")
		Expect(api.Create(ctx, late)).To(Succeed())
		Eventually(func() metav1.Condition { return queueCondition(ctx, late) }).Should(because(metav1.ConditionFalse, condition.BrokerUnavailable))
		Expect(api.Delete(ctx, late)).To(Succeed())
		Eventually(func() error { return api.Get(ctx, client.ObjectKeyFromObject(late), late) }).Should(MatchError(ContainSubstring("not found")))

		scaleTo(ctx, o, 1)
		op.pods.startIn(ctx, o, p.root)
		Eventually(func() metav1.Condition { return readiness(reread(ctx, o)) }).Should(because(metav1.ConditionTrue, condition.Available))
		Eventually(func() metav1.Condition { return queueCondition(ctx, q) }).Should(HaveField("Status", metav1.ConditionTrue))
	}, NodeTimeout(time.Minute))
})
