package alarm

import (
	"sync"
	"sync/atomic"
)

// A backlog is what one queue keeps. It has a share of the disk and a share of the memory, and only its own publishers wait when it
// has used up a share.
//
// As in package budget, a share follows the room that is still free: a backlog may be as large as the free room, which makes half of
// an empty room. In the last eighth of the room it may have only a 32nd of the free room, so that hundreds of stalled queues leave
// room for the queues that keep up.
const (
	reserveFraction = 8
	smallFraction   = 32
)

// shareOf returns how large a backlog may be while a room has so many used and free bytes.
func shareOf(used, free int64) int64 {
	free = max(free, 0)
	if free > (used+free)/reserveFraction {
		return free
	}
	return free / smallFraction
}

// MinBacklog is the size in bytes from which a queue needs a Backlog. A Backlog also ignores changes of fewer bytes.
const MinBacklog = 4 << 10

// resumeFraction is the part of its share by which a full backlog must shrink before its publishers go on.
const resumeFraction = 16

// A full backlog takes the messages of publishers that must not wait until it has grown by an overrunFraction, or by minOverrun bytes.
const (
	overrunFraction = 8
	minOverrun      = 1 << 20
)

// A Queue is the owner of a Backlog.
type Queue interface {
	// Evict frees memory, and calls Backlog.Set. It moves at most so many bytes to scratch files, and one message more. It may return
	// before it calls ended, and never calls that if the queue is gone.
	Evict(bytes int64, ended func())
	// OnStall is called each second while the backlog stays full and eviction cannot change that. It must not block.
	OnStall()
}

// Usage is the size of a backlog in bytes.
type Usage struct {
	Stored    int64 // messages on disk
	Transient int64 // messages that only memory has
	Index     int64 // the memory for the places of the messages
}

func (u Usage) memory() int64 { return u.Transient + u.Index }
func (u Usage) total() int64  { return u.Stored + u.memory() }

// isNear reports whether a usage differs too little from another one to matter.
func (u Usage) isNear(o Usage) bool {
	distance := func(a, b int64) int64 { return max(a-b, b-a) }
	return u == o || u != Usage{} && max(distance(u.Stored, o.Stored), distance(u.Transient, o.Transient), distance(u.Index, o.Index)) < MinBacklog
}

// A Backlog compares the size of one queue with its shares. Only the queue's owner calls Set, Evicted and Close; any goroutine may call
// the other methods. A nil Backlog is empty.
type Backlog struct {
	Queue    Queue // immutable
	host     *Host
	last     Usage // the owner's copy of usage
	full     atomic.Pointer[fullness]
	evicting atomic.Bool // the queue has not ended its eviction

	mu     sync.Mutex
	usage  Usage // guarded by mu
	floor  int64 // guarded by mu; the memory that the last complete eviction has left, or less
	closed bool  // guarded by mu
}

// A fullness is the state of a backlog while it is full.
type fullness struct {
	over    chan struct{} // closed at the end
	least   int64         // guarded by Backlog.mu; the smallest size that the backlog has had
	reviews int           // guarded by Backlog.mu; how often the monitor has found it full
}

// NewBacklog returns the empty backlog of a queue. The caller closes it.
func (h *Host) NewBacklog(q Queue) *Backlog {
	b := &Backlog{Queue: q, host: h.opened()}
	h.memory.backlogs.add(b)
	return b
}

// Set records the present size.
func (b *Backlog) Set(u Usage) {
	if u.isNear(b.last) {
		return
	}
	b.host.memory.backlogs.noteGrowth(u.Stored - b.last.Stored)
	b.last = u
	b.mu.Lock()
	defer b.mu.Unlock()
	b.setLocked(u, min(b.floor, u.memory()))
	if b.mustEvictLocked() {
		b.host.memory.backlogs.wake()
	}
}

// Evicted records that the present memory of the backlog cannot be evicted.
func (b *Backlog) Evicted() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.setLocked(b.usage, b.usage.memory())
}

func (b *Backlog) setLocked(u Usage, floor int64) {
	evictable, spillable := b.evictableLocked()
	b.usage, b.floor = u, floor
	nowEvictable, nowSpillable := b.evictableLocked()
	b.host.evictable.Add(nowEvictable - evictable)
	if nowSpillable != spillable {
		b.host.memory.spillable.Add(nowSpillable - spillable)
	}
	b.judgeLocked()
}

// evictableLocked estimates how much memory an eviction frees: in all, and of transient messages.
func (b *Backlog) evictableLocked() (all, transient int64) {
	all = b.usage.memory() - b.floor
	return all, min(all, b.usage.Transient)
}

// evictFraction is the part of the free memory that backlogs may fill with what they could evict. They then have a quarter of their room,
// so eviction begins long before any backlog is full.
const evictFraction = 3

func (b *Backlog) mustEvictLocked() bool {
	h, m := b.host, b.host.memory
	all, transient := b.evictableLocked()
	switch {
	case all < MinBacklog:
		return false
	case transient > 0 && m.spillable.Load() > m.transientRoom()/evictFraction:
		return true
	}
	return h.evictable.Load() > h.room()/evictFraction || b.full.Load() != nil && b.exceedsMemoryLocked(resumeFraction)
}

