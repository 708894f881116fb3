package topology

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/connection"
	"github.com/turnstone-mq/turnstone/controllers/metrics"
)

// A leftover is a marked resource that no object declares. It comes about in three ways:
//
//   - Its object declares another resource now, as after the edit of a Binding. It is deleted once the broker has the new one.
//   - Its object was deleted while the broker did not answer. It is deleted by the object's policy when the broker answers again.
//   - The operator has not seen its object, as after a restore. The object may be about to come, so the resource stays for
//     Options.ReleaseAfter, and after that as long as it has data. A user or a device is disabled meanwhile, and a permission is
//     deleted at once. For a broker that has had its objects before, that time counts from the creation of the MessageBroker.
//
// A retained resource loses its mark, and is no leftover.
type leftover struct {
	object.Object // only a user and a device keep their specs
	mark          mark
	id            id // of its object
	found         time.Time
	retry         time.Time // after a refusal
}

// A removal is a change that the broker gets for a leftover.
type removal struct {
	*leftover
	change object.Change
	// ifUnused means that the change is sent only if the resource is also unused.
	ifUnused bool
}

// removeLeftovers deletes the resources that are due, after the wanted ones were applied.
func (r *Reconciler) removeLeftovers(ctx context.Context, s *scope) error {
	s.hasItsObjects = !s.brokerState.swept && r.index.wasApplied(s.brokerState)
	err := s.list(ctx, r.index.unexaminedIn(s.brokerState), func(key object.Sum, o *object.Object) { r.examine(s, key, o) })
	if err != nil {
		return err
	}
	due, retained := r.index.dueLeftovers(s, time.Now(), r.options.ReleaseAfter)
	if err := r.unmark(ctx, s, retained); err != nil {
		return err
	}
	unclaimed, err := r.unclaimedLogins(ctx, s)
	if err != nil {
		return err
	}
	due = append(due, unclaimed...)
	due = slices.DeleteFunc(due, func(x removal) bool {
		isKept := s.brokerState.mightLoseData(x.Kind, x.change.Delete)
		if isKept {
			r.removed(s, x, object.Result{Outcome: object.Refused, Message: "this version of the broker cannot tell whether it is empty"}, 0)
		}
		return isKept
	})
	slices.SortFunc(due, func(a, b removal) int { return b.Compare(a.Key) })
	for batch := range slices.Chunk(due, batchSize) {
		if err := r.remove(ctx, s, batch); err != nil {
			return err
		}
	}
	r.index.forgetDeparted(s.brokerState)
	return nil
}

// unclaimedLogins returns the disabling of users and devices whose own object is gone, while another one has their name and cannot be applied.
func (r *Reconciler) unclaimedLogins(ctx context.Context, s *scope) (due []removal, err error) {
	waiting, claimed := map[object.Sum]uint8{}, map[object.Sum]bool{}
	r.index.mu.Lock()
	for _, e := range s.entries {
		switch key := e.record.key; {
		case !logsIn(e.kind.name) || s.brokerState.have(e.record) == (object.Sum{}):
		case e.state.Ready || e.object.Common().Applied != nil || e.deleting || e.failed != nil:
			claimed[key] = true
		default:
			waiting[key] = e.record.kind
		}
	}
	r.index.mu.Unlock()
	maps.DeleteFunc(waiting, func(key object.Sum, _ uint8) bool { return claimed[key] })
	err = s.list(ctx, waiting, func(_ object.Sum, o *object.Object) {
		l := r.leftoverOf(s, o)
		if l == nil || s.isExternal() || l.mark.deletion == v1.DeletionRetain {
			return
		}
		if own, err := r.index.objectOf(l.id); err == nil && (own == nil || !v1.IsPlanned(own) && own.Common().Applied == nil) {
			due = append(due, l.disabling()...)
		}
	})
	return due, err
}

// list visits the operator's resources under some keys, which come with their kinds. A resource that is gone is nil.
func (s *scope) list(ctx context.Context, keys map[object.Sum]uint8, visit func(object.Sum, *object.Object)) error {
	buckets := map[uint8][]int{}
	for key, kind := range keys {
		buckets[kind] = append(buckets[kind], key.Bucket())
	}
	for kind, all := range buckets {
		slices.Sort(all)
		for some := range slices.Chunk(slices.Compact(all), bucketsAtOnce) {
			ctx, cancel := context.WithTimeout(ctx, callTimeout)
			list, err := s.admin.ObjectsIn(ctx, s.owner, kinds[kind].name, some)
			cancel()
			if err != nil {
				return err
			}
			for _, o := range list.Objects {
				key := o.Key.Sum()
				if _, asked := keys[key]; asked {
					delete(keys, key)
					visit(key, &o)
				}
			}
		}
	}
	for key := range keys {
		visit(key, nil)
	}
	return nil
}

