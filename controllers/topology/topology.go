// Package topology keeps the objects in brokers (virtual hosts, users, permissions, policies, exchanges, queues,
// bindings, links, rules) equal to their Kubernetes objects.
//
// There is one reconciler for all kinds, and its unit of work is a broker, not an object. The index (index.go) holds
// all objects, fed by the API server (feed.go), and the known state of each broker, fed by its change stream
// (watch.go) and compared with its digests (verify.go). A reconcile of a broker handles only objects for which one of
// the two changed, and sends the differences as batches (POST /v1/apply), which the broker puts into order. So ten
// thousand queues are a handful of calls, one changed object among them costs as much as one object, no change is one
// call, and a broker that does not answer is one failure. A kind supplies only its row in kind.go.
//
// A broker is a MessageBroker, also one of another namespace (admission.go), or one that a connection Secret names
// (reference.go). Of several objects for one resource one owns it (claim.go), so a reconcile handles them together.
// For an object under plan the operator asks the broker and changes nothing (plan.go). Resources that no object declares any more are
// found by their marks, and deleted (leftover.go).
package topology

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/time/rate"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/connection"
	"github.com/turnstone-mq/turnstone/controllers/foreign"
	"github.com/turnstone-mq/turnstone/controllers/metrics"
)

// +kubebuilder:rbac:groups="",resources=secrets,verbs=get;list;watch;create;patch

// Finalizer holds an object until its resource in the broker is deleted or retained.
const Finalizer = "messaging.turnstone.dev/topology"

// Options of SetupWithManager. Durations have defaults.
type Options struct {
	Connections *connection.Pool
	// Foreign reports changes of Secrets that users bring; nil watches those of all namespaces.
	Foreign *foreign.Secrets
	// Gather is how long changes gather before a reconcile: many objects that come at once are one batch.
	Gather time.Duration
	// Refresh is how often depth and consumers of queues and the states of links are read, passwords and plans checked, and digests compared
	// besides the change stream.
	Refresh time.Duration
	// ReleaseAfter is how long the deletion of an object waits for a broker that does not answer, and a leftover for its object.
	ReleaseAfter time.Duration
	// Owner is the owner of the operator's objects in brokers: operators that serve one broker each need another.
	Owner string
	// Concurrency is half of the maximum number of concurrent writes to the API server, for all brokers together.
	Concurrency int
	// QueueStatusWrites is how many statuses of queues and links are written in a second because their statistics
	// changed, for all brokers together.
	QueueStatusWrites float64
	// Namespaces are those whose objects are reconciled; none is all, and only then can Namespaces themselves be read and watched.
	Namespaces []string
	// OnLinkChange is called with a broker in which a link of any owner has changed. It must not block, and may be nil.
	OnLinkChange func(broker types.NamespacedName)
}

// maxConcurrentReconciles is how many brokers are reconciled at a time. Each reconcile waits for its broker, so that one that does
// not answer blocks no other; its other costs are limited by Concurrency and maxAtOnce.
const maxConcurrentReconciles = 256

// Reconciler makes the objects in brokers equal to their Kubernetes objects. Its unit is a broker, by its name.
type Reconciler struct {
	client.Client
	live     client.Reader // not cached: Secrets that the operator does not own
	recorder events.EventRecorder
	options  Options
	streams  *streams
	index    *index
	calls    chan struct{} // one for each concurrent write
	budget   *rate.Limiter // of QueueStatusWrites
}

