package plugin

import (
	"net"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

var _ = Describe("status without an operator", func() {
	It("takes its verdict from the pods and the broker", func(ctx SpecContext) {
		b := newBroker(ctx)
		store := func(state condition.State) {
			mb := &v1.MessageBroker{}
			Expect(api.Get(ctx, kube.ObjectKey{Namespace: b.namespace, Name: brokerName}, mb)).To(Succeed())
			mb.Status = v1.MessageBrokerStatus{ObservedGeneration: mb.Generation, Replicas: 1, ReadyReplicas: 1, Mode: v1.ModeCluster, MemberCount: 1}
			condition.Set(&mb.Status.Conditions, mb.Generation, state)
			mb.Status.Conditions = append(mb.Status.Conditions,
				metav1.Condition{Type: condition.ClientsServed, Status: metav1.ConditionTrue, Reason: "Serving", LastTransitionTime: metav1.Now()})
			Expect(api.Status().Update(ctx, mb)).To(Succeed())
		}
		pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "broker", Image: "x"}}}}
		pod.Namespace, pod.Name, pod.Labels = b.namespace, "broker-0", resource.Labels(brokerName)
		Expect(api.Create(ctx, pod)).To(Succeed())
		setReady := func(ready corev1.ConditionStatus) {
			pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}}
			Expect(api.Status().Update(ctx, pod)).To(Succeed())
		}
		expect := func(r result, code int, first string, more ...string) {
			GinkgoHelper()
			Expect(r.code).To(Equal(code), r.out+r.err)
			Expect(r.out).To(HavePrefix("MessageBroker %s/broker: %s", b.namespace, first))
			for _, text := range more {
				Expect(r.out).To(ContainSubstring(text))
			}
		}

		store(condition.OK(condition.Available, ""))
		setReady(corev1.ConditionFalse)
		expect(b.ask(ctx, "status"), ExitNo, "not Ready: PodsNotReady", "replicas     0 of 1 ready", "the condition Ready is True, but 0 of 1 pods are ready")
		expect(b.ask(ctx, "status", "--live=false"), ExitNo, "not Ready: PodsNotReady")
		setReady(corev1.ConditionTrue)
		expect(b.ask(ctx, "status"), 0, "Ready\n", "mode         Cluster of 1 member\n", "available    True, as the operator last saw it: Serving\n")

		closing, err := net.Listen("tcp", "127.0.0.1:0")
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(closing.Close)
		go func() { // ends with the listener
			for conn, err := closing.Accept(); err == nil; conn, err = closing.Accept() {
				conn.Close() //nolint:errcheck // nothing was written
			}
		}()
		expect(run(ctx, b.namespace, nil, "status", "--address", "https://"+closing.Addr().String()), ExitFailed, "unreachable; ")

		store(condition.Waiting(condition.NoQuorum, "long ago"))
		expect(b.ask(ctx, "status"), 0, "Ready\n", "the condition Ready says NoQuorum, but all pods are ready")
		store(condition.Waiting(condition.Rolling, "a change"))
		expect(b.ask(ctx, "status"), ExitNo, "not Ready: Rolling: a change\n")

		store(condition.OK(condition.Available, ""))
		Expect(b.ask(ctx, "drain", "broker").code).To(BeZero())
		expect(b.ask(ctx, "status"), ExitNo, "not Ready: NotServing: ", "draining")
	})
})
