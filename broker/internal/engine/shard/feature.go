package shard

import (
	"errors"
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

// RaiseLevel returns when all shards have the feature level of the metadata. It is for a node without peers, before Serve.
func (st *Store) RaiseLevel() error {
	level := st.FeatureLevel()
	outcomes := make(chan error, len(st.shards))
	for _, s := range st.shards {
		s.Post(&RecordOp{
			Records: []record.Record{&record.FeatureLevel{Level: level}},
			Admit: func() error {
				if s.Level() >= level {
					return errHasLevel
				}
				return nil
			},
			Done: func(err error) { outcomes <- err },
		})
	}
	var failures []error
	for range st.shards {
		if err := <-outcomes; !errors.Is(err, errHasLevel) {
			failures = append(failures, err)
		}
	}
	return errors.Join(failures...)
}

var errHasLevel = errors.New("the shard has the feature level already")

// followFeatureLevel writes the feature level of the metadata if the shard has a lower one. Every leader calls it when it
// begins to serve: the one before may have ended between the two logs.
func (s *Shard) followFeatureLevel(now int64) {
	if level := s.store.Options.FeatureLevel(); level > s.Level() {
		o := &RecordOp{Records: []record.Record{&record.FeatureLevel{Level: level}}}
		o.Done = func(error) { s.Later((*Shard).beginService) }
		o.Run(s, now)
	}
}

// checkLevel panics if a record that is being written is above the shard's feature level: a replica of the previous release could
// not read the log.
func (s *Shard) checkLevel(rec record.Record, encoded []byte) {
	needed, allowed := record.LevelOf(encoded), max(s.Level(), feature.Oldest)
	if needed > allowed {
		panic(fmt.Sprintf("shard %d: %T needs feature level %d, and the level is %d", s.Number(), rec, needed, allowed))
	}
}
