package broker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// report writes the status, if it changed, and returns the time until the next reconcile.
func (s *scope) report(ctx context.Context) (time.Duration, error) {
	before := s.broker.DeepCopy()
	s.status(&s.broker.Status)
	if err := s.writeStatus(ctx, before); err != nil {
		return 0, err
	}
	after := s.soon
	if left := s.renewal.Sub(s.now) + time.Second; !s.renewal.IsZero() && (after == 0 || left < after) {
		after = max(left, time.Second)
	}
	return after, nil
}

// status is computed from the scope alone.
func (s *scope) status(st *v1.MessageBrokerStatus) {
	s.setAvailable(st)
	overdue := s.trackProgress(st)
	st.ObservedGeneration = s.broker.Generation
	state := s.state
	state.Stalled = state.Stalled || overdue != ""
	condition.Set(&st.Conditions, s.broker.Generation, state)
	if overdue != "" { // Ready keeps the cause as its reason
		stalled := meta.FindStatusCondition(st.Conditions, condition.Stalled)
		stalled.Reason, stalled.Message = condition.ProgressDeadlineExceeded, condition.Message(overdue)
	}
	for _, kind := range slices.Sorted(maps.Keys(s.notes)) {
		if c := s.notes[kind]; c != nil {
			meta.SetStatusCondition(&st.Conditions, *c)
		} else {
			meta.RemoveStatusCondition(&st.Conditions, kind)
		}
	}
	st.Selector = resource.SelectorText(s.broker.Name)
	st.Endpoints = resource.Endpoints(s.broker)
	st.Endpoints.External, st.Endpoints.ServiceBus, st.Endpoints.Devices = s.external, s.serviceBusEndpoint(), s.deviceEndpoint()
	st.Fleets = s.fleetStatus(st.Fleets)
	st.Binding = &v1.LocalReference{Name: resource.DefaultUserSecret(s.broker.Name)}
	st.AdminSecret = &v1.LocalReference{Name: resource.AdminSecret(s.broker.Name)}
	if s.pods != nil {
		st.Replicas, st.ReadyReplicas = int32(count(s.pods, exists)), int32(count(s.pods, serves))
	}
	if s.finished("replicas") {
		st.Mode, st.MemberCount, st.Members = v1.ModeStandalone, s.memberCount(), s.memberStatus()
		if s.clustered {
			st.Mode = v1.ModeCluster
		}
	}
	st.Pods = fmt.Sprintf("%d/%d", st.ReadyReplicas, s.broker.WantedReplicas())
	st.Image = cmp.Or(s.served, st.Image)
	if s.health != nil {
		st.Version = s.health.Version
	}
	if !s.expires.IsZero() {
		st.CertificateExpires, st.CertificateSerial = &metav1.Time{Time: s.expires.Local()}, s.serial
	}
	st.Configuration = cmp.Or(s.inForce, st.Configuration)
	if s.broker.Spec.Backup == nil || s.backup != nil {
		st.Backup = s.backup
	}
	if s.usage != nil && noticeable(st.Usage, s.usage) {
		st.Usage = s.usage
	}
}

// event emits an event for each condition whose status or reason has changed.
func (s *scope) event(before []metav1.Condition) {
	for _, kind := range slices.Sorted(maps.Keys(s.notes)) {
		old, now := meta.FindStatusCondition(before, kind), s.notes[kind]
		if now == nil || old != nil && old.Status == now.Status && old.Reason == now.Reason {
			continue
		}
		severity := corev1.EventTypeNormal
		if now.Status == metav1.ConditionFalse || now.Reason == condition.Unreadable {
			severity = corev1.EventTypeWarning
		}
		s.emitEvent(severity, now.Reason, kind+": "+now.Message)
	}
	conditions := s.broker.Status.Conditions
	ready, available := changed(before, conditions, condition.Ready), changed(before, conditions, condition.ClientsServed)
	stalled := changed(before, conditions, condition.Stalled)
	if ready != nil {
		s.emitEvent(s.severity(ready, before), ready.Reason, ready.Message)
	}
	if isOutage(available) && (ready == nil || ready.Reason != available.Reason) {
		s.emitEvent(corev1.EventTypeWarning, available.Reason, available.Message)
	}
	if stalled != nil && (ready == nil || ready.Reason != stalled.Reason) {
		s.emitEvent(corev1.EventTypeWarning, stalled.Reason, stalled.Message)
	}
}

// changed returns a condition if it is new or has another status or reason than before; otherwise nil.
func changed(before, after []metav1.Condition, kind string) *metav1.Condition {
	old, now := meta.FindStatusCondition(before, kind), meta.FindStatusCondition(after, kind)
	if now == nil || old != nil && old.Status == now.Status && old.Reason == now.Reason {
		return nil
	}
	return now
}

// severity returns the type of the event for a new reason of Ready. Pods are missing on purpose at a start, and at the end of a change.
func (s *scope) severity(ready *metav1.Condition, before []metav1.Condition) string {
	warns := s.state.Stalled
	switch ready.Reason {
	case condition.ReconcileFailed:
		warns = true
	case condition.NoQuorum, condition.BrokerUnavailable:
		warns = !slices.Contains(plannedReasons, reasonOf(s.broker.Status.Conditions, condition.ClientsServed))
	case condition.Degraded:
		warns = !slices.Contains([]string{condition.Pending, condition.Scaling, condition.Rolling, condition.NoQuorum}, reasonOf(before, condition.Ready))
	}
	if warns {
		return corev1.EventTypeWarning
	}
	return corev1.EventTypeNormal
}

// reasonOf returns the reason of a condition; empty if there is no such condition.
func reasonOf(conditions []metav1.Condition, kind string) string {
	if c := meta.FindStatusCondition(conditions, kind); c != nil {
		return c.Reason
	}
	return ""
}

// emitEvent emits an event of the MessageBroker.
func (s *scope) emitEvent(severity, reason, text string) {
	s.Events.Eventf(s.broker, nil, severity, reason, "Reconcile", "%s", condition.Note(text))
}

// pause records in the status that the broker is paused: nothing else is written.
func (s *scope) pause(ctx context.Context) error {
	before := s.broker.DeepCopy()
	s.note(condition.Paused, metav1.ConditionTrue, condition.ByAnnotation, "nothing is written while the annotation "+v1.AnnotationPaused+" is \"true\"")
	s.note(condition.ClientsServed, metav1.ConditionUnknown, condition.ByAnnotation, "the operator does not look at a paused broker")
	for _, kind := range []string{condition.Paused, condition.ClientsServed} {
		meta.SetStatusCondition(&s.broker.Status.Conditions, *s.notes[kind])
	}
	s.broker.Status.Progress = nil           // the deadline begins again after the pause
	delete(s.notes, condition.ClientsServed) // the pause has one event
	return s.writeStatus(ctx, before)
}

// writeStatus writes the status and emits its events, if it differs from the status before.
func (s *scope) writeStatus(ctx context.Context, before *v1.MessageBroker) error {
	if equality.Semantic.DeepEqual(before.Status, s.broker.Status) {
		return nil
	}
	if err := s.Client.Status().Patch(ctx, s.broker, client.MergeFrom(before), Owner); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("write status: %w", err)
	}
	s.event(before.Status.Conditions)
	return nil
}
