package main

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

func TestScheduleRestoresTheTimerSlack(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	slack := func() int {
		nanoseconds, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
		if err != nil {
			t.Fatal(err)
		}
		return nanoseconds
	}
	before, p := slack(), publisher{load: &load{work: work{perSecond: 1}}}
	p.load.halted.Store(true)
	if err := p.onSchedule(); err != nil {
		t.Fatal(err)
	}
	if after := slack(); after != before {
		t.Errorf("the thread has a slack of %d ns, and had %d", after, before)
	}
}
