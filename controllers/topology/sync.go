package topology

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/log"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/connection"
	"github.com/turnstone-mq/turnstone/controllers/metrics"
)

// callTimeout limits one call of the admin API.
const callTimeout = 20 * time.Second

// batchSize is how many changes go to the broker in one call.
const batchSize = 1000

// applyToBroker sends differences to the broker, and decides about every object that is not decided yet.
func (r *Reconciler) applyToBroker(ctx context.Context, s *scope) {
	if s.broker == nil {
		r.withoutBroker(s)
		return
	}
	r.keepNonEmptyVhosts(s)
	if err := r.exchange(ctx, s); err != nil {
		r.deleteByLast(ctx, s, err)
		r.unavailable(s, err)
		return
	}
	r.index.answered(s.brokerState)
	s.brokerState.release.retry = time.Time{}
	if err := r.releaseLogins(ctx, s); err != nil {
		log.FromContext(ctx).Error(err, "cannot let the broker admit its users and devices, retrying")
		s.brokerState.release.retry, s.brokerState.swept = time.Now().Add(firstRetry), false
	}
	if r.index.named(s.brokerState) {
		r.streams.follow(s)
	} else {
		r.index.unfollowed(s.brokerState)
	}
}

// keepNonEmptyVhosts delays the deletion of virtual hosts in which other objects are: the broker would delete those too,
// with the messages that their own policies retain.
func (r *Reconciler) keepNonEmptyVhosts(s *scope) {
	for _, e := range s.entries {
		if e.wanted.Kind != object.KindVirtualHost {
			continue
		}
		if !e.deleting || e.decided || e.object.Deletion() == v1.DeletionRetain {
			continue
		}
		n := r.index.living(s.brokerState, e.wanted.Name)
		if n == 0 {
			continue
		}
		e.decide(condition.Waiting(condition.DeletionBlocked, fmt.Sprintf("it contains %d objects: delete them first", n)))
	}
}

// withoutBroker decides about objects whose broker does not exist: their deletion is complete.
func (r *Reconciler) withoutBroker(s *scope) {
	missing := condition.Waiting(condition.BrokerNotFound, fmt.Sprintf("%s does not exist in namespace %q", brokerText(s.brokerState.key), s.brokerState.key.Namespace))
	if s.unseen {
		missing = condition.Stuck(condition.BrokerNotFound, fmt.Sprintf("this operator serves namespace %s alone and sees no broker in %q: add that to its --namespaces", strings.Join(r.options.Namespaces, ", "), s.brokerState.key.Namespace))
	}
	for _, e := range s.entries {
		if s.unseen && e.deleting && e.holds() {
			r.event(e, corev1.EventTypeWarning, "Abandoned", fmt.Sprintf("deleted without its broker, which this operator does not serve: the broker may still have the %s", e.kind.name))
		}
		e.released = e.released || e.deleting
		if !e.decided {
			e.decide(missing)
		}
	}
}

// unavailable decides about objects whose broker does not answer, once that has lasted: a broker that restarts is
// not worth two writes of every status. Deletions wait for it, but not for ever.
func (r *Reconciler) unavailable(s *scope, err error) {
	lasts, asleep := r.index.silent(s.brokerState, err), errors.Is(err, connection.ErrHibernated)
	for _, e := range s.entries {
		if e.decided {
			continue
		}
		if e.postponed = !lasts; e.postponed {
			continue
		}
		if e.hasStaleMark() && !s.isExternal() {
			e.unreached = true
			e.decide(condition.Waiting(condition.DeletionBlocked, "the broker has yet to learn of the changed spec.deletionPolicy: "+s.unreachedText(err)))
			continue
		}
		if asleep && e.deleting && !e.planned { // a hibernation has no known end, and the broker's data are kept
			e.released = true
			r.event(e, corev1.EventTypeWarning, "Abandoned", fmt.Sprintf("deleted while its broker is Hibernated: spec.deletionPolicy applies to the %s when it wakes", e.kind.name))
		}
		e.unreached = true
		e.decide(condition.Waiting(refusal(err), s.unreachedText(err)))
		r.abandonLate(e)
	}
}

