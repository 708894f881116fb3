package sim

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
)

// routing is the workload that drives packages sequence and visibility as the broker does. Clients on all nodes publish to one topic,
// subscribe to it and unsubscribe (client.go). Each node routes from its own copy under a lease (router.go), and sends its requests to
// the leaders of the shards (shard.go); group 0 is a shard, too. This file has what the clients may expect.
type routing struct {
	w             *world
	subscriptions [subscriptions]subscription
	requests      []*request          // by their serial numbers
	digests       []map[uint64]uint32 // of the groups' states, by index
	leases        visibility.Leases   // the newest
	gone          map[uint64]bool     // the numbers of the leases that barriers skip
	events        uint64              // orders the actions of clients

	holders []holder                     // the newest, by group
	served  map[visibility.Process]int64 // when each was last seen with a valid lease
	hurried map[visibility.Process]bool  // those whose tenure may end with their lease
}

// subscriptions is how many sessions there are. They are spread over the groups, and each subscribes and unsubscribes in turn.
const subscriptions = 8

// A set has one bit for each subscription.
type set uint8

// inGroup returns the subscriptions whose sessions a group has.
func (r *routing) inGroup(group int) (s set) {
	for i := group; i < subscriptions; i += r.w.settings.groups {
		s |= 1 << i
	}
	return s
}

// subscription is what the client of a session knows.
type subscription struct {
	on      bool
	changed uint64   // the event at which it asked for that
	rests   int64    // until when it asks for nothing
	through *process // from which it expects the answer; nil when it has it
}

// message is one publication.
type message struct {
	published uint64 // the event
	on, off   set    // the subscriptions with SUBACK and with UNSUBACK at that time
	routes    set
	stored    set
	decided   set  // the sessions of the shards that have stored or refused it
	parts     int  // requests without an outcome
	refused   bool // by one of them
	stale     bool // one of them had routes of an earlier lease
}

// request goes to one shard: messages, a step of a claim, or else the change of a subscription.
type request struct {
	serial   uint64
	messages []*message
	routed   uint64 // the lease of their routes
	claim    *claim
	step     claimStep
	session  int
	on       bool

	applied bool
	index   uint64
	refused uint64 // one bit for each message, as the log has it
}

func newRouting(w *world) *routing {
	r := &routing{w: w, gone: make(map[uint64]bool), holders: make([]holder, w.settings.groups)}
	r.served, r.hurried = make(map[visibility.Process]int64), make(map[visibility.Process]bool)
	for range w.settings.groups {
		r.digests = append(r.digests, make(map[uint64]uint32))
	}
	return r
}

func (r *routing) event() uint64 {
	r.events++
	return r.events
}

func (r *routing) newMessage() *message {
	m := &message{published: r.event()}
	for i, s := range r.subscriptions {
		switch {
		case s.through != nil:
		case s.on:
			m.on |= 1 << i
		default:
			m.off |= 1 << i
		}
	}
	return m
}

// unchanged returns the subscriptions that no client has touched since a message was published.
func (r *routing) unchanged(m *message) (s set) {
	for i := range r.subscriptions {
		if r.subscriptions[i].changed < m.published {
			s |= 1 << i
		}
	}
	return s
}

// free reports whether the client of a session may ask for a change: it has its answer, or its node has ended and is fenced.
func (r *routing) free(s *subscription) bool {
	p := s.through
	if p == nil {
		return true
	}
	_, listed := r.leases.Of(visibility.Process{Member: p.member, ID: p.id})
	return p.node.process != p && !listed
}

// tookEffect checks a request that the first replica has applied.
func (r *routing) tookEffect(q *request, group int, e requestEntry, index uint64) {
	if q.applied {
		r.w.violated("request %d of member %d takes effect twice in group %d", e.watermark.Last, e.watermark.Member, group)
	}
	if r.gone[e.lease] {
		r.w.violated("a late request of member %d changes group %d, after barriers have skipped lease %d", e.watermark.Member, group, e.lease)
	}
	q.applied, q.index, q.refused = true, index, e.refused
	for i, m := range q.messages {
		if e.refused&(1<<i) == 0 {
			m.stored |= m.routes & r.inGroup(group)
		}
		if wrong := m.stored & m.off & r.unchanged(m); wrong != 0 {
			r.w.violated("a message that was published after UNSUBACK reaches the sessions %08b", wrong)
		}
	}
}

// answered checks the outcome that the sender of a request got.
func (r *routing) answered(q *request, refusals []sequence.Refusal) {
	var refused uint64
	for _, refusal := range refusals {
		refused |= 1 << refusal.Token
	}
	if !q.applied || refused != q.refused {
		r.w.violated("a request is answered with the refusals %b; applied: %t, with the refusals %b", refused, q.applied, q.refused)
	}
}

// finished checks a message whose publisher gets the answer.
func (r *routing) finished(m *message) {
	if m.refused {
		r.w.report["refused messages"]++
		return
	}
	r.w.report["confirmed messages"]++
	if missing := m.on & r.unchanged(m) &^ m.stored; missing != 0 {
		r.w.violated("a message that was published after SUBACK is confirmed, and misses the sessions %08b", missing)
	}
}

// leaseChanged checks a record of a lease that the first replica has applied: a lease ends at its holder first.
func (r *routing) leaseChanged(index uint64, l visibility.Lease) {
	r.leases.Apply(index, l)
	if l.State == visibility.Ended {
		r.checkAbsence(l)
	}
	if l.State == visibility.Fenced || l.State == visibility.Away {
		r.w.note("fenced leases", nil)
		r.gone[l.Number] = true
	}
	for _, n := range r.w.nodes {
		if n.process != nil {
			r.checkLease(n.process.app.(*router))
		}
	}
}

func (r *routing) checkLease(a *router) {
	number := a.lease()
	if l, _ := r.leases.Of(a.self); number > a.suspended && (l.Number != number || l.State != visibility.Held) {
		r.w.violated("%s uses lease %d, which has ended", a.process.address, number)
	}
}

func (r *routing) unrest() string {
	members := r.w.members()
	for _, p := range members {
		if why := p.app.(*router).unrest(); why != "" {
			return fmt.Sprintf("%s %s; the leases are %+v", p.address, why, r.leases)
		}
	}
	if len(r.leases) != len(members) {
		return fmt.Sprintf("%d members have the leases %+v", len(members), r.leases)
	}
	return ""
}

// verify checks that every member routes as the clients were told.
func (r *routing) verify() {
	m := r.newMessage()
	for _, p := range r.w.members() {
		if routes := p.app.(*router).routes; routes&m.on != m.on || routes&m.off != 0 {
			r.w.violated("%s routes to %08b; %08b have subscribed, and %08b have not", p.address, routes, m.on, m.off)
		}
	}
}
