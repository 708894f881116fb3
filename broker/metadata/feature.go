package metadata

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/turnstone-mq/turnstone/broker/feature"
	"github.com/turnstone-mq/turnstone/broker/status"
)

// FeatureLevel returns the feature level, which only rises. It takes no lock.
func (s *Store) FeatureLevel() feature.Level { return feature.Level(s.level.Load()) }

// RaiseFeatureLevel raises the feature level, unless it is as high already. When it returns, the level is durable, and the
// shards follow. The caller has checked that all members support the level.
func (s *Store) RaiseFeatureLevel(ctx context.Context, level feature.Level) error {
	if level > feature.Supported {
		return status.Errorf(status.Precondition, "cannot raise the feature level to %d: this version supports levels up to %d", level, feature.Supported)
	}
	s.change.Lock()
	defer s.change.Unlock()
	switch {
	case level <= s.FeatureLevel():
		return nil
	case s.stopped():
		return status.ErrClosed
	case ctx.Err() != nil:
		return ctx.Err()
	}
	if err := s.beginChange(ctx); err != nil {
		return err
	}
	_, err := s.commit(ctx, featureLevelEntry(level))
	return err
}

func featureLevelEntry(level feature.Level) []byte {
	return binary.AppendUvarint([]byte{kindFeatureLevel}, uint64(level))
}

func (s *Store) applyFeatureLevel(data []byte) error {
	stored, n := binary.Uvarint(data)
	if n <= 0 {
		return errors.New("feature level is cut short")
	}
	level, err := feature.Parse(stored)
	if err == nil && level > s.FeatureLevel() {
		s.level.Store(uint32(level))
	}
	return err
}
