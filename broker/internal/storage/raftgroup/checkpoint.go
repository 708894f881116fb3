package raftgroup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// Checkpoint is a group's state up to an entry. It is durable and valid when its record is in the journal; the zero
// size is that of the empty state, which has no file.
type Checkpoint struct {
	Index, Term uint64
	Size        int64  // of the file
	CRC         uint32 // CRC-32C of the file
}

// savedCheckpoint is a Checkpoint record, with the term and index of the checkpoint. Its data are:
//
//	0      8     12
//	| size | crc | members: raftpb.ConfState … | truncated ranges, if there are any |
//
// The truncated ranges are one more protobuf field, so that a record without them has the format of older versions.
type savedCheckpoint struct {
	Checkpoint
	conf      *raftpb.ConfState
	truncated truncatedRanges
}

const (
	checkpointData = 12
	truncatedField = 100
)

func (c savedCheckpoint) record(group uint32) journal.Record {
	data := binary.LittleEndian.AppendUint64(nil, uint64(c.Size))
	data = binary.LittleEndian.AppendUint32(data, c.CRC)
	data, err := proto.MarshalOptions{}.MarshalAppend(data, c.conf)
	if err != nil {
		panic("members of a group: " + err.Error())
	}
	if len(c.truncated) > 0 && !bugs.KeepOverwritten {
		data = protowire.AppendBytes(protowire.AppendTag(data, truncatedField, protowire.BytesType), c.truncated.append(nil))
	}
	return journal.Record{Type: journal.Checkpoint, Group: group, Term: c.Term, Index: c.Index, Data: data}
}

func decodeCheckpoint(r journal.Record) (c savedCheckpoint, err error) {
	if len(r.Data) < checkpointData {
		return c, fmt.Errorf("checkpoint record of %d bytes: %w", len(r.Data), ErrDamaged)
	}
	c.Checkpoint = Checkpoint{Index: r.Index, Term: r.Term, Size: int64(binary.LittleEndian.Uint64(r.Data)), CRC: binary.LittleEndian.Uint32(r.Data[8:])}
	c.conf = &raftpb.ConfState{}
	if err := proto.Unmarshal(r.Data[checkpointData:], c.conf); err != nil {
		return c, fmt.Errorf("checkpoint record: %w: %w", err, ErrDamaged)
	}
	rest := c.conf.ProtoReflect().GetUnknown()
	if len(rest) == 0 {
		return c, nil
	}
	c.conf.ProtoReflect().SetUnknown(nil)
	field, kind, n := protowire.ConsumeTag(rest)
	list, m := protowire.ConsumeBytes(rest[max(n, 0):])
	if field != truncatedField || kind != protowire.BytesType || n+m != len(rest) {
		return c, fmt.Errorf("the checkpoint record has an unknown field: %w", feature.ErrNewer)
	}
	c.truncated, err = decodeTruncated(list)
	return c, err
}

const (
	checkpointSuffix = ".ckpt"
	unfinishedSuffix = ".part"
)

func (s *Store) checkpointName(group uint32, c Checkpoint) string {
	return filepath.Join(s.dir, fmt.Sprintf("%d-%016x%s", group, c.Index, checkpointSuffix))
}

// Checkpoints writes, reads and replaces the checkpoints of a group.
type Checkpoints struct {
	g         *Group
	capturing *raftpb.ConfState // of the checkpoint that is being written; nil for none
	rewrite   bool              // the file of the checkpoint is damaged
}

// Capture begins a checkpoint of the current state; it returns nil when one is under way already, or there is nothing new.
// Another goroutine than the owner calls the returned function: it writes the file, makes it durable and then appends the record
// that makes it valid. It calls done, from the journal's goroutine or its own, and the owner passes the result to Captured.
func (cs *Checkpoints) Capture() func(done func(Checkpoint, error)) {
	if !cs.mayCapture() {
		return nil
	}
	write := cs.g.machine.Capture()
	if write == nil || !cs.mayCapture() { // the machine may have let the group continue
		return nil
	}
	l := &cs.g.log
	cs.capturing = l.conf
	l.truncated = l.truncated.remaining(l.journal)
	c := savedCheckpoint{Checkpoint{Index: l.applied, Term: l.term(l.applied)}, l.conf, slices.Clone(l.truncated)}
	return func(done func(Checkpoint, error)) {
		var err error
		if c.Checkpoint, err = cs.g.store.writeCheckpoint(cs.g.id, c.Checkpoint, write); err != nil {
			done(c.Checkpoint, fmt.Errorf("checkpoint of group %d: %w", cs.g.id, err))
			return
		}
		cs.g.store.journal.Append([]journal.Record{c.record(cs.g.id)}, func(_ []journal.Position, err error) { done(c.Checkpoint, err) })
	}
}

func (cs *Checkpoints) mayCapture() bool {
	return cs.capturing == nil && (cs.g.log.applied > cs.g.log.checkpoint.Index || cs.rewrite) && cs.g.failed == nil && (cs.g.receiver.incoming == nil || !cs.g.receiver.incoming.installing)
}

