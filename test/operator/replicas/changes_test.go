package replicas_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/types"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	policyv1 "k8s.io/api/policy/v1"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// awaitCondition waits until the broker has a condition.
func (c *cluster) awaitCondition(kind string, status metav1.ConditionStatus, reason string) {
	c.t.Helper()
	c.Eventually(c.broker).Should(HaveField("Status.Conditions", ContainElement(And(HaveField("Type", kind), HaveField("Status", status), HaveField("Reason", reason)))))
}

// events returns the events so far.
func (c *cluster) events() []eventsv1.Event {
	c.t.Helper()
	var events eventsv1.EventList
	c.Expect(api.List(c.t.Context(), &events, client.InNamespace(c.key.Namespace))).To(Succeed())
	return events.Items
}

// warnings returns the reasons of the Warning events so far.
func (c *cluster) warnings() (reasons []string) {
	c.t.Helper()
	for _, e := range c.events() {
		if e.Type == corev1.EventTypeWarning {
			reasons = append(reasons, e.Reason)
		}
	}
	return reasons
}

const smallSegments = `"configuration": {"additional": {"storage": {"segmentBytes": 33554432}}}`

func TestKeyThatMustBeEqualIsRefusedUntilHibernation(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionRetain)
	c.change(`{%s}`, smallSegments)
	c.awaitReason(condition.InvalidConfiguration, "storage.segmentBytes must be equal on all members")
	c.delete(c.pod(1))
	c.Eventually(c.startedPods).Should(HaveLen(4))
	c.Eventually(c.broker).Should(HaveField("Status.Members", HaveEach(HaveField("Obstacle", ""))))

	c.scale(0)
	c.awaitReason(condition.Hibernated, "")
	c.scale(3)
	c.expectIntact()
	c.mustCall(0, func(ctx context.Context, admin *adminapi.Client) error {
		state, err := admin.Config(ctx)
		c.Expect(string(state.Config)).To(ContainSubstring(`"segmentBytes":524288`)) // see confine
		return err
	})
}

func TestSinglePodGetsAKeyThatMustBeEqualBeforeItGrows(t *testing.T) {
	t.Parallel()
	c := serving(t, 1, v1.DeletionRetain)
	c.change(`{"replicas": 3, %s}`, smallSegments)
	c.expectIntact()
	c.Expect(c.startedPods()[:2]).To(Equal([]string{"broker-0", "broker-0"}))
}

func TestSinglePodIsRestartedAfterScaling(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionRetain)
	c.scale(1)
	c.awaitReady()
	c.change(`{"image": %q}`, brokenImage)
	c.awaitCondition(condition.ClientsServed, metav1.ConditionFalse, condition.BrokerUnavailable)
	c.change(`{"image": "broker:2"}`)
	c.expectIntact()
}

func TestBegunRestartContinuesBesideAnInvalidField(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionRetain)
	c.change(`{"image": "broker:2"}`)
	c.awaitReason(condition.Rolling, "")
	c.change(`{"podTemplate": {"spec": {"hostPID": true}}}`)
	c.awaitReason(condition.InvalidConfiguration, "hostPID")
	c.Eventually(c.startedPods).Should(HaveLen(6))
	c.change(`{"podTemplate": null}`)
	c.expectIntact()
	c.Expect(c.startedPods()).To(HaveLen(6))
}

func TestFailingTemplateIsTakenBackWhenItCostsTheQuorum(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionRetain)
	c.change(`{"image": %q}`, brokenImage)
	c.awaitReason(condition.Rolling, "pod broker-2: container broker waits: ImagePullBackOff")
	c.delete(c.pod(1))
	c.awaitReason(condition.NoQuorum, "pod broker-1: container broker waits: ImagePullBackOff")
	c.stopOperator()
	c.ahead = time.Minute // the pods have had their time to start
	c.startOperator()
	c.awaitReason(condition.TemplateFails, "ImagePullBackOff")
	c.Eventually(c.broker).Should(HaveField("Status.Pods", "3/3"))
	c.expectMessage()

	c.change(`{"image": null}`)
	c.expectIntact()
	c.Expect(c.startedPods()[3:]).To(ConsistOf("broker-1", "broker-2"))
	c.change(`{"image": %q}`, brokenImage)
	c.awaitReason(condition.Rolling, "pod broker-2: container broker waits: ImagePullBackOff")
}

func TestTemplateThatHasServedIsNotTakenBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.ahead = time.Minute
	c.start(specOf(3, v1.DeletionRetain))
	c.change(`{"image": "broker:2", %s}`, c.closedWindow())
	c.awaitCondition(condition.RestartPending, metav1.ConditionTrue, condition.OutsideWindow)
	for _, ordinal := range []int{2, 1} {
		c.delete(c.pod(ordinal))
		c.Eventually(c.startedPods).Should(HaveLen(6 - ordinal))
		c.Eventually(c.broker).Should(HaveField("Status.Members", HaveEach(HaveField("Obstacle", ""))))
	}
	generation := c.snapshot().set.Generation
	c.halt(1, 2)
	c.awaitReason(condition.NoQuorum, "pod broker-1: container broker waits: CrashLoopBackOff; pod broker-2: container broker waits")
	c.resume(1, 2)
	c.awaitReason(condition.Available, "")
	c.Expect(c.snapshot().set.Generation).To(Equal(generation))
}

func (c *cluster) closedWindow() string {
	return `"maintenanceWindows": [{"start": "` + time.Now().UTC().Add(6*time.Hour).Format("15:04") + `", "duration": "1h"}]`
}

func TestGrowthThatNeedsARestartNamesTheWindow(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.start(map[string]any{"standalone": true})
	c.change(`{"standalone": false, "replicas": 3, %s}`, c.closedWindow())
	c.awaitReason(condition.OutsideWindow, "must restart before the broker can grow")
	c.change(`{"maintenanceWindows": null}`)
	c.expectIntact()
}

func TestMoveIsUndone(t *testing.T) {
	t.Parallel()
	for class, former := range map[string]string{missingClass: "null", unusableClass: `"` + storageClass + `"`} {
		t.Run(class, func(t *testing.T) {
			t.Parallel()
			c := serving(t, 3, v1.DeletionRetain)
			c.change(`{"storage": {"storageClassName": %q}}`, class)
			c.Eventually(c.claims).Should(ContainElement(classIs(class)))
			c.awaitReason(condition.Rolling, "pod broker-2: ")
			c.Eventually(func() []corev1.Pod { return c.snapshot().pods }).Should(HaveLen(3)) // the claim is bound by now, if it can be
			c.change(`{"storage": {"storageClassName": %s}}`, former)
			c.expectIntact()
			c.Expect(c.claims()).To(HaveEach(classIs(storageClass)))
		})
	}
}

func TestGrowthWithAnotherClass(t *testing.T) {
	t.Parallel()
	c := serving(t, 1, v1.DeletionRetain)
	c.change(`{"replicas": 3, "storage": {"storageClassName": "fast"}}`)
	c.expectIntact()
	c.Expect(c.claims()).To(HaveEach(classIs("fast")))
	c.Expect(c.startedPods()).To(ConsistOf("broker-0", "broker-1", "broker-2", "broker-0"))
}

func TestOutagesAreWarningsAndStall(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionRetain)
	c.change(`{"image": "broker:2"}`)
	c.awaitReady()
	c.Expect(c.warnings()).To(BeEmpty())
	c.Expect(c.broker().Status).To(And(HaveField("Mode", v1.ModeCluster), HaveField("MemberCount", int32(3))))

	c.change(`{"progressDeadline": "2s"}`)
	c.halt(1)
	c.awaitCondition(condition.Stalled, metav1.ConditionTrue, condition.ProgressDeadlineExceeded)
	c.awaitCondition(condition.ClientsServed, metav1.ConditionTrue, condition.Available)
	c.halt(2)
	c.awaitCondition(condition.ClientsServed, metav1.ConditionFalse, condition.NoQuorum)
	c.Eventually(c.warnings).Should(ContainElements(condition.Degraded, condition.ProgressDeadlineExceeded, condition.NoQuorum))
	c.resume(1, 2)
	c.expectIntact()
	c.Expect(c.broker().Status.Conditions).NotTo(ContainElement(HaveField("Type", condition.Stalled)))
}

func TestChangesKeepTheirReasonToTheEnd(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionRetain)
	began := time.Now()
	c.change(`{"image": "broker:2"}`)
	c.awaitReady()
	c.scale(1)
	c.awaitReady()
	events := slices.DeleteFunc(c.events(), func(e eventsv1.Event) bool { // a change is Pending until the StatefulSet shows it
		return e.EventTime.Time.Before(began) || strings.Contains(e.Note, "was not reconciled")
	})
	c.Expect(events).NotTo(ContainElement(HaveField("Reason", BeElementOf(condition.Degraded, condition.Pending))))
}

