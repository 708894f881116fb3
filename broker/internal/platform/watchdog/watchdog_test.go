package watchdog

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"
)

// The clock is the real one: the process must find out by itself that it is idle.
func TestDeadlockIsLoggedOnceAndOutlastsAStop(t *testing.T) {
	var (
		mu       sync.Mutex
		log      strings.Builder
		verdicts = make(chan Verdict, 1)
	)
	w := New(Options{
		Components: []Component{
			{Name: func() string { return "free" }, Probe: func() {}},
			{Name: func() string { return "held" }, Probe: func() { mu.Lock(); defer mu.Unlock() }, Mark: "TestDeadlock"},
		},
		Thresholds: func() Thresholds { return Thresholds{Stuck: 100 * time.Millisecond, Restart: 200 * time.Millisecond} },
		DiskLags:   func() bool { return false },
		Logger:     slog.New(slog.NewTextHandler(&log, nil)),
		OnVerdict: func(v Verdict) {
			if v.Stuck == 0 {
				return
			}
			select {
			case verdicts <- v:
			default:
			}
		},
	})
	var running sync.WaitGroup
	stop := make(chan struct{})
	mu.Lock()
	running.Go(func() { w.Run(stop) })
	if v := <-verdicts; v.Cause != "held" || v.Stuck != 1 {
		t.Errorf("%+v", v)
	}
	close(stop)
	for v := range verdicts {
		if v.Restart {
			break
		}
	}
	mu.Unlock()
	running.Wait()
	if text := log.String(); strings.Count(text, "the broker is stuck") != 1 || !strings.Contains(text, "watchdog_test.go") {
		t.Errorf("the log has:\n%s", text)
	}
}