// SetupWithManager registers the reconciler of all topology kinds.
func SetupWithManager(ctx context.Context, m ctrl.Manager, o Options) error {
	o.Gather = cmp.Or(o.Gather, 100*time.Millisecond)
	o.Refresh = cmp.Or(o.Refresh, 30*time.Second)
	o.ReleaseAfter = cmp.Or(o.ReleaseAfter, 5*time.Minute)
	o.Concurrency = cmp.Or(o.Concurrency, 16)
	o.QueueStatusWrites = cmp.Or(o.QueueStatusWrites, 10)
	o.Owner = cmp.Or(o.Owner, DefaultOwner)
	if o.Foreign == nil {
		var err error
		if o.Foreign, err = foreign.New(m, nil); err != nil {
			return err
		}
	}
	x := newIndex(o.Owner, o.Gather)
	x.onLinkChange = o.OnLinkChange
	metrics.Lives(x.standings)
	r := &Reconciler{
		Client: m.GetClient(), live: m.GetAPIReader(), recorder: m.GetEventRecorder("turnstone-topology"), options: o,
		index: x, streams: newStreams(x), calls: make(chan struct{}, 2*o.Concurrency),
		budget: rate.NewLimiter(rate.Limit(o.QueueStatusWrites), max(1, int(o.QueueStatusWrites))),
	}
	if err := m.Add(r.streams); err != nil {
		return fmt.Errorf("add change streams: %w", err)
	}
	api, err := client.NewWithWatch(m.GetConfig(), client.Options{HTTPClient: m.GetHTTPClient(), Scheme: m.GetScheme(), Mapper: m.GetRESTMapper()})
	if err != nil {
		return fmt.Errorf("client of topology objects: %w", err)
	}
	lists, err := listing(m)
	if err != nil {
		return err
	}
	objects := &feed{api: api, lists: lists, index: x, namespaces: o.Namespaces, synced: make(chan struct{})}
	if r.everywhere() {
		objects.namespaces = []string{metav1.NamespaceAll}
	}
	b := ctrl.NewControllerManagedBy(m).Named("topology").
		WithOptions(controller.Options{MaxConcurrentReconciles: maxConcurrentReconciles}).
		Watches(&v1.MessageBroker{}, &handler.EnqueueRequestForObject{}, builder.WithPredicates(predicate.Funcs{UpdateFunc: matters})).
		Watches(&corev1.Secret{}, r.secretChanged()).
		WatchesRawSource(o.Foreign.Source(r.secretChanged())).
		WatchesRawSource(objects)
	if r.everywhere() {
		b = b.WatchesMetadata(&corev1.Namespace{}, r.relabelled())
	}
	return b.Complete(r)
}

// everywhere reports whether the objects of all namespaces are reconciled.
func (r *Reconciler) everywhere() bool { return len(r.options.Namespaces) == 0 }

// serves reports whether the objects of a namespace are reconciled.
func (r *Reconciler) serves(namespace string) bool {
	return r.everywhere() || slices.Contains(r.options.Namespaces, namespace)
}

// matters reports whether an update of a MessageBroker requires a reconcile: not when only statistics in its status changed.
func matters(e event.UpdateEvent) bool {
	was, is := e.ObjectOld.(*v1.MessageBroker), e.ObjectNew.(*v1.MessageBroker)
	return was.Generation != is.Generation || was.Paused() != is.Paused() || was.DeletionTimestamp.IsZero() != is.DeletionTimestamp.IsZero() ||
		condition.IsReady(was.Status.Conditions) != condition.IsReady(is.Status.Conditions) || isServing(was) != isServing(is) || takesKeys(was) != takesKeys(is)
}

// isServing reports whether the status of a broker shows that clients reach it.
func isServing(b *v1.MessageBroker) bool {
	return condition.IsReady(b.Status.Conditions) || meta.IsStatusConditionTrue(b.Status.Conditions, condition.ClientsServed)
}

// fingerprint returns a value that differs when a change of a broker may let it answer again.
func fingerprint(b *v1.MessageBroker) string {
	return fmt.Sprint(b.UID, b.Generation, b.Paused(), condition.IsReady(b.Status.Conditions), isServing(b), takesKeys(b))
}

func requestFor(key types.NamespacedName) reconcile.Request {
	return reconcile.Request{NamespacedName: key}
}

// A step decides about the objects of a reconcile, or acts on the decisions.
type step func(r *Reconciler, ctx context.Context, s *scope)

// decide is a step that needs neither Kubernetes nor the broker.
func decide(f func(*scope)) step { return func(_ *Reconciler, _ context.Context, s *scope) { f(s) } }

// steps in order: the objects are read and decided about, then changes go to the broker, then the results go to Kubernetes.
var steps = []step{
	(*Reconciler).loadDirty,
	(*Reconciler).dropImpossiblePlans,
	(*Reconciler).rejectForbidden,
	(*Reconciler).protectOperatorAccount,
	decide((*scope).awaitLoginSource),
	decide((*scope).translateObjects),
	decide((*scope).awaitKeyStorage),
	(*Reconciler).loadPasswords,
	(*Reconciler).loadLinkSecrets,
	(*Reconciler).loadDeviceCredentials,
	decide((*scope).findPasswordConflicts),
	(*Reconciler).addFinalizers,
	decide((*scope).keepPredecessors),

	(*Reconciler).applyToBroker,
	(*Reconciler).abandonBlockedDeletions,
	decide((*scope).copyOwnerState),
	decide((*scope).keepPlannedDeletions),
	(*Reconciler).describeFleets,

	(*Reconciler).writeBindings,
	func(r *Reconciler, _ context.Context, s *scope) { r.index.noteDepartures(s) },
	(*Reconciler).removeFinalizers,
	(*Reconciler).writeStatuses,
}

