package shard

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A Session is the shards' state of an MQTT session. A durable one belongs to a shard, which has it in its log; one
// that ends with its connection belongs to none. In a cluster all are durable.
type Session struct {
	host       *Host
	clientID   string
	queue      *Queue
	member     *memberSession // nil on a single node
	subscriber Subscriber     // the session of the layer above; nil during recovery, and for sessions that only hold a will

	mu sync.Mutex
	// The next fields are guarded by mu. Those of a durable session change in its shard only, together with the log.
	subscriptions map[string]router.Options
	filterBytes   int      // see MemoryBytes
	formerShares  []string // see FormerShares
	owner         auth.Identity
	expiry        uint32 // seconds that it outlives its connection; session.Never is for ever

	ended   atomic.Bool // the log has its end
	dedup   dedupSet    // messages of QoS 2 that wait for PUBREL
	willMu  sync.Mutex  // held while a decision about the will is written
	hasWill atomic.Bool // the log has a will
	durable bool        // immutable
}

// Subscriber is a session of the layer above.
type Subscriber interface {
	// DeliverNow gives deliveries of QoS 0 to the connection, if there is one. It must not wait.
	DeliverNow(ds []queue.Delivery)
}

// SessionOptions describe a new session.
type SessionOptions struct {
	ClientID string
	Owner    auth.Identity
	Expiry   uint32
}

func (o SessionOptions) records(h *Host) []record.Record {
	return []record.Record{
		&record.Session{VirtualHost: h.name, State: record.SessionState{ClientID: o.ClientID, Expiry: o.Expiry}},
		&record.Owner{Identity: o.Owner},
	}
}

// BeginSession makes the state of a session on a single node. When it returns, the log has a durable one.
func (h *Host) BeginSession(ctx context.Context, o SessionOptions, durable bool) (*Session, error) {
	if !durable {
		s := &Session{host: h, clientID: o.ClientID, owner: o.Owner, expiry: o.Expiry}
		s.queue = h.sessionQueue(s)
		return s, nil
	}
	op := &recordOp{host: h, records: o.records(h)}
	if err := await(ctx, h.store.ShardFor(h.name, clientOf(o.ClientID)).sendOp(op)); err != nil {
		return nil, err
	}
	return op.session, nil
}

// write makes a record of the session durable.
func (s *Session) write(ctx context.Context, rec record.Record) error {
	if s.member != nil {
		return s.queue.shard.change(ctx, s.Claim(), shardrpc.NewChange(s.host.reference(), rec))
	}
	return await(ctx, s.queue.shard.send(s.host, rec))
}

// SetOwner makes a user the owner of a durable session; records of older versions have none. When another user connects with
// the same client id, the old session ends: the client id is no secret, and a user whose clients need to keep theirs reserves
// them (UserSpec.ClientIDs).
func (s *Session) SetOwner(ctx context.Context, owner auth.Identity) error {
	if s.Identity() == owner {
		return nil
	}
	return s.write(ctx, &record.Owner{ID: s.queue.id, Identity: owner})
}

// WriteEnd records that a durable session has ended.
func (s *Session) WriteEnd(ctx context.Context) error {
	if !s.durable {
		return nil
	}
	return s.write(ctx, s.end())
}

func (s *Session) end() *record.EndSession {
	return &record.EndSession{VirtualHost: s.host.name, State: record.SessionState{ClientID: s.clientID, QueueID: s.queue.id}}
}

// ClientID returns the session's client id.
func (s *Session) ClientID() string { return s.clientID }

// Queue returns the session's queue.
func (s *Session) Queue() *Queue { return s.queue }

// Durable reports whether the session can outlive its connection.
func (s *Session) Durable() bool { return s.durable }

// Ended reports whether the log has the end of the session.
func (s *Session) Ended() bool { return s.ended.Load() }

// IsLed reports whether this node leads the shard of the session.
func (s *Session) IsLed() bool { return s.durable && !s.queue.shard.following.Load() }

// IsMisplaced reports whether the session is in a shard that new sessions of its client no longer go to; see misplaced.go.
func (s *Session) IsMisplaced() bool {
	return s.durable && s.queue.shard != s.host.claimShard(s.clientID)
}

// SetSubscriber sets the session of the layer above, before messages can come.
func (s *Session) SetSubscriber(a Subscriber) {
	s.subscriber = a
	s.host.store.subscribers.add(s)
}

// Identity returns the user that the session belongs to.
func (s *Session) Identity() auth.Identity {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.owner
}

// Expires returns for how many seconds the session outlives its connection.
func (s *Session) Expires() uint32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.expiry
}

// SetExpiry changes for how many seconds the session outlives its connection, durably if it must outlive a crash.
func (s *Session) SetExpiry(ctx context.Context, seconds uint32) error {
	switch {
	case s.Expires() == seconds:
		return nil
	case s.member != nil:
		return s.alter(ctx, seconds, nil, nil)
	}
	s.mu.Lock()
	s.expiry = seconds
	s.mu.Unlock()
	return s.Alter(ctx, nil, nil)
}

