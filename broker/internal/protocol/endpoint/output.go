package endpoint

import (
	"net"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/outbox"
)

const (
	// writeTimeout is how long a peer may take to receive 256 KiB before it counts as gone.
	writeTimeout = 30 * time.Second
	// CloseTimeout is how long a peer may take to answer the frame that closes its connection.
	CloseTimeout = 3 * time.Second
	// Linger is how long the last frames may take to reach a peer whose connection ends.
	Linger = time.Second
)

// NewOutbox returns the write side of a connection, with the write timeout of all protocols. It turns off Nagle's
// algorithm, since the outbox batches writes itself.
func NewOutbox(conn net.Conn, o outbox.Options) *outbox.Outbox {
	if t, ok := conn.(interface{ SetNoDelay(bool) error }); ok {
		t.SetNoDelay(true) //nolint:errcheck // a closed connection returns the error at the first read
	}
	o.WriteTimeout = writeTimeout
	return outbox.New(conn, o)
}
