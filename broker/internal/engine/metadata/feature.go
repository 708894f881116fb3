package metadata

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// FeatureLevel returns the feature level, which only rises. It takes no lock.
func (s *Store) FeatureLevel() feature.Level { return feature.Level(s.level.Load()) }

// RaiseFeatureLevel raises the feature level, unless it is as high already. When it returns, the level is durable, and the
// shards follow. The caller has checked that all members support the level.
func (s *Store) RaiseFeatureLevel(ctx context.Context, level feature.Level) error {
	if level > feature.Supported {
		return errcode.Errorf(errcode.Precondition, "cannot raise the feature level to %d: this version supports levels up to %d", level, feature.Supported)
	}
	s.change.Lock()
	defer s.change.Unlock()
	switch {
	case level <= s.FeatureLevel():
		return nil
	case syncs.Closed(s.stop):
		return errcode.ErrClosed
	case ctx.Err() != nil:
		return ctx.Err()
	}
	if err := s.writer().beginChange(ctx); err != nil {
		return err
	}
	return s.writer().commit(ctx, featureLevelEntry(level))
}

func featureLevelEntry(level feature.Level) []byte {
	return binary.AppendUvarint([]byte{kindFeatureLevel}, uint64(level))
}

// cutLevel returns the feature level with which data begin, and the rest.
func cutLevel(data []byte) (_ feature.Level, rest []byte, err error) {
	in := codec.NewReader(data, errors.New("feature level is cut short"))
	level, err := feature.Parse(in.Uvarint())
	return level, in.Rest(), cmp.Or(in.Err(), err)
}

func (m machine) applyFeatureLevel(data []byte) error {
	level, _, err := cutLevel(data)
	if err == nil && level > m.FeatureLevel() {
		m.level.Store(uint32(level))
	}
	return err
}
