package shard

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Settings are a queue's behaviour, from its arguments and the policies that apply to it.
type Settings struct {
	queue.Options
	arguments.KeySource
	DeadLetter DeadLetterExchange // nil: dead messages are dropped
	Durability journal.Durability // of messages stored in it
	Timeout    int64              // milliseconds that a consumer may hold a delivery; -1 when the queue has no timeout
	Expires    time.Duration      // the time after which an unused queue is removed; zero: never
}

// DeadLetterExchange is the destination of a queue's dead messages.
type DeadLetterExchange interface {
	Name() string
	// Waiting returns how many dead letters wait to be published.
	Waiting() int
	// Publish takes dead letters. It must not wait. It reports the outcome of each to the queue with SentDeadLetters.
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
	q := &Queue{host: h, name: name, auto: spec.AutoDelete, declared: i.Declared, id: i.ID, exclusive: i.Exclusive, onRemoved: i.OnRemoved}
	q.SetSpec(spec)
	s := h.store.options.Settings(q)
	q.state = queue.New(s.Options)
	q.apply(s)
	if i.Durable {
		q.shard = h.store.shardOfQueue(h.name, name, i.ID)
		q.shard.adopt(q)
	}
	return q
}

// SetSpec sets the queue's declared spec. Reconfigure brings it into force.
func (q *Queue) SetSpec(spec object.QueueSpec) { q.live.spec.Store(&spec) }

// Reconfigure has the queue take its current settings, which its owner reads when it is its turn. The number of its priorities stays.
func (q *Queue) Reconfigure() { q.send(configureQueue{}, noWait) }

// Configure is Reconfigure with settings that the caller has computed, to spare the owner that work. Calls must not overlap.
func (q *Queue) Configure(s Settings) { q.send((*setSettings)(&s), noWait) }

// setSettings is configureQueue with given settings.
type setSettings Settings

func (r *setSettings) handle(q *Queue, now int64) {
	q.unconfigured = false
	q.state.Configure(r.Options)
	q.apply(Settings(*r))
	q.state.Pump(now)
}

func (*setSettings) follow(q *Queue, _ int64, _ error) { q.unconfigured = true }

// Owner returns the origin of the only connection that may use the queue; zero unless it is exclusive.
func (q *Queue) Owner() uint64 { return q.exclusive }

func (q *Queue) apply(s Settings) {
	q.deadLetter, q.keySource, q.durability = s.DeadLetter, s.KeySource, s.Durability
	q.live.timeout.Store(s.Timeout)
	q.expiry.Set(s.Expires)
}
