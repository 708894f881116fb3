package session

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A Group is a shared subscription: each message goes to one of its members. The router knows it by a queue that
// holds nothing; a publisher asks the group for a member and puts the message into that member's own queue. An exchange of
// QoS 2 that has begun stays there while the member is disconnected. [MQTT5-4.8.2-4] Other messages go to other members when the
// session ends, or as absent.go describes.
type Group struct {
	host  *Registry
	queue *client.Queue
	share string // $share/NAME/FILTER

	members members
	turn    atomic.Uint32 // next member for round-robin; see Picker
	sticky  atomic.Pointer[Client]
	absence absenceWatch
}

// Current returns the queue of the group that has g's name now, which is another if g has ended; nil if there is none.
func (g *Group) Current() *client.Queue {
	g.host.sharing.Lock()
	defer g.host.sharing.Unlock()
	if current := g.host.groups[g.share]; current != nil {
		return current.queue
	}
	return nil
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
	g.examineAfter(absenceGrace)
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

// forwardForgotten forwards the messages that none of the shares matches. They came by a former subscription that the session's record
// does not list. Every group that matches gets one of QoS 1, since a duplicate is better than a loss. One of QoS 2
// is forwarded only if there is no choice.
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
	r := c.host
	for {
		left = r.o.Forward(left, nil, func(m *message.Message) *client.Queue { return r.groupFor(shares, m) })
		if len(left) == 0 || r.o.Host.Deleted() {
			return nil
		}
		if err := c.Claim().Err(); err != nil {
			return err
		}
		if !syncs.Sleep(retryForwarding, r.o.Done) {
			return errcode.ErrClosed // they are still in the log at the next start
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
