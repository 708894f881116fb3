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
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// checkAndSubmit checks the conditions of a request's deletions before the request waits for its turn, since that asks shards.
func (h editor) checkAndSubmit(ctx context.Context, r metadata.Request) ([]object.Result, error) {
	results, err := h.checkAndSubmitOnce(ctx, r)
	hasBuffers := slices.ContainsFunc(r.Changes, func(c object.Change) bool { return catalog.HasBuffers(c.Kind) })
	const maxNewBuffers = 2 // of a link that has just started
	for i := 0; i < maxNewBuffers && hasBuffers && errcode.CodeOf(err) == errcode.Precondition; i++ {
		results, err = h.checkAndSubmitOnce(ctx, r)
	}
	if errcode.CodeOf(err) == errcode.Precondition { // a second attempt refuses only that deletion
		err = errcode.Wrapf(errcode.Unavailable, err, "nothing was changed, since a condition has just ceased to hold: %v; try again", err)
	}
	return results, err
}

func (h editor) checkAndSubmitOnce(ctx context.Context, r metadata.Request) ([]object.Result, error) {
	if r.IfEmpty != nil {
		r.Checked = h.metadata.Installed()
	}
	changes := h.pinned(r.Changes)
	r.Changes = changes
	locks := h.lockForDeletion(r)
	var results []object.Result
	err := locks.failure
	r.Changes = locks.kept
	if err == nil {
		results, err = h.submitIf(ctx, r, locks.premises)
	}
	gone := make(map[object.Key]bool)
	for i := range results {
		gone[results[i].Key] = results[i].Outcome == object.Deleted
	}
	for _, k := range locks.backlogs {
		_, exists := h.metadata.Get(k)
		gone[k] = !exists
	}
	locks.unlockExcept(gone)
	if err != nil {
		return nil, err
	}
	h.awaitEnds(results, locks.asked)
	return locks.answer(changes, results), nil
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
		if o, ok := h.metadata.Get(c.Key); ok && o.ID <= h.metadata.Installed() { // the id is the revision that has created it
			c.ID = o.ID
		}
	}
	return changes
}

// noObject is an id that no object has.
const noObject = math.MaxUint64

// awaitEnds waits until the shards have followed the deletions with these results. The installation has only told them to.
func (h editor) awaitEnds(results []object.Result, queues []*Queue) {
	for _, q := range queues {
		if q.Ended() {
			q.End()
		}
	}
	for i := range results {
		if r := &results[i]; r.Kind == object.KindVirtualHost && r.Outcome == object.Deleted {
			h.awaitDrop(r.Name)
		}
	}
}

// A premise is a queue whose condition must hold until the catalogue has decided about its deletion. Without a queue it stands for the
// clean sessions and exclusive queues of a virtual host, which must stay empty.
type premise struct {
	queue     *Queue
	condition shard.Condition
	host      *VirtualHost
}

// A hold makes a premise last. It has one of the fields, or none if its queue needs no claim.
type hold struct {
	claim *client.DeletionClaim
	seal  *seal
}

func (p premise) hold(ctx context.Context) (h hold, err error) {
	if p.queue == nil {
		h.seal, err = p.host.seal(ctx)
	} else {
		h.claim, err = p.queue.ClaimDeletion(ctx, p.condition)
	}
	return h, err
}

const (
	// maxClaiming is how many queues of one request are claimed at a time, so that they share the commits of their shards.
	maxClaiming = 64
	// releaseTimeout is how long a deletion that has spared a queue waits until the queue takes messages again.
	releaseTimeout = time.Second
)

// submitIf is member.Node.Submit for deletions whose queues are locked. It holds their premises until the outcome is known.
func (h editor) submitIf(ctx context.Context, r metadata.Request, premises []premise) ([]object.Result, error) {
	if r.DryRun || len(premises) == 0 {
		return h.node.Submit(ctx, r)
	}
	var err error
	if r.Lease, err = h.node.Lease(ctx); err != nil { // the holds end with it
		return nil, err
	}
	holds, err := holdAll(ctx, premises)
	if err != nil {
		h.release(holds)
		return nil, err
	}
	results, err := h.node.Submit(ctx, r)
	if errcode.CodeOf(err) == errcode.Unavailable && len(holds) > 0 {
		h.releaseAfterOutcome(holds)
	} else if !h.stopping() { // otherwise the outcome is unknown, too, and the end of the lease frees them
		h.release(holds)
	}
	return results, err
}

func holdAll(ctx context.Context, premises []premise) ([]hold, error) {
	holds := make([]hold, len(premises))
	errs := make([]error, min(len(premises), maxClaiming))
	var claiming crash.Group
	for first := range errs {
		claiming.Go(func() { // ends with its first error; each claim has a timeout
			for i := first; i < len(premises) && errs[first] == nil; i += maxClaiming {
				holds[i], errs[first] = premises[i].hold(ctx)
			}
		})
	}
	claiming.Wait()
	return slices.DeleteFunc(holds, func(h hold) bool { return h == hold{} }), cmp.Or(errs...)
}

func (h editor) release(holds []hold) {
	var claims []*client.DeletionClaim
	for _, held := range holds {
		if held.seal != nil {
			held.seal.End(false)
		} else {
			claims = append(claims, held.claim)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	client.ReleaseDeletions(ctx, claims...)
	if len(claims) < len(holds) {
		h.store.Ephemerals().CatchUp(ctx) //nolint:errcheck // the other nodes end their seals when they respond again
	}
}

// releaseAfterOutcome releases the holds of a request that may still take effect, in the background. It has, or never will, once a
// later request has had its turn.
func (h editor) releaseAfterOutcome(holds []hold) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.closed.Load() {
		return
	}
	h.running.Go(func() { // ends when the leader of the metadata answers, or the broker stops
		for {
			if _, err := h.node.Submit(context.Background(), metadata.Request{}); err == nil {
				h.release(holds)
				return
			}
			if !syncs.Sleep(discardInterval, h.closing) {
				return
			}
		}
	})
}
