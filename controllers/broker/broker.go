// Package broker reconciles MessageBrokers: it applies the objects that run a broker, one step after the other, and
// reports the progress in the status. Package topology reconciles the objects inside a broker.
package broker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/connection"
	"github.com/turnstone-mq/turnstone/controllers/foreign"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/controllers/undecodable"
)

// Owner is the field owner of everything that the operator writes.
const Owner = client.FieldOwner("turnstone-operator")

// Reconciler reconciles MessageBrokers. Every field is needed.
type Reconciler struct {
	Client client.Client
	// Live reads objects that are not in the cache, which holds only the operator's own.
	Live   client.Reader
	Scheme *runtime.Scheme
	Events events.EventRecorder
	// Image runs new brokers that name none, and those that follow the operator.
	Image string
	// Defaults are the settings of brokers whose spec has none.
	Defaults resource.Defaults
	// PodMonitors configure how Prometheus reads the metrics of every broker; nil for no PodMonitors.
	PodMonitors *resource.PodMonitors
	// OpenShift chooses the users of pods itself, and refuses pods that set them.
	OpenShift bool
	// Namespace is the operator's own namespace; empty outside of a cluster.
	Namespace string
	// ClusterDomain ends the full names of Services; empty is cluster.local.
	ClusterDomain string
	// Connections has the clients for the admin APIs of brokers.
	Connections *connection.Pool
	// Foreign reports changes of Secrets that users bring.
	Foreign *foreign.Secrets
	Now     func() time.Time
	// Issuer returns the issuer of the cluster's service accounts; see IssuerOf.
	Issuer func(context.Context) (resource.Issuer, error)
	// Logs returns the last line that a container of a pod has logged; nil if logs are not read.
	Logs func(ctx context.Context, pod types.NamespacedName, container string) (string, error)

	// accepted are the administrators' passwords that brokers accepted last, by broker (types.NamespacedName).
	accepted   sync.Map
	counted    sync.Map // when the devices of a broker were counted last, by broker
	turn       turn
	background background
	queue      atomic.Pointer[requestQueue] // nil until the controller starts
}

// Failed reconciles are tried again after a second, then ever more rarely: an API server in trouble is not asked all the time.
const (
	retryAfter  = time.Second
	retryAtLast = time.Minute
)

// workers is the number of concurrent reconciles. It is large because the slow reconciles only wait, for pods on a lost node. If all
// workers wait, a change is still taken before the periodic reconciles, which have a low priority.
const workers = 64

// secretIndex indexes brokers by the Secrets of users that they read.
const secretIndex = "spec.secrets"

// Setup adds the controller to a manager.
func (r *Reconciler) Setup(ctx context.Context, m ctrl.Manager) error {
	err := m.GetFieldIndexer().IndexField(ctx, &v1.MessageBroker{}, secretIndex, func(o client.Object) []string {
		return referenced(o.(*v1.MessageBroker))
	})
	if err != nil {
		return fmt.Errorf("index MessageBrokers by Secret: %w", err)
	}
	b := ctrl.NewControllerManagedBy(m).
		Named("messagebroker").
		WithOptions(controller.Options{
			MaxConcurrentReconciles: workers,
			RateLimiter:             workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](retryAfter, retryAtLast),
		}).
		For(&v1.MessageBroker{}, builder.WithPredicates(predicate.Or(predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{}))).
		WatchesRawSource(r.Foreign.Source(handler.EnqueueRequestsFromMapFunc(r.bySecret))).
		WatchesRawSource(source.Func(func(_ context.Context, q requestQueue) error {
			r.queue.Store(&q)
			return nil
		}))
	for _, child := range children() {
		b = b.Watches(child, handler.EnqueueRequestsFromMapFunc(byInstance))
	}
	return b.Complete(r)
}

// bySecret returns requests for the brokers that read a Secret of users.
func (r *Reconciler) bySecret(ctx context.Context, o client.Object) (requests []reconcile.Request) {
	var brokers v1.MessageBrokerList
	if err := r.Client.List(ctx, &brokers, client.InNamespace(o.GetNamespace()), client.MatchingFields{secretIndex: o.GetName()}); err != nil {
		return nil // a reconcile follows within a minute in any case
	}
	for i := range brokers.Items {
		requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(&brokers.Items[i])})
	}
	return requests
}

// children returns the kinds of objects that are made for a broker.
func children() []client.Object {
	return []client.Object{
		&corev1.Secret{}, &corev1.ConfigMap{}, &corev1.Service{}, &corev1.ServiceAccount{},
		&appsv1.StatefulSet{}, &networkingv1.NetworkPolicy{}, &policyv1.PodDisruptionBudget{}, &corev1.PersistentVolumeClaim{},
	}
}

// byInstance returns a request for the broker in a child's label: credentials that outlive their broker have no owner reference.
func byInstance(_ context.Context, o client.Object) []reconcile.Request {
	name := o.GetLabels()[resource.LabelInstance]
	if name == "" || o.GetLabels()[resource.LabelManagedBy] != resource.ManagedBy {
		return nil
	}
	if owner := metav1.GetControllerOf(o); owner != nil && owner.Kind == "User" {
		return nil // a user's binding, of which there can be thousands: package topology handles it
	}
	return []reconcile.Request{{NamespacedName: types.NamespacedName{Namespace: o.GetNamespace(), Name: name}}}
}

// Reconcile brings the Kubernetes objects of one MessageBroker in line with its spec:
//
//  1. Get the MessageBroker. Release it if it is being deleted; if it is paused, only report that.
//  2. Run the steps in order.
//  3. Write the status, even if a step failed, and schedule the next reconcile.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	var b v1.MessageBroker
	if err := r.Client.Get(ctx, req.NamespacedName, &b); err != nil {
		r.accepted.Delete(req.NamespacedName)
		r.counted.Delete(req.NamespacedName)
		r.turn.end(req.NamespacedName)
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if isBackground(&b) {
		if retry := r.background.enter(); retry > 0 {
			return ctrl.Result{RequeueAfter: retry}, nil
		}
		defer r.background.leave()
	}
	s := newScope(r, &b)
	if !b.DeletionTimestamp.IsZero() {
		return s.release(ctx)
	}
	if b.Paused() {
		return ctrl.Result{}, s.pause(ctx)
	}
	if undecodable.Reason(&b) != "" {
		return ctrl.Result{}, undecodable.Stall(ctx, r.Client, r.Events, &b, &b.Status.Conditions, &b.Status.ObservedGeneration)
	}
	s.clear(condition.Paused)
	failed := s.run(ctx)
	if apierrors.IsConflict(failed) { // another writer was quicker, which says nothing about the broker
		return ctrl.Result{}, failed
	}
	after, wrote := s.report(ctx)
	switch err := errors.Join(failed, wrote); {
	case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return ctrl.Result{}, nil // it is deleted with its namespace
	case err != nil:
		return ctrl.Result{}, err // the rate limiter sets the time of the retry
	}
	return ctrl.Result{RequeueAfter: after, Priority: new(handler.LowPriority)}, nil
}
