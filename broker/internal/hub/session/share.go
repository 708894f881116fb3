package session

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A Group is a shared subscription: each message goes to one of its members. The router knows it by a queue that
// holds nothing; a publisher asks the group for a member and puts the message into that member's own queue, where it
// stays while the member is disconnected, as MQTT requires for exchanges of QoS 2. [MQTT5-4.8.2-4] Messages left in
// a member's queue when its session ends go to other members.
type Group struct {
	host  *Registry
	queue *client.Queue
	share string // $share/NAME/FILTER

	members members
	sticky  atomic.Pointer[Client]

	// Each message writes turn, so it has a cache line to itself: the fields above are read for each message.
	_    [60]byte
	turn atomic.Uint32 // next member for round-robin
	_    [60]byte
}

// share makes a session a member of a shared subscription, or changes its options.
func (r *Registry) share(exchange, share string, s *Client, o router.Options) error {
	r.sharing.Lock()
	defer r.sharing.Unlock()
	g := r.groups[share]
	if g == nil {
		_, filter, _ := topic.Parse(share)
		g = &Group{host: r, share: share}
		g.queue = r.o.Host.NewPlaceholder(share, g)
		if err := r.route(exchange, filter, g.queue, router.Options{QoS: router.MaxQoS}); err != nil {
			return err
		}
		r.groups[share] = g
	}
	g.members.put(member{s, o})
	return nil
}

// unshare ends a session's membership; the group ends with its last member.
func (r *Registry) unshare(share string, s *Client) {
	r.sharing.Lock()
	defer r.sharing.Unlock()
	g := r.groups[share]
	if g == nil {
		return
	}
	left := g.members.remove(s)
	g.sticky.CompareAndSwap(s, nil)
	if left == 0 {
		delete(r.groups, share)
		r.unrouteAll(g.queue)
		r.o.Unbound()
	}
}

// Pick returns the queue and the options of the member that gets a message; false if no member can.
func (g *Group) Pick(m *message.Message) (q *client.Queue, o router.Options, ok bool) {
	to := g.pickMember(m)
	if to == nil {
		return nil, o, false
	}
	return to.session.Queue(), to.options, true
}

// pickMember returns the member that gets a message, nil if none can: it prefers members that are connected and have room,
// then connected ones, then, unless the message has QoS 0, disconnected ones.
func (g *Group) pickMember(m *message.Message) *member {
	ms := takers(g.members.list(), m)
	if len(ms) == 0 {
		return nil
	}
	best, at := none, -1
	g.each(ms, m, func(i int) standing {
		s := ms[i].session.standing(min(m.QoS, ms[i].options.QoS))
		if s > best {
			best, at = s, i
		}
		return s
	})
	if at < 0 {
		return nil
	}
	if w := g.strategy(); w == config.ShareSticky {
		g.sticky.Store(ms[at].session)
	}
	return &ms[at]
}

func (g *Group) strategy() string { return g.host.o.Config().MQTT.SharedSubscriptions }

// each calls try for members in the order of preference, until one has room.
func (g *Group) each(ms []member, m *message.Message, try func(i int) standing) {
	var first int
	switch g.strategy() {
	case config.ShareSticky:
		first = max(slices.IndexFunc(ms, func(m member) bool { return m.session == g.sticky.Load() }), 0)
	case config.ShareHashTopic:
		eachByHash(ms, m.Key, try)
		return
	case config.ShareHashClient:
		eachByHash(ms, m.Publisher, try)
		return
	default:
		first = int(g.turn.Add(1) % uint32(len(ms)))
	}
	for i := range ms {
		if try((first+i)%len(ms)) == hasRoom {
			return
		}
	}
}

// eachByHash begins with the member to which the key belongs, which changes for few keys when members come and go;
// if that one cannot take the message, the next one replaces it.
func eachByHash(ms []member, key string, try func(i int) standing) {
	owner, highest := 0, uint64(0)
	for i := range ms {
		if h := slot.Hash(key, ms[i].session.ClientID()); h >= highest {
			owner, highest = i, h
		}
	}
	if try(owner) >= connected { // whether it has room or not: its keys keep their order
		return
	}
	for i := 1; i < len(ms); i++ {
		if try((owner+i)%len(ms)) == hasRoom {
			return
		}
	}
}

// standing is how well a session can take a message, best last.
type standing int8

const (
	none standing = iota // it cannot
	away
	connected
	hasRoom
)

