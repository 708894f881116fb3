package wire

import (
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

const (
	maxGroups  = 1 << 12
	maxMembers = 1 << 10 // in any list of members, which may have former ones
)

func (c *coder) heartbeat(h *replication.Heartbeat) {
	c.text(&h.Address)
	number(c, &h.Supports)
	c.text(&h.Cluster)
	number(c, &h.Sequence)
	c.position(&h.StartEnd)
	c.position(&h.End)
	number(c, &h.Clock)
	optional(c, &h.Report, (*coder).report)
	list(c, &h.DurablePositions, maxMembers, (*coder).durablePosition)
	number(c, &h.Accepted)
	optional(c, &h.Invitation, (*coder).invitation)
}

func (c *coder) position(p *journal.Position) {
	number(c, &p.Segment)
	number(c, &p.Offset)
}

func (c *coder) durablePosition(m *replication.DurablePosition) {
	c.numbers(&m.Member, &m.Process)
	c.position(&m.End)
}

func (c *coder) report(r *membership.Report) {
	c.numbers(&r.Member, &r.Revision)
	number(c, &r.Supports)
	list(c, &r.Replicas, maxGroups, (*coder).replica)
	c.Bool(&r.Full)
	c.Bool(&r.Unfit)
	if c.more() {
		c.Bool(&r.Stuck)
	}
	if c.more() {
		c.Bool(&r.Unleased)
		c.Bool(&r.OnlySkewed)
	}
	if c.more() {
		c.Bool(&r.Writing)
		c.Bool(&r.Busy)
		number(c, &r.Latency)
		c.Bool(&r.SlowDisk)
	}
}

func (c *coder) replica(r *membership.Replica) {
	c.Block(func() {
		c.numbers(&r.Term, &r.Applied, &r.MembersIndex)
		c.Bool(&r.Leads)
		c.Bool(&r.Stable)
		c.Bool(&r.Stalled)
		c.Bool(&r.Failed)
		c.members(&r.Members.Voters)
		c.members(&r.Members.Learners)
		c.members(&r.Members.Outgoing)
		c.members(&r.Steady)
		list(c, &r.Lags, maxMembers, (*coder).lag)
	})
}

func (c *coder) members(numbers *[]uint64) { list(c, numbers, maxMembers, number) }

func (c *coder) lag(l *raftgroup.Lag) {
	number(c, &l.Member)
	number(c, &l.Bytes)
}

func (c *coder) invitation(i *replication.Invitation) {
	c.numbers(&i.Process, &i.Member)
	number(c, &i.Groups)
	slot.Code(&c.Codec, &i.Slots)
}
