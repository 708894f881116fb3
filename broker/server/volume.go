package server

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/cgroup"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// dataShare is the part of the memory, in percent, that a data directory in memory may take.
const dataShare = 40

// A volume is the file system of the data directory. It limits the space to a stated size, and the space of a directory in
// memory to dataShare.
type volume struct {
	*vfs.Bounded
	dir    string
	memory func() int64 // the limit of the control group, or the memory of the machine; 0 if neither is known
	stated int64        // of variableVolumeBytes, without the margin; 0 for none

	mu      sync.Mutex
	counted time.Time // guarded by mu; when the files were last counted
	others  int64     // guarded by mu; the bytes that other files had on the volume then
	walked  time.Time // guarded by mu; when recentUse last counted the files
	used    int64     // guarded by mu; their bytes then
	free    int64     // guarded by mu; the free bytes of the file system then
}

func newVolume(dir string) *volume {
	return &volume{
		Bounded: vfs.NewBounded(vfs.OS, shareFiles().journal), dir: dir,
		memory: func() int64 { return cmp.Or(cgroup.MemoryLimit(), cgroup.MachineMemory()) },
	}
}

const (
	// variableVolumeBytes states a size that the file system does not know, such as the limit of an emptyDir. It is no key of the
	// configuration, because the operator also sets it for versions that refuse unknown keys.
	variableVolumeBytes = "TURNSTONE_VOLUME_BYTES"
	// marginFraction is the part of a stated size that is left to other files.
	marginFraction = 32
)

// readStatedSize reads variableVolumeBytes, before the volume is in use.
func (v *volume) readStatedSize() error {
	text := os.Getenv(variableVolumeBytes)
	if text == "" {
		return nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n <= 0 {
		return fmt.Errorf("%s is %q: set it to the size of the data directory's volume in bytes, or unset it", variableVolumeBytes, text)
	}
	v.stated = n - n/marginFraction
	return nil
}

// Space implements vfs.SpaceFS.
func (v *volume) Space(string) (vfs.Space, error) {
	s, err := v.spaceOfFileSystem()
	if err == nil && v.stated > 0 && v.stated < s.Size {
		s.Size, s.Free, s.Soft = v.stated, min(s.Free, v.stated-v.recentUse(s.Free)), !s.CopyOnWrite
	}
	return s, err
}

// recentUse returns how many bytes the data directory has. Other programs change the file system's free space too, so it counts the files:
// after a while, or when the free space has changed much.
func (v *volume) recentUse(free int64) int64 {
	const walkInterval, walkBytes = 50 * time.Millisecond, minSegmentBytes / 2
	v.mu.Lock()
	defer v.mu.Unlock()
	if time.Since(v.walked) >= walkInterval || max(free-v.free, v.free-free) >= walkBytes {
		v.walked, v.free, v.used = time.Now(), free, diskUse(v.dir)
	}
	return v.used
}

// spaceOfFileSystem is Space without a stated size.
func (v *volume) spaceOfFileSystem() (vfs.Space, error) {
	s, err := v.Bounded.Space(v.dir)
	if err != nil || !s.InMemory {
		return s, err
	}
	share := v.memory() / 100 * dataShare
	switch {
	case share == 0:
	case s.Size == 0:
		s.Size, s.Free = share, share-diskUse(v.dir)
	case share < s.Size:
		s.Size, s.Free = share, min(s.Free, share-v.ownBytes(s.Size-s.Free))
	}
	return s, nil
}

// ownBytes returns how many of the volume's used bytes belong to the data directory. It counts the files at most once a second, and
// attributes every change in between to the directory.
func (v *volume) ownBytes(used int64) int64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	if time.Since(v.counted) >= time.Second {
		v.counted, v.others = time.Now(), max(0, used-diskUse(v.dir))
	}
	return max(0, used-v.others)
}

// fileMemory returns how many bytes of memory the data directory may take, or takes if that is more.
func (v *volume) fileMemory() int64 {
	if s, err := v.Space(v.dir); err == nil && s.InMemory {
		return s.Size - min(s.Free, 0)
	}
	return 0
}

const (
	// The journal works in minSegments: three are spare files, and one is being written. With ampleSegments, the spare files take at most a
	// quarter of the room.
	minSegments   = 6
	ampleSegments = 12
	// segmentsInMemory is how many segments should fit into the memory, because a start reads a whole segment.
	segmentsInMemory = 3
	minSegmentBytes  = 1 << 20
	// minMemory is the memory that a broker needs for itself and a few clients.
	minMemory = 32 << 20
)

// A room is what a start has found for the broker.
type room struct {
	disk   int64 // bytes that the data directory can take
	memory int64 // bytes for the Go runtime; 0 is any
	kept   int64 // the size of a member's segments so far, which its peers expect; 0 for none
}

