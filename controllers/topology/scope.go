package topology

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/connection"
	"github.com/turnstone-mq/turnstone/controllers/undecodable"
)

// scope is one reconcile of a broker with the changed objects.
type scope struct {
	brokerState *brokerState
	broker      *v1.MessageBroker // nil when there is none
	unseen      bool              // the operator does not serve the broker's namespace
	owner       string            // the owner of the operator's objects in the broker
	admin       *admin.Client
	entries     []*entry
	users       map[types.NamespacedName]*v1.User // by the name of the Kubernetes object

	incarnation string
	revision    uint64
	// hasItsObjects means that the broker answers again and had objects before, so that no more of them are on their way.
	hasItsObjects bool
	hadLogins     bool // the broker had users or devices of the operator before this reconcile
}

// entry is one Kubernetes object with the wanted object in the broker, and the result.
type entry struct {
	// The Kubernetes object.

	kind   kind
	object v1.Topology
	before client.Object // as it was read

	// The wanted resource, compared with the broker's.

	record *record
	wanted object.Object
	sum    object.Sum // of wanted
	// found is the differing object of the broker, nil for none or when it is not known; drift has the differences.
	found *object.Object
	isHad bool // the broker has a resource of the operator under the wanted key
	drift string
	// missing is a missing Kubernetes object, as a key of brokerState.waiting; resend means that a password must be sent again.
	missing object.Sum
	resend  bool
	secret  secret          // of a user; a link has only the version
	link    json.RawMessage // the spec of a link with the values of its Secrets

	isOutdated bool // the broker may have a credential that has ended
	// revokes means that the broker's password has ended, so that it gets no overlap; revokesKeys that its access keys have ended too.
	revokes, revokesKeys bool
	revision             uint64 // of its resource, if this reconcile has applied that

	accessKey  accessKey        // of a user
	credential deviceCredential // of a device
	members    *int32           // of a group; nil unless they were counted
	// incomplete is why the binding of a user lacks something. The broker has the user all the same.
	incomplete *condition.State

	// The decisions of the reconcile's steps.

	state      condition.State
	decided    bool // state is final for this reconcile
	deleting   bool
	leaving    bool   // an earlier reconcile has released it: it may be gone already
	isRemoved  bool   // the broker has confirmed that its resource is gone
	released   bool   // its finalizer can be removed
	postponed  bool   // it has no status yet: the next reconcile handles it
	failed     error  // error of a call of the Kubernetes API: it is tried again
	unreached  bool   // its status reports that its broker cannot be reached
	planned    bool   // the operator reports the planned change, and does nothing
	forbidden  bool   // its namespace is not allowed: it may only delete its own resource
	restricted bool   // its namespace is limited to some virtual hosts
	follows    *entry // the owner of the resource that this one shares
	left       *entry // this one is deleted, and leaves its resource to that one
	instead    string // ref of the broker's resource in place of the deleted one: no other entry deletes it
	discards   bool   // its change may lose the messages of a link or a rule
	vanished   bool   // it was deleted before it had a finalizer
	expired    bool   // it is a Ban that has ended
	retains    bool   // it is deleted, and its resource stays whatever its policy is
	plan       *v1.Plan
	stallsAt   time.Time // when its status is to report that it has waited too long
}

// DefaultOwner is the default owner of the operator's objects in a broker.
const DefaultOwner = "turnstone-operator"

// isExternal reports whether the broker has a connection Secret in place of a MessageBroker.
func (s *scope) isExternal() bool {
	_, external := connection.SecretOf(s.broker.Name)
	return external
}

func (e *entry) ref() string {
	return e.object.GetNamespace() + "/" + e.object.GetName()
}

func (e *entry) decide(s condition.State) { e.state, e.decided = s, true }

// loadDirty reads the changed objects, and others with the same keys.
func (r *Reconciler) loadDirty(ctx context.Context, s *scope) {
	s.users = make(map[types.NamespacedName]*v1.User)
	for _, record := range r.index.take(s.brokerState, time.Now()) {
		o, err := r.index.object(record)
		if err != nil {
			log.FromContext(ctx).Error(err, "skipping object after an internal error; please report it")
			continue
		}
		maps.Copy(s.users, r.index.usersOf(o))
		if r.index.moved(record, o, s.users) {
			continue // it comes in the next reconcile, with those of the same key
		}
		s.entries = append(s.entries, &entry{
			kind: kinds[record.id.kind], object: o, before: o.DeepCopyObject().(client.Object), deleting: !o.GetDeletionTimestamp().IsZero(), record: record,
			planned: v1.IsPlanned(o), leaving: r.index.isLeaving(record),
		})
	}
}

// translateObjects sets the wanted object in the broker, and decides about objects for which there is none. Of several
// objects for the same resource one owns it.
func (s *scope) translateObjects() {
	slices.SortStableFunc(s.entries, (*entry).compare)
	for _, e := range s.entries {
		if e.decided {
			continue
		}
		if why := undecodable.Reason(e.object); why != "" && !e.deleting {
			e.decide(condition.Stuck(condition.Invalid, why))
			continue
		}
		var err error
		if e.wanted, err = e.kind.translate(e.object, s); err != nil {
			e.untranslatable(err)
			continue
		}
		e.wanted.Owner, e.wanted.Ref = s.owner, markOf(e.object).String()
		if e.sum, err = e.wanted.Sum(); err != nil {
			e.untranslatable(err)
		}
	}
	s.claim()
}

// compare orders entries by age. Timestamps have a resolution of a second; of two from the same second the one that
// was first to be Ready counts as older, and one with a conflict in its status keeps it. Of those that share a
// resource, the one that was sent to the broker comes first.
func (e *entry) compare(o *entry) int {
	return cmp.Or(
		e.object.GetCreationTimestamp().Compare(o.object.GetCreationTimestamp().Time),
		cmp.Compare(e.standing(), o.standing()),
		strings.Compare(string(e.object.GetUID()), string(o.object.GetUID())),
	)
}

// standing is lower for an object that owns its resource, and higher for one whose resource belongs to another object.
func (e *entry) standing() int {
	c := meta.FindStatusCondition(e.object.Common().Conditions, condition.Ready)
	switch {
	case c == nil:
		return 0
	case isInBroker(*c) && e.object.Common().Applied != nil:
		return -2
	case isInBroker(*c):
		return -1
	case c.Reason == condition.ResourceConflict:
		return 1
	}
	return 0
}

func (e *entry) untranslatable(err error) {
	if m, missing := err.(*missingError); missing {
		e.missing = m.key
		e.decide(condition.Waiting(condition.Missing, err.Error()))
	} else {
		e.decide(condition.Stuck(condition.Invalid, err.Error()))
	}
	e.released = e.deleting // what the broker has from an earlier spec is a leftover then
}
