package endpoint

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// A poller watches sockets. Its methods are safe for concurrent use.
type poller struct {
	file *os.File        // an epoll instance, which Go's poller can wait for like for a pipe
	raw  syscall.RawConn // of file
	bell int             // an eventfd in the instance; Run closes it

	mu     sync.Mutex
	parked []waker // guarded by mu; by descriptor, nil for those that are awake
}

// newPoller returns a poller; Run must run and Close must be called.
func newPoller() (*poller, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("make a poller: %w", err)
	}
	if err := unix.SetNonblock(fd, true); err != nil {
		return nil, errors.Join(fmt.Errorf("make a poller: %w", err), unix.Close(fd))
	}
	w := &poller{file: os.NewFile(uintptr(fd), "epoll")}
	if w.raw, err = w.file.SyscallConn(); err != nil {
		return nil, errors.Join(fmt.Errorf("make a poller: %w", err), w.file.Close())
	}
	if w.bell, err = newBell(fd); err != nil {
		return nil, errors.Join(fmt.Errorf("make a poller: %w", err), w.file.Close())
	}
	return w, nil
}

// newBell returns a descriptor that has an event in an epoll instance after each write.
func newBell(epoll int) (int, error) {
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return 0, err
	}
	if err := unix.EpollCtl(epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLET, Fd: int32(fd)}); err != nil {
		return 0, errors.Join(err, unix.Close(fd))
	}
	return fd, nil
}

// Add calls s.wake once when the socket has something to read, which may be before Add returns. The caller sees to it
// that the descriptor is not closed meanwhile.
func (w *poller) Add(fd uintptr, s waker) error {
	w.mu.Lock()
	for int(fd) >= len(w.parked) {
		w.parked = append(w.parked, nil)
	}
	w.parked[fd] = s
	w.mu.Unlock()
	var failed error
	err := w.raw.Control(func(epoll uintptr) {
		event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLONESHOT, Fd: int32(fd)}
		failed = unix.EpollCtl(int(epoll), unix.EPOLL_CTL_MOD, int(fd), &event)
		if failed == unix.ENOENT { // a socket is forgotten when it is closed
			failed = unix.EpollCtl(int(epoll), unix.EPOLL_CTL_ADD, int(fd), &event)
		}
	})
	if err = errors.Join(err, failed); err != nil {
		w.take(int(fd))
	}
	return err
}

// take removes and returns the connection that is parked on a descriptor; nil if there is none.
func (w *poller) take(fd int) (s waker) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if fd < len(w.parked) {
		s, w.parked[fd] = w.parked[fd], nil
	}
	return s
}

// Remove unregisters the connection that is parked on a descriptor. The caller ensures that the descriptor is not closed
// meanwhile.
func (w *poller) Remove(fd uintptr) { w.take(int(fd)) }

// Run wakes connections until Close.
//
// When thousands wake at once, it continues after each batch only when Go's poller has got to the bell. That poller serves sockets in the
// order of their events, and mostly when no goroutine is runnable. So the connections that are not parked wait for one batch, not for all.
func (w *poller) Run() {
	defer unix.Close(w.bell) //nolint:errcheck // it holds no data
	events, ring := make([]unix.EpollEvent, 128), binary.NativeEndian.AppendUint64(nil, 1)
	w.raw.Read(func(epoll uintptr) (done bool) { //nolint:errcheck // it ends only with the error of Close
		n, err := unix.EpollWait(int(epoll), events, 0)
		for _, e := range events[:max(n, 0)] {
			if s := w.take(int(e.Fd)); s != nil {
				s.wake()
			}
		}
		if n == len(events) || err != nil { // more events may be left
			unix.Write(w.bell, ring) //nolint:errcheck // it fails only when its counter of 64 bits is full
		}
		return false
	})
}

// Close ends Run. It wakes no connection.
func (w *poller) Close() error { return w.file.Close() }
