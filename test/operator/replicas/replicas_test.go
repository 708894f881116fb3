package replicas_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

func TestScalingRestartsNoPod(t *testing.T) {
	t.Parallel()
	for policy, claimsAtEnd := range map[v1.DeletionPolicy]int{v1.DeletionRetain: 5, v1.DeletionDelete: 1} {
		t.Run(string(policy), func(t *testing.T) {
			t.Parallel()
			c := serving(t, 1, policy)
			for _, replicas := range []int{3, 5, 3, 1} {
				c.scale(replicas)
				c.expectIntact()
				c.Expect(c.broker().Status.Pods).To(Equal(fmt.Sprintf("%d/%d", replicas, replicas)))
			}
			c.Expect(c.startedPods()).To(ConsistOf("broker-0", "broker-1", "broker-2", "broker-3", "broker-4"))
			c.Eventually(c.claims).Should(HaveLen(claimsAtEnd))

			c.scale(3) // on the volumes of removed members, if they were retained
			c.expectIntact()
		})
	}
}

func TestHibernation(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionDelete)
	for _, replicas := range []int{3, 1} { // one pod alone would have no quorum
		c.scale(0)
		c.awaitReason(condition.Hibernated, "")
		c.awaitReady()
		c.Expect(c.claims()).To(HaveLen(3))
		c.scale(replicas)
		c.expectIntact()
	}
}

func TestBrokerIsCreatedAgainOnRetainedVolumes(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionRetain)
	c.deleteBroker()
	c.Eventually(func() []corev1.Pod { return c.snapshot().pods }).Should(BeEmpty())
	c.delete(c.claim(0)) // the others show that there is a cluster
	c.Eventually(c.claims).Should(HaveLen(2))
	c.create(specOf(1, v1.DeletionRetain))
	c.expectIntact()
}

func TestBrokerIsCreatedAgainWhileItsVolumesAreDeleted(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int32{1, 3} {
		t.Run(fmt.Sprint(replicas), func(t *testing.T) {
			t.Parallel()
			c := serving(t, replicas, v1.DeletionDelete)
			c.kubelet.locked(func() { c.kubelet.slow = true })
			c.create(c.deleteBroker())
			c.Eventually(c.broker).Should(HaveField("Status.Conditions", ContainElement(HaveField("Reason", condition.ClaimDeleted))))
			c.kubelet.locked(func() { c.kubelet.slow = false })
			c.awaitReady()
			c.Expect(c.clusterIDs()).To(HaveLen(2))
		})
	}
}

func TestRollingChange(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionRetain)
	c.change(`{"image": "broker:2"}`)
	c.awaitReason(condition.Rolling, "of 3 pods have the current template")
	c.Eventually(func() error {
		pods := c.snapshot().pods
		c.Expect(len(slices.DeleteFunc(pods, func(p corev1.Pod) bool { return !resource.Runs(&p) || isDeleted(&p) }))).To(BeNumerically(">=", 2))
		return c.checkReady(c.broker())
	}).Should(Succeed())
	c.expectIntact()
	c.Expect(c.startedPods()[3:]).To(Equal([]string{"broker-2", "broker-1", "broker-0"}))
	c.Expect(c.broker().Status.Image).To(Equal("broker:2"))
}

func TestFailingTemplateStopsAtTheFirstPod(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionRetain)
	c.change(`{"image": %q}`, brokenImage)
	c.awaitReason(condition.Rolling, "pod broker-2: container broker waits: ImagePullBackOff")
	c.expectMessage()

	c.halt(1) // its container returns by itself, unless the operator replaces the pod
	c.awaitReason(condition.NoQuorum, "pod broker-1: container broker waits: CrashLoopBackOff")
	c.resume(1)
	c.awaitReason(condition.Rolling, "1 of 3 pods have the current template")
	forget := client.RawPatch(types.MergePatchType, []byte(`{"status": {"image": null}}`)) // as in a MessageBroker that is created again
	c.Expect(api.Status().Patch(t.Context(), c.broker(), forget)).To(Succeed())
	c.Eventually(func() string { return c.broker().Status.Image }).Should(Equal(firstImage))

	c.change(`{"image": null}`)
	c.expectIntact()
	c.Expect(c.startedPods()[3:]).To(Equal([]string{"broker-2"}))
}

