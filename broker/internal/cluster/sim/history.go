package sim

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// history is what any node has ever applied. It holds the invariants that do not depend on the workload.
type history struct {
	groups  []groupHistory
	roster  membership.Roster            // the newest
	rosters map[string]membership.Roster // by their encoding
}

type groupHistory struct {
	applied uint64            // the highest index
	entries map[uint64]uint64 // term and checksum, by index
	leaders map[uint64]uint64 // process, by term
	newest  election
}

// election is the term of a leader, and an index at which it had applied its first entry.
type election struct{ term, index uint64 }

func newHistory(groups int) history {
	h := history{groups: make([]groupHistory, groups), rosters: make(map[string]membership.Roster)}
	for i := range h.groups {
		h.groups[i] = groupHistory{entries: make(map[uint64]uint64), leaders: make(map[uint64]uint64)}
	}
	return h
}

// applied checks that an entry is the same on every node, and returns whether this node is the first to apply it.
func (h *history) applied(p *process, group int, e raftgroup.Entry) (first bool) {
	g, sum := &h.groups[group], e.Term<<32|uint64(crc32.ChecksumIEEE(e.Data))
	was, known := g.entries[e.Index]
	if known && was != sum || !known && e.Index <= g.applied {
		p.w.violated("entry %d of group %d differs on %s", e.Index, group, p.address)
	}
	g.entries[e.Index], g.applied = sum, max(g.applied, e.Index)
	return !known
}

// elected checks that a term has one leader.
func (h *history) elected(p *process, group *raftgroup.Group) {
	p.w.note("elections", p.node)
	g, term := &h.groups[group.ID()], group.Term()
	if other, ok := g.leaders[term]; ok && other != p.id {
		p.w.violated("term %d of group %d has a second leader, %s", term, group.ID(), p.address)
	}
	if g.leaders[term] = p.id; term > g.newest.term && !bugs.LeadEarly {
		g.newest = election{term, group.Applied()}
	}
}

// advanced checks that a replica ends only for a reason.
func (h *history) advanced(p *process, group *raftgroup.Group) {
	g := &h.groups[group.ID()]
	g.applied = max(g.applied, group.Applied())
	if err := group.Err(); err != nil && !(p.disk.damaged && errors.Is(err, raftgroup.ErrDamaged)) {
		p.w.violated("the replica of group %d on %s has ended: %v", group.ID(), p.address, err)
	}
}

func (h *history) decode(p *process, data []byte) membership.Roster {
	r, known := h.rosters[string(data)]
	if !known {
		var err error
		if r, err = membership.Decode(data); err != nil {
			p.w.violated("%s: %v", p.address, err)
		}
		h.rosters[string(data)] = r
	}
	return r
}

// rosterApplied checks that member numbers are given once, and that no member lacks the feature level.
func (h *history) rosterApplied(p *process, r membership.Roster) {
	if r.Level > p.version {
		p.w.violated("%s has version %d, and the feature level is %d", p.address, p.version, r.Level)
	}
	if r.Revision <= h.roster.Revision {
		return
	}
	for _, m := range r.Members {
		if old, is := h.roster.Member(m.Number); h.roster.Removed(m.Number) || is && old.Process != m.Process {
			p.w.violated("member number %d is given again", m.Number)
		}
	}
	if r.Level > h.roster.Level && h.roster.Revision > 0 {
		p.w.note("raised levels", p.node)
	}
	h.roster = r
}

// members returns the processes of the wanted members; nil if one of them does not run.
func (w *world) members() (all []*process) {
	for _, voterSlot := range w.history.roster.Wanted {
		p := w.nodes[voterSlot.Address[1]-'0'].process
		if p == nil || p.member != voterSlot.Member {
			return nil
		}
		all = append(all, p)
	}
	return all
}

// unrest returns the reason why the cluster is not at rest: each group must have one leader, and all its entries applied on every member.
func (w *world) unrest() string {
	members := w.members()
	if members == nil || !w.operator.settled(w) {
		return "its members are not the wanted ones: " + w.describe()
	}
	for id := range w.history.groups {
		if !slices.ContainsFunc(members, func(p *process) bool { return p.owners[id].group.IsLeader() }) {
			return fmt.Sprintf("group %d has no leader", id)
		}
		for _, p := range members {
			if g := p.owners[id].group; g.Applied() != w.history.groups[id].applied {
				return fmt.Sprintf("%s has applied %d of %d entries of group %d", p.address, g.Applied(), w.history.groups[id].applied, id)
			}
		}
	}
	return w.workload.unrest()
}

// fixedSegments is how many segments a journal may have whatever is alive: those that the compactor leaves, those since the
// checkpoints, and the newest.
const fixedSegments = 4 + 4 + 1

// excess returns a description of a member that uses more than two and a half times its live bytes.
func (w *world) excess() string {
	for _, p := range w.members() {
		used, live := int64(0), int64(0)
		for _, s := range p.journal.Segments() {
			used += s.Bytes
		}
		for _, o := range p.owners {
			live += o.group.Entries.LiveBytes()
		}
		if used > live*5/2+fixedSegments*w.settings.segmentBytes {
			return fmt.Sprintf("%s uses %d bytes for %d live ones", p.address, used, live)
		}
	}
	return w.unrest()
}

// describe returns the roster and the state of every replica.
func (w *world) describe() string {
	text := fmt.Sprintf("%+v", w.history.roster)
	for _, n := range w.nodes {
		switch {
		case n.joiningNode != nil:
			text += fmt.Sprintf("\n%s applies", n.address)
		case n.process != nil:
			for _, o := range n.process.owners {
				text += fmt.Sprintf("\n%s, member %d, group %d: %+v", n.address, n.process.member, o.id, o.group.Status())
			}
		}
	}
	return text
}
