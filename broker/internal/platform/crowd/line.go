package crowd

import (
	"os"
	"sync"
	"syscall"
	"time"
)

const (
	// slice is how long steps begin before the runtime must poll the network again.
	slice = 100 * time.Microsecond
	// rest is a time without a step after which the steps cannot have kept the runtime from polling.
	rest = time.Millisecond
)

// A Line paces short steps of work that a whole crowd may want to take at the same moment. It is safe for concurrent use.
//
// Yielding would not help. The runtime polls the network only when a processor has nothing to run, or else every 10 ms, so an open
// connection would not even become runnable before the crowd is served. A Line therefore lets the steps begin one after the other, and
// between two slices it waits for an event of the network poller itself. A long wait lengthens the next slice, so on a busy broker the
// crowd still gets about half of the time.
type Line struct {
	// The crowd waits for the only place in head. A contended mutex would yield to its next owner, and let hundreds pass before a step.
	head  chan struct{}
	until time.Time // guarded by head; the end of the slice
	await func()    // returns after the next poll of the network
}

// NewLine returns an empty line.
func NewLine() *Line { return &Line{head: make(chan struct{}, 1), await: awaitPoll} }

// Wait returns when the caller may take its step.
func (l *Line) Wait() {
	l.head <- struct{}{}
	defer func() { <-l.head }()
	began := time.Now()
	switch over := began.Sub(l.until); {
	case over > rest:
		l.until = began.Add(slice)
	case over > 0:
		l.await()
		now := time.Now()
		l.until = now.Add(max(slice, now.Sub(began)-slice))
	}
}

// A bell is a pipe whose reader the network poller wakes.
type bell struct {
	reader syscall.RawConn
	writer *os.File
}

// theBell returns a bell that lasts as long as the process; nil if there cannot be one.
var theBell = sync.OnceValue(func() *bell {
	r, w, err := os.Pipe()
	if err != nil {
		return nil
	}
	raw, err := r.SyscallConn()
	if err != nil {
		return nil
	}
	return &bell{raw, w}
})

// awaitPoll returns when the runtime has polled the network.
func awaitPoll() {
	b, rung := theBell(), false
	if b == nil {
		return
	}
	var sound [1]byte
	b.reader.Read(func(fd uintptr) (done bool) { //nolint:errcheck // the pipe is never closed
		if rung {
			syscall.Read(int(fd), sound[:]) //nolint:errcheck // the byte is there
			return true
		}
		rung = true
		_, err := b.writer.Write(sound[:]) // only now, since Read discards earlier events
		return err != nil
	})
}
