package shard

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// The feature level is raised in the log of the metadata first. The leader of each shard then repeats it in its own log, so
// that all replicas of the shard change their level at the same entry. A shard writes the kinds of a level only after it has
// applied that entry.

// FollowFeatureLevel has the shards that this node leads take the feature level of the metadata. It does not wait for them.
func (st *Store) FollowFeatureLevel() {
	for _, s := range st.shards {
		s.Post(featureLevelOp{})
	}
}

// featureLevelOp reports a new feature level of the metadata. A shard that does not serve finds the level when it begins to.
type featureLevelOp struct{}

func (featureLevelOp) Size() int64 { return 0 }
func (featureLevelOp) Abandon()    {}

func (featureLevelOp) Run(s *Shard, now int64) {
	if s.serving && !s.following.Load() {
		s.followFeatureLevel(now)
	}
}

// followFeatureLevel writes the feature level of the metadata if the shard has a lower one. Every leader calls it when it
// begins to serve: the one before may have ended between the two logs.
func (s *Shard) followFeatureLevel(now int64) {
	if level := s.store.options.FeatureLevel(); level > s.level {
		o := &recordOp{records: []record.Record{&record.FeatureLevel{Level: level}}}
		if s.client != nil {
			o.done = func(error) { s.Post(localOp((*Shard).beginService)) }
		}
		o.Run(s, now)
	}
}

// featureLevel applies a level. With that of claims every expiry begins anew: until then no log has said which clients are connected.
func (a *applier) featureLevel(rec *record.FeatureLevel) {
	s := a.shard
	bringsClaims := s.level < feature.Claims && rec.Level >= feature.Claims
	if s.level = max(s.level, rec.Level); bringsClaims && !s.recovering() {
		s.reportAllClaims()
	}
}

// checkLevel panics if a record that is being written is above the shard's feature level: an older replica, or an older
// version after a downgrade, could not read the log.
func (s *Shard) checkLevel(rec record.Record, encoded []byte) {
	allowed := s.level
	if _, raises := rec.(*record.FeatureLevel); raises {
		allowed = s.store.options.FeatureLevel()
	}
	if needed := record.LevelOf(encoded); needed > allowed {
		panic(fmt.Sprintf("shard %d: %T needs feature level %d, and the level is %d", s.number, rec, needed, allowed))
	}
}
