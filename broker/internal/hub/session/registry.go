package session

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/trace"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Never is the expiry of a session that does not expire. [MQTT 5 §3.1.2.11.2]
const Never = record.NeverExpires

// A Registry has the MQTT sessions of one virtual host, with their subscriptions. Its methods are safe for concurrent use.
type Registry struct {
	o Options

	mu         sync.RWMutex
	sessions   map[string]*Client        // guarded by mu; by client id
	ephemerals map[string]*Client        // guarded by mu; likewise the newest ephemeral session or proxy, which sessions leaves out
	older      map[*Client]*Client       // guarded by mu; for one of those, the previous one of its client id, if that has not ended
	evictions  map[*Client]chan struct{} // guarded by mu; see watchProxy
	clients    int                       // guarded by mu; how many client ids have either, without taps

	suspended atomic.Int64 // how many subscriptions are suspended, see subscription.go

	routing sync.Mutex // see routes.go

	sharing sync.Mutex
	groups  map[string]*Group // guarded by sharing; shared subscriptions, by $share/NAME/FILTER
	// exclusive has the sessions with exclusive subscriptions, by their filters; guarded by sharing. A filter has several while this node's
	// replica of one shard is behind that of another.
	exclusive map[string][]*Client

	// handedOver has the progress of each absent *Client whose messages are handed over; see absent.go.
	handedOver sync.Map

	// Members of shared subscriptions have a sweeper of their own: their end waits while other members cannot take their messages.
	sweeper, memberSweeper sweeper
	stopped                atomic.Bool // no expiry begins
}

// Options of New.
type Options struct {
	Host      *client.Host
	Created   uint64 // the revision of the catalogue that created the virtual host
	Router    *router.Table[*client.Queue]
	Authority *auth.Authority
	Config    func() *config.Config
	Stats     *counters.Totals
	Traces    *trace.Set
	Logger    *slog.Logger
	Running   *crash.Group    // the broker's goroutines, for which its stop waits
	Done      <-chan struct{} // closed when the broker stops
	// AwaitLease returns when the node may serve clients; at once on a standalone node.
	AwaitLease func(context.Context) error
	// Unbound is called when subscriptions have ended.
	Unbound func()
	// OnLost reports a client that was lost with its node, if ReportsLost says so. In a cluster one node calls it, while it holds the claim of
	// the client id. The user is empty if it no longer exists. Neither function may block.
	OnLost      func(clientID, user string)
	ReportsLost func() bool
	// Forward publishes deliveries to members of the shared subscriptions that group returns, nil for none, and
	// returns those that a member has refused. Unless only is nil, it restricts the members, and the result also has those without a member.
	Forward func(left []queue.Delivery, only Eligible, group func(*message.Message) *client.Queue) (refused []queue.Delivery)
	// HandOver returns the IDs of the messages that have found a member. SettleHandedOver removes messages of which it has made copies.
	HandOver         func(HandOver) ([]uint64, error)
	SettleHandedOver func(from *client.Queue, ids []uint64) error
}

// New returns an empty registry for a virtual host.
func New(o Options) *Registry {
	r := &Registry{o: o, sessions: make(map[string]*Client), groups: make(map[string]*Group), exclusive: make(map[string][]*Client)}
	r.ephemerals, r.older, r.evictions = make(map[string]*Client), make(map[*Client]*Client), make(map[*Client]chan struct{})
	r.sweeper.registry, r.memberSweeper.registry = r, r
	return r
}

// list returns the sessions in any order.
func (r *Registry) list() []*Client {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.appendEphemeralsLocked(slices.AppendSeq(make([]*Client, 0, len(r.sessions)), maps.Values(r.sessions)))
}

// Queues returns the queues of the sessions, in any order.
func (r *Registry) Queues() []*client.Queue {
	all := r.Clients()
	queues := make([]*client.Queue, len(all))
	for i, s := range all {
		queues[i] = s.Queue()
	}
	return queues
}

// Count returns how many sessions there are.
func (r *Registry) Count() int {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.clients
}

// SubscriptionCount returns how many subscriptions the sessions have, and how many of them are shared, or suspended
// since their users lack the permission.
func (r *Registry) SubscriptionCount() (all, shared, suspended int) {
	for _, s := range r.Clients() {
		all += s.SubscriptionCount()
	}
	r.sharing.Lock()
	defer r.sharing.Unlock()
	for _, g := range r.groups {
		shared += len(g.members.list())
	}
	return all, shared, int(r.suspended.Load())
}

// Adopt takes over the sessions in the log, and adds their subscriptions to the router.
func (r *Registry) Adopt(states map[string]*state.Session) {
	for _, saved := range states {
		c := r.clientOf(saved)
		c.enforcement.rules = c.ownerAccess().Rules()
		c.install(c.Filters())
		c.FollowHolder()
	}
}

// Serve reports the clients whose connections have ended in a crash, and starts the expiry of sessions without a connection.
func (r *Registry) Serve() {
	r.reportCrashed()
	for _, s := range r.list() {
		s.countMemory() // the shards have given it its exchanges of QoS 2 since Adopt
		s.followHolder(false)
	}
}

// reportCrashed reports the client of each session with a kept will, once.
func (r *Registry) reportCrashed() {
	if !r.o.ReportsLost() {
		return
	}
	reported := make(map[string]bool)
	for _, c := range r.list() {
		if id := state.ClientOf(c.ClientID()); id != c.ClientID() && !reported[id] {
			reported[id] = true
			r.o.OnLost(id, c.ownerName())
		}
	}
}

// Stop stops the expiry of sessions, as the broker stops: the time begins anew with the next start.
func (r *Registry) Stop() {
	r.stopped.Store(true)
	r.sweeper.stop()
	r.memberSweeper.stop()
	for _, s := range r.list() {
		s.mu.Lock()
		s.stopEndLocked()
		s.mu.Unlock()
	}
}

// stopping reports whether no timer or sweep may begin. The registry of a deleted virtual host gets no call of Stop.
func (r *Registry) stopping() bool { return r.stopped.Load() || r.o.Host.Store().Stopping() }

// Review reviews the subscriptions of all sessions after permissions have changed.
func (r *Registry) Review() {
	for _, s := range r.list() {
		s.follow()
	}
}

// EndAll ends the sessions of a deleted virtual host.
func (r *Registry) EndAll() {
	for _, s := range r.list() {
		if s.Replicated() || s.ref() != nil {
			continue // the record that drops the virtual host ends it, or the end of its connection
		}
		r.o.Host.Lock(s.ClientID())
		s.displace()
		s.end(context.Background()) //nolint:errcheck // it logs its error
		r.o.Host.Unlock(s.ClientID())
	}
}

// Displaces reports whether a new connection ends an existing one of the same client and user.
func (r *Registry) Displaces(a *auth.Access) bool {
	s := r.Lookup(a.ClientID())
	if s == nil {
		return false
	}
	if s.Holder() != 0 {
		return s.Identity().Peer() == a.Identity()
	}
	current := s.connection()
	return current != nil && current.access != nil && current.access.User() == a.User()
}
