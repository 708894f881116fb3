package topology

import (
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// shownState returns the state for an object's status, and restarts the clock in that status when a new wait begins. An object that has
// waited for the same reason until its broker's progressDeadline is Stalled. The operator goes on trying.
func (e *entry) shownState(s *scope, st *v1.TopologyStatus, now time.Time) condition.State {
	state := e.state
	if state.Ready && e.incomplete != nil {
		state = *e.incomplete
	}
	if state.Ready || state.Stalled || !e.mayStall() {
		return state
	}
	since := func(kind string) (time.Time, bool) {
		c := meta.FindStatusCondition(st.Conditions, kind)
		if c == nil || c.Reason != state.Reason || c.ObservedGeneration != e.object.GetGeneration() {
			return now, false
		}
		return c.LastTransitionTime.Time, true
	}
	began, waited := since(condition.Reconciling)
	if !waited {
		meta.RemoveStatusCondition(&st.Conditions, condition.Reconciling)
	}
	_, stalled := since(condition.Stalled)
	deadline := began.Add(s.broker.ProgressDeadline())
	if state.Stalled = stalled || !now.Before(deadline); !state.Stalled {
		e.stallsAt = deadline
	}
	return state
}

// mayStall reports whether a long wait needs a person's attention. A plan and a pause are intended, and a broker reports its own outage.
func (e *entry) mayStall() bool {
	reason := e.state.Reason
	return reason != condition.Planned && reason != condition.Paused && (reason != condition.BrokerUnavailable || !e.unreached)
}

// changesAt returns when an object's status changes with time alone; zero for never.
func (e *entry) changesAt(now time.Time) time.Time {
	if b, ok := e.object.(*v1.Ban); ok && e.stallsAt.IsZero() && b.Spec.Expires != nil && b.Spec.Expires.After(now) {
		return b.Spec.Expires.Time
	}
	return e.stallsAt
}
