package alarm

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/scratch"
)

// A Monitor raises and clears the alarms of one broker, and detects a disk that hangs.
type Monitor struct {
	Disk   Gate // blocked while the disk is full
	Memory *Memory

	journal *journal.Journal
	logger  *slog.Logger
	space   func() error
	scratch *scratch.Store
	limits  func() *config.Limits

	// See admission.go.
	admitted atomic.Int64 // bytes
	waiting  atomic.Int32 // publishers in AwaitHeadroom
	finished syncs.Signal

	compactionFailed bool // RunEvictions owns it
	memoryWarning    int  // for how many more checks without an alarm the last warning about memory holds; Run owns it
}

// Options of NewMonitor.
type Options struct {
	Journal *journal.Journal
	Scratch *scratch.Store
	// Space returns why no messages can be stored: on this disk, or on too many of a cluster.
	Space  func() error
	Budget *budget.Budget
	Limits func() *config.Limits // returns the current limits
	Logger *slog.Logger
}

// NewMonitor returns a monitor without alarms.
func NewMonitor(o Options) *Monitor {
	m := &Monitor{journal: o.Journal, logger: o.Logger, space: o.Space, scratch: o.Scratch, limits: o.Limits}
	m.Memory = NewMemory(o.Budget, func() int64 { return o.Limits().MemoryBytes })
	m.Memory.backlogs.limit = func() int64 { return o.Limits().BacklogBytes }
	return m
}

// HandleRefusal raises the disk alarm as soon as the journal refuses an entry for lack of space; updateAlarms clears it.
func (m *Monitor) HandleRefusal(err error) {
	if errors.Is(err, journal.ErrFull) && !m.Disk.Blocked() {
		m.Disk.Set(true)
		m.logger.Warn("the disk is full: publishers are blocked until there is room", "error", err)
	}
}

// updateAlarms checks memory and disk; it is called once a second. The disk alarm is on while the journal accepts only
// essential records: publishers of stored messages wait, consumers that settle continue and free space.
func (m *Monitor) updateAlarms() {
	full := m.space()
	if blocked := full != nil; blocked != m.Disk.Blocked() {
		m.Disk.Set(blocked)
		if blocked {
			m.logger.Warn("the disk is full: publishers are blocked until there is room", "error", full)
		} else {
			m.logger.Info("the disk has room again: publishers are no longer blocked")
		}
	}
	m.Memory.UpdateAlarm()
	m.logMemory()
}

// calmChecks is after how many checks without an alarm a shortage of memory is over. Publishers that are faster than their consumers
// are blocked again and again.
const calmChecks = 10

func (m *Monitor) logMemory() {
	switch {
	case m.Memory.Low():
		if m.memoryWarning == 0 {
			m.logger.Warn("messages fill the memory: publishers are blocked until consumers make room", "transientBytes", m.Memory.Used())
		}
		m.memoryWarning = calmChecks
	case m.memoryWarning > 0:
		if m.memoryWarning--; m.memoryWarning == 0 {
			m.logger.Info("the memory has room again: publishers are no longer blocked")
		}
	}
}

// Alarm returns which resources are short, so that publishers wait; it is empty while there is enough of each.
func (m *Monitor) Alarm() string { return m.alarm(m.Memory.Low()) }

// AlarmOf is Alarm for the publishers of one virtual host.
func (m *Monitor) AlarmOf(h *Host) string { return m.alarm(h.Low()) }

func (m *Monitor) alarm(memory bool) string {
	var low []string
	if memory {
		low = append(low, "memory")
	}
	if m.Disk.Blocked() {
		low = append(low, m.fullDisk())
	}
	if len(low) == 0 {
		return ""
	}
	return "low on " + strings.Join(low, " & ")
}

// fullDisk names the resource of the disk alarm.
func (m *Monitor) fullDisk() string {
	if m.journal.CheckSpace() == nil && m.space() != nil {
		return "disk on other nodes of the cluster"
	}
	return "disk"
}

// Alarms reports whether memory and disk are short.
func (m *Monitor) Alarms() (memory, disk bool) { return m.Memory.Low(), m.Disk.Blocked() }

// A disk that hangs is worse than one that fails: nothing is confirmed, and no client gets an error. After slowSync the
// broker logs a warning; after SyncTimeout the process ends, so that its supervisor starts it again, perhaps elsewhere.
const (
	slowSync    = 3 * time.Second
	SyncTimeout = 30 * time.Second
)

const checkInterval = time.Second

// Run updates the alarms until stop is closed.
func (m *Monitor) Run(stop <-chan struct{}) {
	for syncs.Sleep(checkInterval, stop) {
		m.measureDisk()
		m.Memory.backlogs.review()
		m.updateAlarms()
	}
}

// WatchSync checks the fsync that is under way until the journal is closed: a stop waits for the disk too.
func (m *Monitor) WatchSync(closed <-chan struct{}, fatal func(error)) {
	var pending time.Duration
	warned := false
	for syncs.Sleep(checkInterval, closed) {
		pending = min(m.journal.SyncPending(), pending+checkInterval) // the time for which the process was stopped is not the disk's
		switch {
		case pending >= SyncTimeout:
			fatal(fmt.Errorf("the disk has not answered an fsync for %v", pending.Round(time.Second)))
			return
		case pending >= slowSync && !warned:
			warned = true
			m.logger.Warn("fsync takes long; nothing is confirmed until it returns", "seconds", pending.Seconds())
		case pending < slowSync && warned:
			warned = false
			m.logger.Info("the disk responds again")
		}
	}
}
