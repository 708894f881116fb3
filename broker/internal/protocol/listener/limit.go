package listener

import (
	"net"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/cgroup"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/socket"
)

// SetLimit follows limits.connections. Connections take no file that the log may need.
func (s *Set) SetLimit(connections int) {
	s.limit.Store(min(int64(connections), s.MaxFiles()))
}

// AdminReserve is how many connections the admin listeners accept beyond the limit. Without it, idle clients would make
// liveness probes fail, and lock out the administrator.
const AdminReserve = 8

// enter counts a connection of a listener, and bounds its buffers in the kernel. It returns false if the limit of connections is reached.
func (s *Set) enter(scheme string, conn net.Conn) bool {
	limit := s.limit.Load()
	if Administrative(scheme) {
		limit += AdminReserve
	} else if scheme == MetricsScheme {
		limit += AdminReserve / 2 // scrapers cannot take the administrator's last connections
	}
	open := s.open.Add(1)
	if open > limit {
		s.open.Add(-1)
		s.Refused.Add(1)
		s.logRefused()
		return false
	}
	s.Accepted.Add(1)
	socket.LimitBuffers(conn, open, cgroup.MemoryLimit())
	return true
}

// logRefused logs that connections are refused, once a minute.
func (s *Set) logRefused() {
	now, last := time.Now(), s.logged.Load()
	if last != nil && now.Sub(*last) < time.Minute || !s.logged.CompareAndSwap(last, &now) {
		return
	}
	s.Logger.Warn("connections are refused: as many are open as limits.connections and the limit of open files (ulimit -n) allow",
		"open", s.limit.Load(), "files", s.MaxFiles())
}

func (s *Set) leave() { s.open.Add(-1) }

// Sockets returns how many connections are open, and how many may be.
func (s *Set) Sockets() (open, limit int64) { return s.open.Load(), s.limit.Load() }
