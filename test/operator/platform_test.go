package operator_test

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

func serviceNamed(ctx context.Context, o *v1.MessageBroker, name string) *corev1.Service {
	GinkgoHelper()
	return reread(ctx, &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: name}})
}

var _ = Describe("On a platform, a MessageBroker", func() {
	It("declares the peer port and the protocols of its ports", func(ctx SpecContext) {
		o := newBench(api).settle(ctx, newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) { s.Replicas = new(int32(3)) }))
		ports := serviceNamed(ctx, o, "broker-nodes").Spec.Ports
		Expect(ports).To(ContainElement(And(HaveField("Name", "peer"), HaveField("TargetPort.IntVal", BeEquivalentTo(resource.PortPeer)))))
		Expect(ports).To(HaveEach(HaveField("AppProtocol", HaveValue(BeElementOf("tcp", "https")))))
		Expect(serviceNamed(ctx, o, "broker").Spec.Ports).NotTo(ContainElement(HaveField("Name", "peer")))
	}, NodeTimeout(time.Minute))

	It("has its own certificate for the cluster's domain and its load balancer", func(ctx SpecContext) {
		b := newBench(api)
		b.ClusterDomain = "plant.example"
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) { s.Service.Type = corev1.ServiceTypeLoadBalancer }))
		outside := serviceNamed(ctx, o, "broker-external")
		outside.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "2001:db8::1"}, {Hostname: "lb.example"}}
		Expect(api.Status().Update(ctx, outside)).To(Succeed())
		Expect(b.settle(ctx, b.settle(ctx, o)).Status.Endpoints.External).To(ContainElement("amqps://[2001:db8::1]:5671"))
		suffix := "." + o.Namespace + ".svc.plant.example"
		Expect(resource.Pair(secretOf(ctx, o, "broker-tls")).Missing([]string{"broker" + suffix, "broker-2.broker-nodes" + suffix, "2001:db8::1", "lb.example"})).To(BeEmpty())
	}, NodeTimeout(time.Minute))

	It("asks an issuer for the names of its pods", Label("long"), func(ctx SpecContext) {
		installCertManager(ctx)
		b := newBench(api)
		b.ClusterDomain = "plant.example"
		o := newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) {
			s.Replicas, s.TLS = new(int32(3)), &v1.TLS{IssuerRef: &v1.IssuerReference{Name: "internal"}}
		})
		request := resource.Foreign(o, resource.CertificateKind, o.Name)
		Eventually(func() error { b.settle(ctx, o); return api.Get(ctx, client.ObjectKeyFromObject(o), request) }).Should(Succeed())
		names, _, _ := unstructured.NestedStringSlice(request.Object, "spec", "dnsNames")
		Expect(names).To(ContainElements("*.broker-nodes."+o.Namespace+".svc", "broker."+o.Namespace+".svc.plant.example"))
	}, NodeTimeout(time.Minute))

	It("requires a node for each pod beside the user's own affinity, and changes the timing of probes", func(ctx SpecContext) {
		own := corev1.PodAffinityTerm{TopologyKey: "rack", LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "database"}}}
		o := newBench(api).settle(ctx, newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) {
			s.Replicas, s.AntiAffinity = new(int32(3)), v1.AntiAffinityRequired
			s.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{own}}}
			s.Probes = &v1.Probes{Liveness: &v1.ProbeTiming{TimeoutSeconds: 9}}
		}))
		spec := template(ctx, o).Spec
		Expect(spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution).To(ConsistOf(own, HaveField("TopologyKey", corev1.LabelHostname)))
		Expect(brokerOf(spec).LivenessProbe).To(And(HaveField("TimeoutSeconds", int32(9)), HaveField("PeriodSeconds", int32(10))))
	}, NodeTimeout(time.Minute))

	It("deletes its budget on request", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), nil))
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.PodDisruptionBudget = &v1.PodDisruptionBudget{Enabled: new(false)}
		})
		Expect(api.Get(ctx, client.ObjectKeyFromObject(o), &policyv1.PodDisruptionBudget{})).To(MatchError(apierrors.IsNotFound, "not found"))
	}, NodeTimeout(time.Minute))

	It("gets its pod although a quota forbids budgets, and names the remedy", func(ctx SpecContext) {
		none := corev1.ResourceList{"count/poddisruptionbudgets.policy": apiresource.MustParse("0")}
		quota := &corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Namespace: newNamespace(ctx), Name: "q"}, Spec: corev1.ResourceQuotaSpec{Hard: none}}
		Expect(api.Create(ctx, quota)).To(Succeed())
		quota.Status = corev1.ResourceQuotaStatus{Hard: none, Used: none}
		Expect(api.Status().Update(ctx, quota)).To(Succeed())
		probe := &policyv1.PodDisruptionBudget{ObjectMeta: quota.ObjectMeta}
		probe.ResourceVersion, probe.ManagedFields = "", nil
		Eventually(func() error { return api.Create(ctx, probe.DeepCopy(), client.DryRunAll) }).Should(MatchError(apierrors.IsForbidden, "forbidden"))

		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, quota.Namespace, nil))
		b.pods.start(ctx, o)
		Expect(readiness(b.settle(ctx, o))).To(And(because(metav1.ConditionFalse, condition.BudgetRefused), HaveField("Message", ContainSubstring("podDisruptionBudget.enabled"))))
		Expect(apimeta.IsStatusConditionTrue(o.Status.Conditions, condition.Stalled)).To(BeTrue())
		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.PodDisruptionBudget = &v1.PodDisruptionBudget{Enabled: new(false)}
		})
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
	}, NodeTimeout(time.Minute))

	It("moves all Services to two IP families and back, and reports another primary family", Label("long"), func(ctx SpecContext) {
		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) {
			s.Service.Type, s.AdminService = corev1.ServiceTypeLoadBalancer, &v1.AdminService{}
		}))
		b.pods.start(ctx, o)
		names := []string{"broker", "broker-nodes", "broker-external", "broker-admin"}
		set := func(policy *corev1.IPFamilyPolicy, families ...corev1.IPFamily) (got [][]corev1.IPFamily) {
			GinkgoHelper()
			change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Service.IPFamilyPolicy, s.Service.IPFamilies = policy, families })
			b.settle(ctx, b.settle(ctx, o))
			for _, name := range names {
				got = append(got, serviceNamed(ctx, o, name).Spec.IPFamilies)
			}
			return got
		}
		const v4, v6 = corev1.IPv4Protocol, corev1.IPv6Protocol
		Expect(set(new(corev1.IPFamilyPolicyRequireDualStack), v4, v6)).To(HaveEach(HaveExactElements(v4, v6)))
		Expect(set(new(corev1.IPFamilyPolicySingleStack))).To(HaveEach(HaveExactElements(v4)))
		Expect(set(new(corev1.IPFamilyPolicyPreferDualStack))).To(HaveEach(HaveExactElements(v4, v6)))
		Expect(set(nil)).To(HaveEach(HaveExactElements(v4)))
		Expect(set(nil, v6)).To(HaveEach(HaveExactElements(v4)))
		Expect(readiness(o)).To(because(metav1.ConditionFalse, condition.IPFamilyImmutable))
		for _, name := range names {
			Expect(api.Delete(ctx, serviceNamed(ctx, o, name))).To(Succeed())
		}
		Expect(set(nil, v6)).To(HaveEach(HaveExactElements(v6)))
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))
	}, NodeTimeout(time.Minute))

	It("backs up with its cloud identity", func(ctx SpecContext) {
		bucket := v1.S3{Bucket: "backups"}
		o := newBench(api).settle(ctx, newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) {
			s.Backup, s.Restore = &v1.BackupSchedule{Schedule: "0 3 * * *", Verify: true, S3: bucket}, &v1.Restore{S3: bucket}
		}))
		Expect(note(o, condition.BackupSucceeded)).To(because(metav1.ConditionUnknown, condition.Scheduled))
		Expect(template(ctx, o).Spec.InitContainers[0].Env).NotTo(ContainElement(HaveField("Name", "AWS_ACCESS_KEY_ID")))
	}, NodeTimeout(time.Minute))

	It("shows the warning of a backup", func(ctx SpecContext) {
		b := newBench(api)
		o := newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) { s.Backup = &v1.BackupSchedule{Schedule: "0 3 * * *", S3: store} })
		write(ctx, o.Namespace, "store", storeKeys)
		b.settle(ctx, o)
		end(ctx, o, "broker-backup", "first", b.now, true, `{"name":"first","warning":"there is no quorum"}`)
		Expect(note(b.settle(ctx, o), condition.BackupSucceeded).Message).To(ContainSubstring("there is no quorum"))
		Expect(o.Status.Backup.LastWarning).To(Equal("there is no quorum"))
		end(ctx, o, "broker-backup", "second", b.now.Add(time.Hour), true, `{"name":"second"}`)
		Expect(b.settle(ctx, o).Status.Backup.LastWarning).To(BeEmpty())
	}, NodeTimeout(time.Minute))
})
