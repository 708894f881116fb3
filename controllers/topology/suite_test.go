package topology_test

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/brokertest"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/connection"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/controllers/subscription"
	"github.com/turnstone-mq/turnstone/controllers/topology"
	"github.com/turnstone-mq/turnstone/controllers/undecodable"
	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/internal/testkit/closedport"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

var (
	restConfig *rest.Config
	all        = runtime.NewScheme()
	api        client.Client // of a user: not the operator's
)

func TestTopology(t *testing.T) {
	RegisterFailHandler(Fail)
	suite, _ := GinkgoConfiguration()
	suite.RandomSeed = int64(seed.Logged(t))
	if testing.Short() {
		suite.LabelFilter = "!long"
	}
	RunSpecs(t, "Topology", suite)
}

var _ = BeforeSuite(func() {
	ctrl.SetLogger(GinkgoLogr)
	env := &envtest.Environment{CRDDirectoryPaths: []string{"../../config/crd/bases"}, ErrorIfCRDPathMissing: true}
	var err error
	restConfig, err = env.Start()
	DeferCleanup(env.Stop) // also when the start failed half-way
	Expect(err).NotTo(HaveOccurred())
	restConfig.QPS = -1 // the tests' own calls and the operator's are not to wait for one another
	Expect(scheme.AddToScheme(all)).To(Succeed())
	Expect(v1.AddToScheme(all)).To(Succeed())
	api, err = client.New(restConfig, client.Options{Scheme: all})
	Expect(err).NotTo(HaveOccurred())
})

// broker is a real broker behind its real admin API, with the Kubernetes objects that the operator makes for a broker.
type broker struct {
	namespace, name string
	authority       tls.Certificate
	disk            *vfs.Memory
	incarnations    map[*vfs.Memory]string

	mu     sync.Mutex
	node   *brokertest.Broker
	server *httptest.Server

	traffic sync.Mutex     // guards the fields below; never held while waiting for calls to end
	serves  http.Handler   // handles the calls
	calls   map[string]int // of the admin API, by path
	broken  bool           // it fails every call with an error
}

// ServeHTTP counts a call and hands it to the admin API.
func (b *broker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.traffic.Lock()
	if b.calls == nil {
		b.calls = make(map[string]int)
	}
	b.calls[r.URL.Path]++
	to, broken := b.serves, b.broken
	b.traffic.Unlock()
	if broken {
		http.Error(w, `{"error":"broken"}`, http.StatusInternalServerError)
		return
	}
	to.ServeHTTP(w, r)
}

// called is how often a path of the admin API was called; an empty one is all of them.
func (b *broker) called(path string) (n int) {
	b.traffic.Lock()
	defer b.traffic.Unlock()
	for p, of := range b.calls {
		if path == "" || p == path {
			n += of
		}
	}
	return n
}

func (b *broker) breaks(broken bool) {
	b.traffic.Lock()
	b.broken = broken
	b.traffic.Unlock()
	if broken {
		b.server.CloseClientConnections()
	}
}

// running finds brokers by their namespace.
var running sync.Map

func newBroker(ctx context.Context) *broker {
	GinkgoHelper()
	b := makeBroker(ctx)
	DeferCleanup(b.stop)
	return b
}

// makeBroker makes a broker that the caller stops.
func makeBroker(ctx context.Context) *broker {
	ns := &corev1.Namespace{}
	ns.GenerateName = "topology-"
	Expect(api.Create(ctx, ns)).To(Succeed())
	b := &broker{namespace: ns.Name, name: "broker", disk: vfs.NewMemory(), incarnations: map[*vfs.Memory]string{}}
	b.authority = certs.SelfSigned("", b.name+"."+b.namespace+".svc", "127.0.0.1")
	mb := &v1.MessageBroker{}
	mb.Namespace, mb.Name = b.namespace, b.name
	Expect(api.Create(ctx, mb)).To(Succeed())
	b.secret(ctx, resource.AdminSecret(b.name), map[string]string{"username": brokertest.User, "password": brokertest.Password})
	b.secret(ctx, resource.AuthoritySecret(b.name), map[string]string{"ca.crt": string(certs.PEM(b.authority))})
	b.start()
	running.Store(b.namespace, b)
	return b
}

func (b *broker) secret(ctx context.Context, name string, data map[string]string) {
	s := &corev1.Secret{StringData: data}
	s.Namespace, s.Name = b.namespace, name
	s.Labels = map[string]string{"app.kubernetes.io/managed-by": "turnstone-operator"}
	Expect(api.Create(ctx, s)).To(Succeed())
}

