package link

import (
	"maps"
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// discardTimeout is how long a node remembers that a request discards the messages of a link.
const discardTimeout = time.Minute

// A discardNote names the revision of a link that a request replaces or deletes with its messages. The run that tidies up may still
// have an earlier revision.
type discardNote struct {
	revision uint64
	at       time.Time
}

// AllowDiscard sets whether the next change or deletion of some links may delete the messages that wait for them at their peers.
func (s *Service) AllowDiscard(links []object.Key, isAllowed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.discards, func(_ object.Key, n discardNote) bool { return time.Since(n.at) > discardTimeout })
	for _, key := range links {
		if o, exists := s.options.Hub.Catalog().Get(key); exists && isAllowed {
			s.discards[key] = discardNote{o.Revision, time.Now()}
		} else {
			delete(s.discards, key)
		}
	}
}

// takeDiscard reports whether a revision of a link gives way to the next one, which is nil for none, by a request that discards.
func (s *Service) takeDiscard(o, next *object.Object) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, ok := s.discards[o.Key]
	if !ok || n.revision < o.Revision || next != nil && next.Revision <= n.revision {
		return false
	}
	if next != nil { // a later deletion needs its own word
		delete(s.discards, o.Key)
	}
	return true
}
