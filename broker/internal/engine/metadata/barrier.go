package metadata

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// CatchUpUntil returns when every change that was committed before the call is in force on this node. That needs a quorum, and
// Follow. It returns false if ended is closed, or the store stops, before.
func (s *Store) CatchUpUntil(ended <-chan struct{}) bool {
	var index, applied uint64
	for {
		if index == 0 {
			index = s.writer().readIndex(ended)
		}
		if s.Ask(func(g *raftgroup.Group) { applied = g.Applied() }); index != 0 && applied >= index {
			return s.writer().awaitInstalled(ended)
		}
		select {
		case <-time.After(raftgroup.TickInterval):
		case <-ended:
			return false
		case <-s.stop:
			return false
		}
	}
}

// readIndex returns the commit index of the leader; zero if none responds.
func (s writer) readIndex(ended <-chan struct{}) (index uint64) {
	answer := make(chan uint64, 1)
	s.loop.Do(func(g *raftgroup.Group) { g.ReadIndex(func(index uint64, _ error) { answer <- index }) })
	select {
	case index = <-answer:
	case <-ended:
	case <-s.stop:
	}
	return index
}

// awaitInstalled waits until Follow has installed the entries that are applied.
func (s writer) awaitInstalled(ended <-chan struct{}) bool {
	installed := make(chan struct{})
	select {
	case s.barriers <- installed:
	case <-ended:
		return false
	case <-s.stop:
		return false
	}
	select {
	case <-installed:
		return true
	case <-ended:
		return false
	}
}
