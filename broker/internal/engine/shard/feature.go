package shard

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// Level returns the shard's feature level. It writes the records of a level only after it has applied that level.
func (s *Shard) Level() feature.Level { return s.Replica.Members.Level }

// FollowFeatureLevel has the shards that this node leads take the feature level of the metadata. It does not wait for them.
func (st *Store) FollowFeatureLevel() {
	for _, s := range st.shards {
		s.Later(func(s *Shard, now int64) {
			if s.serving && s.IsLeader() { // otherwise it finds the level when it begins to serve
				s.followFeatureLevel(now)
			}
		})
	}
}

// followFeatureLevel writes the feature level of the metadata if the shard has a lower one. Every leader calls it when it
// begins to serve: the one before may have ended between the two logs.
func (s *Shard) followFeatureLevel(now int64) {
	if level := s.store.Options.FeatureLevel(); level > s.Level() {
		o := &RecordOp{Records: []record.Record{&record.FeatureLevel{Level: level}}}
		o.Done = func(error) { s.Later((*Shard).beginService) }
		o.Run(s, now)
	}
}

// checkLevel panics if a record that is being written is above the shard's feature level: an older replica, or an older
// version after a downgrade, could not read the log.
func (s *Shard) checkLevel(rec record.Record, encoded []byte) {
	allowed := s.Level()
	if _, raises := rec.(*record.FeatureLevel); raises {
		allowed = s.store.Options.FeatureLevel()
	}
	if needed := record.LevelOf(encoded); needed > allowed && (needed < feature.Locks || needed > feature.Supported) { // the hub decides about those; see record.kinds
		panic(fmt.Sprintf("shard %d: %T needs feature level %d, and the level is %d", s.Number(), rec, needed, allowed))
	}
}
