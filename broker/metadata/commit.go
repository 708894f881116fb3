package metadata

import (
	"context"
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/catalog"
	"github.com/turnstone-mq/turnstone/broker/cluster"
	"github.com/turnstone-mq/turnstone/broker/journal"
	"github.com/turnstone-mq/turnstone/broker/status"
)

// proposal is one entry on its way through the log.
type proposal struct {
	applied []catalog.Change
	done    chan error
}

// commit writes a command of the catalogue, and returns its changes when they are in force.
func (s *Store) commit(ctx context.Context, command []byte) ([]catalog.Change, error) {
	applied, err := s.propose(append([]byte{kindCommand}, command...))
	if err != nil {
		return nil, err
	}
	s.runtime.Install(ctx, applied)
	s.watches.add(applied)
	return applied, nil
}

// propose writes an entry of the log, and returns its changes of objects when it is applied.
func (s *Store) propose(entry []byte) ([]catalog.Change, error) {
	s.checkLevel(entry[0])
	p := &proposal{done: make(chan error, 1)}
	if !s.loop.Do(func(g *cluster.Group) {
		if err := g.Propose(cluster.Proposal{Data: entry, Essential: true, Tag: p}); err != nil {
			p.done <- err
		}
	}) {
		return nil, status.ErrClosed
	}
	switch err := <-p.done; {
	case errors.Is(err, journal.ErrTooLarge):
		return nil, status.Errorf(status.Unavailable, "change of %d bytes does not fit into a segment of the log: send fewer objects at a time, or raise storage.segmentBytes", len(entry))
	case err != nil:
		return nil, status.Errorf(status.Unavailable, "change could not be stored: %v", err)
	}
	return p.applied, nil
}

// checkLevel panics if entries of a kind are above the feature level, other than the entry that raises it.
func (s *Store) checkLevel(kind byte) {
	if needed, known := levels[kind]; !known || needed > s.FeatureLevel() && kind != kindFeatureLevel {
		panic(fmt.Sprintf("metadata entry of kind %d at feature level %d", kind, s.FeatureLevel()))
	}
}
