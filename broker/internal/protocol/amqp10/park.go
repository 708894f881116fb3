package amqp10

import "log/slog"

// A connection whose peer sends nothing is parked, as those of MQTT are: its goroutine ends, and another one begins when
// there is something to read, when a delivery or a transaction is overdue, or when the connection must end. See package
// idle.

// read waits for bytes, or parks the connection until there are some.
func (c *connection) read() (parked bool, err error) {
	c.reading.Store(true)
	ready := false
	if c.state == open && c.waits.Quiet() {
		if raw := c.in.IdleSocket(); raw != nil {
			if ready, err = c.in.TryReceive(); !ready && err == nil {
				c.shrink()
				if c.parking.Park(c.endpoint.parker, raw, c, c.hasWork) {
					return true, nil
				}
			}
		}
	}
	if !ready && err == nil {
		err = c.pacer.Fill(&c.in)
	}
	c.reading.Store(false)
	c.waits.Add(c.endpoint.seconds.Load())
	return false, err
}

// shrink frees memory that the connection does not need while its peer is silent.
func (c *connection) shrink() {
	for _, s := range c.sessions.All() {
		s.shrink()
	}
	c.touched, c.flushed = nil, nil
}

// hasWork reports whether the reader has other work than to wait for its peer.
func (c *connection) hasWork() bool { return c.end.Begun() || c.overdue.Load() || c.tasks.Pending() }

// Wake continues a parked connection; for another one it is a no-op.
func (c *connection) Wake() {
	if c.parking.Unpark() {
		go c.serve() // ends when the connection is parked again or has ended, which Shutdown waits for
	}
}

// leavePoller unregisters the connection before its descriptor is closed.
func (c *connection) leavePoller() {
	if err := c.parking.Remove(c.endpoint.parker, c.in.Socket()); err != nil {
		c.log(slog.LevelDebug, "connection was closed before", "error", err)
	}
}
