package operator_test

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

func setOf(ctx context.Context, o *v1.MessageBroker) *appsv1.StatefulSet {
	GinkgoHelper()
	return reread(ctx, &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: o.Name}})
}

// emitted returns the events since the last call.
func (b *bench) emitted() (events []string) {
	for len(b.events.Events) > 0 {
		events = append(events, <-b.events.Events)
	}
	return events
}

// crash makes the pod of a broker unready, as the kubelet and the StatefulSet's controller would.
func crash(ctx context.Context, o *v1.MessageBroker) {
	GinkgoHelper()
	p, set := reread(ctx, firstPod(o)), setOf(ctx, o)
	p.Status = corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
		{Name: "broker", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}},
	}}
	Expect(api.Status().Update(ctx, p)).To(Succeed())
	set.Status.ReadyReplicas = 0
	Expect(api.Status().Update(ctx, set)).To(Succeed())
}

// report adds an event that a controller of Kubernetes would.
func report(ctx context.Context, about client.Object, at time.Time, reason, message string) {
	GinkgoHelper()
	e := &corev1.Event{Reason: reason, Message: message, LastTimestamp: metav1.NewTime(at)}
	e.Namespace, e.GenerateName = about.GetNamespace(), "event-"
	e.InvolvedObject = corev1.ObjectReference{Namespace: about.GetNamespace(), Name: about.GetName(), UID: about.GetUID()}
	Expect(api.Create(ctx, e)).To(Succeed())
}

var _ = Describe("The status of a MessageBroker", func() {
	available := func(o *v1.MessageBroker) metav1.Condition { return note(o, condition.ClientsServed) }

	It("says whether clients are served, and warns of outages only", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		Expect(available(o)).To(because(metav1.ConditionTrue, condition.Available))
		Expect(o.Status).To(And(HaveField("Mode", v1.ModeCluster), HaveField("MemberCount", int32(1))))

		By("restarting the pod on purpose")
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.PriorityClassName = "high" })
		Expect(available(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
		observed(ctx, setOf(ctx, o), 1)
		for range 2 { // the pod ends, and is missing
			Expect(available(b.settle(ctx, o))).To(because(metav1.ConditionFalse, condition.Rolling))
		}
		rolled(ctx, o)
		Expect(available(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
		Expect(b.emitted()).To(HaveEach(HavePrefix("Normal")))

		By("losing the pod while the spec is invalid")
		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.Listeners = []string{"mqtt"}
			s.ServiceBus = &v1.ServiceBus{}
		})
		Expect(available(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
		crash(ctx, o)
		Expect(available(b.settle(ctx, o))).To(because(metav1.ConditionFalse, condition.BrokerUnavailable))
		Expect(o.Status.Pods).To(Equal("0/1"))
		Expect(b.emitted()).To(ContainElement("Warning BrokerUnavailable pod broker-0: container broker waits: CrashLoopBackOff"))

		By("hibernating and pausing")
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Listeners, s.ServiceBus, s.Replicas = nil, nil, new(int32(0)) })
		ended(ctx, setOf(ctx, o))
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Hibernated))
		Expect(available(o)).To(because(metav1.ConditionFalse, condition.Hibernated))
		o.Annotations = map[string]string{v1.AnnotationPaused: "true"}
		Expect(api.Update(ctx, o)).To(Succeed())
		Expect(available(b.settle(ctx, o))).To(HaveField("Status", metav1.ConditionUnknown))
	}, NodeTimeout(time.Minute))

	It("is Stalled when an outage makes no progress until the deadline", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		crash(ctx, o)
		b.settle(ctx, o)
		b.now = b.now.Add(9 * time.Minute)
		Expect(note(b.settle(ctx, o), condition.Stalled)).To(BeZero())

		later := newBenchOn(api, b.pods) // the deadline outlives the operator
		later.now = b.now.Add(time.Minute)
		Expect(note(later.settle(ctx, o), condition.Stalled)).To(because(metav1.ConditionTrue, condition.ProgressDeadlineExceeded))
		Expect(note(o, condition.Reconciling)).To(BeZero())
		Expect(readiness(o)).To(because(metav1.ConditionFalse, condition.Pending))
		later.settle(ctx, o)
		Expect(later.emitted()).To(ConsistOf(MatchRegexp("^Warning ProgressDeadlineExceeded no progress since .*CrashLoopBackOff$")))

		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.ProgressDeadline = "1d" })
		later.settle(ctx, o)
		later.now = later.now.Add(23 * time.Hour)
		Expect(note(later.settle(ctx, o), condition.Stalled)).To(BeZero())
		rolled(ctx, o)
		Expect(later.settle(ctx, o).Status.Progress).To(BeNil())
	}, NodeTimeout(time.Minute))

	It("is Stalled when a restore fails again and again", func(ctx SpecContext) {
		b := newBench(api)
		n := newNamespace(ctx)
		write(ctx, n, "store", storeKeys)
		o := b.settle(ctx, newBroker(ctx, n, func(s *v1.MessageBrokerSpec) { s.Restore = &v1.Restore{S3: store} }))
		rolled(ctx, o)
		b.Logs = func(context.Context, client.ObjectKey, string) (string, error) { return b.now.String(), nil }
		for failures := range int32(2) {
			restore := corev1.ContainerStatus{Name: "restore", RestartCount: failures, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}
			restore.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: failures}
			p := reread(ctx, firstPod(o))
			p.Status = corev1.PodStatus{InitContainerStatuses: []corev1.ContainerStatus{restore}}
			Expect(api.Status().Update(ctx, p)).To(Succeed())
			b.settle(ctx, o)
			b.now = b.now.Add(time.Hour)
			Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionFalse, condition.Restoring))
			Expect(note(o, condition.Stalled).Status == metav1.ConditionTrue).To(Equal(failures > 0))
		}
	}, NodeTimeout(time.Minute))

	It("stays Ready while the StatefulSet is made again for a larger volume", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), nil))
		storageClass(ctx, o.Namespace, true)
		bind(ctx, o, o.Namespace)
		b.pods.start(ctx, o)
		b.settle(ctx, o)
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Storage.Size = apiresource.MustParse("20Gi") })
		Eventually(func() *metav1.Time { return setOf(ctx, b.settle(ctx, o)).DeletionTimestamp }).ShouldNot(BeNil()) // admission learns of the class
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))
		orphaned(ctx, o)
		for range 2 {
			Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
			Expect(o.Status.Pods).To(Equal("1/1"))
		}
	}, NodeTimeout(time.Minute))

	It("does not show a conflict with another writer", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		b.Client = interceptor.NewClient(api, interceptor.Funcs{Apply: func(context.Context, client.WithWatch, runtime.ApplyConfiguration, ...client.ApplyOption) error {
			return apierrors.NewConflict(appsv1.Resource("statefulsets"), o.Name, errInjected)
		}})
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.PriorityClassName = "high" })
		Expect(b.reconcile(ctx, o)).Error().To(HaveOccurred())
		Expect(readiness(reread(ctx, o))).To(And(HaveField("Reason", condition.Available), HaveField("ObservedGeneration", o.Generation-1)))
	}, NodeTimeout(time.Minute))

	It("advises more replicas first when the only claim is deleted", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		Expect(api.Delete(ctx, firstClaim(o))).To(Succeed())
		Expect(readiness(b.settle(ctx, o)).Message).To(ContainSubstring("empty volume: set spec.replicas to 3, which keeps all data"))
	}, NodeTimeout(time.Minute))
})
