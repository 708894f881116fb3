package sim

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// operator takes the cluster through the sizes of Options, and upgrades it on the way. It deletes a machine as soon as the roster
// says that it may.
type operator struct {
	stage      int     // index in Options.Sizes
	voterSlots []*node // wanted at this stage
	since      int64   // when the stage began
	until      int64   // when it ends; zero while it is not settled
	hasty      bool    // it does not wait for the stage to settle
	upgrades   int     // the stage at which it wants the new feature level
	done       bool

	// redundant means that three voters at least have all groups, and that no stage with fewer has begun.
	redundant bool
}

func (o *operator) begin(w *world) {
	o.voterSlots, o.upgrades = []*node{w.nodes[0]}, w.rng.IntN(len(w.o.Sizes)+2)
	w.nodes[0].wanted = true
}

func (o *operator) tick(w *world) {
	o.state(w)
	o.deleteRemoved(w)
	o.supervise(w)
	switch {
	case o.done:
	case o.until == 0 && o.settled(w):
		w.note("settled stages", nil)
		o.until, o.redundant = w.now+w.between(0, 1500), len(o.voterSlots) > 1
		for _, n := range o.voterSlots {
			n.disk.copy = n.disk.saveCopy(w)
		}
	case o.until != 0 && w.now >= o.until, o.hasty && w.now > o.since+1500 && o.stated(w):
		o.next(w)
	}
	if !o.done && w.now > o.since+maxStormy+patience {
		w.violated("the cluster does not reach %d members: %s", len(o.voterSlots), w.describe())
	}
}

// next begins the next stage. A cluster shrinks to one node only when it has replaced a lost member.
func (o *operator) next(w *world) {
	if o.done = o.stage == len(w.o.Sizes)-1; o.done {
		return
	}
	size := w.o.Sizes[o.stage+1]
	if size == 1 && !o.settled(w) {
		return
	}
	voterSlots := slices.Clone(o.voterSlots)
	w.rng.Shuffle(len(voterSlots), func(i, k int) { voterSlots[i], voterSlots[k] = voterSlots[k], voterSlots[i] })
	for _, n := range w.nodes[:maxNodes] {
		if !slices.Contains(voterSlots, n) {
			voterSlots = append(voterSlots, n)
		}
	}
	if i := slices.IndexFunc(voterSlots[:len(o.voterSlots)], func(n *node) bool { return n.process != nil && !n.disk.damaged && w.isMember(n) }); i < 0 {
		return
	} else if i >= size {
		voterSlots[0], voterSlots[i] = voterSlots[i], voterSlots[0]
	}
	o.stage, o.voterSlots, o.since, o.until = o.stage+1, voterSlots[:size], w.now, 0
	o.hasty, o.redundant = w.chance(10) && o.stage < len(w.o.Sizes)-1, o.redundant && size > 1
	for _, n := range o.voterSlots {
		n.wanted = true
	}
	w.note("stages", nil)
}

// isMember reports whether the roster has a member on a node.
func (w *world) isMember(n *node) bool {
	return slices.ContainsFunc(w.history.roster.Members, func(m membership.Member) bool { return m.Name == n.address })
}

// stated reports whether the roster has the voter slots of the stage.
func (o *operator) stated(w *world) bool {
	return slices.EqualFunc(w.history.roster.Wanted, o.voterSlots, func(s membership.VoterSlot, n *node) bool { return s.Name == n.address })
}

// state tells the leader of group 0 what is wanted, until the roster has it.
func (o *operator) state(w *world) {
	raises := o.stage >= o.upgrades && w.history.roster.WantedLevel < newVersion
	if o.stated(w) && !raises || !w.chance(50) {
		return
	}
	for _, n := range w.nodes {
		if p := n.process; p != nil && p.owners[0].group.IsLeader() {
			p.catalogue.ProposeRoster(o.wish(w, p.catalogue.roster))
		}
	}
}

func (o *operator) wish(w *world, r membership.Roster) membership.Roster {
	if o.stated(w) && r.Revision > 0 {
		return r.WantLevel(newVersion)
	}
	if r.Revision == 0 {
		r = membership.Found(w.nodes[0].address, w.nodes[0].address)
	}
	voterSlots := make([]membership.VoterSlot, len(o.voterSlots))
	for i, n := range o.voterSlots {
		voterSlots[i] = membership.VoterSlot{Name: n.address, Address: n.address}
	}
	wanted, _ := r.Want(voterSlots) // a deposed leader's old roster comes back unchanged, and has no effect
	return wanted
}

// settled reports whether the wanted nodes are the only members, and none has lost its data.
func (o *operator) settled(w *world) bool {
	members := w.members()
	if members == nil || !o.stated(w) || len(w.history.roster.Members) != len(o.voterSlots) {
		return false
	}
	v := members[0].replication.View()
	return v.Roster.Revision == w.history.roster.Revision && v.Settled() && !slices.ContainsFunc(members, func(p *process) bool { return p.disk.old })
}

// deleteRemoved ends the machines that have no member, mostly with their disks. Often a remaining one fails at that moment.
func (o *operator) deleteRemoved(w *world) {
	for _, n := range w.nodes[:maxNodes] {
		if !n.wanted || !o.stated(w) || slices.Contains(o.voterSlots, n) || w.isMember(n) {
			continue
		}
		w.note("deletions", n)
		n.wanted, n.joins = false, true
		if w.chance(20) {
			continue // it runs until its peers expel it
		}
		if n.end(); w.chance(80) {
			n.disk = disk{Crash: vfstest.NewCrash()}
		}
		if rest := pick(w.rng, o.voterSlots...); w.chance(30) && rest.running() {
			rest.crash()
		}
	}
}

// supervise upgrades nodes, and configures the first one for a cluster that exists. Before the level is wanted, a node may go back.
func (o *operator) supervise(w *world) {
	w.nodes[0].joins = w.nodes[0].joins || o.redundant
	n := pick(w.rng, w.nodes[:maxNodes]...)
	switch {
	case n.version == oldVersion && o.stage >= o.upgrades && w.chance(30):
		w.note("upgrades", n)
		n.version = newVersion
	case n.version == newVersion && o.stage+2 < o.upgrades && w.weather.stormy && w.chance(2):
		w.note("downgrades", n)
		n.version = oldVersion
	default:
		return
	}
	if n.running() {
		n.kill()
	}
}
