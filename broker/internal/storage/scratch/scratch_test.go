package scratch

import (
	"bytes"
	"errors"
	"syscall"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

func open(t *testing.T, fs vfs.FS) *Store {
	t.Helper()
	s, err := Open(fs, "scratch")
	must.Succeed(t, err)
	return s
}

func content(id uint64) []byte { return bytes.Repeat([]byte{byte(id)}, 1<<20) }

func add(s *Set, parts int) uint64 {
	id := s.NewID()
	s.Add(id, content(id), parts)
	return id
}

func expect(t *testing.T, s *Set, id uint64) {
	t.Helper()
	if got, err := s.Read(id); err != nil || !bytes.Equal(got, content(id)) {
		t.Fatalf("run %d has %d bytes that are not its own: %v", id, len(got), err)
	}
}

func TestRunEndsWithItsLastPart(t *testing.T) {
	store := open(t, vfs.NewMemory())
	set := store.NewSet(nil)
	id := add(set, 2)
	expect(t, set, id)
	must.Succeed(t, store.Flush())
	set.Release(id)
	must.Succeed(t, store.Flush())
	expect(t, set, id)
	set.Release(id)
	must.Succeed(t, store.Flush())
	if _, err := set.Read(id); !errors.Is(err, errReleased) || store.Bytes() != 0 {
		t.Errorf("the files have %d bytes, and a read returns %v", store.Bytes(), err)
	}
}

func TestSetEndsWithItsLastPin(t *testing.T) {
	store := open(t, vfs.NewMemory())
	set := store.NewSet(nil)
	id := add(set, 1)
	set.Pin()
	set.Unpin()
	must.Succeed(t, store.Flush())
	expect(t, set, id)
	set.Unpin()
	must.Succeed(t, store.Flush())
	if store.Bytes() != 0 {
		t.Errorf("the files have %d bytes", store.Bytes())
	}
}

func TestRunsOfAStalledSetDoNotKeepTheSpaceOfOthers(t *testing.T) {
	store := open(t, vfs.NewMemory())
	stalled, moving := store.NewSet(nil), store.NewSet(nil)
	const kept = 8
	for range kept {
		add(stalled, 1)
		for range 15 {
			id := add(moving, 1)
			must.Succeed(t, store.Flush())
			moving.Release(id)
		}
	}
	for moved := true; moved; {
		var err error
		moved, err = store.Compact()
		must.Succeed(t, errors.Join(err, store.Flush(), store.Flush()))
	}
	if most := int64(2*kept<<20 + 3*fileBytes); store.Bytes() > most {
		t.Errorf("the files have %d bytes, more than %d", store.Bytes(), most)
	}
	for id := range uint64(kept) {
		expect(t, stalled, id+1)
	}
}

func TestFailedWriteKeepsTheRunsInMemory(t *testing.T) {
	for _, op := range []vfstest.Op{vfstest.OpCreate, vfstest.OpWrite, vfstest.OpSync} {
		disk := vfstest.NewFaulty(vfs.NewMemory())
		store := open(t, disk)
		set := store.NewSet(nil)
		id := add(set, 1)
		disk.Inject(vfstest.Fault{Op: op, Err: syscall.ENOSPC})
		if err := store.Flush(); !errors.Is(err, syscall.ENOSPC) || store.Unwritten() == 0 {
			t.Errorf("%s: %d bytes are unwritten after %v", op, store.Unwritten(), err)
		}
		expect(t, set, id)
		disk.Clear()
		must.Succeed(t, store.Flush())
		expect(t, set, id)
	}
}

func TestChangedFileIsAnError(t *testing.T) {
	disk := vfs.NewMemory()
	store := open(t, disk)
	set := store.NewSet(nil)
	id := add(set, 1)
	must.Succeed(t, store.Flush())
	f, err := disk.Open("scratch/1")
	must.Succeed(t, err)
	_, err = f.WriteAt([]byte("x"), 100)
	must.Succeed(t, err)
	if _, err := set.Read(id); err == nil {
		t.Error("the changed run is read")
	}
}

func TestStartDeletesTheFilesOfAnEarlierProcess(t *testing.T) {
	disk := vfs.NewMemory()
	crashed := open(t, disk)
	add(crashed.NewSet(nil), 1)
	must.Succeed(t, crashed.Flush())
	open(t, disk)
	if names, err := disk.List("scratch"); len(names) > 0 || err != nil {
		t.Errorf("%q are left: %v", names, err)
	}
}
