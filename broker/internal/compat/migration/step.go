package migration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// anyOwner changes an object and leaves its owner.
const anyOwner = "*"

// maxChanges is how many changes one request has.
const maxChanges = 2000

// The last argument of apply.
const dryRun, forReal = true, false

// apply makes changes, and returns how many have had an effect, and the results of those that were refused.
func (m *Migration) apply(ctx context.Context, owner string, changes []object.Change, dry bool) (changed int, refusals []object.Result, err error) {
	send := m.Admin.Apply
	if dry {
		send = m.Admin.Plan
	}
	for part := range slices.Chunk(changes, maxChanges) {
		answer, err := send(ctx, client.ApplyRequest{Owner: owner, Changes: part})
		if err != nil {
			return changed, refusals, err
		}
		for _, r := range answer.Results {
			switch {
			case dry && r.Reason == object.ReasonMissing: // an earlier request would have made it
			case r.Outcome == object.Refused || r.Outcome == object.Conflict:
				refusals = append(refusals, r)
			case r.Outcome != object.Unchanged:
				changed++
			}
		}
	}
	return changed, refusals, nil
}

// applyAll is apply for changes that must succeed.
func (m *Migration) applyAll(ctx context.Context, owner string, changes ...object.Change) error {
	_, refusals, err := m.apply(ctx, owner, changes, forReal)
	if err == nil && len(refusals) > 0 {
		return fmt.Errorf("cannot change %s: %s", refusals[0].Key, refusals[0].Message)
	}
	return err
}

// list reads Turnstone's catalogue.
func (m *Migration) list(ctx context.Context) error {
	list, err := m.Admin.Objects(ctx, "", "")
	if err != nil {
		return err
	}
	present, err := newInventory(list.Objects)
	if err == nil {
		m.present = present
	}
	return err
}

// survey reads both brokers.
func (m *Migration) survey(ctx context.Context) error {
	if err := m.list(ctx); err != nil {
		return err
	}
	if !m.present.hasAdministrator() {
		return errors.New(`the first imported user would lock guest out of Turnstone: create an administrator with "turnstone users add", and log in with it`)
	}
	if user, exists := m.present.byKey[userKey]; exists && user.Owner != Owner {
		return fmt.Errorf("the links need the name of %s: delete that user", userKey)
	}
	p, err := m.Old.survey(ctx, m.present)
	if err != nil {
		return err
	}
	if s := m.present.state; s.Phase != "" && s.Broker != p.Broker {
		return fmt.Errorf("a migration from %s is under way, and this is %s: finish or undo that migration first", s.Broker, p.Broker)
	}
	m.plan = p
	return nil
}

// begin writes the first state. An unused default virtual host gets the old broker's settings, on whose mapping of topics bindings rely.
func (m *Migration) begin(ctx context.Context) error {
	overview, err := m.Admin.Overview(ctx)
	if err != nil {
		return err
	}
	n := slices.IndexFunc(m.plan.objects, func(o object.Object) bool { return o.Key == defaultHost })
	adjusts := n >= 0 && isUnused(m.present) && overview.Queues == 0
	if adjusts {
		m.present.state.DefaultHost = m.present.byKey[defaultHost].Spec
	}
	if err := m.enter(ctx, phaseLinked); err != nil || !adjusts {
		return err
	}
	_, refusals, err := m.apply(ctx, anyOwner, []object.Change{{Object: m.plan.objects[n]}}, forReal)
	m.show(notesOf(refusals))
	return err
}

// enter stores a phase, unless another run has changed the state since it was read.
func (m *Migration) enter(ctx context.Context, next phase) error {
	s := m.present.state
	if s.Phase = next; m.plan != nil {
		if s.origin = m.plan.origin; next == phaseFinished {
			s.Resume = m.plan.resumable(m.present)
		}
	}
	value, err := json.Marshal(s)
	if err != nil {
		return fmt.Errorf("encode the state of the migration: %w", err)
	}
	revision := m.present.byKey[stateKey].Revision
	if err := m.applyAll(ctx, Owner, object.Change{Object: mustNew(stateKey, "", object.GlobalParameterSpec{Value: value}), IfRevision: &revision}); err != nil {
		return err
	}
	return m.list(ctx)
}

// errOvertaken ends a run when another run has changed the phase.
var errOvertaken = errors.New("another command finishes or undoes the migration")

// reconcile imports what is new at the old broker, and makes the links right for the phase. It reports whether it has changed a link.
func (m *Migration) reconcile(ctx context.Context) (changed bool, err error) {
	before := m.present
	if err := m.survey(ctx); err != nil {
		return false, err
	}
	current := m.present.state.Phase
	if current != before.state.Phase {
		m.present = before
		return false, errOvertaken
	}
	if m.plan.origin != m.present.state.origin {
		if err := m.enter(ctx, current); err != nil {
			return false, err
		}
	}
	imports, notes := m.plan.imports(m.present)
	created, refusals, err := m.apply(ctx, Owner, imports, forReal)
	if err != nil {
		return false, err
	}
	linked, refusedLinks, err := m.apply(ctx, Owner, m.plan.links(current, m.present, refusals, !m.hasWritten), forReal)
	if err != nil {
		return false, err
	}
	m.hasWritten = true
	m.show(slices.Concat(m.plan.notes, notes, notesOf(refusals), notesOf(refusedLinks)))
	if created+linked == 0 {
		return false, nil
	}
	m.printf("created %s, changed %s", amount(created, "object"), amount(linked, "link"))
	return linked > 0, m.list(ctx)
}

// dissolve ends a migration that is finished or undone. The state goes last, so that another run can complete the work.
func (m *Migration) dissolve(ctx context.Context) error {
	if err := m.removeLinks(ctx); err != nil {
		return err
	}
	if m.present.state.Phase == phaseUndone {
		if err := m.removeImports(ctx); err != nil {
			return err
		}
	}
	if err := m.list(ctx); err != nil {
		return err
	}
	changes, notes := releases(m.present)
	if err := m.applyAll(ctx, "", changes...); err != nil {
		return err
	}
	m.show(notes)
	return m.applyAll(ctx, Owner, deletion(m.present.byKey[stateKey], object.DeleteAlways))
}

// removeLinks deletes the links and their user.
func (m *Migration) removeLinks(ctx context.Context) error {
	var changes []object.Change
	for _, o := range m.present.owned(refTemporary) {
		changes = append(changes, deletion(o, object.DeleteAlways))
	}
	slices.SortFunc(changes, func(a, b object.Change) int { return b.Compare(a.Key) }) // the links first, or they would be paused
	return m.applyAll(ctx, Owner, changes...)
}

// removeImports deletes the imported objects as far as that loses nothing, and restores the default virtual host.
func (m *Migration) removeImports(ctx context.Context) error {
	for _, kind := range removalOrder {
		if err := m.list(ctx); err != nil {
			return err
		}
		if _, _, err := m.apply(ctx, Owner, removals(m.present, kind), forReal); err != nil { // what is refused is released, with a note
			return err
		}
	}
	spec := m.present.state.DefaultHost
	if _, exists := m.present.byKey[defaultHost]; spec == nil || !exists {
		return nil
	}
	_, refusals, err := m.apply(ctx, anyOwner, []object.Change{{Object: object.Object{Key: defaultHost, Spec: spec}}}, forReal)
	m.show(notesOf(refusals))
	return err
}
