package retain

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// The store has every topic in memory, but only small messages, and those only while there is room. Of the others it has stubs, and the
// caller reads them from its log. So a topic that has a message can always get another one, and a start needs no more memory than is
// there: which messages are in memory is no part of the state.

const (
	// maxKept is the size of the largest message that stays in memory.
	maxKept = 4 << 10
	// alwaysKept is the size up to which a message takes hardly more memory than its stub.
	alwaysKept = 64
)

// topicBytes returns about how much memory a topic takes beside its record: its item in a leaf, and an entry for its expiry.
func topicBytes(topic string) int64 { return int64(len(topic)) + 96 }

// IsStub reports whether a message from a Store lacks its payload, properties, exchange and publisher, which only the log has.
func IsStub(m *message.Message) bool { return len(m.Payload) == 0 }

// LoadedBytes returns the size of a page from Match with what its stubs lack.
func (s *Store) LoadedBytes(page []*message.Message) (n int64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, m := range page {
		if n += int64(m.Size()); !IsStub(m) {
			continue
		}
		if it := s.topics.get(m.Topic()); it != nil {
			n += int64(it.record.omitted())
		}
	}
	return n
}

// CountIn has an empty store count its memory in an account. While that holds more than maxCached, new messages become stubs.
func (s *Store) CountIn(account *budget.Account, maxCached func() int64) {
	s.account, s.maxCached = account, maxCached
}

// Close closes the account of CountIn.
func (s *Store) Close() { s.account.Close() }

// keeps reports whether a message that is in the log stays in memory as well.
func (s *Store) keeps(m *message.Message) bool {
	size := int64(len(m.Payload) + len(m.Properties) + len(m.Exchange) + len(m.Publisher))
	if size <= alwaysKept || size > maxKept || s.account == nil {
		return size <= maxKept
	}
	return s.account.Used()+size <= s.maxCached() && s.account.Fits(size)
}

// CheckMemory returns an error if a message would add a topic for which the account has no room.
func (s *Store) CheckMemory(m *message.Message) error {
	topic := m.Topic()
	need := topicBytes(topic) + alwaysKept
	if len(m.Payload) == 0 || s.account.Fits(need) || s.HasOrStages(topic) {
		return nil
	}
	return s.account.CheckStored(need, "a retained topic")
}

// HasOrStages reports whether a topic has a message, or one is on its way.
func (s *Store) HasOrStages(topic string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.topics.get(topic) != nil || s.versions[topic] != nil
}

// Visible returns the message that Match returns for a topic, with its place; nil if there is none.
func (s *Store) Visible(topic string) (m *message.Message, at Position) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	it := s.staged.get(topic)
	if it == nil {
		it = s.topics.get(topic)
	}
	if it == nil {
		return nil, at
	}
	if m = it.record.message(it.topic); len(m.Payload)+it.record.omitted() == 0 {
		return nil, at
	}
	at, _ = it.record.place()
	return m, at
}
