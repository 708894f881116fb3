package journal

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// pool keeps spare segment files: full length, their space reserved. It holds one more than the reserve; from when
// that one is used and cannot be replaced, lean returns an error. Released segments fill it; missing files are made
// by a goroutine of its own, which tries again every second while the disk has no room.
//
// A released file is better than a new one, which must be written once before it is fast (see prepare). Segments are released several
// at a time and taken one by one, so the pool keeps a surplus of released files while the journal uses them up.
type pool struct {
	// replacing is how many bytes of new spare files may replace the ones that the start has removed, whatever the room.
	replacing atomic.Int64

	fs      vfs.FS
	dir     string
	size    int64
	reserve int
	logger  *slog.Logger
	manual  bool // no goroutine: files are made when one is taken

	steps atomic.Uint64 // counts the writes to spare files, for which take may wait

	free    atomic.Int64 // of Room, as the goroutine has last read it
	ballast ballast

	mu     sync.Mutex
	change sync.Cond
	files  []*segment // guarded by mu
	wanted bool       // the next file will be needed soon: it should be written; guarded by mu
	zeroed int        // how many files are being written and come back to files; guarded by mu
	number int        // of the newest spare file; guarded by mu
	failed error      // why the last try to make one failed; guarded by mu
	closed bool       // guarded by mu
	lent   bool       // the space of a file is lent by FreeSpare, and no file is made; guarded by mu
	unused int        // seconds since a file was taken or released; guarded by mu
	// unwanted is the newest segment whose file is not used again; guarded by mu
	unwanted uint64
	wake     chan struct{}
	stop     chan struct{}
	ended    chan struct{}
}

const (
	spareSuffix = ".spare"
	retryEvery  = time.Second
	// maxSurplus is how many released files are kept beyond the reserve and the next file, and surplusSeconds how long they wait
	// for a use. The journal had their space until their release.
	maxSurplus     = 4
	surplusSeconds = 10
)

// nudge has the goroutine look at the pool.
func (p *pool) nudge() { syncs.Offer(p.wake, struct{}{}) }

func (p *pool) fill() {
	defer close(p.ended)
	retry := time.NewTicker(retryEvery)
	defer retry.Stop()
	for {
		select {
		case <-p.stop:
			return
		case <-p.wake:
		case <-retry.C:
			p.trim()
		}
		p.refill()
		p.checkBallast()
		_, free := p.room()
		p.free.Store(free)
		p.prepare()
	}
}

// want signals that the next file will be needed soon.
func (p *pool) want() {
	p.mu.Lock()
	p.wanted = true
	p.mu.Unlock()
	p.nudge()
}

// prepare writes zeros to the next file if it is new and will be needed soon. Space that was only reserved costs a
// change of the file's extents with every first write to it, which fdatasync has to make durable as well.
func (p *pool) prepare() {
	p.mu.Lock()
	if !p.wanted || p.ballast.needed.Load() || len(p.files) == 0 || slices.ContainsFunc(p.files, func(s *segment) bool { return s.written }) {
		p.mu.Unlock()
		return
	}
	s := p.files[0]
	p.files = p.files[1:] // it cannot be taken meanwhile
	p.wanted = false
	p.zeroed++
	p.mu.Unlock()
	if err := p.zero(s); err != nil {
		p.logger.Warn("cannot write spare segment", "file", s.name, "error", err) // it is as good as before
	}
	p.mu.Lock()
	p.files = slices.Insert(p.files, 0, s)
	p.zeroed--
	p.change.Broadcast()
	p.mu.Unlock()
}

// zero writes all of a new file, and each step to the disk before the next: a file of dirty pages that goes to the
// disk at once keeps the log's own fsync waiting behind it, 30 ms where a step costs it 5.
func (p *pool) zero(s *segment) error {
	s.written = true
	zeros := make([]byte, min(zeroAtOnce, s.size))
	for at := int64(0); at < s.size; at += int64(len(zeros)) {
		if _, err := s.file.WriteAt(zeros[:min(int64(len(zeros)), s.size-at)], at); err != nil {
			return err
		}
		if err := s.file.Sync(); err != nil {
			return err
		}
		p.steps.Add(1)
	}
	return nil
}

const zeroAtOnce = 1 << 20

func (p *pool) refill() {
	for p.short() {
		s, err := p.create()
		if err != nil {
			p.fail(err)
			return
		}
		p.put(s)
	}
}

// fail records why no file can be made.
func (p *pool) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failed == nil {
		p.logger.Error("the journal has no space for another segment", "dir", p.dir, "error", err)
	}
	p.failed = err
	p.change.Broadcast()
}

func (p *pool) short() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.shortLocked()
}

// shortLocked reports whether the goroutine must make another file.
func (p *pool) shortLocked() bool {
	return len(p.files)+p.zeroed <= p.reserve && !p.closed && !p.lent
}

// name returns a name for the next spare file.
func (p *pool) name() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.number++
	return filepath.Join(p.dir, fmt.Sprintf("%08d%s", p.number, spareSuffix))
}

func (p *pool) create() (*segment, error) {
	if p.replacing.Add(-p.size) < 0 && p.exceedsRoom(p.size) {
		return nil, fmt.Errorf("the directory has used up its room: %w", syscall.ENOSPC)
	}
	name := p.name()
	f, err := p.fs.Create(name)
	if err != nil {
		return nil, err
	}
	if err := f.Preallocate(p.size); err != nil {
		return nil, errors.Join(err, f.Close(), p.fs.Remove(name))
	}
	return &segment{file: f, name: name, size: p.size}, nil
}

