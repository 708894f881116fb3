package hub

import (
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/lifecycle"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/migration"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// recover restores the hub from the log: the metadata first, since an item of a queue that no longer exists is void,
// then the shards.
func (h *Hub) recover() (err error) {
	defer h.store.RefuseReplay(&err)
	if err := h.recoverMetadata(); err != nil {
		return err
	}
	revision := h.metadata.Revision()
	h.store.MakeShards(h.metadata.Slots(), revision == 0)
	h.store.ObserveEphemerals(observer{h})
	runtime{h}.install(h.metadata.All(""), time.Time{})
	for _, v := range h.hosts {
		v.reviewTopology() // a binding or a policy may have come before the rights of its authors
	}
	h.metadata.BeginWatches()
	messages, err := h.store.Recover(h.metadata.Group(), h.adoptClients)
	h.metadata.ForgetPolicyChanges()
	h.past = nil
	if err == nil {
		h.logger.Info("recovered", "messages", messages, "revision", revision)
	}
	return err
}

func (h *Hub) recoverMetadata() (err error) {
	defer h.store.RefuseReplay(&err)
	if err := h.metadata.Recover(h.store.MetadataGroup); err != nil {
		return fmt.Errorf("recover metadata: %w", err)
	}
	return nil
}

// adoptClients takes over the producers and sessions in the log, and adds their subscriptions to the router.
func (h *Hub) adoptClients() {
	for _, v := range h.hosts {
		v.sessions.Adopt(v.state.Sessions)
		v.producers.Adopt(v.state.Producers)
		v.state.Sessions, v.state.Producers = nil, nil
	}
}

// settingsAt returns the settings that a queue had when an entry of a shard was written.
func (h *Hub) settingsAt(g *raftgroup.Group, index uint64, q *shard.Queue) shard.Settings {
	if h.past == nil {
		h.past = migration.NewPastPolicies(h.metadata, h.Configuration)
	}
	return h.past.SettingsAt(g, index, q)
}

// declaredQueues returns the ids of the queues in the catalogue.
func (h *Hub) declaredQueues() map[uint64]bool {
	ids := make(map[uint64]bool)
	for _, c := range h.metadata.All(object.KindQueue) {
		ids[c.After.ID] = true
	}
	return ids
}

// Parts are the storage of a hub that does not run, for package offline.
type Parts struct {
	Store    *lifecycle.Store
	Metadata *metadata.Store
	hub      *Hub
}

// OpenParts opens the journal, and recovers nothing.
func OpenParts(o Options) (*Parts, error) {
	h, err := newHub(o)
	if err != nil {
		return nil, err
	}
	return &Parts{h.store, h.metadata, h}, nil
}

// RecoverMetadata replays the log of the metadata.
func (p *Parts) RecoverMetadata() error { return p.hub.recoverMetadata() }

// StartMetadata starts the group of the metadata, after RecoverMetadata.
func (p *Parts) StartMetadata() error { return p.hub.startMetadata() }