func (c *Client) standing(qos uint8) standing {
	switch {
	case !c.IsConnected() && (qos == 0 || c.Expiry() == 0):
		return none
	case !c.IsConnected():
		return away
	case c.full.Load() || c.HasBacklog():
		return connected
	}
	return hasRoom
}

// listShared returns the messages from an ID on that came by shared subscriptions, oldest first, and the ID after the last. A message of
// QoS 2 that was delivered, or may have been, is left out: it is not given to another client. [MQTT5-4.8.2-5]
func (c *Client) listShared(from uint64) (left []queue.Delivery, next uint64) {
	left, next = c.ListShared(from)
	slices.SortFunc(left, func(a, b queue.Delivery) int { return cmp.Compare(a.ID, b.ID) })
	return left, next
}

// forwardForgotten forwards the messages that none of the shares matches. They came by a subscription that ended before a restart, which
// the log of a standalone node does not record. Every group that matches gets one of QoS 1, since a duplicate is better than a loss. One of
// QoS 2 is forwarded only if there is no choice.
func (c *Client) forwardForgotten(shares []string, left []queue.Delivery) error {
	if len(left) == 0 {
		return nil
	}
	byShare := make(map[string][]queue.Delivery)
	all := c.host.shareNames()
	for _, d := range left {
		if d.Message == nil || len(matching(shares, d.Message)) > 0 {
			continue
		}
		if found := matching(all, d.Message); d.QoS < 2 || len(found) == 1 {
			for _, share := range found {
				byShare[share] = append(byShare[share], d)
			}
		}
	}
	for share, ds := range byShare {
		if err := c.forward([]string{share}, ds); err != nil {
			return err
		}
	}
	return nil
}

// matching returns the shared subscriptions among shares that match a message.
func matching(shares []string, m *message.Message) (found []string) {
	for _, share := range shares {
		if _, filter, _ := topic.Parse(share); m.Matches(filter) {
			found = append(found, share)
		}
	}
	return found
}

func (r *Registry) hasGroups() bool {
	r.sharing.Lock()
	defer r.sharing.Unlock()
	return len(r.groups) > 0
}

// shareNames returns the shared subscriptions that have members.
func (r *Registry) shareNames() []string {
	r.sharing.Lock()
	defer r.sharing.Unlock()
	return slices.Collect(maps.Keys(r.groups))
}

// forward gives messages to members of the shared subscriptions that match them, and returns when they have them. A message
// that a member refuses, since it has just left or the disk is full, is tried again, with the next member or later.
// Messages without a member are dropped.
func (c *Client) forward(shares []string, left []queue.Delivery) error {
	_, err := c.tryForward(shares, left)
	return err
}

// tryForward is forward, and returns the IDs of the messages without a member.
func (c *Client) tryForward(shares []string, left []queue.Delivery) (unplaced map[uint64]bool, err error) {
	r, unplaced := c.host, make(map[uint64]bool)
	for {
		refused, without := r.o.Forward(left, func(m *message.Message) *client.Queue { return r.groupFor(shares, m) })
		for i := range without {
			unplaced[without[i].ID] = true
		}
		if left = refused; len(left) == 0 || r.o.Host.Deleted() {
			return unplaced, nil
		}
		if err := c.Claim().Err(); err != nil {
			return nil, err
		}
		if !syncs.Sleep(retryForwarding, r.o.Done) {
			return nil, errcode.ErrClosed // they are still in the log at the next start
		}
	}
}

// retryForwarding is the time before messages that no member took are forwarded again.
const retryForwarding = 100 * time.Millisecond

// groupFor returns the queue of the first of the given shared subscriptions that has members and matches a message;
// nil if there is none.
func (r *Registry) groupFor(shares []string, m *message.Message) *client.Queue {
	r.sharing.Lock()
	defer r.sharing.Unlock()
	for _, share := range shares {
		if _, filter, _ := topic.Parse(share); r.groups[share] != nil && m.Matches(filter) {
			return r.groups[share].queue
		}
	}
	return nil
}

// Shares reports whether a session of a user is a member of a shared subscription, which is given as $share/NAME/FILTER.
func (r *Registry) Shares(user, share string) bool {
	r.sharing.Lock()
	g := r.groups[share]
	r.sharing.Unlock()
	return g != nil && slices.ContainsFunc(g.members.list(), func(m member) bool { return m.session.Identity().User() == user })
}
