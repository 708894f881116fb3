package journal_test

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

func isDamage(err error) bool { return errors.As(err, new(*journal.DamageError)) }

// TestShortenedSegment: at no length does the newest segment open without some of its records, even if its end was never recorded.
func TestShortenedSegment(t *testing.T) {
	dir, at := onDisk(t, 4096, 20, 20, 20)
	whole := testfile.Read(t, filepath.Join(dir, first))
	opened := 0
	for length := range int(at[2].Offset) + 300 {
		disk := vfs.NewMemory()
		put(t, disk, filepath.Join("d", first), whole[:length])
		j, err := journal.Open(journal.Options{FS: disk, Dir: "d", SegmentBytes: 4096, Manual: true})
		if isDamage(err) {
			continue
		}
		if err != nil || len(replay(t, j)) != len(at) {
			t.Fatalf("a segment of %d bytes opens without its records: %v", length, err)
		}
		opened++
		closed(t, j)
	}
	if opened == 0 {
		t.Error("a segment that lacks only unused space is refused")
	}
}

// TestNewerDataAreNoDamage: an intact header or record that this version does not know is refused, and never cut off.
func TestNewerDataAreNoDamage(t *testing.T) {
	sum := func(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }
	retype := func(b []byte, at journal.Position) {
		r := b[at.Offset:]
		r[8] = 99
		binary.LittleEndian.PutUint32(r, sum(r[4:40+binary.LittleEndian.Uint32(r[4:])]))
	}
	for name, c := range map[string]struct {
		file   string
		change func(b []byte, at []journal.Position)
	}{
		"header":        {second, func(b []byte, _ []journal.Position) { b[4] = 3; binary.LittleEndian.PutUint32(b[28:], sum(b[:28])) }},
		"sealed record": {first, func(b []byte, at []journal.Position) { retype(b, at[0]) }},
		"last record":   {second, func(b []byte, at []journal.Position) { retype(b, at[3]); clear(b[at[3].Offset+1040:]) }},
	} {
		dir, at := onDisk(t, 4096, 1000, 1000, 1000, 1000)
		edit(t, filepath.Join(dir, c.file), func(b []byte) { c.change(b, at) })
		before := files(t, dir)
		j, err := journal.Open(journal.Options{Dir: dir, SegmentBytes: 4096, Manual: true})
		if err == nil {
			err = errors.Join(j.Replay(0, func(journal.Record, journal.Position) error { return nil }), j.Close())
		}
		if !errors.Is(err, feature.ErrNewer) || isDamage(err) || files(t, dir) != before {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestVerify flips each bit position of the used bytes in turn, in a sealed segment and in the newest.
func TestVerify(t *testing.T) {
	disk := vfstest.NewCrash()
	j := open(t, disk, "d", 4096)
	defer closed(t, j)
	add(t, j, 1, "sealed")
	sealedEnd := j.End().Offset
	if err := j.Seal(1); err != nil || j.Newest() != 2 {
		t.Fatalf("the newest segment is %d: %v", j.Newest(), err)
	}
	add(t, j, 2, "newest")
	unpaced := func(int) bool { return true }
	for i, end := range []uint32{sealedEnd + 40, j.End().Offset} {
		sequence, name := uint64(i+1), filepath.Join("d", []string{first, second}[i])
		for at := range int64(end) {
			disk.Flip(name, at, 1)
			if err := j.Verify(sequence, unpaced); !isDamage(err) {
				t.Fatalf("byte %d of segment %d: %v", at, sequence, err)
			}
			disk.Flip(name, at, 1)
		}
		if err := j.Verify(sequence, unpaced); err != nil {
			t.Error(err)
		}
	}
}

// TestSealFailsOnAFullDisk: Seal must not wait for space, since only its caller can free some. CheckSpace does not foresee this fault.
func TestSealFailsOnAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaulty(vfs.NewMemory())
		j := open(t, disk, "log", 4096)
		add(t, j, 1, "before")
		synctest.Wait() // the spares are made
		disk.Inject(vfstest.Fault{Op: vfstest.OpRename, Err: syscall.ENOSPC})
		sealed := make(chan error, 1)
		go func() { sealed <- j.Seal(1) }() // ends at the latest when the disk has room
		if synctest.Wait(); len(sealed) == 0 {
			t.Error("Seal waits for space")
		}
		disk.Clear()
		if err := <-sealed; !errors.Is(err, journal.ErrFull) {
			t.Errorf("Seal on a full disk: %v", err)
		}
		add(t, j, 2, "after")
		if err := j.Seal(1); err != nil || j.Newest() != 2 {
			t.Errorf("with room, the newest segment is %d: %v", j.Newest(), err)
		}
	})
}

// The first commit of a segment releases the segment before, which alone has the carried records if that commit is torn.
func TestTornReleaseKeepsCarriedRecords(t *testing.T) {
	const groups = 20
	dir := t.TempDir()
	j := open(t, vfs.OS, dir, 1<<20)
	for group := range uint32(groups) {
		_, err := try(j, journal.Record{Type: journal.HardState, Group: group, Term: 7, Data: []byte{1}})
		must.Succeed(t, err)
	}
	must.Succeed(t, j.Seal(1))
	rolled := crashed(t, dir)
	closed(t, j)
	edit(t, segmentFile(rolled, 2), func(b []byte) { clear(b[headerBytes:]) })

	torn := crashed(t, rolled)
	j = open(t, vfs.OS, rolled, 1<<20)
	must.Succeed(t, j.Release(1))
	closed(t, j)
	release, err := os.ReadFile(segmentFile(rolled, 2))
	must.Succeed(t, err)
	edit(t, segmentFile(torn, 2), func(b []byte) { copy(b, release[:512]) })

	for start := range 2 {
		j = open(t, vfs.OS, torn, 1<<20)
		if _, ok := j.State(journal.HardState, groups-1); !ok {
			t.Errorf("start %d lacks the last HardState", start+1)
		}
		closed(t, j)
	}
}
