package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// The fate of a durable item counts when the log has its departure. A record.Count in the same entry gives the count to all replicas, so a
// departure that a deposed leader could not commit counts nowhere, and its repetition counts once. The node's own totals have only what it
// has committed as the leader, and can be summed over a cluster.

// A departure is a number of messages that leave a queue with one fate.
type departure struct {
	fate   fate.Fate
	n      int
	logged bool // a record.Count has it
}

// countsFates reports whether the shard may write a record.Count.
func (s *Shard) countsFates() bool { return s.Level() >= feature.Fates }

// writeDeparture adds the count of a departure to the entry that has it. The caller calls count when the entry is committed.
func (q *Queue) writeDeparture(entry *[]byte, f fate.Fate, n int) departure {
	d := departure{fate: f, n: n, logged: q.shard.countsFates()}
	if d.logged {
		*entry = record.AppendCount(*entry, record.Count{Queue: q.log.ID, Fate: f, Messages: uint64(n)})
	}
	return d
}

// count counts a departure that has taken effect, for the queue and for the node.
func (q *Queue) count(d departure) {
	if d.logged {
		q.log.Fates.AddLogged(d.fate, d.n)
	} else {
		q.log.Fates.AddUnlogged(d.fate, d.n)
	}
	q.host.store.Stats().Fates[d.fate].Add(uint64(d.n))
}

// CountUnlogged counts messages whose departure no log has. The queue's owner calls it.
func (q *Queue) CountUnlogged(f fate.Fate, n int) {
	if n > 0 {
		q.count(departure{fate: f, n: n})
	}
}

// Left implements state.QueueOwner.
func (q queueOwner) Left(f fate.Fate, logged bool) {
	if logged {
		q.host.store.Stats().Fates[f].Add(1)
	} else {
		q.CountUnlogged(f, 1)
	}
}

// countEnded counts the messages that end with the queue.
func (q *Queue) countEnded() {
	if q.ephemeral.IsProxy() || q.shard != nil && (q.shard.Replica.Recovering() || !q.shard.IsLeader()) {
		return
	}
	q.Items().Effects.TakeUnlogged(q.CountUnlogged)
	q.host.store.Stats().Fates[fate.Ended].AddAny(uint64(q.Removal().holds()))
}

// writeGone is writeSettled for items with several fates. Those beyond the list of fates are acknowledged.
func (q *Queue) writeGone(gone []queue.Item, fates []fate.Fate, died int) {
	for len(fates) > 0 {
		n := 1
		for n < len(fates) && fates[n] == fates[0] {
			n++
		}
		q.writeSettled(gone[:n], fates[0], died)
		gone, fates, died = gone[n:], fates[n:], 0
	}
	if len(gone) > 0 {
		q.writeSettled(gone, fate.Acknowledged, died)
	}
}

// A countAction counts a departure whose other record has no action of its own.
type countAction struct {
	queue *Queue
	departure
}

// writeCount writes and counts a departure. The entry that is being built has its other record.
func (q *Queue) writeCount(f fate.Fate, n int) {
	entry, _ := q.shard.Write(q.host.store.Now(), journal.None)
	q.shard.OnLazyCommit(&countAction{q, q.writeDeparture(entry, f, n)})
}

func (a *countAction) Commit(*Shard, int64, uint64) { a.queue.count(a.departure) }

func (a *countAction) Fail(_ *Shard, err error) {
	if commit.Repeats(err) { // Refused has written the other record again
		a.queue.writeCount(a.fate, a.n)
	}
}