// abandonLate ends the deletion of an object that has waited long enough for its broker.
func (r *Reconciler) abandonLate(e *entry) {
	if e.deleting && !e.planned && !e.released && time.Since(e.object.GetDeletionTimestamp().Time) > r.options.ReleaseAfter {
		e.released = true
		r.event(e, corev1.EventTypeWarning, "Abandoned", fmt.Sprintf("deleted without its broker, which could not be reached for %s: the broker may still have the %s", r.options.ReleaseAfter, e.kind.name))
	}
}

// abandonBlockedDeletions ends deletions that would lose data in namespaces that are being deleted, once they have waited long enough:
// otherwise the namespace would stay until the deletionPolicy of each object was changed by hand. The broker keeps their resources.
func (r *Reconciler) abandonBlockedDeletions(ctx context.Context, s *scope) {
	ending := map[string]bool{} // by namespace
	for _, e := range s.entries {
		if !e.deleting || e.planned || e.released || e.failed != nil || e.state.Reason != condition.DeletionBlocked ||
			time.Since(e.object.GetDeletionTimestamp().Time) <= r.options.ReleaseAfter {
			continue
		}
		namespace := e.object.GetNamespace()
		ends, known := ending[namespace]
		if !known {
			if ends, e.failed = r.terminating(ctx, namespace); e.failed != nil {
				continue
			}
			ending[namespace] = ends
		}
		if ends {
			e.released = true
			r.event(e, corev1.EventTypeWarning, "Abandoned", fmt.Sprintf("its namespace is being deleted: the broker keeps the %s: %s", e.kind.name, e.state.Message))
		}
	}
}

// reasonOf shortens an error to the part that does not change between reconciles, so that a status is written once.
func reasonOf(err error) string {
	if api, ok := errors.AsType[*admin.Error](err); ok {
		return api.Message
	}
	for inner := errors.Unwrap(err); inner != nil; inner = errors.Unwrap(err) {
		err = inner
	}
	return err.Error()
}

// exchange calls the broker: not at all when nothing differs and the digests were compared recently. A broker that
// did not answer is called again only when it is time.
func (r *Reconciler) exchange(ctx context.Context, s *scope) error {
	m := s.brokerState
	if m.err != nil && time.Now().Before(m.next) {
		return m.err
	}
	var err error
	if s.admin, err = r.options.Connections.To(ctx, s.broker); err != nil {
		return err
	}
	s.incarnation = m.incarnation
	if err := r.verify(ctx, s); err != nil {
		return err
	}
	s.hadLogins = r.index.hasLogins(m)
	if err := r.protectRetainedUsers(ctx, s); err != nil {
		return err
	}
	if err := r.unmarkRetained(ctx, s); err != nil {
		return err
	}
	s.awaitSupport()
	s.awaitConflictingUsers()
	if err := s.applyWithoutCredentials(ctx, r.index); err != nil {
		return err
	}
	if err := s.examineCredentials(ctx, r.index); err != nil {
		return err
	}
	doing, planned := apart(r.compare(s))
	if err := r.applyUsersFirst(ctx, s, doing); err != nil {
		return err
	}
	if err := r.propose(ctx, s, planned); err != nil {
		return err
	}
	return r.removeLeftovers(ctx, s)
}

