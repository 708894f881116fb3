package cgroup

import (
	"fmt"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"
)

func TestSocketMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := fstest.MapFS{
			"proc/self/mountinfo":      {Data: []byte("24 23 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n")},
			"proc/self/cgroup":         {Data: []byte("0::/pod\n")},
			"sys/fs/cgroup/memory.max": {Data: []byte("268435456\n")},
		}
		set := func(mebibytes int64) {
			root["sys/fs/cgroup/pod/memory.stat"] = &fstest.MapFile{Data: fmt.Appendf(nil, "anon 1\nsock %d\nsock_throttled 7\n", mebibytes<<20)}
		}
		var m socketMeter
		limit, stat := memoryLimit(root)
		for _, step := range [][2]int64{{2, 0}, {100, 100}, {104, 100}, {60, 60}, {1, 0}} {
			set(step[0])
			m.refresh(root, stat, limit)
			if got := m.steady.Load() >> 20; got != step[1] {
				t.Errorf("sockets of %d MiB count as %d MiB", step[0], got)
			}
		}
		set(50)
		time.Sleep(socketInterval) // of the bubble's clock
		if got := m.current(root) >> 20; got != 50 {
			t.Errorf("between two refreshes, sockets of 50 MiB count as %d MiB", got)
		}
	})
}