// Captured ends the checkpoint that Capture began.
func (cs *Checkpoints) Captured(c Checkpoint, err error) {
	conf := cs.capturing
	cs.capturing = nil
	if err != nil {
		return // the next one tries again; the next start removes the file
	}
	if c.Index != cs.g.log.checkpoint.Index { // otherwise it has replaced a damaged file of the same name
		cs.drop()
	}
	cs.g.log.checkpoint, cs.g.log.savedConf, cs.rewrite = c, conf, false
	cs.g.retention.compact()
}

// drop removes the file of the group's checkpoint, which a newer one has replaced.
func (cs *Checkpoints) drop() {
	cs.rewrite = false
	if old := cs.g.log.checkpoint; old.Size > 0 {
		cs.g.store.replaceCheckpoint(cs.g.store.checkpointName(cs.g.id, old))
	}
}

// Newest returns the newest durable checkpoint.
func (cs *Checkpoints) Newest() Checkpoint { return cs.g.log.checkpoint }

// Needed reports whether a snapshot for a peer, or a repair, waits for a new checkpoint.
func (cs *Checkpoints) Needed() bool {
	return cs.g.log.wanted > cs.g.log.checkpoint.Index || cs.rewrite
}

func (s *Store) removeCheckpoint(name string) {
	if err := s.fs.Remove(name); err != nil {
		s.logger.Warn("cannot remove checkpoint", "file", name, "error", err)
	}
}

// writeCheckpoint writes the file of a checkpoint. On a full disk it takes the place of a spare segment: without it
// the segments that it replaces could never be released.
func (s *Store) writeCheckpoint(group uint32, c Checkpoint, write func(*CheckpointWriter) error) (Checkpoint, error) {
	written, err := s.tryCheckpoint(group, c, write)
	if !vfs.IsFull(err) {
		return written, err
	}
	done, ok := s.journal.FreeSpare()
	if !ok {
		return written, err
	}
	defer done()
	return s.tryCheckpoint(group, c, write)
}

func (s *Store) tryCheckpoint(group uint32, c Checkpoint, write func(*CheckpointWriter) error) (Checkpoint, error) {
	name := s.checkpointName(group, c)
	f, err := s.create(name + unfinishedSuffix)
	if err != nil {
		return c, err
	}
	w := &CheckpointWriter{file: f}
	w.header(group, c)
	err = write(w)
	w.flush()
	if err = errors.Join(err, w.err); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = s.fs.Rename(name+unfinishedSuffix, name)
	}
	if err != nil {
		s.removeCheckpoint(name + unfinishedSuffix)
		return c, err
	}
	c.Size, c.CRC = w.size, w.crc
	return c, s.fs.SyncDir(s.dir)
}

// create makes a file, in place of one that an earlier attempt left.
func (s *Store) create(name string) (vfs.File, error) {
	f, err := s.fs.Create(name)
	if errors.Is(err, os.ErrExist) {
		s.removeCheckpoint(name)
		return s.fs.Create(name)
	}
	return f, err
}

// open opens the file of a checkpoint and verifies its checksum.
func (cs *Checkpoints) open(c Checkpoint) (*CheckpointReader, error) {
	name := cs.g.store.checkpointName(cs.g.id, c)
	f, err := cs.g.store.fs.Open(name)
	if err != nil {
		return nil, fmt.Errorf("checkpoint: %w", asDamage(err))
	}
	crc, _, err := checksum(f, c.Size, func(int) bool {
		cs.g.CountStep()
		return true
	})
	if err != nil {
		err = fmt.Errorf("%w: %w", err, ErrDamaged)
	} else if crc != c.CRC {
		err = fmt.Errorf("its checksum is wrong: %w", ErrDamaged)
	}
	if err != nil {
		return nil, fmt.Errorf("checkpoint %s: %w", name, errors.Join(err, f.Close()))
	}
	return &CheckpointReader{file: f, steps: &cs.g.log.steps, size: c.Size}, nil
}

// read verifies the file of a checkpoint and passes it to restore.
func (cs *Checkpoints) read(c Checkpoint, restore func(*CheckpointReader) error) error {
	if c.Size == 0 {
		return nil
	}
	r, err := cs.open(c)
	if err != nil {
		return err
	}
	if err = r.header(cs.g.id, c); err == nil {
		err = restore(r)
	}
	if err == nil {
		err = r.end()
	}
	if err = errors.Join(err, r.file.Close()); err != nil {
		return fmt.Errorf("checkpoint %s: %w", cs.g.store.checkpointName(cs.g.id, c), err)
	}
	return nil
}

// RemoveUnfinished removes the files of checkpoints that are not valid: a crash left them.
func (s *Store) RemoveUnfinished(groups ...*Group) error {
	names, err := s.fs.List(s.dir)
	if err != nil {
		return err
	}
	keep := make(map[string]bool)
	for _, g := range groups {
		keep[s.checkpointName(g.id, g.log.checkpoint)] = true
	}
	for _, n := range names {
		name := filepath.Join(s.dir, n)
		if strings.HasSuffix(n, unfinishedSuffix) || strings.HasSuffix(n, checkpointSuffix) && !keep[name] {
			s.removeCheckpoint(name)
		}
	}
	return nil
}