// exceeds reports whether a size is beyond a share, which a margin other than zero reduces by that fraction.
func exceeds(size, share, margin int64) bool {
	if margin != 0 {
		share -= share / margin
	}
	return size >= MinBacklog && size > share
}

func (b *Backlog) exceedsMemoryLocked(margin int64) bool {
	m := b.host.memory
	return exceeds(b.usage.memory(), b.host.share(), margin) || exceeds(b.usage.Transient, shareOf(m.Used(), m.transientRoom()), margin)
}

// judgeLocked decides whether the backlog is full.
func (b *Backlog) judgeLocked() {
	f, margin := b.full.Load(), int64(0)
	if f != nil {
		margin = resumeFraction
	}
	isFull := !b.closed && (exceeds(b.usage.Stored, b.host.memory.backlogs.diskShare(), margin) || b.exceedsMemoryLocked(margin))
	switch {
	case isFull && f != nil:
		f.least = min(f.least, b.usage.total())
	case isFull:
		b.full.Store(&fullness{over: make(chan struct{}), least: b.usage.total()})
		b.host.full.Add(1)
	case f != nil:
		b.full.Store(nil)
		b.host.full.Add(-1)
		close(f.over)
	}
}

// Full returns a channel that is closed when the backlog has room again; nil if it has room now.
func (b *Backlog) Full() <-chan struct{} {
	if b == nil {
		return nil
	}
	if f := b.full.Load(); f != nil {
		return f.over
	}
	return nil
}

// IsOverrun reports whether the backlog has grown much since it became full.
func (b *Backlog) IsOverrun() bool { return b.Growth() > 1 }

// Growth returns how much the backlog has grown since it became full. It is 0 for a backlog with room, and above 1 for one that is overrun.
func (b *Backlog) Growth() float64 {
	grown, overrun := b.grown()
	if overrun == 0 {
		return 0
	}
	return float64(grown) / float64(overrun)
}

// grown returns the bytes that a full backlog has gained, and the bytes that overrun it. Both are zero for a backlog with room.
func (b *Backlog) grown() (bytes, overrun int64) {
	if b.Full() == nil {
		return 0, 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	f := b.full.Load()
	if f == nil {
		return 0, 0
	}
	return b.usage.total() - f.least, max(f.least/overrunFraction, minOverrun)
}

// Leeway returns how many bytes a full backlog may gain until its Growth is one half. It is zero for a backlog with room.
func (b *Backlog) Leeway() int64 {
	grown, overrun := b.grown()
	return overrun/2 - grown
}

// Share returns how much memory a backlog of the virtual host may have now.
func (b *Backlog) Share() int64 { return b.host.share() }

// A Status describes a backlog to operators.
type Status struct {
	Usage
	// Fill is how much of its nearest limit the backlog has used up, from 0 to 1. A limit is the size at which the growing backlog would meet
	// its shrinking share.
	Fill float64
	// Full means that the backlog's publishers wait for its consumers, and not only for an eviction.
	Full bool
}

// Status returns the present status.
func (b *Backlog) Status() Status {
	if b == nil {
		return Status{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	s := Status{Usage: b.usage, Full: b.isStalledLocked()}
	if s.Full {
		s.Fill = 1
		return s
	}
	all := &b.host.memory.backlogs
	disk := min((s.Stored+all.freeShare.Load())/2, all.maxBytes())
	memory := (b.usage.memory() + b.host.share()) / 2
	s.Fill = min(1, max(float64(s.Stored)/float64(max(disk, 1)), float64(b.floor)/float64(max(memory, 1))))
	return s
}

// isStalledLocked reports whether the backlog is full, and no eviction will change that.
func (b *Backlog) isStalledLocked() bool {
	if b.full.Load() == nil {
		return false
	}
	all := &b.host.memory.backlogs
	evictable, _ := b.evictableLocked()
	return evictable < MinBacklog || all.cannotSpill.Load() || exceeds(b.usage.Stored, all.diskShare(), resumeFraction)
}

// review follows the change of the shares, once a second. It reports whether the backlog has been stalled for a whole second.
func (b *Backlog) review() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.judgeLocked()
	if !b.isStalledLocked() {
		return false
	}
	f := b.full.Load()
	f.reviews++
	return f.reviews > 1
}

// Close follows the end of the queue. It is idempotent.
func (b *Backlog) Close() {
	if b == nil {
		return
	}
	b.host.memory.backlogs.remove(b)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	b.setLocked(Usage{}, 0)
}

// DiskShare returns how many bytes a backlog may store now.
func (h *Host) DiskShare() int64 { return h.memory.backlogs.diskShare() }

// NoteGrowth records stored bytes that belong to no Backlog, so that the shares follow them soon.
func (h *Host) NoteGrowth(bytes int64) { h.memory.backlogs.noteGrowth(bytes) }

// HasFullBacklog reports whether any backlog of the virtual host is full.
func (h *Host) HasFullBacklog() bool { return h.full.Load() > 0 }

// room returns how much more memory the backlogs of the virtual host may take. Messages on their way to the log leave by themselves.
func (h *Host) room() int64 { return h.writes.Room(h.writes.Used()) }

func (h *Host) share() int64 { return shareOf(h.transient.Used()+h.backlog.Used(), h.room()) }

// transientRoom returns how many more bytes of transient messages the node may have.
func (m *Memory) transientRoom() int64 { return max(0, m.limit()-m.Used()) }
