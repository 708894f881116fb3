package replicas_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

const (
	// roundInterval is how often the stand-ins act, and how often a test looks at their results.
	roundInterval = 250 * time.Millisecond
	// keptQueue has the message that a test expects to the end.
	keptQueue, keptMessage = "kept", "confirmed at the start"
)

// A cluster is one MessageBroker in a namespace of its own, with its operator and the stand-ins for Kubernetes.
type cluster struct {
	*WithT
	t            *testing.T
	key          client.ObjectKey
	kubelet      *kubelet
	faults       faults
	withTopology bool
	ahead        time.Duration // of the next operator's clock
	stopOperator func()

	mu      sync.Mutex
	history []string    // printed if the test fails
	ids     []string    // of the clusters to which its pods have belonged
	calls   []string    // of the operator
	ended   []types.UID // pods, by the operator
}

// newCluster starts the stand-ins, but no operator. They end with the test.
func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{WithT: NewWithT(t), t: t, stopOperator: func() {}}
	c.faults.failed, c.faults.retryDue = map[string]bool{}, make(chan struct{}, 1)
	c.SetDefaultEventuallyTimeout(*patience)
	c.SetDefaultEventuallyPollingInterval(roundInterval)
	c.SetDefaultConsistentlyPollingInterval(roundInterval)
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "test-"}}
	c.Expect(api.Create(t.Context(), namespace)).To(Succeed())
	c.key = client.ObjectKey{Namespace: namespace.Name, Name: "broker"}
	c.kubelet = &kubelet{key: c.key, dir: t.TempDir(), network: newNetwork(), logOf: func(pod string) io.Writer { return podLog{c, pod} }}
	for i := range v1.MaxReplicas {
		records.Store(c.host(i)+".", c.kubelet.address(i))
	}
	var rounds sync.WaitGroup
	rounds.Go(func() { c.runRounds(t.Context()) })  // ends with the test
	rounds.Go(func() { c.runRetries(t.Context()) }) // ends with the test
	t.Cleanup(func() {
		c.stopOperator()
		rounds.Wait()
		c.kubelet.awaitEnd()
		if t.Failed() {
			t.Log(strings.Join(c.history, "\n"))
		}
	})
	return c
}

// serving returns a Ready broker with keptMessage.
func serving(t *testing.T, replicas int32, policy v1.DeletionPolicy) *cluster {
	t.Helper()
	c := newCluster(t)
	c.start(specOf(replicas, policy))
	return c
}

func specOf(replicas int32, policy v1.DeletionPolicy) map[string]any {
	return map[string]any{"replicas": replicas, "storage": map[string]any{"deletionPolicy": policy}}
}

func (c *cluster) start(spec map[string]any) {
	c.t.Helper()
	c.startOperator()
	c.create(spec)
	c.awaitReady()
	c.publish()
}

func (c *cluster) runRounds(ctx context.Context) {
	tick := time.NewTicker(roundInterval)
	defer tick.Stop()
	var said string
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		c.round(ctx)
		if r := c.readiness(); r.Reason+": "+r.Message != said {
			said = r.Reason + ": " + r.Message
			c.logf("Ready is %s", said)
		}
	}
}

// round lets each stand-in act once. The next round repeats what an outdated cache has spoiled.
func (c *cluster) round(ctx context.Context) {
	s, err := takeSnapshot(ctx, c.key)
	if err != nil {
		return
	}
	for _, err := range []error{
		s.runStatefulSet(ctx), s.runBudget(ctx), s.runClaims(ctx), s.orphanPods(ctx), s.collectGarbage(ctx), c.kubelet.sync(ctx, s),
	} {
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) && !apierrors.IsAlreadyExists(err) {
			c.logf("stand-in: %v", err)
		}
	}
}

func (c *cluster) logf(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.history = append(c.history, time.Now().Format("04:05.000 ")+fmt.Sprintf(format, args...))
}

// A podLog adds the lines of a broker's log to the history, and notes the id of its cluster.
type podLog struct {
	c   *cluster
	pod string
}

func (l podLog) Write(line []byte) (int, error) {
	l.c.logf("  %s %s", l.pod, strings.TrimSpace(string(line)))
	var said struct{ Msg, Cluster string }
	if json.Unmarshal(line, &said) == nil && said.Msg == "node is a member of a cluster" {
		l.c.mu.Lock()
		defer l.c.mu.Unlock()
		if !slices.Contains(l.c.ids, said.Cluster) {
			l.c.ids = append(l.c.ids, said.Cluster)
		}
	}
	return len(line), nil
}

func read[T any](mu *sync.Mutex, list *[]T) []T {
	mu.Lock()
	defer mu.Unlock()
	return slices.Clone(*list)
}

func (c *cluster) clusterIDs() []string  { return read(&c.mu, &c.ids) }
func (c *cluster) startedPods() []string { return read(&c.kubelet.mu, &c.kubelet.started) }

