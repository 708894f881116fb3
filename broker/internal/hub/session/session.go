// Package session has the MQTT sessions of virtual hosts: clients with their subscriptions, including shared and exclusive ones,
// their connections coming and going, their expiry, and the effects of changed permissions. State that must outlive a crash is in
// package shard; packages hub and publish call this one.
package session

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A Client is the state of one MQTT client that outlives its connections: its subscriptions and its queue. The queue
// and record of a persistent session belong to a shard and its log, and of a clean session to its connection. For a cluster see
// cluster.go and ephemeral.go.
type Client struct {
	client.Session
	host     *Registry
	attached atomic.Bool // a connection is attached
	full     atomic.Bool // the connection's outbox is full, as far as is known
	filtered atomic.Bool // see filter.go
	lost     atomic.Bool // the client was lost with its node, and this node has yet to report that
	strands  atomic.Bool // other members may have to take its messages; see absent.go

	exchangeSteps atomic.Int32                // see memory.go
	absent        atomic.Pointer[absentOwner] // see ownerAccess

	mu      sync.Mutex
	current *Session        // guarded by mu; nil while no connection is attached
	account *budget.Account // guarded by mu; see memory.go
	ending  *time.Timer     // guarded by mu; ends the session; nil while a connection is attached, and for sessions that never expire
	closed  bool            // guarded by mu
	debt    debt            // guarded by mu; see loan.go
	overdue bool            // guarded by mu; ending has fired

	formerShares map[string]struct{} // guarded by mu; see rememberShare

	enforcement enforcement // of subscriptions
}

// A Session is one connection's hold on a Client. It is void once another connection took over the session.
type Session struct {
	state       *Client
	sink        Sink
	access      *auth.Access
	consumer    *client.Consumer
	will        *state.Will // this connection's will in the log; nil for none
	replaced    bool        // the will replaced a scheduled one, or the will of a connection that this one displaced
	followsWill bool        // see FollowsWill
	resumable   bool        // see Resumable
	cluster     *inCluster  // nil on a standalone node

	exchanging sync.Mutex  // see IfCurrent
	displaced  atomic.Bool // another connection has the session; set while exchanging is held
	closed     bool        // guarded by exchanging
}

// Sink is the connection's side of a session. Deliveries with Tag zero need no acknowledgement (QoS 0).
type Sink interface {
	client.Sink
	// Displaced is called when another connection took over the session: this one must end. It must not block.
	Displaced()
	// Denied is called when the user may no longer have a subscription, with the reason. It must not block, and must
	// not call the hub.
	Denied(why error)
	// Disconnect is called when the connection must end for a reason that its client should learn. It must not block.
	Disconnect(why error)
	// Withheld is called when n deliveries, which counted in the consumer's flow, were settled instead of sent.
	Withheld(n int)
}

// OpenOptions of Registry.Open.
type OpenOptions struct {
	ClientID string
	// Clean ends an earlier session and makes a new one. [MQTT-3.1.2-6]
	Clean bool
	// Expiry is for how many seconds the session outlives its connection; zero ends it with the connection, session.Never never.
	Expiry uint32
	Access *auth.Access
	Sink   Sink
	Origin uint64
	// Account is the connection's. A new session, or larger rights for an old one, are refused if the user has no memory for them.
	Account *budget.Account
	// Yield is Sink.Displaced in a cluster: the connection must end, and call Release. See client.ClaimOptions.
	Yield func(lost bool)
	// Limit is the maximum of unsettled deliveries.
	Limit int
	// Will is the client's will; nil for none. A session that is not persistent does not keep it; see Session.HasWill.
	Will *record.Will
}

// Open attaches a connection to the session of its client id and displaces the connection that has it. Present
// reports whether a session was continued. It fails for the session of another user. Deliveries begin with Resume. [MQTT-3.1.2-4],
// [MQTT5-3.1.2-5], [MQTT5-3.1.2-6], [MQTT-3.1.3-2], [MQTT-3.1.4-3]
func (r *Registry) Open(ctx context.Context, o OpenOptions) (s *Session, present bool, err error) {
	o.Access = o.Access.Presuming() // shards and publishers use it
	if err := r.o.AwaitLease(ctx); err != nil {
		return nil, false, err
	}
	if err := r.admitNewcomer(ctx, o); err != nil {
		return nil, false, err
	}
	if o.Expiry > 0 {
		if err := r.o.Host.BeginWrite(); err != nil {
			return nil, false, err
		}
		defer r.o.Host.EndWrite()
	}
	held, err := r.o.Host.EnterClaim(ctx, o.ClientID, client.ClaimOptions{Yield: o.Yield, Serves: true, Origin: o.Origin})
	switch {
	case err != nil:
		return nil, false, err
	case held == nil:
		return r.open(ctx, o, nil)
	}
	if s, present, err = r.openInCluster(ctx, o, held); err != nil {
		held.Release()
	}
	return s, present, err
}

