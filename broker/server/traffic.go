package server

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// traffic counts connections over all listeners.
type traffic struct {
	logger            *slog.Logger
	limit             atomic.Int64              // on open; follows limits.connections and the files that the process may have open
	logged            atomic.Pointer[time.Time] // when the log last had a line that it is reached; nil for never
	open              atomic.Int64
	budget            atomic.Pointer[budget.Budget] // nil until clients are served
	accepted          metrics.Counter
	refused           metrics.Counter // over the limit
	handshakeFailures metrics.Counter
	reloadFailures    metrics.Counter
}

// setLimit follows limits.connections. Connections take no file that the log may need.
func (t *traffic) setLimit(connections int) {
	t.limit.Store(min(int64(connections), shareFiles().connections))
}

// adminReserve is how many connections the admin listeners accept beyond the limit. Without it, idle clients would make
// liveness probes fail, and lock out the administrator.
const adminReserve = 8

// enter counts a connection of a listener; it returns false if the limit of connections is reached.
func (t *traffic) enter(scheme string) bool {
	limit := t.limit.Load()
	if administrative(scheme) {
		limit += adminReserve
	} else if scheme == metricsScheme {
		limit += adminReserve / 2 // scrapers cannot take the administrator's last connections
	}
	if t.open.Add(1) > limit {
		t.open.Add(-1)
		t.refused.Add(1)
		t.logRefused()
		return false
	}
	t.accepted.Add(1)
	return true
}

// logRefused logs that connections are refused, once a minute.
func (t *traffic) logRefused() {
	now, last := time.Now(), t.logged.Load()
	if last != nil && now.Sub(*last) < time.Minute || !t.logged.CompareAndSwap(last, &now) {
		return
	}
	t.logger.Warn("connections are refused: as many are open as limits.connections and the limit of open files (ulimit -n) allow",
		"open", t.limit.Load(), "files", shareFiles().connections)
}

func (t *traffic) leave() { t.open.Add(-1) }
