package session

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
)

// Eligible reports whether a member with the QoS of its subscription may be chosen.
type Eligible func(member *Client, qos uint8) bool

// A Picker chooses the members of shared subscriptions for one publisher. It reads a group once for a run of messages in a batch, and
// counts their turns by itself: publishers that wrote the group's turn for each message would slow each other down. The zero value is
// ready. It is not safe for concurrent use.
type Picker struct {
	// Only restricts the members, unless it is nil.
	Only Eligible

	group    *Group // of the last message; nil after Done
	members  []member
	strategy string
	filtered bool   // a member may not take every topic
	turn     uint32 // the last that was taken
	taken    uint32 // turns, of which the group has counted only the first
}

// Done ends a batch: the group's next turn follows the picker's last.
func (p *Picker) Done() {
	if p.taken > 1 {
		p.group.turn.Add(p.taken - 1)
	}
	*p = Picker{Only: p.Only}
}

// read begins a run of messages for a group, unless the last message went to it.
func (p *Picker) read(g *Group) {
	if p.group == g {
		return
	}
	p.Done()
	p.group, p.members, p.strategy = g, g.members.list(), g.host.o.Config().MQTT.SharedSubscriptions
	if p.Only != nil {
		p.members = slices.DeleteFunc(slices.Clone(p.members), func(m member) bool { return !p.Only(m.session, m.options.QoS) })
	}
	p.filtered = slices.ContainsFunc(p.members, func(m member) bool { return m.session.Filtered() })
}

func (p *Picker) nextTurn() uint32 {
	if p.taken++; p.taken == 1 {
		p.turn = p.group.turn.Add(1)
	} else {
		p.turn++
	}
	return p.turn
}

// Pick returns the queue and the options of the member that gets a message; false if no member can.
func (p *Picker) Pick(g *Group, m *message.Message) (q *client.Queue, o router.Options, ok bool) {
	to := p.pickMember(g, m)
	if to == nil {
		return nil, o, false
	}
	return to.session.Queue(), to.options, true
}

// pickMember returns the member that gets a message, nil if none can: it prefers members that are connected and have room,
// then connected ones, then, unless the message has QoS 0, disconnected ones.
func (p *Picker) pickMember(g *Group, m *message.Message) *member {
	p.read(g)
	ms := p.members
	if p.filtered {
		ms = takers(ms, m)
	}
	if len(ms) == 0 {
		return nil
	}
	best, at := none, -1
	p.each(ms, m, func(i int) standing {
		s := ms[i].session.standing(min(m.QoS, ms[i].options.QoS))
		if s > best {
			best, at = s, i
		}
		return s
	})
	if at < 0 {
		return nil
	}
	if p.strategy == config.ShareSticky {
		g.sticky.Store(ms[at].session)
	}
	return &ms[at]
}

// each calls try for members in the order of preference, until one has room.
func (p *Picker) each(ms []member, m *message.Message, try func(i int) standing) {
	var first int
	switch p.strategy {
	case config.ShareSticky:
		first = max(slices.IndexFunc(ms, func(m member) bool { return m.session == p.group.sticky.Load() }), 0)
	case config.ShareHashTopic:
		eachByHash(ms, m.Key, try)
		return
	case config.ShareHashClient:
		eachByHash(ms, m.ClientID(), try)
		return
	default:
		first = int(p.nextTurn() % uint32(len(ms)))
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
	case !c.IsConnected(), c.Queue().IsHolderAway():
		return away
	case c.full.Load() || c.HasBacklog():
		return connected
	}
	return hasRoom
}
