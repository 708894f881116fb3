package vfs

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// OS is the file system of the operating system.
var OS FS = osFS{}

type osFS struct{}

func (osFS) MkdirAll(dir string) error    { return os.MkdirAll(dir, 0o700) }
func (osFS) Rename(from, to string) error { return os.Rename(from, to) }
func (osFS) Remove(name string) error     { return os.Remove(name) }

func (osFS) List(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, nil
}

func (osFS) Create(name string) (File, error) { return openFile(name, os.O_CREATE|os.O_EXCL) }
func (osFS) Open(name string) (File, error)   { return openFile(name, 0) }

func openFile(name string, flags int) (File, error) {
	f, err := os.OpenFile(name, os.O_RDWR|flags, 0o600)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

func (osFS) SyncDir(dir string) error {
	f, err := os.Open(filepath.Clean(dir))
	if err != nil {
		return err
	}
	return cmp.Or(f.Sync(), f.Close())
}

type osFile struct{ *os.File }

func (f osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (f osFile) Preallocate(size int64) error {
	err := f.call("preallocate", func(f *os.File) error { return fallocate(f, size) })
	if errors.Is(err, unix.EOPNOTSUPP) { // only written bytes are sure to have space
		return f.fill(size)
	}
	return err
}

// fill writes zeros up to size.
func (f osFile) fill(size int64) error {
	at, err := f.Size()
	for zeros := make([]byte, 1<<20); err == nil && at < size; {
		var n int
		n, err = f.WriteAt(zeros[:min(int64(len(zeros)), size-at)], at)
		at += int64(n)
	}
	return err
}

func (f osFile) Sync() error { return f.call("fdatasync", fdatasync) }

// call makes a system call, and repeats it if a signal has interrupted it.
func (f osFile) call(op string, call func(*os.File) error) error {
	err := call(f.File)
	for err == unix.EINTR {
		err = call(f.File)
	}
	if err != nil {
		return &os.PathError{Op: op, Path: f.Name(), Err: err}
	}
	return nil
}
