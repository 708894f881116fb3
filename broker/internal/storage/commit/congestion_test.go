package commit_test

import (
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// TestCongestedPipelineAnswersForItsGroup: a leader whose peers take no entries must not hold up the compactor of its node.
func TestCongestedPipelineAnswersForItsGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, stop := start(t, vfs.NewMemory())
		defer stop()
		defer s.PostToGroup((*raftgroup.Group).Stop)
		from := raftgroup.Members{Voters: []uint64{1}}
		for _, to := range []raftgroup.Members{{Voters: []uint64{1}, Learners: []uint64{2}}, {Voters: []uint64{1, 2}}} {
			s.AskGroup(func(g *raftgroup.Group) {
				if err := g.ChangeMembers(from, to); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
			from = to
		}
		s.Ask(func(s *text) {
			for name := string(make([]byte, 800<<10)); s.Group().Err() == nil && !s.Group().Congested(); s.Propose(0) {
				write{name: name}.Run(s, 0)
			}
		})
		synctest.Wait()
		congested := make(chan bool, 1)
		go s.AskGroup(func(g *raftgroup.Group) { congested <- g.Congested() })
		synctest.Wait()
		if len(congested) == 0 || !<-congested {
			t.Error("no answer during the congestion")
		}
	})
}
