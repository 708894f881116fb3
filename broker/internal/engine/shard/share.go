package shard

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
)

// A session's queue keeps the messages of a shared subscription that has ended. When the session ends, they go to the other members, so
// it remembers the filter. From feature.Claims on that is part of the shard's state: the node that ends the session may have restarted.

// maxFormerShares is how many filters of ended shared subscriptions a session keeps in the state of its shard.
const maxFormerShares = 1024

// FormerShares returns the shared subscriptions that have ended, as far as the state of the shard has them, the oldest first.
func (s *Session) FormerShares() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.formerShares)
}

// noteFormerShares follows a change of subscriptions that is about to be applied. The newest filters displace the oldest.
func (s *Session) noteFormerShares(added map[string]router.Options, removed []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.formerShares = slices.DeleteFunc(s.formerShares, func(filter string) bool { _, again := added[filter]; return again })
	for _, filter := range removed {
		if _, had := s.subscriptions[filter]; had && router.IsShared(filter) {
			s.formerShares = append(s.formerShares, filter)
		}
	}
	s.formerShares = s.formerShares[max(0, len(s.formerShares)-maxFormerShares):]
}
