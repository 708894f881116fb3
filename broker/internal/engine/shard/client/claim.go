package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/claim"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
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
	ErrClaimLost  = claim.ErrLost
	ErrClaimed    = claim.ErrHeld
	ErrUnyielding = claim.ErrUnyielding
)

// IsOutage reports whether a request has failed for lack of a leader, a lease or an answer, and not for what it asks. It may have taken effect.
func (h *Host) IsOutage(err error) bool {
	return h.store.cluster != nil && errcode.CodeOf(err) == errcode.Unavailable && !errors.Is(err, journal.ErrFull) && !errors.Is(err, journal.ErrTooLarge)
}

// HasClaims reports whether the node is a member of a cluster.
func (st *Store) HasClaims() bool { return st.cluster != nil }

// Claim acquires the claim of a name, such as an MQTT client id, within shardrpc.Timeout. On a standalone node it returns nil.
func (h *Host) Claim(ctx context.Context, name string, o ClaimOptions) (*Claim, error) {
	c, err := h.EnterClaim(ctx, name, o)
	if c == nil {
		return nil, err
	}
	if err := h.LogClaim(ctx, c, name, o.Try); err != nil {
		c.Release()
		return nil, err
	}
	return c, nil
}

// EnterClaim is the first half of Claim; see claim.Keeper.Enter.
func (h *Host) EnterClaim(ctx context.Context, name string, o ClaimOptions) (*Claim, error) {
	if h.store.cluster == nil {
		return nil, nil
	}
	return h.store.cluster.claims.Enter(ctx, claimLog{h.claimShard(name)}, h.claimName(name), o)
}

// LogClaim is the second half of Claim. Release must follow, also after an error.
func (h *Host) LogClaim(ctx context.Context, c *Claim, name string, try bool) error {
	return h.logClaim(ctx, name, func(ctx context.Context) error { return h.store.cluster.claims.Contend(ctx, c, try) })
}

// UpgradeClaim is LogClaim by claim.Keeper.Upgrade.
func (h *Host) UpgradeClaim(ctx context.Context, c *Claim, name string) error {
	return h.logClaim(ctx, name, func(ctx context.Context) error { return h.store.cluster.claims.Upgrade(ctx, c) })
}

func (h *Host) logClaim(ctx context.Context, name string, contend func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, shardrpc.Timeout)
	defer cancel()
	if err := contend(ctx); err != nil {
		return err
	}
	err := h.claimShard(name).awaitFences(ctx)
	if all := slices.Collect(h.store.ShardsEverFor(h.Name(), subjectOf(name))); err == nil && len(all) > 1 { // an older one may have the session
		err = h.store.CatchUp(ctx, all...)
	}
	return err
}

// IsClaimLogged reports whether this process contends for the claim of a name in the log, or this node's replica shows a holder.
func (h *Host) IsClaimLogged(name string) bool {
	return h.store.cluster.claims.IsLogged(h.claimName(name)) || h.claimShard(name).Holder(h.claimName(name)) != record.Holder{}
}

// IsClaimAbandoned reports whether the holder of a claim is away, and its machine refuses connections. Its process has most likely ended.
func (h *Host) IsClaimAbandoned(name string) bool {
	s := h.claimShard(name)
	member := s.Holder(h.claimName(name)).Member
	return s.Replica.Members.Away(member) && h.store.cluster.node.Ended(replication.Process{Member: member})
}

// LeadsClaim reports whether this node leads the shard of a claim.
func (h *Host) LeadsClaim(name string) bool { return h.claimShard(name).IsLeader() }

func (h *Host) claimName(name string) record.ClaimName {
	return record.ClaimName{VirtualHost: h.Name(), Name: name}
}

// subjectOf returns the name by which a claim has its shard: the name of its session or its producer.
func subjectOf(claimName string) string {
	return state.ClientOf(strings.TrimPrefix(claimName, state.ProducerClaim))
}

func (h *Host) claimShard(name string) *Shard { return h.store.ShardFor(h.Name(), subjectOf(name)) }

// Holder returns the number of the member that holds a claim for a client, as this node's replica has it; zero for none, and on a standalone node.
func (h *Host) Holder(name string) uint64 { return h.server(name).Member }

func (h *Host) server(name string) record.Holder {
	if holder := h.claimShard(name).Holder(h.claimName(name)); holder.Serves {
		return holder
	}
	return record.Holder{}
}

// fenceInterval is how often awaitFences looks.
const fenceInterval = 5 * time.Millisecond

// awaitFences waits until the fences of the shard are in all shards, and known to all nodes. One of them may have freed a claim, and a
// late request or parcel of its holder can be on its way to any shard or node.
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
	s.store.followEphemerals()
	return s.store.cluster.ephemerals.AwaitFences(ctx, s.store.Done())
}

// AwaitResumption waits until no claim of this node can be seized any more, and its replicas have all seizures. It returns at once
// unless the lease continues a tenure.
func (st *Store) AwaitResumption(ctx context.Context, l visibility.Lease) error {
	ctx, cancel := context.WithTimeout(ctx, shardrpc.Timeout)
	defer cancel()
	for _, s := range st.shards {
		for m := &s.Replica.Members; m.Away(l.Member); {
			if !syncs.Sleep(fenceInterval, st.Done()) {
				return errcode.ErrClosed
			}
			if ctx.Err() != nil || m.Fenced(fenceOf(l)) {
				return errcode.Errorf(errcode.Unavailable, "shard %d has not noted the return of this node: each shard needs a leader", s.Number())
			}
		}
	}
	return nil
}

// claimLog is a shard as a claim.Log.
type claimLog struct{ *Shard }

func (l claimLog) Table() *claim.Table { return &l.Replica.Members.Claims }

func (l claimLog) Away(member uint64) bool { return l.Replica.Members.Away(member) }

func (l claimLog) Claim(ctx context.Context, c *Claim, records ...record.Record) error {
	return l.change(ctx, c, shardrpc.NewChange(shardrpc.Host{}, records...))
}

// Release waits for the other shards only: its own takes the requests in their order. It is sent also for a lost claim, which the
// log may still have.
func (l claimLog) Release(c *Claim, rec *record.Release) {
	rec.EventVersion = l.store.Options.Events.Version()
	l.store.afterRequests(c, l.Shard, func() {
		l.rpc.Send(&shardrpc.Leased{Lease: c.Tenure(), Request: shardrpc.NewChange(shardrpc.Host{}, rec)}, nil)
	})
}

// AfterRequests calls done when all requests under a claim have their outcomes. Done must not block.
func (st *Store) AfterRequests(c *Claim, done func()) { st.afterRequests(c, nil, done) }

func (st *Store) afterRequests(c *Claim, except *Shard, done func()) {
	var left atomic.Int32
	drained := func() {
		if left.Add(-1) == 0 {
			done()
		}
	}
	left.Add(1)
	for _, s := range st.shards {
		if s != except && c.Uses(s.Number()) && !s.rpc.Idle() {
			left.Add(1)
			s.rpc.Drain(drained)
		}
	}
	if c.UsesParcels() {
		left.Add(1)
		st.cluster.ephemerals.DrainParcels(drained)
	}
	drained()
}

// awaitRequests waits until this node's replica has the requests that were sent under a claim, unless that fails or the claim is nil.
func (s *Shard) awaitRequests(c *Claim) {
	if c != nil {
		s.change(context.Background(), c, shardrpc.NewChange(shardrpc.Host{})) //nolint:errcheck // later requests fail as well
	}
}
