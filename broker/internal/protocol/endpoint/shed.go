package endpoint

import (
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/socket"
)

// errSocketMemory ends a connection with a full socket while the buffers of all sockets exceed their part of the memory.
var errSocketMemory = errcode.Wrapf(errcode.TooMany, budget.ErrExhausted,
	"the sockets of blocked publishers and of clients that do not read hold half of the broker's memory: raise the container's memory limit")

const (
	// fullSocketBytes estimates the kernel's memory for a socket that is full in one direction.
	fullSocketBytes = 64 << 10
	// shedInterval is the time after which the excess no longer includes the sockets that were shed.
	shedInterval = 500 * time.Millisecond
)

// A Shedder ends enough connections with full sockets to free the excess of the sockets' memory. The kernel would end the process
// otherwise. All endpoints share one Shedder.
type Shedder struct {
	// Excess returns by how many bytes the buffers of all sockets exceed their part of the memory.
	Excess func() int64

	mu    sync.Mutex
	freed int64     // guarded by mu; since began
	began time.Time // guarded by mu
}

// shed ends connections of an endpoint. The receiver may be nil.
func (s *Shedder) shed(e *Endpoint) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.began) >= shedInterval {
		s.freed, s.began = 0, time.Now()
	}
	excess := s.Excess()
	// Clients that do not read go first: a blocked publisher only waits for the broker.
	for _, isFull := range [...]func(*Conn) bool{(*Conn).hasUnsentData, (*Conn).hasUnreadData} {
		if excess <= s.freed {
			return
		}
		e.eachLive(func(c *Conn) {
			if excess > s.freed && !c.End.Begun() && isFull(c) {
				s.freed += fullSocketBytes
				socket.Discard(c.In.conn)
				c.Stop(errSocketMemory)
			}
		})
	}
}

// hasUnsentData reports whether the socket has taken none of the waiting frames since the last tick.
func (c *Conn) hasUnsentData() bool {
	return uint32(c.Out.BytesWritten()) == c.traffic.written && c.Out.IsWaiting()
}

// hasUnreadData reports whether the broker has left input in the socket since the last tick.
func (c *Conn) hasUnreadData() bool {
	return !c.wasReading && !c.reading.Load() && !c.heard.Load() && mayHaveInput(socket.Unwrap(c.In.conn))
}
