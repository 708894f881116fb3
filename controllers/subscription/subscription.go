// Package subscription reconciles Subscriptions. It keeps a Queue and some Bindings for each, which package topology applies to the
// broker, and sums their statuses up.
//
// These parts have a label and no owner reference. The garbage collector would delete them before they have the Subscription's last
// deletionPolicy, so the Subscription's finalizer does that.
package subscription

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/undecodable"
)

// +kubebuilder:rbac:groups=messaging.turnstone.dev,resources=subscriptions,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=messaging.turnstone.dev,resources=subscriptions/status,verbs=patch
// +kubebuilder:rbac:groups=messaging.turnstone.dev,resources=queues;bindings,verbs=create;delete

const (
	// Finalizer holds a Subscription until its parts are deleted.
	Finalizer = "messaging.turnstone.dev/subscription"

	workers = 8
	// refusedInterval is how often a part is tried again that the API server has refused.
	refusedInterval = 30 * time.Second
)

// PartsSelector selects the Queues and Bindings that the manager's cache must have.
func PartsSelector() labels.Selector {
	has, err := labels.NewRequirement(Label, selection.Exists, nil)
	utilruntime.Must(err)
	return labels.NewSelector().Add(*has)
}

type reconciler struct {
	client.Client
	live   client.Reader
	events events.EventRecorder
}

// Setup adds the controller to a manager.
func Setup(ctx context.Context, m ctrl.Manager) error {
	b := ctrl.NewControllerManagedBy(m).Named("subscription").WithOptions(controller.Options{MaxConcurrentReconciles: workers}).For(&v1.Subscription{})
	for _, part := range []client.Object{&v1.Queue{}, &v1.Binding{}} {
		err := m.GetFieldIndexer().IndexField(ctx, part, Label, func(o client.Object) []string { return []string{o.GetLabels()[Label]} })
		if err != nil {
			return fmt.Errorf("index %T by Subscription: %w", part, err)
		}
		b = b.Watches(part, handler.EnqueueRequestsFromMapFunc(byLabel))
	}
	return b.Complete(&reconciler{Client: m.GetClient(), live: m.GetAPIReader(), events: m.GetEventRecorder("turnstone-subscription")})
}

func byLabel(_ context.Context, o client.Object) []reconcile.Request {
	if name := o.GetLabels()[Label]; name != "" {
		return []reconcile.Request{{NamespacedName: types.NamespacedName{Namespace: o.GetNamespace(), Name: name}}}
	}
	return nil
}

// scope is one reconcile of a Subscription.
type scope struct {
	*reconciler
	subscription *v1.Subscription
	// wanted are the parts that the spec asks for, as the API server has them; surplus are the other parts.
	wanted, surplus []v1.Topology
	// refused is set if a part cannot be written.
	refused *condition.State
}

// Reconcile makes the parts of one Subscription equal to its spec, and writes its status.
func (r *reconciler) Reconcile(ctx context.Context, q ctrl.Request) (ctrl.Result, error) {
	sub := &v1.Subscription{}
	if err := r.Get(ctx, q.NamespacedName, sub); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	s := &scope{reconciler: r, subscription: sub}
	if undecodable.Reason(sub) != "" && !s.deleting() {
		return ctrl.Result{}, undecodable.Stall(ctx, r, r.events, sub, &sub.Status.Conditions, &sub.Status.ObservedGeneration)
	}
	for _, step := range []func(context.Context) error{s.addFinalizer, s.writeParts, s.deleteParts, s.writeStatus, s.removeFinalizer} {
		if err := step(ctx); err != nil {
			return ctrl.Result{}, client.IgnoreNotFound(err) // the deletion of a part leads to another reconcile
		}
	}
	if s.refused != nil {
		return ctrl.Result{RequeueAfter: refusedInterval}, nil
	}
	return ctrl.Result{}, nil
}

func (s *scope) deleting() bool { return !s.subscription.DeletionTimestamp.IsZero() }

func (s *scope) addFinalizer(ctx context.Context) error {
	if s.deleting() {
		return nil
	}
	return s.editFinalizer(ctx, controllerutil.AddFinalizer)
}

func (s *scope) removeFinalizer(ctx context.Context) error {
	if !s.deleting() || len(s.wanted)+len(s.surplus) > 0 {
		return nil
	}
	for _, part := range Parts(s.subscription) { // the cache may lack a new part, which leads to another reconcile
		part.SetLabels(nil)
		err := s.live.Get(ctx, client.ObjectKeyFromObject(part), part)
		if client.IgnoreNotFound(err) != nil || err == nil && part.GetLabels()[Label] == s.subscription.Name {
			return err
		}
	}
	return s.editFinalizer(ctx, controllerutil.RemoveFinalizer)
}