// Abandon ends the subscriptions of a session that is about to end. It is not continued afterwards.
func (s *Session) Abandon(ctx context.Context) error { return s.alter(ctx, 0, nil, s.Filters()) }

// SubscriptionCount returns how many subscriptions the session has.
func (s *Session) SubscriptionCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.subscriptions)
}

// Estimates of memory, in bytes.
const (
	sessionBytes      = 1500 // with its queue
	subscriptionBytes = 200
	levelBytes        = 120 // a node of the router's tree, which has the filters with wildcards
)

// SessionBytes estimates the memory of a session without subscriptions.
func SessionBytes(clientID string) int { return sessionBytes + 2*len(clientID) }

// SubscriptionBytes estimates the memory of a subscription, in its session and in the router.
func SubscriptionBytes(filter string) int {
	n := subscriptionBytes + len(filter)
	if strings.ContainsAny(filter, "+#") {
		n += len(filter) + levelBytes*strings.Count(filter, "/")
	}
	if strings.HasPrefix(filter, "$") { // a shared subscription has a group, and a subscription to a queue has a consumer
		n += sessionBytes + len(filter)
	}
	return n
}

// MemoryBytes estimates the memory of the session without its messages.
func (s *Session) MemoryBytes() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return SessionBytes(s.clientID) + s.filterBytes
}

// KeptWillID begins the client ids of sessions that only hold a will. No client has such an id, since MQTT has no U+0000 in strings.
const KeptWillID = "\x00will\x00"

// Client returns the id of the client that the session belongs to.
func (s *Session) Client() string { return clientOf(s.clientID) }

func clientOf(sessionID string) string {
	if rest, ok := strings.CutPrefix(sessionID, KeptWillID); ok {
		_, id, _ := strings.Cut(rest, "\x00")
		return id
	}
	return sessionID
}

// sessionQueueBit distinguishes the queue ids of sessions, which shards give, from those of the catalogue.
const sessionQueueBit = 1 << 63

// sessionQueue makes the queue of a session: it is bounded and drops its oldest message when full.
func (h *Host) sessionQueue(s *Session) *Queue {
	q := &Queue{host: h, session: s, name: "mqtt-subscription-" + s.clientID}
	o := queue.Options{NoDeadLetter: true, KeepSent: true, CountHeads: true}
	if !h.store.detached() { // only a leader applies limits and writes
		limits := h.store.Limits()
		o.MaxLength, o.HasMaxLength = int64(limits.SessionQueueMessages), true
		o.MaxBytes, o.HasMaxBytes = limits.SessionQueueBytes, true
		q.durability = h.store.durability()
	}
	q.state = queue.New(o)
	return q
}

// Subscription is a topic filter with the highest QoS that the client wants.
type Subscription struct {
	Filter string
	router.Options
}

// List returns the subscriptions in the order of their filters.
func (s *Session) List() []Subscription {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]Subscription, 0, len(s.subscriptions))
	for _, f := range slices.Sorted(maps.Keys(s.subscriptions)) {
		out = append(out, Subscription{Filter: f, Options: s.subscriptions[f]})
	}
	return out
}

// Alter changes the session's subscriptions, first in the log if the session is durable. Only the change is written: a
// client that subscribes to ten thousand topics one by one writes each of them once.
func (s *Session) Alter(ctx context.Context, added []Subscription, removed []string) error {
	return s.alter(ctx, s.Expires(), added, removed)
}

func (s *Session) alter(ctx context.Context, expiry uint32, added []Subscription, removed []string) error {
	options := make(map[string]router.Options, len(added))
	for _, sub := range added {
		options[sub.Filter] = sub.Options
	}
	if !s.durable {
		s.remember(options, removed)
		return nil
	}
	state := record.SessionState{ClientID: s.clientID, QueueID: s.queue.id, Expiry: expiry, Subscriptions: options}
	return s.write(ctx, &record.ChangeSession{Session: record.Session{VirtualHost: s.host.name, State: state}, Removed: removed})
}

// remember updates the subscriptions in memory. It may keep added.
func (s *Session) remember(added map[string]router.Options, removed []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for f := range added {
		if _, had := s.subscriptions[f]; !had {
			s.filterBytes += SubscriptionBytes(f)
		}
	}
	if s.subscriptions == nil {
		s.subscriptions = added
	} else {
		maps.Copy(s.subscriptions, added)
	}
	for _, f := range removed {
		if _, had := s.subscriptions[f]; had {
			s.filterBytes -= SubscriptionBytes(f)
			delete(s.subscriptions, f)
		}
	}
	if len(s.subscriptions) == 0 {
		s.subscriptions = nil
	}
}

// Subscription returns the options of a filter, if the session has it.
func (s *Session) Subscription(filter string) (o router.Options, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o, ok = s.subscriptions[filter]
	return o, ok
}

// Filters returns the filters of the subscriptions, in their order.
func (s *Session) Filters() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.subscriptions))
}

