package hub

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata/liveness"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A member of a cluster has the leader of the metadata make its changes (package metarpc), and reads its own copy of the catalogue. It
// answers a client only with what every node with a lease has installed, so no later answer of another node contradicts it.

const (
	// passwordTimeout is the time that a change has for each user beside liveness.Timeout: passwords are slow to hash.
	passwordTimeout = time.Second / 2
	// lockedTimeout is the time in which a conditional deletion must be made. A shard's leader of an earlier version ignores its claim,
	// and ends the lock of the queue after five seconds.
	lockedTimeout = 4 * time.Second
	// noObject is an id that no object has.
	noObject = math.MaxUint64
)

// submit applies a request. When it returns, the change is durable and in force on every node that serves clients.
func (h *Hub) submit(ctx context.Context, r metadata.Request) ([]object.Result, error) {
	if h.keeper == nil {
		return h.metadata.Apply(ctx, r)
	}
	timeout := liveness.Timeout
	for _, c := range r.Changes {
		if err := catalog.CheckForm(c); err != nil { // JSON would not bring it to the leader as it is
			return nil, precondition(err)
		}
		if c.Kind == object.KindUser {
			timeout += passwordTimeout
		}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if r.Lease != 0 {
		timeout = lockedTimeout
	}
	call, endCall := context.WithTimeout(ctx, timeout)
	defer endCall()
	results, revision, err := h.relay.Apply(call, r)
	if err != nil {
		return nil, err
	}
	if err := h.keeper.AwaitVisible(ctx, revision); errcode.CodeOf(err) == errcode.Unavailable {
		return nil, errcode.Errorf(errcode.Unavailable, "the change is stored, but not in force everywhere: %v", err)
	} else if err != nil {
		return nil, err
	}
	return results, nil
}

// applyAsMember is Apply in a cluster. The caller's node checks the conditions of deletions, since that asks the leaders of shards:
// the leader of the metadata must not wait for them while it blocks other changes.
func (h *Hub) applyAsMember(ctx context.Context, r metadata.Request) ([]object.Result, error) {
	if err := h.AwaitLease(ctx); err != nil {
		return nil, err
	}
	changes := h.pinned(r.Changes)
	locks := h.lockForDeletion(changes, r.DryRun)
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
	if locks.unlockExcept(gone); err != nil {
		return nil, err
	}
	return locks.Answer(changes, results), nil
}

// pinned returns changes in which the conditional deletions of queues and virtual hosts name the objects that are about to be checked.
func (h *Hub) pinned(changes []object.Change) []object.Change {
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

// AwaitLease precedes a look at the node's objects whose result a client gets. It returns at once on a single node.
func (h *Hub) AwaitLease(ctx context.Context) error {
	if h.keeper == nil {
		return nil
	}
	return h.keeper.AwaitLease(ctx.Done())
}

// AwaitVisible follows such a look: it waits until every node with a lease has this node's revision.
func (h *Hub) AwaitVisible(ctx context.Context) error { return h.awaitVisible(ctx, 0) }

// awaitVisible is AwaitVisible for the revision of the object that was found; zero stands for the present one.
func (h *Hub) awaitVisible(ctx context.Context, revision uint64) error {
	if h.keeper == nil {
		return nil
	}
	if revision == 0 {
		revision = h.metadata.Revision()
	}
	return h.keeper.AwaitVisible(ctx, revision)
}

// revisionTimeout is how long AwaitRevision waits.
const revisionTimeout = 3 * time.Second

// AwaitRevision reports whether the node has a revision of the metadata. A member of a cluster waits a moment for it, and fails with
// errcode.Unavailable if it cannot tell whether the revision exists.
func (h *Hub) AwaitRevision(ctx context.Context, revision uint64) (bool, error) {
	if h.keeper == nil {
		return revision <= h.Revision(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, revisionTimeout)
	defer cancel()
	if h.metadata.AwaitRevision(ctx.Done(), revision) {
		return true, nil
	}
	_, err := h.keeper.Outage()
	return false, err
}
