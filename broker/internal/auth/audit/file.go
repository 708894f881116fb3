package audit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// A file is an output that rotates: PATH becomes PATH.1, that becomes PATH.2, and so on. One goroutine uses it.
type file struct {
	path      string
	maxBytes  int64
	oldFiles  int
	durable   bool   // Flush waits for the disk
	onDiscard func() // a rotation has deleted the oldest file

	current *os.File // nil while it is closed
	torn    bool     // an earlier process has left a part of a line
	midLine bool     // the last write has ended inside a line, whose rest belongs into the same file
}

// open opens or creates the file. It writes nothing, so that a full disk does not prevent a start.
func (f *file) open() error {
	if err := os.MkdirAll(filepath.Dir(f.path), 0o750); err != nil {
		return err
	}
	opened, err := os.OpenFile(f.path, os.O_RDWR|os.O_APPEND|os.O_CREATE, 0o640)
	if err != nil {
		return err
	}
	last := []byte{'\n'}
	info, err := opened.Stat()
	if err == nil && info.Size() > 0 {
		_, err = opened.ReadAt(last, info.Size()-1)
	}
	if err != nil {
		return errors.Join(err, opened.Close())
	}
	f.current, f.torn = opened, last[0] != '\n'
	return nil
}

func (f *file) Write(p []byte) (int, error) {
	if err := f.prepare(int64(len(p))); err != nil {
		return 0, err
	}
	if f.torn {
		if _, err := f.current.WriteString("\n"); err != nil {
			return 0, err
		}
		f.torn = false
	}
	n, err := f.current.Write(p)
	if n > 0 {
		f.midLine = p[n-1] != '\n'
	}
	return n, err
}

// prepare makes the current file one that has the path, and room for more bytes. An administrator may have moved or deleted it.
func (f *file) prepare(more int64) error {
	if f.current == nil {
		return f.open()
	}
	own, err := f.current.Stat()
	if err != nil {
		return err
	}
	if named, err := os.Stat(f.path); err == nil && os.SameFile(own, named) {
		if own.Size()+more <= f.maxBytes || f.midLine {
			return nil
		}
		if err := f.shift(0); err != nil {
			return err
		}
	}
	return errors.Join(f.Flush(), f.Close(), f.open())
}

// shift frees the name of a generation, of which 0 is the current file. It stops at a gap, so a rotation that keeps failing deletes nothing more.
func (f *file) shift(generation int) error {
	name := f.nameOf(generation)
	if _, err := os.Lstat(name); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if generation == f.oldFiles {
		err := os.Remove(name)
		if err == nil {
			f.onDiscard()
		}
		return err
	}
	if err := f.shift(generation + 1); err != nil {
		return err
	}
	return os.Rename(name, f.nameOf(generation+1))
}

func (f *file) nameOf(generation int) string {
	if generation == 0 {
		return f.path
	}
	return fmt.Sprintf("%s.%d", f.path, generation)
}

func (f *file) Flush() error {
	if !f.durable {
		return nil
	}
	return f.current.Sync()
}

func (f *file) Close() error {
	closing := f.current
	if f.current = nil; closing == nil {
		return nil
	}
	return closing.Close()
}
