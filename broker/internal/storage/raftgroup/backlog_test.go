package raftgroup_test

import (
	"fmt"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// fillSegment commits entries up to the end of the leader's segment, and returns how many commits bypassed the page cache.
func (s *stage) fillSegment(settle bool) (direct uint64) {
	s.Helper()
	r := s.leader()
	before := r.journal.Stats().Direct
	for segment := r.journal.Newest(); r.journal.Newest() == segment; {
		name := fmt.Sprint("m", r.Applied())
		if s.commit(fmt.Sprintf("%s %1000d", name, 0)); settle {
			s.commit("-" + name)
		}
	}
	return r.journal.Stats().Direct - before
}

const (
	settled = true
	kept    = false
)

func TestBacklogIsWrittenThroughTheCache(t *testing.T) {
	s := newStage(t, 1, raftgroup.Options{})
	s.fillSegment(settled)
	s.fillSegment(settled)
	if s.fillSegment(settled) == 0 {
		t.Error("entries that are settled at once go through the cache")
	}
	s.fillSegment(kept)
	if n := s.fillSegment(kept); n > 0 {
		t.Errorf("%d commits of a backlog bypass the cache", n)
	}
}
