package vfs

import (
	"errors"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// OpenDirect implements DirectFS for ext4 and XFS, which keep their cached pages coherent with direct writes. Other file systems
// refuse such writes, ignore the flag, or report an I/O error when they cannot drop a page.
func (osFS) OpenDirect(name string) (DirectFile, error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(name, &stat); err != nil {
		return nil, &os.PathError{Op: "statfs", Path: name, Err: err}
	}
	if stat.Type != unix.EXT4_SUPER_MAGIC && stat.Type != unix.XFS_SUPER_MAGIC {
		return nil, errors.ErrUnsupported
	}
	f, err := os.OpenFile(name, os.O_WRONLY|unix.O_DIRECT|unix.O_DSYNC, 0)
	if err != nil {
		return nil, err
	}
	page, err := takeHugePage()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &directFile{f, page}, nil
}

type directFile struct {
	*os.File
	page hugePage
}

func (f *directFile) Buffer() []byte { return f.page.bytes }

func (f *directFile) Close() error {
	err := f.File.Close()
	if errors.Is(err, os.ErrClosed) {
		return err
	}
	return errors.Join(err, f.page.free())
}

// A hugePage is memory that is physically contiguous if the kernel has transparent huge pages. The disk then gets a write as one piece
// instead of one for each page.
type hugePage struct {
	mapping []byte
	bytes   []byte // the aligned part of the mapping
}

const hugePageSize = 2 << 20

// spareHugePage keeps a page for the next file, because the kernel may have to compact its memory to find another one.
var spareHugePage = make(chan hugePage, 1)

func takeHugePage() (hugePage, error) {
	select {
	case p := <-spareHugePage:
		return p, nil
	default:
	}
	mapping, err := unix.Mmap(-1, 0, 2*hugePageSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return hugePage{}, os.NewSyscallError("mmap", err)
	}
	from := -uintptr(unsafe.Pointer(&mapping[0])) % hugePageSize //nolint:gosec // only the address is used
	p := hugePage{mapping, mapping[from : from+hugePageSize : from+hugePageSize]}
	unix.Madvise(p.bytes, unix.MADV_HUGEPAGE) //nolint:errcheck,gosec // ordinary pages work too
	return p, nil
}

func (p hugePage) free() error {
	select {
	case spareHugePage <- p:
		return nil
	default:
		return os.NewSyscallError("munmap", unix.Munmap(p.mapping))
	}
}
