package hub

import (
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/lifecycle"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/node"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/scratch"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/scrub"
)

// Storage shows and maintains the data of a hub, on disk and in memory.
type Storage struct{ store *lifecycle.Store }

// Storage returns the hub's storage.
func (h *Hub) Storage() Storage { return Storage{h.store} }

// BodyBytes returns how many bytes of durable messages queues hold in memory.
func (s Storage) BodyBytes() int64 { return s.store.BodyBytes() }

// MemoryBytes returns how many bytes of transient messages the broker holds.
func (s Storage) MemoryBytes() int64 { return s.store.Pressure().Memory.Used() }

// ScratchBytes returns the size of the files with evicted transient messages, and with the messages of stalled links.
func (s Storage) ScratchBytes() int64 { return s.store.Scratch().Bytes() }

// Scratch returns the store of those files. It writes new runs within a second.
func (s Storage) Scratch() *scratch.Store { return s.store.Scratch() }

// Alarm returns which resources are short, so that publishers wait; it is empty while there is enough of each.
func (s Storage) Alarm() string { return s.store.Pressure().Alarm() }

// Alarms reports whether memory and disk are short.
func (s Storage) Alarms() (memory, disk bool) { return s.store.Pressure().Alarms() }

// JournalStats returns the journal's counters.
func (s Storage) JournalStats() journal.Stats { return s.store.Journal().Stats() }

// JournalSegments returns how many segments the journal has.
func (s Storage) JournalSegments() int { return len(s.store.Journal().Segments()) }

// RaftProgress returns the progress of the raft groups: the metadata's, whose ID is zero, and then the shards'.
func (s Storage) RaftProgress() []raftgroup.Progress { return s.store.Groups().Progress() }

// Image returns the journal's directory as a crash of the process would leave it now, with everything that was confirmed
// before. Until the image was read or closed, the disk keeps files that are replaced meanwhile, and Close of the hub waits.
func (s Storage) Image() (*raftgroup.Image, error) { return s.store.Image() }

// RecordEnd is journal.Journal.RecordEnd.
func (s Storage) RecordEnd(owner string) error { return s.store.Journal().RecordEnd(owner) }

// Checkpoint makes a checkpoint of every group.
func (s Storage) Checkpoint() { s.store.Checkpoint() }

// Erase is lifecycle.Store.Erase.
func (s Storage) Erase(through uint64) (uint64, error) { return s.store.Erase(through) }

// IsErased reports whether the work of Erase has ended.
func (s Storage) IsErased(through uint64) bool { return !s.store.Journal().HasAny(1, through) }

// NewScrubber returns a scrubber for the hub's data. Its Run must end before Close.
func (s Storage) NewScrubber(totals *scrub.Totals) *scrub.Scrubber {
	return s.store.NewScrubber(totals)
}

// IsDamage reports whether Open has failed because the data directory lacks data that it once had.
func IsDamage(err error) bool { return node.IsDamage(err) }

// IsDiskFull reports whether the log has refused something for lack of room.
func IsDiskFull(err error) bool { return errors.Is(err, journal.ErrFull) }
