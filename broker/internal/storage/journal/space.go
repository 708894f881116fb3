package journal

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Spare files reserve nothing on a file system that copies on write, such as ZFS or btrfs. There the journal is full while less than a
// segment is free, and its reserve is the ballast: a file of random bytes, which no compression shrinks. A write that finds no space
// removes the ballast and is repeated. The journal then stays full until the ballast is whole again.
//
// A file system of another type is treated in the same way from the first write that finds no space.

const (
	ballastFile = "ballast"
	ballastStep = 1 << 20 // bytes that the ballast grows by at a time
	// ballastDelay is how long the space of a removed ballast is left to the writes that needed it.
	ballastDelay = 2 * time.Second
	// measuresPerSegment is how often the free space is read while a segment is written, besides once a second.
	measuresPerSegment = 8
)

// unlimitedRoom is the room on a file system that does not know its space. Sums of a few such values do not overflow.
const unlimitedRoom = math.MaxInt64 >> 8

// Room returns how many bytes the data directory may take, and how many of them are free beside the journal's reserve. For a directory in
// memory, the room is its part of the memory limit. Each call asks the file system, so call Room for a batch and not for a message.
func (j *Journal) Room() (size, free int64) {
	return j.pool.room()
}

func (p *pool) room() (size, free int64) {
	s, err := vfs.SpaceOf(p.fs, p.dir)
	if err != nil || s.Size == 0 {
		return unlimitedRoom, unlimitedRoom
	}
	return s.Size, max(0, s.Free-p.unreserved())
}

// Headroom returns how many bytes may be on their way to a journal that is not full. If the journal becomes full meanwhile, they fit into
// the segment that it has just begun.
func (j *Journal) Headroom() int64 { return j.pool.size/4*3 + j.pool.free.Load()/2 }

// A ballast is the reserve on a file system that copies on write.
type ballast struct {
	needed   atomic.Bool
	bytes    atomic.Int64          // of the file
	shortage atomic.Pointer[error] // why the journal is full although it has spare files; nil if it is not

	mu      sync.Mutex // held while the file changes
	removed time.Time  // guarded by mu; when a write last found no space; zero when the ballast has been whole since
}

func (p *pool) ballastName() string { return filepath.Join(p.dir, ballastFile) }

// missingBallast returns by how many bytes the ballast has to grow.
func (p *pool) missingBallast() int64 { return max(0, int64(p.reserve)*p.size-p.ballast.bytes.Load()) }

// unreserved returns how many free bytes the journal needs that its files do not hold.
func (p *pool) unreserved() int64 {
	if !p.ballast.needed.Load() {
		return 0
	}
	return p.size + p.missingBallast()
}

// findBallast adopts the ballast of an earlier run, or removes it if the file system needs none.
func (p *pool) findBallast() {
	s, err := vfs.SpaceOf(p.fs, p.dir)
	p.ballast.needed.Store(err == nil && s.CopyOnWrite && !p.manual)
	f, err := p.fs.Open(p.ballastName())
	if err != nil {
		return
	}
	size, err := f.Size()
	if errors.Join(err, f.Close()) == nil {
		p.ballast.bytes.Store(size)
	}
	if !s.CopyOnWrite {
		p.removeBallast()
	}
}

// removeBallast gives the space of the ballast back. The caller holds the ballast's lock, unless the journal is being opened.
func (p *pool) removeBallast() {
	if err := p.fs.Remove(p.ballastName()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		p.logger.Warn("cannot remove the journal's reserve", "file", p.ballastName(), "error", err)
	}
	p.ballast.bytes.Store(0)
}

// spendBallast follows a write that has found no space. It returns whether there was a ballast to remove.
func (p *pool) spendBallast(cause error) bool {
	b := &p.ballast
	b.mu.Lock()
	defer b.mu.Unlock()
	had := b.bytes.Load() > 0
	b.needed.Store(true)
	b.removed = time.Now()
	p.setShortage(cause)
	p.removeBallast()
	return had
}

