package session

import (
	"context"
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// Three things of a clean session must outlive its node: its will, the messages of its shared subscriptions, which go to other members, and
// the fact that it is connected, if disconnections are reported. An ephemeral session keeps them in a companion, which is a logged session of
// the same client id with expiry zero. So the leader of the companion's shard handles the loss of the node as it does for any logged session.
//
// The ephemeral session lists its shared subscriptions too, but only the companion's are in the router. The connection gets deliveries
// from both queues, and a bit in their tags tells them apart.

// companionTag is set in the tags of the companion's deliveries.
const companionTag = 1 << 63

// A companionSink is the Sink of a connection as the sink of its companion.
type companionSink struct{ Sink }

var _ client.CountedSink = companionSink{}

func (s companionSink) Deliver(c *client.Consumer, ds []queue.Delivery) bool {
	if len(ds) == 0 || ds[0].Tag == 0 {
		return s.Sink.Deliver(c, ds)
	}
	flip := func() {
		for i := range ds {
			ds[i].Tag ^= companionTag
		}
	}
	flip()
	defer flip()
	return s.Sink.Deliver(c, ds)
}

// Account returns the account of the connection's sink, if that has one.
func (s companionSink) Account() *budget.Account {
	if counted, ok := s.Sink.(client.CountedSink); ok {
		return counted.Account()
	}
	return nil
}

func (s *Session) setCompanion(companion *Session) {
	s.cluster.companion.Store(companion)
	s.state.ref().SetLogged()
}

// companion returns the session's companion; nil if it has none.
func (s *Session) companion() *Session {
	if s.cluster == nil {
		return nil
	}
	return s.cluster.companion.Load()
}

// isSharing reports whether the companion has deliveries.
func (s *Session) isSharing() bool { return s.cluster != nil && s.cluster.sharing.Load() }

// logged returns the session that has the connection's will.
func (s *Session) logged() *Session {
	if companion := s.companion(); companion != nil {
		return companion
	}
	return s
}

// CompanionQueue returns the queue of an ephemeral session's companion; nil if it has none.
func (c *Client) CompanionQueue() *client.Queue {
	if c.ref().Logged() {
		if companion := c.host.session(c.ClientID()); companion != nil {
			return companion.Queue()
		}
	}
	return nil
}

// delegates reports whether the companion has the subscription with a filter in the router, and not this session.
func (c *Client) delegates(filter string) bool { return c.ref() != nil && isShared(filter) }

// A FlowSink is a Sink whose limit of unsettled deliveries holds for the session and its companion together.
type FlowSink interface {
	// Flow returns the flow of all the connection's consumers, to which it has added the session. Session.Subscribe calls it.
	Flow() *queue.Flow
}

// subscribeShared gives the companion the shared ones among subscriptions.
func (s *Session) subscribeShared(ctx context.Context, subs []state.Subscription) error {
	own := func(sub state.Subscription) bool { return !s.state.delegates(sub.Filter) }
	if !slices.ContainsFunc(subs, func(sub state.Subscription) bool { return !own(sub) }) {
		return nil
	}
	if err := s.beginSharing(ctx); err != nil {
		return err
	}
	_, err := s.companion().Subscribe(ctx, slices.DeleteFunc(slices.Clone(subs), own))
	return err
}

// beginSharing starts the companion's deliveries, unless they run.
func (s *Session) beginSharing(ctx context.Context) error {
	if s.isSharing() {
		return nil
	}
	if s.companion() == nil {
		if err := s.accompany(ctx); err != nil {
			return err
		}
	}
	companion := s.companion()
	if limited, ok := s.sink.(FlowSink); ok {
		companion.SetFlow(limited.Flow())
	}
	s.cluster.sharing.Store(true)
	companion.Resume()
	return nil
}

// accompany gives a connected session a companion.
func (s *Session) accompany(ctx context.Context) error {
	c, r := s.state, s.state.host
	switch err := r.o.Host.UpgradeClaim(ctx, s.Claim(), c.ClientID()); {
	case errors.Is(err, client.ErrClaimed):
		return errTakenOver()
	case err != nil:
		return err
	}
	companion, _, err := r.open(ctx, OpenOptions{
		ClientID: c.ClientID(), Clean: true, Access: s.access, Sink: s.sink, Origin: c.Queue().Origin(),
		Account: companionSink{s.sink}.Account(), Limit: int(s.cluster.limit),
	}, s.Claim())
	if err != nil {
		return err
	}
	s.setCompanion(companion)
	c.ref().Announce(c.record())
	return nil
}

// unsubscribeShared is the reverse of subscribeShared.
func (s *Session) unsubscribeShared(ctx context.Context, filters []string) error {
	shared := slices.DeleteFunc(slices.Clone(filters), func(f string) bool { return !isShared(f) || !s.Subscribes(f) })
	if len(shared) == 0 {
		return nil
	}
	_, err := s.companion().Unsubscribe(ctx, shared)
	return err
}

// splitTags returns the ranges of the session's own deliveries, and the companion's ranges without their bit.
func splitTags(ranges []client.Range) (own, companion []client.Range) {
	for _, r := range ranges {
		if r.From&companionTag == 0 {
			own = append(own, r)
		} else {
			companion = append(companion, client.Range{From: r.From &^ companionTag, To: r.To &^ companionTag})
		}
	}
	return own, companion
}
