// Package dedup has the deduplication entries by which a repeated message is stored once: a Set has the entries of one publisher in all
// shards, and a Table has the entries of all publishers in one shard.
package dedup

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
)

// A message of QoS 2 is published once, however often its publisher repeats it, and so is one of a Producer. Each
// shard that takes it writes a deduplication entry, with the publisher and its ID of the message, into the log entry
// that has the message: either both are durable or neither is. A repetition after a crash skips the shards that have
// the ID and reaches those that do not. PUBREL, or a producer's Settle, removes the IDs; PUBCOMP waits until that is
// durable, since the next message may have the same packet identifier. [MQTT-4.3.3-2], [MQTT5-4.3.3-8 to 12]

// A Shard has deduplication entries in its log.
type Shard = comparable

// Set has the IDs of a publisher's messages that were taken, and the shards that have them in the log.
type Set[S Shard] struct {
	mu       sync.Mutex
	messages byID[taken[S]] // guarded by mu
}

// taken is a message of a publisher that was taken, until no shard has its ID.
type taken[S Shard] struct {
	shards []S  // those that have its ID, or will have it
	void   bool // the publisher is done with it, and may use the ID for another message
}

// Add records that a shard has the ID of a message; with nil it records the message alone.
func (s *Set[S]) Add(id record.MessageID, shard S) {
	s.mu.Lock()
	defer s.mu.Unlock()
	x, _ := s.messages.get(id)
	if x.void {
		x = taken[S]{}
	}
	var none S
	if shard != none && !slices.Contains(x.shards, shard) {
		x.shards = append(x.shards, shard)
	}
	s.messages.put(id, x)
}

// Len returns how many IDs there are.
func (s *Set[S]) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.messages.len()
}

// Has reports whether a message was taken and is not completed.
func (s *Set[S]) Has(id record.MessageID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	x, ok := s.messages.get(id)
	return ok && !x.void
}

// Shards returns the shards that have the ID of a message, or will have it.
func (s *Set[S]) Shards(id record.MessageID) []S {
	s.mu.Lock()
	defer s.mu.Unlock()
	x, _ := s.messages.get(id)
	return slices.Clone(x.shards)
}

// Knows reports whether a message was taken and the log may still have its ID.
func (s *Set[S]) Knows(id record.MessageID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.messages.get(id)
	return ok
}

// All returns the messages whose IDs a shard may have.
func (s *Set[S]) All() []record.MessageID {
	s.mu.Lock()
	defer s.mu.Unlock()
	var ids []record.MessageID
	for id := range s.messages.all {
		ids = append(ids, id)
	}
	return ids
}

// void records that a publisher is done with messages, and returns the shards that have their IDs.
func (s *Set[S]) void(list []record.MessageID) (parts map[S][]record.MessageID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range list {
		x, _ := s.messages.get(id)
		if len(x.shards) == 0 {
			s.messages.delete(id)
			continue
		}
		for _, shard := range x.shards {
			if parts == nil {
				parts = make(map[S][]record.MessageID)
			}
			parts[shard] = append(parts[shard], id)
		}
		x.void = true
		s.messages.put(id, x)
	}
	return parts
}

// remove deletes messages whose IDs are no longer in the log, unless another message has the ID by now.
func (s *Set[S]) remove(list []record.MessageID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range list {
		if x, _ := s.messages.get(id); x.void {
			s.messages.delete(id)
		}
	}
}

// ByShard returns the messages that are not completed, by the shards that have their IDs.
func (s *Set[S]) ByShard() map[S][]record.MessageID {
	s.mu.Lock()
	defer s.mu.Unlock()
	in := make(map[S][]record.MessageID)
	for id, x := range s.messages.all {
		if x.void {
			continue
		}
		for _, shard := range x.shards {
			in[shard] = append(in[shard], id)
		}
	}
	return in
}

// Clear forgets all messages.
func (s *Set[S]) Clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.messages = byID[taken[S]]{}
}

// Complete has remove take deduplication entries out of the log of each shard that has them, and calls done when all have.
func (s *Set[S]) Complete(list []record.MessageID, remove func(in S, ids []record.MessageID, done func(error)), done func(error)) {
	parts := s.void(list)
	if len(parts) == 0 {
		done(nil)
		return
	}
	var all struct {
		waiting atomic.Int32
		err     atomic.Pointer[error]
	}
	all.waiting.Store(int32(len(parts)))
	partDone := func(err error) {
		if err != nil {
			all.err.Store(&err)
		}
		if all.waiting.Add(-1) > 0 {
			return
		}
		if err := all.err.Load(); err != nil {
			done(*err)
			return
		}
		s.remove(list)
		done(nil)
	}
	for shard, ids := range parts {
		remove(shard, ids, partDone)
	}
}

// DeletePackets is Complete for packet identifiers that no shard has.
func (s *Set[S]) DeletePackets(packets []uint16) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, packet := range packets {
		s.messages.delete(record.MessageID{Packet: packet})
	}
}

// A Message is the deduplication entry of a message that is being published; all its parts in a batch share it.
type Message struct {
	record.DedupKey
	Repeated bool   // the message may have been taken before
	Shards   uint16 // how many shards take the message
}
