package subscription

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// stateOf returns the state in a part's status, with the part's name before its message.
func stateOf(part v1.Topology) condition.State {
	conditions := part.Common().Conditions
	c := meta.FindStatusCondition(conditions, condition.Ready)
	if c == nil || c.ObservedGeneration != part.GetGeneration() {
		return condition.Waiting(condition.Pending, "the broker was not asked yet")
	}
	state := condition.State{Ready: condition.IsReady(conditions), Stalled: meta.IsStatusConditionTrue(conditions, condition.Stalled), Reason: c.Reason, Message: c.Message}
	if b, isRule := part.(*v1.Binding); isRule && c.Message != "" {
		state.Message = fmt.Sprintf("rule %q: %s", b.Spec.RuleName, c.Message)
	}
	return state
}

// state returns the state of the first part that needs a person, or else of the first that waits.
func (s *scope) state() condition.State {
	if s.refused != nil {
		return *s.refused
	}
	state := condition.OK(condition.Synced, "")
	for _, part := range s.wanted {
		switch of := stateOf(part); {
		case of.Stalled:
			return of
		case state.Ready && !of.Ready:
			state = of
		}
	}
	switch {
	case !state.Ready || len(s.surplus) == 0 && !s.deleting():
		return state
	case v1.IsPlanned(s.subscription):
		return condition.Waiting(condition.Planned, fmt.Sprintf("under plan: see status.plan; remove the annotation %s to carry it out", v1.PlanAnnotation))
	}
	return condition.Waiting(condition.Pending, "the broker has yet to delete a rule or the queue")
}

// plan returns the plan of the queue, with a change for each rule that would be created, changed or deleted.
func (s *scope) plan() *v1.Plan {
	if !v1.IsPlanned(s.subscription) {
		return nil
	}
	plan := &v1.Plan{Action: v1.PlanNone}
	var rules []v1.PlannedChange
	for _, part := range slices.Concat(s.wanted, s.surplus) {
		of := cmp.Or(part.Common().Plan, &v1.Plan{Action: v1.PlanNone})
		b, isRule := part.(*v1.Binding)
		switch {
		case !isRule:
			plan = of.DeepCopy()
		case slices.Contains(s.surplus, part) || of.Action == v1.PlanDelete:
			rules = append(rules, v1.PlannedChange{Field: "rules." + b.Spec.RuleName, Old: textOf(b)})
		case of.Action != v1.PlanNone:
			rules = append(rules, v1.PlannedChange{Field: "rules." + b.Spec.RuleName, New: textOf(b)})
		}
	}
	if len(rules) > 0 && plan.Action == v1.PlanNone {
		plan.Action, plan.Message = v1.PlanUpdate, ""
	}
	const maxChanges = 256 // as in the schema
	plan.Changes = append(plan.Changes, rules...)
	plan.Changes = plan.Changes[:min(len(plan.Changes), maxChanges)]
	return plan
}

// textOf returns the JSON of the rule that a Binding stands for.
func textOf(b *v1.Binding) string {
	text, _ := json.Marshal(v1.SubscriptionRule{Name: b.Spec.RuleName, RoutingKey: b.Spec.RoutingKey, Filter: b.Spec.Filter, Action: b.Spec.Action}) // it came as JSON
	return condition.Note(string(text))
}

func (s *scope) writeStatus(ctx context.Context) error {
	sub, before, state := s.subscription, s.subscription.DeepCopy(), s.state()
	st := &sub.Status
	st.ObservedGeneration, st.Plan = sub.Generation, s.plan()
	changed := condition.Set(&st.Conditions, sub.Generation, state)
	isDrifted := false
	for _, part := range s.wanted {
		if q, ok := part.(*v1.Queue); ok {
			st.Messages, st.DeadLetters, st.Consumers = q.Status.Messages, q.Status.DeadLetters, q.Status.Consumers
		}
		if c := meta.FindStatusCondition(part.Common().Conditions, condition.Drifted); c != nil && !isDrifted {
			drift := *c
			drift.ObservedGeneration, isDrifted = sub.Generation, true
			meta.SetStatusCondition(&st.Conditions, drift)
		}
	}
	if !isDrifted {
		meta.RemoveStatusCondition(&st.Conditions, condition.Drifted)
	}
	if equality.Semantic.DeepEqual(before.Status, *st) {
		return nil
	}
	switch err := s.Status().Patch(ctx, sub, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})); {
	case apierrors.IsConflict(err): // the newer version causes another reconcile
		return nil
	case err != nil:
		return fmt.Errorf("write status: %w", err)
	}
	if changed && state.Stalled {
		s.events.Eventf(sub, nil, corev1.EventTypeWarning, state.Reason, "Sync", "%s", condition.Note(state.Message))
	}
	return nil
}