// named returns an object with a name in the namespace.
func named[T client.Object](c *cluster, o T, name string) T {
	o.SetNamespace(c.key.Namespace)
	o.SetName(name)
	return o
}

// get reads an object.
func get[T client.Object](c *cluster, o T) T {
	c.t.Helper()
	c.Expect(api.Get(c.t.Context(), client.ObjectKeyFromObject(o), o)).To(Succeed())
	return o
}

func (c *cluster) broker() *v1.MessageBroker {
	c.t.Helper()
	return get(c, named(c, &v1.MessageBroker{}, c.key.Name))
}

func (c *cluster) pod(ordinal int) *corev1.Pod {
	return named(c, &corev1.Pod{}, resource.Pod(c.key.Name, ordinal))
}

func (c *cluster) claim(ordinal int) *corev1.PersistentVolumeClaim {
	return named(c, &corev1.PersistentVolumeClaim{}, resource.Claim(c.key.Name, ordinal))
}

func (c *cluster) host(ordinal int) string {
	return resource.PodHost(named(c, &v1.MessageBroker{}, c.key.Name), c.pod(ordinal).Name)
}

func (c *cluster) snapshot() *snapshot {
	c.t.Helper()
	s, err := takeSnapshot(c.t.Context(), c.key)
	c.Expect(err).NotTo(HaveOccurred())
	return s
}

func (c *cluster) claims() []corev1.PersistentVolumeClaim { return c.snapshot().claims }

func (c *cluster) create(spec any) {
	c.t.Helper()
	c.logf("create %+v", spec)
	b := named(c, &v1.MessageBroker{}, c.key.Name)
	b.Spec.Storage.Size.Set(1 << 30)
	text, err := json.Marshal(spec)
	c.Expect(err).NotTo(HaveOccurred())
	c.Expect(json.Unmarshal(text, &b.Spec)).To(Succeed())
	c.Expect(api.Create(c.t.Context(), b)).To(Succeed())
}

// change merges JSON into the spec.
func (c *cluster) change(format string, args ...any) {
	c.t.Helper()
	patch := `{"spec": ` + fmt.Sprintf(format, args...) + `}`
	c.logf("change %s", patch)
	b := named(c, &v1.MessageBroker{}, c.key.Name)
	c.Expect(api.Patch(c.t.Context(), b, client.RawPatch(types.MergePatchType, []byte(patch)))).To(Succeed())
}

func (c *cluster) scale(replicas int) { c.t.Helper(); c.change(`{"replicas": %d}`, replicas) }

// delete deletes an object if there is one.
func (c *cluster) delete(o client.Object) {
	c.t.Helper()
	c.logf("delete %T %s", o, o.GetName())
	c.Expect(client.IgnoreNotFound(api.Delete(c.t.Context(), o, client.PropagationPolicy(metav1.DeletePropagationBackground)))).To(Succeed())
}

// deleteBroker deletes the MessageBroker, but does not wait for its objects. It returns the spec.
func (c *cluster) deleteBroker() v1.MessageBrokerSpec {
	c.t.Helper()
	b := c.broker()
	c.delete(b)
	c.Eventually(func() bool { return apierrors.IsNotFound(api.Get(c.t.Context(), c.key, &v1.MessageBroker{})) }).Should(BeTrue())
	return b.Spec
}

// readiness returns the condition Ready as the cache has it; the zero value if there is none.
func (c *cluster) readiness() metav1.Condition {
	b := &v1.MessageBroker{}
	if cached.Get(c.t.Context(), c.key, b) != nil {
		return metav1.Condition{}
	}
	if ready := apimeta.FindStatusCondition(b.Status.Conditions, condition.Ready); ready != nil {
		return *ready
	}
	return metav1.Condition{}
}

// awaitReason waits until Ready has a reason for the current spec, and a message with some text.
func (c *cluster) awaitReason(reason, text string) {
	c.t.Helper()
	c.Eventually(c.readiness).Should(And(
		HaveField("Reason", reason), HaveField("Message", ContainSubstring(text)), HaveField("ObservedGeneration", c.broker().Generation)))
}

// awaitReady waits until the broker is Ready, and its pods and members are those of the spec.
func (c *cluster) awaitReady() {
	c.t.Helper()
	b := c.broker()
	c.Eventually(func() error { return c.checkReady(b) }).Should(Succeed())
}

func (c *cluster) checkReady(b *v1.MessageBroker) error {
	if r := c.readiness(); r.Status != metav1.ConditionTrue || r.ObservedGeneration != b.Generation {
		return fmt.Errorf("generation %d is not ready: %+v", b.Generation, r)
	}
	var pods corev1.PodList
	if err := api.List(c.t.Context(), &pods, client.InNamespace(c.key.Namespace), client.MatchingLabels(resource.Selector(c.key.Name))); err != nil || len(pods.Items) != b.WantedReplicas() {
		return errors.Join(err, fmt.Errorf("there are %d pods", len(pods.Items)))
	}
	for _, p := range pods.Items {
		if err := c.checkMember(b, &p); err != nil {
			return fmt.Errorf("pod %s: %w", p.Name, err)
		}
	}
	return nil
}