func TestShrinkingWaitsForAPodThatStays(t *testing.T) {
	t.Parallel()
	c := serving(t, 5, v1.DeletionRetain)
	c.halt(0)
	c.awaitReason(condition.Degraded, "pod broker-0")
	c.scale(3)
	c.awaitReason(condition.Scaling, "pod broker-0")
	c.Expect(c.viewOf(1)).To(WithTransform(adminapi.Members.Wanted, HaveLen(5)))
	c.resume(0)
	c.expectIntact()
}

func TestMembersWithoutACPURequestAreReported(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionRetain)
	c.change(`{"resources": {"limits": {"memory": "1Gi"}}}`)
	c.awaitCondition(condition.CPURequested, metav1.ConditionFalse, condition.NoRequest)
	c.Eventually(c.warnings).Should(ContainElement(condition.NoRequest))
	c.change(`{"resources": {"requests": {"cpu": "200m"}}}`)
	c.awaitReady()
	c.Expect(c.broker().Status.Conditions).NotTo(ContainElement(HaveField("Type", condition.CPURequested)))
}

func TestSecondBudgetIsReported(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionRetain)
	second := named(c, &policyv1.PodDisruptionBudget{}, "team")
	second.Spec.Selector = &metav1.LabelSelector{MatchLabels: resource.Selector(c.key.Name)}
	c.Expect(api.Create(t.Context(), second)).To(Succeed())
	c.change(`{"image": "broker:2"}`)
	c.awaitReason(condition.EvictionRefused, "spec.podDisruptionBudget.enabled")
	c.awaitCondition(condition.Stalled, metav1.ConditionTrue, condition.EvictionRefused)
	c.delete(second)
	c.expectIntact()
}

func TestEachMissingPodIsExplained(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionRetain)
	one := corev1.ResourceList{corev1.ResourcePods: apiresource.MustParse("1")}
	quota := named(c, &corev1.ResourceQuota{Spec: corev1.ResourceQuotaSpec{Hard: one}}, "pods")
	c.Expect(api.Create(t.Context(), quota)).To(Succeed())
	quota.Status = corev1.ResourceQuotaStatus{Hard: one, Used: one}
	c.Expect(api.Status().Update(t.Context(), quota)).To(Succeed())
	c.delete(c.pod(1))
	c.delete(c.pod(2))
	c.Eventually(c.readiness).Should(HaveField("Message", MatchRegexp("broker-1: it cannot be created: .*quota.*broker-2: it cannot be created: .*quota")))
}

func classIs(name string) types.GomegaMatcher {
	return HaveField("Spec.StorageClassName", HaveValue(Equal(name)))
}

func TestVolumesMoveToAnotherClass(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionRetain)
	c.change(`{"storage": {"storageClassName": %q}}`, missingClass)
	c.awaitReason(condition.Rolling, `data-broker-2 has no volume of storage class "standrad"`)
	c.Expect(c.claims()).To(ConsistOf(classIs(storageClass), classIs(storageClass), classIs(missingClass)))

	c.change(`{"storage": {"storageClassName": "fast", "size": "2Gi"}}`)
	c.expectIntact()
	c.Expect(c.claims()).To(HaveEach(classIs("fast")))
	c.Expect(c.startedPods()[3:]).To(Equal([]string{"broker-2", "broker-1", "broker-0"}))
	c.Expect(c.warnings()).To(BeEmpty())
}

func TestSingleVolumeMovesThroughThreeReplicas(t *testing.T) {
	t.Parallel()
	c := serving(t, 1, v1.DeletionDelete)
	c.change(`{"storage": {"storageClassName": "fast"}}`)
	c.awaitReason(condition.OtherClass, "set spec.replicas to 3")
	for _, replicas := range []int{3, 1} {
		c.scale(replicas)
		c.expectIntact()
	}
	c.Eventually(c.claims).Should(ConsistOf(classIs("fast")))
}

func TestDeletedClaimOfASinglePodIsRescuedByScaling(t *testing.T) {
	t.Parallel()
	c := serving(t, 1, v1.DeletionRetain)
	before := len(c.callsSince(0, ""))
	c.delete(c.claim(0))
	c.awaitReason(condition.ClaimDeleted, "set spec.replicas to 3")
	c.Expect(c.callsSince(before, "DELETE")).To(BeEmpty())
	c.scale(3)
	c.expectIntact()
}
