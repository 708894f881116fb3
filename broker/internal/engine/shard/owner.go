package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/alarm"
)

// replicaOwner is a Shard as the owner of its replica.
type replicaOwner struct{ *Shard }

var _ state.Owner = replicaOwner{}

func (s replicaOwner) NewQueue(h *state.Host, sess *state.Session, home *state.Queue) *state.Queue {
	q := HostOf(h).newBareQueue(sess)
	if q.shard = s.Shard; home != nil {
		q.name, q.durability = QueueOf(home).name, QueueOf(home).durability
	}
	return &q.log
}

func (s replicaOwner) CountLive(index uint64, bytes int64)          { s.Group().Entries.AddLive(index, bytes) }
func (s replicaOwner) CountStep()                                   { s.Group().CountStep() }
func (s replicaOwner) Read(ref queue.Ref) (*message.Message, error) { return s.bodies.Read(ref) }
func (s replicaOwner) DelaysChanged()                               { mover(s).announce() }
func (s replicaOwner) ClaimChanged(name string)                     { s.followDeletionClaim(name) }
func (s replicaOwner) MaxRetained() int                             { return s.store.Limits().RetainedMessages }

func (s replicaOwner) DocumentChanged(h *state.Host, key string) {
	if notify := s.store.Options.DocumentChanged; notify != nil && !s.Replica.Recovering() {
		notify(h.Name(), key)
	}
}

func (s replicaOwner) Releasing(rec *record.Release) {
	s.store.Options.Events.RaiseVersion(rec.EventVersion)
}

func (s replicaOwner) Fenced(f sequence.Fence, freed []record.Claim) {
	if !s.Replica.Recovering() {
		s.store.member.Fenced(s.Shard, f, freed)
	}
}

func (s replicaOwner) DecideItem(now int64, index uint64, q *state.Queue, it *queue.Item, m *message.Message) {
	rules := s.store.Options.SettingsAt(s.Group(), index, QueueOf(q))
	it.Expiry = rules.Expiry(now, it.Expiry)
	s.store.setKey(it, rules.KeySource, m)
}

// queueOwner is a Queue as the owner of its state.
type queueOwner struct{ *Queue }

var _ state.QueueOwner = queueOwner{}

// QueueOf returns the queue that a state belongs to.
func QueueOf(q *state.Queue) *Queue { return q.Owner.(queueOwner).Queue }

func (q queueOwner) EndEnqueue(it *queue.Item) { q.limits().removeInFlight(it.Key, it.BodySize()) }

func (q queueOwner) Enqueue(now int64, it *queue.Item) {
	q.Touch()
	if q.IsSubQueue() {
		q.Parent().DeadLetters().noteSetAside(queue.DeathReason(it.Priority), 1)
	}
	pooled := it.Message != nil && !it.Message.Owned
	switch {
	case pooled && it.Durable && q.holdsWithoutBodies() && q.Items().PassOnStored(it):
		return
	case it.Durable && !q.host.store.keepBody(q.Queue, int64(it.Size)):
		it.Message = nil
	case pooled:
		it.Message = q.shard.arenas.clone(it.Message)
	}
	q.Items().Enqueue(now, it)
}

// holdsWithoutBodies reports whether consumers may hold items whose bodies only the log has. A dead letter needs its body at hand,
// because its queue may be deleted before the letter is published.
func (q queueOwner) holdsWithoutBodies() bool { return q.active() && q.exchange() == nil }

func (q queueOwner) Changed() {
	if !q.shard.IsLeader() {
		q.Touch() // for its counts
	}
}

func (q queueOwner) Rejected() {
	if q.shard.serving && q.active() {
		q.later(func(q *Queue, _ int64) { q.DeadLetters().try(true) })
	}
}

// Clearing drops the state that only a leader has. The queue has no consumers.
func (q queueOwner) Clearing() {
	q.publishState()
	q.forgetBodies()
	q.examining, q.inFlight, q.flightSize = false, 0, 0
	if q.timer != nil {
		q.timer.Stop()
	}
}

func (q queueOwner) Inherited() {
	q.limits().setMemory(alarm.Usage{}, 0)
	backlog(q).end()
}

func (q queueOwner) Replaced() { q.publishState() }

func (q queueOwner) Dropped() {
	q.countEnded()
	if q.sealed && q.shard != nil {
		q.shard.endedEmpty.add(q.Identity())
	}
	q.Removal().Unlock()
	q.limits().setMemory(alarm.Usage{}, 0)
	backlog(q).end()
	if q.timer != nil {
		q.timer.Stop()
	}
	q.expiry.Set(0)
	q.cancelConsumers()
	if q.IsSubQueue() {
		q.ended.Store(true)
	}
	if q.shard != nil {
		q.forgetBodies()
	}
	q.log.Items = q.Items().Abandon() // routes keep the queue until their publisher's next message
	q.log.Dead.Abandon()
	q.log.Seen = nil
	q.hadConsumer, q.expired, q.discardWhenEmpty = false, false, false
	if q.onRemoved != nil {
		q.onRemoved()
	}
}
