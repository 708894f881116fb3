package client

import (
	"cmp"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/alarm"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Host is the hub's handle of a virtual host in the shards.
type Host struct {
	*shard.Host
	store   *Store
	hooks   Hooks
	opening syncs.KeyLocks // by MQTT client id, and by the claims of producers

	// Seals counts the deletions that have found the virtual host empty, and have no outcome yet. Publishers are refused meanwhile.
	Seals atomic.Int32
	// writes counts the calls of BeginWrite that have not ended.
	writes atomic.Int32

	sessions  SessionObserver
	producers ProducerObserver
}

// Hooks are shard.Hooks in terms of handles.
type Hooks interface {
	Remove(q *Queue)
	RemoveUnused(q *Queue)
	MayPublishWill(s *state.Session, m *message.Message) bool
	DeliverDue(from *Shard, run []shard.DueMessage)
	// Withhold returns the deliveries that the user of a session is permitted to get. It must not wait.
	Withhold(q *Queue, c *Consumer, ds []queue.Delivery) []queue.Delivery
}

// A SessionObserver is a state.SessionObserver that remembers the sessions.
type SessionObserver interface {
	state.SessionObserver
	// SessionOf returns the present session of a client id; nil if there is none.
	SessionOf(clientID string) *state.Session
}

// A ProducerObserver is a state.ProducerObserver that remembers the producers.
type ProducerObserver interface {
	state.ProducerObserver
	// ProducerOf returns the present producer of a name; nil if there is none.
	ProducerOf(name string) *state.Producer
}

// AddHost returns a new virtual host, with the data that the logs have for it. Host.Declare follows.
func (st *Store) AddHost(name string, hooks Hooks) *Host {
	h := &Host{Host: st.Store.AddHost(name), store: st, hooks: hooks}
	h.Host.Hooks = callbacks{h}
	return h
}

// Declare completes a virtual host of AddHost. The observers get the clients that the shards have already.
func (h *Host) Declare(sessions SessionObserver, producers ProducerObserver) {
	h.sessions, h.producers = sessions, producers
	h.Host.Declare(&state.Observers{SessionObserver: sessionEnds{sessions, h.store}, ProducerObserver: producers})
}

// hostOf returns the handle of a declared virtual host.
func hostOf(h *shard.Host) *Host { return h.Hooks.(callbacks).host }

// callbacks passes the calls of the shards on to the Hooks of a host.
type callbacks struct{ host *Host }

func (c callbacks) Remove(q *shard.Queue)       { c.host.hooks.Remove(QueueOf(q)) }
func (c callbacks) RemoveUnused(q *shard.Queue) { c.host.hooks.RemoveUnused(QueueOf(q)) }

func (c callbacks) MayPublishWill(s *state.Session, m *message.Message) bool {
	return c.host.hooks.MayPublishWill(s, m)
}

func (c callbacks) DeliverDue(from *shard.Shard, run []shard.DueMessage) {
	c.host.hooks.DeliverDue(handleOf(from), run)
}

// sessionEnds keeps ended sessions from getting the deliveries of other nodes.
type sessionEnds struct {
	SessionObserver
	store *Store
}

func (o sessionEnds) SessionEnded(s *state.Session) {
	if o.store.cluster != nil {
		o.store.cluster.subscribers.follow(s)
	}
	o.SessionObserver.SessionEnded(s)
}

// State returns the state of the virtual host.
func (h *Host) State() *state.Host { return h.Host.Host }

// Store returns the store of the virtual host.
func (h *Host) Store() *Store { return h.store }

// Lock gives the caller the exclusive right on this node to open and end the session or producer of a name, until Unlock.
func (h *Host) Lock(name string) { h.opening.Lock(name) }

// Unlock is the reverse of Lock.
func (h *Host) Unlock(name string) { h.opening.Unlock(name) }

// NewQueue makes a queue.
func (h *Host) NewQueue(name string, spec object.QueueSpec, i shard.Identity) *Queue {
	return QueueOf(h.Host.NewQueue(name, spec, i))
}

// NewPlaceholder is shard.Host.NewPlaceholder.
func (h *Host) NewPlaceholder(name string, shared any) *Queue {
	return QueueOf(h.Host.NewPlaceholder(name, shared))
}

// ErrDeleted returns the error for a request to a deleted virtual host.
func (h *Host) ErrDeleted() error {
	return errcode.Errorf(errcode.NotFound, "vhost '%s' was deleted", h.Name())
}

// errEnded returns why a session or a producer has ended that the caller has just written.
func (h *Host) errEnded() error {
	if h.Deleted() {
		return h.ErrDeleted()
	}
	return ErrClaimLost
}

// CancelDelayed is the reverse of AdmitDelayed, for messages that were not handed over.
func (h *Host) CancelDelayed(n int64) { h.CountDelayed(-n) }

// CheckDelayedBytes returns an error if the virtual host's delayed messages have used up the share of a backlog.
func (h *Host) CheckDelayedBytes() error {
	if n := h.DelayedBytes(); n >= alarm.MinBacklog && n > h.Memory().DiskShare() {
		return errcode.Errorf(errcode.TooMany, "the delayed messages of vhost '%s' have %d bytes, and have used up the share of a backlog: wait until some are delivered, or enlarge the disk or limits.backlogBytes", h.Name(), n)
	}
	return nil
}

// AdmitDelayed counts n more delayed messages if the limit, the disk and the memory budget allow them.
func (h *Host) AdmitDelayed(n int64) error {
	if n == 0 {
		return nil
	}
	if err := cmp.Or(h.CheckDelayedMemory(n), h.CheckDelayedBytes()); err != nil {
		return err
	}
	limit := int64(h.store.Limits().DelayedMessages)
	if h.CountDelayed(n) > limit {
		h.CountDelayed(-n)
		return errcode.Errorf(errcode.TooMany, "vhost '%s' has %d delayed messages, as many as limits.delayedMessages allows", h.Name(), limit)
	}
	if err := h.CheckSeals(); err != nil {
		h.CountDelayed(-n)
		return err
	}
	return nil
}

// CheckSeals returns an error while the virtual host has Seals. A deletion adds its seal before it counts messages, and a publisher has its
// message counted before it calls this, so at least one of them sees the other.
func (h *Host) CheckSeals() error {
	if h.Seals.Load() == 0 {
		return nil
	}
	return errcode.Wrapf(errcode.Unavailable, queue.ErrSealed, "vhost '%s' is being deleted", h.Name())
}

// BeginWrite precedes the storing of a document or a persistent session, and fails while the virtual host has Seals. Unless it fails,
// EndWrite follows when this node's replica has the result.
func (h *Host) BeginWrite() error {
	h.writes.Add(1)
	err := h.CheckSeals()
	if err != nil {
		h.EndWrite()
	}
	return err
}

// EndWrite is the reverse of BeginWrite.
func (h *Host) EndWrite() { h.writes.Add(-1) }

// IsWriting reports whether a write has begun on this node and not ended. A deletion asks after it has added its seal, and counts afterwards.
func (h *Host) IsWriting() bool { return h.writes.Load() > 0 }