// Reconcile brings the topology of one broker in line with its Kubernetes objects:
//
//  1. Find the broker. Stop if it has neither objects nor leftovers; if it is paused, only report that.
//  2. Check the permissions of the objects' namespaces.
//  3. Run the steps: load and check the changed objects, apply them to the broker, write the results to Kubernetes.
//  4. Record the outcome in the index, update the statistics of queues and links, and schedule the next reconcile.
func (r *Reconciler) Reconcile(ctx context.Context, q ctrl.Request) (ctrl.Result, error) {
	s := &scope{brokerState: r.index.stateOf(q.NamespacedName), owner: r.options.Owner}
	if err := r.findBroker(ctx, q.NamespacedName, s); err != nil {
		return ctrl.Result{}, err
	}
	if s.broker == nil && !r.index.without(s.brokerState) || s.broker != nil && !r.index.exists(s.brokerState, s.broker) {
		return ctrl.Result{}, nil // there is nothing to do
	}
	if s.broker != nil && s.broker.Paused() {
		return ctrl.Result{RequeueAfter: r.pause(ctx, s)}, nil
	}
	if err := r.checkNamespaces(ctx, s); err != nil {
		return ctrl.Result{}, err
	}
	for _, run := range steps {
		run(r, ctx, s)
	}
	r.index.done(s, r.options.Refresh)
	r.logFailures(ctx, s)
	if err := r.updateQueueStatistics(ctx, s); err != nil {
		log.FromContext(ctx).Error(err, "cannot update statistics of queues")
		s.brokerState.depthsAt = time.Now().Add(r.options.Refresh)
	}
	if err := r.updateLinkStatuses(ctx, s); err != nil {
		log.FromContext(ctx).Error(err, "cannot update statuses of links")
	}
	return ctrl.Result{RequeueAfter: r.index.due(s.brokerState, time.Now())}, nil
}

// pause reports in the status of waiting objects that their broker is paused, and does nothing else. It returns the
// time until the next reconcile; zero is when something changes.
func (r *Reconciler) pause(ctx context.Context, s *scope) time.Duration {
	r.loadDirty(ctx, s)
	for _, e := range s.entries {
		e.decide(condition.Waiting(condition.Paused, fmt.Sprintf("%s is paused by its annotation %s: nothing is written into it", brokerText(s.brokerState.key), v1.AnnotationPaused)))
		e.postponed = settled(e.object) // it stays as it is
	}
	r.writeStatuses(ctx, s)
	r.logFailures(ctx, s)
	return r.index.paused(s)
}

// logFailures logs the failed calls of the API as one: each object is tried again in its own time, so the reconcile
// itself has not failed.
func (r *Reconciler) logFailures(ctx context.Context, s *scope) {
	failures, first := 0, error(nil)
	for _, e := range s.entries {
		if e.failed != nil {
			failures, first = failures+1, cmp.Or(first, e.failed)
		}
	}
	if first != nil {
		log.FromContext(ctx).Error(first, "Kubernetes API calls failed, retrying", "failures", failures)
	}
}

// findBroker reads the MessageBroker. One that is being deleted counts as gone: its data are deleted with it, or
// stay on its volume.
func (r *Reconciler) findBroker(ctx context.Context, key types.NamespacedName, s *scope) error {
	if _, external := connection.SecretOf(key.Name); external {
		r.findExternal(key, s)
		return nil
	}
	if s.unseen = !r.serves(key.Namespace); s.unseen {
		return nil
	}
	b := &v1.MessageBroker{}
	err := r.Get(ctx, key, b)
	switch {
	case apierrors.IsNotFound(err), err == nil && !b.DeletionTimestamp.IsZero():
		r.streams.end(key)
		r.options.Connections.Drop(key)
		return nil
	case err != nil:
		return fmt.Errorf("get MessageBroker %s: %w", key, err)
	}
	s.broker = b
	return nil
}

// event emits an event of an object.
func (r *Reconciler) event(e *entry, kind, reason, message string) {
	r.recorder.Eventf(e.object, nil, kind, reason, "Sync", "%s", condition.Note(message))
}