// compare returns the entries that need a call to the broker.
func (r *Reconciler) compare(s *scope) []*entry {
	var asked []*entry
	for _, e := range s.entries {
		if e.decided || e.released || e.failed != nil {
			continue
		}
		have := r.index.has(s.brokerState, e)
		if (e.planned || isOnce(e.object)) && e.given(s.incarnation) && e.lacksOnlyMark(have) { // a new ref would start such a link again
			e.wanted.Ref, e.sum = e.ref(), have
		}
		e.isHad = have != (object.Sum{})
		e.expired = !e.deleting && HasExpired(e.object)
		switch {
		case e.expired && have == (object.Sum{}):
			e.decide(condition.OK(condition.Synced, ""))
		case e.expired:
			asked = append(asked, e)
		case !e.deleting && have == (object.Sum{}) && isOnce(e.object) && e.given(s.incarnation): // not even new secrets start it again
			e.decide(condition.OK(condition.Synced, ""))
		case e.deleting, e.newSecrets(), e.isOutdated && logsIn(e.kind.name), have == e.sum && e.resend && e.mayResend():
			asked = append(asked, e)
		case have == e.sum:
			e.decide(condition.OK(condition.Synced, ""))
		case e.lacksOnlyMark(have), e.differs(s):
			asked = append(asked, e)
		}
	}
	return asked
}

// mayResend reports whether secrets that may have changed in the broker are sent again. Those of a link or a rule include its paths and
// headers, so its drift policy decides.
func (e *entry) mayResend() bool {
	if _, isRunner := e.object.(v1.Runner); !isRunner {
		return true
	}
	policy := driftPolicyOf(e.object)
	return e.secret.version != "" && !isOnce(e.object) && policy != v1.DriftIgnore && policy != v1.DriftReport
}

// newSecrets reports whether a user's password or a link's secrets must be sent: digests do not include them.
func (e *entry) newSecrets() bool {
	switch o := e.object.(type) {
	case *v1.User:
		return o.Status.PasswordVersion != e.passwordVersion() || e.accessKey.removed || endsOverlap(o)
	case *v1.Device:
		return o.Status.CredentialID != e.credential.id
	case v1.Runner:
		return o.Progress().SecretsVersion != e.secret.version
	}
	return false
}

// apply sends differing entries, in batches, and handles the results.
func (r *Reconciler) apply(ctx context.Context, s *scope, differing []*entry) error {
	slices.SortFunc(differing, inOrder)
	for batch := range slices.Chunk(differing, batchSize) {
		if err := r.send(ctx, s, batch); err != nil {
			return err
		}
	}
	return nil
}

// inOrder compares entries: wanted ones before deletions, and each in its order of dependency, so that batches follow it too.
func inOrder(a, b *entry) int {
	switch {
	case a.deleting && b.deleting:
		return b.wanted.Compare(a.wanted.Key)
	case a.deleting:
		return 1
	case b.deleting:
		return -1
	}
	return a.wanted.Compare(b.wanted.Key)
}

func (r *Reconciler) send(ctx context.Context, s *scope, batch []*entry) error {
	changes, asked, err := changesOf(batch)
	if err != nil || len(asked) == 0 {
		return err
	}
	metrics.Batch(len(asked))
	response, err := s.request(ctx, s.admin.Apply, changes)
	if err != nil {
		return err
	}
	if response.Incarnation != s.incarnation {
		return fmt.Errorf("its data directory was replaced")
	}
	var successors []*entry
	for i, e := range asked {
		r.index.result(s.brokerState, e, response.Results[i], response.Revision)
		if r.takesOverDeletion(s, e, response.Results[i]) || e.beginsToDiscard(response.Results[i]) {
			successors = append(successors, e)
			continue
		}
		e.result(response.Results[i])
	}
	return r.send(ctx, s, successors) // each of them once: see takesOverDeletion and beginsToDiscard
}

// Deletion returns the condition of the deletion of an object's resource; deletes is false when its deletionPolicy retains it.
func Deletion(o v1.Topology) (how object.Deletion, deletes bool) {
	how, deletes = deletions[o.Deletion()]
	if _, isRunner := o.(v1.Runner); isRunner && deletes { // the broker keeps their messages unless a change says otherwise
		how = object.DeleteAlways
	}
	return how, deletes
}

// Discards reports whether an object is a Link or a Rule whose waiting messages may be lost.
func Discards(o v1.Topology) bool {
	_, isRunner := o.(v1.Runner)
	return isRunner && o.Deletion() == v1.DeletionDelete
}

