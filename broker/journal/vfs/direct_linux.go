package vfs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs/internal/aio"
)

// OpenDirect implements DirectFS, on ext4 and XFS only. Both drop the cached pages of a range before and after a direct write, so
// concurrent reads leave no stale page (iomap_dio_complete in Linux). Other file systems do not promise that.
func (osFS) OpenDirect(name string) (DirectFile, error) {
	var fs unix.Statfs_t
	if err := unix.Statfs(name, &fs); err != nil {
		return nil, &os.PathError{Op: "statfs", Path: name, Err: err}
	}
	if fs.Type != unix.EXT4_SUPER_MAGIC && fs.Type != unix.XFS_SUPER_MAGIC {
		return nil, fmt.Errorf("%s is on neither ext4 nor XFS: %w", name, errors.ErrUnsupported)
	}
	file, err := os.OpenFile(name, os.O_WRONLY|unix.O_DIRECT|unix.O_DSYNC, 0)
	if err != nil {
		return nil, err
	}
	writer, err := aio.NewWriter()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &directFile{file: file, fd: file.Fd(), writer: writer}, nil
}

type directFile struct {
	file   *os.File
	fd     uintptr
	writer *aio.Writer // nil when the file is closed
}

func (f *directFile) WriteAt(p []byte, at int64) (int, error) {
	if f.writer == nil {
		return 0, os.ErrClosed
	}
	n, err := f.writer.WriteAt(f.fd, p, at)
	if errors.Is(err, unix.EINVAL) { // the disk has larger blocks
		err = errors.Join(errors.ErrUnsupported, err)
	}
	if err != nil || n < len(p) {
		return n, &os.PathError{Op: "direct write", Path: f.file.Name(), Err: cmp.Or(err, io.ErrShortWrite)}
	}
	return n, nil
}

func (f *directFile) Close() error {
	if f.writer == nil {
		return os.ErrClosed
	}
	err := errors.Join(f.writer.Close(), f.file.Close())
	f.writer = nil
	return err
}