func (s *scope) editFinalizer(ctx context.Context, edit func(client.Object, string) bool) error {
	before := s.subscription.DeepCopy()
	if !edit(s.subscription, Finalizer) {
		return nil
	}
	return s.Patch(ctx, s.subscription, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// listParts returns the parts that the cache has.
func (s *scope) listParts(ctx context.Context) (parts []v1.Topology, err error) {
	var queues v1.QueueList
	var bindings v1.BindingList
	by := client.MatchingFields{Label: s.subscription.Name}
	in := client.InNamespace(s.subscription.Namespace)
	if err := errors.Join(s.List(ctx, &queues, in, by), s.List(ctx, &bindings, in, by)); err != nil {
		return nil, fmt.Errorf("list the parts of the Subscription: %w", err)
	}
	for i := range queues.Items {
		parts = append(parts, &queues.Items[i])
	}
	for i := range bindings.Items {
		parts = append(parts, &bindings.Items[i])
	}
	return parts, nil
}

// writeParts creates and updates the wanted parts.
func (s *scope) writeParts(ctx context.Context) (err error) {
	if s.surplus, err = s.listParts(ctx); err != nil {
		return err
	}
	for _, wanted := range Parts(s.subscription) {
		switch i := slices.IndexFunc(s.surplus, func(o v1.Topology) bool { return o.GetName() == wanted.GetName() }); {
		case i >= 0:
			part := s.surplus[i]
			s.surplus, s.wanted = slices.Delete(s.surplus, i, i+1), append(s.wanted, part)
			err = s.update(ctx, part, wanted)
		case !s.deleting():
			s.wanted = append(s.wanted, wanted)
			err = s.create(ctx, wanted)
		}
		if apierrors.IsInvalid(err) || apierrors.IsForbidden(err) {
			s.refused, err = new(condition.Stuck(condition.Invalid, err.Error())), nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *scope) create(ctx context.Context, part v1.Topology) error {
	err := s.Create(ctx, part)
	if !apierrors.IsAlreadyExists(err) {
		return err
	}
	there := part.DeepCopyObject().(v1.Topology)
	there.SetLabels(nil)
	if err := s.live.Get(ctx, client.ObjectKeyFromObject(part), there); err != nil {
		return err
	}
	if there.GetLabels()[Label] != s.subscription.Name { // otherwise the cache is behind
		s.refused = new(condition.Stuck(condition.NameTaken, fmt.Sprintf("%v, and is no part of this Subscription: delete it, or give the Subscription another name", err)))
	}
	return nil
}

// update gives a part the wanted spec and the wanted annotation for plans, in one write.
func (s *scope) update(ctx context.Context, part, wanted v1.Topology) error {
	before := part.DeepCopyObject().(client.Object)
	if v1.IsPlanned(part) != v1.IsPlanned(wanted) {
		annotations := map[string]string{}
		maps.Copy(annotations, part.GetAnnotations())
		delete(annotations, v1.PlanAnnotation)
		maps.Copy(annotations, wanted.GetAnnotations())
		part.SetAnnotations(annotations)
	}
	switch part := part.(type) {
	case *v1.Queue:
		part.Spec = wanted.(*v1.Queue).Spec
	case *v1.Binding:
		part.Spec = wanted.(*v1.Binding).Spec
	}
	if equality.Semantic.DeepEqual(before, client.Object(part)) {
		return nil
	}
	return s.Patch(ctx, part, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// deleteParts deletes all parts of a deleted Subscription. Otherwise it deletes the Bindings of removed rules, once the broker has
// the present rules: a message that a renamed rule selects is never missed.
func (s *scope) deleteParts(ctx context.Context) error {
	var going []v1.Topology
	planned := v1.IsPlanned(s.subscription)
	if s.deleting() && s.refused == nil {
		going = slices.Clone(s.wanted)
	}
	mayRemove := !planned && (s.deleting() || !slices.ContainsFunc(s.wanted, func(o v1.Topology) bool { return !stateOf(o).Ready }))
	for _, part := range s.surplus {
		if !mayRemove && len(part.GetFinalizers()) > 0 { // without a finalizer, it has never reached the broker
			continue
		}
		if b, isRule := part.(*v1.Binding); isRule && !planned {
			removed := b.DeepCopy()
			removed.Annotations, removed.Spec.DeletionPolicy = nil, v1.DeletionDelete
			if err := s.update(ctx, part, removed); err != nil {
				return err
			}
		}
		going = append(going, part)
	}
	for _, part := range going {
		if part.GetDeletionTimestamp().IsZero() {
			if err := s.Delete(ctx, part); client.IgnoreNotFound(err) != nil {
				return err
			}
		}
	}
	return nil
}
