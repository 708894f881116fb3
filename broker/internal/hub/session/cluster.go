package session

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// In a cluster a persistent session is in the log of a shard, so every node has it, with its subscriptions in the router. So is a clean
// session while the cluster has members that know no ephemeral objects. A connection holds the claim of its client id from Open until
// Release. A takeover asks it to end, on whichever node it is, and waits for that.

// inCluster is the part of a Session that only a member of a cluster needs.
type inCluster struct {
	filterClaims map[string]*client.Claim // see lockFilter; the connection's reader owns it
	companion    atomic.Pointer[Session]  // see companion.go
	sharing      atomic.Bool              // see isSharing
	limit        int32                    // OpenOptions.Limit
}

func (r *Registry) openInCluster(ctx context.Context, o OpenOptions, held *client.Claim) (s *Session, present bool, err error) {
	if r.isEphemeral(o) && o.Will == nil && (isTap(o.ClientID) || !r.o.ReportsLost()) {
		if s, err := r.openUncontested(ctx, o, held); s != nil || err != nil {
			return s, false, err
		}
	}
	const try = false
	if err := r.o.Host.LogClaim(ctx, held, o.ClientID, try); err != nil {
		return nil, false, err
	}
	if old := r.session(o.ClientID); old != nil && held.HasSeized() && r.o.ReportsLost() {
		r.o.OnLost(o.ClientID, old.ownerName())
	}
	if err := r.evict(ctx, o.ClientID, o.Access); err != nil {
		return nil, false, err
	}
	logged, present, err := r.open(ctx, o, held)
	if err != nil {
		return nil, false, err
	}
	if _, accompanies := logged.sink.(companionSink); !accompanies {
		return logged, present, nil
	}
	if s, err = r.openEphemeral(ctx, o, held, logged); err != nil {
		err = errors.Join(err, logged.Unaccepted(), logged.Close(context.WithoutCancel(ctx)))
	}
	return s, false, err
}

// Claim returns the claim under which the connection publishes; nil on a standalone node.
func (s *Session) Claim() *client.Claim { return s.state.Claim() }

// Release lets the client's next connection have the session. It follows Close and the decision about the will.
func (s *Session) Release() {
	if !s.displaced.Load() {
		s.displace()
		s.unlockFilters()
		if ref := s.state.ref(); ref != nil { // no request of this connection takes effect after the next one has begun
			s.state.host.o.Host.Store().AfterRequests(s.Claim(), ref.End)
		}
		s.Claim().Release()
	}
}

// withClaim runs a short task on a session that no connection holds meanwhile. Try leaves one alone that another caller holds.
func (c *Client) withClaim(ctx context.Context, try bool, task func() error) error {
	host := c.host.o.Host
	held, err := host.Claim(ctx, c.ClientID(), client.ClaimOptions{Try: try})
	if err != nil {
		return err
	}
	defer held.Release()
	host.Lock(c.ClientID())
	defer host.Unlock(c.ClientID())
	if !c.Ended() {
		if err := c.Hold(ctx, held); err != nil {
			return err
		}
	}
	return task()
}

// endReplicated is end for a replicated session; SessionEnded does the rest. After an error the next holder continues.
func (c *Client) endReplicated(ctx context.Context) error {
	if c.Ended() {
		return nil
	}
	if err := errors.Join(c.PublishWill(), c.Dedup().CompleteAll()); err != nil {
		return err
	}
	shares := c.shares()
	if len(shares) == 0 {
		return c.WriteEnd(ctx)
	}
	if err := c.Abandon(ctx); err != nil {
		return err
	}
	if err := c.AwaitVisible(ctx); err != nil { // a message that comes behind the end is refused
		return err
	}
	for from := uint64(0); ; {
		left, next, more := c.ListShared(from)
		if err := c.forward(shares, left); err != nil {
			return err
		}
		if more {
			from = next
			continue
		}
		if err := c.WriteEndAfter(ctx, next); !errors.Is(err, client.ErrUnforwarded) {
			return err
		}
		if next == from && !syncs.Sleep(retryForwarding, c.host.o.Done) { // a transaction has no outcome yet
			return errcode.ErrClosed
		}
		from = next
	}
}

// exclusiveClaim begins the name of the claim that a node holds while it gives an exclusive subscription. No client id has a zero.
const exclusiveClaim = "exclusive\x00"

// lockFilter keeps other nodes from giving an exclusive subscription until unlockFilters, and has this node know those that they have given.
func (s *Session) lockFilter(filter string) error {
	host := s.state.host.o.Host
	if s.cluster == nil || s.cluster.filterClaims[filter] != nil || s.Subscribes(topic.ExclusivePrefix+filter) {
		return nil
	}
	held, err := host.Claim(context.Background(), exclusiveClaim+filter, client.ClaimOptions{Try: true, Yield: func(lost bool) {
		if lost { // another node may have given the subscription meanwhile
			s.Claim().AskToYield(true)
		}
	}})
	switch {
	case errors.Is(err, client.ErrClaimed):
		return errExclusive(filter)
	case err != nil:
		return err
	case s.cluster.filterClaims == nil:
		s.cluster.filterClaims = make(map[string]*client.Claim)
	}
	s.cluster.filterClaims[filter] = held
	s.state.Protect(held)
	if others := host.Store().Ephemerals(); others != nil {
		if err := others.CatchUp(context.Background()); err != nil {
			return err
		}
	}
	return host.Store().CatchUpAll(context.Background())
}

func (s *Session) unlockFilter(filter string) {
	if s.cluster != nil {
		s.cluster.filterClaims[filter].Release()
		delete(s.cluster.filterClaims, filter)
	}
}

func (s *Session) unlockFilters() {
	if s.cluster == nil {
		return
	}
	for filter := range s.cluster.filterClaims {
		s.unlockFilter(filter)
	}
}
