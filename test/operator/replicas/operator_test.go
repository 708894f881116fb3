package replicas_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlconfig "sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/backup"
	"github.com/turnstone-mq/turnstone/controllers/broker"
	"github.com/turnstone-mq/turnstone/controllers/connection"
	"github.com/turnstone-mq/turnstone/controllers/foreign"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/controllers/topology"
)

// firstImage is the operator's default.
const firstImage = "broker:1"

// startOperator runs an operator for the namespace, with the rights that the chart gives it, in place of the previous one.
func (c *cluster) startOperator() {
	c.t.Helper()
	c.stopOperator()
	restricted := rest.CopyConfig(config)
	restricted.Impersonate.UserName = serviceAccount
	restricted.Wrap(func(next http.RoundTripper) http.RoundTripper { return transport{next, c.callKubernetes} })
	namespaces := map[string]cache.Config{c.key.Namespace: {}}
	ours := cache.ByObject{Label: labels.SelectorFromSet(labels.Set{resource.LabelManagedBy: resource.ManagedBy})}
	m, err := ctrl.NewManager(restricted, ctrl.Options{
		Scheme: scheme, Metrics: metricsserver.Options{BindAddress: "0"}, Controller: ctrlconfig.Controller{SkipNameValidation: new(true)},
		Cache: cache.Options{DefaultNamespaces: namespaces, ByObject: map[client.Object]cache.ByObject{
			&corev1.Secret{}: ours, &corev1.ConfigMap{}: ours, &corev1.Service{}: ours, &corev1.ServiceAccount{}: ours,
			&appsv1.StatefulSet{}: ours, &networkingv1.NetworkPolicy{}: ours, &policyv1.PodDisruptionBudget{}: ours,
		}},
	})
	c.Expect(err).NotTo(HaveOccurred())
	secrets, err := foreign.New(m, namespaces)
	c.Expect(err).NotTo(HaveOccurred())
	pool := &connection.Pool{Reader: m.GetClient(), Wrap: func(next http.RoundTripper) http.RoundTripper { return transport{next, c.callBroker} }}
	ctx, cancel := context.WithCancel(c.t.Context())
	ended := make(chan error, 1)
	brokers := &broker.Reconciler{
		Client: m.GetClient(), Live: m.GetAPIReader(), Scheme: scheme, Events: m.GetEventRecorder("turnstone-operator"),
		Image: firstImage, Connections: pool, Foreign: secrets, Now: func() time.Time { return time.Now().Add(c.ahead) },
	}
	err = errors.Join(brokers.Setup(ctx, m), (&backup.Reconciler{Brokers: brokers}).Setup(m))
	if c.withTopology {
		options := topology.Options{Connections: pool, Foreign: secrets, Namespaces: []string{c.key.Namespace}}
		err = errors.Join(err, topology.SetupWithManager(ctx, m, options))
	}
	go func() { ended <- m.Start(ctx) }() // ends with ctx
	c.stopOperator = sync.OnceFunc(func() {
		cancel()
		<-ended //nolint:errcheck // only the end matters
		pool.Drop(c.key)
	})
	c.Expect(err).NotTo(HaveOccurred())
}

// A transport passes the operator's requests to a function, together with the transport below.
type transport struct {
	next http.RoundTripper
	call func(http.RoundTripper, *http.Request) (*http.Response, error)
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) { return t.call(t.next, r) }

func (t transport) CloseIdleConnections() {
	if below, ok := t.next.(*http.Transport); ok {
		below.CloseIdleConnections()
	}
}

func (c *cluster) callBroker(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	c.noteCall(r)
	return c.faults.inject(r, next.RoundTrip)
}

// callKubernetes checks the deletions of the operator. Informers and events are no calls of a reconcile, and get no faults.
func (c *cluster) callKubernetes(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	_, object, namespaced := strings.Cut(r.URL.Path, "/namespaces/"+c.key.Namespace+"/")
	if !namespaced || r.URL.Query().Has("watch") || strings.HasPrefix(r.URL.Path, "/apis/events.k8s.io/") {
		return next.RoundTrip(r)
	}
	c.noteCall(r)
	return c.faults.inject(r, func(r *http.Request) (*http.Response, error) {
		kind, name := path.Split(strings.TrimSuffix(object, "/eviction"))
		switch deletes := r.Method == http.MethodDelete || path.Base(object) == "eviction"; {
		case deletes && kind == "pods/":
			return c.endPod(next, r, name)
		case deletes && kind == "persistentvolumeclaims/":
			return c.deleteClaim(next, r, strings.TrimPrefix(name, "data-"))
		}
		return next.RoundTrip(r)
	})
}

func (c *cluster) noteCall(r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls = append(c.calls, r.Method+" "+r.URL.Path)
}

