package operator_test

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// bind makes the claim of a broker's pod as the StatefulSet controller and a provisioner would.
func bind(ctx context.Context, b *v1.MessageBroker, class string) *corev1.PersistentVolumeClaim {
	GinkgoHelper()
	set := &appsv1.StatefulSet{}
	Expect(api.Get(ctx, client.ObjectKeyFromObject(b), set)).To(Succeed())
	claim := set.Spec.VolumeClaimTemplates[0].DeepCopy()
	claim.Namespace, claim.Name = b.Namespace, "data-"+b.Name+"-0"
	claim.Spec.StorageClassName = &class
	Expect(api.Create(ctx, claim)).To(Succeed())
	resized(ctx, claim, "10Gi", false)
	return claim
}

// resized writes the status that a driver and the kubelet would.
func resized(ctx context.Context, claim *corev1.PersistentVolumeClaim, size string, waitsForNode bool) {
	GinkgoHelper()
	reread(ctx, claim)
	claim.Status.Phase = corev1.ClaimBound
	claim.Status.Capacity = corev1.ResourceList{corev1.ResourceStorage: apiresource.MustParse(size)}
	claim.Status.Conditions = nil
	if waitsForNode {
		claim.Status.Conditions = []corev1.PersistentVolumeClaimCondition{{Type: corev1.PersistentVolumeClaimFileSystemResizePending, Status: corev1.ConditionTrue}}
	}
	Expect(api.Status().Update(ctx, claim)).To(Succeed())
}

func storageClass(ctx context.Context, name string, expands bool) {
	GinkgoHelper()
	class := &storagev1.StorageClass{Provisioner: "example.com/driver", AllowVolumeExpansion: &expands}
	class.Name = name
	Expect(api.Create(ctx, class)).To(Succeed())
	DeferCleanup(func(ctx SpecContext) { Expect(api.Delete(ctx, class)).To(Succeed()) })
}

// orphaned lets a StatefulSet go that was deleted without its pods, as the garbage collector would.
func orphaned(ctx context.Context, b *v1.MessageBroker) {
	GinkgoHelper()
	set := &appsv1.StatefulSet{}
	Expect(api.Get(ctx, client.ObjectKeyFromObject(b), set)).To(Succeed())
	Expect(set.DeletionTimestamp).NotTo(BeNil())
	Expect(set.Finalizers).To(Equal([]string{metav1.FinalizerOrphanDependents}), "its pods are left")
	set.Finalizers = nil
	Expect(api.Update(ctx, set)).To(Succeed())
}

func requested(claim *corev1.PersistentVolumeClaim) string {
	q := claim.Spec.Resources.Requests[corev1.ResourceStorage]
	return q.String()
}

