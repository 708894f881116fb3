package liveness

import (
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
)

// A transient object lasts for as long as the cluster runs without a moment at which all its processes have ended, as it lasts on a single
// node until that restarts. The leader renews the object's lifetime whenever another process runs, if its own process has run beside
// one of the object's processes.

// processes are those that this process knows of. They are immutable.
type processes struct {
	responding []uint64 // those that may run, in order
	met        []uint64 // the last maxMet that have run beside this one
}

// maxMet leaves room for many restarts of the other members between two renewals.
const maxMet = 256

// A census is what the lifetimes of transient objects depend on, as the leader of a term sees it.
type census struct {
	term       uint64
	leases     visibility.Leases
	responding []uint64
}

func (c census) equal(o census) bool {
	return c.term == o.term && slices.Equal(c.leases, o.leases) && slices.Equal(c.responding, o.responding)
}

// RunReaper calls Reap whenever this node leads the metadata and a lifetime may have ended, until the broker begins to stop. It
// needs a goroutine of its own, because a deletion waits for the log and for shards.
func (k *Keeper) RunReaper() {
	ticker := time.NewTicker(visibility.SilenceTimeout)
	defer ticker.Stop()
	for reaped := (census{}); ; {
		progress := k.o.Metadata.Progress()
		now := census{k.o.Metadata.Term(), k.o.Metadata.Leases(), k.processes.Load().responding}
		if now.term != 0 && !now.equal(reaped) && k.Reap() == nil {
			reaped = now
		}
		select {
		case <-progress:
		case <-ticker.C:
		case <-k.o.Closing:
			return
		}
	}
}

// Reap renews lifetimes. Then it deletes the exclusive queues whose lease is fenced, and the other transient objects of which no process is left. A process
// is left while it has a lease or is not known to have ended, so that one which pauses counts.
func (k *Keeper) Reap() error {
	known := k.processes.Load()
	responding := known.responding
	running := slices.DeleteFunc(slices.Clone(responding), func(process uint64) bool { return process == unknownProcess })
	if err := k.o.Metadata.Renew(func(life *catalog.Lifetime) bool { return isDue(life, running, known.met) }, running); err != nil {
		return err
	}
	return k.o.Metadata.DeleteEnded(func(life *catalog.Lifetime, leases visibility.Leases) bool {
		if life.Origin != 0 {
			return !slices.ContainsFunc(leases, func(l visibility.Lease) bool { return l.Number == life.Lease })
		}
		left := func(process uint64) bool {
			return slices.Contains(responding, process) || slices.Contains(responding, unknownProcess) ||
				slices.ContainsFunc(leases, func(l visibility.Lease) bool { return l.ID == process })
		}
		return len(life.Processes) > 0 && !slices.ContainsFunc(life.Processes, left)
	})
}

// isDue reports whether a lifetime lacks a running process, and may be renewed.
func isDue(life *catalog.Lifetime, running, met []uint64) bool {
	lacks := slices.ContainsFunc(running, func(process uint64) bool { return !slices.Contains(life.Processes, process) })
	return life.Origin == 0 && lacks && slices.ContainsFunc(life.Processes, func(process uint64) bool { return slices.Contains(met, process) })
}

// unknownProcess stands for the process of a member that has never reported to this one.
const unknownProcess = 0

// publishResponding shows the processes that report or may only pause, this one included, to the reaper.
func (l *loop) publishResponding() {
	responding := []uint64{l.self.ID}
	for member, p := range l.peers {
		if !l.isSilent(member) || !l.o.Peers.Ended(replication.Process{Member: member, ID: p.report.from.ID}) {
			responding = append(responding, p.report.from.ID)
		}
	}
	slices.Sort(responding)
	met := l.processes.Load().met
	for _, process := range responding {
		if process != unknownProcess && !slices.Contains(met, process) {
			met = append(slices.Clone(met[max(0, len(met)+1-maxMet):]), process)
		}
	}
	l.processes.Store(&processes{responding: responding, met: met})
}
