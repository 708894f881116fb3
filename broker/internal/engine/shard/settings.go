package shard

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Settings are a queue's behaviour, from its arguments and the policies that apply to it.
type Settings struct {
	queue.Options
	arguments.KeySource
	WorkSettings
	DeadLetter DeadLetterExchange // nil for none
	Durability journal.Durability // of messages stored in it
	Timeout    int64              // milliseconds that a consumer may hold a delivery; -1 when the queue has no timeout
	Expires    time.Duration      // the time after which an unused queue is removed; zero: never
}

// DeadLetterExchange is the destination of a queue's dead messages.
type DeadLetterExchange interface {
	Name() string
	// Takes reports whether there is an exchange for the items that have left for a reason.
	Takes(queue.DeathReason) bool
	// Waiting returns how many dead letters wait to be published.
	Waiting() int
	// Publish takes dead letters. It must not wait. It reports the outcome of each to the queue with DeadLetters.Sent.
	Publish(dead []deadletter.Letter)
}

// Identity is the part of a queue that never changes, besides its declaration.
type Identity struct {
	Declared  bool   // an object of the catalogue
	ID        uint64 // id of that object; zero for others
	Durable   bool   // a shard has it in its log
	Exclusive uint64 // origin of the only connection that may use it; zero for all connections
	OnRemoved func() // called after the removal; nil for none. It must not call the hub
}

// NewQueue makes a queue.
func (h *Host) NewQueue(name string, spec object.QueueSpec, i Identity) *Queue {
	q := h.newQueue(name)
	q.log.Declared, q.log.ID = i.Declared, i.ID
	q.auto, q.exclusive, q.onRemoved = spec.AutoDelete, i.Exclusive, i.OnRemoved
	q.SetSpec(spec)
	if i.Durable {
		q.shard = h.store.shards[h.store.slots.ShardAt(slot.Hash(h.Name(), name), i.ID)] // the id is the revision that created it
	}
	if q.begin(); i.Durable {
		q.adopt()
	}
	return q
}

// begin gives a new queue its state machine and its settings.
func (q *Queue) begin() {
	s := q.host.store.Options.Settings(q)
	q.log.Items = queue.New(s.Options)
	q.log.Items.Sources = &q.host.store.sources
	q.apply(s)
}

// Reconfigure sends a request that has the queue take its current settings, which its owner reads when it is its turn. The number of
// its priorities stays.
func (q *Queue) Reconfigure() { q.configure((*Queue).reconfigure) }

func (q *Queue) reconfigure(now int64) { q.setSettings(now, q.host.store.Options.Settings(q)) }

// Configure is Reconfigure with settings that the caller has computed, to spare the owner that work. Calls must not overlap.
func (q *Queue) Configure(s Settings) {
	q.configure(func(q *Queue, now int64) { q.setSettings(now, s) })
}

// configure submits a change of the settings. A follower catches up on it when it takes over.
func (q *Queue) configure(change step) {
	q.send(&leaderStep{change, func(error) {
		if q.unconfigured = true; q.ExistingSubQueue() != nil {
			q.ExistingSubQueue().unconfigured = true
		}
	}}, noWait)
}

func (q *Queue) setSettings(now int64, s Settings) {
	q.unconfigured = false
	q.Items().Configure(s.Options)
	q.apply(s)
	if q.shard == nil || q.shard.serving {
		q.DeadLetters().try(false)
	}
	if q.Items().Pump(now); q.ExistingSubQueue() != nil {
		q.ExistingSubQueue().reconfigure(now)
		q.ExistingSubQueue().Touch()
	}
}

func (q *Queue) apply(s Settings) {
	if q.durability = s.Durability; q.work != nil || s.WorkSettings != (WorkSettings{}) || s.DeadLetter != nil || s.KeySource != (arguments.KeySource{}) {
		w := q.working()
		w.WorkSettings, w.exchange, w.keys = s.WorkSettings, s.DeadLetter, s.KeySource
	}
	q.live.timeout.Store(s.Timeout)
	q.expiry.Set(s.Expires)
}

func (h *Host) newQueue(name string) *Queue {
	q := &Queue{view: view{host: h, name: name}}
	q.log.Host, q.log.Owner = h.Host, queueOwner{q}
	return q
}

// newBareQueue makes a queue to which no policy applies. A session's queue drops messages only if the configuration limits it.
func (h *Host) newBareQueue(s *state.Session) *Queue {
	q, o := h.newQueue(""), state.QueueOptions(s)
	if s != nil {
		limits := h.store.Limits()
		o.MaxLength, o.HasMaxLength = int64(limits.SessionQueueMessages), limits.SessionQueueMessages > 0
		o.MaxBytes, o.HasMaxBytes = limits.SessionQueueBytes, limits.SessionQueueBytes > 0
		q.log.Session, q.name, q.durability = s, "mqtt-subscription-"+s.ClientID(), h.store.Durability()
		if s.Expiry() == 0 { // it ends with this node
			q.durability = journal.None
		}
	}
	q.log.Items = queue.New(o)
	q.log.Items.Sources = &h.store.sources
	return q
}

// NewPlaceholder makes a transient queue to which no policy applies. It represents a shared subscription among the targets of
// exchanges, and holds nothing.
func (h *Host) NewPlaceholder(name string, shared any) *Queue {
	q := h.newBareQueue(nil)
	q.name, q.shared = name, &shared
	return q
}

// NewTransientSession makes a session that belongs to no shard.
func (h *Host) NewTransientSession(clientID string, owner auth.Identity, expiry uint32) *state.Session {
	return state.NewTransientSession(clientID, owner, expiry, func(s *state.Session) *state.Queue { return &h.newBareQueue(s).log })
}

// adopt gives a declared queue to its shard. During recovery there is no goroutine yet; later the shard's goroutine does it, before
// messages for the queue reach the shard.
func (q *Queue) adopt() {
	if !q.shard.started.Load() {
		q.shard.Replica.Queues.Add(&q.log)
		return
	}
	q.send(localStep(func(q *Queue, now int64) {
		if orphan := q.shard.Replica.Queues.Add(&q.log); orphan != nil {
			orphan.Owner.Inherited()
			if q.takeOver(now); q.ExistingSubQueue() != nil {
				q.ExistingSubQueue().takeOver(now)
			}
		}
	}), noWait)
}
