package vfstest

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// directBuffer is the size in bytes of an imitated direct file's buffer. It is small, so that some commits of a test exceed it.
const directBuffer = 8 * vfs.BlockSize

// OpenDirect opens an ordinary file as an imitation of a direct one. It panics for a write that a direct file would refuse.
func OpenDirect(fs vfs.FS, name string) (vfs.DirectFile, error) {
	file, err := fs.Open(name)
	if err != nil {
		return nil, err
	}
	return &directFile{file, make([]byte, directBuffer)}, nil
}

// OpenDirect implements vfs.DirectFS.
func (c *Crash) OpenDirect(name string) (vfs.DirectFile, error) { return OpenDirect(c, name) }

// OpenDirect implements vfs.DirectFS.
func (f *Faulty) OpenDirect(name string) (vfs.DirectFile, error) { return OpenDirect(f, name) }

type directFile struct {
	file   vfs.File
	buffer []byte // nil after Close
}

func (f *directFile) Buffer() []byte { return f.buffer }

func (f *directFile) WriteAt(p []byte, at int64) (int, error) {
	if &p[0] != &f.buffer[0] || len(p)%vfs.BlockSize != 0 || at%vfs.BlockSize != 0 {
		panic(fmt.Sprintf("direct write of %d bytes at %d: not whole blocks from the buffer", len(p), at))
	}
	n, err := f.file.WriteAt(p, at)
	if err != nil {
		return n, err
	}
	return n, f.file.Sync()
}

// Close overwrites the buffer, so that a later use shows.
func (f *directFile) Close() error {
	clear(f.buffer)
	f.buffer = nil
	return f.file.Close()
}
