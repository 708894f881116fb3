package replicas_test

import (
	"os"
	"testing"

	. "github.com/onsi/gomega"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// enforcePolicy limits the operator to its own objects in the namespace.
func (c *cluster) enforcePolicy() {
	c.t.Helper()
	ctx, name := c.t.Context(), c.key.Namespace
	text, err := os.ReadFile("../../../config/components/admission-policy/policy.yaml")
	c.Expect(err).NotTo(HaveOccurred())
	policy := &admissionv1.ValidatingAdmissionPolicy{}
	c.Expect(yaml.UnmarshalStrict(text, policy)).To(Succeed())
	policy.Name = name
	policy.Spec.MatchConstraints.NamespaceSelector = &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: name}}
	binding := &admissionv1.ValidatingAdmissionPolicyBinding{ObjectMeta: metav1.ObjectMeta{Name: name}}
	binding.Spec.PolicyName, binding.Spec.ValidationActions = name, []admissionv1.ValidationAction{admissionv1.Deny}
	c.Expect(api.Create(ctx, policy)).To(Succeed())
	c.Expect(api.Create(ctx, binding)).To(Succeed())

	restricted := rest.CopyConfig(config)
	restricted.Impersonate.UserName = serviceAccount
	operator, err := client.New(restricted, client.Options{Scheme: scheme})
	c.Expect(err).NotTo(HaveOccurred())
	c.Eventually(func() error {
		return operator.Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: name, GenerateName: "foreign-"}})
	}).Should(MatchError(ContainSubstring("denied request")))
}

func TestPodsRestartAndClaimsAreDeletedUnderTheAdmissionPolicy(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionDelete)
	c.enforcePolicy()
	c.change(`{"probes": {"liveness": {"timeoutSeconds": 9}}}`)
	c.Eventually(c.startedPods).Should(HaveLen(6))
	c.expectIntact()
	c.scale(1)
	c.expectIntact()
	c.Eventually(c.claims).Should(HaveLen(1))
}
