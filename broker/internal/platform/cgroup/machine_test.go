package cgroup

import "testing"

func TestMachineMemory(t *testing.T) {
	root := system(t, map[string]string{"proc/meminfo": "MemFree:  100 kB\nMemTotal:       2048 kB\n"})
	if got := machineMemory(root); got != 2<<20 {
		t.Errorf("got %d, want 2 MiB", got)
	}
	if got := machineMemory(t.TempDir()); got != 0 {
		t.Errorf("got %d without the file", got)
	}
}
