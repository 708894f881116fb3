package sim

import (
	"syscall"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// weather alternates between storms of faults and calm. Whatever it is, a node may fail right after a step of a membership change.
type weather struct {
	stormy bool
	until  int64
	steps  int    // of membership changes so far
	lost   uint64 // the member that has lost data last
	ended  bool
}

// maxStormy is for how long a stage has storms, in milliseconds. Afterwards it must end.
const maxStormy = 10_000

func (wt *weather) tick(w *world) {
	if wt.ended {
		return
	}
	if w.now >= wt.until {
		wt.stormy = !wt.stormy && w.now < w.operator.since+maxStormy
		wt.until = w.now + w.between(1000, 4000)
		if !wt.stormy {
			w.heal()
		}
	}
	if wt.stormy && w.chance(22) {
		w.fault(pick(w.rng, w.nodes[:maxNodes]...))
	}
	steps := int(w.history.roster.Revision) + w.report["changing the members of a group"] + w.report["installed a snapshot"]
	if n := pick(w.rng, w.nodes[:maxNodes]...); steps > wt.steps && n.process != nil && w.mayFail() && w.chance(20) {
		w.note("failures after a step", n)
		n.disk.armed = 1 + w.rng.IntN(6)
	}
	wt.steps = steps
	if n := pick(w.rng, w.nodes[:maxNodes]...); n.disk.suspect && n.process != nil && w.mayFail() && w.chance(8) {
		n.kill() // a start shows whether it tells valid records from others
	}
}

func (wt *weather) end(w *world) {
	wt.ended, wt.stormy = true, false
	w.heal()
}

// heal ends the faults that pass.
func (w *world) heal() {
	w.note("calms", nil)
	w.network = network{spare: w.network.spare}
	for _, n := range w.nodes {
		n.paused, n.clock.offset, n.disk.hangs = 0, 0, 0
		if w.weather.ended {
			n.disk.armed = 0
		}
		if n.disk.faulty != nil {
			n.disk.faulty.Clear()
		}
	}
}

// A fault can happen to a member that runs. One without a name counts its events itself.
type fault struct {
	name string
	do   func(*world, *node)
}

// faults that are listed twice are more likely.
var faults = []fault{
	{"", func(_ *world, n *node) { n.crash() }},
	{"", func(_ *world, n *node) { n.kill() }},
	{"power losses at a disk operation", func(w *world, n *node) { n.disk.armed = 1 + w.rng.IntN(30) }},
	{"power losses at a disk operation", func(w *world, n *node) { n.disk.armed = 1 + w.rng.IntN(4) }},
	{"", (*world).blackout},
	{"pauses", func(w *world, n *node) { n.paused = w.now + w.between(100, 3000) }},
	{"isolations", func(w *world, n *node) { w.network.isolate(n) }},
	{"stranded leaders", (*world).strand},
	{"stranded leaders", (*world).strand},
	{"one-way cuts", func(w *world, n *node) { w.network.cut[n.number][w.rng.IntN(maxNodes)] = true }},
	{"mute leaders", func(w *world, n *node) {
		w.network.cut[w.someLeader(n).number] = [...]bool{true, true, true, true, true, true}
	}},
	{"slow links", func(w *world, n *node) { w.network.delay[n.number][w.rng.IntN(maxNodes)] = w.between(50, 2000) }},
	{"lossy networks", func(w *world, _ *node) { w.network.lossy = pick(w.rng, 3, 20) }},
	{"clock jumps", func(w *world, n *node) { n.clock.offset = w.between(-60_000, 60_000) }},
	{"leadership transfers", (*world).transfer},
	{"leadership transfers", (*world).transfer},
	{"hung disks", func(w *world, n *node) { n.disk.hangs = w.now + w.between(200, 3000) }},
	{"full disks", func(_ *world, n *node) {
		n.disk.faulty.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
	}},
	{"failing disks", (*world).failDisk},
	{"", (*world).destroy},
	{"", (*world).destroy},
	{"", (*world).destroy},
}

func (w *world) fault(n *node) {
	if n.process == nil {
		n = w.someLeader(n)
	}
	if f := pick(w.rng, pick(w.rng, faults...), faults[w.settings.favourite]); n.process != nil {
		if f.name != "" {
			w.note(f.name, n)
		}
		f.do(w, n)
	}
}

// someLeader returns the node that leads a random group; otherwise if there is none.
func (w *world) someLeader(otherwise *node) *node {
	group := w.rng.IntN(w.settings.groups)
	for _, n := range w.nodes {
		if n.process != nil && n.process.owners[group].group.IsLeader() {
			return n
		}
	}
	return otherwise
}

// blackout cuts the power of all machines, now and then.
func (w *world) blackout(*node) {
	if !w.chance(30) {
		return
	}
	w.note("blackouts", nil)
	for _, n := range w.nodes {
		if n.running() {
			n.crash()
		}
	}
}

// transfer has the leaders hand their groups to a node, whether it can lead or not.
func (w *world) transfer(to *node) {
	member := to.process.member
	for _, n := range w.nodes {
		if n.process != nil {
			pick(w.rng, n.process.owners...).post(func(g *raftgroup.Group) { g.TransferLeader(member) })
		}
	}
}

// failDisk has one write or fsync fail: of the journal, which ends the process, or of a checkpoint.
func (w *world) failDisk(n *node) {
	n.disk.faulty.Inject(vfstest.Fault{
		Op: pick(w.rng, vfstest.OpSync, vfstest.OpWrite), Name: pick(w.rng, "", ".part"), Times: 1, Err: syscall.EIO, Short: w.rng.IntN(1000),
	})
}
