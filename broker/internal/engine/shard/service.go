package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A Service takes the requests of all nodes at a leader in a cluster, for one term; see package service. The shard's goroutine calls it.
type Service interface {
	// Begin is called when the service has become the shard's, and End when the shard is deposed.
	Begin(now int64)
	End()
	// Proposing, Refused and Flush follow the methods of commit.State.
	Proposing(now int64)
	Refused(err error)
	Flush()

	// NoteCounts is called after each step of a queue, before its counts change.
	NoteCounts(q *Queue)
	// AwaitsRegistrations reports whether the leader still waits for the nodes to register their consumers. Its queues are on hold meanwhile.
	AwaitsRegistrations() bool
	// Unregistered estimates how many items of a queue on hold are with consumers that have not registered yet.
	Unregistered(q *Queue) int
	// AbsentConsumers reports whether a queue has consumers that the leader has given up and that may return, and whether it may have
	// any consumers that the leader lacks.
	AbsentConsumers(q *Queue) (has, may bool)
}

// Service returns the shard's present service; nil on a standalone node, and on a follower. The shard's goroutine calls it.
func (s *Shard) Service() Service { return s.service }

// beginService has a leader serve the clients of all nodes, as soon as its feature level allows.
func (s *Shard) beginService(now int64) {
	if s.service == nil && s.Level() >= feature.Oldest && s.serving && s.IsLeader() {
		if s.service = s.store.member.NewService(s); s.service != nil {
			s.service.Begin(now)
		}
	}
}

// endService ends the service of a deposed leader. Its clients learn of that from the next leader.
func (s *Shard) endService() {
	if s.service != nil {
		s.service.End()
		s.service = nil
	}
}

// service returns the service of the queue's shard, or nil.
func (q *Queue) service() Service {
	if q.shard == nil {
		return nil
	}
	return q.shard.service
}

// AnnounceCommit has a leader tell its followers its commit index at once. It is safe for concurrent use.
func (s *Shard) AnnounceCommit() {
	if s.started.Load() && s.IsLeader() {
		s.PostToGroup((*raftgroup.Group).AnnounceCommit)
	}
}