func (b *broker) start() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.incarnations[b.disk] == "" {
		b.incarnations[b.disk] = rand.Text()
	}
	b.node = brokertest.Start(GinkgoTB(), b.disk, b.incarnations[b.disk], GinkgoWriter)
	b.traffic.Lock()
	b.serves = b.node
	b.traffic.Unlock()
	b.server = httptest.NewUnstartedServer(b)
	b.server.TLS = &tls.Config{Certificates: []tls.Certificate{b.authority}}
	b.server.StartTLS()
}

func (b *broker) stop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.node == nil {
		return
	}
	b.node.StopAPI()
	b.server.CloseClientConnections()
	b.server.Close()
	Expect(b.node.Close()).To(Succeed())
	b.node = nil
}

func (b *broker) url() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.server.URL
}

// objects returns the names of the broker's objects of a kind.
func (b *broker) objects(kind object.Kind) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	names := []string{}
	for _, o := range b.node.Objects(kind) {
		names = append(names, o.Name)
	}
	return names
}

// operator is a running manager with the topology reconciler alone.
type operator struct {
	cancel context.CancelFunc
	ended  chan struct{}
}

// startOperator runs the reconciler until the test ends or stop is called; wrap may put something between it and the API.
func startOperator(wrap func(client.WithWatch) client.Client) *operator {
	return serving{wrap: wrap}.start()
}

// serving is how an operator serves: in whose name, one namespace or all of them, and through which intermediary.
type serving struct {
	owner, namespace string
	queueWrites      float64 // see topology.Options.QueueStatusWrites
	releaseAfter     time.Duration
	subscriptions    bool           // their controller runs too
	networks         []netip.Prefix // see connection.Pool; nil is loopback, where the tests' brokers are
	wrap             func(client.WithWatch) client.Client
	fails            func(*http.Request) bool // chooses the requests to the API server that fail; nil is none
}

// roundTripper is a function as an http.RoundTripper.
type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func (v serving) start() *operator {
	if v.networks == nil {
		v.networks = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	}
	ctx, cancel := context.WithCancel(context.Background())
	skip := true
	var caches cache.Options
	var namespaces []string
	if v.namespace != "" {
		namespaces = []string{v.namespace}
		caches.DefaultNamespaces = map[string]cache.Config{v.namespace: {}}
	}
	guarded := rest.CopyConfig(restConfig)
	guarded.Wrap(undecodable.Guard)
	guarded.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			if v.fails != nil && v.fails(r) {
				return nil, errInjected
			}
			return next.RoundTrip(r)
		})
	})
	m, err := ctrl.NewManager(guarded, ctrl.Options{
		Scheme: all, Metrics: server.Options{BindAddress: "0"}, Controller: config.Controller{SkipNameValidation: &skip}, Cache: caches,
		NewClient: func(c *rest.Config, o client.Options) (client.Client, error) {
			w, err := client.NewWithWatch(c, o)
			if err != nil || v.wrap == nil {
				return w, err
			}
			return v.wrap(w), nil
		},
	})
	Expect(err).NotTo(HaveOccurred())
	var live client.Reader = m.GetAPIReader()
	if v.wrap != nil {
		live = m.GetClient() // so that its calls go through the intermediary
	}
	pool := &connection.Pool{Reader: m.GetClient(), Live: live, Networks: v.networks, Address: func(mb *v1.MessageBroker) string {
		if b, ok := running.Load(mb.Namespace); ok {
			return b.(*broker).url()
		}
		return "https://" + closedport.Address()
	}}
	Expect(topology.SetupWithManager(ctx, m, topology.Options{
		Connections: pool, Gather: 20 * time.Millisecond, Refresh: 2 * time.Second, Owner: v.owner, Namespaces: namespaces, QueueStatusWrites: v.queueWrites, ReleaseAfter: v.releaseAfter,
	})).To(Succeed())
	if v.subscriptions {
		Expect(subscription.Setup(ctx, m)).To(Succeed())
	}
	o := &operator{cancel: cancel, ended: make(chan struct{})}
	go func() { // ends when the test cancels
		defer GinkgoRecover()
		defer close(o.ended)
		Expect(m.Start(ctx)).To(Succeed())
	}()
	DeferCleanup(o.stop)
	return o
}

func (o *operator) stop() {
	o.cancel()
	Eventually(o.ended, time.Minute).Should(BeClosed())
}

func newDisk() *vfs.Memory { return vfs.NewMemory() }
