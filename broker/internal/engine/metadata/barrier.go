package metadata

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// CatchUp returns when every change that was committed before the call is in force on this node. That needs a quorum, and
// Follow. It returns false if the store stops before.
func (s *Store) CatchUp() bool { return s.CatchUpUntil(nil) }

// CatchUpUntil is CatchUp that also returns false when ended is closed.
func (s *Store) CatchUpUntil(ended <-chan struct{}) bool {
	var index, applied uint64
	for {
		if index == 0 {
			index = s.installer().readIndex(ended)
		}
		if s.Ask(func(g *raftgroup.Group) { applied = g.Applied() }); index != 0 && applied >= index {
			return s.installer().awaitInstalled(ended)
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
func (s installer) readIndex(ended <-chan struct{}) uint64 {
	answer := make(chan uint64, 1)
	s.loop.Do(func(g *raftgroup.Group) { g.ReadIndex(func(index uint64, _ error) { answer <- index }) })
	select {
	case index := <-answer:
		return index
	case <-ended:
		return 0
	case <-s.stop:
		return 0
	}
}

// awaitInstalled waits until Follow has installed the entries that are applied.
func (s installer) awaitInstalled(ended <-chan struct{}) bool {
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
