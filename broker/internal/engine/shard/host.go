package shard

import (
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/alarm"
)

// Host is the shards' state of a virtual host.
type Host struct {
	store    *Store
	name     string
	Hooks    Hooks
	retained *retain.Store
	memory   *alarm.Host    // nil in a detached store
	opening  syncs.KeyLocks // by MQTT client id, and by the names of producers

	observers atomic.Pointer[observers] // nil until Declare
	deleted   atomic.Bool               // nothing more is written for it
	delayed   delayedCount              // messages that wait for their time
	announced atomic.Int64              // retained messages of the broker itself, which do not count against the limit

	// The sessions and producers in the log, by their names; the hub takes them over after recovery.
	Sessions  map[string]*Session
	Producers map[string]*Producer
}

// Hooks are the functions that the shards need from the layer that knows names and permissions. All but Withhold may
// wait for shards.
type Hooks interface {
	// Remove takes a queue out of its virtual host.
	Remove(q *Queue)
	// RemoveUnused removes an unused queue that is locked for deletion.
	RemoveUnused(q *Queue)
	// Withhold returns the deliveries that the user of a session is permitted to get. It must not wait.
	Withhold(q *Queue, c *Consumer, ds []queue.Delivery) []queue.Delivery
	// MayPublishWill reports whether the user of a session may publish its will.
	MayPublishWill(s *Session, m *message.Message) bool
	// DeliverDue publishes messages whose time has come. From is the shard that they waited in; nil when they waited in memory.
	DeliverDue(from *Shard, run []DueMessage)
}

func newHost(st *Store, name string) *Host {
	h := &Host{
		store: st, name: name, retained: st.newRetained(),
		Producers: make(map[string]*Producer), Sessions: make(map[string]*Session),
	}
	if !st.detached() {
		h.memory = st.Pressure().Memory.NewHost(name)
	}
	return h
}

// Memory returns the memory of the virtual host's messages.
func (h *Host) Memory() *alarm.Host { return h.memory }

// Name returns the virtual host's name.
func (h *Host) Name() string { return h.name }

// Deleted reports whether the virtual host was deleted: nothing more is written for it.
func (h *Host) Deleted() bool { return h.deleted.Load() }

// Delayed returns how many messages wait for their time.
func (h *Host) Delayed() int { return int(h.delayed.Load()) }

// RetainedCount returns how many retained messages there are, without the broker's own.
func (h *Host) RetainedCount() int { return h.retained.Len() - int(h.announced.Load()) }

// Retained returns the retained messages.
func (h *Host) Retained() *retain.Store { return h.retained }

// Announce makes a message the retained one of its topic, in memory only.
func (h *Host) Announce(topic string, m *message.Message) {
	if _, existed := h.retained.Set(topic, m, retain.Position{}); !existed {
		h.announced.Add(1)
	}
}

// EndAnnouncement is the reverse of Announce.
func (h *Host) EndAnnouncement(topic string) {
	if _, existed := h.retained.Clear(topic); existed {
		h.announced.Add(-1)
	}
}

// DropTransientDelays drops the delayed messages that are in memory only.
func (h *Host) DropTransientDelays() { h.delayed.Add(-int64(h.store.transientDelays.Drop(h))) }

// Lock gives the caller the exclusive right to open and end the session of a client id, until Unlock.
func (h *Host) Lock(clientID string)   { h.opening.Lock(clientID) }
func (h *Host) Unlock(clientID string) { h.opening.Unlock(clientID) }

// Store returns the store of a virtual host.
func (h *Host) Store() *Store { return h.store }
