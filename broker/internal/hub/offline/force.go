package offline

import (
	"cmp"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/node"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// ForceNewCluster makes the data directory of a stopped member the only member of a cluster with another id, and returns the ends of its
// logs as it found them. All entries are kept, since those beyond the known commit index may have been confirmed. Entries that only other
// members have are lost. After a failure or a crash it must be called again. The member takes the name and address of a voter slot, unless
// that is zero.
func ForceNewCluster(o hub.Options, clusterID string, voterSlot membership.VoterSlot) ([]raftgroup.Tail, error) {
	size, err := journal.NewestSegmentBytes(o.FS, o.Dir) // the caller may lack the broker's configuration
	if err != nil {
		return nil, err
	}
	o.Config.Storage.SegmentBytes, o.Peers = cmp.Or(size, o.Config.Storage.SegmentBytes), nil
	var member uint64
	var tails []raftgroup.Tail
	err = withParts(o, func(h *hub.Parts) (err error) {
		member, tails, err = replication.ForceNewCluster(h.Store.Journal(), h.Store.Groups(), clusterID)
		if err != nil {
			return err
		}
		marker := node.NewShutdownMarker(o.FS, o.Dir)
		_, err = marker.Take() // other members may have delivered any message, also those of entries that were not applied here
		return err
	})
	if err != nil {
		return nil, err
	}
	return tails, withParts(o, func(h *hub.Parts) error { // only now the metadata replays its whole log, with the newest roster
		if err := h.RecoverMetadata(); err != nil {
			return err
		}
		return h.Metadata.ForceSoleMember(member, voterSlot)
	})
}
