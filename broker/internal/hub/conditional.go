package hub

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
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

// submitIf is member.Node.Submit for deletions whose queues are locked. It holds their claims, if they need any, until the outcome is known.
func (h editor) submitIf(ctx context.Context, r metadata.Request, premises []premise) ([]object.Result, error) {
	if r.DryRun || len(premises) == 0 {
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
	if errcode.CodeOf(err) == errcode.Unavailable && len(claims) > 0 {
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
	return slices.DeleteFunc(claims, func(c *client.DeletionClaim) bool { return c == nil }), cmp.Or(errs...)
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
			if !syncs.Sleep(discardInterval, h.closing) {
				return
			}
		}
	})
}
