package sim

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// disk is the volume of a node.
type disk struct {
	*vfstest.Crash
	faulty *vfstest.Faulty // as the process sees it
	armed  int             // operations until the power fails; zero is never
	hangs  int64           // until when no write becomes durable
	copy   *vfstest.Crash  // as it was some time ago; nil for none
	tears  bool            // the next power loss keeps only the beginning of a write

	suspect bool // it may have overwritten entries, or pieces of an unfinished snapshot
	loss
}

// loss is the data that a disk has lost.
type loss struct {
	member  uint64 // whose data they were
	damaged bool   // a bit was changed, or it is old
	old     bool   // its journal ends before the position that peers remember
}

// mount prepares the disk for a new process, whose start a power loss may end, too.
func (d *disk) mount(w *world) {
	d.Lying, d.faulty = w.o.InjectedBugs.LyingDisk, vfstest.NewFaulty(d.Crash)
	d.Before = func(vfstest.Op, string) {
		if d.armed > 0 {
			if d.armed--; d.armed == 0 {
				panic(powerLoss{})
			}
		}
	}
	if w.weather.stormy && w.chance(10) {
		d.armed = 1 + w.rng.IntN(20)
	}
}

// losePower leaves some of the data that were not durable.
func (d *disk) losePower(w *world) {
	if d.tears {
		d.Crash = d.Torn(int(w.between(90, 150)))
	} else {
		d.Crash = d.PowerLoss(w.rng.Uint64())
	}
	d.hangs, d.tears = 0, false
}

// saveCopy may return a copy of the disk, if its member has peers.
func (d *disk) saveCopy(w *world) *vfstest.Crash {
	if !w.operator.redundant || d.damaged || w.chance(40) {
		return nil
	}
	return d.PowerLoss(w.rng.Uint64())
}

// destroy takes data from a node. Raft survives that for a minority, so it happens to one member at a time.
func (w *world) destroy(n *node) {
	if !w.operator.redundant || !w.whole() {
		return
	}
	switch copied := n.disk.copy; {
	case w.o.InjectedBugs.ReuseID:
		w.reuseID(n)
	case copied != nil && w.chance(50):
		w.restore(n, copied)
	case w.chance(30):
		w.note("emptied disks", n)
		w.weather.lost = n.process.member
		n.end()
		n.disk = disk{Crash: vfstest.NewCrash()}
	default:
		w.flip(n)
	}
}

// whole reports whether the last member that lost data was removed.
func (w *world) whole() bool {
	_, is := w.history.roster.Member(w.weather.lost)
	return !is && !w.nodes[maxNodes].wanted
}

// restore puts an old copy in place of a disk, or starts a clone on it. Peers can notice that only if they remember a later end.
func (w *world) restore(n *node, copied *vfstest.Crash) {
	id, end, opens := w.inspect(copied)
	if !opens || id.Member != n.process.member || !w.remembered(id.Member, end) {
		return
	}
	if w.chance(30) {
		w.note("cloned disks", n)
		n = w.nodes[maxNodes]
		n.wanted, n.rejoins, n.version = true, false, newVersion
	} else {
		w.note("restored disks", n)
		w.weather.lost = id.Member
	}
	n.end()
	n.disk = disk{Crash: copied.PowerLoss(0), loss: loss{member: id.Member, damaged: true, old: !bugs.AcceptOldDisks}}
}

// inspect returns identity and end of the journal on a disk, without changing it.
func (w *world) inspect(d *vfstest.Crash) (id replication.Identity, end journal.Position, opens bool) {
	j, err := journal.Open(journal.Options{FS: d.Durable(), Dir: dir, SegmentBytes: w.settings.segmentBytes, Manual: true})
	if err == nil {
		id, _, err = replication.ReadIdentity(j)
		end = j.End()
	}
	return id, end, err == nil
}

// remembered reports whether every other member has on its disk that the journal of one was longer than an end.
func (w *world) remembered(member uint64, end journal.Position) bool {
	return !slices.ContainsFunc(w.nodes[:maxNodes], func(n *node) bool {
		id, _, _ := w.inspect(n.disk.Crash)
		return id.Member != 0 && id.Member != member && id.Remembers(member).Compare(end) <= 0
	})
}

// flip changes one bit of a file under a running process. A bit of the last commit makes the next start cut that off; it is changed
// only if peers can notice the loss.
func (w *world) flip(n *node) {
	names, _ := n.disk.List(dir) // it is in memory
	names = slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, ".spare") })
	name, end := filepath.Join(dir, pick(w.rng, names...)), n.process.journal.End()
	at := w.rng.Int64N(w.settings.segmentBytes)
	switch {
	case !strings.HasSuffix(name, ".seg"):
		at %= 64
	case w.chance(40): // the newest commits
		name = filepath.Join(dir, slices.Max(slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".seg") })))
		at = max(0, int64(end.Offset)-w.between(1, 200))
	}
	bit := byte(1) << w.rng.IntN(8)
	n.disk.Flip(name, at, bit)
	_, left, opens := w.inspect(n.disk.Crash)
	cut := opens && left.Compare(end) < 0
	if cut && !w.remembered(n.process.member, left) {
		n.disk.Flip(name, at, bit)
		return
	}
	w.note("flipped bits", n)
	n.disk.loss, w.weather.lost = loss{member: n.process.member, damaged: true, old: cut && !bugs.AcceptOldDisks}, n.process.member
	if cut {
		w.note("cut journals", n)
		n.crash()
	}
}

// rot changes a bit of some bytes wherever a node's segments have them, and reports whether they do.
func (n *node) rot(data []byte) (found bool) {
	names, _ := n.disk.List(dir) // it is in memory
	content := make([]byte, n.w.settings.segmentBytes)
	for _, name := range names {
		f, err := n.disk.Open(filepath.Join(dir, name))
		if err != nil || !strings.HasSuffix(name, ".seg") {
			continue
		}
		size, _ := f.ReadAt(content, 0) // likewise
		if at := bytes.Index(content[:size], data); at >= 0 {
			n.disk.Flip(filepath.Join(dir, name), int64(at+len(data)-1), 1)
			found, n.disk.damaged = true, true
		}
	}
	return found
}

// reuseID is an injected bug: a node loses its disk, and returns with its number.
func (w *world) reuseID(n *node) {
	id := replication.Identity{Cluster: clusterID, Member: n.process.member, Groups: w.settings.groups}
	n.end()
	n.disk = disk{Crash: vfstest.NewCrash()}
	n.disk.mount(w)
	n.guard(func() { n.join(id) })
}
