package offline

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// AddShards raises the number of shards of a data directory that no broker uses, and returns the number before. It writes to
// the log of the metadata alone, so that nothing expires or is delivered, and a crash leaves either number. The next start
// makes the new shards, and moves the retained messages of their slots.
func AddShards(ctx context.Context, o hub.Options, shards int) (before int, err error) {
	size, err := journal.NewestSegmentBytes(o.FS, o.Dir) // the caller may lack the broker's configuration
	if err != nil {
		return 0, err
	}
	o.Config.Storage.SegmentBytes = cmp.Or(size, o.Config.Storage.SegmentBytes)
	h, err := hub.OpenParts(o)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, h.Store.Shutdown(h.Metadata.Close)) }()
	if err := h.RecoverMetadata(); err != nil {
		return 0, err
	}
	if h.Store.HasPeers(h.Metadata.Roster()) || h.Metadata.Group().HasPeers() {
		return 0, errors.New("it is a member of a cluster, and only a single node can add shards")
	}
	if h.Metadata.Revision() == 0 {
		return 0, errors.New("no broker has started in it yet: set storage.shards instead")
	}
	current := h.Metadata.Slots()
	if current == nil {
		current = slot.Initial(h.Store.ShardGroups())
	}
	if shards == current.Shards() {
		return shards, nil
	}
	if err := h.Store.Journal().CheckSpace(); err != nil {
		return 0, fmt.Errorf("moving data to new shards needs free space: %w", err)
	}
	if err := h.StartMetadata(); err != nil {
		return 0, err
	}
	if err := h.Store.AwaitLeadership(h.Metadata.Leads()); err != nil {
		return 0, err
	}
	return current.Shards(), h.Metadata.AddShards(ctx, current, shards)
}
