package shard

import (
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
)

// The state of a shard follows from its log alone. So a deletion in the catalogue takes effect in a shard only when
// the log of the shard has it: dropVirtualHost for a virtual host with its retained and delayed messages, sessions,
// producers and wills, and deleteQueue for a queue. A later virtual host of the same name finds none of them after a
// restart, since a deletion is confirmed only when every shard has recorded it.
//
// If the process ended in between, recovery finds data in a log whose owner the catalogue lacks. It is kept as it
// was, as an orphan (orphan.go), and the shard writes the deletion before clients are admitted.

// Drop deletes the data of a virtual host in every shard, and returns a function that waits until that is durable.
// Operations that are posted to a shard after Drop has returned run after the deletion.
func (h *Host) Drop() (wait func() error) { return h.dropIn(h.store.shards) }

func (h *Host) dropIn(shards []*Shard) (wait func() error) {
	h.deleted.Store(true)
	var all []<-chan error
	for _, s := range shards {
		done := make(chan error, 1)
		s.Post(s.dropping(h, func(err error) { done <- err }))
		all = append(all, done)
	}
	return func() (err error) {
		for _, done := range all {
			err = errors.Join(err, <-done)
		}
		return err
	}
}

// dropOp writes the deletion of a virtual host. If the shard does not lead, or is deposed meanwhile, its leader does: every node
// installs the deletion. The name stands for a deleted host until then, in case that this node takes over.
type dropOp struct{ recordOp }

func (s *Shard) dropping(h *Host, done func(error)) *dropOp {
	o := &dropOp{recordOp{host: h, records: []record.Record{&record.DropVirtualHost{Name: h.name}}}}
	if done != nil {
		o.done = func(err error) {
			if s.following.Load() {
				err = nil
			}
			done(err)
		}
	}
	return o
}

func (o *dropOp) Run(s *Shard, now int64) {
	if !s.following.Load() {
		s.hosts[o.host.name] = o.host
	} else if h := s.hosts[o.host.name]; h != nil {
		h.deleted.Store(true)
	}
	o.recordOp.Run(s, now)
}

// dropClients drops the shard's sessions and producers of a virtual host.
func (a *applier) dropClients(h *Host) {
	for sess := range a.shard.sessions {
		if sess.host == h {
			a.endClient(sess.queue.id)
		}
	}
	for id, p := range a.shard.producers {
		if p.host == h {
			a.endClient(id)
		}
	}
}

// dropDelayed drops the shard's delayed messages of a virtual host.
func (s *Shard) dropDelayed(h *Host) {
	of := func(e delayedEntry) bool {
		if e.Value.host != h {
			return false
		}
		s.undelay(e.Value)
		return true
	}
	for _, p := range s.prepared {
		p.delays, p.due = slices.DeleteFunc(p.delays, of), slices.DeleteFunc(p.due, of)
	}
	for d := range s.moving {
		if of(delayedEntry{Value: d}) {
			delete(s.moving, d)
		}
	}
	for _, e := range s.delays.Drop(func(d delayed) bool { return d.host == h }) {
		s.releaseWill(e.Value)
		s.undelay(e.Value)
	}
}

// dropRetained drops the shard's retained messages of a virtual host.
func (s *Shard) dropRetained(h *Host) {
	var topics []string
	h.retained.Each(func(topic string, _ retain.Position) {
		if s.store.ShardFor(h.name, topic) == s {
			topics = append(topics, topic)
		}
	})
	for _, previous := range h.retained.ClearAll(topics) {
		s.unretain(h, previous)
	}
	for _, all := range [...]positions{s.misplaced, s.unread} {
		for t := range all {
			if t.host == h {
				s.forgetPosition(all, t)
			}
		}
	}
}

// dropDeleted writes the deletions that the catalogue made while the shard followed. The catalogue is current.
func (s *Shard) dropDeleted(now int64) {
	for _, h := range s.hosts {
		if s.store.deleteOrphan(h); h.Deleted() {
			s.dropping(h, nil).Run(s, now)
		}
	}
	hasOrphans := false
	for _, q := range s.queues {
		if hasOrphans = hasOrphans || q.isOrphan(); q.deleted {
			q.close()
		}
	}
	if hasOrphans {
		term := s.term
		s.store.running.Go(func() { s.dropOrphanedQueues(term) }) // ends when it has asked the catalogue, for which the shard must not wait
	}
}

// dropOrphanedQueues deletes the orphans that the catalogue has deleted. One that it still has stays: a transient
// queue of this node has its name.
func (s *Shard) dropOrphanedQueues(term uint64) {
	declared := s.store.options.DeclaredQueues()
	s.Post(localOp(func(s *Shard, _ int64) {
		for id, q := range s.queues {
			if q.isOrphan() && !declared[id] && s.term == term {
				q.close()
			}
		}
	}))
}

// dropOrphans writes the deletions that the catalogue has and the shards lack, at a start without peers.
func (st *Store) dropOrphans() error {
	var wait []func() error
	for _, s := range st.shards {
		s.Ask(func(s *Shard) {
			for _, h := range s.hosts {
				if !h.declared() {
					wait = append(wait, h.dropIn([]*Shard{s}))
				}
			}
			for _, q := range s.queues {
				if q.isOrphan() {
					q.close()
				}
			}
		})
	}
	for _, done := range wait {
		if err := done(); err != nil {
			return fmt.Errorf("remains of a deleted virtual host: %w", err)
		}
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	clear(st.orphans)
	return nil
}

// writeDeletion records that a queue was deleted with its messages. Nothing else is written for it afterwards. No
// caller waits for it.
func (s *Shard) writeDeletion(q *Queue) {
	entry, _ := s.Write(s.store.Now(), q.durability)
	*entry = record.AppendDeleteQueue(*entry, q.id)
}