// sessionBytes returns the memory of a new session.
func (o *OpenOptions) sessionBytes() int64 {
	return int64(state.SessionBytes(o.ClientID) + o.Access.MemoryBytes())
}

// isEphemeral reports whether a new session with some options is ephemeral.
func (r *Registry) isEphemeral(o OpenOptions) bool {
	return o.Expiry == 0 && r.o.Host.Store().Ephemerals() != nil
}

// open opens a session that is not ephemeral, or the companion of one. In a cluster the log has given the caller its claim.
func (r *Registry) open(ctx context.Context, o OpenOptions, held *client.Claim) (s *Session, present bool, err error) {
	ctx = context.WithoutCancel(ctx) // the state of the session in the log must be known: a slow disk delays this, a hung one ends the process
	r.o.Host.Lock(o.ClientID)
	defer r.o.Host.Unlock(o.ClientID)
	old := r.session(o.ClientID)
	if old != nil && (old.IsPersistent() || old.connection() != nil) && old.excludes(o.Access) { // it has begun since admitNewcomer
		return nil, false, errOtherOwner
	}
	hadWill := old != nil && old.HasWill()
	if old != nil {
		if err := old.Hold(ctx, held); err != nil {
			return nil, false, err
		}
		old.endLoan()
		old.displace()
		defer func(displaced *Client) {
			if err != nil { // no connection has taken the place
				displaced.awaitEnd()
			}
		}(old)
		if o.Clean || !old.IsPersistent() || old.ended() || !old.continues(o.Access) {
			if err := old.end(ctx); err != nil {
				return nil, false, err
			}
			old = nil
		}
	}
	st := old
	if st == nil {
		if st, err = r.newSession(ctx, o, held); err != nil {
			return nil, false, err
		}
		if r.isEphemeral(o) {
			o.Sink = companionSink{o.Sink}
		}
	} else if err := st.update(ctx, o); err != nil {
		return nil, false, err
	}
	st.countMemory()
	if s, err = st.attach(o); err != nil {
		return nil, false, err
	}
	s.followsWill, s.resumable = hadWill, old != nil || o.Expiry > 0
	if st.review(o.Access) && old != nil && r.mayWithhold(o.Access) {
		s.screenIfNeeded(st.Filters)
		st.Recheck() // for messages that came between attach and review
	}
	if old != nil && st.SubscriptionCount() > 0 {
		err = st.AwaitVisible(ctx) // so that QoS 0 reaches the client here
	}
	if err == nil {
		err = s.makeWill(o.Will)
	}
	if err != nil {
		return nil, false, errors.Join(err, s.closeLocked(ctx))
	}
	st.watchGroups()
	return s, old != nil, nil
}

// update gives a session the owner and the expiry of the connection that continues it.
func (c *Client) update(ctx context.Context, o OpenOptions) error {
	owner := c.host.ownerOf(o.Access)
	if more := owner.MemoryBytes() - c.Identity().MemoryBytes(); more > 0 {
		if err := o.Account.Check(int64(more), "the rights of a session"); err != nil {
			return err
		}
	}
	return errors.Join(c.SetOwner(ctx, owner), c.SetExpiry(ctx, o.Expiry))
}

func (c *Client) attach(o OpenOptions) (*Session, error) {
	held := &Session{state: c, sink: o.Sink, access: o.Access}
	if c.Claim() != nil {
		held.cluster = &inCluster{limit: int32(o.Limit)}
	}
	var err error
	held.consumer, err = c.Attach(client.ConsumerOptions{Tag: o.ClientID, Sink: o.Sink, Attachment: held, Origin: o.Origin, Limit: o.Limit}, func() bool {
		return c.host.mayWithhold(held.access)
	})
	if err != nil {
		return nil, err
	}
	held.screenIfNeeded(c.Filters)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopEndLocked()
	c.attached.Store(true)
	c.absent.Store(nil)
	c.current = held
	return held, nil
}

// displace ends the hold of the current connection, if there is one.
func (c *Client) displace() {
	c.mu.Lock()
	old := c.current
	c.current = nil
	c.attached.Store(false)
	c.mu.Unlock()
	if old != nil {
		old.displace()
		old.consumer.Close()
		old.sink.Displaced()
	}
}

// IsConnected reports whether the client is connected, to any node.
func (c *Client) IsConnected() bool { return c.attached.Load() || c.Holder() != 0 }

// DeliverNow gives deliveries of QoS 0 to the attached connection. Without one they are dropped: only messages of
// QoS 1 and 2 must wait for it. [MQTT-3.1.2-5]
func (c *Client) DeliverNow(ds []queue.Delivery) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == nil {
		c.host.o.Stats.Dropped.Add(uint64(len(ds)))
		return
	}
	if c.current.consumer.IsScreened() {
		if ds = c.current.permitted(ds); len(ds) == 0 {
			return
		}
	}
	if !c.current.sink.Deliver(c.current.consumer, ds) {
		c.full.Store(true)
	}
	c.host.o.Stats.Delivered.Add(uint64(len(ds)))
}