func TestTemplateThatFailsInAllPodsIsReverted(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionRetain)
	c.scale(0)
	c.awaitReady()
	c.change(`{"replicas": 3, "image": %q}`, brokenImage)
	c.awaitReason(condition.Pending, "pod broker-2: container broker waits: ImagePullBackOff")
	c.change(`{"image": null}`)
	c.expectIntact()
}

func TestLostVolumeIsReplaced(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*cluster, int){
		"deleted claim":  func(c *cluster, ordinal int) { c.delete(c.claim(ordinal)) },
		"emptied volume": func(c *cluster, ordinal int) { c.emptyVolumes(ordinal) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := serving(t, 3, v1.DeletionRetain)
			for _, ordinal := range []int{0, 2} {
				lose(c, ordinal)
				c.expectIntact()
			}
			c.Expect(c.viewOf(0)).To(HaveField("Members", HaveExactElements(
				HaveField("Number", BeNumerically(">", 3)), HaveField("Number", BeNumerically("<=", 3)), HaveField("Number", BeNumerically(">", 3)))))
		})
	}
}

func TestLastPodGetsANewVolumeBeforeTheOthersLeave(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionDelete)
	c.delete(c.claim(0))
	c.scale(1)
	c.expectIntact()
}

func TestLostQuorumIsRecoveredByForce(t *testing.T) {
	t.Parallel()
	for survivor, lost := range map[int][]int{0: {1, 2}, 2: {0, 1}} {
		t.Run(fmt.Sprint(survivor), func(t *testing.T) {
			t.Parallel()
			c := serving(t, 3, v1.DeletionDelete)
			c.mustCall(survivor, func(ctx context.Context, admin *adminapi.Client) error { // it has the message afterwards
				_, err := admin.Get(ctx, adminapi.GetRequest{Queue: keptQueue})
				return err
			})
			c.emptyVolumes(lost...)
			c.awaitReason(condition.QuorumLost, fmt.Sprintf("--accept-data-loss --pod broker-%d", survivor))
			c.Expect(c.claims()).To(HaveEach(HaveField("DeletionTimestamp", BeNil())))
			c.Expect(c.clusterIDs()).To(HaveLen(1))

			c.mustCall(survivor, func(ctx context.Context, admin *adminapi.Client) error {
				_, err := admin.ForceNewCluster(ctx, adminapi.ForceRequest{AcceptDataLoss: true})
				return err
			})
			c.awaitReady()
			c.expectMessage()
			c.Expect(c.clusterIDs()).To(HaveLen(2))
			c.Expect(c.startedPods()).To(HaveLen(3))
		})
	}
}

// With standalone set, the template is that of operators without replicas.
func TestPodWithoutPeerListenerRestartsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.start(map[string]any{"standalone": true})
	before := c.snapshot().set.Generation
	c.change(`{"standalone": null, "replicas": 3}`)
	c.awaitReason(condition.UpgradeRequired, "set spec.standalone to false")
	c.expectMessage()
	c.Expect(get(c, named(c, &appsv1.StatefulSet{}, c.key.Name)).Generation).To(Equal(before))

	c.change(`{"standalone": false}`)
	c.expectIntact()
	c.Expect(c.startedPods()).To(ConsistOf("broker-0", "broker-0", "broker-1", "broker-2"))
}

// An older image may not start with the variables of a member.
func TestHibernatedBrokerWithAnOlderImageGetsNoPeerListener(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.start(map[string]any{"standalone": true, "image": "broker:0"})
	c.change(`{"standalone": null, "image": null, "replicas": 0}`)
	c.awaitReady()
	c.scale(3)
	c.awaitReason(condition.UpgradeRequired, "spec.image to a newer version")
	c.expectMessage()
	c.Expect(c.clusterIDs()).To(BeEmpty())

	c.change(`{"image": "broker:2"}`)
	c.expectIntact()
}

