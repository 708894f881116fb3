package raftgroup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// Salvage copies what is left of the groups of a damaged journal into a new one that opens. Each group gets one voter, one term,
// and a log without gaps:
//
//   - With its checkpoint, entries keep their indexes, by which the checkpoint refers to messages. Empty entries replace lost ones.
//   - Without it, the log begins with the empty state and has every entry that is left, whole or in pieces, under a new index.
//
// The machines may still refer to pieces that are lost. The caller recovers them with Tolerant, and saves states without those.

// SalvageOptions of Salvage.
type SalvageOptions struct {
	From    *journal.Survey
	FromFS  vfs.FS
	FromDir string
	To      Options // of which FS, Dir and Journal count; the journal is Manual
	Member  uint64
	Prefix  []byte // makes an entry of the pieces that follow it
}

// Salvaged describes what a group has lost.
type Salvaged struct {
	Group      uint32
	Checkpoint error  // why it could not be used
	Lost       uint64 // entries that are known to be missing from the log, wholly or in part; their contents are unknown
	Sound      uint64 // the index up to which the new log lacks nothing
}

// Salvage returns the groups by their ids.
func Salvage(o SalvageOptions) (all []Salvaged, err error) {
	byGroup, groups := make(map[uint32][]journal.Surveyed), uint32(1)
	for _, r := range o.From.Records {
		byGroup[r.Group], groups = append(byGroup[r.Group], r), max(groups, r.Group+1)
	}
	for id := uint32(0); ; id++ {
		record, has := o.From.State(journal.Checkpoint, id)
		if !has && id >= groups {
			return all, nil
		}
		g := salvage{SalvageOptions: o, Salvaged: Salvaged{Group: id, Sound: math.MaxUint64}}
		if err := g.run(record, byGroup[id]); err != nil {
			return nil, fmt.Errorf("group %d: %w", id, err)
		}
		all = append(all, g.Salvaged)
	}
}

// CheckCheckpoints returns the errors of the checkpoints of a surveyed journal.
func CheckCheckpoints(from *journal.Survey, fs vfs.FS, dir string) (damage []error) {
	s := &Store{fs: fs, dir: dir}
	for id := uint32(0); ; id++ {
		record, has := from.State(journal.Checkpoint, id)
		if !has {
			return damage
		}
		c, err := decodeCheckpoint(record)
		if err == nil {
			err = s.VerifyCheckpoint(id, c.Checkpoint, always)
		}
		if err != nil {
			damage = append(damage, err)
		}
	}
}

// salvage is the work on one group.
type salvage struct {
	SalvageOptions
	Salvaged
	saved   savedCheckpoint
	last    uint64 // of the new log
	pending []journal.Record
	bytes   int // of pending
	err     error
}

func (g *salvage) run(record journal.Record, records []journal.Surveyed) error {
	if err := g.copyCheckpoint(record); err != nil {
		return err
	}
	entries := g.choose(records)
	g.saved.conf, g.saved.truncated, g.last = &raftpb.ConfState{Voters: []uint64{g.Member}}, nil, g.saved.Index
	g.add(g.saved.record(g.Group))
	g.add(hardState{term: g.saved.Term, vote: g.Member}.record(g.Group))
	expected := g.saved.Index + 1
	for _, index := range slices.Sorted(maps.Keys(entries)) {
		r, err := g.From.Read(entries[index].At)
		if err != nil {
			return err
		}
		if index <= g.saved.Index {
			g.addBodies(r)
			continue
		}
		g.lose(index - expected)
		if !isEntry(r.Type) {
			g.lose(1)
		}
		for ; expected < index && g.Checkpoint == nil; expected++ {
			g.addEntry(nil)
		}
		expected = index + 1
		g.addEntry(g.dataOf(r))
	}
	if g.Checkpoint != nil && expected <= record.Index {
		g.lose(record.Index + 1 - expected)
	}
	g.addEntry(nil) // a checkpoint needs a new entry
	g.flush()
	return g.err
}

// lose records that entries are missing at the end of the new log.
func (g *salvage) lose(entries uint64) {
	if entries > 0 {
		g.Lost, g.Sound = g.Lost+entries, min(g.Sound, g.last)
	}
}

// copyCheckpoint copies the file of the group's checkpoint, or else chooses the empty state.
func (g *salvage) copyCheckpoint(record journal.Record) (err error) {
	from, empty := &Store{fs: g.FromFS, dir: g.FromDir}, Checkpoint{Index: genesis, Term: genesis}
	if g.saved, g.Checkpoint = decodeCheckpoint(record); errors.Is(g.Checkpoint, feature.ErrNewer) {
		return g.Checkpoint
	}
	if g.Checkpoint == nil {
		g.Checkpoint = from.VerifyCheckpoint(g.Group, g.saved.Checkpoint, always)
	}
	if g.Checkpoint != nil {
		later, ok := from.laterCheckpoint(g.Group, record.Index)
		if !ok {
			g.saved.Checkpoint = empty
			return nil
		}
		g.saved.Checkpoint, g.Checkpoint = later, nil
	}
	if g.saved.Size == 0 {
		return nil
	}
	name := from.checkpointName(g.Group, g.saved.Checkpoint)
	in, err := g.FromFS.Open(name)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := g.To.FS.Create(filepath.Join(g.To.Dir, filepath.Base(name)))
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(out, 0), io.NewSectionReader(in, 0, g.saved.Size))
	return errors.Join(err, out.Sync(), out.Close(), g.To.FS.SyncDir(g.To.Dir))
}

