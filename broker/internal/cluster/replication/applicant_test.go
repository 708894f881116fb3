package replication_test

import (
	"reflect"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

func TestJoiningNodeTakesOnlyItsInvitation(t *testing.T) {
	for _, c := range []struct {
		name, cluster  string
		invitation     *replication.Invitation
		answers, joins bool
	}{
		{"no invitation", "c", nil, true, false},
		{"its own", "c", &replication.Invitation{Process: 7, Member: 4, Groups: 3}, false, true},
		{"for another process", "c", &replication.Invitation{Process: 8, Member: 4, Groups: 3}, true, false},
		{"without groups", "c", &replication.Invitation{Process: 7, Member: 4}, true, false},
		{"of another cluster", "other", &replication.Invitation{Process: 7, Member: 4, Groups: 3}, false, false},
	} {
		answers := false
		a := replication.JoiningNode{Cluster: "c", Endpoint: replication.Endpoint{Process: 7, Send: func(string, replication.Message) { answers = true }}}
		id, joins := a.Receive(replication.Message{Heartbeat: &replication.Heartbeat{Cluster: c.cluster, Report: &membership.Report{}, Invitation: c.invitation}})
		if answers != c.answers || joins != c.joins || joins && id.Member != 4 {
			t.Errorf("%s: answers: %t; joins: %t, as %+v", c.name, answers, joins, id)
		}
	}
}

func TestJoinSetsOldDataAside(t *testing.T) {
	disk := vfstest.NewCrash()
	old, id := replication.Identity{Cluster: "c", Member: 2, Groups: 3}, replication.Identity{Cluster: "c", Member: 4, Groups: 3}
	j := must.Get(replication.Join(journalOptions(disk), old))
	if err := j.AppendNow(journal.Record{Type: journal.HardState, Term: 5}); err != nil {
		t.Fatal(err)
	}
	must.Get(replication.Join(journalOptions(disk), id))
	for dir, want := range map[string]replication.Identity{"log": id, "log-before-member-4": old} {
		o := journalOptions(disk.Durable())
		o.Dir = dir
		j := must.Get(journal.Open(o))
		got, _, err := replication.ReadIdentity(j)
		if _, hasVote := j.State(journal.HardState, 0); err != nil || !reflect.DeepEqual(got, want) || hasVote != (want.Member == old.Member) {
			t.Errorf("%s: %+v, %v; has the old vote: %t", dir, got, err, hasVote)
		}
	}
}