func TestLiveChangesRestartNoPod(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionRetain)
	c.change(`{"configuration": {"limits": {"connections": 77}}}`)
	c.awaitReady()
	for i := range 3 {
		c.mustCall(i, func(ctx context.Context, admin *adminapi.Client) error {
			state, err := admin.Config(ctx)
			c.Expect(err == nil && !strings.Contains(string(state.Config), `"connections":77`)).To(BeFalse(), "pod %d has %s", i, state.Config)
			return err
		})
	}

	c.change(`{"storage": {"size": "2Gi"}}`)
	c.Eventually(c.claims).Should(HaveEach(Satisfy(func(v corev1.PersistentVolumeClaim) bool { return v.Status.Capacity.Storage().String() == "2Gi" })))
	c.expectIntact()
	c.Expect(c.snapshot().set.Spec.VolumeClaimTemplates[0].Spec.Resources.Requests.Storage().String()).To(Equal("2Gi"))
	c.Expect(c.startedPods()).To(HaveLen(3))
}

// callsSince returns the operator's calls after the first n that contain a text.
func (c *cluster) callsSince(n int, text string) []string {
	return slices.DeleteFunc(read(&c.mu, &c.calls)[n:], func(call string) bool { return !strings.Contains(call, text) })
}

// The status follows the leaderships and the usage, so it is steady only when those are.
func TestSteadyClusterCausesNoWrites(t *testing.T) {
	t.Parallel()
	c := serving(t, 3, v1.DeletionDelete)
	c.Eventually(func() []string {
		c.stopOperator()
		before := len(c.callsSince(0, ""))
		c.startOperator()
		for reconciles := range 3 {
			c.Expect(c.requestReconcile(t.Context())).To(Succeed())
			c.Eventually(func() int { return len(c.callsSince(before, "/v1/overview")) }).Should(BeNumerically(">", reconciles))
		}
		writes := slices.DeleteFunc(c.callsSince(before, ""), func(call string) bool { return strings.HasPrefix(call, "GET ") })
		c.Expect(writes).To(Or(BeEmpty(), HaveEach(HaveSuffix("/messagebrokers/broker/status"))))
		return writes
	}).Should(BeEmpty())
	c.Expect(c.startedPods()).To(HaveLen(3))
}

func (c *cluster) awaitSynced(o v1.Topology) {
	c.t.Helper()
	c.Eventually(func() bool { return condition.IsReady(get(c, o).Common().Conditions) }).Should(BeTrue())
}

func (c *cluster) declareQueue(name string) *v1.Queue {
	c.t.Helper()
	q := named(c, &v1.Queue{}, name)
	q.Spec.BrokerRef.Name = c.key.Name
	c.Expect(api.Create(c.t.Context(), q)).To(Succeed())
	c.awaitSynced(q)
	return q
}

func TestTopologyThroughFailovers(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.withTopology = true
	c.start(specOf(1, v1.DeletionRetain))
	u := named(c, &v1.User{}, "app")
	u.Spec.BrokerRef.Name = c.key.Name
	c.Expect(api.Create(t.Context(), u)).To(Succeed())
	c.awaitSynced(u)
	hosts := func() string {
		return string(get(c, named(c, &corev1.Secret{}, v1.DefaultSecretName(u.Name))).Data["hosts"])
	}
	c.scale(3)
	c.awaitReady()
	c.Eventually(hosts).Should(Equal(c.host(0) + "," + c.host(1) + "," + c.host(2)))

	first := c.declareQueue("first")
	applied, before := *first.Status.Applied, len(c.callsSince(0, ""))
	for i := range 3 { // the operator is connected to one of them
		c.halt(i)
		c.declareQueue(fmt.Sprintf("without-%d", i))
		c.resume(i)
		c.awaitReady()
	}
	c.Expect(c.callsSince(before, "POST /v1/apply")).To(HaveLen(3))
	c.scale(1)
	c.awaitReady()
	c.declareQueue("last")
	c.Eventually(hosts).Should(BeEmpty())

	c.Expect(get(c, first).Status.Applied).To(HaveValue(Equal(applied)))
	var events eventsv1.EventList
	c.Expect(api.List(t.Context(), &events, client.InNamespace(c.key.Namespace))).To(Succeed())
	for _, e := range events.Items {
		if e.Regarding.Kind != "MessageBroker" {
			c.Expect(e.Reason).To(BeElementOf(condition.Synced, condition.BrokerUnavailable, condition.Pending), e.Note)
		}
	}
}