// Disconnect implements state.Subscriber.
func (c *Client) Disconnect(why error) {
	if current := c.connection(); current != nil {
		current.sink.Disconnect(why)
	}
}

// State returns the shard's state of the session.
func (s *Session) State() client.Session { return s.state.Session }

// InCluster reports whether the session's node is a member of a cluster.
func (s *Session) InCluster() bool { return s.cluster != nil }

// Resumable reports whether the connection's exchanges of QoS 2 may belong to another connection: the log must then have them.
func (s *Session) Resumable() bool { return s.resumable }

// Resume begins deliveries, and continues them when the connection's outbox has room again.
func (s *Session) Resume() {
	s.state.full.Store(false)
	if s.consumer.Resume(); s.isSharing() {
		s.companion().Resume()
	}
}

// OnStop sets an idempotent function that is called when the connection's hold ends.
func (s *Session) OnStop(f func()) {
	s.consumer.OnStop(f)
	if s.displaced.Load() { // its consumer may have been closed before
		f()
	}
}

// SetFlow adds the session's consumer to a flow.
func (s *Session) SetFlow(f *queue.Flow) { s.consumer.SetFlow(f) }

// Settle ends deliveries by their tags.
func (s *Session) Settle(o queue.Outcome, ranges ...client.Range) {
	if s.isSharing() {
		var shared []client.Range
		if ranges, shared = splitTags(ranges); len(shared) > 0 {
			s.companion().Settle(o, shared...)
		}
	}
	s.consumer.Settle(o, ranges...)
}

// Retained returns a page of the retained messages that match a filter; none when the user may no longer have them.
func (s *Session) Retained(filter string, after retain.Cursor, limit int) (page []*message.Message, next retain.Cursor, more bool) {
	page, next, more = s.state.host.o.Host.Retained().Match(filter, after, limit)
	if len(page) == 0 && !more || s.state.host.MaySubscribe(s.state.asSubscribed(s.access, filter), filter) != nil { // most filters match nothing
		return nil, retain.Cursor{}, false
	}
	if s.state.filtered.Load() {
		page = slices.DeleteFunc(page, func(m *message.Message) bool { return !s.state.mayHave(s.access, m.Topic()) })
	}
	return page, next, more
}

// Close ends the connection's hold. A clean session ends with it; a persistent one keeps its subscriptions and its
// queue, and unsettled deliveries return to their places in it. It is idempotent. [MQTT-4.1.0-1], [MQTT-4.1.0-2]
func (s *Session) Close(ctx context.Context) error {
	r, id := s.state.host, s.state.ClientID()
	r.o.Host.Lock(id) // whether the session ends with this connection is decided before the next one gets it
	defer r.o.Host.Unlock(id)
	err := s.closeLocked(ctx)
	if companion := s.companion(); companion != nil {
		err = errors.Join(err, companion.closeLocked(ctx))
	}
	return err
}

// closeLocked is Close for a caller that has locked the client id.
func (s *Session) closeLocked(ctx context.Context) error {
	st := s.state
	st.mu.Lock()
	mine := st.current == s
	if mine {
		st.current = nil
		st.attached.Store(false)
	}
	st.mu.Unlock()
	if !mine {
		return nil
	}
	s.endExchanges()
	s.consumer.Close()
	st.full.Store(false)
	if st.IsPersistent() {
		st.awaitEnd()
		st.sweepSoon()
		st.watchGroups()
		return nil
	}
	err := st.end(ctx)
	if err != nil {
		st.awaitEnd() // a fence may have freed the claim while the connection was attached
	}
	return err
}

// ended reports whether the session is being removed, or was.
func (c *Client) ended() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closed
}

// end removes the session for good. The caller has locked the client id, so that no connection attaches meanwhile.
// After an error the session is unusable, and is ended again later.
func (c *Client) end(ctx context.Context) error {
	if c.Replicated() {
		return c.endReplicated(ctx)
	}
	c.endLoan()
	switch again := c.close(); {
	case !again:
		if err := c.handOver(); err != nil && c.Durable() {
			return err // the broker stops, and its next start finds the session with its messages
		}
	case c.host.session(c.ClientID()) != c:
		return nil
	case c.Durable() && syncs.Closed(c.host.o.Done): // the stop may have interrupted handOver
		return errcode.ErrClosed
	}
	if err := c.WriteEnd(ctx); err != nil {
		if !errors.Is(err, errcode.ErrClosed) {
			c.host.o.Logger.Warn("cannot delete session, retrying", "vhost", c.host.o.Host.Name(), "client", c.ClientID(), "error", err)
		}
		c.endLater()
		return err
	}
	c.host.remove(c)
	c.Queue().End()
	return nil
}

