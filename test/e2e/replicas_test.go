package e2e_test

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// replicated is the broker of testdata/replicas.yaml.
type replicated struct {
	namespace
	service     listener
	credentials account
}

const (
	replicatedBroker = "messagebroker/main"
	// nextImage is that of the operator's brokers under another name; hack/e2e loads it.
	nextImage     = "localhost/turnstone-broker:next"
	changeTimeout = 4 * time.Minute
)

var _ = Describe("A broker with replicas", Ordered, func() {
	r := &replicated{namespace: "replicas"}
	limit := NodeTimeout(2 * changeTimeout)

	BeforeAll(r.create, limit)

	It("grows to 3 and 5 pods without a restart or a reconnect", func(ctx SpecContext) {
		for _, n := range []int{3, 5} {
			before := r.runs(ctx)
			t := r.under(ctx, fmt.Sprint("growth to ", n), func() { r.scale(ctx, n) })
			Expect(t.failures()).To(BeEmpty())
			Expect(r.runs(ctx)).To(ContainElements(before))
		}
		s, err := r.secret(ctx, "main-default-user")
		Expect(err).NotTo(HaveOccurred())
		Expect(strings.Split(s["hosts"], ",")).To(And(HaveLen(5), ContainElement("main-4.main-nodes.replicas.svc")))
		_, err = r.kubectl(ctx, "scale", replicatedBroker, "--replicas=4")
		Expect(err).To(MatchError(ContainSubstring("a majority must agree")))
	}, limit)

	It("shrinks to 3 pods on different nodes, and deletes the other volumes", func(ctx SpecContext) {
		before := r.runs(ctx)
		r.under(ctx, "shrinking to 3", func() { r.scale(ctx, 3) })
		Expect(before).To(ContainElements(r.runs(ctx)))
		Eventually(ctx, r.claims).Should(HaveLen(3))
		Expect(r.must(ctx, "get", replicatedBroker)).To(ContainSubstring(" 3/3 "))
		Expect(r.membersByNode(ctx)).To(HaveLen(3))
	}, limit)

	It("restarts one pod at a time for an image, and for a configuration", func(ctx SpecContext) {
		for name, spec := range map[string]string{"image": `{"image": "` + nextImage + `"}`, "configuration": `{"configuration": {"minTLSVersion": "1.3"}}`} {
			before := r.runs(ctx)
			r.under(ctx, "another "+name, func() { r.change(ctx, spec); r.settles(ctx, 3) })
			Expect(r.runs(ctx)).NotTo(ContainElement(BeElementOf(before)))
		}
	}, limit)

	It("stops a failing change at the first pod, and takes it back", func(ctx SpecContext) {
		before := r.runs(ctx)
		r.under(ctx, "a failing image", func() {
			r.change(ctx, `{"image": "localhost/missing:1", "imagePullPolicy": "Never"}`)
			Eventually(ctx, r.waitingFor).Should(ContainElement(And(ContainSubstring("Rolling"), ContainSubstring("pod main-2"), ContainSubstring("ErrImageNeverPull"))))
			r.change(ctx, `{"image": "`+nextImage+`", "imagePullPolicy": null}`)
			r.settles(ctx, 3)
		})
		Expect(r.runs(ctx)).To(ContainElements(before[:2]))
	}, limit)

	It("replaces a deleted volume", func(ctx SpecContext) {
		const claim = "persistentvolumeclaim/data-main-0"
		before := r.must(ctx, "get", claim, "-o", "jsonpath={.metadata.uid}")
		r.under(ctx, "a deleted volume", func() {
			r.must(ctx, "delete", claim, "--wait=false")
			Eventually(ctx, r.field).WithArguments(claim, "{.metadata.uid}").WithTimeout(changeTimeout).ShouldNot(BeElementOf("", before))
			r.settles(ctx, 3)
		})
	}, limit)

	It("serves while the node with most leaders has no power", func(ctx SpecContext) {
		members := r.membersByNode(ctx)
		node := slices.MaxFunc(slices.Sorted(maps.Keys(members)), func(a, b string) int { return int(members[a].Leads - members[b].Leads) })
		t := r.start(ctx, "power loss under "+members[node].Name)
		DeferCleanup(func(ctx SpecContext) { Expect(returnPower(ctx, node)).To(Succeed()) }, limit) // wherever the test ended
		Expect(losePower(ctx, node)).To(Succeed())
		r.must(ctx, "wait", "node/"+node, "--for=condition=Ready=Unknown", "--timeout=2m")
		t.goOn(ctx)
		Expect(returnPower(ctx, node)).To(Succeed())
		r.must(ctx, "wait", "node/"+node, "--for=condition=Ready", "--timeout=2m")
		r.settles(ctx, 3)
		t.finish(ctx)
		Expect(t.disconnects).To(And(HaveLen(1), HaveKey(members[node].Name)), "clients of the other pods stay connected: %v", t.failures())
	}, limit)

	It("serves while each node in turn is drained", func(ctx SpecContext) {
		for _, node := range strings.Fields(r.must(ctx, "get", "nodes", "-o", "jsonpath={.items[*].metadata.name}")) {
			DeferCleanup(func(ctx SpecContext) { r.must(ctx, "uncordon", node) }, limit) // wherever the test ended
			r.under(ctx, "drain of "+node, func() {
				r.must(ctx, "drain", node, "--ignore-daemonsets", "--delete-emptydir-data", "--pod-selector=app.kubernetes.io/name=turnstone", "--timeout=3m")
				r.must(ctx, "uncordon", node)
				r.settles(ctx, 3)
			})
		}
	}, limit)

	It("shrinks to one pod", func(ctx SpecContext) {
		before := r.runs(ctx)
		r.under(ctx, "shrinking to 1", func() { r.scale(ctx, 1) })
		Expect(r.runs(ctx)).To(Equal(before[:1]))
		Eventually(ctx, r.claims).Should(HaveLen(1))
	}, limit)

	It("is gone with its namespace", func(ctx SpecContext) { Expect(r.remove(ctx)).To(Succeed()) }, limit)
})

