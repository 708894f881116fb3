package operator_test

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/broker"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

func firstClaim(o *v1.MessageBroker) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: resource.Claim(o.Name, 0)}}
}

func merge(text string) client.Patch { return client.RawPatch(types.MergePatchType, []byte(text)) }

// isGone reports whether an object is deleted, even if a finalizer keeps it.
func isGone(ctx context.Context, o client.Object) bool {
	GinkgoHelper()
	err := api.Get(ctx, client.ObjectKeyFromObject(o), o)
	Expect(client.IgnoreNotFound(err)).To(Succeed())
	return err != nil || o.GetDeletionTimestamp() != nil
}

// restarts reconciles a changed spec until the StatefulSet's controller has seen it, and reports whether the operator has ended the pod.
func (b *bench) restarts(ctx context.Context, o *v1.MessageBroker) bool {
	GinkgoHelper()
	b.settle(ctx, o)
	observed(ctx, setOf(ctx, o), 1)
	b.settle(ctx, o)
	return isGone(ctx, firstPod(o))
}

var _ = Describe("A change of a MessageBroker", func() {
	It("restarts a single pod through the operator, which takes that over without a restart", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		Expect(api.Patch(ctx, setOf(ctx, o), merge(`{"spec": {"updateStrategy": {"type": "RollingUpdate"}}}`))).To(Succeed())
		Expect(b.restarts(ctx, o)).To(BeFalse())
		Expect(setOf(ctx, o).Spec.UpdateStrategy.Type).To(Equal(appsv1.OnDeleteStatefulSetStrategyType))
		Expect(b.emitted()).NotTo(ContainElement(HavePrefix("Warning")))

		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Image = "broker:nope" })
		Expect(b.restarts(ctx, o)).To(BeTrue())
		rolled(ctx, o)
		crash(ctx, o)
		Expect(b.restarts(ctx, o)).To(BeFalse(), "it has the template")
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Image = "" })
		Expect(b.restarts(ctx, o)).To(BeTrue(), "a pod that is down")
	}, NodeTimeout(time.Minute))

	It("removes a field that the operator once wrote by a patch, however often that conflicts", func(ctx SpecContext) {
		conflicts := true
		b := newBench(interceptor.NewClient(api, interceptor.Funcs{
			Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, options ...client.PatchOption) error {
				if conflicts && p.Type() == types.JSONPatchType {
					return apierrors.NewConflict(appsv1.Resource("statefulsets"), o.GetName(), errInjected)
				}
				return c.Patch(ctx, o, p, options...)
			},
		}))
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), nil))
		Expect(api.Patch(ctx, setOf(ctx, o), merge(`{"spec": {"minReadySeconds": 7}}`), broker.Owner)).To(Succeed())
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.PriorityClassName = "high" })
		Expect(b.reconcile(ctx, o)).Error().To(MatchError(apierrors.IsConflict, "IsConflict"))
		conflicts = false
		Expect(setOf(ctx, b.settle(ctx, o)).Spec.MinReadySeconds).To(BeZero())
	}, NodeTimeout(time.Minute))

	DescribeTable("with an invalid field blocks only what depends on that field", func(ctx SpecContext, invalid, message string, changesPod bool) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		Expect(api.Patch(ctx, o, merge(`{"spec": {"configuration": {"logLevel": "warn"}}}`))).To(Succeed())
		b.settle(ctx, o)
		Expect(api.Patch(ctx, o, merge(`{"spec": {"priorityClassName": "high", `+invalid+`}}`))).To(Succeed())
		Expect(b.restarts(ctx, o)).To(Equal(changesPod))
		Expect(note(o, condition.Stalled)).To(And(HaveField("Reason", condition.InvalidConfiguration), HaveField("Message", MatchRegexp(message))))
		Expect(reread(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: o.Name}}).Data).To(ContainElement(ContainSubstring("level: warn")))

		for _, replicas := range []int32{0, 1} {
			change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Replicas = &replicas })
			Expect(setOf(ctx, b.settle(ctx, o)).Spec.Replicas).To(HaveValue(Equal(replicas)))
		}
	},
		Entry("configuration", `"configuration": {"additional": {"limitz": {"a": 1}}}`, "limitz.*the former spec.configuration stays in force", true),
		Entry("inheritedMetadata", Label("long"), `"inheritedMetadata": {"labels": {"a b": "c"}}`, "the former spec.inheritedMetadata stays in force", true),
		Entry("listeners", Label("long"), `"listeners": ["mqtt"], "serviceBus": {}`, "needs amqp or amqps among spec.listeners", false),
		Entry("podTemplate", Label("long"), `"podTemplate": {"spec": {"hostPID": true}}`, "hostPID", false),
		Entry("a value that the API server refuses", `"resources": {"requests": {"cpu": 2}, "limits": {"cpu": 1}}`, "less than or equal to cpu limit", false),
	)

	It("corrects a StatefulSet that was scaled by hand", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), nil))
		Expect(api.Patch(ctx, setOf(ctx, o), merge(`{"spec": {"replicas": 7}}`))).To(Succeed())
		Expect(setOf(ctx, b.settle(ctx, o)).Spec.Replicas).To(HaveValue(BeNumerically("<=", v1.MaxReplicas)))
	}, NodeTimeout(time.Minute))

	It("is refused during hibernation if the image does not know its keys", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		b.pods.set(o, brokerWithout(ctx, o, "limits.tableDepth"))
		b.Connections.Drop(client.ObjectKeyFromObject(o))
		b.settle(ctx, o)
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Replicas = new(int32(0)) })
		ended(ctx, setOf(ctx, o))
		b.settle(ctx, o)
		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.Configuration = &v1.Configuration{Additional: &apiextensionsv1.JSON{Raw: []byte(`{"limits": {"tableDepth": 20}}`)}}
		})
		Expect(readiness(b.settle(ctx, o)).Message).To(HavePrefix("image broker:test does not support the configuration keys limits.tableDepth"))
	}, NodeTimeout(time.Minute))

	It("waits for a maintenance window, unless the pod is down", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		opens := b.now.UTC().Add(2 * time.Hour).Truncate(time.Minute)
		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.Image, s.MaintenanceWindows = "broker:2", []v1.MaintenanceWindow{{Start: opens.Format("15:04"), Duration: "1h"}}
		})
		Expect(b.restarts(ctx, o)).To(BeFalse())
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))
		Expect(note(o, condition.RestartPending).Message).To(ContainSubstring("broker-0 waits until the next maintenance window opens at " + opens.Format(time.RFC3339)))
		Expect(o.Status.Image).To(Equal("broker:test"))
		b.now = opens.Add(-time.Second)
		Expect(b.reconcile(ctx, o)).To(HaveField("RequeueAfter", time.Second))
		b.now = opens
		Expect(b.restarts(ctx, o)).To(BeTrue())
		Expect(note(o, condition.RestartPending)).To(BeZero())

		rolled(ctx, o)
		crash(ctx, o)
		b.now = opens.Add(time.Hour)
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Image = "broker:3" })
		Expect(b.restarts(ctx, o)).To(BeTrue())
	}, NodeTimeout(time.Minute))

	It("of the default image leaves the turn to other brokers outside of its window", Label("long"), func(ctx SpecContext) {
		b := newBench(api)
		waits, _ := b.serving(ctx)
		other, _ := b.serving(ctx)
		change(ctx, waits, func(s *v1.MessageBrokerSpec) {
			s.Upgrades, s.MaintenanceWindows = v1.UpgradesAutomatic, []v1.MaintenanceWindow{{Start: b.now.UTC().Add(2 * time.Hour).Format("15:04"), Duration: "1h"}}
		})
		change(ctx, other, func(s *v1.MessageBrokerSpec) { s.Upgrades = v1.UpgradesAutomatic })
		b.Image = "broker:next"
		Expect(note(b.settle(ctx, waits), condition.UpgradeAvailable)).To(because(metav1.ConditionTrue, condition.OutsideWindow))
		Expect(imageOf(ctx, b.settle(ctx, other))).To(Equal("broker:next"))
	}, NodeTimeout(time.Minute))
})

