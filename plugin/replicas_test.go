package plugin

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
	authority "github.com/turnstone-mq/turnstone/controllers/certificate"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/console/top"
	"github.com/turnstone-mq/turnstone/internal/testkit/closedport"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
)

// A replica is a pod whose process is a real broker.
type replica struct {
	pod       *corev1.Pod
	config    config.Config
	addresses map[string]string // by the port of the pod
	admin     *admin.Client
	stop      func()
	lost      atomic.Bool // its node does not answer
}

// replicated is a broker of three pods, behind an API server that has kubelets. That of envtest has none.
type replicated struct {
	*broker
	pods   []*replica
	server string
	ended  chan struct{} // closed when the test has ended
}

func newReplicated(ctx context.Context) *replicated {
	GinkgoHelper()
	b, dir, ca := newObjects(ctx)
	r := &replicated{broker: b, ended: make(chan struct{})}
	peers := peerCertificates()
	var wanted []admin.WantedMember
	for i := range 3 {
		p := newReplica(ctx, b.namespace, i, settings(dir), peers)
		p.admin = b.adminAt("https://"+p.addresses[strconv.Itoa(resource.PortAdmin)], ca)
		r.pods, wanted = append(r.pods, p), append(wanted, admin.WantedMember{Name: p.pod.Name, Address: p.config.Cluster.Listen})
	}
	b.admin = r.pods[0].admin
	Eventually(func() (admin.Members, error) { return b.admin.SetMembers(ctx, wanted) }).Should(HaveField("Members", HaveLen(3)))
	Eventually(func() (admin.Members, error) { return b.admin.Members(ctx) }).Should(HaveField("Settled", true))
	for _, p := range r.pods {
		Eventually(func() (admin.Health, error) { return p.admin.Ready(ctx) }).Should(HaveField("OK", true))
	}
	r.serveKubernetes()
	return r
}

func peerCertificates() (dir string) {
	GinkgoHelper()
	ca, err := authority.NewAuthority("peers", time.Now())
	Expect(err).NotTo(HaveOccurred())
	pair, err := ca.IssuePeer(time.Now())
	Expect(err).NotTo(HaveOccurred())
	dir = GinkgoT().TempDir()
	for name, text := range map[string][]byte{"ca.crt": ca.Certificate, "tls.crt": pair.Certificate, "tls.key": pair.Key} {
		Expect(os.WriteFile(filepath.Join(dir, name), text, 0o600)).To(Succeed())
	}
	return dir
}

func newReplica(ctx context.Context, namespace string, ordinal int, c config.Config, peers string) *replica {
	GinkgoHelper()
	p := &replica{pod: &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: brokerContainer, Image: "x"}}}}, addresses: map[string]string{}}
	p.pod.Namespace, p.pod.Name, p.pod.Labels = namespace, resource.Pod(brokerName, ordinal), resource.Labels(brokerName)
	Expect(api.Create(ctx, p.pod)).To(Succeed())
	p.setReady(ctx, corev1.ConditionTrue)
	free := freeAddresses(4)
	c.DataDir, c.Listeners = GinkgoT().TempDir(), []string{"https://" + free[0], "amqps://" + free[1], "mqtts://" + free[2]}
	for i, port := range []int{resource.PortAdmin, resource.PortAMQPS, resource.PortMQTTS} {
		p.addresses[strconv.Itoa(port)] = free[i]
	}
	c.Cluster = config.Cluster{Name: p.pod.Name, Founder: resource.Pod(brokerName, 0), Listen: free[3], Certificates: peers}
	p.config, p.stop = c, runServer(c, GinkgoWriter)
	return p
}

func freeAddresses(n int) (all []string) {
	for range n {
		all = append(all, closedport.Reserve(GinkgoT()))
	}
	return all
}

func (p *replica) setReady(ctx context.Context, status corev1.ConditionStatus) {
	GinkgoHelper()
	p.pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: status}}}
	Expect(api.Status().Update(ctx, p.pod)).To(Succeed())
}

// loseVolume starts the process again without data.
func (p *replica) loseVolume(ctx context.Context) {
	GinkgoHelper()
	p.stop()
	p.config.DataDir, p.config.Cluster.Join = GinkgoT().TempDir(), true
	p.stop = runServer(p.config, GinkgoWriter)
	Eventually(func() (admin.Health, error) { return p.admin.Alive(ctx) }).Should(HaveField("Waiting", true))
}

