package topology

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// planSize is how many changes are planned in one call: enough to plan related changes together.
const planSize = 10_000

// dropImpossiblePlans removes deletions in namespaces that are being deleted from their plan: no object there can wait for a
// person's decision. Their resources in the broker stay, since their deletion was not approved.
func (r *Reconciler) dropImpossiblePlans(ctx context.Context, s *scope) {
	for _, e := range s.entries {
		if !e.planned || !e.deleting {
			continue
		}
		ends, err := r.terminating(ctx, e.object.GetNamespace())
		if e.failed = err; err == nil && ends {
			e.planned, e.released, e.retains = false, true, true
			e.decide(condition.Waiting(condition.Pending, "left in the broker"))
			r.event(e, corev1.EventTypeWarning, "Abandoned", fmt.Sprintf("it was under plan when its namespace was deleted: %s is left in the broker, if it is there", e.kind.name))
		}
	}
}

// apart splits the differing entries into those to apply and those under plan.
func apart(differing []*entry) (doing, planned []*entry) {
	for _, e := range differing {
		if e.planned {
			planned = append(planned, e)
		} else {
			doing = append(doing, e)
		}
	}
	return doing, planned
}

// propose asks the broker for the results of entries as if they were sent together.
func (r *Reconciler) propose(ctx context.Context, s *scope, planned []*entry) error {
	slices.SortFunc(planned, inOrder)
	for chunk := range slices.Chunk(planned, planSize) {
		if err := r.ask(ctx, s, chunk); err != nil {
			return err
		}
	}
	return nil
}

func (r *Reconciler) ask(ctx context.Context, s *scope, planned []*entry) error {
	changes, asked, err := changesOf(planned)
	if err != nil || len(asked) == 0 {
		return err
	}
	response, err := s.request(ctx, s.admin.Plan, changes)
	if err != nil {
		return err
	}
	var successors []*entry
	for i, e := range asked {
		if r.takesOverDeletion(s, e, response.Results[i]) || e.beginsToDiscard(response.Results[i]) {
			successors = append(successors, e)
			continue
		}
		e.proposed(response.Results[i])
	}
	return r.ask(ctx, s, successors)
}

// changesOf returns the changes to send for entries, and the entries that have a change.
func changesOf(batch []*entry) (changes []object.Change, asked []*entry, err error) {
	for _, e := range batch {
		c, ask, err := e.change()
		if err != nil {
			return nil, nil, err
		}
		if ask {
			asked = append(asked, e)
			changes = append(changes, c)
		}
	}
	return changes, asked, nil
}

// proposed handles the result of a dry run for an entry.
func (e *entry) proposed(r object.Result) {
	e.plan = planOf(e, r)
	switch {
	case e.plan.Action != v1.PlanNone && e.plan.Action != v1.PlanRecreate:
		e.decide(condition.Waiting(condition.Planned, fmt.Sprintf("under plan: it would %s, see status.plan; remove the annotation %s to carry it out", e.plan.Action, v1.PlanAnnotation)))
	case r.Outcome == object.Unchanged && e.deleting:
		e.decide(condition.Waiting(condition.Planned, "under plan: its deletion would do nothing in the broker; remove the annotation to complete the deletion"))
	default:
		e.outcome(r)
	}
}

// planOf returns the plan from the result of a dry run.
func planOf(e *entry, r object.Result) *v1.Plan {
	p := &v1.Plan{
		Action: v1.PlanNone, Message: r.Message,
		MessagesLost: int64(r.Messages), ConsumersCut: int64(r.Consumers), BindingsLost: int64(r.Bindings), ConnectionsCut: int64(r.Connections),
		DataLost: r.Data.String(),
	}
	switch {
	case r.Outcome == object.Created:
		p.Action = v1.PlanCreate
		if a := e.object.Common().Applied; a != nil && a.Generation != e.object.GetGeneration() && !e.kind.holdsData() {
			p.Message = "the new resource replaces the one that the object has had, which is deleted"
		}
	case r.Outcome == object.Deleted:
		p.Action = v1.PlanDelete
	case r.Outcome == object.Updated && r.Adopted:
		p.Action = v1.PlanAdopt
	case r.Outcome == object.Updated:
		p.Action = v1.PlanUpdate
		if len(r.Differences) == 0 {
			p.Message = "the broker would record that the resource belongs to this object"
		}
	case r.Reason == object.ReasonInequivalent:
		p.Action = v1.PlanRecreate
	case r.Outcome == object.Unchanged && e.deleting:
		p.Message = "the broker does not have it"
	}
	const limit = 256 // as in the schema
	for _, d := range r.Differences[:min(len(r.Differences), limit)] {
		p.Changes = append(p.Changes, v1.PlannedChange{Field: d.Field, Old: d.Old, New: d.New})
		e.concealChange(&p.Changes[len(p.Changes)-1])
	}
	return p
}

// keepPlannedDeletions keeps deleted objects under plan, as long as the broker exists, and gives entries a plan that need no
// request to the broker.
func (s *scope) keepPlannedDeletions() {
	for _, e := range s.entries {
		if !e.planned {
			continue
		}
		if s.broker != nil {
			e.released = false
		}
		if e.plan == nil {
			e.plan = &v1.Plan{Action: v1.PlanNone, Message: e.state.Message}
		}
	}
}