// put adds a spare file.
func (p *pool) put(s *segment) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.files = append(p.files, s)
	if p.failed != nil && len(p.files) > p.reserve {
		p.logger.Info("the journal has space again", "dir", p.dir)
		p.failed = nil
	}
	p.change.Broadcast()
}

// SpaceWhenFull returns how many bytes can be appended while the disk is full.
func (j *Journal) SpaceWhenFull() int64 {
	p := &j.pool
	p.mu.Lock()
	space := j.left.Load() + int64(len(p.files))*p.size
	p.mu.Unlock()
	if p.ballast.needed.Load() {
		if s, err := vfs.SpaceOf(p.fs, p.dir); err == nil {
			return min(space, s.Free+p.ballast.bytes.Load())
		}
	}
	return space
}

// minRoom is how many bytes the current segment must have left when the last spare file is removed: it gets the
// record of the checkpoint, and the release that follows.
const minRoom = 64 << 10

// FreeSpare removes the ballast or a spare file of a full disk, to make room for data that let segments be released, such as a
// checkpoint. No other file is made until done is called. It returns false when there is none to spare.
func (j *Journal) FreeSpare() (done func(), ok bool) {
	p, fewest := &j.pool, 1
	if p.ballast.needed.Load() && p.spendBallast(syscall.ENOSPC) {
		return func() {}, true
	}
	if j.left.Load() < minRoom {
		fewest = 2
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.files) < fewest || p.lent {
		return nil, false
	}
	s := p.files[len(p.files)-1]
	p.files = p.files[:len(p.files)-1]
	if err := errors.Join(s.file.Close(), p.fs.Remove(s.name)); err != nil {
		p.logger.Warn("cannot remove spare segment", "file", s.name, "error", err)
	}
	p.lent = true
	p.change.Broadcast() // no file comes for now
	return func() {
		p.mu.Lock()
		p.lent = false
		p.mu.Unlock()
		p.nudge()
	}, true
}

// recycle takes a released segment's file, unless that has another size or content that must not stay. Where a write needs new
// blocks anyway, or memory is overdrawn, the space of the file is worth more than the file.
func (p *pool) recycle(s *segment) {
	useful, overdrawn := !p.ballast.needed.Load(), p.exceedsRoom(0)
	p.mu.Lock()
	useful = useful && (!overdrawn || len(p.files) < p.reserve)
	keep := useful && !p.closed && s.size == p.size && (p.unwanted == 0 || s.sequence > p.unwanted)
	p.unused = 0
	p.mu.Unlock()
	if keep {
		name := p.name()
		err := p.fs.Rename(s.name, name)
		if err == nil {
			p.put(&segment{file: s.file, name: name, size: s.size, written: true})
			p.shrink(p.surplus())
			return
		}
		p.logger.Warn("cannot keep released segment as a spare", "file", s.name, "error", err)
	}
	p.remove(s)
}

// surplus returns how many released files the pool may keep beyond the reserve and the next file. A manual pool keeps none,
// because it has no goroutine to trim them.
func (p *pool) surplus() int {
	if p.manual {
		return 0
	}
	return maxSurplus
}

// trim removes the surplus if the journal has not needed it for a while. It is called every second.
func (p *pool) trim() {
	p.mu.Lock()
	p.unused++
	idle := p.unused >= surplusSeconds
	p.mu.Unlock()
	if idle {
		p.shrink(0)
	}
}

// shrink removes the files that the pool has too many: first new ones, and then released ones beyond a surplus.
func (p *pool) shrink(surplus int) {
	for {
		p.mu.Lock()
		i, extra := slices.IndexFunc(p.files, func(s *segment) bool { return !s.written }), len(p.files)-p.reserve-1
		if p.closed || extra <= 0 || i < 0 && extra <= surplus {
			p.mu.Unlock()
			return
		}
		i = max(i, 0)
		s := p.files[i]
		p.files = slices.Delete(p.files, i, i+1)
		p.mu.Unlock()
		p.remove(s)
	}
}

func (p *pool) remove(s *segment) {
	if err := errors.Join(s.file.Close(), p.fs.Remove(s.name)); err != nil {
		p.logger.Warn("cannot remove spare segment", "file", s.name, "error", err)
	}
	p.nudge()
}

// take returns a spare file. It waits for one that is being made, unless the last try failed: appends use the
// reserve only after lean has returned an error, however slowly files are made.
func (p *pool) take() (*segment, error) {
	defer p.nudge()
	p.nudge()
	if p.manual {
		p.refill()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.failed == nil && (len(p.files) == 0 || p.shortLocked()) {
		p.change.Wait()
	}
	if len(p.files) == 0 {
		return nil, p.failed
	}
	i := max(slices.IndexFunc(p.files, func(s *segment) bool { return s.written }), 0)
	s := p.files[i]
	p.files = slices.Delete(p.files, i, i+1)
	p.wanted, p.unused = false, 0
	return s, nil
}

// lean returns why no file can be made beside the reserve, or nil.
func (p *pool) lean() error {
	if p.manual {
		p.refill()
	}
	if shortage := p.ballast.shortage.Load(); shortage != nil {
		return *shortage
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.files) <= p.reserve && p.failed != nil {
		p.nudge()
		return p.failed
	}
	return nil
}

// close ends the goroutine. The spare files stay for the next Open, without the surplus.
func (p *pool) close() error {
	p.shrink(0)
	p.mu.Lock()
	p.closed = true
	p.change.Broadcast()
	p.mu.Unlock()
	if !p.manual {
		close(p.stop)
		<-p.ended
	}
	return closeAll(p.files)
}
