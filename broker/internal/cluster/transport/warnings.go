package transport

import (
	"log/slog"
	"sync"
	"time"
)

const (
	warningInterval = time.Minute
	maxWarnings     = 64 // in one interval
)

// warnings logs each text once in an interval for each address.
type warnings struct {
	logger *slog.Logger

	mu     sync.Mutex
	since  time.Time
	logged map[warning]bool
}

type warning struct{ text, address string }

func (w *warnings) log(text, address string, err error) {
	if w.isNew(warning{text, address}) {
		w.logger.Warn(text, "address", address, "error", err)
	}
}

func (w *warnings) isNew(key warning) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.since) >= warningInterval {
		w.since, w.logged = time.Now(), make(map[warning]bool)
	}
	if w.logged[key] || len(w.logged) == maxWarnings {
		return false
	}
	w.logged[key] = true
	return true
}
