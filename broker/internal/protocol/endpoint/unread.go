package endpoint

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/socket"
)

// The data for a client that does not read cannot leave memory, because a part of a frame has been sent. Such a client has writeTimeout, but
// only stuckTimeout while other clients wait for the memory of its data.

// stuckTimeout is how long a peer may take to receive 256 KiB before its unsent data counts as stuck.
const stuckTimeout = 3 * time.Second

var (
	errNotReading = fmt.Errorf("the client has read less than 256 KiB in %v", writeTimeout)
	errStuck      = errcode.Wrapf(errcode.TooMany, budget.ErrExhausted,
		"the client has read less than 256 KiB in %v, while other clients wait for the memory of its unsent data: read faster, or lower its prefetch", stuckTimeout)
)

// onWriteError ends the connection.
func (c *Conn) onWriteError(err error) {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = fmt.Errorf("%w: %w", errNotReading, err)
	}
	c.Stop(err)
}

// A stuckConn is a connection with so many bytes of stuck data.
type stuckConn struct {
	*Conn
	bytes int64
}

// endStuck ends the connections with the most stuck data, while that data keeps others waiting. It returns how many bytes of the endpoint
// are stuck afterwards, and gets the result of its last call.
func (e *Endpoint) endStuck(before int64) (left int64) {
	b := e.Hub.Budget()
	var all []stuckConn
	if b.HasWaiters() {
		e.eachLive(func(c *Conn) {
			if n := int64(c.Out.StuckBytes(stuckTimeout)); n > 0 {
				all = append(all, stuckConn{c, n})
				left += n
			}
		})
	}
	b.AddStuck(left - before)
	slices.SortFunc(all, func(a, b stuckConn) int { return cmp.Compare(b.bytes, a.bytes) })
	for _, c := range all {
		if !b.HasMuchStuck() {
			break
		}
		c.Log(slog.LevelWarn, "closing a connection that does not read", "vhost", c.Host.Name(), "user", c.Access.User(), "unsentBytes", c.bytes, "error", errStuck)
		c.Stop(errStuck)
		socket.Discard(c.In.conn)
		socket.Unwrap(c.In.conn).Close() //nolint:errcheck // the peer would not read a last frame, and others wait
		b.AddStuck(-c.bytes)
		left -= c.bytes
	}
	return left
}
