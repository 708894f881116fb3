package cgroup

import (
	"testing"
	"testing/fstest"
)

func TestMachineMemory(t *testing.T) {
	root := fstest.MapFS{"proc/meminfo": {Data: []byte("MemFree:  100 kB\nMemTotal:       2048 kB\n")}}
	if got := machineMemory(root); got != 2<<20 {
		t.Errorf("got %d, want 2 MiB", got)
	}
	if got := machineMemory(fstest.MapFS{}); got != 0 {
		t.Errorf("got %d without the file", got)
	}
}