// Attach adds the consumer of a connection to the queue of a session, paused. Recheck reports whether the connection
// may lack permission for waiting messages; the queue's owner calls it.
func (q *Queue) Attach(o ConsumerOptions, recheck func() bool) (*Consumer, error) {
	c := &Consumer{Tag: o.Tag, queue: q, sink: o.Sink, attachment: o.Attachment}
	if q.forwards() {
		return c, q.attachRemotely(c, o, recheck)
	}
	r := &attachSession{consumer: c, limit: o.Limit, needsRecheck: recheck}
	if !q.send(r, wait) {
		return nil, errSessionEnded
	}
	if r.err != nil {
		return nil, r.err
	}
	if r.received != nil {
		if err := <-r.received; err != nil { // is signalled also when the store stops
			c.Close()
			return nil, err
		}
	}
	q.origin.Store(o.Origin)
	return c, nil
}

var errSessionEnded = errcode.Errorf(errcode.Unavailable, "session has just expired")

// Subscriber returns the queue's session of the layer above; nil when it has none.
func (q *Queue) Subscriber() Subscriber {
	if q.session == nil {
		return nil
	}
	return q.session.subscriber
}

// Recheck makes the messages that are in the queue, or on their way to it, subject to a check at delivery: see Hooks.Withhold.
func (q *Queue) Recheck() { q.send(recheckQueue{}, noWait) }

func (q *Queue) markForRecheck() { q.recheckBelow.Store(max(q.lastID+1, q.state.NextID())) }

// Rechecks reports whether a delivery needs that check.
func (q *Queue) Rechecks(d *queue.Delivery) bool { return d.ID < q.recheckBelow.Load() }

// Replay puts retained messages into the queue, to be delivered with QoS qos at most and the RETAIN flag. Those of
// QoS 0 do not go through the queue.
func (q *Queue) Replay(messages []*message.Message, qos uint8) {
	if len(messages) == 0 {
		return
	}
	if q.shard == nil {
		q.send(putRetained{messages: messages, qos: qos}, noWait)
		return
	}
	items := make([]Enqueue, len(messages))
	for i, m := range messages {
		items[i] = Enqueue{Message: m, Queue: q, QoS: min(m.QoS, qos) | record.FlagRetained}
	}
	q.shard.Enqueue(q.session.Claim(), items, noReply{})
}

// ListShared returns the messages from an ID on that came to a session's queue by shared subscriptions and can go to another
// client, and the ID of the next one.
func (q *Queue) ListShared(from uint64) (left []queue.Delivery, next uint64) {
	r := &listShared{from: from}
	q.send(r, wait)
	return r.deliveries, max(r.next, 1)
}

// Shared returns the shared subscription that the queue represents; nil for other queues.
func (q *Queue) Shared() any { return q.shared }

// NewPlaceholder makes a queue that holds nothing: it represents a shared subscription among the targets of exchanges.
func (h *Host) NewPlaceholder(name string, shared any) *Queue {
	return &Queue{host: h, name: name, shared: shared, state: queue.New(queue.Options{NoDeadLetter: true})}
}

// sessionWith returns the session of a queue; nil when it has ended.
func (s *Shard) sessionWith(queueID uint64) *Session {
	if q := s.queues[queueID]; q != nil {
		return q.session
	}
	return nil
}

// sawSessionQueue records that an id of a session queue is in use.
func (s *Shard) sawSessionQueue(id uint64) {
	if id&sessionQueueBit != 0 {
		s.lastID = max(s.lastID, id)
	}
}

// dropSession drops an ended session with its will and its queue.
func (s *Shard) dropSession(old *Session) {
	old.ended.Store(true)
	s.store.subscribers.remove(old)
	delete(s.sessions, old)
	s.dropWill(old)
	old.queue.drop()
}

// endClient drops the session or the producer with an id, if the shard has it.
func (a *applier) endClient(id uint64) {
	if sess := a.shard.sessionWith(id); sess != nil {
		a.shard.dropSession(sess)
		// In a cluster only the observer removes a session, also if this node has proposed the end.
		if o := sess.host.observers.Load(); o != nil && !a.shard.recovering() && (!a.proposed || sess.host.Clustered()) {
			o.SessionEnded(sess)
		}
	}
	if p := a.shard.producers[id]; p != nil {
		delete(a.shard.producers, id)
		if o := p.host.observers.Load(); o != nil { // also if proposed: a change of leader may have reported it again
			o.ProducerEnded(p)
		}
	}
}

// setState sets the expiry and all subscriptions, and returns the filters that differ from before.
func (s *Session) setState(state record.SessionState) (changed []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.filterBytes = 0
	for filter, o := range state.Subscriptions {
		s.filterBytes += SubscriptionBytes(filter)
		if old, had := s.subscriptions[filter]; !had || old != o {
			changed = append(changed, filter)
		}
	}
	for filter := range s.subscriptions {
		if _, stays := state.Subscriptions[filter]; !stays {
			changed = append(changed, filter)
		}
	}
	s.subscriptions, s.formerShares, s.expiry = state.Subscriptions, state.FormerShares, state.Expiry
	return changed
}
