package retain

import "github.com/turnstone-mq/turnstone/broker/internal/model/message"

// Get returns the message of a topic, nil if there is none. It may have expired, and may be a stub.
func (s *Store) Get(topic string) *message.Message {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if it := s.topics.get(topic); it != nil {
		return it.record.message(it.topic)
	}
	return nil
}

// Bytes returns the sum of the messages' sizes.
func (s *Store) Bytes() (n int64) {
	for _, l := range s.topics.leaves {
		for _, it := range l.items {
			n += int64(it.record.message(it.topic).Size() + it.record.omitted())
		}
	}
	return n
}
