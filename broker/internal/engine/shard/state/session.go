package state

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/smallmap"
)

// A Session is the state of an MQTT session. A durable session belongs to a shard, which changes it together with the log. A session
// that ends with its connection belongs to no shard, except in a cluster. It is safe for concurrent use.
type Session struct {
	Client

	// The next fields are not from the log.
	Subscriber Subscriber    // nil during recovery, and for sessions that only hold a will
	Deciding   sync.Mutex    // held while a decision about the will is written
	Server     atomic.Uint64 // the member that holds the claim of the client id for a connection; zero for none
	Backlog    atomic.Bool   // the leader has reported messages that wait

	will     atomic.Uint32 // noWill, pendingWill or scheduledWill
	clientID string
	queue    *Queue

	// Guarded by mu.
	subscriptions smallmap.Map[string, router.Options]
	filterBytes   int      // see MemoryBytes
	formerShares  []string // see FormerShares
}

// The states of a session's will in the log.
const (
	noWill = iota
	pendingWill
	scheduledWill
)

// A Subscriber is the hub's side of a session.
type Subscriber interface {
	// DeliverNow gives deliveries of QoS 0 to the connection, if there is one. It must not wait.
	DeliverNow(ds []queue.Delivery)
	// Disconnect ends the connection, if there is one, and tells its client why. It must not wait.
	Disconnect(why error)
}

// NewTransientSession returns a session that belongs to no shard. NewQueue makes its queue.
func NewTransientSession(clientID string, owner auth.Identity, expiry uint32, newQueue func(*Session) *Queue) *Session {
	s := &Session{Client: Client{owner: owner, expiry: expiry}, clientID: clientID}
	s.queue = newQueue(s)
	return s
}

// KeptWillID begins the client ids of sessions that only hold a will. No client has such an id, since MQTT has no U+0000 in strings.
const KeptWillID = "\x00will\x00"

// ClientOf returns the id of the client that a session with an id belongs to.
func ClientOf(sessionID string) string {
	if rest, ok := strings.CutPrefix(sessionID, KeptWillID); ok {
		_, id, _ := strings.Cut(rest, "\x00")
		return id
	}
	return sessionID
}

// ClientID returns the session's client id.
func (s *Session) ClientID() string { return s.clientID }

// Queue returns the session's queue.
func (s *Session) Queue() *Queue { return s.queue }

// Durable reports whether the session is in a log.
func (s *Session) Durable() bool { return s.queue.ID != 0 }

// HasWill reports whether the log has a will of the session.
func (s *Session) HasWill() bool { return s.will.Load() != noWill }

// HasPendingWill reports whether the log has a will of the session whose connection is not known to have ended.
func (s *Session) HasPendingWill() bool { return s.will.Load() == pendingWill }

// setWill records that the session has a will, or with nil that it has none.
func (s *Session) setWill(w *Will) {
	switch {
	case w == nil:
		s.will.Store(noWill)
	case w.IsPending():
		s.will.Store(pendingWill)
	default:
		s.will.Store(scheduledWill)
	}
}

// A Subscription is a topic filter with the highest QoS that the client wants.
type Subscription = router.Subscription

// List returns the subscriptions in the order of their filters.
func (s *Session) List() []Subscription {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]Subscription, 0, s.subscriptions.Len())
	for f, o := range s.subscriptions.All() {
		out = append(out, Subscription{Filter: f, Options: o})
	}
	slices.SortFunc(out, func(a, b Subscription) int { return strings.Compare(a.Filter, b.Filter) })
	return out
}

// HasFilter reports whether a function holds for the filter of any subscription. The function must not use the session.
func (s *Session) HasFilter(holds func(string) bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for f := range s.subscriptions.All() {
		if holds(f) {
			return true
		}
	}
	return false
}

// Subscription returns the options of a filter, if the session has it.
func (s *Session) Subscription(filter string) (o router.Options, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.subscriptions.Lookup(filter)
}

// Filters returns the filters of the subscriptions, in their order.
func (s *Session) Filters() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	filters := slices.Grow([]string(nil), s.subscriptions.Len())
	for f := range s.subscriptions.All() {
		filters = append(filters, f)
	}
	slices.Sort(filters)
	return filters
}

// SubscriptionCount returns how many subscriptions the session has.
func (s *Session) SubscriptionCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.subscriptions.Len()
}

// Remember changes the subscriptions in memory. It may keep added.
func (s *Session) Remember(added map[string]router.Options, removed []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for f := range added {
		if _, had := s.subscriptions.Lookup(f); !had {
			s.filterBytes += SubscriptionBytes(f)
		}
	}
	if s.subscriptions.Len() == 0 {
		s.subscriptions = smallmap.Of(added)
	} else {
		for f, o := range added {
			s.subscriptions.Set(f, o)
		}
	}
	for _, f := range removed {
		if _, had := s.subscriptions.Lookup(f); had {
			s.filterBytes -= SubscriptionBytes(f)
			s.subscriptions.Delete(f)
		}
	}
	if s.subscriptions.Len() == 0 {
		s.subscriptions.Clear()
	}
}

// setState sets the expiry and all subscriptions, and returns the filters that differ from before.
func (s *Session) setState(state record.SessionState) (changed []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.filterBytes = 0
	for filter, o := range state.Subscriptions {
		s.filterBytes += SubscriptionBytes(filter)
		if old, had := s.subscriptions.Lookup(filter); !had || old != o {
			changed = append(changed, filter)
		}
	}
	for filter := range s.subscriptions.All() {
		if _, stays := state.Subscriptions[filter]; !stays {
			changed = append(changed, filter)
		}
	}
	s.subscriptions, s.formerShares, s.expiry = smallmap.Of(state.Subscriptions), state.FormerShares, state.Expiry
	return changed
}

func (s *Session) capture(c *checkpoint.State, expiry uint32) {
	state := record.SessionState{ClientID: s.clientID, QueueID: s.queue.ID, Expiry: expiry, Subscriptions: s.subscriptions.AsMap(), FormerShares: s.formerShares}
	c.Sessions = append(c.Sessions, checkpoint.Session{VirtualHost: s.queue.Host.name, State: state.Append(nil)})
	s.captureOwner(c, s.queue.ID)
}

// maxFormerShares is how many filters of ended shared subscriptions a session keeps.
const maxFormerShares = 1024

// FormerShares returns the shared subscriptions that have ended, the oldest first. The session's queue may still have their messages,
// which go to the other members when the session ends. They are stored, since the node that ends the session may have restarted.
func (s *Session) FormerShares() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.formerShares)
}

// noteFormerShares follows a change of subscriptions that is about to be applied. The newest filters displace the oldest.
func (s *Session) noteFormerShares(added map[string]router.Options, removed []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.formerShares = slices.DeleteFunc(s.formerShares, func(filter string) bool { _, again := added[filter]; return again })
	for _, filter := range removed {
		if _, had := s.subscriptions.Lookup(filter); had && router.IsShared(filter) {
			s.formerShares = append(s.formerShares, filter)
		}
	}
	s.formerShares = s.formerShares[max(0, len(s.formerShares)-maxFormerShares):]
}

// Estimates of memory, in bytes.
const (
	sessionBytes      = 2200 // with its queue
	subscriptionBytes = 240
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
