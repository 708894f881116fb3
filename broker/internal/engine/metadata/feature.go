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

// A single node does not raise its feature level for an object that needs a higher one: the levels in between would have its shards
// work as in a cluster, and log transient messages. It marks the command with the level instead, and each checkpoint while such an
// object exists. Older versions refuse the mark as written by a newer one.

// allowedLevel returns the highest feature level that the objects of a request may need.
func (s writer) allowedLevel(a *applyRequest) feature.Level {
	if a.caller == nil {
		return feature.Readable
	}
	return s.FeatureLevel()
}

func markedEntry(level feature.Level, command []byte) []byte {
	return append(binary.AppendUvarint([]byte{kindMarked}, uint64(level)), command...)
}