// leftoverOf returns a resource as a leftover; nil if it is gone or unmarked, or is not this operator's to delete in this broker.
func (r *Reconciler) leftoverOf(s *scope, o *object.Object) *leftover {
	if o == nil {
		return nil
	}
	m, marked := parseMark(o.Ref)
	namespace, name, _ := strings.Cut(m.object, "/")
	if !marked || !m.isFor(s.brokerState.key) || !r.serves(namespace) {
		return nil
	}
	l := &leftover{Object: object.Object{Key: o.Key, Ref: o.Ref}, mark: m, id: idOf(kindIndex(o.Kind), namespace, name), found: time.Now()}
	if s.hasItsObjects {
		l.found = s.broker.CreationTimestamp.Time
	}
	if logsIn(o.Kind) {
		l.Spec = o.Spec
	}
	return l
}

// examine records whether a resource without an object is a leftover.
func (r *Reconciler) examine(s *scope, key object.Sum, o *object.Object) {
	l := r.leftoverOf(s, o)
	r.index.mu.Lock()
	defer r.index.mu.Unlock()
	m := s.brokerState
	if _, waits := m.unexamined[key]; waits && l != nil {
		m.leftovers[key] = l
	}
	delete(m.unexamined, key)
}

// wasApplied reports whether the status of any object shows that it has been in a broker.
func (x *index) wasApplied(m *brokerState) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, r := range m.byKey {
		if r.traits.Value().incarnation != "" {
			return true
		}
	}
	return false
}

func (x *index) unexaminedIn(m *brokerState) map[object.Sum]uint8 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return maps.Clone(m.unexamined)
}

// dueLeftovers returns the changes to send now, and the keys of the leftovers that are retained. It sets when more are due.
func (x *index) dueLeftovers(s *scope, now time.Time, patience time.Duration) (due []removal, retained map[object.Sum]uint8) {
	x.noteDepartures(s)
	x.mu.Lock()
	defer x.mu.Unlock()
	m, retained := s.brokerState, map[object.Sum]uint8{}
	m.leftoversAt = time.Time{}
	if len(m.leftovers) == 0 {
		return nil, nil
	}
	entries := make(map[*record]*entry, len(s.entries))
	for _, e := range s.entries {
		entries[e.record] = e
	}
	_, external := connection.SecretOf(m.key.Name)
	inhabited := map[string]bool{} // the virtual hosts, which would take their leftovers along
	for _, l := range m.leftovers {
		inhabited[l.VirtualHost] = true
	}
	for key, l := range m.leftovers {
		r := x.records.get(l.id)
		policy, departed := m.policyOf(l, key)
		switch exists := r != nil && r.brokerState == m; {
		case now.Before(l.retry):
			m.expectLeftover(l.retry)
		case l.Kind == object.KindVirtualHost && (m.livingIn(l.Name) > 0 || inhabited[l.Name]), x.unknown[l.id.kind]:
		case departed && policy != v1.DeletionRetain:
			due = append(due, l.deletion(policy))
		case departed:
			retained[key] = l.id.kind
		case exists && !m.isInPlace(r, entries[r]):
			// The name of a user or a device is immutable, so an object with another key is a successor.
			if r.key != (object.Sum{}) && !external && l.mark.deletion != v1.DeletionRetain {
				due = append(due, l.disabling()...)
			}
		case exists && !kinds[l.id.kind].holdsData():
			due = append(due, l.deletion(v1.DeletionDelete))
		case l.mark.deletion == v1.DeletionRetain:
			retained[key] = l.id.kind
		case external: // an operator of another cluster may have the object
			delete(m.leftovers, key)
		case now.Before(l.found.Add(patience)) && l.Kind != object.KindPermission:
			m.expectLeftover(l.found.Add(patience))
			due = append(due, l.disabling()...)
		default:
			due = append(due, l.cautiousDeletion())
		}
	}
	if len(due)+len(retained) > 0 { // a virtual host may be free afterwards
		m.expectLeftover(now.Add(firstRetry))
	}
	return due, retained
}

// holdsData reports whether a resource is more than its spec, so that another one does not simply replace it.
func (k kind) holdsData() bool {
	return k.name != object.KindBinding && k.name != object.KindPermission && k.name != object.KindBan
}

// isInPlace reports whether the broker has the resource that a record declares now. The entry is nil outside of a reconcile.
func (m *brokerState) isInPlace(r *record, e *entry) bool {
	if e == nil {
		return r.settled && m.have(r) != (object.Sum{})
	}
	if e.follows != nil {
		e = e.follows
	}
	return e.state.Ready && !e.deleting && !e.planned && e.wanted.Key.Sum() == r.key
}

func (m *brokerState) expectLeftover(at time.Time) {
	if m.leftoversAt.IsZero() || at.Before(m.leftoversAt) {
		m.leftoversAt = at
	}
}

// deletion returns the deletion by a policy.
func (l *leftover) deletion(policy v1.DeletionPolicy) removal {
	c := object.Change{Object: object.Object{Key: l.Key, Ref: l.Ref}, Delete: deletions[policy]}
	if isRunner(int(l.id.kind)) {
		c.Delete, c.Discard = object.DeleteAlways, policy == v1.DeletionDelete
	}
	return removal{leftover: l, change: c}
}

