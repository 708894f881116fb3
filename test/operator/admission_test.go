package operator_test

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

var refusedByPolicy = MatchError(ContainSubstring("denied request: the operator may"))

// underPolicy returns a client with the operator's rights, once the API server enforces the admission policy.
func underPolicy(ctx context.Context, namespace string) client.Client {
	GinkgoHelper()
	restricted := rest.CopyConfig(config)
	restricted.Impersonate.UserName = serviceAccount
	c, err := client.New(restricted, client.Options{Scheme: scheme})
	Expect(err).NotTo(HaveOccurred())
	Eventually(func() error {
		return c.Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, GenerateName: "foreign-"}})
	}).Should(refusedByPolicy)
	return c
}

var _ = Describe("Under the admission policy, the operator", func() {
	It("cannot write the objects of others", func(ctx SpecContext) {
		n := newNamespace(ctx)
		c := underPolicy(ctx, n)
		newPod := func(name string, labels map[string]string) *corev1.Pod {
			p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: n, Name: name, Labels: labels}}
			p.Spec.Containers = []corev1.Container{{Name: "c", Image: "none"}}
			Expect(api.Create(ctx, p)).To(Succeed())
			return p
		}
		secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: n, Name: "foreign"}}
		Expect(api.Create(ctx, secret)).To(Succeed())
		foreign := newPod("foreign", nil)
		for _, o := range []client.Object{secret, foreign} {
			before := o.DeepCopyObject().(client.Object)
			o.SetLabels(resource.Labels("broker"))
			Expect(c.Patch(ctx, o, client.MergeFrom(before))).To(refusedByPolicy)
			Expect(c.Delete(ctx, o)).To(refusedByPolicy)
		}
		Expect(c.SubResource("eviction").Create(ctx, foreign, &policyv1.Eviction{})).To(refusedByPolicy)
		token := &corev1.Secret{Type: corev1.SecretTypeServiceAccountToken, ObjectMeta: metav1.ObjectMeta{
			Namespace: n, Name: "token", Labels: resource.Labels("broker"), Annotations: map[string]string{corev1.ServiceAccountNameKey: "default"},
		}}
		Expect(c.Create(ctx, token)).To(refusedByPolicy)

		Expect(c.Create(ctx, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: n, GenerateName: "probe-"}}, client.DryRunAll)).To(Succeed())
		Expect(c.Delete(ctx, newPod("broker-0", resource.Labels("broker")))).To(Succeed())
		Expect(c.SubResource("eviction").Create(ctx, newPod("broker-4", resource.Labels("broker")), &policyv1.Eviction{})).To(Succeed())
	}, NodeTimeout(time.Minute))

	It("runs a broker, and adopts its retained objects", Label("long"), func(ctx SpecContext) {
		n := newNamespace(ctx)
		b := newBench(underPolicy(ctx, n))
		o := b.settle(ctx, newBroker(ctx, n, func(s *v1.MessageBrokerSpec) {
			s.Backup = &v1.BackupSchedule{Schedule: "0 3 * * *", S3: v1.S3{Bucket: "backups"}}
		}))
		claim := bind(ctx, o, "any")
		Expect(api.Delete(ctx, o)).To(Succeed())
		o = b.settle(ctx, newBroker(ctx, n, func(s *v1.MessageBrokerSpec) { s.Storage.DeletionPolicy = v1.DeletionDelete }))
		b.pods.start(ctx, o)
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
		Expect(api.Delete(ctx, o)).To(Succeed())
		Expect(b.reconcile(ctx, o)).Error().NotTo(HaveOccurred())
		for _, retained := range []client.Object{reread(ctx, claim), secretOf(ctx, o, "broker-admin")} {
			Expect(retained.GetOwnerReferences()).To(ContainElement(HaveField("UID", o.UID)))
		}
	}, NodeTimeout(time.Minute))
})