var _ = Describe("A broker with three pods", Label("gate"), func() {
	It("keeps every confirmed message when a pod is lost", func(ctx SpecContext) {
		r := &replicated{namespace: "replicas"}
		r.create(ctx)
		r.scale(ctx, 3)
		before := r.runs(ctx)
		r.under(ctx, "a lost pod", func() {
			r.must(ctx, "delete", "pod/main-0", "--grace-period=1")
			r.settles(ctx, 3)
		})
		Expect(r.runs(ctx)).To(And(ContainElements(before[1:]), Not(ContainElement(before[0]))))
		Expect(r.remove(ctx)).To(Succeed())
	}, NodeTimeout(2*changeTimeout))
})

// create starts the broker with one pod.
func (r *replicated) create(ctx SpecContext) {
	Expect(r.remove(ctx)).To(Succeed()) // of a run before that failed
	r.must(ctx, "apply", "--server-side", "-f", "testdata/replicas.yaml")
	_, err := r.apply(ctx, copyQueues(), "apply", "--server-side", "-f", "-")
	Expect(err).NotTo(HaveOccurred())
	r.settles(ctx, 1)
	s, err := r.secret(ctx, "main-default-user")
	Expect(err).NotTo(HaveOccurred())
	r.credentials = account{s["username"], s["password"]}
	r.service = listener{host: s["host"], roots: x509.NewCertPool(), ip: r.must(ctx, "get", "service/main", "-o", "jsonpath={.spec.clusterIP}")}
	Expect(r.service.roots.AppendCertsFromPEM([]byte(s["ca.crt"]))).To(BeTrue())
}

