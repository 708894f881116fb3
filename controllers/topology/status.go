package topology

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// addFinalizers adds the finalizer to objects that will be sent to the broker.
func (r *Reconciler) addFinalizers(ctx context.Context, s *scope) {
	if s.broker == nil {
		return
	}
	r.each(ctx, s, func(ctx context.Context, e *entry) error {
		if e.decided && e.follows == nil || e.deleting || e.planned || controllerutil.ContainsFinalizer(e.object, Finalizer) {
			return nil
		}
		err := r.editFinalizer(ctx, e, controllerutil.AddFinalizer)
		if apierrors.IsNotFound(err) {
			e.vanish()
			return nil
		}
		return err
	})
}

// removeFinalizers removes the finalizer from objects whose deletion is complete.
func (r *Reconciler) removeFinalizers(ctx context.Context, s *scope) {
	r.each(ctx, s, func(ctx context.Context, e *entry) error {
		if !e.released || !controllerutil.ContainsFinalizer(e.object, Finalizer) {
			return nil
		}
		r.index.markLeaving(e.record)
		return client.IgnoreNotFound(r.editFinalizer(ctx, e, controllerutil.RemoveFinalizer))
	})
}

func (r *Reconciler) editFinalizer(ctx context.Context, e *entry, edit func(client.Object, string) bool) error {
	o := e.object.DeepCopyObject().(v1.Topology)
	edit(o, Finalizer)
	patch := client.MergeFromWithOptions(e.before, client.MergeFromWithOptimisticLock{})
	if err := r.calling(func() error { return r.Patch(ctx, o, patch) }); err != nil {
		return fmt.Errorf("finalizer of %s %s: %w", e.kind.name, e.ref(), err)
	}
	e.object, e.before = o, o.DeepCopyObject().(client.Object)
	if e.released {
		return nil // the API server is about to report its deletion
	}
	return r.index.wrote(e.record, o)
}

// calling limits the number of concurrent writes, for all brokers together.
func (r *Reconciler) calling(write func() error) error {
	r.calls <- struct{}{}
	defer func() { <-r.calls }()
	return write()
}

// writeStatuses writes the statuses that changed.
func (r *Reconciler) writeStatuses(ctx context.Context, s *scope) {
	arriving := r.index.arriving(s.brokerState)
	r.each(ctx, s, func(ctx context.Context, e *entry) error {
		if e.released && e.deleting || e.postponed {
			return nil // it is gone, or about to be; or nothing is known yet
		}
		if e.postponed = e.premature(arriving); e.postponed {
			return nil
		}
		return r.writeStatus(ctx, s, e)
	})
}

// A missing reference is reported only when no more objects arrive, so that many objects that are created at once,
// in any order, cost one write each.
const (
	missingAfter  = 2 * time.Second
	missingAtLast = 2 * time.Minute
)

// premature reports whether it is too early to report a missing reference.
func (e *entry) premature(arriving bool) bool {
	age := time.Since(e.object.GetCreationTimestamp().Time)
	first := len(e.object.Common().Conditions) == 0
	return e.state.Reason == condition.Missing && first && (age < missingAfter || arriving && age < missingAtLast)
}

func (r *Reconciler) writeStatus(ctx context.Context, s *scope, e *entry) error {
	o := e.object.DeepCopyObject().(v1.Topology)
	st := o.Common()
	before := readyOf(o)
	st.ObservedGeneration = o.GetGeneration()
	if e.state.Ready && e.state.Message == "" {
		e.state.Message = advice(o)
	}
	wasStalled, shown := meta.IsStatusConditionTrue(st.Conditions, condition.Stalled), e.shownState(s, st, time.Now())
	if e.state.Ready && before.Reason == condition.LinkRetrying && before.ObservedGeneration == o.GetGeneration() {
		before.Reason, before.Message = e.state.Reason, e.state.Message // only a reading of the link ends that, and this is no event
	} else {
		condition.Set(&st.Conditions, o.GetGeneration(), shown)
	}
	e.reportDrift(st, o.GetGeneration())
	revision := cmp.Or(st.Applied, &v1.Applied{}).Revision
	switch {
	case e.follows != nil:
		st.Applied = nil // the broker got another object
	case e.state.Ready && (!e.given(s.incarnation) || st.Applied != nil && st.Applied.DeletionPolicy == ""):
		st.Applied = &v1.Applied{Generation: o.GetGeneration(), Incarnation: s.incarnation, DeletionPolicy: o.Deletion(), Revision: revision}
	}
	if st.Applied != nil && e.revision != 0 && hasSecrets(int(e.record.kind)) {
		st.Applied.Revision = int64(e.revision)
	}
	e.details(o)
	if equality.Semantic.DeepEqual(o, e.object) {
		r.eventOfDrift(e)
		return nil
	}
	if err := r.calling(func() error { return r.Status().Patch(ctx, o, client.MergeFrom(e.before)) }); err != nil {
		return client.IgnoreNotFound(fmt.Errorf("status of %s %s: %w", e.kind.name, e.ref(), err))
	}
	r.eventOfDrift(e)
	r.eventOfState(e, shown, before, wasStalled)
	e.object = o
	return r.index.wrote(e.record, o)
}

// advice returns the message of the condition Ready for a correct object whose effect may surprise its owner.
func advice(o v1.Topology) string {
	if HasExpired(o) {
		return "the ban has ended, as spec.expires says"
	}
	if _, ok := o.(*v1.VirtualHost); ok && o.Deletion() == v1.DeletionDelete {
		return "deleting this object deletes the virtual host with its queues and messages; with spec.deletionPolicy: DeleteIfEmpty it waits until there are none"
	}
	return ""
}

// passing are the reasons that end by themselves, often for many objects at a time: their end is no event.
var passing = map[string]bool{
	condition.Pending: true, condition.Missing: true, condition.BrokerNotFound: true, condition.BrokerUnavailable: true,
}

// eventOfState emits an event for a change of the condition Ready, but not for an object that is new and Ready: that
// would be a call of the API for each.
func (r *Reconciler) eventOfState(e *entry, now condition.State, before metav1.Condition, wasStalled bool) {
	switch {
	case before.Reason == now.Reason && (before.Message == now.Message && wasStalled || !now.Stalled):
	case now.Ready && before.Reason != "" && !passing[before.Reason]:
		r.event(e, corev1.EventTypeNormal, condition.Synced, "the broker has it")
	case now.Stalled:
		r.event(e, corev1.EventTypeWarning, now.Reason, now.Message)
	}
}

// details writes the status fields of a single kind.
func (e *entry) details(o v1.Topology) {
	o.Common().Plan = e.plan
	e.fleetDetails(o)
	switch o := o.(type) {
	case *v1.User:
		if !e.state.Ready {
			return
		}
		o.Status.Username = o.NameInBroker()
		o.Status.PasswordVersion = e.passwordVersion()
		o.Status.Binding = &v1.LocalReference{Name: o.SecretTemplate().Name}
	case v1.Runner:
		if e.state.Ready {
			o.Progress().SecretsVersion = e.secret.version
		}
		if !showsProgress(o) {
			clearProgress(o)
		}
	}
}

// each runs fn for every entry without a failed call, some at a time, and records which fail.
func (r *Reconciler) each(ctx context.Context, s *scope, fn func(context.Context, *entry) error) {
	var g errgroup.Group
	g.SetLimit(cap(r.calls))
	for _, e := range s.entries {
		if e.failed == nil {
			g.Go(func() error { // ends with its call of the API
				e.failed = fn(ctx, e)
				return nil
			})
		}
	}
	g.Wait() //nolint:errcheck // errors are the entries'
}
