package server

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

func TestStatusLeavesMappedFilesOutOfTheMemory(t *testing.T) {
	const size = 64 << 20
	b := startManaged(t)
	file := must(os.Create(filepath.Join(t.TempDir(), "program")))
	defer file.Close() //nolint:errcheck // nothing is written
	check(t, file.Truncate(size))
	mapped := must(unix.Mmap(int(file.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED))
	defer unix.Munmap(mapped) //nolint:errcheck // the test is over
	before := must(b.root.Status(t.Context())).Node.Memory
	var sum byte
	for at := 0; at < size; at += os.Getpagesize() {
		sum += mapped[at]
	}
	runtime.KeepAlive(sum)
	if after := must(b.root.Status(t.Context())).Node.Memory; after-before > size/2 {
		t.Errorf("a mapped file raises the memory in use from %d to %d bytes", before, after)
	}
}