// copyQueues returns short queues that get every message too. They lie in many shards, so that a confirm needs the leaders on all pods.
func copyQueues() string {
	const pair = `---
{apiVersion: messaging.turnstone.dev/v1alpha1, kind: Queue, metadata: {name: %[1]s}, spec: {brokerRef: {name: main}, maxLength: 10}}
---
{apiVersion: messaging.turnstone.dev/v1alpha1, kind: Binding, metadata: {name: %[1]s}, spec: {brokerRef: {name: main}, source: amq.topic, destination: %[1]s, routingKey: "plant.#"}}
`
	var manifests strings.Builder
	for i := range 8 {
		fmt.Fprintf(&manifests, pair, fmt.Sprint("copy-", i))
	}
	return manifests.String()
}

func (r *replicated) change(ctx context.Context, spec string) {
	GinkgoHelper()
	r.must(ctx, "patch", replicatedBroker, "--type=merge", "-p", `{"spec": `+spec+`}`)
}

func (r *replicated) scale(ctx SpecContext, n int) {
	GinkgoHelper()
	r.must(ctx, "scale", replicatedBroker, fmt.Sprint("--replicas=", n))
	r.settles(ctx, n)
}

// settles waits until all objects are Ready, and some pods serve.
func (r *replicated) settles(ctx SpecContext, pods int) {
	GinkgoHelper()
	Eventually(ctx, func(g Gomega) {
		g.Expect(r.serving(ctx)).To(HaveLen(pods))
		g.Expect(r.waitingFor(ctx)).To(BeEmpty())
	}).WithTimeout(changeTimeout).WithPolling(time.Second).Should(Succeed())
}

// under runs an action under traffic on all pods.
func (r *replicated) under(ctx SpecContext, name string, action func()) *traffic {
	GinkgoHelper()
	t := r.start(ctx, name)
	action()
	t.finish(ctx)
	return t
}

func (r *replicated) start(ctx SpecContext, name string) *traffic {
	GinkgoHelper()
	pods := r.serving(ctx)
	for pod, ip := range pods { // a NetworkPolicy takes a moment to know a new pod
		Eventually(ctx, listener{host: r.service.host, roots: r.service.roots, ip: ip}.serial).WithArguments(portAMQPS).ShouldNot(BeEmpty(), pod)
	}
	t := startTraffic(name, "events", r.service, pods, r.credentials)
	t.goOn(ctx)
	return t
}

// pods returns the broker's pods, by ordinal.
func (r *replicated) pods(ctx context.Context) []corev1.Pod {
	GinkgoHelper()
	var list corev1.PodList
	Expect(json.Unmarshal([]byte(r.must(ctx, "get", "pods", "-o", "json")), &list)).To(Succeed())
	return list.Items
}

// serving returns the IP addresses of the ready pods, by name.
func (r *replicated) serving(ctx context.Context) map[string]string {
	ips := map[string]string{}
	for _, p := range r.pods(ctx) {
		ready := func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue }
		if p.DeletionTimestamp.IsZero() && slices.ContainsFunc(p.Status.Conditions, ready) {
			ips[p.Name] = p.Status.PodIP
		}
	}
	return ips
}

// runs identifies the process of each pod.
func (r *replicated) runs(ctx context.Context) (runs []string) {
	for _, p := range r.pods(ctx) {
		runs = append(runs, fmt.Sprint(p.Name, " ", p.UID, " ", p.Status.ContainerStatuses[0].RestartCount))
	}
	return runs
}

func (r *replicated) claims(ctx context.Context) []string {
	return strings.Fields(r.must(ctx, "get", "persistentvolumeclaims", "-o", "name"))
}

func (r *replicated) membersByNode(ctx context.Context) map[string]v1.Member {
	GinkgoHelper()
	var b v1.MessageBroker
	Expect(json.Unmarshal([]byte(r.must(ctx, "get", replicatedBroker, "-o", "json")), &b)).To(Succeed())
	members := map[string]v1.Member{}
	for _, m := range b.Status.Members {
		members[m.Node] = m
	}
	return members
}
