package brokers

import (
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/turnstone-mq/turnstone/test/cluster/history"
)

const (
	// quotaPeriod is the default period of Linux's CPU bandwidth control, and quotaInterval about a tick of its scheduler.
	quotaPeriod   = 100 * time.Millisecond
	quotaInterval = 4 * time.Millisecond
)

// Throttle gives the node's present process a share of one processor, until lift is called. As under the quota of a cgroup, which not every
// machine lets a test make, the process stands still from the moment when it has used up a period's time until the next period.
func (n *Node) Throttle(share float64) (lift func()) {
	p, stop := n.process, make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() { p.throttle(time.Duration(share*float64(quotaPeriod)), stop) }) // ends with lift, or with the process
	return sync.OnceFunc(func() {
		close(stop)
		running.Wait()
	})
}

func (p *process) throttle(quota time.Duration, stop <-chan struct{}) {
	signal := func(s syscall.Signal) { p.Signal(s) } //nolint:errcheck // it has ended
	defer signal(syscall.SIGCONT)
	tick := time.NewTicker(quotaInterval)
	defer tick.Stop()
	used, period, left, stopped := p.cpuTime(), time.Now(), quota, false
	for {
		select {
		case <-tick.C:
		case <-stop:
			return
		case <-p.Done():
			return
		}
		now := max(p.cpuTime(), used)
		left, used = left-(now-used), now
		for ; time.Since(period) >= quotaPeriod; period = period.Add(quotaPeriod) {
			left = min(left+quota, quota) // an excess is paid back
		}
		switch {
		case left <= 0 && !stopped:
			signal(syscall.SIGSTOP)
		case left > 0 && stopped:
			signal(syscall.SIGCONT)
		}
		stopped = left <= 0
	}
}

// cpuTime returns the processor time of all threads; zero if the process has ended.
func (p *process) cpuTime() time.Duration {
	const schedulerClock = 2 // see clock_getcpuclockid(3)
	var t unix.Timespec
	if unix.ClockGettime(int32(^p.PID()<<3|schedulerClock), &t) != nil {
		return 0
	}
	return time.Duration(t.Nano())
}

// A slowdown is the time in which a process lacks processor time, as on a crowded machine. The cluster then notices a fault late, so
// its clients are promised no service.
type slowdown struct{ over func(history.Time) }

// follow takes a line of the process's log.
func (s *slowdown) follow(h *history.History, line string) {
	switch {
	case strings.Contains(line, `"msg":"this node lacks processor time`):
		s.over = h.Disturb(history.AllNodes, h.Now())
	case strings.Contains(line, `"msg":"this node has enough processor time`):
		s.end(h)
	}
}

func (s *slowdown) end(h *history.History) {
	if s.over != nil {
		s.over(h.Now())
		s.over = nil
	}
}
