package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
)

// The state of a shard follows from its log alone. So a deletion in the catalogue takes effect in a shard only when
// the log of the shard has it: DropVirtualHost for a virtual host with its retained and delayed messages, sessions,
// producers and wills, and DeleteQueue for a queue. A later virtual host of the same name finds none of them after a
// restart, since a deletion is confirmed only when every shard has recorded it.
//
// If the process ended in between, recovery finds data in a log whose owner the catalogue lacks. It is kept as it
// was, as an orphan, and the shard writes the deletion before clients are admitted.

// dropOp writes the deletion of a virtual host. If the shard does not lead, or is deposed meanwhile, its leader does: every node
// installs the deletion. The name stands for a deleted host until then, in case that this node takes over.
type dropOp struct{ RecordOp }

// DropOp returns the operation that writes the deletion of a virtual host. Done may be nil.
func DropOp(s *Shard, h *state.Host, done func(error)) commit.Op[*Shard] {
	o := &dropOp{RecordOp{Host: h, Records: []record.Record{&record.DropVirtualHost{Name: h.Name()}}}}
	if done != nil {
		o.Done = func(err error) {
			if s.following.Load() {
				err = nil
			}
			done(err)
		}
	}
	return o
}

func (o *dropOp) Run(s *Shard, now int64) {
	if s.IsLeader() {
		s.Replica.Hosts()[o.Host.Name()] = o.Host
	} else if h := s.Replica.Hosts()[o.Host.Name()]; h != nil {
		h.Delete()
	}
	o.RecordOp.Run(s, now)
}

// dropDeleted writes the deletions that the catalogue made while the shard followed. The catalogue is current.
func (s leadership) dropDeleted(now int64) {
	for _, h := range s.Replica.Hosts() {
		if s.store.replicas.DeleteOrphan(h); h.Deleted() {
			DropOp(s.Shard, h, nil).Run(s.Shard, now)
		}
	}
	hasOrphans := false
	for q := range s.Queues {
		if hasOrphans = hasOrphans || q.IsOrphan(); q.log.Deleted {
			q.Removal().Close()
		}
	}
	if hasOrphans {
		term := s.term
		s.store.Running().Go(func() { s.dropOrphanedQueues(term) }) // ends when it has asked the catalogue, for which the shard must not wait
	}
}

// dropOrphanedQueues deletes the orphans that the catalogue has deleted. One that it still has stays: a transient
// queue of this node has its name.
func (s leadership) dropOrphanedQueues(term uint64) {
	declared := s.store.Options.DeclaredQueues()
	s.Later(func(s *Shard, _ int64) {
		for q := range s.Queues {
			if q.IsOrphan() && !declared[record.ParentID(q.log.ID)] && s.term == term {
				q.Removal().Close()
			}
		}
	})
}
