package hub

import (
	"context"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// CheckReplicas returns an error of code errcode.Unavailable unless the node has a usable replica of every group, so that an Image
// can be restored. It needs no quorum.
func (h *Hub) CheckReplicas() error {
	if h.Member() == 0 {
		return nil
	}
	v, copied := h.Members(), 0
	if own := slices.IndexFunc(v.Reports, func(r *membership.Report) bool { return r.Member == h.Member() }); own >= 0 {
		for _, r := range v.Reports[own].Replicas {
			if !r.Failed && slices.Contains(r.Members.Voters, h.Member()) { // only a replica that had caught up becomes a voter
				copied++
			}
		}
	}
	if copied < v.Groups {
		return errcode.Errorf(errcode.Unavailable, "this node is joining or leaving its cluster, and has the data of %d of %d groups: wait, or use another member", copied, v.Groups)
	}
	return nil
}

// catchUpTimeout is how long CatchUp waits.
const catchUpTimeout = 10 * time.Second

// CatchUp waits until the node has all that any member has confirmed before the call. That needs a quorum, unless the node is alone.
func (h *Hub) CatchUp(ctx context.Context) error {
	if h.Alone() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if err := h.store.CatchUpAll(ctx); err != nil {
		return err
	}
	for ctx.Err() == nil { // after the shards, so that the catalogue has the queues of all their messages
		read := make(chan error, 1)
		h.metadata.Post(func(g *raftgroup.Group) { g.CatchUp(func(_ uint64, err error) { read <- err }) })
		select {
		case err := <-read:
			if err == nil {
				return nil
			}
		case <-ctx.Done():
		}
		select {
		case <-time.After(raftgroup.TickInterval):
		case <-ctx.Done():
		}
	}
	return errcode.Errorf(errcode.Unavailable, "this node's copy of the metadata is behind, or has no leader: check the members of the cluster")
}
