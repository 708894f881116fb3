package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/transport/wire"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

const (
	pingInterval = 500 * time.Millisecond // between the pings of a writer that is not busy
	readTimeout  = 3 * time.Second
	writeTimeout = 10 * time.Second
)

var (
	errSilent = fmt.Errorf("nothing was received for %v", readTimeout)
	errEnded  = errors.New("the peer has closed the connection")
)

// A connection is a TLS connection after its handshake.
type connection struct {
	socket  *socket
	tls     *tls.Conn
	peer    wire.Hello
	dialled bool // by this node
	queue   *queue
	done    chan struct{} // closed when it is no longer served

	closing sync.Once
	closed  chan struct{}
	cause   error // set before closed is
}

// close ends the connection without TLS's closing alert, which could block. The first cause counts.
func (c *connection) close(cause error) {
	c.closing.Do(func() {
		c.cause = cause
		close(c.closed)
		c.queue.wake()
		_ = c.socket.Close() // messages may be lost
	})
}

// closeWith closes the connection when a context ends, until stop has returned.
func (c *connection) closeWith(ctx context.Context) (stop func()) {
	var watching crash.Group
	stopped := make(chan struct{})
	watching.Go(func() { // ends with stop
		select {
		case <-ctx.Done():
			c.close(ctx.Err())
		case <-stopped:
		}
	})
	return func() {
		close(stopped)
		watching.Wait()
	}
}

// run reads and writes until the connection ends, and returns why it has.
func (c *connection) run(p *peer) error {
	defer c.closeWith(p.life)()
	c.socket.beginFrames(&p.counters)
	var writing crash.Group
	writing.Go(func() { c.close(newWriter(c, p).run()) }) // ends with c.closed
	c.close(c.read(p))
	writing.Wait()
	c.queue.discard()
	return c.cause
}

func (c *connection) read(p *peer) error {
	d := wire.NewDecoder(c.tls, p.t.maxMessage())
	for {
		m, err := d.Next()
		switch {
		case err == nil:
			p.touch()
			p.t.deliver(m)
		case errors.Is(err, os.ErrDeadlineExceeded):
			return errSilent
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			return errEnded
		default:
			return err
		}
	}
}
