package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/claim"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// In a cluster only the holder of a claim (package claim) changes a session or a producer. It reads this node's replica, has the leader
// write its records, and waits until the replica has them. So every node learns of them in the same way, as an observer.

// Types of package claim for the layers above.
type (
	Claim        = claim.Claim
	ClaimOptions = claim.Options
)

// Errors of package claim for the layers above.
var (
	ErrClaimLost = claim.ErrLost
	ErrClaimed   = claim.ErrHeld
)

var errNoClaims = errcode.Errorf(errcode.Unavailable, "the cluster serves such clients only when all members run this version: finish the upgrade")

// IsOutage reports whether a request has failed for lack of a leader, a lease or an answer, and not for what it asks. It may have taken effect.
func (h *Host) IsOutage(err error) bool {
	return h.store.cluster != nil && errcode.CodeOf(err) == errcode.Unavailable && !errors.Is(err, journal.ErrFull) && !errors.Is(err, journal.ErrTooLarge)
}

// HasClaims reports whether the node is a member of a cluster whose feature level has claims.
func (st *Store) HasClaims() bool { return st.cluster != nil && st.FeatureLevel() >= feature.Claims }

// Claim acquires the claim of a name, such as an MQTT client id, within shardrpc.Timeout. On a standalone node it returns nil.
func (h *Host) Claim(ctx context.Context, name string, o ClaimOptions) (*Claim, error) {
	st := h.store
	if st.cluster == nil {
		return nil, nil
	}
	if !st.HasClaims() {
		return nil, errNoClaims
	}
	ctx, cancel := context.WithTimeout(ctx, shardrpc.Timeout)
	defer cancel()
	s := h.claimShard(name)
	c, err := st.cluster.claims.Acquire(ctx, claimLog{s}, record.ClaimName{VirtualHost: h.Name(), Name: name}, o)
	if err != nil {
		return nil, err
	}
	err = s.awaitFences(ctx)
	if all := slices.Collect(st.ShardsEverFor(h.Name(), subjectOf(name))); err == nil && len(all) > 1 { // an older one may have the session
		err = st.CatchUp(ctx, all...)
	}
	if err != nil {
		c.Release()
		return nil, err
	}
	return c, nil
}

// subjectOf returns the name by which a claim has its shard: the name of its session or its producer.
func subjectOf(claimName string) string {
	return state.ClientOf(strings.TrimPrefix(claimName, state.ProducerClaim))
}

func (h *Host) claimShard(name string) *Shard { return h.store.ShardFor(h.Name(), subjectOf(name)) }

// Holder returns the number of the member that holds a claim for a client, as this node's replica has it; zero for none, and on a standalone node.
func (h *Host) Holder(name string) uint64 { return h.server(name).Member }

func (h *Host) server(name string) record.Holder {
	if holder := h.claimShard(name).Holder(record.ClaimName{VirtualHost: h.Name(), Name: name}); holder.Serves {
		return holder
	}
	return record.Holder{}
}

// fenceInterval is how often awaitFences looks.
const fenceInterval = 5 * time.Millisecond

// awaitFences waits until the fences of the shard are in all shards. One of them may have freed a claim, and a late request of its
// holder can be on its way to any shard.
func (s *Shard) awaitFences(ctx context.Context) error {
	for _, l := range s.store.Options.Leases() {
		for s.Replica.Members.Fenced(fenceOf(l)) && !s.store.Fenced(l) {
			select {
			case <-time.After(fenceInterval):
			case <-s.store.Done():
				return errcode.ErrClosed
			case <-ctx.Done():
				return errcode.Errorf(errcode.Unavailable, "member %d is lost, and not fenced in every shard yet: each shard needs a leader", l.Member)
			}
		}
	}
	return nil
}

// claimLog is a shard as a claim.Log.
type claimLog struct{ *Shard }

func (l claimLog) Table() *claim.Table { return &l.Replica.Members.Claims }

func (l claimLog) Claim(ctx context.Context, c *Claim, rec *record.Claim) error {
	return l.change(ctx, c, shardrpc.NewChange(shardrpc.Host{}, rec))
}

// Release waits for the other shards only: its own takes the requests in their order.
func (l claimLog) Release(c *Claim, rec *record.Release) {
	rec.EventVersion = l.store.Options.Events.Version()
	var left atomic.Int32
	drained := func() {
		if left.Add(-1) == 0 {
			l.rpc.Send(l.under(c, shardrpc.NewChange(shardrpc.Host{}, rec)), nil)
		}
	}
	left.Add(1)
	for _, s := range l.store.shards {
		if s != l.Shard && c.Uses(s.Number()) && !s.rpc.Idle() {
			left.Add(1)
			s.rpc.Drain(drained)
		}
	}
	drained()
}

// awaitRequests waits until this node's replica has the requests that were sent under a claim, unless that fails or the claim is nil.
func (s *Shard) awaitRequests(c *Claim) {
	if c != nil {
		s.change(context.Background(), c, shardrpc.NewChange(shardrpc.Host{})) //nolint:errcheck // later requests fail as well
	}
}
