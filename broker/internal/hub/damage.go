package hub

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/node"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/scrub"
)

// IsDamage reports whether Open has failed because the data directory lacks data that it once had.
func IsDamage(err error) bool { return node.IsDamage(err) }

// RecordEnd is journal.Journal.RecordEnd.
func (h *Hub) RecordEnd(owner string) error { return h.store.Journal().RecordEnd(owner) }

// MarkVersion gives the metadata a checkpoint of the present format, unless it has one. Version 0.1.0 reads that file first and
// refuses it for its format. Otherwise it would take the records and checkpoints of shards for damage.
func (h *Hub) MarkVersion() { h.store.UpgradeMetadataCheckpoint() }

// Checkpoint makes a checkpoint of every group.
func (h *Hub) Checkpoint() { h.store.Checkpoint() }

// NewScrubber returns a scrubber for the hub's data. Its Run must end before Close.
func (h *Hub) NewScrubber(totals *scrub.Totals) *scrub.Scrubber { return h.store.NewScrubber(totals) }
