package hub

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A premise is a queue whose condition must hold until the catalogue has decided about its deletion.
type premise struct {
	queue     *Queue
	condition shard.Condition
}

const (
	// maxClaiming is how many queues of one request are claimed at a time, so that they share the commits of their shards.
	maxClaiming = 64
	// releaseTimeout is how long a deletion that has spared a queue waits until the queue takes messages again.
	releaseTimeout = time.Second
)

// submitIf is member.Node.Submit for deletions whose queues are locked. In a cluster it holds their claims until the outcome is known.
func (h editor) submitIf(ctx context.Context, r metadata.Request, premises []premise) ([]object.Result, error) {
	if !h.node.Clustered() || r.DryRun || len(premises) == 0 {
		return h.node.Submit(ctx, r)
	}
	var err error
	if r.Lease, err = h.node.Lease(ctx); err != nil { // the claims end with it
		return nil, err
	}
	claims, err := claimDeletions(ctx, premises)
	if err != nil {
		release(claims)
		return nil, err
	}
	results, err := h.node.Submit(ctx, r)
	if errcode.CodeOf(err) == errcode.Unavailable {
		h.releaseAfterOutcome(claims)
	} else if !h.stopping() { // otherwise the outcome is unknown, too, and the end of the lease frees them
		release(claims)
	}
	return results, err
}

func claimDeletions(ctx context.Context, premises []premise) ([]*client.DeletionClaim, error) {
	claims := make([]*client.DeletionClaim, len(premises))
	errs := make([]error, min(len(premises), maxClaiming))
	var claiming crash.Group
	for first := range errs {
		claiming.Go(func() { // ends with its first error; each claim has a timeout
			for i := first; i < len(premises) && errs[first] == nil; i += maxClaiming {
				claims[i], errs[first] = premises[i].queue.ClaimDeletion(ctx, premises[i].condition)
			}
		})
	}
	claiming.Wait()
	return claims, cmp.Or(errs...)
}

func release(claims []*client.DeletionClaim) {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	client.ReleaseDeletions(ctx, claims...)
}

// releaseAfterOutcome releases the claims of a request that may still take effect, in the background. It has, or never will, once a
// later request has had its turn.
func (h editor) releaseAfterOutcome(claims []*client.DeletionClaim) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.closed.Load() {
		return
	}
	h.running.Go(func() { // ends when the leader of the metadata answers, or the broker stops
		for {
			if _, err := h.node.Submit(context.Background(), metadata.Request{}); err == nil {
				release(claims)
				return
			}
			select {
			case <-time.After(discardInterval):
			case <-h.closing:
				return
			}
		}
	})
}

// noObject is an id that no object has.
const noObject = math.MaxUint64

// applyAsMember is Apply in a cluster. The caller's node checks the conditions of deletions, since that asks the leaders of shards:
// the leader of the metadata must not wait for them while it blocks other changes.
func (h editor) applyAsMember(ctx context.Context, r metadata.Request) ([]object.Result, error) {
	if err := h.node.AwaitLease(ctx); err != nil {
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
func (h editor) pinned(changes []object.Change) []object.Change {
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
