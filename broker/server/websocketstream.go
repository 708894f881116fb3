package server

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/coder/websocket"

	"github.com/turnstone-mq/turnstone/broker/crash"
)

const (
	// streamBuffer is how many bytes of a WebSocket are read at a time.
	streamBuffer = 8 << 10
	// closeFrameTimeout is how long a client may take to answer the close frame.
	closeFrameTimeout = time.Second
)

// A webSocketStream has the binary messages of a WebSocket as a stream of bytes: a packet may come in parts, and one message may bring
// many. [MQTT-6.0.0-1], [MQTT-6.0.0-2]
//
// Endpoints wake their readers with a deadline, and then write why the connection ends, or read on. The library closes a connection
// whose read deadline passes. So a goroutine reads without one, and hands the bytes over through a pipe.
type webSocketStream struct {
	net.Conn // of the library, for writing
	ws       *websocket.Conn
	abort    context.CancelFunc // closes the socket

	received net.Conn
	err      error         // why reading has ended; set before ended is closed
	ended    chan struct{} // closed when the goroutine ends
}

// newWebSocketStream returns a stream, which the caller must close.
func newWebSocketStream(ws *websocket.Conn) *webSocketStream {
	ctx, abort := context.WithCancel(context.Background())
	received, pipe := net.Pipe()
	s := &webSocketStream{Conn: websocket.NetConn(ctx, ws, websocket.MessageBinary), ws: ws, abort: abort, received: received, ended: make(chan struct{})}
	crash.Go(func() { s.receive(pipe) }) // ends with the WebSocket
	return s
}

func (s *webSocketStream) receive(pipe net.Conn) {
	defer pipe.Close() //nolint:errcheck // never fails
	defer close(s.ended)
	if _, s.err = io.CopyBuffer(pipe, s.Conn, make([]byte, streamBuffer)); errors.Is(s.err, io.ErrClosedPipe) {
		io.Copy(io.Discard, s.Conn) //nolint:errcheck // Close waits for the client's close frame, and can abort only a read
	}
}

func (s *webSocketStream) Read(p []byte) (int, error) {
	n, err := s.received.Read(p)
	if err == io.EOF && s.err != nil {
		err = s.err
	}
	return n, err
}

func (s *webSocketStream) SetReadDeadline(t time.Time) error {
	if err := s.received.SetReadDeadline(t); !errors.Is(err, io.ErrClosedPipe) { // the next read reports that
		return err
	}
	return nil
}

func (s *webSocketStream) SetDeadline(t time.Time) error {
	return errors.Join(s.SetReadDeadline(t), s.SetWriteDeadline(t))
}

// Close sends the close frame, and waits a moment for the client's. It is idempotent.
func (s *webSocketStream) Close() error {
	s.received.Close() //nolint:errcheck // never fails
	impatience := crash.AfterFunc(closeFrameTimeout, s.abort)
	defer impatience.Stop()
	err := s.ws.Close(websocket.StatusNormalClosure, "")
	s.Conn.Close() //nolint:errcheck // it only stops its timers now
	s.abort()
	<-s.ended
	return err
}
