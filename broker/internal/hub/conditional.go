package hub

import (
	"cmp"
	"context"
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
	queue     *client.Queue
	condition shard.Condition
}

const (
	// maxClaiming is how many queues of one request are claimed at a time, so that they share the commits of their shards.
	maxClaiming = 64
	// releaseTimeout is how long a deletion that has spared a queue waits until the queue takes messages again.
	releaseTimeout = time.Second
)

// submitIf is submit for deletions whose queues are locked. In a cluster it holds their claims until the outcome is known.
func (h *Hub) submitIf(ctx context.Context, r metadata.Request, premises []premise) ([]object.Result, error) {
	if h.keeper == nil || r.DryRun || len(premises) == 0 {
		return h.submit(ctx, r)
	}
	for r.Lease = h.keeper.Lease(); r.Lease == 0; r.Lease = h.keeper.Lease() { // the claims end with it
		if err := h.AwaitLease(ctx); err != nil {
			return nil, err
		}
	}
	claims, err := claimDeletions(ctx, premises)
	if err != nil {
		release(claims)
		return nil, err
	}
	results, err := h.submit(ctx, r)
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
func (h *Hub) releaseAfterOutcome(claims []*client.DeletionClaim) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.closed.Load() {
		return
	}
	h.running.Go(func() { // ends when the leader of the metadata answers, or the broker stops
		for {
			if _, err := h.submit(context.Background(), metadata.Request{}); err == nil {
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
