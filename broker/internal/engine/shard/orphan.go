package shard

import (
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
)

// The state of a shard follows from its log alone, and the catalogue of a node may be behind or ahead of that log. A queue or a
// virtual host that the log has and the catalogue lacks is an orphan. It keeps its data, and does nothing else, until the
// catalogue declares it or a leader writes its deletion (drop.go).

// hostOf returns the virtual host of a record in the log. A name stands for the same one until the log drops it, or until
// the catalogue has a new one of that name.
func (s *Shard) hostOf(name string) *Host {
	h := s.hosts[name]
	if h == nil {
		h = s.store.hostOrOrphan(name)
		s.hosts[name] = h
	}
	return h
}

// superseded reports whether the catalogue has deleted the virtual host and made another one of its name.
func (h *Host) superseded() bool { return h.Deleted() && h.store.host(h.name) != nil }

// followHosts gives the data of superseded virtual hosts to their successors, on a follower. If the data is from before the
// deletion, a later entry drops it.
func (s *Shard) followHosts() {
	if slices.ContainsFunc(slices.Collect(maps.Values(s.hosts)), (*Host).superseded) {
		s.Group().ResetLive()
		must(s.replace(s.snapshot()().Pack()))
	}
}

// adoptHost hands the data under the name of a newly declared virtual host to it.
func (s *Shard) adoptHost(h *Host) {
	if s.following.Load() {
		s.followHosts()
	}
	if s.hosts[h.name] == h {
		s.reportClients(h)
		s.unpark(func(d delayed) bool { return d.host == h })
	}
}

// queueOf returns the queue of a record in the log; nil when it belonged to a session that has ended.
func (s *Shard) queueOf(id uint64) *Queue {
	s.sawSessionQueue(id)
	q := s.queues[id]
	if q != nil || id&sessionQueueBit != 0 || bugs.IgnoreUnknownQueues {
		return q
	}
	q = &Queue{host: s.store.unknownHost, id: id, shard: s, state: queue.New(queue.Options{NoDeadLetter: true})}
	if s.recovering() {
		q.declaredQueue = s.declaredElsewhere(id)
	}
	if d := q.declaredQueue; d != nil {
		q.host, q.name, q.durability = d.host, d.name, d.durability
	}
	s.queues[id] = q
	return q
}

func (q *Queue) isOrphan() bool { return q.host == q.host.store.unknownHost }

// adopt makes the shard the owner of a declared queue. During recovery there is no goroutine yet; later the shard's
// own goroutine does it.
func (s *Shard) adopt(q *Queue) {
	if !s.started.Load() {
		s.queues[q.id] = q
		return
	}
	// Messages for the queue reach the shard after this step.
	q.send(localStep(func(q *Queue, now int64) {
		orphan := s.queues[q.id]
		if s.queues[q.id] = q; orphan == nil {
			return
		}
		q.inherit(orphan)
		q.takeOver(now)
	}), noWait)
}

// inherit gives a new queue the contents of the orphan with its id. Their live bytes stay as they are.
func (q *Queue) inherit(orphan *Queue) {
	orphan.state.Snapshot(nil).Blocks(func(block []byte) { must(q.state.RestoreBlock(block, func(*queue.Item) {})) })
	orphan.state.EachAnnotation(q.state.RestoreAnnotations)
	q.state.SkipIDs(orphan.state.NextID())
	q.state.RestoreMaybeDelivered(orphan.state.MaybeDelivered())
	q.lastID, q.dead, q.held, q.used = orphan.lastID, orphan.dead, orphan.held, orphan.used
	orphan.closed = true
	for _, p := range q.shard.prepared {
		p.replaceQueue(orphan, q)
	}
}

func (p *preparedPart) replaceQueue(old, q *Queue) {
	for i := range p.enqueues {
		if p.enqueues[i].queue == old {
			p.enqueues[i].queue = q
		}
	}
	for i := range p.settled {
		if p.settled[i].queue == old {
			p.settled[i].queue = q
		}
	}
}
