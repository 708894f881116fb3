package endpoint

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/socket"
)

// The data for a client that does not read cannot leave memory, because a part of a frame has been sent. Such a client has writeTimeout, but
// only stuckSeconds while other clients wait for the memory of its data.

// The unsent data of a connection is stuck if its peer has taken less than minProgress bytes in stuckSeconds.
const (
	stuckSeconds = 3
	minProgress  = 64 << 10
)

var (
	errNotReading = fmt.Errorf("the client has not taken its data for %v", writeTimeout)
	errStuck      = errcode.Wrapf(errcode.TooMany, budget.ErrExhausted,
		"the client has taken less than %d KiB in %d s, while other clients wait for the memory of its unsent data: read faster, or lower its prefetch",
		minProgress>>10, stuckSeconds)
)

// onWriteError ends the connection.
func (c *Conn) onWriteError(err error) {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = fmt.Errorf("%w: %w", errNotReading, err)
	}
	c.Stop(err)
}

// A stuckWatch follows the connections of an endpoint that have unsent data while others wait for memory. It belongs to the endpoint's tick.
type stuckWatch struct {
	progress map[*Conn]progress
	bytes    int64 // that it has declared with budget.Budget.AddStuck
}

// A progress is the last time that a peer has taken minProgress bytes.
type progress struct {
	taken  uint64 // bytes until then
	second uint32 // of the endpoint; these do not pass while the process stands still
}

// A stuckConn is a connection with so many bytes of stuck data.
type stuckConn struct {
	*Conn
	bytes int64
}

// check ends the connections with the most stuck data, while that data keeps others waiting.
func (w *stuckWatch) check(e *Endpoint) {
	b, all := e.Hub.Budget(), w.findStuck(e)
	var bytes int64
	for _, c := range all {
		bytes += c.bytes
	}
	w.declare(b, bytes)
	slices.SortFunc(all, func(a, b stuckConn) int { return cmp.Compare(b.bytes, a.bytes) })
	for _, c := range all {
		if !b.HasMuchStuck() {
			return
		}
		c.Log(slog.LevelWarn, "closing a connection that does not read", "vhost", c.Host.Name(), "user", c.Access.User(), "unsentBytes", c.bytes, "error", errStuck)
		c.Stop(errStuck)
		socket.Discard(c.In.conn)
		socket.Unwrap(c.In.conn).Close() //nolint:errcheck // the peer would not read a last frame, and others wait
		w.declare(b, w.bytes-c.bytes)
	}
}

func (w *stuckWatch) declare(b *budget.Budget, bytes int64) {
	b.AddStuck(bytes - w.bytes)
	w.bytes = bytes
}

func (w *stuckWatch) findStuck(e *Endpoint) (all []stuckConn) {
	before, now := w.progress, e.Seconds()
	w.progress = nil
	if !e.Hub.Budget().HasWaiters() {
		return nil
	}
	w.progress = make(map[*Conn]progress)
	e.eachLive(func(c *Conn) {
		if !c.Out.IsWriting() {
			return
		}
		last, known := before[c]
		if taken := c.bytesTaken(); !known || taken >= last.taken+minProgress {
			last = progress{taken, now}
		}
		w.progress[c] = last
		if now-last.second >= stuckSeconds {
			all = append(all, stuckConn{c, c.Out.MemoryBytes()})
		}
	})
	return all
}

// bytesTaken returns how many bytes the peer has taken. It prefers the kernel's count, because the kernel lets a blocked write go on
// only when a third of the socket's buffer is free.
func (c *Conn) bytesTaken() uint64 {
	var acknowledged uint64
	var known bool
	c.control(func(fd uintptr) { acknowledged, known = socket.Acknowledged(fd) })
	if known {
		return acknowledged
	}
	return c.Out.BytesWritten()
}
