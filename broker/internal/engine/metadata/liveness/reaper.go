package liveness

import (
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
)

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
		now := census{k.o.Metadata.Term(), k.o.Metadata.Leases(), *k.responding.Load()}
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

// Reap deletes the exclusive queues whose lease is fenced, and the other transient objects of which no process is left. A process
// is left while it has a lease or is not known to have ended, so that one which pauses counts.
func (k *Keeper) Reap() error {
	responding := *k.responding.Load()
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

// unknownProcess stands for the process of a member that has never reported to this one.
const unknownProcess = 0

// publishResponding shows the processes that report or may only pause, this one included, to the reaper.
func (l *loop) publishResponding() {
	processes := []uint64{l.self.ID}
	for member, p := range l.peers {
		if !l.isSilent(member) || !l.o.Peers.Ended(replication.Process{Member: member, ID: p.report.from.ID}) {
			processes = append(processes, p.report.from.ID)
		}
	}
	slices.Sort(processes)
	l.responding.Store(&processes)
}
