package shard

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/claim"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// In a cluster only the holder of a claim (package claim) changes a session or a producer. It reads this node's replica, has the leader
// write its records (change.go), and waits until the replica has them. So every node learns of them in the same way, as an observer.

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
	return h.Clustered() && errcode.CodeOf(err) == errcode.Unavailable && !errors.Is(err, journal.ErrFull) && !errors.Is(err, journal.ErrTooLarge)
}

// Clustered reports whether the node is a member of a cluster, if only of one.
func (h *Host) Clustered() bool { return h.store.forwarding != nil }

// Claim acquires the claim of a name, such as an MQTT client id, within shardrpc.Timeout. On a single node it returns nil.
func (h *Host) Claim(ctx context.Context, name string, o ClaimOptions) (*Claim, error) {
	st := h.store
	if !h.Clustered() {
		return nil, nil
	}
	if st.FeatureLevel() < feature.Claims {
		return nil, errNoClaims
	}
	ctx, cancel := context.WithTimeout(ctx, shardrpc.Timeout)
	defer cancel()
	s := h.claimShard(name)
	c, err := st.forwarding.claims.Acquire(ctx, claimLog{s}, record.ClaimName{VirtualHost: h.name, Name: name}, o)
	if err != nil {
		return nil, err
	}
	err = s.awaitFences(ctx)
	if all := slices.Collect(st.ShardsEverFor(h.name, subjectOf(name))); err == nil && len(all) > 1 { // an older one may have the session
		err = st.CatchUp(ctx, all...)
	}
	if err != nil {
		c.Release()
		return nil, err
	}
	return c, nil
}

// ProducerClaim begins the names of the claims of producers. No client id has a zero.
const ProducerClaim = "producer\x00"

// subjectOf returns the name by which a claim has its shard: that of its session or its producer.
func subjectOf(claimName string) string {
	return clientOf(strings.TrimPrefix(claimName, ProducerClaim))
}

func (h *Host) claimShard(name string) *Shard { return h.store.ShardFor(h.name, subjectOf(name)) }

// Holder returns the number of the member that holds a claim for a client, as this node's replica has it; zero for none, and on a single node.
func (h *Host) Holder(name string) uint64 { return h.server(name).Member }

func (h *Host) server(name string) record.Holder {
	if !h.Clustered() {
		return record.Holder{}
	}
	if holder := h.claimShard(name).claims.Holder(record.ClaimName{VirtualHost: h.name, Name: name}); holder.Serves {
		return holder
	}
	return record.Holder{}
}

// fenceInterval is how often awaitFences looks.
const fenceInterval = 5 * time.Millisecond

// awaitFences waits until the fences of the shard are in all shards. One of them may have freed a claim, and a late request of its
// holder can be on its way to any shard.
func (s *Shard) awaitFences(ctx context.Context) error {
	for _, l := range s.store.options.Leases() {
		for s.fences.Load().Fenced(fenceOf(l)) && !s.store.Fenced(l) {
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

func (l claimLog) Table() *claim.Table { return &l.claims }

func (l claimLog) Claim(ctx context.Context, c *Claim, rec *record.Claim) error {
	return l.change(ctx, c, shardrpc.NewChange(shardrpc.Host{}, rec))
}

// Release waits for the other shards only: its own takes the requests in their order.
func (l claimLog) Release(c *Claim, rec *record.Release) {
	rec.EventVersion = l.store.options.Events.Version()
	var left atomic.Int32
	drained := func() {
		if left.Add(-1) == 0 {
			l.client.Send(l.under(c, shardrpc.NewChange(shardrpc.Host{}, rec)), nil)
		}
	}
	left.Add(1)
	for _, s := range l.store.shards {
		if s != l.Shard && c.Uses(s.number) && !s.client.Idle() {
			left.Add(1)
			s.client.Drain(drained)
		}
	}
	drained()
}

// under returns a request that takes effect only while a claim is not lost; without a claim, the request itself.
func (s *Shard) under(c *Claim, r shardrpc.Request) shardrpc.Request {
	if c == nil {
		return r
	}
	c.Use(s.number)
	return &shardrpc.Leased{Lease: c.Lease(), Request: r}
}

// change has the leader make a change under a claim, and returns when this node's replica has it.
func (s *Shard) change(ctx context.Context, c *Claim, r *shardrpc.Change) error {
	done := make(chan error, 1)
	s.client.Send(s.under(c, r), func(refusals []sequence.Refusal, err error) { done <- s.outcome(refusals, err) })
	select {
	case err := <-done:
		if err != nil {
			return err
		}
	case <-ctx.Done():
		return errcode.Wrapf(errcode.Unavailable, ErrUnknownOutcome, "shard %d does not respond: check the members of the cluster", s.number)
	}
	return s.AwaitApplied(ctx, s.client.Applied())
}

// awaitRequests waits until this node's replica has the requests that were sent under a claim, unless that fails or the claim is nil.
func (s *Shard) awaitRequests(c *Claim) {
	if c != nil {
		s.change(context.Background(), c, shardrpc.NewChange(shardrpc.Host{})) //nolint:errcheck // later requests fail as well
	}
}

func (a *applier) claim(rec *record.Claim) {
	if !a.shard.watermarks.Fenced(sequence.Fence{Member: rec.Member, Lease: rec.Lease}) && a.shard.claims.Claim(rec) {
		a.shard.followDeletionClaim(rec.Name)
		a.shard.reportClaim(rec, false)
	}
}

func (a *applier) release(rec *record.Release) {
	if st := a.shard.store; !st.detached() {
		st.options.Events.RaiseVersion(rec.EventVersion)
	}
	if a.shard.claims.Release(rec) {
		a.shard.followDeletionClaim(rec.Name)
		a.shard.reportClaim(&rec.Claim, false)
	}
}

func (a *applier) fence(rec *record.Fence) {
	s := a.shard
	s.watermarks.Fence(rec.Fence)
	freed := s.claims.Fence(rec.Fence)
	s.countLoss(rec.Fence, freed)
	s.publishFences()
	for i := range freed {
		s.followDeletionClaim(freed[i].Name)
		s.reportClaim(&freed[i], true)
	}
}

// releaseAbandoned frees the claims whose leases the catalogue, which is current, does not list: no fence will come for them. A cluster
// has such claims after it was forced from a member whose catalogue was behind.
func (v *service) releaseAbandoned(now int64, leases visibility.Leases) {
	for _, c := range v.shard.claims.All() {
		if !slices.ContainsFunc(leases, func(l visibility.Lease) bool { return l.Member == c.Member && l.Number == c.Lease }) {
			v.write(now, &record.Release{Claim: c})
		}
	}
}