// beginsToDiscard reports whether a refused change is sent again with object.Change.Discard. A broker of the previous release neither
// refuses such a change nor knows the field.
func (e *entry) beginsToDiscard(r object.Result) bool {
	begins := !e.discards && r.Reason == object.ReasonNotEmpty && Discards(e.object)
	e.discards = e.discards || begins
	return begins
}

var deletions = map[v1.DeletionPolicy]object.Deletion{
	v1.DeletionDelete: object.DeleteAlways, v1.DeletionDeleteIfEmpty: object.DeleteIfEmpty, v1.DeletionDeleteIfUnused: object.DeleteIfUnused,
}

// change returns the change to send to the broker for an entry; ask is false when there is none.
func (e *entry) change() (c object.Change, ask bool, err error) {
	c.Object, c.Discard = e.wanted, e.discards || !e.deleting && e.mayShortenBan()
	if e.expired {
		c.Delete, c.Discard, c.Ref = object.DeleteAlways, false, ""
		return c, true, nil
	}
	if e.deleting {
		c.Delete, ask = Deletion(e.object)
		switch {
		case e.instead != "":
			c.Ref = e.instead
		case e.shared(): // the last of those that shared it may not be the one that the broker knows
			c.Ref = ""
		}
		if !ask {
			e.released = true
			e.decide(condition.Waiting(condition.Pending, "left in the broker, as spec.deletionPolicy says"))
		}
		return c, ask, nil
	}
	c.Adopt = e.adoption()
	if e.link != nil {
		c.Spec = e.link
	} else if e.credential.id != "" {
		c.Spec, err = e.withCredential()
	} else if e.secret != (secret{}) {
		c.Spec, err = e.withPassword()
	}
	return c, err == nil, err
}

// result handles the result of an applied change.
func (e *entry) result(r object.Result) {
	metrics.Changed(string(e.kind.name), string(r.Outcome))
	e.outcome(r)
}

// outcome handles the result of a change or of a dry run.
func (e *entry) outcome(r object.Result) {
	switch r.Outcome {
	case object.Created, object.Updated, object.Unchanged:
		if e.deleting { // the broker does not have it
			e.released = true
		}
		e.decide(condition.OK(condition.Synced, ""))
	case object.Deleted:
		if e.expired {
			e.decide(condition.OK(condition.Synced, ""))
			break
		}
		e.released = true
		e.decide(condition.Waiting(condition.Pending, "deleted in the broker"))
	case object.Conflict:
		e.released = e.deleting
		e.conflicted(r)
	default:
		e.refused(r)
	}
}

func (e *entry) refused(r object.Result) {
	if e.deleting {
		e.decide(condition.Waiting(condition.DeletionBlocked, r.Message+remedy(r.Reason)))
		return
	}
	switch r.Reason {
	case object.ReasonMissing:
		e.decide(condition.Waiting(condition.Missing, strings.TrimSuffix(r.Message, ", or in the same request")))
	case object.ReasonUnavailable:
		e.decide(condition.Waiting(condition.BrokerUnavailable, r.Message))
	case object.ReasonNotEmpty:
		e.decide(condition.Waiting(condition.Pending, r.Message+"; spec.deletionPolicy: Delete allows that"))
	case object.ReasonInequivalent:
		e.decide(condition.Stuck(condition.Inequivalent, r.Message))
	default:
		e.decide(condition.Stuck(condition.Invalid, r.Message))
	}
}

// remedy returns the remedy for a deletion that the broker refuses.
func remedy(r object.Reason) string {
	switch r {
	case object.ReasonNotEmpty:
		return "; consume or delete them, dead letters too, or set spec.deletionPolicy to Delete to lose them or to Retain to leave all in the broker"
	case object.ReasonInUse:
		return "; end what uses it, or set spec.deletionPolicy to Delete, or to Retain to leave it in the broker"
	}
	return "; set spec.deletionPolicy to Retain to leave it in the broker"
}