// laterCheckpoint finds the file of a checkpoint whose record was lost with the end of the journal. It was whole when it got its name,
// and its checksum cannot be compared.
func (s *Store) laterCheckpoint(group uint32, after uint64) (c Checkpoint, ok bool) {
	names, _ := s.fs.List(s.dir) // there is none then
	for _, name := range names {
		var id uint32
		var index uint64
		if _, err := fmt.Sscanf(name, "%d-%x.ckpt", &id, &index); err == nil && id == group && index > max(after, c.Index) && filepath.Ext(name) == checkpointSuffix {
			c.Index = index
		}
	}
	f, err := s.fs.Open(s.checkpointName(group, c))
	if err != nil {
		return c, false
	}
	defer f.Close()
	var head [checkpointHeader]byte
	_, err = f.ReadAt(head[:], 0)
	sum := crc32.New(castagnoli)
	size, failed := io.Copy(sum, io.NewSectionReader(f, 0, math.MaxInt64))
	c.Term, c.Size, c.CRC = binary.LittleEndian.Uint64(head[16:]), size, sum.Sum32()
	return c, err == nil && failed == nil && binary.LittleEndian.Uint64(head[24:]) == c.Index
}

// choose returns the record that counts for each entry, by the rules of findEntries.
func (g *salvage) choose(records []journal.Surveyed) map[uint64]journal.Surveyed {
	chosen, last := make(map[uint64]journal.Surveyed), uint64(0)
	for _, r := range records {
		switch old, has := chosen[r.Index]; {
		case !isEntry(r.Type):
			if g.Checkpoint != nil && !(has && isEntry(old.Type)) || max(r.Index, r.Term) <= g.saved.Index {
				chosen[r.Index] = r
			}
		case g.saved.truncated.contain(newPlace(r.At, false)):
		default:
			for ; last > max(r.Index, g.saved.Index); last-- { // a later leader has overwritten them
				delete(chosen, last)
			}
			if last = r.Index; !has || isEntry(old.Type) || r.Index > g.saved.Index {
				chosen[r.Index] = r
			}
		}
	}
	return chosen
}

// dataOf returns a record's data in the form of an ordinary entry.
func (g *salvage) dataOf(r journal.Record) []byte {
	switch r.Type {
	case journal.Entry:
		return r.Data
	case journal.Membership:
		return nil
	}
	pieces, _, _ := splitMoved(r.Data) // there are none then
	return slices.Concat(g.Prefix, pieces)
}

// addBodies adds a record of an entry that the checkpoint has.
func (g *salvage) addBodies(r journal.Record) {
	switch r.Term = min(r.Term, g.saved.Term); r.Type {
	case journal.Membership:
		return
	case journal.Received:
		r.Type = journal.Relocation
	}
	g.add(r)
}

func (g *salvage) addEntry(data []byte) {
	g.last++
	g.add(journal.Record{Type: journal.Entry, Group: g.Group, Term: g.saved.Term, Index: g.last, Data: data})
}

func (g *salvage) add(r journal.Record) {
	size := len(r.Data) + journal.RecordOverhead
	if g.bytes+size > min(maxMoveBytes, g.To.Journal.MaxAppend()/2) {
		g.flush()
	}
	r.Data = slices.Clone(r.Data) // without the rest of the buffer that it was read into
	g.pending, g.bytes = append(g.pending, r), g.bytes+size
}

func (g *salvage) flush() {
	if len(g.pending) > 0 && g.err == nil {
		g.err = journal.ErrFull // unless the commit takes place
		g.To.Journal.AppendAs(journal.None, g.pending, func(_ []journal.Position, err error) { g.err = err })
		g.To.Journal.CommitOnce()
	}
	g.pending, g.bytes = nil, 0
}

// Tolerant is a machine that passes over the entries which it cannot apply, because it lacks earlier ones.
type Tolerant struct {
	Machine
	OnSkip func(index uint64, cause any)
}

// Apply implements Machine.
func (m Tolerant) Apply(e Entry, proposal any) {
	defer func() {
		cause := recover()
		if u, ok := cause.(Unreadable); ok && errors.Is(u.Err, feature.ErrNewer) {
			panic(cause)
		} else if cause != nil {
			m.OnSkip(e.Index, cause)
		}
	}()
	m.Machine.Apply(e, proposal)
}

// SaveState makes a state the checkpoint of a group that is recovered and has not started.
func (cs *Checkpoints) SaveState(write func(*CheckpointWriter) error) error {
	c := savedCheckpoint{Checkpoint{Index: cs.g.log.applied, Term: cs.g.log.term(cs.g.log.applied)}, cs.g.log.conf, cs.g.log.truncated}
	var err error
	if c.Checkpoint, err = cs.g.store.writeCheckpoint(cs.g.id, c.Checkpoint, write); err == nil {
		err = cs.g.store.journal.AppendNow(c.record(cs.g.id))
	}
	if err != nil {
		return fmt.Errorf("checkpoint of group %d: %w", cs.g.id, err)
	}
	cs.capturing = c.conf
	cs.Captured(c.Checkpoint, nil)
	return nil
}