// endPod fails the test if the operator ends a pod while the previous one that it ended is still there.
func (c *cluster) endPod(next http.RoundTripper, r *http.Request, name string) (*http.Response, error) {
	var pods corev1.PodList
	if err := api.List(r.Context(), &pods, client.InNamespace(c.key.Namespace)); err != nil {
		return nil, err
	}
	response, err := next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if status := response.StatusCode; status >= http.StatusMultipleChoices {
		if status != http.StatusTooManyRequests {
			c.logf("the end of pod %s has failed: %s", name, response.Status)
		}
		return response, nil
	}
	c.logf("the operator ends pod %s", name)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range pods.Items {
		if p.Name == name {
			c.ended = append(c.ended, p.UID)
		} else if slices.Contains(c.ended, p.UID) {
			c.t.Errorf("the operator has ended pods %s and %s at once", p.Name, name)
		}
	}
	return response, nil
}

// deleteClaim fails the test if the operator deletes a claim that must stay. A call from a stale cache names an earlier claim in its
// preconditions: the API server refuses it, and the present claim stays.
func (c *cluster) deleteClaim(next http.RoundTripper, r *http.Request, pod string) (*http.Response, error) {
	objection := c.whyClaimStays(pod)
	response, err := next.RoundTrip(r)
	switch {
	case err == nil && response.StatusCode == http.StatusConflict:
		c.logf("the deletion of the claim of pod %s has failed: %s", pod, response.Status)
	case objection != "":
		c.t.Errorf("the operator deletes the claim of pod %s, and %s", pod, objection)
	default:
		c.logf("the operator deletes the claim of pod %s", pod)
	}
	return response, err
}

// whyClaimStays returns why the claim of a pod must not be deleted; empty if it may. The claim of a member stays, unless it has no data
// yet. A claim of another storage class may go while no other claim does.
func (c *cluster) whyClaimStays(pod string) string {
	b, claim := &v1.MessageBroker{}, named(c, &corev1.PersistentVolumeClaim{}, "data-"+pod)
	if errors.Join(api.Get(c.t.Context(), c.key, b), api.Get(c.t.Context(), client.ObjectKeyFromObject(claim), claim)) != nil {
		return ""
	}
	if _, moves := claim.Annotations["messaging.turnstone.dev/move-to"]; moves || claim.Status.Phase == corev1.ClaimPending {
		var claims corev1.PersistentVolumeClaimList
		if api.List(c.t.Context(), &claims, client.InNamespace(c.key.Namespace)) == nil && claim.Status.Phase == corev1.ClaimBound &&
			slices.ContainsFunc(claims.Items, func(o corev1.PersistentVolumeClaim) bool {
				return o.Name != claim.Name && isDeleted(&o) && ordinalOf(&o) < b.WantedReplicas()
			}) {
			return "another claim is being deleted"
		}
		return ""
	}
	for i := range v1.MaxReplicas {
		view, err := c.viewOf(i)
		current := slices.ContainsFunc(view.Members, func(m adminapi.Member) bool { return m.Name == view.Node && m.Lease })
		if err == nil && current && slices.ContainsFunc(view.Members, func(m adminapi.Member) bool { return m.Name == pod && m.Number != 0 }) {
			return fmt.Sprintf("the members are %+v", view)
		}
	}
	return ""
}

var errInjected = errors.New("injected error")

// faults fail calls of the operator once they are armed: the first of each method and path, and any call now and then. Half of the
// failed writes take effect.
type faults struct {
	mu       sync.Mutex
	random   *rand.Rand
	failed   map[string]bool
	count    int
	retryDue chan struct{} // of size 1
}

// faultEvery is the mean number of calls between two random faults.
const faultEvery = 100

// arm lets each write fail again. Reads do not: most belong to every reconcile, and the operator would make no progress.
func (f *faults) arm(seed uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.random = rand.New(rand.NewPCG(seed, 0))
	maps.DeleteFunc(f.failed, func(call string, _ bool) bool { return !strings.HasPrefix(call, http.MethodGet) })
}

func (f *faults) draw(r *http.Request) (fails, takesEffect bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	call := r.Method + " " + r.URL.Path
	if f.random == nil || f.failed[call] && f.random.IntN(faultEvery) != 0 {
		return false, true
	}
	f.failed[call] = true
	f.count++
	select {
	case f.retryDue <- struct{}{}:
	default: // one is due already
	}
	return true, r.Method != http.MethodGet && f.random.IntN(2) == 0
}

func (f *faults) inject(r *http.Request, send func(*http.Request) (*http.Response, error)) (*http.Response, error) {
	fails, takesEffect := f.draw(r)
	if !takesEffect {
		return nil, errInjected
	}
	response, err := send(r)
	if !fails || err != nil {
		return response, err
	}
	_, err = io.Copy(io.Discard, response.Body)
	return nil, errors.Join(errInjected, err, response.Body.Close())
}

// runRetries starts a reconcile after each fault. The operator would do so itself, but its backoff would be most of a test's time.
func (c *cluster) runRetries(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.faults.retryDue:
			c.requestReconcile(ctx) //nolint:errcheck // the MessageBroker may be deleted
		}
	}
}

func (c *cluster) requestReconcile(ctx context.Context) error {
	patch := `{"metadata": {"annotations": {"example.com/reconcile": "` + time.Now().Format(time.RFC3339Nano) + `"}}}`
	return api.Patch(ctx, named(c, &v1.MessageBroker{}, c.key.Name), client.RawPatch(types.MergePatchType, []byte(patch)))
}
