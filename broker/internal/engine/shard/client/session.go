package client

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A Session is the hub's handle of an MQTT session. In a cluster only the holder of its claim may change it.
type Session struct{ *state.Session }

// SessionOptions describe a new session.
type SessionOptions struct {
	ClientID string
	Owner    auth.Identity
	Expiry   uint32
	// Durable has the session in the log. In a cluster all sessions of BeginSession are.
	Durable bool
}

// BeginSession makes a session, under the claim of its client id. When it returns, the log has a durable session.
func (h *Host) BeginSession(ctx context.Context, c *Claim, o SessionOptions) (Session, error) {
	if !h.store.Logs(o.Durable) {
		return Session{h.NewTransientSession(o.ClientID, o.Owner, o.Expiry)}, nil
	}
	op, err := h.store.clientTransport().begin(ctx, h.claimShard(o.ClientID), c, h,
		&record.Session{VirtualHost: h.Name(), State: record.SessionState{ClientID: o.ClientID, Expiry: o.Expiry}}, &record.Owner{Identity: o.Owner})
	switch {
	case err != nil:
		return Session{}, err
	case op != nil:
		return Session{op.Session}, nil
	}
	s := Session{h.sessions.SessionOf(o.ClientID)}
	if s.Session == nil {
		return s, h.errEnded()
	}
	s.adopt(c)
	return s, nil
}

// NewEphemeralSession makes a clean session that no log has, or its proxy. The claim is nil for a proxy.
func (h *Host) NewEphemeralSession(ref *ephemeral.Ref, c *Claim, clientID string, owner auth.Identity) Session {
	s := Session{h.NewTransientSession(clientID, owner, 0)}
	s.Queue().Unwrap().SetEphemeral(ref)
	s.Session.Claim.Store(c)
	if s.Server.Store(h.store.cluster.node.Member()); ref.IsProxy() {
		s.Server.Store(ref.Home().Member())
	}
	return s
}

// Queue returns the session's queue.
func (s Session) Queue() *Queue { return QueueOf(shard.QueueOf(s.Session.Queue())) }

func (s Session) host() *Host { return s.Queue().Host() }

// Claim returns the last claim by which this node has held the session; nil on a standalone node.
func (s Session) Claim() *Claim { return s.Session.Claim.Load() }

// Replicated reports whether the log of a cluster has the session. Then only the holder of its claim changes it, and the observers of all
// nodes learn of its changes and of its end from the log.
func (s Session) Replicated() bool { return s.Durable() && s.host().store.cluster != nil }

// Protect holds the release of a claim back until the requests of the session have their outcomes. The claim may be nil.
func (s Session) Protect(c *Claim) {
	if c != nil && s.Durable() {
		c.Use(s.Queue().Shard().Number())
	}
}

func (s Session) adopt(c *Claim) {
	s.Protect(c)
	s.Session.Claim.Store(c)
}

// Hold has later changes of the session made under a claim, and collects its deduplication entries. Without a
// claim it does nothing.
func (s Session) Hold(ctx context.Context, c *Claim) error {
	if c == nil {
		return nil
	}
	s.adopt(c)
	return s.Dedup().collect(ctx)
}

// SetSubscriber sets the hub's side of the session, before messages can come.
func (s Session) SetSubscriber(sub state.Subscriber) {
	s.Subscriber = sub
	if s.Replicated() {
		s.host().store.cluster.subscribers.follow(s.Session)
	}
}

// Holder returns the number of the member that serves the session's client, as this node's replica has it; zero for none, and on a
// standalone node.
func (s Session) Holder() uint64 { return s.Server.Load() }

// FollowHolder brings Holder and the origin of the queue up to date, and reports whether the holder has changed. The observers call it,
// one at a time.
func (s Session) FollowHolder() bool {
	if !s.Replicated() {
		return false
	}
	holder := s.host().server(s.ClientID())
	s.Queue().SetOrigin(holder.Origin)
	return s.Server.Swap(holder.Member) != holder.Member
}

// IsLed reports whether this node leads the shard of the session.
func (s Session) IsLed() bool { return s.Durable() && s.Queue().Shard().IsLeader() }

// IsMisplaced reports whether the session is in a shard that new sessions of its client no longer go to.
func (s Session) IsMisplaced() bool {
	return s.Durable() && s.Queue().Shard() != s.host().claimShard(s.ClientID())
}

// HasBacklog reports whether messages wait in the session's queue. Only the leader knows which messages a client has got.
func (s Session) HasBacklog() bool {
	if s.Durable() && !s.IsLed() {
		return s.Backlog.Load()
	}
	return s.Queue().Stats().Ready > 0
}

// AwaitVisible waits until every node that serves clients routes by the session's subscriptions, and to its holder.
func (s Session) AwaitVisible(ctx context.Context) error {
	if !s.Durable() {
		return s.Queue().Ephemeral().AwaitVisible(ctx)
	}
	own := s.Queue().Shard()
	if other := s.host().claimShard(s.ClientID()); other != own {
		if err := other.AwaitVisible(ctx); err != nil {
			return err
		}
	}
	return own.AwaitVisible(ctx)
}

// write makes a record of the session durable.
func (s Session) write(ctx context.Context, rec record.Record) error {
	return s.host().store.clientTransport().change(ctx, s.Queue().Shard(), s.Claim(), s.host(), rec)
}

