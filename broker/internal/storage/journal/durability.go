package journal

import (
	"time"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Durability is the moment at which an append counts as done. Appends that are not Always may be lost by a crash of
// the machine, together with all appends behind them, up to the next fsync: never from the middle, since the journal
// is one log. A crash of the process alone loses nothing that was written.
type Durability uint8

// The kinds of durability, the strongest first.
const (
	Always   Durability = iota // after the fsync
	Interval                   // after the write; an fsync follows within Options.SyncEvery
	None                       // after the write; an fsync comes when another append needs one
)

// defaultSyncEvery is how long a write of durability Interval may wait for its fsync.
const defaultSyncEvery = 100 * time.Millisecond

// unsynced is the state of written data that are not durable yet.
type unsynced struct {
	bytes int64
	timer *time.Timer // wakes the journal for an Interval; nil when none runs
}

// need returns the durability of a commit: the strongest of its requests.
func need(requests []request) Durability {
	d := None
	for i := range requests {
		if requests[i].own {
			return Always
		}
		d = min(d, requests[i].durability)
	}
	return d
}

// later schedules an fsync for data written without one.
func (w *writer) later(d Durability) {
	w.unsynced.bytes += int64(len(w.buf))
	w.j.counters.unsynced.Store(uint64(w.unsynced.bytes))
	w.j.counters.relaxed.Add(1)
	if d != Interval || w.unsynced.timer != nil || w.j.manual {
		return
	}
	w.unsynced.timer = crash.AfterFunc(w.j.syncEvery, func() {
		w.j.mu.Lock()
		w.j.syncDue = true
		w.j.mu.Unlock()
		w.j.filled.Signal()
	})
}

// catchUp makes data durable that were written without an fsync.
func (w *writer) catchUp() error {
	if w.fatal != nil || w.unsynced.bytes == 0 {
		return w.fatal
	}
	start := time.Since(w.j.opened)
	w.j.counters.syncSince.Store(int64(start) + 1)
	defer w.j.counters.syncSince.Store(0)
	if err := w.sync(); err != nil {
		return err
	}
	w.j.counters.synced(time.Since(w.j.opened) - start)
	return nil
}
