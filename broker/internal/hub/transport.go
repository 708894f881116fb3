package hub

import (
	"context"
	"math"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A transport brings changes to the catalogue. Open chooses it; all else that differs in a cluster is in packages member and client.
type transport interface {
	// apply makes one change of the catalogue for an administrator, with the conditions of its deletions.
	apply(ctx context.Context, r metadata.Request) ([]object.Result, error)
	// Lock is metadata.Runtime.Lock, which the leader of the metadata calls.
	Lock(r metadata.Request) metadata.Locks
	// expire is Queues.Expire.
	expire(ctx context.Context, qs *Queues, access *auth.Access, name string, origin uint64) error
}

// local is the transport of a standalone node, which checks the conditions of deletions while no other change is made.
type local struct{ editor }

func (h local) apply(ctx context.Context, r metadata.Request) ([]object.Result, error) {
	return h.metadata.Apply(ctx, r)
}

func (h local) Lock(r metadata.Request) metadata.Locks {
	return h.lockForDeletion(r)
}

func (local) expire(ctx context.Context, qs *Queues, access *auth.Access, name string, origin uint64) error {
	_, err := qs.Delete(ctx, access, name, origin, false, false)
	return err
}

// forwarded is the transport of a cluster, whose changes the leader of the metadata makes.
type forwarded struct{ editor }

// apply checks the conditions of deletions on the caller's node, since that asks the leaders of shards:
// the leader of the metadata must not wait for them while it blocks other changes.
func (h forwarded) apply(ctx context.Context, r metadata.Request) ([]object.Result, error) {
	if err := h.node.AwaitLease(ctx); err != nil {
		return nil, err
	}
	changes := h.pinned(r.Changes)
	r.Changes = changes
	locks := h.lockForDeletion(r)
	var results []object.Result
	err := locks.failure
	if r.Changes = locks.Kept(); err == nil {
		results, err = h.submitIf(ctx, r, locks.premises)
	}
	if errcode.CodeOf(err) == errcode.Precondition { // a second attempt refuses only that deletion
		err = errcode.Wrapf(errcode.Unavailable, err, "nothing was changed, since a condition has just ceased to hold: %v; try again", err)
	}
	gone := make(map[object.Key]bool)
	for i := range results {
		gone[results[i].Key] = results[i].Outcome == object.Deleted
	}
	for _, k := range locks.backlogs {
		_, exists := h.metadata.Get(k)
		gone[k] = !exists
	}
	if locks.unlockExcept(gone); err != nil {
		return nil, err
	}
	return locks.Answer(changes, results), nil
}

// pinned returns changes in which the conditional deletions of queues and virtual hosts name the objects that are about to be checked.
func (h forwarded) pinned(changes []object.Change) []object.Change {
	changes = slices.Clone(changes)
	for i := range changes {
		c := &changes[i]
		if c.Delete == "" || c.Delete == object.DeleteAlways || c.Kind != object.KindQueue && c.Kind != object.KindVirtualHost {
			continue
		}
		c.ID = noObject
		if o, ok := h.metadata.Get(c.Key); ok && o.Revision <= h.metadata.Installed() {
			c.ID = o.ID
		}
	}
	return changes
}

// noObject is an id that no object has.
const noObject = math.MaxUint64

// Lock checks nothing: apply has done that.
func (h forwarded) Lock(r metadata.Request) metadata.Locks {
	return &deletionLocks{hub: h.Hub, kept: r.Changes}
}

// expire allows for a client that has returned to another node: a queue with consumers stays, and a queue with x-expires is left to its
// leader, which knows when it was last used.
func (forwarded) expire(ctx context.Context, qs *Queues, access *auth.Access, name string, origin uint64) error {
	if q := qs.Lookup(name); q != nil && q.Spec().Arguments["x-expires"] != nil {
		return nil
	}
	_, err := qs.Delete(ctx, access, name, origin, true, false)
	return err
}
