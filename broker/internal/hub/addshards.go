package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// AddShards raises the number of shards of a data directory that no broker uses, and returns the number before. It writes to
// the log of the metadata alone, so that nothing expires or is delivered, and a crash leaves either number. The next Open
// makes the new shards, and moves the retained messages of their slots.
func AddShards(ctx context.Context, o Options, shards int) (before int, err error) {
	size, err := journal.NewestSegmentBytes(o.FS, o.Dir) // the caller may lack the broker's configuration
	if err != nil {
		return 0, err
	}
	o.Config.Storage.SegmentBytes = cmp.Or(size, o.Config.Storage.SegmentBytes)
	h, err := newHub(o)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, h.store.Shutdown(h.metadata.Close)) }()
	if err := h.recoverMetadata(); err != nil {
		return 0, err
	}
	if h.store.HasPeers(h.metadata.Roster()) || h.metadata.Group().HasPeers() {
		return 0, errors.New("it is a member of a cluster, and only a single node can add shards")
	}
	if h.metadata.Revision() == 0 {
		return 0, errors.New("no broker has started in it yet: set storage.shards instead")
	}
	current := h.metadata.Slots()
	if current == nil {
		current = slot.Initial(h.store.ShardGroups())
	}
	if shards == current.Shards() {
		return shards, nil
	}
	if err := h.store.Journal().CheckSpace(); err != nil {
		return 0, fmt.Errorf("moving data to new shards needs free space: %w", err)
	}
	if err := h.startMetadata(); err != nil {
		return 0, err
	}
	if err := h.store.AwaitLeadership(h.metadata.Leads()); err != nil {
		return 0, err
	}
	return current.Shards(), h.metadata.AddShards(ctx, current, shards)
}
