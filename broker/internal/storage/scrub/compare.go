package scrub

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

const (
	// CompareInterval is the time between two comparisons of a group's replicas.
	CompareInterval = time.Hour
	// answerTimeout is how long a leader collects the digests of its peers.
	answerTimeout = 30 * time.Second
)

// A comparison is this node's part as the leader of one group.
type comparison struct {
	due   time.Time // of its beginning, or of its end while sum is set
	index uint64
	sum   []byte
}

// compare answers a group's leader, and begins or ends this node's own comparison when that is due.
func (s *Scrubber) compare(id int, c *comparison) {
	own := s.o.Groups[id]
	var compute func() func()
	if own(func(g *raftgroup.Group) { compute = g.Digests.Take() }); compute != nil {
		answer := compute()
		own(func(*raftgroup.Group) { answer() })
	}
	switch {
	case time.Now().Before(c.due):
	case c.sum == nil:
		var sum func() []byte
		own(func(g *raftgroup.Group) { c.index, sum = g.Digests.BeginComparison() })
		if c.due = time.Now().Add(CompareInterval); sum != nil {
			c.sum, c.due = sum(), time.Now().Add(answerTimeout)
		}
	default:
		var answers map[uint64][]byte
		own(func(g *raftgroup.Group) { answers = g.Digests.EndComparison() })
		s.judge(id, c, answers)
		*c = comparison{due: time.Now().Add(CompareInterval)}
	}
}

// judge counts and reports the replicas whose digests differ from the leader's.
func (s *Scrubber) judge(id int, c *comparison, answers map[uint64][]byte) {
	var agree, differ []uint64
	for _, member := range slices.Sorted(maps.Keys(answers)) {
		if bytes.Equal(answers[member], c.sum) {
			agree = append(agree, member)
		} else {
			differ = append(differ, member)
		}
	}
	s.Compared.Add(uint64(len(answers)))
	if s.Mismatches.Add(uint64(len(differ))); len(differ) > 0 {
		s.o.Logger.Error("replicas differ from this node after the same entry; please report it", "group", id, "index", c.index, "differ", differ, "agree", agree)
	}
}
