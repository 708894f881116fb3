package mqtt

import (
	"log/slog"
	"syscall"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A connection whose peer sends nothing is parked: its goroutine ends, with the stack that handling packets took, and
// another one begins when there is something to read, or when the connection must end. Only a connection that can wait for
// readiness alone is parked, that is, plain TCP and Unix sockets.

func (e *Endpoint) cannotPark(err error) {
	e.logger.Warn("mqtt: idle connections keep a goroutine each", "error", err)
}

// park gives the connection up until Wake; if it returns false, the caller still has the connection and must wait itself.
func (c *connection) park(socket syscall.RawConn) bool {
	return c.parking.Park(c.endpoint.parker, socket, c, c.end.Begun)
}

// Wake continues a parked connection; for another one it is a no-op.
func (c *connection) Wake() {
	if c.parking.Unpark() {
		go c.resume() // ends when the connection is parked again or has ended, which Shutdown waits for
	}
}

func (c *connection) resume() {
	defer crash.Contain(c)
	c.pauseSilence()
	c.finishUnlessParked(c.run())
}

// leavePoller unregisters the connection before its descriptor is closed.
func (c *connection) leavePoller() {
	if err := c.parking.Remove(c.endpoint.parker, c.in.Socket()); err != nil {
		c.log(slog.LevelDebug, "connection was closed before", err)
	}
}