// fit lowers the size of segments until enough of them fit into the room, and with it the size of messages. Smaller segments that only
// save space are chosen only if they take the same messages, and not in a cluster, whose members must agree. For that
// reason a member keeps its size while storage.segmentBytes has the default.
func (r room) fit(c config.Config) config.Config {
	segment, message := c.Storage.SegmentBytes, c.Limits.MessageBytes
	if message > segment/2 { // the validation names the mistake
		return c
	}
	if r.kept > 0 && r.kept <= segment && segment == config.Default().Storage.SegmentBytes {
		c.Storage.SegmentBytes, c.Limits.MessageBytes = r.kept, min(message, r.kept/2)
		return c
	}
	for ; segment > minSegmentBytes; segment = max(segment/2, minSegmentBytes) {
		ample := r.disk/segment >= ampleSegments && (r.memory == 0 || r.memory/segment >= segmentsInMemory)
		if ample || r.disk/segment >= minSegments && (c.PeerListener() != "" || message > segment/4) {
			break
		}
	}
	c.Storage.SegmentBytes, c.Limits.MessageBytes = segment, min(message, segment/2)
	return c
}

// fitRoom adapts the configuration to the volume and the memory, now and at every reload. It refuses a new data directory in which the
// broker could not work. An existing directory always opens, so that consumers can empty it.
func (s *Server) fitRoom(context.Context) error {
	if err := s.volume.readStatedSize(); err != nil {
		return err
	}
	before, now := s.readMemory()
	followDefault(&s.options.Config, before, now)
	wanted := s.options.Config
	space, err := s.volume.Space(wanted.DataDir)
	if err != nil || space.Size == 0 {
		return checkMemory(vfs.Space{})
	}
	if err := checkMemory(space); err != nil {
		return err
	}
	present, _ := journal.NewestSegmentBytes(vfs.OS, filepath.Join(wanted.DataDir, journalFolder)) // the hub reports a journal that cannot be read
	r := room{disk: diskUse(wanted.DataDir) + space.Free, memory: config.ProcessMemory()}
	needed := int64(minSegments * minSegmentBytes)
	if space.CopyOnWrite && wanted.PeerListener() == "" { // the ballast and the free segment take a third
		r.disk, needed = r.disk/3*2, needed/2*3
	} else if space.CopyOnWrite { // a member needs two segments more than minSegments
		r.disk, needed = r.disk/4*3, needed/3*4
	}
	if wanted.PeerListener() != "" {
		r.kept = present
	}
	if present == 0 && r.disk < minSegments*minSegmentBytes {
		return fmt.Errorf("data directory %s has room for %d KiB, and needs %d MiB even with the smallest storage.segmentBytes: enlarge the volume, free space on it, or choose another directory with --data",
			wanted.DataDir, max(space.Free, 0)>>10, needed>>20)
	}
	r.disk = min(space.Size, max(r.disk, minSegments*present)) // the files of another program may soon be gone
	s.options.Config = r.fit(wanted)
	if override := s.options.Override; override != nil {
		s.options.Override = func(c config.Config) config.Config { return r.fit(override(c)) }
	}
	s.logRoom(space, wanted)
	return nil
}

// checkMemory returns an error if the memory limit leaves too little beside a data directory in memory.
func checkMemory(data vfs.Space) error {
	limit, needed := cgroup.MemoryLimit(), int64(minMemory)
	if data.InMemory {
		needed = min(needed+data.Size, 2*minMemory)
	}
	if limit > 0 && limit < needed {
		return fmt.Errorf("the memory limit is %d MiB: raise it to at least %d MiB, or to %d MiB for a data directory in memory", limit>>20, minMemory>>20, 2*minMemory>>20)
	}
	return nil
}

func (s *Server) logRoom(space vfs.Space, wanted config.Config) {
	c := s.options.Config
	if space.InMemory {
		s.logger.Info("the data directory is in memory, and counts against the memory limit", "roomBytes", space.Size)
	}
	switch {
	case c.Limits.MessageBytes < wanted.Limits.MessageBytes:
		s.logger.Warn("the data directory has too little room for the largest messages, so their limit is lower than configured: enlarge the volume, or the memory limit for a directory in memory",
			"limits.messageBytes", c.Limits.MessageBytes, "storage.segmentBytes", c.Storage.SegmentBytes, "roomBytes", space.Size, "freeBytes", space.Free,
			"neededBytes", 2*minSegments*wanted.Limits.MessageBytes)
	case c.Storage.SegmentBytes < wanted.Storage.SegmentBytes:
		s.logger.Info("segments are smaller than configured, to suit the volume and the memory", "storage.segmentBytes", c.Storage.SegmentBytes, "roomBytes", space.Size)
	}
}
