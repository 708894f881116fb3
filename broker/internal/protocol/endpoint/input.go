package endpoint

// Between frames an open connection has no buffer: it waits until there is something to read before it borrows one. A peer that has
// not logged in, and a connection that cannot wait without a buffer, such as TLS, have a small buffer until a read fills it.

// Fill reads once, one byte at least. Slices that alias the buffer are invalid afterwards. The Conn calls Fill before each
// HandleInput; a handler may call it to read a login step by step.
func (c *Conn) Fill() error {
	if err := c.makeRoom(); err != nil {
		return err
	}
	if c.Pacer != nil && c.In.canWait() {
		return c.Pacer.receive(&c.In)
	}
	return c.In.receive()
}

// makeRoom prepares the buffer for a read. A frame that is larger than the buffer gets its own memory, or an error if the budget has
// no room for that.
func (c *Conn) makeRoom() error {
	in := &c.In
	left, small := in.end-in.start, len(in.buf) == smallBuffer
	if left > 0 {
		if c.opened && small && in.end == smallBuffer { // the peer is busy
			in.borrow()
		}
		if left < len(in.buf) {
			in.compact()
			return nil
		}
		var end *Ending
		if c.opened && c.endpoint.wire.AwaitsMemory {
			end = &c.End
		}
		return in.grow(max(c.endpoint.wire.FrameSize(in.Unread()), left+1), end)
	}
	switch {
	case c.opened && in.canWait():
		in.release()
	case c.opened && in.n >= smallBuffer: // the peer is busy
		in.release()
		in.borrow()
	case small:
		in.compact()
	default:
		in.release()
		in.shrink()
	}
	return nil
}
