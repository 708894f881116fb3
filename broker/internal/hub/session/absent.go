package session

import (
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// The messages of a shared subscription do not wait for an absent member while another member is connected, or while the absent member's user
// may not read them. The leader of the absent member's session hands them over, in transactions, so that QoS 2 stays exactly once.
// MQTT 5 §4.8.2 allows that for all but the messages of QoS 2 that were sent. They go only to members that acknowledge them, and that
// have them on disk meanwhile. For the clean members of a standalone node see loan.go.

// A HandOver asks for messages of a session's queue to be given to other members.
type HandOver struct {
	From     *client.Queue
	Messages []queue.Delivery
	Group    func(*message.Message) *client.Queue // returns nil for none
	To       Eligible
	// Copies leaves the messages in their queue. Otherwise each leaves it in the transaction that gives it to its new member.
	Copies bool
}

// progress is how far the messages of an absent member are handed over. The caller of forwardStranded owns it.
type progress struct {
	done uint64 // the ID below which no message waits for another member
	next uint64 // where the present examination continues
	loan *loan  // nil for none
	more bool   // the present examination has paused
}

// maxPages is how many pages are examined at a time. A client that returns waits for them.
const maxPages = 8

// A group is examined absenceGrace after a member has come or gone, so that a client which reconnects at once keeps its messages. While it
// has both kinds of members it is examined again, at intervals that double: another node may still have chosen an absent member.
const (
	absenceGrace       = time.Second
	maxAbsenceInterval = time.Minute
)

// An absenceWatch times the examination of a group.
type absenceWatch struct {
	mu       sync.Mutex
	timer    *time.Timer   // guarded by mu; nil while none is planned
	interval time.Duration // guarded by mu; of the timer
}

// watchGroups has the groups of a member examined whose client has come or gone.
func (c *Client) watchGroups() {
	c.host.handedOver.Delete(c)
	if !c.host.hasGroups() {
		return
	}
	shares := c.shares()
	if len(c.FormerShares()) > 0 { // their groups do not list it
		crash.AfterFunc(absenceGrace, c.sweepStranded)
	}
	c.host.sharing.Lock()
	defer c.host.sharing.Unlock()
	for _, share := range shares {
		if g := c.host.groups[share]; g != nil {
			g.examineAfter(absenceGrace)
		}
	}
}

// examineAfter plans an examination, unless one is planned with the same interval or a shorter one.
func (g *Group) examineAfter(interval time.Duration) {
	w := &g.absence
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.timer != nil && (w.interval <= interval || !w.timer.Stop()) {
		return
	}
	w.timer, w.interval = crash.AfterFunc(interval, g.examine), interval
}

// examine has the absent members swept that have messages, if a member that could take them is connected.
func (g *Group) examine() {
	w := &g.absence
	w.mu.Lock()
	interval := w.interval
	w.timer = nil
	w.mu.Unlock()
	members := g.members.list()
	acknowledges := func(m member) bool { return m.options.QoS > 0 && m.session.IsConnected() }
	if g.host.stopping() || !slices.ContainsFunc(members, acknowledges) {
		return
	}
	for _, m := range members {
		c := m.session
		if c.IsConnected() {
			continue
		}
		g.examineAfter(min(2*interval, maxAbsenceInterval))
		c.sweepStranded()
	}
}

// sweepStranded has forwardStranded called for a session that is absent and has messages.
func (c *Client) sweepStranded() {
	if !c.host.stopping() && !c.IsConnected() && c.Queue().Stats().Ready > 0 {
		c.strands.Store(true)
		c.sweepSoon()
	}
}

// forwardStranded hands over the messages of a session without a connection that should not wait for it. The caller has locked the client id.
func (c *Client) forwardStranded() error {
	if !c.strands.Swap(false) {
		return nil
	}
	known, _ := c.host.handedOver.LoadOrStore(c, new(progress))
	err := c.continueHandOver(known.(*progress))
	if err != nil {
		c.strands.Store(true)
	}
	return err
}

// continueHandOver examines the session's messages page by page, up to their end, to the next loan, or to maxPages.
func (c *Client) continueHandOver(p *progress) error {
	if p.loan != nil {
		if settled, err := c.settleLoan(p); !settled {
			return err
		}
	} else if !p.more {
		p.next = p.done
	}
	p.loan, p.more = nil, false
	access, shares := c.ownerAccess(), c.shares()
	hand := func(page []queue.Delivery, to Eligible, copies bool) ([]uint64, error) {
		stays := func(d queue.Delivery) bool {
			return d.Message == nil || copies && d.QoS == 2 || !c.isStranded(access, shares, d.Message, to)
		}
		group := func(m *message.Message) *client.Queue { return c.host.groupFor(shares, m) }
		return c.host.o.HandOver(HandOver{From: c.Queue(), Messages: slices.DeleteFunc(slices.Clone(page), stays), Group: group, To: to, Copies: copies})
	}
	for pages, more := 0, true; more && p.loan == nil; pages++ {
		if pages == maxPages {
			p.more = true
			c.strands.Store(true)
			return nil
		}
		first := p.next
		var page []queue.Delivery
		page, p.next, more = c.ListShared(first)
		const copies = true
		moved, err := hand(page, c.inherits, !copies)
		if err != nil {
			return err
		}
		if len(moved) == len(page) && p.done == first {
			p.done = p.next
		}
		if len(moved) == len(page) || c.Replicated() {
			continue
		}
		l := &loan{first: first, borrowers: make(map[*Client]uint64)}
		page = slices.DeleteFunc(page, func(d queue.Delivery) bool { return slices.Contains(moved, d.ID) })
		if l.ids, err = hand(page, l.admit, copies); len(l.ids) > 0 {
			p.loan = l
			c.beginLoan(l)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// inherits is Eligible for the members to which the session's messages can move.
func (c *Client) inherits(member *Client, qos uint8) bool {
	return member != c && qos > 0 && (member.IsPersistent() || c.Replicated())
}

// isStranded reports whether an eligible member should get a message that waits for this absent one. Access is nil for a deleted user.
func (c *Client) isStranded(access *auth.Access, shares []string, m *message.Message, eligible Eligible) bool {
	g := c.host.groupFor(shares, m)
	if g == nil {
		return false
	}
	takers := takers(g.Shared().(*Group).members.list(), m)
	certain := len(slices.Compact(slices.Sorted(slices.Values(matching(shares, m))))) == 1 // otherwise it is not known by which subscription the message has come
	if certain && slices.ContainsFunc(takers, func(to member) bool { return to.session.IsConnected() && eligible(to.session, to.options.QoS) }) {
		return true
	}
	if access == nil || access.Read(auth.OnExchange, c.host.o.Config().MQTT.Exchange) == nil && c.mayHave(access, m.Topic()) {
		return false
	}
	return slices.ContainsFunc(takers, func(to member) bool { return eligible(to.session, to.options.QoS) })
}
