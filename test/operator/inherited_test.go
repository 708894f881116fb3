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

var _ = Describe("The objects of a MessageBroker", func() {
	It("inherit labels and annotations, which restart nothing", func(ctx SpecContext) {
		b := newBench(api)
		b.Defaults.InheritedMetadata = &v1.InheritedMetadata{Labels: map[string]string{"cluster": "east", "team": "platform"}}
		o := b.settleNew(ctx, func(s *v1.MessageBrokerSpec) {
			s.InheritedMetadata = &v1.InheritedMetadata{Labels: map[string]string{"team": "plant"}, Annotations: map[string]string{"cost-center": "7"}}
		})
		b.pods.start(ctx, o)
		pod := firstPod(o)
		storageClass(ctx, "grows", true)
		claim := bind(ctx, o, "grows")
		b.settle(ctx, o)
		all := append(children(ctx, o.Namespace), pod, claim)
		Expect(len(all)).To(BeNumerically(">=", 12))
		for _, c := range all {
			reread(ctx, c)
			Expect(c.GetLabels()).To(And(HaveKeyWithValue("team", "plant"), HaveKeyWithValue("cluster", "east")), "%T %s", c, c.GetName())
			Expect(c.GetAnnotations()).To(HaveKeyWithValue("cost-center", "7"), "%T %s", c, c.GetName())
		}

		before := template(ctx, o)
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.InheritedMetadata = &v1.InheritedMetadata{Labels: map[string]string{"team": "shop"}}
		})
		Expect(template(ctx, o)).To(Equal(before), "the pod goes on")
		for _, c := range all {
			reread(ctx, c)
			Expect(c.GetLabels()).To(HaveKeyWithValue("team", "shop"), "%T %s", c, c.GetName())
			Expect(c.GetAnnotations()).NotTo(HaveKey("cost-center"), "%T %s", c, c.GetName())
		}

		By("giving them to the template when something else restarts the pod")
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.PriorityClassName = "system-cluster-critical" })
		Expect(template(ctx, o).Labels).To(HaveKeyWithValue("team", "shop"))

		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.InheritedMetadata.Labels = map[string]string{"a": "not a label's value"}
		})
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionFalse, condition.InvalidConfiguration))
		o.Spec.InheritedMetadata.Labels = map[string]string{resource.LabelInstance: "a"}
		Expect(api.Update(ctx, o)).To(MatchError(ContainSubstring("managed-by are the operator's")))
	}, NodeTimeout(time.Minute))

	It("keep labels, annotations and selectors that are called like fields", func(ctx SpecContext) {
		b := newBench(api)
		keys := map[string]string{"status": "live", "creationTimestamp": "today"}
		hasKeys := And(HaveKeyWithValue("status", "live"), HaveKeyWithValue("creationTimestamp", "today"))
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) {
			s.InheritedMetadata = &v1.InheritedMetadata{Labels: keys, Annotations: keys}
		}))
		for _, c := range children(ctx, o.Namespace) {
			Expect(c.GetLabels()).To(hasKeys, "%T %s", c, c.GetName())
			Expect(c.GetAnnotations()).To(hasKeys, "%T %s", c, c.GetName())
		}
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.NodeSelector = keys })
		Expect(template(ctx, b.settle(ctx, o)).Spec.NodeSelector).To(Equal(keys))
	}, NodeTimeout(time.Minute))

	It("have the defaults of the operator, which restart no pod that serves", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settleNew(ctx, nil)
		b.pods.start(ctx, o)
		before := template(ctx, b.settle(ctx, o))

		b = newBenchOn(api, b.pods)
		var err error
		b.Defaults, err = resource.ParseDefaults(`{"imagePullSecrets": [{"name": "registry"}], "resources": {"limits": {"memory": "1Gi"}}, "nodeSelector": {"disk": "nvme"}}`)
		Expect(err).NotTo(HaveOccurred())
		b.settle(ctx, o)
		Expect(template(ctx, o)).To(Equal(before))
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.NodeSelector = map[string]string{"disk": "hdd"} })
		now := template(ctx, o).Spec
		Expect(now.ImagePullSecrets).To(ConsistOf(corev1.LocalObjectReference{Name: "registry"}))
		Expect(now.Containers[0].Resources.Limits.Memory().String()).To(Equal("1Gi"))
		Expect(now.NodeSelector).To(Equal(map[string]string{"disk": "hdd"}), "the broker's own counts more")
		_, err = resource.ParseDefaults(`{"image": "a"}`)
		Expect(err).To(MatchError(ContainSubstring("image")))
	}, NodeTimeout(time.Minute))

	It("can have another ServiceAccount, or annotations on theirs", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settleNew(ctx, func(s *v1.MessageBrokerSpec) {
			s.ServiceAccount = &v1.ServiceAccount{Annotations: map[string]string{"eks.amazonaws.com/role-arn": "arn:aws:iam::1:role/broker"}}
		})
		account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: "broker"}}
		Expect(reread(ctx, account).Annotations).To(HaveKeyWithValue("eks.amazonaws.com/role-arn", "arn:aws:iam::1:role/broker"))
		Expect(template(ctx, o).Spec.ServiceAccountName).To(Equal("broker"))
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.ServiceAccount = &v1.ServiceAccount{Name: "own"} })
		Expect(template(ctx, o).Spec.ServiceAccountName).To(Equal("own"))
		o.Spec.ServiceAccount.Annotations = map[string]string{"a": "b"}
		Expect(api.Update(ctx, o)).To(MatchError(ContainSubstring("annotations are for the ServiceAccount that the operator makes")))
	}, NodeTimeout(time.Minute))

	It("are no volume for a broker that needs none", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settleNew(ctx, func(s *v1.MessageBrokerSpec) { s.Storage.Ephemeral = true })
		p := b.pods.start(ctx, o)
		b.settle(ctx, o)
		Expect(o.Finalizers).To(BeEmpty())
		Expect(secretOf(ctx, o, "broker-admin").OwnerReferences).To(HaveLen(1), "the data that it opens goes, too")
		spec := template(ctx, o).Spec
		Expect(spec.Volumes).To(ContainElement(And(HaveField("Name", "data"), HaveField("EmptyDir.SizeLimit.String()", "10Gi"))))
		Expect(login(p.listen["mqtt"], "a", "default", string(secretOf(ctx, o, "broker-default-user").Data["password"]))).To(Equal(accepted))
		o.Spec.Storage.Ephemeral = false
		Expect(api.Update(ctx, o)).To(MatchError(ContainSubstring("storage.ephemeral cannot be changed")))
		Expect(client.IgnoreNotFound(api.Delete(ctx, o))).To(Succeed())
	}, NodeTimeout(time.Minute))
})
