package transport

import (
	"bufio"
	"io"
	"net"
	"sync"
	"time"

	raw "github.com/turnstone-mq/turnstone/broker/internal/platform/socket"
)

const readBufferBytes = 256 << 10

// A socket is the connection beneath TLS, which reads and writes one record at a time. After the handshake it buffers both directions,
// counts, and gives each call of the connection a deadline.
type socket struct {
	net.Conn
	frames   io.ReadWriter // the connection after the handshake
	counters *counters     // nil during the handshake
	in       *bufio.Reader // likewise

	mu  sync.Mutex // TLS also writes while it reads: alerts and updates of keys
	out []byte
}

// beginFrames ends the handshake. No other goroutine may read or write meanwhile.
func (s *socket) beginFrames(c *counters) {
	s.counters, s.in = c, bufio.NewReaderSize(readerFunc(s.fill), readBufferBytes)
	s.frames = raw.Wrap(s.Conn)
	limitUnsent(s.Conn)
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

func (s *socket) Read(b []byte) (int, error) {
	if s.in == nil {
		return s.Conn.Read(b)
	}
	return s.in.Read(b)
}

func (s *socket) fill(b []byte) (int, error) {
	if err := s.SetReadDeadline(time.Now().Add(readTimeout)); err != nil {
		return 0, err
	}
	n, err := s.frames.Read(b)
	s.counters.received.Add(uint64(n))
	return n, err
}

func (s *socket) Write(b []byte) (int, error) {
	if s.in == nil {
		return s.Conn.Write(b)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.out = append(s.out, b...)
	return len(b), nil
}

func (s *socket) flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.out) == 0 {
		return nil
	}
	if err := s.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return err
	}
	n, err := s.frames.Write(s.out)
	s.out = s.out[:0]
	s.counters.writes.Add(1)
	s.counters.sent.Add(uint64(n))
	return err
}
