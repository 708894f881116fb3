package endpoint

import (
	"net"
	"syscall"
)

// Input is the read side of a connection whose protocol has frames. While it has no unhandled bytes it has no buffer: it
// borrows one when the socket has something to read, where the connection reports that. It belongs to the reader.
type Input struct {
	Buffer
	size func(src []byte) int // of the frame that src begins with, as far as src has it
}

// NewInput returns the read side of a connection. Size returns how many bytes the frame has that src begins with, as far as
// src has it.
func NewInput(conn net.Conn, size func(src []byte) int) Input {
	return Input{Buffer: NewBuffer(conn), size: size}
}

// IdleSocket returns the socket of a connection that can wait without a buffer, and that has none now; nil for any other.
func (in *Input) IdleSocket() syscall.RawConn {
	if in.start < in.end || !in.CanWait() {
		return nil
	}
	in.Release()
	return in.raw
}

// Fill reads once, one byte at least. Slices that alias the buffer are invalid afterwards.
func (in *Input) Fill() error {
	if err := in.makeRoom(); err != nil {
		return err
	}
	return in.Receive()
}

// makeRoom moves the rest of a frame to the front. A frame larger than the buffer gets one of its own, or an error if the budget
// has no room for that.
func (in *Input) makeRoom() error {
	left := in.end - in.start
	if left == 0 {
		in.Release()
		return nil
	}
	if len(in.buf) == SmallBuffer { // memory was short
		in.Borrow()
	}
	if left == len(in.buf) {
		return in.Grow(max(in.size(in.Unread()), left+1), nil)
	}
	in.Compact()
	return nil
}