var _ = Describe("The storage of a MessageBroker", func() {
	class := func(name string) func(*v1.MessageBrokerSpec) {
		return func(s *v1.MessageBrokerSpec) { s.Storage.StorageClassName = &name }
	}
	// recreated reconciles until the StatefulSet was made again and has a pod.
	recreated := func(ctx context.Context, b *bench, o *v1.MessageBroker) {
		GinkgoHelper()
		b.settle(ctx, o)
		orphaned(ctx, o)
		b.settle(ctx, o)
		observed(ctx, setOf(ctx, o), 1)
		b.settle(ctx, o)
	}

	It("takes a size in bytes", func(ctx SpecContext) {
		o := newBroker(ctx, newNamespace(ctx), nil)
		Expect(api.Patch(ctx, o, merge(`{"spec": {"storage": {"size": 10737418240}}}`))).To(Succeed())
		Expect(api.Patch(ctx, o, merge(`{"spec": {"storage": {"size": 1024}}}`))).To(MatchError(ContainSubstring("at least 512Mi")))
	}, NodeTimeout(time.Minute))

	It("names a mistyped class, and replaces its claim when it is corrected", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), class("standrad")))
		claim := setOf(ctx, o).Spec.VolumeClaimTemplates[0].DeepCopy()
		claim.Namespace, claim.Name = o.Namespace, firstClaim(o).Name
		Expect(api.Create(ctx, claim)).To(Succeed())
		report(ctx, claim, b.now, "ProvisioningFailed", `storageclass.storage.k8s.io "standrad" not found`)
		Expect(readiness(b.settle(ctx, o)).Message).To(ContainSubstring(`data-broker-0 has no volume of storage class "standrad" yet: storageclass.storage.k8s.io "standrad" not found`))
		Expect(isGone(ctx, claim)).To(BeFalse())

		change(ctx, o, class("standard"))
		recreated(ctx, b, o)
		Expect(setOf(ctx, o).Spec.VolumeClaimTemplates[0].Spec.StorageClassName).To(HaveValue(Equal("standard")))
		Expect(isGone(ctx, claim)).To(BeTrue())
	}, NodeTimeout(time.Minute))

	It("keeps the only volume when its class differs, and says how to move it", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), class("fast")))
		claim := bind(ctx, o, "retained")
		b.pods.start(ctx, o)
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
		Expect(note(o, condition.StorageMoving).Message).To(HavePrefix(`PersistentVolumeClaim data-broker-0 has storage class "retained", and the spec has "fast"`))

		change(ctx, o, class("faster"))
		recreated(ctx, b, o)
		Expect(note(o, condition.Stalled)).To(And(HaveField("Reason", condition.OtherClass), HaveField("Message", ContainSubstring("set spec.replicas to 3"))))
		change(ctx, o, class("retained"))
		recreated(ctx, b, o)
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))
		Expect(note(o, condition.StorageMoving)).To(BeZero())
		Expect(isGone(ctx, claim) || isGone(ctx, firstPod(o))).To(BeFalse())
	}, NodeTimeout(time.Minute))
})
