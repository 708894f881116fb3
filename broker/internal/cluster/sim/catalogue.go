package sim

import (
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// Nodes run one of two versions. The newer one has further record kinds.
const (
	oldVersion = feature.Oldest
	newVersion = oldVersion + 1
)

// catalogue is the machine of group 0: the roster, and the workload's machine for all other entries.
type catalogue struct {
	raftgroup.Machine
	owner   *owner
	roster  membership.Roster
	encoded []byte
}

// rosterEntry is the first byte of an entry with a roster.
const rosterEntry = 0xff

func (c *catalogue) Roster() membership.Roster { return c.roster }

func (c *catalogue) ProposeRoster(r membership.Roster) {
	c.owner.post(func(g *raftgroup.Group) {
		g.Propose(raftgroup.Proposal{Data: append([]byte{rosterEntry}, r.Encode()...), Essential: true, Tag: c}) //nolint:errcheck,gosec // it is planned again
	})
}

func (c *catalogue) Apply(e raftgroup.Entry, proposal any) {
	if e.Data[0] != rosterEntry {
		c.Machine.Apply(e, proposal)
		return
	}
	p := c.owner.process
	p.w.history.applied(p, 0, e)
	if r := p.w.history.decode(p, e.Data[1:]); r.Follows(c.roster) {
		c.roster, c.encoded = r, append([]byte(nil), e.Data[1:]...)
		p.w.history.rosterApplied(p, r)
	}
}

func (c *catalogue) Dropped(proposal any, err error) {
	if proposal != any(c) {
		c.Machine.Dropped(proposal, err)
	}
}

// Restore reads the roster, which follows the workload's state.
func (c *catalogue) Restore(g *raftgroup.Group, r *raftgroup.CheckpointReader) error {
	if err := c.Machine.Restore(g, r); err != nil {
		return err
	}
	if c.encoded = r.Block(); len(c.encoded) > 0 {
		c.roster = c.owner.process.w.history.decode(c.owner.process, c.encoded)
	}
	return r.Err()
}

func (c *catalogue) Capture() func(*raftgroup.CheckpointWriter) error {
	write, roster := c.Machine.Capture(), c.encoded
	if write == nil {
		return nil
	}
	return func(w *raftgroup.CheckpointWriter) error {
		err := write(w)
		w.Block(roster)
		return err
	}
}
