// Package raftgroup runs raft groups on the journal. It knows bytes: only the Machine to which an entry is applied knows its meaning.
//
// A Store has the data of all groups of one node: their entries in the one journal, and a checkpoint of each group's
// state. A Group is one raft group: consensus is go.etcd.io/raft/v3 with asynchronous storage writes, so that an
// entry is applied only when it is on this node's own disk. A group with this node as its only voter is the same
// code and the same files as one with three: nothing is converted when voters are added.
//
// # Callers and goroutines
//
// A Group has no goroutine and no lock: its owner, one goroutine, makes every call. The journal reports a finished write through
// GroupOptions.Notify; the owner passes it to HandleWritten and then calls Advance, as it does after Propose, Step and Tick.
// Advance hands entries to the journal, applies committed ones and sends messages. Loop is an owner for groups that have no other.
//
// # Peers
//
// Replicas exchange Messages, which may be lost. Besides raft's own, they carry snapshots (send.go, receive.go) and the bodies that
// a replica cannot read from its disk (repair.go). Package replication decides which nodes may exchange them, and who the members are.
//
// # Positions of entries
//
// The layers above identify an entry by its index: it is the same on every replica. Only this package knows its position
// in the journal (places), so the compactor can move live entries of an old segment without notifying the layers above. A
// segment is released when no group needs it: each of its entries is in a durable checkpoint, and it has no live bytes.
package raftgroup

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// Options of Open.
type Options struct {
	FS      vfs.FS
	Dir     string // of the journal; checkpoints lie beside its segments
	Journal *journal.Journal
	Logger  *slog.Logger
	Budget  *budget.Budget // counts and bounds the entries on their way between nodes; may be nil

	// Seed differs for every start of every node; zero draws one. Election timeouts follow from it.
	Seed uint64
	// MaxLagBytes is how much of the journal an absent peer may hold back. Beyond it the peer gets a snapshot; 1 GiB.
	MaxLagBytes int64
	// SnapshotRate is how many bytes a second each snapshot is sent with; 50 MB.
	SnapshotRate int64
}

const (
	defaultMaxLag       = 1 << 30
	defaultSnapshotRate = 50_000_000
)

// Store is the log and the checkpoints of a node's groups.
type Store struct {
	fs      vfs.FS
	dir     string
	journal *journal.Journal
	logger  *slog.Logger
	found   map[uint32][]found // records that Open found, until the group is made

	seed         uint64
	maxLag       int64
	snapshotRate int64

	sending  atomic.Int32             // snapshots
	shortage atomic.Bool              // see SetShortage
	admitted atomic.Int64             // see takesAdmitted
	full     atomic.Pointer[[]uint64] // see SetFull
	replaced replaced
	backlog  backlog
	memory   storeMemory
	gauges   sync.Map // *gauge by group ID
	suspects sync.Map // has the groups of TakeSuspect as its keys
}

// found is a record of a group that Open found.
type found struct {
	kind  journal.Type
	at    journal.Position
	index uint64
	term  uint64
}

// Open reads the journal's records of each group, without reading entries.
func Open(o Options) (*Store, error) {
	s := &Store{
		fs: o.FS, dir: o.Dir, journal: o.Journal, logger: cmp.Or(o.Logger, slog.New(slog.DiscardHandler)), found: make(map[uint32][]found),
		seed: cmp.Or(o.Seed, rand.Uint64()), maxLag: cmp.Or(o.MaxLagBytes, defaultMaxLag), snapshotRate: cmp.Or(o.SnapshotRate, defaultSnapshotRate),
	}
	s.memory.open(o.Budget)
	for _, segment := range s.journal.Segments() {
		err := s.journal.Index(segment.Sequence, func(x journal.Indexed) error {
			if isEntry(x.Type) || x.Type == journal.Relocation || x.Type == journal.Received {
				s.found[x.Group] = append(s.found[x.Group], found{x.Type, journal.Position{Segment: segment.Sequence, Offset: x.Offset}, x.Index, x.Term})
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Has reports whether the journal has records of a group.
func (s *Store) Has(group uint32) bool {
	_, has := s.journal.State(journal.Checkpoint, group)
	return has
}

// Replay applies the committed entries after the checkpoint to groups that were recovered and not started yet,
// reading each segment once.
func (s *Store) Replay(groups ...*Group) error {
	byID := make(map[uint32]*Group)
	from := s.journal.Newest() + 1
	for _, g := range groups {
		byID[g.id] = g
		if p := g.log.places.get(g.log.applied + 1); g.log.applied < g.replayTo() && p != gone {
			from = min(from, p.segment())
		}
	}
	err := s.journal.Replay(from, func(r journal.Record, at journal.Position) error {
		if g := byID[r.Group]; g != nil && isEntry(r.Type) {
			return g.replay(r, at)
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, g := range groups {
		if g.log.applied < g.replayTo() {
			return fmt.Errorf("group %d: entry %d is not in the journal: %w", g.id, g.log.applied+1, ErrDamaged)
		}
	}
	return nil
}

// ErrDamaged is the error of a journal and checkpoints that do not fit together. Nothing was changed.
var ErrDamaged = errors.New("the log is damaged; nothing was deleted")

// asDamage makes the error of a read one of damage, unless the process has only run out of a resource, or is too old.
func asDamage(err error) error {
	for _, other := range [...]error{ErrDamaged, feature.ErrNewer, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM} {
		if errors.Is(err, other) {
			return err
		}
	}
	return fmt.Errorf("%w: %w", err, ErrDamaged)
}

// ErrReleased is the error of a read after the log released an entry, or a part of it, which the machine did not
// need any more. That is no damage if a checkpoint refers to data that later entries replaced.
var ErrReleased = fmt.Errorf("it was released: %w", ErrDamaged)
