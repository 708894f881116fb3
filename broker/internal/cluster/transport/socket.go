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
	reading  deadline

	mu      sync.Mutex // TLS also writes while it reads: alerts and updates of keys
	out     []byte
	writing deadline
}

// A deadline bounds either the reads or the writes of a socket.
type deadline struct{ renewed time.Time }

// renew sets the deadline anew, unless that was done a moment ago: a busy connection would move its timer thousands of times a second.
func (d *deadline) renew(set func(time.Time) error, timeout time.Duration) error {
	const moment = 10 * time.Millisecond
	now := time.Now()
	if now.Sub(d.renewed) < moment {
		return nil
	}
	d.renewed = now
	return set(now.Add(timeout))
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
	if err := s.reading.renew(s.SetReadDeadline, readTimeout); err != nil {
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
	if err := s.writing.renew(s.SetWriteDeadline, writeTimeout); err != nil {
		return err
	}
	n, err := s.frames.Write(s.out)
	s.out = s.out[:0]
	s.counters.writes.Add(1)
	s.counters.sent.Add(uint64(n))
	return err
}