// cautiousDeletion returns the deletion by the mark's policy, but only while that loses no data.
func (l *leftover) cautiousDeletion() removal {
	r := l.deletion(l.mark.deletion)
	r.change.Discard = false
	if object.DeleteIfEmpty.Check(l.Kind) == nil && !isRunner(int(l.id.kind)) {
		r.ifUnused = r.change.Delete == object.DeleteIfUnused
		r.change.Delete = object.DeleteIfEmpty
	}
	return r
}

// disabling returns the change that disables a user or a device; none for other leftovers.
func (l *leftover) disabling() []removal {
	if !logsIn(l.Kind) || isDisabled(l.Object) {
		return nil
	}
	return []removal{{leftover: l, change: object.Change{Object: disabled(l.Object)}}}
}

// remove sends changes of leftovers to the broker.
func (r *Reconciler) remove(ctx context.Context, s *scope, batch []removal) error {
	var unused, changes []object.Change
	var sent []removal
	for _, x := range batch {
		if x.ifUnused {
			unused = append(unused, object.Change{Object: x.change.Object, Delete: object.DeleteIfUnused})
		}
	}
	uses, err := s.call(ctx, s.admin.Plan, unused)
	if err != nil {
		return err
	}
	for _, x := range batch {
		if x.ifUnused {
			result := uses.Results[0]
			uses.Results = uses.Results[1:]
			if result.Outcome != object.Deleted {
				r.removed(s, x, result, uses.Revision)
				continue
			}
		}
		sent, changes = append(sent, x), append(changes, x.change)
	}
	response, err := s.call(ctx, s.admin.Apply, changes)
	if err != nil {
		return err
	}
	for i, x := range sent {
		r.removed(s, x, response.Results[i], response.Revision)
	}
	return nil
}

// A method applies or plans changes.
type method func(context.Context, admin.ApplyRequest) (admin.ApplyResponse, error)

// request applies or plans changes, if there are any. The response has a result for each change.
func (s *scope) request(ctx context.Context, how method, changes []object.Change) (admin.ApplyResponse, error) {
	if len(changes) == 0 {
		return admin.ApplyResponse{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	response, err := how(ctx, admin.ApplyRequest{Owner: s.owner, Changes: changes})
	if err == nil && len(response.Results) != len(changes) {
		err = fmt.Errorf("broker answered %d results for %d changes", len(response.Results), len(changes))
	}
	return response, err
}

// call is request, and also fails if a user or a device cannot be changed now.
func (s *scope) call(ctx context.Context, how method, changes []object.Change) (admin.ApplyResponse, error) {
	response, err := s.request(ctx, how, changes)
	for _, r := range response.Results {
		if err == nil && logsIn(r.Kind) && r.Reason == object.ReasonUnavailable { // the logins must not be released without this change
			err = fmt.Errorf("cannot change %s: %s", r.Key, r.Message)
		}
	}
	return response, err
}

// removed handles the result of a removal.
func (r *Reconciler) removed(s *scope, x removal, result object.Result, revision uint64) {
	metrics.Changed(string(x.Kind), string(result.Outcome))
	r.index.mu.Lock()
	defer r.index.mu.Unlock()
	m := s.brokerState
	switch isDeletion := x.change.Delete != ""; {
	case isDeletion && result.Outcome == object.Deleted:
		m.learn(int(x.id.kind), x.Key.Sum(), object.Sum{}, result.Revision)
		if _, departed := m.policyOf(x.leftover, x.Key.Sum()); !departed && r.index.records.get(x.id) == nil {
			text := fmt.Sprintf("deleted %s: its object %s does not exist", x.Key, x.mark.object)
			if x.Kind == object.KindDevice {
				text += "; if it has data, it stays in the registry without its credential"
			}
			r.eventOfBroker(s, corev1.EventTypeNormal, "LeftoverDeleted", text)
		}
	case isDeletion && result.Outcome == object.Unchanged:
		m.learn(int(x.id.kind), x.Key.Sum(), object.Sum{}, revision)
	case result.Outcome == object.Updated, result.Outcome == object.Unchanged:
		x.Spec = x.change.Spec
		r.eventOfBroker(s, corev1.EventTypeWarning, "LeftoverDisabled", fmt.Sprintf("disabled %s until an object declares it: its object was %s", x.Key, x.mark.object))
	default:
		if x.retry.IsZero() {
			r.eventOfBroker(s, corev1.EventTypeWarning, "LeftoverKept", fmt.Sprintf("no object declares %s any more, and it stays for now: %s", x.Key, result.Message))
		}
		x.retry = time.Now().Add(r.options.Refresh)
		m.expectLeftover(x.retry)
	}
}

func (r *Reconciler) eventOfBroker(s *scope, kind, reason, message string) {
	if s.broker.UID != "" { // a connection Secret has no MessageBroker
		r.recorder.Eventf(s.broker, nil, kind, reason, "Sync", "%s", condition.Note(message))
	}
}
