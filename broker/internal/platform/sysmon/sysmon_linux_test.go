//go:build !cgo

package sysmon

import (
	"errors"
	"os"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// begin gives the process a number of processors, and all its threads a slack.
func begin(t *testing.T, processors int, d time.Duration) {
	t.Helper()
	before := runtime.GOMAXPROCS(processors)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
	if slack() == 0 {
		t.Skip("the kernel has no timer slack")
	}
	if err := setSlackOfAll(d); err != nil {
		t.Fatal(err)
	}
}

// monitorSlack returns the slack of the monitor, which is the first thread that the runtime starts.
func monitorSlack(t *testing.T) time.Duration {
	t.Helper()
	tasks, err := os.Open("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}
	defer tasks.Close()                   //nolint:errcheck // it is only read
	threads, err := tasks.Readdirnames(2) // in the order of their starts
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile("/proc/" + threads[1] + "/timerslack_ns")
	if errors.Is(err, os.ErrPermission) {
		t.Skip("reading the slack of another thread needs CAP_SYS_NICE")
	}
	d, invalid := time.ParseDuration(strings.TrimSpace(string(text)) + "ns")
	if err := errors.Join(err, invalid); err != nil {
		t.Fatal(err)
	}
	return d
}

func TestSlackOfTheMonitor(t *testing.T) {
	for name, c := range map[string]struct {
		processors   int
		before, want time.Duration
	}{
		"usually":            {2, usualSlack, longSlack},
		"one processor":      {1, usualSlack, usualSlack},
		"chosen by the user": {2, time.Microsecond, time.Microsecond},
	} {
		t.Run(name, func(t *testing.T) {
			begin(t, c.processors, c.before)
			Slow()()
			if got := monitorSlack(t); got != c.want {
				t.Errorf("the monitor has %v, want %v", got, c.want)
			}
		})
	}
}

func TestOtherThreadsGetTheirSlackBack(t *testing.T) {
	begin(t, 2, usualSlack)
	Slow()()
	var restored atomic.Int32
	onThreads(spareThreads, func() {
		if slack() == usualSlack {
			restored.Add(1)
		}
	})
	if n := restored.Load(); n < spareThreads/2 { // Slow misses the few threads that were busy in the scheduler
		t.Errorf("only %d of %d threads have the usual slack", n, spareThreads)
	}
}

func TestFewThreadsStartOnALargeHost(t *testing.T) {
	const processors = 256
	begin(t, processors, usualSlack)
	threads := pprof.Lookup("threadcreate")
	before := threads.Count()
	Slow()()
	if n := threads.Count() - before; n > processors/2 {
		t.Errorf("%d threads were started", n)
	}
}

func TestMissedThreadsGetItLater(t *testing.T) {
	begin(t, 2, usualSlack)
	defer Slow()()
	begin(t, 2, longSlack)
	var restored atomic.Bool
	for end := time.Now().Add(time.Minute); !restored.Load(); {
		if time.Now().After(end) {
			t.Fatal("no thread has got the usual slack")
		}
		onThreads(2, func() { restored.CompareAndSwap(false, slack() == usualSlack) })
	}
}

func TestWithoutRoomForSignals(t *testing.T) {
	var before unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_SIGPENDING, &before); err != nil {
		t.Fatal(err)
	}
	if room := roomForSignals(); room < before.Cur/2 {
		t.Errorf("there is room for %d of %d signals", room, before.Cur)
	}
	if err := unix.Setrlimit(unix.RLIMIT_SIGPENDING, &unix.Rlimit{Max: before.Max}); err != nil {
		t.Fatal(err)
	}
	if setSlackOfAll(longSlack) == nil {
		t.Error("the slack was set")
	}
	if err := unix.Setrlimit(unix.RLIMIT_SIGPENDING, &before); err != nil {
		t.Fatal(err)
	}
}