func (r *replicated) serveKubernetes() {
	GinkgoHelper()
	target, err := url.Parse(restConfig.Host)
	Expect(err).NotTo(HaveOccurred())
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport, err = rest.TransportFor(restConfig)
	Expect(err).NotTo(HaveOccurred())
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, err error) {
		http.Error(w, err.Error(), http.StatusBadGateway)
	}
	mux := http.NewServeMux()
	mux.Handle("/", proxy)
	for _, p := range r.pods {
		path := "/api/v1/namespaces/" + r.namespace + "/pods/" + p.pod.Name
		mux.HandleFunc(path+"/log", p.serveLog)
		mux.HandleFunc(path+"/portforward", func(w http.ResponseWriter, request *http.Request) {
			if p.lost.Load() {
				<-r.ended
				return
			}
			p.serveForward(w, request)
		})
	}
	s := httptest.NewServer(mux)
	r.server = s.URL
	DeferCleanup(func() {
		close(r.ended)
		s.Close()
	})
}

func (p *replica) serveLog(w http.ResponseWriter, _ *http.Request) {
	if p.lost.Load() {
		http.Error(w, "no route to host", http.StatusInternalServerError)
		return
	}
	fmt.Fprintln(w, "hello")
}

func (p *replica) serveForward(w http.ResponseWriter, r *http.Request) {
	if _, err := httpstream.Handshake(r, w, []string{portforward.PortForwardProtocolV1Name}); err != nil {
		return
	}
	spdy.NewResponseUpgrader().UpgradeResponse(w, r, func(s httpstream.Stream, replied <-chan struct{}) error {
		go p.forward(s, replied) // ends with the stream
		return nil
	})
}

func (p *replica) forward(s httpstream.Stream, replied <-chan struct{}) {
	<-replied
	defer s.Close()
	if s.Headers().Get(corev1.StreamType) != corev1.StreamTypeData {
		return
	}
	conn, err := net.Dial("tcp", p.addresses[s.Headers().Get(corev1.PortHeader)])
	if err != nil {
		return
	}
	go func() { // ends with the stream
		io.Copy(conn, s) //nolint:errcheck // the client reports it
		conn.Close()     //nolint:errcheck // the pod may have left
	}()
	io.Copy(s, conn) //nolint:errcheck // until either side closes
}

// run runs a command that reaches the pods by their ports.
func (r *replicated) run(ctx context.Context, args ...string) result {
	GinkgoHelper()
	return run(ctx, r.namespace, nil, append(args, "--server", r.server)...)
}

func (r *replicated) status(ctx context.Context) string { return r.run(ctx, "status").out }

// record writes the status that the operator would.
func (r *replicated) record(ctx context.Context, state condition.State, members ...v1.Member) {
	GinkgoHelper()
	mb := &v1.MessageBroker{}
	Expect(api.Get(ctx, kube.ObjectKey{Namespace: r.namespace, Name: brokerName}, mb)).To(Succeed())
	mb.Status.ObservedGeneration, mb.Status.Members = mb.Generation, members
	condition.Set(&mb.Status.Conditions, mb.Generation, state)
	Expect(api.Status().Update(ctx, mb)).To(Succeed())
}

// subscribe connects a client to a pod, until the pod or the test ends.
func (r *replicated) subscribe(ctx context.Context, p *replica) {
	GinkgoHelper()
	go run(ctx, r.namespace, nil, "sub", "broker", "a", "--address", "mqtts://"+p.addresses[strconv.Itoa(resource.PortMQTTS)]) // ends with ctx
	Eventually(func() ([]admin.ConnectionState, error) { return p.admin.Connections(ctx) }).Should(HaveLen(1))
}

func succeeded(output string) OmegaMatcher {
	return WithTransform(func(r result) string { return fmt.Sprintf("%d: %s%s", r.code, r.out, r.err) }, And(HavePrefix("0: "), ContainSubstring(output)))
}

func refused(code int, why string) OmegaMatcher {
	return WithTransform(func(r result) string { return fmt.Sprintf("%d: %s", r.code, r.err) }, And(HavePrefix("%d: ", code), ContainSubstring(why)))
}

