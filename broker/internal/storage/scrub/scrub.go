// Package scrub finds damage while a broker runs, before a consumer or the next start does. It reads all segments and checkpoints
// slowly, and has the replicas of each group compare their digests (compare.go).
//
// It repairs nothing itself. A damaged checkpoint is written again from memory. A damaged segment is evacuated by the compactor: new
// checkpoints make its log unnecessary, its live entries are moved, those that cannot be read come from a peer, and the file is
// released. A segment is never patched: evacuation serves headers, footers, and dead and live entries alike, with or without peers.
package scrub

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/compaction"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

const (
	// Delay is the time from the start to the first pass and the first comparison.
	Delay = 10 * time.Minute
	// PassInterval is the time between two passes over the files.
	PassInterval = 24 * time.Hour
	// Rate is how many bytes a pass reads in a second.
	Rate = 4 << 20
	// RepairTimeout is how long a repair may take before the damage is reported as lasting.
	RepairTimeout = 5 * time.Minute

	stepInterval = 5 * time.Second // of comparisons, and of the checks of suspect and damaged files
)

// Options of New.
type Options struct {
	Journal   *journal.Journal
	Log       *raftgroup.Store
	Compactor *compaction.Compactor
	Groups    []compaction.Owner // by group id
	Logger    *slog.Logger
	Totals    *Totals
}

// Totals are a scrubber's counters.
type Totals struct {
	Bytes, Passes atomic.Uint64
	Found         atomic.Uint64 // damaged files
	Damaged       atomic.Int64  // of those, the ones that have not been replaced
	Compared      atomic.Uint64 // digests of peers
	Mismatches    atomic.Uint64
}

// A Scrubber checks the stored data of one node.
type Scrubber struct {
	*Totals
	o       Options
	damaged sync.Map // *finding by file
}

// A file is a segment, or else the checkpoint of a group.
type file struct {
	segment uint64
	group   int
}

func (f file) String() string {
	if f.segment != 0 {
		return fmt.Sprintf("segment %016x", f.segment)
	}
	return fmt.Sprintf("checkpoint of group %d", f.group)
}

type finding struct {
	cause error
	due   time.Time // of the next report; owned by the goroutine of review
}

// New returns a scrubber.
func New(o Options) *Scrubber { return &Scrubber{Totals: o.Totals, o: o} }

// Run checks until stop is closed. Passes and comparisons begin after a delay.
func (s *Scrubber) Run(delay time.Duration, stop <-chan struct{}) {
	var passes crash.Group
	defer passes.Wait()
	passes.Go(func() { // ends when stop is closed
		for wait := delay; syncs.Sleep(wait, stop); wait = PassInterval {
			s.pass(stop)
		}
	})
	comparisons := make([]comparison, len(s.o.Groups))
	for i := range comparisons { // one group at a time
		comparisons[i].due = time.Now().Add(delay + time.Duration(i)*stepInterval)
	}
	for syncs.Sleep(stepInterval, stop) {
		s.checkSuspects(stop)
		s.review()
		for i := range comparisons {
			s.compare(i, &comparisons[i])
		}
	}
}

// pass reads every file once.
func (s *Scrubber) pass(stop <-chan struct{}) {
	pace := func(bytes int) bool {
		s.Bytes.Add(uint64(bytes))
		return syncs.Sleep(time.Duration(bytes)*time.Second/Rate, stop)
	}
	for id := range s.o.Groups {
		s.checkCheckpoint(id, pace)
	}
	for _, segment := range s.o.Journal.Segments() {
		if syncs.Closed(stop) {
			return
		}
		s.checkSegment(segment.Sequence, pace)
	}
	if !syncs.Closed(stop) {
		s.Passes.Add(1)
	}
}

// checkSuspects reads, at full speed, the files in which a delivery, the compactor or a backup has met an error.
func (s *Scrubber) checkSuspects(stop <-chan struct{}) {
	pace := func(bytes int) bool {
		s.Bytes.Add(uint64(bytes))
		return !syncs.Closed(stop)
	}
	for id := range s.o.Groups {
		if s.o.Log.TakeSuspect(uint32(id)) {
			s.checkCheckpoint(id, pace)
		}
	}
	for _, sequence := range s.o.Journal.TakeSuspects() {
		if _, known := s.damaged.Load(file{segment: sequence}); !known {
			s.checkSegment(sequence, pace)
		}
	}
}

// checkCheckpoint reads the checkpoint of a group, and has it written again if it is damaged.
func (s *Scrubber) checkCheckpoint(id int, pace func(bytes int) bool) {
	own := s.o.Groups[id]
	var c raftgroup.Checkpoint
	own(func(g *raftgroup.Group) { c = g.Checkpoints.Newest() })
	if err := twice(func() error { return s.o.Log.VerifyCheckpoint(uint32(id), c, pace) }); errors.Is(err, raftgroup.ErrDamaged) {
		current := false
		if own(func(g *raftgroup.Group) { current = g.Checkpoints.Rewrite(c) }); current {
			s.found(file{group: id}, err)
		}
	}
}

// checkSegment reads a segment, and has it evacuated if it is damaged.
func (s *Scrubber) checkSegment(sequence uint64, pace func(bytes int) bool) {
	if err := twice(func() error { return s.o.Journal.Verify(sequence, pace) }); err != nil {
		s.found(file{segment: sequence}, err)
		s.o.Compactor.Evacuate(sequence)
	}
}

// twice repeats a check that fails: a single failed read is no damage.
func twice(check func() error) error {
	if check() == nil {
		return nil
	}
	return check()
}

func (s *Scrubber) found(f file, cause error) {
	if _, known := s.damaged.LoadOrStore(f, &finding{cause: cause, due: time.Now().Add(RepairTimeout)}); !known {
		s.Found.Add(1)
		s.Damaged.Add(1)
		s.o.Logger.Warn("a stored file is damaged; the broker tries to replace it", "file", f.String(), "error", cause)
	}
}

// review forgets the damaged files that have been replaced, and reports those that stay.
func (s *Scrubber) review() {
	for key, value := range s.damaged.Range {
		switch f, x := key.(file), value.(*finding); {
		case !s.remains(f):
			s.damaged.Delete(f)
			s.Damaged.Add(-1)
			s.o.Logger.Info("a damaged file has been replaced", "file", f.String())
		case time.Now().After(x.due):
			x.due = time.Now().Add(PassInterval)
			s.o.Logger.Error("a damaged file cannot be replaced: it has messages without another copy, or the disk is full; "+
				"turnstone check-data names their queues when the broker is stopped", "file", f.String(), "error", x.cause)
		}
	}
}

func (s *Scrubber) remains(f file) (remains bool) {
	if f.segment != 0 {
		return s.o.Journal.HasAny(f.segment, f.segment)
	}
	return !s.o.Groups[f.group](func(g *raftgroup.Group) { remains = g.Checkpoints.Rewrites() }) || remains
}
