package cluster

import (
	"context"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// node is an API server and a kubelet with the pod of one broker. The API server of envtest has no kubelet.
type node struct {
	client.Client

	mu      sync.Mutex
	pod     *httptest.Server // nil while it does not run
	tunnels []httpstream.Connection
}

// start runs a pod whose admin listener answers with a name.
func (n *node) start(t *testing.T, name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pod = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, name) })) //nolint:errcheck // the client reports it
	t.Cleanup(n.pod.Close)
}

func (n *node) stop() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.tunnels {
		c.Close() //nolint:errcheck // as when a pod ends
	}
	n.pod.Close()
	n.tunnels, n.pod = nil, nil
}

// Get returns the Secrets that identify the pod by its certificate.
func (n *node) Get(_ context.Context, _ client.ObjectKey, o client.Object, _ ...client.GetOption) error {
	s := httptest.NewTLSServer(nil) // all of them have the same certificate
	defer s.Close()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
	o.(*corev1.Secret).Data = map[string][]byte{resource.KeyCA: certificate, resource.KeyFormer: certificate}
	return nil
}

func (n *node) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.pod != nil {
		list.(*corev1.PodList).Items = []corev1.Pod{{
			ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "broker-0"}, Status: corev1.PodStatus{Phase: corev1.PodRunning},
		}}
	}
	return nil
}

// ServeHTTP forwards a port over SPDY.
func (n *node) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if _, err := httpstream.Handshake(r, w, []string{portforward.PortForwardProtocolV1Name}); err != nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	address := n.pod.Listener.Addr().String()
	n.tunnels = append(n.tunnels, spdy.NewResponseUpgrader().UpgradeResponse(w, r, func(s httpstream.Stream, replied <-chan struct{}) error {
		go forward(s, replied, address) // ends with the stream
		return nil
	}))
}

func forward(s httpstream.Stream, replied <-chan struct{}, address string) {
	<-replied
	defer s.Close()
	if s.Headers().Get(corev1.StreamType) != corev1.StreamTypeData {
		return
	}
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer conn.Close()  //nolint:errcheck // the peer may have left
	go io.Copy(conn, s) //nolint:errcheck // ends with the stream
	io.Copy(s, conn)    //nolint:errcheck // until the pod closes the connection
}

func TestAdminDialerOutlivesPods(t *testing.T) {
	n := &node{}
	api := httptest.NewServer(n)
	defer api.Close()
	config := &rest.Config{Host: api.URL}
	c := &Cluster{Client: n, Clientset: kubernetes.NewForConfigOrDie(config), config: config}
	d := c.AdminDialer(&v1.MessageBroker{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "broker"}}, "")
	defer d.Close()
	expect := func(want string) {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel() // the tunnel outlasts the call that opened it
		if got := ask(ctx, d); !strings.Contains(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}

	n.start(t, "first")
	expect("first")
	expect("first")
	if len(n.tunnels) != 1 {
		t.Errorf("%d tunnels for two connections", len(n.tunnels))
	}
	n.stop()
	expect(`no pod of MessageBroker "broker" runs`)
	n.start(t, "second")
	expect("second")
	n.stop()
	n.start(t, "third")
	expect("third")
	d.Close()
	expect(net.ErrClosed.Error())
}

// ask returns the response of the pod, or the text of an error.
func ask(ctx context.Context, d *AdminDialer) string {
	conn, err := d.Dial(ctx)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()                             //nolint:errcheck // the response is complete
	io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n") //nolint:errcheck // the response shows it
	response, _ := io.ReadAll(conn)
	return string(response)
}
