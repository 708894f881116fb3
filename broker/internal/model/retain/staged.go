package retain

import "github.com/turnstone-mq/turnstone/broker/internal/model/message"

// A message takes a while to get into the caller's log. Until then it is staged: Match returns it in place of its topic's
// message, which stays where it is in case that the log does not take the new one. An empty payload hides the message of
// the topic.
//
// Versions of one topic may reach the log in another order than they were staged in, since each publisher submits its
// messages by itself. The newest one counts: Admit rejects versions that come too late. It also rejects those that are too
// many, by the size of the store when the log has all that entered.

// staged is the state of the undecided versions of one topic.
type staged struct {
	newest  uint64
	entered uint64 // the newest that the log has, or gets
	open    int    // how many are not decided
	stays   bool   // the topic has a message when the log has the one that entered last
	stored  bool   // the topic has a message now; valid once a version has entered
}

// Stage makes m the message that Match returns for a topic, except in a replica, and returns its version. Each version ends with Unstage.
func (s *Store) Stage(topic string, m *message.Message) (version uint64) {
	var r record
	if !s.hidesStaged {
		r = newRecord(m, Position{}, false)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.versions[topic]
	if v == nil {
		if s.versions == nil {
			s.versions = make(map[string]*staged)
		}
		v = new(staged)
		s.versions[topic] = v
	}
	s.version++
	v.newest = s.version
	v.open++
	if r != nil {
		s.staged.set(topic, r)
	}
	return s.version
}

// Admission is the decision about a version that is about to be written to the log.
type Admission uint8

// The entries of Admit.
const (
	Written Admission = iota
	Late              // a newer version of the topic was written
	Refused           // there are as many messages as there may be
)

// Admit decides whether a version is written to the log. Stays means that it leaves the topic with a message; there may be
// at most limit such topics.
func (s *Store) Admit(topic string, version uint64, stays bool, limit int) Admission {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.versions[topic]
	if version < v.entered {
		return Late
	}
	stayed := v.stays
	if v.entered == 0 {
		v.stored = s.topics.get(topic) != nil
		stayed = v.stored
	}
	if stays && !stayed && s.topics.size+s.growth >= limit {
		return Refused
	}
	v.entered, v.stays = version, stays
	s.growth += number(stays) - number(stayed)
	return Written
}

// HasStaged reports whether messages are on their way to the log.
func (s *Store) HasStaged() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.versions) > 0
}

func number(b bool) int {
	if b {
		return 1
	}
	return 0
}

// countLocked corrects the expected growth when a topic got its message, or lost it. s.mu is held.
func (s *Store) countLocked(topic string, change int) {
	if v := s.versions[topic]; v != nil && v.entered != 0 {
		s.growth, v.stored = s.growth+change, change < 0
	}
}

// Unstage ends a version. If the log has it, the caller has called Set or Clear for it before.
func (s *Store) Unstage(topic string, version uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.versions[topic]
	if v.newest == version && !s.hidesStaged {
		s.staged.remove(topic)
	}
	if v.open--; v.open > 0 {
		return
	}
	if v.entered != 0 { // the log may have refused it
		s.growth -= number(v.stays) - number(v.stored)
	}
	if delete(s.versions, topic); len(s.versions) == 0 {
		s.versions = nil // it may have been large
	}
}
