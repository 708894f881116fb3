package watchdog

import (
	"runtime/metrics"
	"syscall"
	"time"
)

// A meter measures periods.
type meter struct {
	at  time.Time
	cpu time.Duration
}

// read returns the period since the last call, as far as the clock and the processors go.
func (m *meter) read() period {
	goroutines := []metrics.Sample{{Name: "/sched/goroutines/running:goroutines"}, {Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(goroutines)
	now, cpu := time.Now(), processorTime()
	p := period{elapsed: now.Sub(m.at), cpu: cpu - m.cpu, busy: goroutines[0].Value.Uint64()+goroutines[1].Value.Uint64() > 1}
	m.at, m.cpu = now, cpu
	return p
}

// processorTime returns for how long the threads of the process have run.
func processorTime() time.Duration {
	var u syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &u) //nolint:errcheck // it fails only for invalid arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