var _ = Describe("with three replicas", func() {
	It("the commands cover all pods", Label("long"), func(ctx SpecContext) {
		r := newReplicated(ctx)
		for _, p := range r.pods {
			r.subscribe(ctx, p)
		}
		Eventually(r.status).WithContext(ctx).Should(And(
			ContainSubstring("connections  3\n"), MatchRegexp(`members, as broker-\d sees them\n +MEMBER +STATE +LEADS +RESPONDS +LEASE +LAG +CLIENTS`),
			MatchRegexp(`broker-2 +voter +\d +true +true +0 B +1 +1.2.3\n`),
		))
		var picture top.Picture
		Expect(json.Unmarshal([]byte(r.run(ctx, "top", "broker", "--once", "--interval", "100ms", "-o", "json").out), &picture)).To(Succeed())
		Expect(picture).To(And(HaveField("Connections", HaveLen(3)), HaveField("ConnectionsOf", BeEmpty())))
		address := "https://" + r.pods[1].addresses[strconv.Itoa(resource.PortAdmin)]
		Expect(r.run(ctx, "top", "broker", "--once", "--interval", "100ms", "--address", address)).To(succeeded("1 connections on broker-1, "))
		Expect(r.run(ctx, "members", "-o", "name")).To(Equal(result{0, "broker-0\nbroker-1\nbroker-2\n", ""}))
		Expect(r.run(ctx, "logs", "broker")).To(succeeded("broker-0 hello\nbroker-1 hello\nbroker-2 hello\n"))
		Expect(r.run(ctx, "logs", "broker", "--pod", "broker-1")).To(Equal(result{0, "hello\n", ""}))

		Expect(r.run(ctx, "drain", "broker", "--pod", "broker-0")).To(succeeded("pod broker-0: safe to stop\n"))
		Expect(r.run(ctx, "pub", "broker", "a", "x")).To(succeeded("published 1 message"), "Kubernetes still calls broker-0 ready")
		r.pods[0].setReady(ctx, corev1.ConditionFalse)
		Eventually(r.status).WithContext(ctx).Should(MatchRegexp(`pod broker-0: .*draining: kubectl turnstone undrain broker`))
		Expect(r.run(ctx, "drain", "broker")).To(succeeded("pod broker-0: refusing new clients\n"))
		Expect(r.run(ctx, "pub", "broker", "a", "x").code).To(Equal(ExitFailed))
		Expect(strings.Count(r.run(ctx, "undrain", "broker").out, "accepting clients")).To(Equal(3))
		Eventually(func() result { return r.run(ctx, "pub", "broker", "a", "x", "--qos", "0") }).Should(succeeded(""))
	})

	It("the commands work while the first pod is down", Label("long"), func(ctx SpecContext) {
		r := newReplicated(ctx)
		r.want(ctx, object.KindQueue, "/", "orders", object.QueueSpec{Durable: true})
		r.subscribe(ctx, r.pods[2])
		c, err := cluster.From(&rest.Config{Host: r.server, QPS: -1}, r.namespace)
		Expect(err).NotTo(HaveOccurred())
		mb, err := c.Broker(ctx, brokerName)
		Expect(err).NotTo(HaveOccurred())
		first, err := c.AdminOf(ctx, mb, *r.pods[0].pod)
		Expect(err).NotTo(HaveOccurred())
		watching := &sampler{cluster: c, broker: mb, first: first, others: map[string]*cluster.Admin{}}
		defer watching.close()
		Expect(watching.take(ctx)).To(HaveField("Listed", HaveLen(3)))

		r.pods[0].stop()
		r.pods[0].lost.Store(true) // Kubernetes has not noticed
		Eventually(watching.take).WithContext(ctx).Should(And(HaveField("Listed", ConsistOf("broker-1", "broker-2")), HaveField("Connections", HaveLen(1))))
		Expect(r.run(ctx, "pub", "broker", "--queue", "orders", "kept")).To(succeeded("published 1 message"))
		Expect(r.run(ctx, "sub", "broker", "--queue", "orders", "--count", "1")).To(succeeded("kept"))
		Expect(r.run(ctx, "export", "broker", "--unmanaged")).To(succeeded("name: orders"))
		Expect(r.run(ctx, "diff", "broker")).To(succeeded(""))
		Expect(r.run(ctx, "logs", "broker")).To(And(succeeded("broker-1 hello\nbroker-2 hello\n"), succeeded("note: skipped the logs of pod broker-0")))
		Eventually(r.status).WithContext(ctx).Should(And(MatchRegexp(`broker-0 +voter +0 +false +false .* \w+.*\n`), ContainSubstring("connections  1\n")))
		dialer := c.AdminDialer(mb, "")
		defer dialer.Close()
		conn, err := dialer.Dial(ctx)
		Expect(err).NotTo(HaveOccurred())
		Expect(conn.Close()).To(Succeed())

		r.pods[0].lost.Store(false) // its container fails to start
		Expect(r.run(ctx, "undrain", "broker")).To(And(refused(ExitFailed, "pod broker-0: "), WithTransform(
			func(r result) string { return r.out }, Equal("pod broker-1: accepting clients\npod broker-2: accepting clients\n"))))
		r.pods[0].setReady(ctx, corev1.ConditionFalse)
		Expect(r.run(ctx, "undrain", "broker")).To(succeeded("note: skipped pod broker-0"))
		file := filepath.Join(GinkgoT().TempDir(), "bundle.tar.gz")
		Expect(r.run(ctx, "debug-bundle", "broker", "-o", file)).To(succeeded("not in the bundle: broker/broker-0/"))
		Expect(unpack(file)).To(And(
			HaveKeyWithValue("broker/queues.json", ContainSubstring("orders")), HaveKey("broker/broker-1/metrics.txt"),
			HaveKeyWithValue("broker/broker-2/members.json", ContainSubstring(`"node": "broker-2"`)),
		))

		r.pods[1].stop()
		r.pods[2].stop()
		r.record(ctx, condition.Waiting(condition.Rolling, "1 of 3 pods have the current template"),
			v1.Member{Name: "broker-0", State: "voter", Obstacle: "it restarts"}, v1.Member{Name: "broker-1", State: "voter", Leads: 3})
		Expect(r.status(ctx)).To(And(
			ContainSubstring("not Ready: Rolling: 1 of 3 pods have the current template\n"), ContainSubstring("members, as the operator last saw them"),
			MatchRegexp(`broker-0 +voter +0 +it restarts\n +broker-1 +voter +3\n`), ContainSubstring(`no pod of MessageBroker "broker" answers`),
		))
	})

	It("force-new-cluster continues with the data of a survivor, and of no other pod", Label("long"), func(ctx SpecContext) {
		r := newReplicated(ctx)
		force := func(pod string) result { // as the operator prints it
			return run(ctx, "", nil, "--server", r.server, "force-new-cluster", "broker", "--namespace", r.namespace, "--accept-data-loss", "--pod", pod)
		}
		r.want(ctx, object.KindQueue, "/", "orders", object.QueueSpec{Durable: true})
		Expect(r.run(ctx, "pub", "broker", "--queue", "orders", "kept")).To(succeeded("published 1 message"))
		Eventually(func() ([]admin.QueueState, error) { return r.pods[2].admin.Queues(ctx, "/") }).Should(ConsistOf(HaveField("Ready", 1)))
		Expect(r.run(ctx, "force-new-cluster", "broker", "--pod", "broker-2")).To(refused(ExitUsage, "or add --accept-data-loss"))
		Expect(r.run(ctx, "force-new-cluster", "broker", "--accept-data-loss")).To(refused(ExitUsage, "with --pod"))
		Expect(force("broker-7")).To(refused(ExitFailed, "has no pod broker-7; it has broker-0, broker-1, broker-2"))
		Expect(force("broker-2")).To(refused(ExitFailed, "pod broker-0 serves clients, so the broker has a quorum"))

		r.pods[1].stop()
		r.pods[0].loseVolume(ctx)
		for _, p := range r.pods {
			p.setReady(ctx, corev1.ConditionFalse)
		}
		Eventually(r.status).WithContext(ctx).Should(And(
			ContainSubstring("members, as broker-2 sees them"), ContainSubstring("broker-2 has no lease"),
			ContainSubstring("pod broker-0: it has no data that it may use"), ContainSubstring("pod broker-2: node is unavailable"),
		))
		Expect(force("broker-0")).To(refused(ExitFailed, "cannot force a new cluster on pod broker-0: it has no data that it may use"))
		Expect(force("broker-1")).To(refused(ExitFailed, "it does not answer"))
		Expect(force("broker-2")).To(succeeded("pod broker-2: serving clients"))
		Expect(r.run(ctx, "sub", "broker", "--queue", "orders", "--count", "1")).To(succeeded("kept"))
		Expect(force("broker-2")).To(refused(ExitFailed, "pod broker-2 serves clients"))
	})
})
