package service

import (
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
)

// A leader gives up the consumers of a silent node after two seconds, so that others get their deliveries. But the node may only pause:
// its clients then stay connected, and it registers their consumers again. So the queues that they may use do not count as unused until
// the node has registered, or its process has ended, or its clients must have been disconnected. A second delivery does less harm
// than the deletion of a queue.

// An absence is the time in which a leader lacks the consumers of a node that may still have some.
type absence struct {
	sequence.Origin // the process is zero if it is not known
	since           time.Time

	queues map[*shard.Queue]bool // the queues of the consumers that this leader has given up
	upTo   uint64                // of a node that has not registered with this leader: the id of the newest queue that it may use
}

func (a *absence) covers(q *shard.Queue) bool { return a.queues[q] || q.Identity() <= a.upTo }

// beginAbsence waits for a node. Reviews end the wait.
func (v *service) beginAbsence(a *absence) {
	a.since = time.Now()
	v.absences = append(v.absences, a)
	v.mailbox.waits.Store(true)
}

// awaitUnregistered begins an absence for each member that has not registered with a new leader, with a lease or without.
func (v *service) awaitUnregistered() {
	st := v.shard.Store()
	for _, m := range v.server.node.View().Roster.Members {
		if !slices.ContainsFunc(v.agents, func(a *agent) bool { return a.watermark.Member == m.Number && a.outlet.Epoch() != 0 }) {
			v.beginAbsence(&absence{Origin: sequence.Origin{Member: m.Number}, upTo: st.Options.Revision()})
		}
	}
	v.endAbsences(v.isOver)
}

// isOver reports whether the node of an absence can have no consumers left.
func (v *service) isOver(a *absence) bool {
	return time.Since(a.since) >= replication.AbsenceTimeout ||
		v.server.node.Ended(replication.Process{Member: a.Member, ID: a.Process})
}

// endAbsences ends some absences, and has their queues removed if these are unused.
func (v *service) endAbsences(which func(*absence) bool) {
	s := v.shard
	v.absences = slices.DeleteFunc(v.absences, func(a *absence) bool {
		if !which(a) {
			return false
		}
		for q := range s.Queues {
			if a.covers(q) && q.Removal().IsAutomatic() {
				q.Touch()
			}
		}
		return true
	})
	v.mailbox.waits.Store(v.reregistration != nil || len(v.absences) > 0)
}

func (v *service) AbsentConsumers(q *shard.Queue) (has, may bool) {
	for _, a := range v.absences {
		has, may = has || a.queues[q], may || a.covers(q)
	}
	return has, may
}
