package aio

import (
	"errors"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A request is struct iocb of io_submit(2). Its two unnamed 32-bit fields are zero, so their order in big-endian systems does not matter.
type request struct {
	_       uint64
	_, _    uint32
	opcode  uint16
	_       int16
	fd      uint32
	address uint64
	bytes   uint64
	offset  int64
	_       uint64
	flags   uint32
	eventFD uint32
}

// An event is struct io_event of io_getevents(2).
type event struct {
	_, _   uint64
	result int64 // the number of bytes, or a negative errno
	_      int64
}

const (
	opcodeWrite = 1 // IOCB_CMD_PWRITE
	flagEventFD = 1 // IOCB_FLAG_RESFD
)

// A Writer makes one write at a time. It is not safe for concurrent use.
type Writer struct {
	context  uintptr
	finished *os.File // an eventfd, which the kernel signals when a write has finished
	poller   syscall.RawConn
	poll     func(fd uintptr) bool // collect, bound once

	// The kernel has the addresses of these fields during a write.
	request  request
	requests [1]*request
	data     []byte
	event    event
	err      error // of collect
}

// spare has a Writer that was closed. It is used again, because io_destroy takes tens of milliseconds.
var spare = make(chan *Writer, 1)

// NewWriter returns a Writer. It fails if the kernel has no asynchronous I/O, or fs.aio-max-nr is reached.
func NewWriter() (*Writer, error) {
	select {
	case w := <-spare:
		return w, nil
	default:
	}
	fd, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("eventfd", err)
	}
	w := &Writer{finished: os.NewFile(uintptr(fd), "eventfd"), request: request{opcode: opcodeWrite, flags: flagEventFD, eventFD: uint32(fd)}}
	w.requests[0], w.poll = &w.request, w.collect
	if w.poller, err = w.finished.SyscallConn(); err != nil {
		return nil, errors.Join(err, w.finished.Close())
	}
	if _, _, errno := unix.Syscall(unix.SYS_IO_SETUP, 1, uintptr(unsafe.Pointer(&w.context)), 0); errno != 0 {
		return nil, errors.Join(os.NewSyscallError("io_setup", errno), w.finished.Close())
	}
	return w, nil
}

// WriteAt is pwrite(2). The error is errors.ErrUnsupported if the kernel has not taken the request, so that nothing was written.
func (w *Writer) WriteAt(fd uintptr, p []byte, at int64) (int, error) {
	w.data = p // keeps p alive, and on the heap, where it does not move
	r := &w.request
	r.fd, r.address, r.bytes, r.offset = uint32(fd), uint64(uintptr(unsafe.Pointer(unsafe.SliceData(p)))), uint64(len(p)), at
	// This call is not raw, because it blocks while the file system is frozen or waits for its own journal.
	if _, _, errno := unix.Syscall(unix.SYS_IO_SUBMIT, w.context, 1, uintptr(unsafe.Pointer(&w.requests))); errno != 0 {
		w.data = nil
		return 0, errors.Join(errors.ErrUnsupported, os.NewSyscallError("io_submit", errno))
	}
	if err := errors.Join(w.poller.Read(w.poll), w.err); err != nil {
		return 0, err // the write may still be under way
	}
	if w.data = nil; w.event.result < 0 {
		return 0, syscall.Errno(-w.event.result)
	}
	return int(w.event.result), nil
}

// collect takes the event of the write, and returns false if it has not come yet. Neither system call blocks.
func (w *Writer) collect(eventFD uintptr) bool {
	var count uint64
	if _, _, errno := unix.RawSyscall(unix.SYS_READ, eventFD, uintptr(unsafe.Pointer(&count)), unsafe.Sizeof(count)); errno != 0 {
		return false
	}
	var noWait unix.Timespec
	n, _, errno := unix.RawSyscall6(unix.SYS_IO_GETEVENTS, w.context, 0, 1, uintptr(unsafe.Pointer(&w.event)), uintptr(unsafe.Pointer(&noWait)), 0)
	if errno != 0 {
		w.err = os.NewSyscallError("io_getevents", errno)
	}
	return errno != 0 || n == 1
}

// Close frees the Writer. It must not be used afterwards.
func (w *Writer) Close() error {
	if w.data == nil {
		select {
		case spare <- w:
			return nil
		default:
		}
	}
	if _, _, errno := unix.Syscall(unix.SYS_IO_DESTROY, w.context, 0, 0); errno != 0 { // waits for a write that is under way
		return errors.Join(os.NewSyscallError("io_destroy", errno), w.finished.Close())
	}
	return w.finished.Close()
}
