package shard

import (
	"context"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
)

// A leader gives up the consumers of a silent node after two seconds, so that others get their deliveries. But the node may only pause:
// its clients then stay connected, and it registers their consumers again. So the queues that they may use do not count as unused until
// the node has registered, or its process has ended, or its clients must have been disconnected.

// An absence is the time in which a leader lacks the consumers of a node that may still have some.
type absence struct {
	sequence.Origin // the process is zero if it is not known
	since           time.Time

	queues map[*Queue]bool // the queues of the consumers that this leader has given up
	upTo   uint64          // of a node that has not registered with this leader: the id of the newest queue that it may use
}

func (a *absence) covers(q *Queue) bool { return a.queues[q] || q.id <= a.upTo }

// beginAbsence waits for a node. Reviews end the wait.
func (v *service) beginAbsence(a *absence) {
	a.since = time.Now()
	v.absences = append(v.absences, a)
	v.shard.gathers.Store(true)
}

// awaitUnregistered begins an absence for each member that has not registered with a new leader, with a lease or without.
func (v *service) awaitUnregistered() {
	st := v.shard.store
	for _, m := range st.forwarding.node.View().Roster.Members {
		if !slices.ContainsFunc(v.agents, func(a *agent) bool { return a.watermark.Member == m.Number && a.outlet.Epoch() != 0 }) {
			v.beginAbsence(&absence{Origin: sequence.Origin{Member: m.Number}, upTo: st.options.Revision()})
		}
	}
	v.endAbsences(v.isOver)
}

// isOver reports whether the node of an absence can have no consumers left.
func (v *service) isOver(a *absence) bool {
	return time.Since(a.since) >= replication.AbsenceTimeout ||
		v.shard.store.forwarding.node.Ended(replication.Process{Member: a.Member, ID: a.Process})
}

// endAbsences ends some absences, and has their queues removed if these are unused.
func (v *service) endAbsences(which func(*absence) bool) {
	s := v.shard
	v.absences = slices.DeleteFunc(v.absences, func(a *absence) bool {
		if !which(a) {
			return false
		}
		for _, q := range s.queues {
			if a.covers(q) && (q.auto || q.discardWhenEmpty) {
				s.touch(q)
			}
		}
		return true
	})
	s.gathers.Store(v.gathering != nil || len(v.absences) > 0)
}

// absences returns the absences that the queue's leader keeps. An exclusive queue has none: it ends with the lease of its node.
func (q *Queue) absences() []*absence {
	if q.shard == nil || q.shard.service == nil || q.Exclusive() {
		return nil
	}
	return q.shard.service.absences
}

// mayHaveAbsentConsumers reports whether the queue may have consumers that its leader lacks.
func (q *Queue) mayHaveAbsentConsumers() bool {
	return q.state.OnHold() || slices.ContainsFunc(q.absences(), func(a *absence) bool { return a.covers(q) })
}

// hasAbsentConsumers reports whether the leader has given up consumers of the queue that may return.
func (q *Queue) hasAbsentConsumers() bool {
	return slices.ContainsFunc(q.absences(), func(a *absence) bool { return a.queues[q] })
}

// confirmLock reports whether this node still leads the shard of a queue that it has locked for deletion, and otherwise ends the lock.
// A leader that has paused may have a successor, with which the queue is in use.
func (q *Queue) confirmLock() (holds bool) {
	if !q.forwards() {
		return true
	}
	s := q.shard
	var term uint64
	if s.Ask(func(s *Shard) { term = s.term }) && s.IsLeader() && s.store.CatchUp(context.Background(), s) == nil {
		q.do(func(q *Queue, _ int64) { holds = s.term == term && q.deleting != nil })
	}
	if !holds {
		q.PostponeRemoval()
	}
	return holds
}