func (p *pool) setShortage(cause error) {
	switch {
	case cause == nil && p.ballast.shortage.Swap(nil) != nil:
		p.logger.Info("the journal has space again", "dir", p.dir)
	case cause != nil && p.ballast.shortage.Swap(&cause) == nil:
		p.logger.Error("the journal has no space beside its reserve", "dir", p.dir, "error", cause)
	}
}

// checkBallast decides by the free space whether the journal is full, and lets the ballast grow by a step.
func (p *pool) checkBallast() {
	b := &p.ballast
	if !b.needed.Load() {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.removed.IsZero() && time.Since(b.removed) < ballastDelay {
		return
	}
	if err := p.checkFree(p.unreserved()); err != nil {
		p.setShortage(err)
		return
	}
	if p.missingBallast() == 0 {
		b.removed = time.Time{}
	} else if err := p.growBallast(); err != nil {
		b.removed = time.Now()
		p.setShortage(err)
	} else {
		p.nudge()
	}
	if b.removed.IsZero() {
		p.setShortage(nil)
	}
}

// checkFree returns an error if the file system reports less than so many free bytes.
func (p *pool) checkFree(bytes int64) error {
	if s, err := vfs.SpaceOf(p.fs, p.dir); err == nil && s.Size > 0 && s.Free < bytes {
		return fmt.Errorf("%d bytes are free, and %d are needed: %w", max(s.Free, 0), bytes, syscall.ENOSPC)
	}
	return nil
}

func (p *pool) growBallast() error {
	f, err := p.fs.Open(p.ballastName())
	if errors.Is(err, fs.ErrNotExist) {
		f, err = p.fs.Create(p.ballastName())
	}
	if err != nil {
		return err
	}
	noise := make([]byte, min(ballastStep, p.missingBallast()))
	rand.Read(noise)
	_, err = f.WriteAt(noise, p.ballast.bytes.Load())
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		p.ballast.bytes.Add(int64(len(noise)))
		p.steps.Add(1)
	}
	return err
}

// exceedsRoom reports whether so many more bytes would exceed a limit that the file system does not enforce. The kernel or a
// supervisor would then end the process.
func (p *pool) exceedsRoom(bytes int64) bool {
	s, err := vfs.SpaceOf(p.fs, p.dir)
	return err == nil && (s.InMemory || s.Soft) && s.Size > 0 && s.Free < bytes
}

// insist calls write again while it finds no space, until the journal is closed. A failed fsync may have dropped data from the
// kernel's cache, so write must write all that its fsync covers.
func (w *writer) insist(write func() error) error {
	err := write()
	for vfs.IsFull(err) && !w.j.manual {
		w.j.counters.refused.Add(1)
		if !w.j.pool.spendBallast(err) && !w.j.awaitRetry() {
			break
		}
		err = write()
	}
	return err
}

// awaitRetry waits for retryEvery, which does not count as the time of an fsync. It returns false when the journal is closed.
func (j *Journal) awaitRetry() bool {
	if j.counters.syncSince.Swap(0) != 0 {
		defer func() { j.counters.syncSince.Store(int64(time.Since(j.opened)) + 1) }()
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.awaitRetryLocked(func() bool { return false })
	return !j.closed
}

// awaitRetryLocked waits until retryEvery has passed, the journal is closed, or an append has made early true.
func (j *Journal) awaitRetryLocked(early func() bool) {
	retry := false
	t := crash.AfterFunc(retryEvery, func() {
		j.mu.Lock()
		retry = true
		j.mu.Unlock()
		j.filled.Signal()
	})
	defer t.Stop()
	for !retry && !j.closed && !early() {
		j.answerProbeLocked()
		j.filled.Wait()
	}
}

// Usable returns how many bytes of messages the journal takes before it is full, with so many bytes free of Room. Only whole segments
// count, and a spare file that is still missing counts as made.
func (j *Journal) Usable(free int64) int64 {
	p := &j.pool
	p.mu.Lock()
	spares := int64(len(p.files) + p.zeroed - p.reserve - 1)
	p.mu.Unlock()
	return max(0, (free/p.size+spares)*p.size+j.left.Load())
}
