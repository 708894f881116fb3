package idle

import (
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Parker holds the parked connections of an endpoint. It gets its Poller with the first one.
type Parker struct {
	onError func(error)
	once    sync.Once
	poller  *Poller // nil when there cannot be one
	ended   crash.Group
}

// NewParker returns a parker that must be closed. It calls failed with the reason when connections cannot be parked.
func NewParker(failed func(error)) *Parker { return &Parker{onError: failed} }

func (b *Parker) open() *Poller {
	b.once.Do(func() {
		w, err := NewPoller()
		if err != nil {
			b.onError(err)
			return
		}
		b.poller = w
		b.ended.Go(w.Run) // ends with Close
	})
	return b.poller
}

// Close ends the poller; parked connections are woken by their own end.
func (b *Parker) Close() {
	b.once.Do(func() {}) // no goroutine opens it from now on
	if b.poller != nil {
		b.poller.Close() //nolint:errcheck // nothing depends on it
		b.ended.Wait()
	}
}

// State is that of one connection. The goroutine that changes parked from true to false owns the connection's reader
// fields: a goroutine that parks the connection gives them up with the store, and touches nothing of the connection
// afterwards unless it takes them back.
type State struct {
	registered bool // with the poller, once at least; the reader's
	parked     atomic.Bool
}

// Park gives the connection up until a caller of Unpark gets true; if Park returns false, its caller still has the
// connection and must wait itself. HasWork reports whether the connection has other work than to wait for its peer. A
// goroutine that gives it such work calls s.Wake afterwards: one of the two sees the other.
func (b *State) Park(in *Parker, raw syscall.RawConn, s Waker, hasWork func() bool) bool {
	w := in.open()
	if w == nil {
		return false
	}
	b.registered = true
	b.parked.Store(true)
	failed := false
	err := raw.Control(func(fd uintptr) { failed = w.Add(fd, s) != nil })
	if err != nil || failed || hasWork() {
		return !b.Unpark()
	}
	return true
}

// Unpark reports whether the connection was parked; it is not any more.
func (b *State) Unpark() bool { return b.parked.CompareAndSwap(true, false) }

// Remove unregisters the connection before its descriptor is closed. The error is that it was closed before.
func (b *State) Remove(in *Parker, raw syscall.RawConn) error {
	if !b.registered {
		return nil
	}
	return raw.Control(in.poller.Remove)
}
