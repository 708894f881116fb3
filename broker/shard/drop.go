package shard

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/control"
	"github.com/turnstone-mq/turnstone/broker/queue"
	"github.com/turnstone-mq/turnstone/broker/record"
	"github.com/turnstone-mq/turnstone/broker/retain"
)

// The state of a shard follows from its log alone. So a deletion in the catalogue takes effect in a shard only when
// the log of the shard has it: dropVirtualHost for a virtual host with its retained and delayed messages, sessions,
// producers and wills, and deleteQueue for a queue. A later virtual host of the same name finds none of them after a
// restart, since a deletion is confirmed only when every shard has recorded it.
//
// If the process ended in between, recovery finds data in a log whose owner the catalogue lacks. It is kept as it
// was, as an orphan, and the shard writes the deletion before clients are admitted.

// Drop deletes the data of a virtual host in every shard, and returns a function that waits until that is durable.
// Operations that are posted to a shard after Drop has returned run after the deletion.
func (h *Host) Drop() (wait func() error) { return h.dropIn(h.store.shards) }

func (h *Host) dropIn(shards []*Shard) (wait func() error) {
	h.deleted.Store(true)
	var all []<-chan error
	for _, s := range shards {
		all = append(all, s.send(h, &record.DropVirtualHost{Name: h.name}))
	}
	return func() (err error) {
		for _, done := range all {
			err = errors.Join(err, <-done)
		}
		return err
	}
}

// dropVirtualHost drops the shard's data of a virtual host.
func (s *Shard) dropVirtualHost(h *Host) {
	s.dropRetained(h)
	for sess := range s.sessions {
		if sess.host == h {
			s.dropSession(sess)
		}
	}
	maps.DeleteFunc(s.producers, func(_ uint64, p *Producer) bool { return p.host == h })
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
	for _, t := range topics {
		previous, _ := h.retained.Clear(t)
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

// hostOf returns the virtual host of a record in the log: an orphan when the catalogue does not have it.
func (s *Shard) hostOf(name string) *Host {
	h := s.hosts[name]
	if h == nil {
		h = s.store.hostOrOrphan(name)
		s.hosts[name] = h
	}
	return h
}

// knownHost is hostOf for a question: it returns nil for a virtual host without data.
func (s *Shard) knownHost(name string) *Host { return cmp.Or(s.hosts[name], s.store.host(name)) }

// queueOf returns the queue of a record in the log: an orphan when the catalogue does not have it; nil when it
// belonged to a session that has ended.
func (s *Shard) queueOf(id uint64) *Queue {
	s.sawSessionQueue(id)
	q := s.queues[id]
	if q == nil && id&sessionQueueBit == 0 && !control.Broken.IgnoreUnknownQueues {
		q = &Queue{host: s.store.unknownHost, id: id, shard: s, state: queue.New(queue.Options{NoDeadLetter: true})}
		if q.declaredQueue = s.declaredElsewhere(id); q.declaredQueue != nil {
			q.host, q.name, q.durability = q.declaredQueue.host, q.declaredQueue.name, q.declaredQueue.durability
		}
		s.queues[id] = q
	}
	return q
}

// dropOrphans writes the deletions that the catalogue has and the shards lack.
func (st *Store) dropOrphans() error {
	var wait []func() error
	for _, s := range st.shards {
		for name, h := range s.hosts {
			if st.host(name) == nil {
				wait = append(wait, h.dropIn([]*Shard{s}))
			}
		}
		s.Ask(func(s *Shard) {
			clear(s.hosts)
			for _, q := range s.queues {
				if q.host == st.unknownHost {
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