func (c *cluster) checkMember(b *v1.MessageBroker, p *corev1.Pod) error {
	if image := p.Spec.Containers[0].Image; !serves(p) || b.Spec.Image != "" && image != b.Spec.Image {
		return fmt.Errorf("does not serve with the wanted image: it has %s", image)
	}
	claim := c.claim(ordinalOf(p))
	if err := api.Get(c.t.Context(), client.ObjectKeyFromObject(claim), claim); err != nil || isDeleted(claim) {
		return errors.Join(err, errors.New("its claim is deleted"))
	}
	if b.Spec.Standalone != nil && *b.Spec.Standalone {
		return nil
	}
	view, err := c.viewOf(ordinalOf(p))
	if err != nil {
		return err
	}
	for i, m := range view.Members {
		if m.Name != c.pod(i).Name || m.State != adminapi.MemberVoter || !view.Settled || len(view.Members) != b.WantedReplicas() {
			return fmt.Errorf("has the members %+v", view)
		}
	}
	return nil
}

// call calls the admin API of a pod.
func (c *cluster) call(ordinal int, f func(context.Context, *adminapi.Client) error) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), 15*time.Second)
	defer cancel()
	login := named(c, &corev1.Secret{}, resource.AdminSecret(c.key.Name))
	if err := cached.Get(ctx, client.ObjectKeyFromObject(login), login); err != nil {
		return err
	}
	admin, err := adminapi.New(adminapi.Options{
		URL: c.kubelet.adminURL(ordinal), User: resource.AdminUser, Password: string(login.Data[resource.KeyPassword]), TLS: unverified(),
	})
	if err != nil {
		return err
	}
	defer admin.Close()
	return f(ctx, admin)
}

// mustCall repeats a call until it succeeds.
func (c *cluster) mustCall(ordinal int, f func(context.Context, *adminapi.Client) error) {
	c.t.Helper()
	c.Eventually(func() error { return c.call(ordinal, f) }).Should(Succeed())
}

func (c *cluster) viewOf(ordinal int) (view adminapi.Members, err error) {
	err = c.call(ordinal, func(ctx context.Context, admin *adminapi.Client) (err error) {
		view, err = admin.Members(ctx)
		return err
	})
	return view, err
}

func (c *cluster) publish() {
	c.t.Helper()
	c.mustCall(0, func(ctx context.Context, admin *adminapi.Client) error {
		if _, err := admin.DeclareQueue(ctx, "/", keptQueue, object.QueueSpec{Durable: true}); err != nil {
			return err
		}
		_, err := admin.Publish(ctx, adminapi.PublishRequest{RoutingKey: keptQueue, Payload: keptMessage, Properties: &adminapi.Properties{DeliveryMode: 2}})
		return err
	})
}

func (c *cluster) expectMessage() {
	c.t.Helper()
	var got []adminapi.Message
	c.mustCall(0, func(ctx context.Context, admin *adminapi.Client) (err error) {
		got, err = admin.Get(ctx, adminapi.GetRequest{Queue: keptQueue})
		return err
	})
	c.Expect(got).To(ConsistOf(HaveField("Payload", keptMessage)))
}

// expectIntact waits until the broker is Ready, and expects the message and the cluster with which it began.
func (c *cluster) expectIntact() {
	c.t.Helper()
	c.awaitReady()
	c.expectMessage()
	c.Expect(c.clusterIDs()).To(HaveLen(1))
}

// halt stops the containers of pods until resume.
func (c *cluster) halt(ordinals ...int) {
	c.t.Helper()
	c.logf("halt %v", ordinals)
	c.setHalted(ordinals, true)
	for _, i := range ordinals {
		c.Eventually(func() bool { return resource.Runs(get(c, c.pod(i))) }).Should(BeFalse())
	}
}

func (c *cluster) resume(ordinals ...int) {
	c.logf("resume %v", ordinals)
	c.setHalted(ordinals, false)
}

func (c *cluster) setHalted(ordinals []int, halted bool) {
	c.kubelet.locked(func() {
		for _, i := range ordinals {
			c.kubelet.halted[i] = halted
		}
	})
}

// emptyVolumes restarts the containers of pods together, without their data.
func (c *cluster) emptyVolumes(ordinals ...int) {
	c.t.Helper()
	c.halt(ordinals...)
	for _, i := range ordinals {
		volume := c.kubelet.root(get(c, c.claim(i)))
		c.Expect(errors.Join(os.RemoveAll(volume), os.Mkdir(volume, 0o700))).To(Succeed())
	}
	c.resume(ordinals...)
}
