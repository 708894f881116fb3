package cgroup

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

func TestSocketMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := system(t, map[string]string{
			"proc/self/mountinfo": "24 23 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n", "proc/self/cgroup": "0::/pod\n",
			"sys/fs/cgroup/memory.max": "268435456\n", "sys/fs/cgroup/pod/memory.stat": "",
		})
		set := func(mebibytes int64) {
			text := fmt.Appendf(nil, "anon 1\nsock %d\nsock_throttled 7\n", mebibytes<<20)
			testfile.Write(t, root+"/sys/fs/cgroup/pod/memory.stat", text)
		}
		var m socketMeter
		limit, stat, _ := memoryLimit(root)
		for _, step := range [][2]int64{{2, 0}, {100, 100}, {104, 100}, {60, 60}, {1, 0}} {
			set(step[0])
			m.refresh(stat, limit)
			if got := m.steady.Load() >> 20; got != step[1] {
				t.Errorf("sockets of %d MiB count as %d MiB", step[0], got)
			}
		}
		set(50)
		time.Sleep(socketInterval) // of the bubble's clock
		if got := m.current() >> 20; got != 50 {
			t.Errorf("between two refreshes, sockets of 50 MiB count as %d MiB", got)
		}
	})
}
