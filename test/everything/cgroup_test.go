package everything

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// memoryCgroup returns the control group below which the test makes its own, and the name of the file with the memory limit.
func memoryCgroup(t *testing.T) (dir, limitFile string) {
	own := testfile.Read(t, "/proc/self/cgroup")
	for line := range strings.Lines(string(own)) {
		if _, path, ok := strings.Cut(strings.TrimSpace(line), ":memory:"); ok {
			return filepath.Join("/sys/fs/cgroup/memory", path), "memory.limit_in_bytes"
		}
	}
	return "/sys/fs/cgroup", "memory.max" // in version 2, only the root may have both processes and children with limits
}

// confined returns a program that runs another one in a control group of its own, with a memory limit. It needs root.
func confined(t *testing.T, program string, limit int) string {
	parent, limitFile := memoryCgroup(t)
	prefix := filepath.Join(parent, fmt.Sprintf("turnstone-test-%d-", os.Getpid()))
	t.Cleanup(func() {
		groups, _ := filepath.Glob(prefix + "*") // the pattern is valid
		for _, group := range groups {
			if err := os.Remove(group); err != nil {
				t.Error(err)
			}
		}
	})
	script := fmt.Sprintf("#!/bin/sh -e\ngroup='%s'$$\nmkdir \"$group\"\necho %d >\"$group/%s\"\necho $$ >\"$group/cgroup.procs\"\nexec '%s' \"$@\"\n",
		prefix, limit, limitFile, program)
	path := filepath.Join(t.TempDir(), "confined")
	if err := os.WriteFile(path, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}
