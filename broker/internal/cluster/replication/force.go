package replication

import (
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// ErrNoMember is the error of a journal that has never been part of a cluster.
var ErrNoMember = errors.New("it belongs to a single node, which needs no quorum")

// ForceNewCluster makes the journal of a stopped member the only voter of all its groups, in a cluster with another id. It returns the
// member's number and the ends of the logs as it found them. The roster still has the former members.
//
// The id is written first: whatever a crash keeps of the rest, the former members are refused, and the call can be repeated.
func ForceNewCluster(j *journal.Journal, s *raftgroup.Store, clusterID string) (member uint64, tails []raftgroup.Tail, err error) {
	id, known, err := ReadIdentity(j)
	if err != nil {
		return 0, nil, err
	}
	if !known {
		return 0, nil, ErrNoMember
	}
	id.Cluster, id.positions = clusterID, nil
	records := []journal.Record{id.record()}
	for group := range uint32(id.Groups) {
		tail, forced, err := s.ForceSoleVoter(group, id.Member)
		if err != nil {
			return 0, nil, err
		}
		tails, records = append(tails, tail), append(records, forced...)
	}
	for _, r := range records { // only when every group has turned out to be usable
		if err := j.AppendNow(r); err != nil {
			return 0, nil, err
		}
	}
	return id.Member, tails, nil
}
