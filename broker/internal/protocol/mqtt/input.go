package mqtt

import (
	"syscall"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// smallSize is the buffer of connections that keep one while they wait.
const smallSize = endpoint.SmallBuffer

// input is the read side of a connection. Between packets it has no buffer: it waits until there is something to read
// before it borrows one. A peer that is not trusted, and a connection that cannot wait without a buffer, have a small
// one until they fill it with a read.
type input struct {
	endpoint.Buffer
	trusted bool // the peer is authenticated
	inRun   bool // the last packet changed subscriptions, and so does the next; see changeSubscriptions
	wanted  int  // the size of the partly received packet; zero when it is not known
}

// next takes the next packet out of the buffer; nil when it is not there yet. The packet is valid until fill.
func (in *input) next(limit int) ([]byte, error) {
	unread := in.Unread()
	size, err := packet.Next(unread, limit)
	if err != nil {
		return nil, err
	}
	if in.wanted = size; size == 0 || size > len(unread) {
		return nil, nil
	}
	in.Take(size)
	in.wanted = 0
	return unread[:size:size], nil
}

// nextChangesSubscriptions reports whether the unread bytes begin with SUBSCRIBE or UNSUBSCRIBE.
func (in *input) nextChangesSubscriptions() bool {
	unread := in.Unread()
	return len(unread) > 0 && (packet.TypeOf(unread) == packet.TypeSubscribe || packet.TypeOf(unread) == packet.TypeUnsubscribe)
}

// fill reads once, one byte at least.
func (in *input) fill(end *endpoint.Ending) error {
	if err := in.compact(end); err != nil {
		return err
	}
	if len(in.Unread()) == 0 && in.trusted && in.CanWait() {
		in.Release()
	}
	switch {
	case in.Size() > 0, in.trusted && in.CanWait():
	case in.trusted && in.LastRead() >= smallSize: // busy
		in.Borrow()
	default:
		in.Shrink()
	}
	return in.Receive()
}

// compact makes room behind the rest of the last read. A packet that is larger than the buffer gets one of its own.
// An error means that the budget has no room for that; only an authenticated peer waits for room, until its connection ends.
func (in *input) compact(end *endpoint.Ending) error {
	if in.trusted && in.small() && in.Full() && len(in.Unread()) > 0 { // busy
		in.Borrow()
	}
	left := len(in.Unread())
	switch {
	case in.Size() == 0:
	case left == 0 && in.small() && in.LastRead() < smallSize:
		in.Compact() // kept for the next wait
	case left == 0:
		in.Release()
	case in.wanted > in.Size() && left == in.Size():
		if !in.trusted {
			end = nil
		}
		return in.Grow(in.wanted, end)
	default:
		in.Compact()
	}
	return nil
}

// trim frees a large buffer whose packets are handled, before the reader waits.
func (in *input) trim() {
	if len(in.Unread()) == 0 && !in.small() {
		in.Release()
	}
}

// small reports whether the buffer has smallSize bytes.
func (in *input) small() bool { return in.Size() == smallSize }

// idleSocket returns the socket of a connection that can wait without a buffer and holds no part of a packet, after it gave
// its buffer back; nil for any other connection, such as one over TLS or WebSocket.
func (in *input) idleSocket() syscall.RawConn {
	if len(in.Unread()) > 0 || !in.trusted || !in.CanWait() {
		return nil
	}
	in.Release()
	return in.Socket()
}
