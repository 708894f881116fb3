package shard

import "github.com/turnstone-mq/turnstone/broker/cluster"

// UpgradeMetadataCheckpoint makes a checkpoint of the metadata of a node without peers, unless it has one of the present format.
func (st *Store) UpgradeMetadataCheckpoint() {
	var write func(func(cluster.Checkpoint, error))
	st.options.Metadata(func(g *cluster.Group) {
		if !g.HasPeers() && !g.HasCurrentCheckpoint() {
			write = g.Capture()
		}
	})
	if write != nil {
		st.compactor.Checkpoint(st.options.Metadata, write)
	}
}
