package topology

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// claim decides which of several objects for the same resource in the broker owns it. Entries are sorted by age.
//
// The oldest object owns it. Younger ones are in conflict, unless they and the oldest are Shared and have the same spec.
// Then they follow the owner, and when that is deleted, the next one owns the resource, which is deleted with the last.
func (s *scope) claim() {
	groups := make(map[object.Key][]*entry, len(s.entries))
	for _, e := range s.entries {
		if !e.decided {
			groups[e.wanted.Key] = append(groups[e.wanted.Key], e)
		}
	}
	for _, group := range groups {
		if len(group) > 1 {
			settleClaims(group)
		}
	}
}

func settleClaims(group []*entry) {
	has := holder(group)
	for _, e := range group {
		if e != has {
			e.yield(has)
		}
	}
}

// holder returns the owner of a group's resource.
func holder(group []*entry) *entry {
	isAllowed := func(e *entry) bool { return !e.forbidden } // other objects claim nothing
	oldest := group[max(0, slices.IndexFunc(group, isAllowed))]
	has := oldest
	for _, e := range group {
		if e != oldest && !(e.shared() && oldest.shared() && e.same(oldest)) {
			continue
		}
		if e.claims() > has.claims() {
			has = e
		}
	}
	return has
}

// claims returns the strength of an object's claim to its resource, the higher the better.
func (e *entry) claims() int {
	switch {
	case e.forbidden, e.leaving:
		return 0
	case e.deleting:
		return 1
	case e.planned:
		return 2
	}
	return 3
}

func (e *entry) shared() bool {
	return e.object.Managed().OwnershipPolicy == v1.OwnershipShared && !e.forbidden
}

// same reports whether two objects have the same spec for the broker.
func (e *entry) same(o *entry) bool {
	a, errA := e.wanted.Canonical()
	b, errB := o.wanted.Canonical()
	return errA == nil && errB == nil && bytes.Equal(a, b)
}

// yield leaves e's resource to another object, which e follows, or with which it is in conflict.
func (e *entry) yield(has *entry) {
	if e.released = e.deleting; e.released {
		e.left = has
	}
	if e.shared() && has.shared() && e.same(has) {
		e.follows = has
		e.decide(condition.Waiting(condition.Pending, "left to those that share it"))
		return
	}
	e.decide(condition.Stuck(condition.ResourceConflict, e.conflict(has)))
}

// conflict returns why two objects cannot have the same resource, and the remedy.
func (e *entry) conflict(has *entry) string {
	other := fmt.Sprintf("%s %s", has.kind.name, has.ref())
	switch {
	case e.shared() && has.shared():
		return fmt.Sprintf("%s shares the same %s and is older, but has different settings: %s: make the two equal, or delete one", other, e.wanted.Key, e.difference(has))
	case has.shared():
		return fmt.Sprintf("%s manages the same %s, is older and Shared: set spec.ownershipPolicy: Shared here too, or delete one of the two", other, e.wanted.Key)
	case e.shared():
		return fmt.Sprintf("%s manages the same %s, is older and Exclusive: set spec.ownershipPolicy: Shared there too, or delete one of the two", other, e.wanted.Key)
	}
	return fmt.Sprintf("%s manages the same %s and is older: delete one of the two", other, e.wanted.Key)
}

// difference returns the fields in which the specs of e and another object differ.
func (e *entry) difference(has *entry) string {
	differences, err := object.Differences(has.wanted, e.wanted)
	if err != nil {
		return err.Error()
	}
	const limit = 3
	var texts []string
	for i, d := range differences {
		if i == limit {
			texts = append(texts, fmt.Sprintf("%d more", len(differences)-limit))
			break
		}
		texts = append(texts, fmt.Sprintf("%s is %s there and %s here", d.Field, cmp.Or(d.Old, "unset"), cmp.Or(d.New, "unset")))
	}
	return strings.Join(texts, ", ")
}

// vanish decides about an object that was deleted before it had a finalizer: nothing is created for it.
func (e *entry) vanish() {
	e.vanished, e.follows = true, nil
	e.decide(condition.Waiting(condition.Pending, "deleted before the broker was asked"))
}

// keepPredecessors keeps deleted objects that left their resource to an object without a finalizer: that may vanish at any
// time, without deleting the resource. If the other object could not be written yet, or is gone, the next reconcile
// finds another one. If it will not get a finalizer for now, the deleted object deletes its own resource.
func (s *scope) keepPredecessors() {
	for _, e := range s.entries {
		has := e.left
		if has == nil || has.holds() {
			continue
		}
		switch {
		case has.vanished:
			e.released, e.postponed = false, true
			if e.follows == nil { // otherwise it has the state of the deleted object
				e.decide(condition.Waiting(condition.Pending, "the object that shared its resource is gone"))
			}
		case has.failed != nil:
			e.released, e.failed = false, has.failed
		case !e.shared() || !s.sharing(e):
			e.released, e.decided, e.follows = false, false, nil
		}
	}
}

// holds reports whether an object has the finalizer, so that it is not deleted without a reconcile.
func (e *entry) holds() bool { return controllerutil.ContainsFinalizer(e.object, Finalizer) }

