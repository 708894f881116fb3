// Package retain holds the retained messages of one virtual host and returns those that match a topic filter, page by page, so
// that a filter that matches a million of them neither blocks other callers nor fills the memory.
//
// It has no goroutine, no clock and no I/O: expiry takes the time as an argument, and package shard, which calls it, makes
// its messages durable, and reads those that are not in memory (memory.go).
package retain

import (
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// Store maps topics to their retained messages. Its methods are safe for concurrent use; those that only read run side
// by side. It keeps copies of messages, in a form that is smaller than they are.
type Store struct {
	mu       sync.RWMutex
	topics   ordered // guarded by mu
	expiring expiry  // guarded by mu

	hidesStaged bool            // see NewReplica
	account     *budget.Account // see CountIn
	maxCached   func() int64    // see CountIn

	// Of messages on their way to the log, see staged.go.
	staged   ordered            // guarded by mu; the newest of each topic
	versions map[string]*staged // guarded by mu; nil while there are none
	version  uint64             // guarded by mu; of the newest
	growth   int                // guarded by mu; how many topics more there are when the log has all pending versions
}

// New returns an empty store.
func New() *Store { return new(Store) }

// NewReplica returns an empty store whose Match does not return staged messages: in a cluster other nodes would not, and the log may
// never get them.
func NewReplica() *Store { return &Store{hidesStaged: true} }

// Len returns how many messages there are.
func (s *Store) Len() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.topics.size
}

// Has reports whether a topic has a message.
func (s *Store) Has(topic string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.topics.get(topic) != nil
}

// Set makes m, which is at a place, the message of a topic, which is a valid topic name, and returns the place of the one
// before.
func (s *Store) Set(topic string, m *message.Message, at Position) (previous Position, existed bool) {
	r := newRecord(m, at, at.Index != 0 && !s.keeps(m))
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.topics.set(topic, r)
	if old == nil {
		s.account.Add(int64(len(r)) + topicBytes(topic))
		s.expiring.add(topic, m.Expiry)
		s.countLocked(topic, -1)
		return previous, false
	}
	before := old.message(topic)
	s.account.Add(int64(len(r) - len(old)))
	if before.Expiry != m.Expiry { // else the existing entry is right
		s.expiring.add(topic, m.Expiry)
		s.expiring.discard(before.Expiry, &s.topics)
	}
	previous, _ = old.place()
	return previous, true
}

// Clear leaves a topic without message, and returns the place of the one it had.
func (s *Store) Clear(topic string) (previous Position, existed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.clearLocked(topic)
}

// ClearAll is Clear for many topics, with one turn at the lock: shards that clear theirs at once would hand it over for each topic.
func (s *Store) ClearAll(topics []string) []Position {
	previous := make([]Position, len(topics))
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, topic := range topics {
		previous[i], _ = s.clearLocked(topic)
	}
	return previous
}

func (s *Store) clearLocked(topic string) (previous Position, existed bool) {
	old := s.topics.remove(topic)
	if old == nil {
		return previous, false
	}
	previous, _ = old.place()
	s.account.Add(-int64(len(old)) - topicBytes(topic))
	s.countLocked(topic, +1)
	s.expiring.discard(old.message(topic).Expiry, &s.topics)
	return previous, true
}

// Position returns where the message of a topic is; exists is false if there is none.
func (s *Store) Position(topic string) (at Position, exists bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	it := s.topics.get(topic)
	if it == nil {
		return at, false
	}
	at, _ = it.record.place()
	return at, true
}

// Due returns topics whose messages' time is over at now, in milliseconds since 1970: the earliest first, at most limit. It
// returns each once; Expired reports whether the topic still has that message, and Clear removes it.
func (s *Store) Due(now int64, limit int) (topics []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(topics) < limit {
		topic, ok := s.expiring.next(now, &s.topics)
		if !ok {
			break
		}
		topics = append(topics, topic)
	}
	return topics
}

// Expired reports whether the message of a topic was due at now, and no other is about to take its place.
func (s *Store) Expired(topic string, now int64) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	it := s.topics.get(topic)
	if v := s.versions[topic]; it == nil || v != nil && v.entered != 0 {
		return false
	}
	m := it.record.message(topic)
	return m.Expiry != 0 && m.Expiry <= now
}

// Each calls fn with every topic and the place of its message. fn must not call the store.
func (s *Store) Each(fn func(topic string, at Position)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, l := range s.topics.leaves {
		for i := range l.items {
			at, _ := l.items[i].record.place()
			fn(l.items[i].topic, at)
		}
	}
}
