package replication_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(n *node, old *vfstest.Crash)
		want   replication.Reason
		expels bool
	}{
		{"restart", func(*node, *vfstest.Crash) {}, 0, false},
		{"other cluster", func(n *node, _ *vfstest.Crash) { n.cluster = "other" }, replication.OtherCluster, false},
		{"old version", func(n *node, _ *vfstest.Crash) { n.supports = feature.Base }, replication.OldVersion, false},
		{"old version in a cluster of its level", func(n *node, _ *vfstest.Crash) {
			n.supports, n.s.roster.Level = feature.Claims, feature.Claims
		}, replication.OldVersion, false},
		{"old disk", func(n *node, old *vfstest.Crash) { n.disk = old }, replication.OldDisk, true},
		{"removed", func(n *node, _ *vfstest.Crash) { n.s.roster.Members = n.s.roster.Members[:2] }, replication.Removed, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newStage(t)
			n := s.nodes[2]
			old := n.disk.Durable()
			n.propose()
			s.tick(2)
			c.change(n, old)
			n.start(n.disk.Durable())
			s.tick(3)
			var got replication.Reason
			for _, l := range s.delivered {
				if l.Refusal != nil && l.Refusal.Process == n.process {
					got = l.Refusal.Reason
				}
			}
			if got != c.want || errors.As(n.expelled, new(*replication.Refusal)) != c.expels {
				t.Errorf("reason %d, want %d; expelled: %v", got, c.want, n.expelled)
			}
			heard := slices.ContainsFunc(s.delivered, func(l letter) bool { return l.To == n.process })
			if accepted := c.want == 0; heard != accepted || n.Verified() != accepted {
				t.Errorf("gets messages of groups: %t; verified: %t", heard, n.Verified())
			}
		})
	}
}

func TestOldDiskIsRefusedAfterARestartOfAll(t *testing.T) {
	s := newStage(t)
	n := s.nodes[2]
	old := n.disk.Durable()
	n.propose()
	s.tick(3) // peers write the end of a journal although nothing follows it
	n.disk = old
	for _, n := range s.nodes {
		n.start(n.disk.Durable())
	}
	s.tick(2)
	if s.nodes[0].expelled != nil || s.nodes[1].expelled != nil || n.expelled == nil {
		t.Errorf("expelled: %v, %v, %v", s.nodes[0].expelled, s.nodes[1].expelled, n.expelled)
	}
}

func TestMessagesOfEarlierProcessesAreIgnored(t *testing.T) {
	s := newStage(t)
	from, to := s.nodes[0], s.nodes[1]
	m := s.delivered[slices.IndexFunc(s.delivered, func(l letter) bool { return l.Process == from.process && l.To == to.process })].Message
	reaches := func() bool {
		s.tick(1)
		to.Receive(m)
		return len(to.inbox) > 0
	}
	if to.start(to.disk.Durable()); reaches() {
		t.Error("a message for an earlier process reaches its group")
	}
	if m.To = to.process; !reaches() {
		t.Error("a message for this process does not reach its group")
	}
	if from.start(from.disk.Durable()); reaches() {
		t.Error("a message from an earlier process reaches its group")
	}
}

func TestIdleNodesStopWriting(t *testing.T) {
	s := newStage(t)
	s.nodes[0].propose()
	s.tick(5)
	for _, n := range s.nodes {
		end := n.journal.End()
		if s.tick(20); n.journal.End() != end {
			t.Errorf("the journal of %s has grown from %v to %v", n.address, end, n.journal.End())
		}
	}
}