// sharing reports whether an object that stays shares e's resource, and has the finalizer.
func (s *scope) sharing(e *entry) bool {
	return slices.ContainsFunc(s.entries, func(o *entry) bool {
		return o != e && o.wanted.Key == e.wanted.Key && !o.deleting && o.shared() && o.holds() && o.same(e)
	})
}

// takesOverDeletion reports whether e must also delete a resource that the broker has for another object of this operator: one that no longer
// exists, or that is being deleted as well and left the resource to e. That happens when calls failed after the owner changed.
// It also reports true for e's own resource with the mark of an earlier policy.
func (r *Reconciler) takesOverDeletion(s *scope, e *entry, result object.Result) bool {
	if !e.deleting || e.instead != "" || result.Outcome != object.Conflict || result.Owner != s.owner {
		return false
	}
	other := ObjectOf(result.Ref)
	namespace, name, ok := strings.Cut(other, "/")
	if !ok || !r.serves(namespace) {
		return false // of another operator, or of a person
	}
	going := other == e.ref() || slices.ContainsFunc(s.entries, func(o *entry) bool {
		return o.left == e && o.ref() == other && o.object.Deletion() != v1.DeletionRetain
	})
	if !going && (!e.mayInherit(namespace) || r.index.mayHaveKey(s.brokerState, idOf(int(e.record.id.kind), namespace, name), e.wanted.Key.Sum())) {
		return false
	}
	e.instead = result.Ref
	return true
}

// findPasswordConflicts compares the passwords of objects that share a user, and the secrets of those that share a link: they must be the same.
func (s *scope) findPasswordConflicts() {
	for _, e := range s.entries {
		has := e.follows
		if has != nil && e.link != nil && has.link != nil && !bytes.Equal(e.link, has.link) {
			e.follows = nil
			e.decide(condition.Stuck(condition.ResourceConflict, fmt.Sprintf("%s %s shares the same %s and is older, but its Secrets have other values: make them equal", has.kind.name, has.ref(), e.wanted.Key)))
			continue
		}
		if has == nil || e.deleting || e.wanted.Kind != object.KindUser || !has.secret.given() || e.secret.same(has.secret) {
			continue
		}
		e.follows = nil
		if e.secret.given() { // otherwise the reason was set already
			e.decide(condition.Stuck(condition.ResourceConflict, fmt.Sprintf("%s %s shares the same %s and is older, but has another password: name Secrets with the same password", has.kind.name, has.ref(), e.wanted.Key)))
		}
	}
}

// awaitConflictingUsers delays Permissions and Links whose userRef names a User in conflict: they would apply to the user of the
// other owner, which may be in another namespace.
func (s *scope) awaitConflictingUsers() {
	conflicting := map[types.NamespacedName]bool{} // by this reconcile, which has not written their statuses yet
	for _, e := range s.entries {
		if e.kind.name == object.KindUser && e.state.Reason == condition.ResourceConflict {
			conflicting[client.ObjectKeyFromObject(e.object)] = true
		}
	}
	for _, e := range s.entries {
		name, ok := e.userRef()
		if !ok || e.decided {
			continue
		}
		ready := meta.FindStatusCondition(s.users[name].Status.Conditions, condition.Ready)
		if conflicting[name] || ready != nil && ready.Reason == condition.ResourceConflict {
			e.decide(condition.Waiting(condition.Missing, fmt.Sprintf("User %q is in conflict: user %q of the broker has another owner", name.Name, s.users[name].NameInBroker())))
		}
	}
}

// copyOwnerState gives objects that share a resource the state of its owner.
func (s *scope) copyOwnerState() {
	for _, e := range s.entries {
		has := e.follows
		if has == nil {
			continue
		}
		if !has.decided || has.failed != nil { // nothing is known yet
			e.decided, e.postponed, e.failed = false, has.postponed, has.failed
			continue
		}
		e.state, e.unreached, e.plan = has.state, has.unreached, nil
		if e.state.Ready {
			e.state.Message = fmt.Sprintf("shared with %s %s", has.kind.name, has.ref())
		}
	}
}

// adoption returns which existing resources an object takes over in the broker. One that it had before it takes back
// only if that has no owner now: two operators that both adopt would take it from one another for ever.
func (e *entry) adoption() object.Adoption {
	standing := e.standing()
	lost := standing > 0 && e.object.Common().ObservedGeneration == e.object.GetGeneration()
	switch {
	case standing < 0 && !e.mayHaveMoved():
		return object.AdoptUnowned
	case e.object.Managed().Adopt && !lost:
		return object.AdoptAny
	}
	return ""
}

// conflicted handles the broker's result that the resource has another owner.
func (e *entry) conflicted(r object.Result) {
	message := r.Message
	if !e.deleting {
		message += "; spec.adopt: true takes it over"
		if e.object.Managed().Adopt {
			message = r.Message + "; it was taken over from this object: change the object, or recreate it, to take it back"
		}
	}
	e.decide(condition.Stuck(condition.ResourceConflict, message))
}