// SetOwner makes a user the owner of a session, or renews its login; records of older versions have none. When another user connects with
// the same client id, the old session ends: the client id is no secret, and a user whose clients need to keep theirs reserves
// them (UserSpec.ClientIDs).
func (s Session) SetOwner(ctx context.Context, owner auth.Identity) error {
	if s.Identity() == owner {
		return nil
	}
	if !s.Durable() {
		s.RememberOwner(owner)
		if ref := s.Queue().Ephemeral(); ref != nil {
			ref.Announce(&ephemeral.Owner{Identity: owner})
		}
		return nil
	}
	return s.write(ctx, &record.Owner{ID: s.Queue().Identity(), Identity: owner})
}

// SetExpiry changes for how many seconds the session outlives its connection, durably if it must outlive a crash.
func (s Session) SetExpiry(ctx context.Context, seconds uint32) error {
	if s.Expiry() == seconds {
		return nil
	}
	if !s.Replicated() { // otherwise the replica takes it from the record, for the observers
		s.RememberExpiry(seconds)
	}
	return s.alter(ctx, seconds, nil, nil)
}

// Alter changes the session's subscriptions, first in the log if the session is durable. Only the change is written: a
// client that subscribes to ten thousand topics one by one writes each of them once.
func (s Session) Alter(ctx context.Context, added []state.Subscription, removed []string) error {
	return s.alter(ctx, s.Expiry(), added, removed)
}

// Abandon ends the subscriptions of a session that is about to end. It is not continued afterwards.
func (s Session) Abandon(ctx context.Context) error { return s.alter(ctx, 0, nil, s.Filters()) }

func (s Session) alter(ctx context.Context, expiry uint32, added []state.Subscription, removed []string) error {
	options := make(map[string]router.Options, len(added))
	for _, sub := range added {
		options[sub.Filter] = sub.Options
	}
	if !s.Durable() {
		s.Remember(options, removed)
		if ref := s.Queue().Ephemeral(); ref != nil {
			ref.Announce(&ephemeral.Subscriptions{Added: added, Removed: removed})
		}
		return nil
	}
	changed := record.SessionState{ClientID: s.ClientID(), QueueID: s.Queue().Identity(), Expiry: expiry, Subscriptions: options}
	return s.write(ctx, &record.ChangeSession{Session: record.Session{VirtualHost: s.host().Name(), State: changed}, Removed: removed})
}

// WriteEnd records that a durable session has ended.
func (s Session) WriteEnd(ctx context.Context) error {
	if !s.Durable() {
		return nil
	}
	return s.write(ctx, s.end())
}

// ErrUnforwarded is the error of WriteEndAfter.
var ErrUnforwarded error = errcode.Errorf(errcode.Unavailable, "the session has further messages of shared subscriptions")

// WriteEndAfter is WriteEnd in a cluster, unless messages of shared subscriptions have come that ListShared did not return.
func (s Session) WriteEndAfter(ctx context.Context, next uint64) error {
	own := s.Queue().Shard()
	r := shardrpc.NewChange(own.store.reference(s.Session.Queue().Host), s.end())
	r.Forwarded = next
	return own.change(ctx, s.Claim(), r)
}

func (s Session) end() *record.EndSession {
	return &record.EndSession{VirtualHost: s.host().Name(), State: record.SessionState{ClientID: s.ClientID(), QueueID: s.Queue().Identity()}}
}

// Attach adds the consumer of a connection to the session's queue, paused. Recheck reports whether the connection may lack permission
// for waiting messages.
func (s Session) Attach(o ConsumerOptions, recheck func() bool) (*Consumer, error) {
	q := s.Queue()
	c, options := q.newConsumer(o)
	switch there, err := q.Shard().transport().attach(q, c, options, recheck); {
	case err != nil:
		return nil, err
	case !there:
		return nil, errcode.Errorf(errcode.Unavailable, "session has just expired")
	}
	if c.local != nil { // otherwise FollowHolder takes the origin from the claim
		q.SetOrigin(o.Origin)
	}
	return c, nil
}

// Replay puts retained messages into the session's queue, to be delivered with QoS qos at most and the RETAIN flag. Messages of
// QoS 0 do not go through the queue.
func (s Session) Replay(messages []*message.Message, qos uint8) {
	q, delivery := s.Queue(), func(m *message.Message) uint8 { return min(m.QoS, qos) | record.FlagRetained }
	switch {
	case len(messages) == 0:
	case !s.Durable():
		q.Unwrap().Put(delivery, messages...)
	default:
		items := make([]shard.Enqueue, len(messages))
		for i, m := range messages {
			items[i] = shard.Enqueue{Message: m, Queue: q.Unwrap(), QoS: delivery(m)}
		}
		q.Shard().Enqueue(s.Claim(), items, shard.NoReply{})
	}
}

// Subscriber returns the hub's side of the queue's session; nil if it has none.
func (q *Queue) Subscriber() state.Subscriber {
	if !q.IsSession() {
		return nil
	}
	return q.Session().Subscriber
}

// Recheck makes the messages that are in the session's queue, or on their way to it, subject to a check at delivery; see Hooks.Withhold.
func (s Session) Recheck() { s.Queue().Unwrap().SessionQueue().Recheck() }

// ListShared is shard.SessionQueue.ListShared, from this node's replica.
func (s Session) ListShared(from uint64) (left []queue.Delivery, next uint64, more bool) {
	return s.Queue().Unwrap().SessionQueue().ListShared(from)
}

// Span is queue.Queue.Span on a standalone node; false if the session has ended.
func (s Session) Span() (oldest, next uint64, exists bool) { return s.Queue().Unwrap().Span() }

// Seal is shard.SessionQueue.Seal.
func (s Session) Seal() (arriving bool) { return s.Queue().Unwrap().SessionQueue().Seal() }
