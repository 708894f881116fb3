package barrier

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
)

const shards = 2

// stage has three processes with leases. Peer messages and reads move only in settle.
type stage struct {
	*testing.T
	nodes        []*node
	leases       visibility.Leases
	now          time.Time
	pending      []func()
	peerMessages int
	readErr      error
}

type node struct {
	*Barrier
	stage     *stage
	process   replication.Process
	applied   [shards]uint64
	announced []int
	deaf      bool // it gets no peer messages
}

func newStage(t *testing.T) *stage {
	s := &stage{T: t, now: time.Unix(1, 0)}
	for member := uint64(1); member <= 3; member++ {
		n := s.start(member, 10*member)
		s.nodes = append(s.nodes, n)
		s.leases.Apply(member, visibility.Lease{Process: n.self, State: visibility.Held})
	}
	return s
}

func (s *stage) start(member, process uint64) *node {
	n := &node{stage: s, process: replication.Process{Member: member, ID: process}}
	n.Barrier = New(Options{
		Peers: n, Shards: shards, Leases: func() visibility.Leases { return s.leases },
		Applied:        func(shard int) uint64 { return n.applied[shard] },
		AnnounceCommit: func(shard int) { n.announced = append(n.announced, shard) },
		ReadLeases:     func(done func(uint64, error)) { s.pending = append(s.pending, func() { done(100, s.readErr) }) },
	})
	return n
}

func (n *node) Self() replication.Process { return n.process }

func (n *node) SendPeerMessage(member uint64, _ replication.Service, data []byte) bool {
	s := n.stage
	s.peerMessages++
	s.pending = append(s.pending, func() {
		if to := s.nodes[member-1]; !to.deaf {
			to.Receive(n.process, data)
		}
	})
	return true
}

func (n *node) Broadcast(service replication.Service, data []byte) {
	for _, to := range n.stage.nodes {
		if to != n {
			n.SendPeerMessage(to.process.Member, service, data)
		}
	}
}

func (n *node) apply(shard int, index uint64) {
	n.applied[shard] = index
	n.Advance()
}

func (s *stage) settle() {
	for len(s.pending) > 0 {
		next := s.pending[0]
		s.pending = s.pending[1:]
		next()
	}
}

func (s *stage) tick(after time.Duration) {
	s.now = s.now.Add(after)
	for _, n := range s.nodes {
		n.Tick(s.now)
	}
}

func (s *stage) expect(passed <-chan struct{}, want bool, when string) {
	s.Helper()
	s.settle()
	got := false
	select {
	case <-passed:
		got = true
	default:
	}
	if got != want {
		s.Fatalf("%s: passed is %t", when, got)
	}
}

func TestRoundWaitsForEveryHolder(t *testing.T) {
	s := newStage(t)
	s.nodes[0].apply(1, 7)
	passed := s.nodes[0].Add(1, 7)
	s.nodes[1].apply(1, 8)
	s.nodes[2].apply(0, 9)
	s.nodes[2].apply(1, 6)
	s.expect(passed, false, "one node is behind")
	if owed := s.nodes[2].Owed(); !slices.Equal(owed, visibility.Positions{{Source: 1, Number: 7}}) || s.nodes[1].Owed() != nil {
		t.Errorf("it owes %v, and another one %v", owed, s.nodes[1].Owed())
	}
	if !slices.Equal(s.nodes[1].announced, []int{1}) {
		t.Errorf("announced the commits of %v", s.nodes[1].announced)
	}
	s.nodes[2].apply(1, 7)
	s.expect(passed, true, "all have applied")
}

func TestCallersShareRounds(t *testing.T) {
	s := newStage(t)
	first := s.nodes[0].Add(0, 0)
	var last <-chan struct{}
	for i := range 100_000 {
		last = s.nodes[0].Add(i%shards, uint64(i%3))
	}
	s.expect(first, true, "the first round")
	s.expect(last, false, "the second round")
	for _, n := range s.nodes {
		n.apply(0, 2)
		n.apply(1, 2)
	}
	if s.expect(last, true, "all have applied"); s.peerMessages != 8 {
		t.Errorf("%d peer messages, want two questions and two answers for each of two rounds", s.peerMessages)
	}
}

func TestLostPeerMessagesAndReadsAreRepeated(t *testing.T) {
	for name, lose := range map[string]func(*stage, bool){
		"question": func(s *stage, on bool) { s.nodes[1].deaf = on },
		"answer":   func(s *stage, on bool) { s.nodes[0].deaf = on },
		"read":     func(s *stage, on bool) { s.readErr = map[bool]error{true: errors.New("no quorum")}[on] },
	} {
		s := newStage(t)
		lose(s, true)
		passed := s.nodes[0].Add(0, 0)
		s.expect(passed, false, name+" was lost")
		lose(s, false)
		s.tick(time.Millisecond)
		s.expect(passed, true, name+" was repeated")
	}
}

func TestSilentHolderIsSkippedAfterItsFence(t *testing.T) {
	s := newStage(t)
	s.nodes[2].deaf = true
	passed, lease := s.nodes[0].Add(0, 0), s.leases[2]
	for _, lease.State = range []visibility.State{visibility.Ended, visibility.Fenced} {
		s.leases.Apply(50, lease)
		s.nodes[0].FollowLeases()
		s.expect(passed, lease.State == visibility.Fenced, "the lease has changed")
	}
}

func TestAnswerToAnEarlierProcessDoesNotCount(t *testing.T) {
	s := newStage(t)
	s.nodes[0].Add(0, 0)
	s.nodes[0] = s.start(1, 11)
	s.leases = s.leases[1:]
	s.nodes[0].applied[0] = 1
	s.expect(s.nodes[0].Add(0, 1), false, "only the earlier round has answers")
}

func TestAnswerWaitsForWritesBeforeTheChange(t *testing.T) {
	s := newStage(t)
	s.nodes[0].apply(0, 1)
	s.nodes[1].apply(0, 1)
	n, passed := s.nodes[2], s.nodes[0].Add(0, 1)
	s.settle()
	before := n.BeginWrite()
	n.apply(0, 1)
	n.BeginWrite() // is routed with the change
	if s.expect(passed, false, "a write has no outcome"); n.Owed() != nil {
		t.Errorf("a node that waits for a write owes %v", n.Owed())
	}
	n.EndWrite(before)
	s.expect(passed, true, "it has its outcome")
}

func TestAbandonedWriteTimesOut(t *testing.T) {
	s := newStage(t)
	w, passed := s.nodes[0].BeginWrite(), s.nodes[0].Add(0, 0)
	s.tick(0)
	s.tick(writeTimeout - 1)
	s.expect(passed, false, "before the timeout")
	s.tick(1)
	s.expect(passed, true, "after the timeout")
	s.nodes[0].EndWrite(w)
}

func TestFormatExample(t *testing.T) {
	m := message{kind: ask, round: 5, wanted: visibility.Positions{{Source: 1, Number: 300}}}
	if got := m.encode(); string(got) != "\x01\x05\x00\x01\xac\x02" {
		t.Errorf("% x", got)
	}
}

func FuzzMessage(f *testing.F) {
	for _, seed := range []string{"\x01\x05\x00\x01\xac\x02", "\x02\x05\x0a", "\x03\x00\x00\x01\x00", "\x01\x01\x00\x02\x00", "\x01\x80"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s := newStage(t)
		s.nodes[0].Receive(s.nodes[1].process, data)
		m, ok := decode(data, shards)
		if again, _ := decode(m.encode(), shards); ok && !reflect.DeepEqual(m, again) {
			t.Errorf("%+v became %+v", m, again)
		}
	})
}
