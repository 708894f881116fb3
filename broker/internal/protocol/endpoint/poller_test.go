//go:build linux

package endpoint

import (
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
)

const waitTimeout = 20 * time.Second

type sleeper chan struct{}

func (s sleeper) wake() { s <- struct{}{} }

func (s sleeper) await(t *testing.T) {
	t.Helper()
	select {
	case <-s:
	case <-time.After(waitTimeout):
		t.Fatal("no connection was woken")
	}
}

func watch(t *testing.T) *poller {
	t.Helper()
	w, err := newPoller()
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(w.Run) // ends with Close
	t.Cleanup(func() {
		if err := w.Close(); err != nil {
			t.Error(err)
		}
		running.Wait()
	})
	return w
}

func control(t *testing.T, c *net.TCPConn, do func(fd uintptr) error) {
	t.Helper()
	raw, err := c.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var failed error
	if err := errors.Join(raw.Control(func(fd uintptr) { failed = do(fd) }), failed); err != nil {
		t.Fatal(err)
	}
}

// TestWake: input, before or after Add, wakes once; so does the end. Go's own poller still works for the socket.
func TestWake(t *testing.T) {
	w := watch(t)
	near, far := sockets.Pair(t)
	s := make(sleeper, 10)
	for _, before := range []bool{true, false, true, false} {
		if before {
			far.Write([]byte("x")) //nolint:errcheck // the read reports a failure
		}
		control(t, near, func(fd uintptr) error { return w.Add(fd, s) })
		if !before {
			far.Write([]byte("x")) //nolint:errcheck // likewise
		}
		s.await(t)
		if _, err := io.ReadFull(near, make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
	}
	got := make(chan error, 1)
	go func() { // ends with the byte
		_, err := near.Read(make([]byte, 1))
		got <- err
	}()
	far.Write([]byte("x")) //nolint:errcheck // the read reports a failure
	if err := <-got; err != nil {
		t.Fatal(err)
	}
	if len(s) != 0 {
		t.Error("woken without a wish for it")
	}
	control(t, near, func(fd uintptr) error { return w.Add(fd, s) })
	far.Close() //nolint:errcheck // that is the test
	s.await(t)
}

// TestRemove: a removed connection is not woken, and a descriptor that is used again wakes its new owner.
func TestRemove(t *testing.T) {
	w := watch(t)
	near, far := sockets.Pair(t)
	gone, next := make(sleeper, 1), make(sleeper, 1)
	control(t, near, func(fd uintptr) error { return w.Add(fd, gone) })
	control(t, near, func(fd uintptr) error { w.Remove(fd); return nil })
	far.Write([]byte("x")) //nolint:errcheck // it is not read
	near.Close()           //nolint:errcheck // that is the test
	again, other := sockets.Pair(t)
	control(t, again, func(fd uintptr) error { return w.Add(fd, next) })
	other.Write([]byte("x")) //nolint:errcheck // a failure shows as a missing wake
	next.await(t)
	if len(gone) > 0 {
		t.Error("a forgotten one was woken")
	}
}

// TestMany: of many sleepers each is woken, also if their events were there before the poller looked.
func TestMany(t *testing.T) {
	const count = 500
	w := watch(t)
	first, s := make(sleeper), make(sleeper, count)
	a, b := sockets.Pair(t)
	control(t, a, func(fd uintptr) error { return w.Add(fd, first) })
	b.Write([]byte("x")) //nolint:errcheck // it holds up the poller until first is awaited
	var far []*net.TCPConn
	for range count {
		a, b := sockets.Pair(t)
		control(t, a, func(fd uintptr) error { return w.Add(fd, s) })
		far = append(far, b)
	}
	for _, c := range far {
		c.Write([]byte("x")) //nolint:errcheck // a failure shows as a missing wake
	}
	first.await(t)
	for range count {
		s.await(t)
	}
}

// TestClosed: a closed watch and a socket that cannot be watched both report it.
func TestClosed(t *testing.T) {
	w, err := newPoller()
	if err != nil {
		t.Fatal(err)
	}
	near, _ := sockets.Pair(t)
	if err := w.Add(1<<20, make(sleeper)); !errors.Is(err, syscall.EBADF) {
		t.Errorf("got %v for no descriptor", err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	control(t, near, func(fd uintptr) error {
		if w.Add(fd, make(sleeper)) == nil {
			t.Error("a closed watch waits")
		}
		return nil
	})
	w.Run() // returns
}
