package raftgroup

import (
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// VerifyCheckpoint reads the file of a group's checkpoint and compares its checksum. It calls pace before each read, and ends without an
// error when that returns false. Any goroutine may call it, so the file may have been replaced: see Checkpoints.Rewrite.
func (s *Store) VerifyCheckpoint(group uint32, c Checkpoint, pace func(bytes int) bool) error {
	if c.Size == 0 {
		return nil
	}
	name := s.checkpointName(group, c)
	f, err := s.fs.Open(name)
	if err != nil {
		return fmt.Errorf("checkpoint: %w", asDamage(err))
	}
	defer f.Close()
	switch crc, read, err := checksum(f, c.Size, pace); {
	case err != nil:
		return fmt.Errorf("checkpoint %s: read at %d: %w", name, read, asDamage(err))
	case read == c.Size && crc != c.CRC:
		return fmt.Errorf("checkpoint %s: its checksum is wrong: %w", name, ErrDamaged)
	}
	return nil
}

// checksum returns the CRC of a file of some size, and how many bytes it has read. It ends early when pace returns false.
func checksum(f vfs.File, size int64, pace func(bytes int) bool) (crc uint32, read int64, err error) {
	for buf := make([]byte, min(checkpointBuffer, size)); read < size; read += int64(len(buf)) {
		if buf = buf[:min(int64(len(buf)), size-read)]; !pace(len(buf)) {
			break
		}
		if n, err := f.ReadAt(buf, read); n < len(buf) {
			return 0, read + int64(n), err
		}
		crc = crc32.Update(crc, castagnoli, buf)
	}
	return crc, read, nil
}

// TakeSuspect reports whether an image has found damage in a checkpoint of a group since the previous call.
func (s *Store) TakeSuspect(group uint32) bool {
	_, suspect := s.suspects.LoadAndDelete(group)
	return suspect
}

// Rewrite asks for a new checkpoint in place of one whose file is damaged, even if nothing was applied since. It returns
// false if that one has been replaced already.
func (cs *Checkpoints) Rewrite(damaged Checkpoint) bool {
	if cs.g.log.checkpoint != damaged {
		return false
	}
	cs.rewrite = true
	return true
}

// Rewrites reports whether the new checkpoint of Rewrite is still missing.
func (cs *Checkpoints) Rewrites() bool { return cs.rewrite }

// Vacate asks for a checkpoint after which recovery does not need a segment. A replay that begins earlier reads that segment too.
func (cs *Checkpoints) Vacate(segment uint64) {
	for sequence, x := range cs.g.log.shares {
		if sequence <= segment {
			cs.g.log.wanted = max(cs.g.log.wanted, min(x.newest, cs.g.log.applied))
		}
	}
}

// A replica that becomes the only voter of its group is about to have the only copy of every message. So it first reads all live
// entries, and fetches those that it cannot read while there are still peers that have them.

// ErrVerifying is the error of a change to one voter while the leader still reads its copy.
var ErrVerifying = errors.New("the last replica verifies its data before the others are removed")

// verification is the progress of that reading.
type verification struct {
	g          *Group
	next, last uint64 // entries; next is zero before the first step
	idle       int    // ticks since the last step
}

const (
	verifyBytes   = 4 << 20 // of a step
	verifyEntries = 4096    // of a step
	verifyTicks   = 50      // without a step, after which the change counts as abandoned
)

func (v *verification) tick() {
	if v.idle++; v.idle > verifyTicks {
		*v = verification{g: v.g}
	}
}

// step reads the next live entries, and reports whether all have been read.
func (v *verification) step() bool {
	if v.idle = 0; v.next == 0 {
		v.next, v.last = genesis, v.g.log.applied
	}
	defer v.g.Entries.EndRead()
	first := v.g.log.places.next(v.next, v.last+1)
	last, bytes := min(first+verifyEntries-1, v.last), 0
	for _, m := range v.g.Entries.live(first, last, always) {
		if v.next = m.Index; bytes >= verifyBytes {
			return false
		}
		body, err := v.g.Entries.Read(m.Index)
		switch bytes += len(body.data); {
		case err == nil || errors.Is(err, ErrReleased):
		case v.g.repairs.unansweredTicks(m.Index) > hopelessTicks:
			v.g.store.logger.Error("no member can read an entry; its messages are lost", "group", v.g.id, "entry", m.Index, "error", err)
		default:
			return false
		}
	}
	v.next = last + 1
	return v.next > v.last
}
