package listener

import (
	"context"
	"errors"
	"io"
	"net"
	"time"
	"unicode/utf8"

	"github.com/coder/websocket"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

const (
	// streamBuffer is how many bytes of a WebSocket are read at a time.
	streamBuffer = 8 << 10
	// closeFrameTimeout is how long a client may take to answer the close frame.
	closeFrameTimeout = time.Second
)

// A webSocketStream has the binary messages of a WebSocket as a stream of bytes: a packet may come in parts, and one message may bring
// many. [MQTT-6.0.0-1], [MQTT-6.0.0-2] A stream for text also reads text messages, and writes a text message unless the bytes are not UTF-8.
//
// Endpoints wake their readers with a deadline, and then write why the connection ends, or read on. The library closes a connection
// whose read deadline passes. So a goroutine reads without one, and hands the bytes over through a pipe.
type webSocketStream struct {
	net.Conn // of the library, for writing
	ws       *websocket.Conn
	socket   net.Conn
	text     bool

	received net.Conn
	err      error         // why reading has ended; set before ended is closed
	ended    chan struct{} // closed when the goroutine ends
}

// newWebSocketStream returns a stream, which the caller must close.
func newWebSocketStream(ws *websocket.Conn, socket net.Conn, text bool) *webSocketStream {
	received, pipe := net.Pipe()
	s := &webSocketStream{ws: ws, socket: socket, text: text, received: received, ended: make(chan struct{})}
	s.Conn = websocket.NetConn(context.Background(), ws, websocket.MessageBinary)
	crash.Go(func() { s.receive(pipe) }) // ends with the WebSocket
	return s
}

func (s *webSocketStream) receive(pipe net.Conn) {
	defer pipe.Close() //nolint:errcheck // never fails
	defer close(s.ended)
	buf := make([]byte, streamBuffer)
	if !s.text {
		_, s.err = io.CopyBuffer(pipe, s.Conn, buf)
		return
	}
	for s.err == nil {
		var message io.Reader
		if _, message, s.err = s.ws.Reader(context.Background()); s.err == nil {
			_, s.err = io.CopyBuffer(pipe, message, buf)
		}
	}
	if websocket.CloseStatus(s.err) != -1 {
		s.err = nil
	}
}

func (s *webSocketStream) Write(p []byte) (int, error) {
	if !s.text {
		return s.Conn.Write(p)
	}
	kind := websocket.MessageText
	if !utf8.Valid(p) { // a browser would close the connection
		kind = websocket.MessageBinary
	}
	if err := s.ws.Write(context.Background(), kind, p); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (s *webSocketStream) SetWriteDeadline(t time.Time) error {
	if s.text {
		return s.socket.SetWriteDeadline(t)
	}
	return s.Conn.SetWriteDeadline(t)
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
func (s *webSocketStream) Close() error { return s.closeWith(websocket.StatusNormalClosure, "") }

func (s *webSocketStream) closeWith(code websocket.StatusCode, reason string) error {
	s.received.Close() //nolint:errcheck // never fails
	// The library would wait for ever for the rest of a frame.
	impatience := crash.AfterFunc(closeFrameTimeout, func() { s.socket.Close() }) //nolint:errcheck // it may be closed
	defer impatience.Stop()
	err := s.ws.Close(code, reason)
	s.Conn.Close() //nolint:errcheck // it only stops its timers now
	<-s.ended
	return err
}
