package shard

import (
	"context"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// memberSession is the state of a session that only a member of a cluster has.
type memberSession struct {
	holder      atomic.Uint64         // see Session.Holder
	claim       atomic.Pointer[Claim] // the last one by which this node has held the session
	willPending atomic.Bool           // see Session.WillPending
	backlog     atomic.Bool           // the leader has reported messages that wait
}

// Holder returns the number of the member that serves the session's client, as this node's replica has it; zero for none, and on a single node.
func (s *Session) Holder() uint64 {
	if s.member == nil {
		return 0
	}
	return s.member.holder.Load()
}

// FollowHolder brings Holder and the origin of the queue up to date, and reports whether the holder has changed. The observers call it, one at a time.
func (s *Session) FollowHolder() bool {
	if s.member == nil {
		return false
	}
	holder := s.host.server(s.clientID)
	s.queue.origin.Store(holder.Origin)
	return s.member.holder.Swap(holder.Member) != holder.Member
}

// WillPending reports whether the log of a cluster has a will of the session whose connection is not known to have ended.
func (s *Session) WillPending() bool { return s.member != nil && s.member.willPending.Load() }

// setWill records that the session has a will, or none.
func (s *Session) setWill(w *StoredWill) {
	s.hasWill.Store(w != nil)
	if s.member != nil {
		s.member.willPending.Store(w != nil && w.due == never)
	}
}

// TriggerPendingWill is TriggerWill for a connection of another holder.
func (s *Session) TriggerPendingWill() error { return s.decide(&willOp{event: connectionLost}) }

// HasBacklog reports whether messages wait in the session's queue. Only the leader knows which ones a client has got.
func (s *Session) HasBacklog() bool {
	if s.member != nil && s.queue.shard.following.Load() {
		return s.member.backlog.Load()
	}
	return s.queue.Stats().Ready > 0
}

// Claim returns the claim that Hold or Adopt has set; nil on a single node.
func (s *Session) Claim() *Claim {
	if s.member == nil {
		return nil
	}
	return s.member.claim.Load()
}

// Adopt makes the later changes of a new session those of the holder of its claim.
func (s *Session) Adopt(c *Claim) {
	c.Use(s.queue.shard.number)
	s.member.claim.Store(c)
}

// Hold is Adopt for a session that others may have held: it also collects its deduplication entries. Without a claim it does nothing.
func (s *Session) Hold(ctx context.Context, c *Claim) error {
	if c == nil {
		return nil
	}
	s.Adopt(c)
	return s.host.store.collectDedup(ctx, s.queue.id, &s.dedup)
}

// AwaitVisible waits until every node that serves clients routes by the session's subscriptions, and to its holder.
func (s *Session) AwaitVisible(ctx context.Context) error {
	if s.member == nil {
		return nil
	}
	if other := s.host.claimShard(s.clientID); other != s.queue.shard {
		if err := other.AwaitVisible(ctx); err != nil {
			return err
		}
	}
	return s.queue.shard.AwaitVisible(ctx)
}

// WriteSession begins a session in a cluster. The observers have it afterwards.
func (h *Host) WriteSession(ctx context.Context, c *Claim, o SessionOptions) error {
	return h.claimShard(o.ClientID).change(ctx, c, shardrpc.NewChange(h.reference(), o.records(h)...))
}

// ErrEnded returns why a session or a producer has ended that the caller has just written.
func (h *Host) ErrEnded() error {
	if h.Deleted() {
		return errcode.Errorf(errcode.NotFound, "vhost '%s' was deleted", h.name)
	}
	return ErrClaimLost
}

// ErrUnforwarded is the error of WriteEndAfter.
var ErrUnforwarded error = errcode.Errorf(errcode.Unavailable, "the session has further messages of shared subscriptions")

// WriteEndAfter is WriteEnd in a cluster, unless messages of shared subscriptions have come that ListShared did not return.
func (s *Session) WriteEndAfter(ctx context.Context, next uint64) error {
	r := shardrpc.NewChange(s.host.reference(), s.end())
	r.Forwarded = next
	return s.queue.shard.change(ctx, s.Claim(), r)
}

// forwardWill is decide in a cluster.
func (s *Session) forwardWill(o *willOp) error {
	r := shardrpc.NewChange(s.host.reference())
	if o.will != nil {
		r = shardrpc.NewChange(r.Host, &record.KeepWill{Will: *o.will})
		o.made = new(StoredWill) // a holder has one will at most, so the leader needs no name for it
	}
	r.Will = &shardrpc.Will{Queue: s.queue.id, Event: uint8(o.event)}
	o.discarded = s.HasWill()
	return s.queue.shard.change(context.Background(), s.Claim(), r)
}

// collectDedup makes a set that of the deduplication entries of a session or a producer in all shards. The caller has just got its claim.
func (st *Store) collectDedup(ctx context.Context, id uint64, set *dedupSet) error {
	if err := st.CatchUpAll(ctx); err != nil {
		return err
	}
	set.Clear()
	for _, s := range st.shards {
		collect := func(s *Shard) {
			for k, e := range s.dedup {
				if k.Producer == id && e.Written {
					set.Add(k.MessageID, s)
				}
			}
		}
		if s.hasDedup.Load() && !s.Ask(collect) {
			return errcode.ErrClosed
		}
	}
	return nil
}
