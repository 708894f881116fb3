package sim

import (
	"errors"
	"hash/crc32"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// Chance alone seldom cuts the power at the few moments at which a write changes the meaning of older records. These faults aim at them.

// aim may cut the power in the write that a message leads to: of a snapshot's pieces, or of entries that overwrite others.
func (p *process) aim(m *replication.Message) {
	w := p.w
	if !w.mayFail() || p.disk.armed > 0 {
		return
	}
	switch g := &m.Group; {
	case g.Chunk != nil && len(g.Chunk.Pieces) > 0 && w.chance(5):
		w.note("power losses in a snapshot", p.node)
		p.disk.armed, p.disk.suspect = 3+w.rng.IntN(4), true
	case g.Raft != nil && len(g.Raft.Entries) > 0 && p.owners[g.Group].overwrittenBy(g.Raft):
		p.owners[g.Group].stranded = false
		if w.chance(50) {
			w.note("power losses in an overwrite", p.node)
			p.disk.armed, p.disk.tears = 2, true
		}
	}
}

// overwrittenBy reports whether an append begins where the tail of a stranded leader does.
func (o *owner) overwrittenBy(m *raftpb.Message) bool {
	return o.stranded && m.GetTerm() > o.led && m.GetLogTerm() <= o.led
}

// mayFail reports whether nodes may fail outside storms.
func (w *world) mayFail() bool { return !w.weather.ended && w.now < w.operator.since+maxStormy }

// strand cuts off a leader whose clients are busy: its log gets a long tail that the next leader overwrites.
func (w *world) strand(n *node) {
	n = w.someLeader(n)
	w.network.isolate(n)
	p := n.process
	for _, o := range p.owners {
		if o.group.IsLeader() && o.group.HasPeers() {
			o.stranded, o.led, n.disk.suspect = true, o.group.Term(), true
			for range w.between(1, 40) {
				o.post(func(*raftgroup.Group) { p.app.act(o.id) })
			}
		}
	}
}

// checkLog verifies after a start that no overwritten entry is back, and that an unfinished snapshot has changed nothing.
func (p *process) checkLog() {
	for id, o := range p.owners {
		g, committed := o.group, p.w.history.groups[id].entries
		for index := max(g.Applied(), maxChecked) - maxChecked; index < g.Applied()+maxChecked; index++ {
			entry, err := g.Entries.Read(index)
			if err != nil {
				continue
			}
			switch data, err := entry.At(0); {
			case errors.Is(err, raftgroup.ErrReleased) && index > g.Checkpoints.Newest().Index: // no piece begins there
				p.w.violated("%s uses pieces of entry %d of group %d without their checkpoint", p.address, index, id)
			case err == nil && index <= g.Applied() && data[0] == 0 && uint32(committed[index]) != crc32.ChecksumIEEE(data):
				p.w.violated("overwritten entry %d of group %d is back on %s", index, id, p.address)
			}
		}
		g.Entries.EndRead()
	}
}

// maxChecked is how many entries checkLog reads on either side of the applied one.
const maxChecked = 100