var _ = Describe("The volume of a MessageBroker", func() {
	It("grows without a restart, whenever the growing is interrupted", func(ctx SpecContext) {
		storageClass(ctx, "expands", true)
		b := newBench(api)
		o := b.settleNew(ctx, nil)
		b.pods.start(ctx, o)
		claim := bind(ctx, o, "expands")
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
		Expect(note(o, condition.StorageExpanding)).To(Equal(metav1.Condition{}))
		set := &appsv1.StatefulSet{}
		Expect(api.Get(ctx, client.ObjectKeyFromObject(o), set)).To(Succeed())
		template := set.Spec.Template.DeepCopy()

		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Storage.Size = apiresource.MustParse("20Gi") })
		Expect(requested(reread(ctx, claim))).To(Equal("20Gi"))
		Expect(note(o, condition.StorageExpanding)).To(because(metav1.ConditionTrue, condition.Expanding))
		Expect(note(o, condition.StorageExpanding).Message).To(Equal("the volume has 10Gi and grows to 20Gi"))
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available), "it serves meanwhile")
		b.settle(ctx, o) // the StatefulSet is still going
		orphaned(ctx, o)
		b.settle(ctx, o)
		made := &appsv1.StatefulSet{}
		Expect(api.Get(ctx, client.ObjectKeyFromObject(o), made)).To(Succeed())
		Expect(made.UID).NotTo(Equal(set.UID))
		Expect(made.Spec.VolumeClaimTemplates[0].Spec.Resources.Requests.Storage().String()).To(Equal("20Gi"))
		Expect(made.Spec.Template).To(Equal(*template), "the pod stays as it is")

		resized(ctx, claim, "10Gi", true)
		b.settle(ctx, o)
		Expect(note(o, condition.StorageExpanding).Message).To(ContainSubstring("its file system grows when the node sees it"))
		resized(ctx, claim, "20Gi", false)
		b.settle(ctx, o)
		Expect(note(o, condition.StorageExpanding)).To(Equal(metav1.Condition{}))
	}, NodeTimeout(time.Minute))

	It("whose claim is being deleted is reported, and keeps its pod", Label("long"), func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		other, _ := b.serving(ctx)
		follow := func(s *v1.MessageBrokerSpec) { s.Upgrades = v1.UpgradesAutomatic }
		change(ctx, o, follow)
		change(ctx, other, follow)
		set := reread(ctx, &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: o.Name}})
		version := set.ResourceVersion
		claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: "data-broker-0"}}
		reread(ctx, claim).Spec.VolumeName = "pv-1"
		Expect(api.Update(ctx, claim)).To(Succeed())
		Expect(api.Delete(ctx, claim)).To(Succeed()) // its finalizer keeps it, as for a running pod

		b = newBenchOn(api, b.pods)
		b.Image = "broker:next"
		b.settle(ctx, o)
		Expect(note(o, condition.StorageReady)).To(because(metav1.ConditionFalse, condition.ClaimDeleted))
		Expect(readiness(o)).To(because(metav1.ConditionFalse, condition.ClaimDeleted))
		Expect(b.events.Events).To(Receive(MatchRegexp(`^Warning ClaimDeleted .*make a backup.*PersistentVolume pv-1 to Retain.*delete pod broker-0`)))
		Expect(imageOf(ctx, b.settle(ctx, other))).To(Equal("broker:next"), "other upgrades do not wait")
		for _, edit := range []func(*v1.MessageBrokerSpec){
			func(s *v1.MessageBrokerSpec) { s.PriorityClassName = "high" },
			func(s *v1.MessageBrokerSpec) { s.Storage.Size = apiresource.MustParse("5Gi") },
			func(s *v1.MessageBrokerSpec) { s.Replicas = new(int32(0)) },
		} {
			change(ctx, o, edit)
			Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionFalse, condition.ClaimDeleted))
			Expect(reread(ctx, set).ResourceVersion).To(Equal(version))
		}

		By("applying the changes when the claim is gone")
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Storage.Size = apiresource.MustParse("10Gi") })
		reread(ctx, claim).Finalizers = nil
		Expect(api.Update(ctx, claim)).To(Succeed())
		Expect(note(b.settle(ctx, o), condition.StorageReady)).To(Equal(metav1.Condition{}))
		Expect(template(ctx, o).Spec.PriorityClassName).To(Equal("high"))
	}, NodeTimeout(time.Minute))

	It("that cannot grow is reported, and the rest goes on", func(ctx SpecContext) {
		storageClass(ctx, "fixed", false)
		b := newBench(api)
		o := b.settleNew(ctx, nil)
		b.pods.start(ctx, o)
		claim := bind(ctx, o, "fixed")
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.Storage.Size = apiresource.MustParse("20Gi")
			s.PriorityClassName = "high"
		})
		set := &appsv1.StatefulSet{}
		Expect(api.Get(ctx, client.ObjectKeyFromObject(o), set)).To(Succeed())
		ready(ctx, set)
		b.settle(ctx, o)
		Expect(readiness(o)).To(because(metav1.ConditionFalse, condition.ExpansionRefused))
		Expect(readiness(o).Message).To(HavePrefix("PersistentVolumeClaim data-broker-0 cannot grow to 20Gi: only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize: set allowVolumeExpansion in its storage class"))
		Expect(requested(reread(ctx, claim))).To(Equal("10Gi"))
		Expect(api.Get(ctx, client.ObjectKeyFromObject(o), set)).To(Succeed())
		Expect(set.Spec.Template.Spec.PriorityClassName).To(Equal("high"))
		Expect(set.DeletionTimestamp).To(BeNil())

		expands := &storagev1.StorageClass{}
		expands.Name = "fixed"
		reread(ctx, expands).AllowVolumeExpansion = new(true)
		Expect(api.Update(ctx, expands)).To(Succeed())
		Eventually(func() string { // the API server learns of the class by and by
			b.settle(ctx, o)
			return requested(reread(ctx, claim))
		}).Should(Equal("20Gi"))
	}, NodeTimeout(time.Minute))

	DescribeTable("that its namespace limits names the limit", func(ctx SpecContext, limit func(context.Context, metav1.ObjectMeta), remedy string) {
		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), nil))
		class := "class-" + o.Namespace
		storageClass(ctx, class, true)
		claim := bind(ctx, o, class)
		limit(ctx, metav1.ObjectMeta{Namespace: o.Namespace, Name: "storage"})
		Eventually(func() error { // admission reads caches
			reread(ctx, claim).Spec.Resources.Requests[corev1.ResourceStorage] = apiresource.MustParse("20Gi")
			return api.Update(ctx, claim, client.DryRunAll)
		}).Should(MatchError(ContainSubstring("15Gi")))
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Storage.Size = apiresource.MustParse("20Gi") })
		Expect(note(b.settle(ctx, o), condition.StorageExpanding).Message).To(And(ContainSubstring(remedy), Not(ContainSubstring("allowVolumeExpansion"))))
	},
		Entry("a ResourceQuota", func(ctx context.Context, m metav1.ObjectMeta) {
			hard := corev1.ResourceList{corev1.ResourceRequestsStorage: apiresource.MustParse("15Gi")}
			quota := &corev1.ResourceQuota{ObjectMeta: m, Spec: corev1.ResourceQuotaSpec{Hard: hard}}
			Expect(api.Create(ctx, quota)).To(Succeed())
			quota.Status = corev1.ResourceQuotaStatus{Hard: hard, Used: corev1.ResourceList{corev1.ResourceRequestsStorage: apiresource.MustParse("10Gi")}}
			Expect(api.Status().Update(ctx, quota)).To(Succeed())
		}, "raise the ResourceQuota"),
		Entry("a LimitRange", func(ctx context.Context, m metav1.ObjectMeta) {
			item := corev1.LimitRangeItem{Type: corev1.LimitTypePersistentVolumeClaim, Max: corev1.ResourceList{corev1.ResourceStorage: apiresource.MustParse("15Gi")}}
			Expect(api.Create(ctx, &corev1.LimitRange{ObjectMeta: m, Spec: corev1.LimitRangeSpec{Limits: []corev1.LimitRangeItem{item}}})).To(Succeed())
		}, "change the LimitRange"),
	)

	It("is as large as before when the size is set back, whether it was refused, not granted yet, or granted", Label("long"), func(ctx SpecContext) {
		storageClass(ctx, "never", false)
		storageClass(ctx, "slow", true)
		b := newBench(api)
		size := func(o *v1.MessageBroker, text string) {
			GinkgoHelper()
			b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Storage.Size = apiresource.MustParse(text) })
			set := &appsv1.StatefulSet{}
			Expect(api.Get(ctx, client.ObjectKeyFromObject(o), set)).To(Succeed())
			if set.DeletionTimestamp != nil {
				orphaned(ctx, o)
				b.settle(ctx, o)
			}
			Expect(api.Get(ctx, client.ObjectKeyFromObject(o), set)).To(Succeed())
			ready(ctx, set)
			b.settle(ctx, o)
		}
		start := func(class string) (*v1.MessageBroker, *corev1.PersistentVolumeClaim) {
			GinkgoHelper()
			o := b.settleNew(ctx, nil)
			b.pods.start(ctx, o)
			return o, bind(ctx, o, class)
		}
		o, claim := start("never")
		size(o, "20Gi")
		Expect(readiness(o)).To(because(metav1.ConditionFalse, condition.ExpansionRefused))
		size(o, "10Gi")
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))
		Expect(note(o, condition.StorageExpanding)).To(Equal(metav1.Condition{}))
		Expect(requested(reread(ctx, claim))).To(Equal("10Gi"))

		o, claim = start("slow")
		size(o, "10Ti")
		Expect(requested(reread(ctx, claim))).To(Equal("10Ti"))
		size(o, "10Gi")
		Expect(requested(reread(ctx, claim))).To(Equal("10737418241"), "the least that the API server takes")
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))
		resized(ctx, claim, "11Gi", false) // drivers round up
		b.settle(ctx, o)
		Expect(note(o, condition.StorageExpanding)).To(because(metav1.ConditionFalse, condition.CannotShrink))
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))
		size(o, "5Gi")
		Expect(note(o, condition.StorageExpanding).Message).To(HavePrefix("the volume has 11Gi and keeps that size: volumes do not shrink to 5Gi"))
		size(o, "11Gi")
		Expect(note(o, condition.StorageExpanding)).To(Equal(metav1.Condition{}))

		By("naming the claim that waits for a volume of another size")
		reread(ctx, claim)
		claim.Status.Phase, claim.Status.Capacity = corev1.ClaimPending, nil
		Expect(api.Status().Update(ctx, claim)).To(Succeed())
		size(o, "12Gi")
		Expect(note(o, condition.StorageExpanding).Message).To(Equal("PersistentVolumeClaim data-broker-0 asks for 10737418241 and has no volume yet; it cannot be changed: delete it, and it is made with 12Gi"))
	}, NodeTimeout(time.Minute))
})
