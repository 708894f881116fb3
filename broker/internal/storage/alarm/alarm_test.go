package alarm

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// waits reports whether a function that waits for room is still waiting when everything else has come to rest.
func waits(wait func()) (still func() bool) {
	done := make(chan struct{})
	go func() { wait(); close(done) }()
	return func() bool {
		synctest.Wait()
		select {
		case <-done:
			return false
		default:
			return true
		}
	}
}

func TestGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Gate
		if waits(func() { g.Wait(nil, nil) })() {
			t.Error("waits without an alarm")
		}
		g.Set(true)
		stop, ended := make(chan struct{}), make(chan struct{})
		first := waits(func() { g.Wait(stop, nil) })
		second := waits(func() { g.Wait(nil, ended) })
		third := waits(func() { g.Wait(nil, nil) })
		if !first() || !second() || !third() || !g.Blocked() {
			t.Error("does not wait during an alarm")
		}
		close(ended)
		if !first() || second() {
			t.Error("the end of a connection ends its own wait alone")
		}
		g.Set(false)
		if first() || third() || g.Blocked() {
			t.Error("waits after the alarm was cleared")
		}
	})
}

func newMemory(limit, transient int64) *Memory {
	return NewMemory(budget.New(func() int64 { return limit }), func() int64 { return transient })
}

func TestMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory(1<<30, 100)
		h, other := m.NewHost("/"), m.NewHost("other")
		h.AddTransient(99)
		other.AddTransient(1)
		if waits(func() { h.Wait(nil, nil) })() || h.Full() {
			t.Error("waits at the limit")
		}
		h.AddTransient(1)
		m.UpdateAlarm()
		if !m.Low() || !h.Low() || !h.Full() {
			t.Error("not low over the limit")
		}
		if other.Full() || other.Low() {
			t.Error("a virtual host with few messages waits for another host's messages")
		}
		a, b := waits(func() { h.Wait(nil, nil) }), waits(func() { h.Wait(nil, nil) })
		if !a() || !b() {
			t.Error("passes over the limit")
		}
		h.AddTransient(-1)
		if a() || b() {
			t.Error("waits although there is room")
		}
		if m.UpdateAlarm(); !m.Low() {
			t.Error("not low any more with a tenth of the limit to go")
		}
		h.AddTransient(-20)
		m.UpdateAlarm()
		if m.Low() || m.Used() != 80 {
			t.Errorf("low is %v with %d of 100 bytes", m.Low(), m.Used())
		}
	})
}

func TestShortageOfMemoryIsLoggedOnce(t *testing.T) {
	var log strings.Builder
	m := &Monitor{Memory: newMemory(1<<30, 100), logger: slog.New(slog.NewTextHandler(&log, nil)), space: func() error { return nil }}
	h := m.Memory.NewHost("/")
	for range 3 {
		for _, change := range []int64{200, -200} {
			h.AddTransient(change)
			m.updateAlarms()
		}
	}
	if strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), "messages fill the memory") {
		t.Errorf("while the alarm comes and goes, the log has %q", log.String())
	}
	for range 2 * calmChecks {
		m.updateAlarms()
	}
	if strings.Count(log.String(), "\n") != 2 || !strings.Contains(log.String(), "has room again") {
		t.Errorf("after the shortage, the log has %q", log.String())
	}
}

func TestBacklogBeyondItsShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory(1<<20, 1<<30)
		h := m.NewHost("/")
		h.AddBacklog(800 << 10)
		h.AddBacklog(100 << 10)
		still := waits(func() { h.Wait(nil, nil) })
		if !still() || m.NewHost("other").Full() {
			t.Error("the publishers of the virtual host alone must wait")
		}
		if m.UpdateAlarm(); !m.Low() {
			t.Error("there is no alarm")
		}
		if h.AddBacklog(-100 << 10); still() {
			t.Error("waits although there is room")
		}
	})
}

// TestMemoryWakesEveryone has publishers come and wait while consumers make room: none is forgotten.
func TestMemoryWakesEveryone(t *testing.T) {
	m := newMemory(1<<30, 10)
	h := m.NewHost("/")
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 2000 {
				h.Wait(nil, nil)
				h.AddTransient(7)
				h.AddTransient(-7)
			}
		})
	}
	all.Wait()
	if m.Used() != 0 {
		t.Errorf("%d bytes are left", m.Used())
	}
}
