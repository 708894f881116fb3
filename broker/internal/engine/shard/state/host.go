package state

import (
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// A Host is the state of a virtual host in all shards. It is safe for concurrent use.
type Host struct {
	// Owner is the value that package shard keeps for the host; nil in a detached replica.
	Owner any
	// Sessions and Producers are the clients that recovery has found, by their names. The hub takes them over.
	Sessions  map[string]*Session
	Producers map[string]*Producer

	name      string
	retained  *retain.Store
	observers atomic.Pointer[Observers] // nil until Observe
	deleted   atomic.Bool
	announced atomic.Int64    // retained messages of the broker itself, which do not count against the limit
	delayed   atomic.Int64    // messages that wait for their time
	waiting   atomic.Int64    // their bytes in the logs
	backlog   *budget.Account // counts their memory; may be nil
	documents atomic.Int64
	stored    atomic.Int64    // their bytes in the logs
	index     *budget.Account // counts their memory; may be nil
}

const (
	// retainedShare is the fraction of the memory budget up to which a virtual host keeps the payloads of small retained messages in memory.
	retainedShare = 8
	// delayedBytes is about how much memory the schedule takes for a message, with the index that a follower has.
	delayedBytes = 96
)

// NewHost returns a virtual host that counts its retained and delayed messages in a budget, unless that is nil.
func NewHost(name string, retained *retain.Store, b *budget.Budget) *Host {
	h := &Host{name: name, retained: retained, Sessions: make(map[string]*Session), Producers: make(map[string]*Producer)}
	if b != nil {
		retained.CountIn(b.Open(budget.Retained, name), func() int64 { return b.Limit() / retainedShare })
		h.backlog, h.index = b.Open(budget.Backlog, name), b.Open(budget.Documents, name)
	}
	return h
}

func (h *Host) closeAccounts() {
	h.retained.Close()
	h.backlog.Close()
	h.index.Close()
}

// Name returns the virtual host's name.
func (h *Host) Name() string { return h.name }

// Delete marks the virtual host as deleted: nothing more is written for it.
func (h *Host) Delete() { h.deleted.Store(true) }

// Deleted reports whether Delete was called.
func (h *Host) Deleted() bool { return h.deleted.Load() }

// Delayed returns how many messages wait for their time.
func (h *Host) Delayed() int { return int(h.delayed.Load()) }

// CountDelayed adds to the number of messages that wait for their time, and returns the new number.
func (h *Host) CountDelayed(n int64) int64 {
	h.backlog.Add(n * delayedBytes)
	return h.delayed.Add(n)
}

// DelayedBytes returns how many bytes the messages that wait for their time take in the logs.
func (h *Host) DelayedBytes() int64 { return h.waiting.Load() }

// CheckDelayedMemory returns an error if the memory budget has no room for n more delayed messages.
func (h *Host) CheckDelayedMemory(n int64) error {
	return h.backlog.CheckStored(n*delayedBytes, "a delayed message")
}

// Documents returns how many documents there are.
func (h *Host) Documents() int { return int(h.documents.Load()) }

// DocumentBytes returns how many bytes the documents take in the logs.
func (h *Host) DocumentBytes() int64 { return h.stored.Load() }

func (h *Host) countDocuments(n int, bytes int64) {
	h.documents.Add(int64(n))
	h.index.Add(bytes)
}

// CheckDocumentMemory returns an error if the memory budget has no room for new keys of so many bytes.
func (h *Host) CheckDocumentMemory(bytes int64) error {
	return h.index.CheckStored(bytes, "a document")
}

// Retained returns the retained messages.
func (h *Host) Retained() *retain.Store { return h.retained }

// RetainedCount returns how many retained messages there are, without the announcements.
func (h *Host) RetainedCount() int { return h.retained.Len() - h.Announcements() }

// Announcements returns how many topics have a message of Announce.
func (h *Host) Announcements() int { return int(h.announced.Load()) }

// Announce makes a message of the broker itself the retained message of its topic, in memory only.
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

// Observers tell the hub what the log has changed, whichever node has asked for the change. They do not get the records that this
// process applies with ApplyProposed: the hub knows these from the results of its own requests. The shard's goroutine calls them,
// after recovery; they must not wait for a shard.
type Observers struct {
	SessionObserver
	ProducerObserver
}

// A SessionObserver follows the durable sessions of a virtual host.
type SessionObserver interface {
	// SessionChanged reports a new or changed session, with the filters that were added, changed or removed.
	SessionChanged(s *Session, filters []string)
	SessionEnded(s *Session)
	// SessionLed reports that this node begins to lead the shard of a session.
	SessionLed(s *Session)
	// ClaimChanged reports that a claim was acquired for a client or freed since, or that this is not known. Fenced means
	// that its holder was lost.
	ClaimChanged(name string, fenced bool)
	// TaskEnded reports that a task of the broker, on any node, has released the claim of a name.
	TaskEnded(name string)
}

// A ProducerObserver follows the producers of a virtual host, as a SessionObserver follows its sessions.
type ProducerObserver interface {
	ProducerChanged(p *Producer)
	ProducerEnded(p *Producer)
	// ProducerClaimed is ClaimChanged.
	ProducerClaimed(name string)
}

// Observe sets the observers, when the catalogue has declared the virtual host.
func (h *Host) Observe(o *Observers) { h.observers.Store(o) }

// Observers returns the observers; nil for an orphan.
func (h *Host) Observers() *Observers { return h.observers.Load() }

// Declared reports whether the catalogue has, or had, the virtual host.
func (h *Host) Declared() bool { return h.Observers() != nil }