// close marks the session as ended, and reports whether it was so before.
func (c *Client) close() (again bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	again, c.closed = c.closed, true
	c.stopEndLocked()
	return again
}

// handOver publishes the session's will, and gives its messages of shared subscriptions to other members. It fails only when the
// broker stops.
func (c *Client) handOver() error {
	if err := c.PublishWill(); err != nil {
		c.host.o.Logger.Warn("cannot publish the will of a session", "vhost", c.host.o.Host.Name(), "client", c.ClientID(), "error", err)
	}
	c.Dedup().CompleteAll() //nolint:errcheck // a session without a record has no entries at the next start
	shares, forgets := c.leave(), c.Durable() && c.host.hasGroups()
	if len(shares) == 0 && !forgets {
		return nil
	}
	for c.Seal() { // publishers and other ending members may have chosen this member before it left
		if !syncs.Sleep(retryForwarding, c.host.o.Done) {
			return errcode.ErrClosed
		}
	}
	borrows, repaid := c.owes() != noDebt, true
	for from, more := uint64(0), true; more; {
		var left []queue.Delivery
		left, from, more = c.ListShared(from)
		if borrows {
			left = c.repay(shares, left)
			repaid = repaid && len(left) == 0
		}
		if err := c.forward(shares, left); err != nil {
			return err
		}
		if forgets {
			if err := c.forwardForgotten(shares, left); err != nil {
				return err
			}
		}
	}
	if borrows && repaid {
		c.raiseDebt(debtRepaid)
	}
	return nil
}

// noteSessionLocked counts a client id that gains or loses its session, unless an ephemeral one counts for it.
func (r *Registry) noteSessionLocked(clientID string, n int) {
	if r.ephemerals[clientID] == nil && !isTap(clientID) {
		r.clients += n
	}
}

// session returns the session of a client id that is not ephemeral; nil if there is none.
func (r *Registry) session(clientID string) *Client {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.sessions[clientID]
}

// Of returns the session that a queue belongs to; nil for other queues.
func Of(q *client.Queue) *Client {
	s, _ := q.Subscriber().(*Client)
	return s
}

// clientOf returns the session for a state of the shards, and adds it if the registry lacks it. A session in an older shard does not
// replace its successor: this node's replica of that shard may be behind.
func (r *Registry) clientOf(saved *state.Session) *Client {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, _ := saved.Subscriber.(*Client)
	if s == nil {
		s = &Client{Session: client.Session{Session: saved}, host: r}
		s.SetSubscriber(s)
	}
	if listed := r.sessions[s.ClientID()]; !s.Ended() && (listed == nil || !s.IsMisplaced()) {
		if listed == nil {
			r.noteSessionLocked(s.ClientID(), 1)
		}
		r.sessions[s.ClientID()] = s
	}
	return s
}

func (r *Registry) newSession(ctx context.Context, o OpenOptions, held *client.Claim) (*Client, error) {
	if err := o.Account.Check(o.sessionBytes(), "a session"); err != nil {
		return nil, err
	}
	options := client.SessionOptions{ClientID: o.ClientID, Owner: r.ownerOf(o.Access), Expiry: o.Expiry, Durable: o.Expiry > 0}
	made, err := r.o.Host.BeginSession(ctx, held, options)
	if err != nil {
		return nil, err
	}
	s := r.clientOf(made.Session)
	if r.o.Host.Deleted() { // before end listed the sessions, or after
		if err := s.end(ctx); err != nil {
			return nil, err
		}
		return nil, r.o.Host.ErrDeleted()
	}
	return s, nil
}

// remove removes an ended session from the virtual host.
func (r *Registry) remove(s *Client) {
	r.mu.Lock()
	if s.ref() != nil {
		r.removeEphemeralLocked(s)
	} else if r.sessions[s.ClientID()] == s {
		delete(r.sessions, s.ClientID())
		r.noteSessionLocked(s.ClientID(), -1)
	}
	r.mu.Unlock()
	s.countMemory()
	r.handedOver.Delete(s)
	r.unrouteAll(s.Queue())
	r.o.Unbound()
}

// Replay puts retained messages into the session's queue, to be delivered with QoS qos at most and the RETAIN flag.
// Those of QoS 0 do not go through the queue.
func (s *Session) Replay(messages []*message.Message, qos uint8) {
	s.state.Replay(messages, qos)
}

// AwaitReplay returns when the messages of Replay are in the queue, and delivered as far as the connection has room.
func (s *Session) AwaitReplay() { s.state.Queue().Count() }

// Backlog returns how many messages wait in the session's queue.
func (s *Session) Backlog() int { return s.state.Queue().Stats().Ready }
