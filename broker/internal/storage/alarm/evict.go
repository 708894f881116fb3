package alarm

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/scratch"
)

// backlogs has all backlogs of a node.
type backlogs struct {
	limit       func() int64 // limits.backlogBytes; nil or zero for none
	freeShare   atomic.Int64 // of the disk, by its free space
	grown       atomic.Int64 // stored bytes that the backlogs have gained since freeShare was measured
	cannotSpill atomic.Bool  // the disk takes no more scratch data
	pressed     chan struct{}

	mu  sync.Mutex
	all map[*Backlog]struct{} // guarded by mu
}

func (bs *backlogs) init() {
	bs.all, bs.pressed = make(map[*Backlog]struct{}), make(chan struct{}, 1)
	bs.freeShare.Store(math.MaxInt64 / 4)
}

func (bs *backlogs) add(b *Backlog) {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	bs.all[b] = struct{}{}
}

func (bs *backlogs) remove(b *Backlog) {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	delete(bs.all, b)
}

func (bs *backlogs) list() []*Backlog {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	return slices.AppendSeq(make([]*Backlog, 0, len(bs.all)), maps.Keys(bs.all))
}

// wake has the monitor evict backlogs.
func (bs *backlogs) wake() {
	syncs.Offer(bs.pressed, struct{}{})
}

// growthFraction is the part of a share by which the backlogs may grow before the disk is measured again.
const growthFraction = 32

func (bs *backlogs) noteGrowth(bytes int64) {
	if bytes != 0 && bs.grown.Add(bytes) > bs.freeShare.Load()/growthFraction {
		bs.wake()
	}
}

func (bs *backlogs) maxBytes() int64 {
	if bs.limit == nil {
		return math.MaxInt64
	}
	return cmp.Or(bs.limit(), math.MaxInt64)
}

// diskShare returns how many bytes a backlog may store now.
func (bs *backlogs) diskShare() int64 { return min(bs.freeShare.Load(), bs.maxBytes()) }

// review follows the change of the shares.
func (bs *backlogs) review() {
	for _, b := range bs.list() {
		if b.review() {
			b.Queue.OnStall()
		}
	}
	bs.wake()
}

// Backlogs returns the backlogs of all queues that have had MinBacklog bytes, in no order.
func (m *Memory) Backlogs() []*Backlog { return m.backlogs.list() }

// mustEvict returns about how much memory an eviction frees; zero if there is no need for one.
func (b *Backlog) mustEvict() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.mustEvictLocked() || b.evicting.Load() {
		return 0
	}
	all, _ := b.evictableLocked()
	return all
}

// evict waits for an eviction of the backlog, unless the queue's owner is busy for long.
func (b *Backlog) evict(bytes int64, stop <-chan struct{}) {
	ended := make(chan struct{})
	b.evicting.Store(true)
	b.Queue.Evict(bytes, func() {
		b.evicting.Store(false)
		close(ended)
	})
	select {
	case <-ended:
	case <-stop:
	case <-time.After(evictTimeout):
	}
}

const (
	// evictTimeout is how long the other backlogs wait for a busy owner.
	evictTimeout = 100 * time.Millisecond
	// retryInterval is the time between two evictions while the disk takes no scratch data.
	retryInterval = 100 * time.Millisecond
	// evictInterval is the shortest time between two looks at all backlogs.
	evictInterval = 2 * time.Millisecond
)

// measureDisk sets the share of a backlog by the free space, and returns the free bytes.
func (m *Monitor) measureDisk() int64 {
	m.Memory.backlogs.grown.Store(0)
	_, free := m.journal.Room()
	used := int64(m.journal.Stats().Segments)*m.journal.SegmentBytes() + m.scratch.Bytes()
	m.Memory.backlogs.freeShare.Store(shareOf(used, m.journal.Usable(free)))
	return free
}

// RunEvictions moves backlogs out of memory whenever they fill too much of it, until stop is closed.
func (m *Monitor) RunEvictions(stop <-chan struct{}) {
	m.measureDisk() // a small disk can fill before the first review
	for {
		select {
		case <-m.Memory.backlogs.pressed:
		case <-stop:
			return
		}
		pause := evictInterval
		m.evict(stop)
		if m.Memory.backlogs.cannotSpill.Load() {
			pause = retryInterval
		}
		if !syncs.Sleep(pause, stop) {
			return
		}
	}
}

// evict evicts the largest backlogs until memory is no longer short. Each backlog gets at most one batch, so that all get their turns.
func (m *Monitor) evict(stop <-chan struct{}) {
	type candidate struct {
		*Backlog
		bytes int64
	}
	var largest []candidate
	for _, b := range m.Memory.Backlogs() {
		if n := b.mustEvict(); n > 0 {
			largest = append(largest, candidate{b, n})
		}
	}
	slices.SortFunc(largest, func(a, b candidate) int { return cmp.Compare(b.bytes, a.bytes) })
	room := m.flush()
	for _, b := range largest {
		if syncs.Closed(stop) {
			return
		}
		if b.mustEvict() == 0 {
			continue
		}
		b.evict(room-m.scratch.Unwritten(), stop)
		if room > 0 && m.scratch.Unwritten() >= room {
			room = m.flush()
		}
	}
	if m.flush() > 0 {
		m.compact()
	}
}

// flush writes the scratch data, and returns how many bytes the next batch may have.
func (m *Monitor) flush() (room int64) {
	err := m.scratch.Flush()
	if m.measureDisk() > 2*scratch.BatchBytes+m.limits().MessageBytes+m.journal.SegmentBytes() && err == nil {
		room = scratch.BatchBytes
	}
	wasUnable := m.Memory.backlogs.cannotSpill.Swap(room == 0)
	if err != nil && !wasUnable {
		m.logger.Error("cannot move messages from memory to the disk: the publishers of large backlogs wait", "error", err)
	}
	return room
}

func (m *Monitor) compact() {
	moved, err := m.scratch.Compact()
	if err != nil && !m.compactionFailed {
		m.logger.Error("cannot compact the scratch files", "error", err)
	}
	m.compactionFailed = err != nil
	if moved {
		m.Memory.backlogs.wake()
	}
}
