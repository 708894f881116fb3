package cgroup

import (
	"io/fs"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestMemoryLimit(t *testing.T) {
	const (
		v2 = "24 23 0:26 / /sys/fs/cgroup rw,nosuid - cgroup2 cgroup2 rw,nsdelegate\n"
		v1 = "23 20 8:1 / / rw - ext4 /dev/sda1 rw\n" +
			"33 32 0:29 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct\n" +
			"35 32 0:31 / /sys/fs/cgroup/memory rw shared:9 - cgroup cgroup rw,memory\n"
	)
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"a pod, version 2": {map[string]string{
			"proc/self/mountinfo": v2, "proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "536870912\n",
		}, 512 << 20},
		"throttled below its limit": {map[string]string{
			"proc/self/mountinfo": v2, "proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "536870912\n", "sys/fs/cgroup/memory.high": "268435456\n",
		}, 256 << 20},
		"no limit, version 2": {map[string]string{
			"proc/self/mountinfo": v2, "proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "max\n",
		}, 0},
		"a service of systemd in a slice with less": {map[string]string{
			"proc/self/mountinfo": v2, "proc/self/cgroup": "0::/system.slice/turnstone.service\n",
			"sys/fs/cgroup/system.slice/turnstone.service/memory.max": "2147483648\n", "sys/fs/cgroup/system.slice/memory.max": "1073741824\n",
		}, 1 << 30},
		"a container that sees its group from outside": {map[string]string{
			"proc/self/mountinfo": "24 23 0:26 /docker/1f /sys/fs/cgroup ro - cgroup2 cgroup rw\n", "proc/self/cgroup": "0::/docker/1f\n",
			"sys/fs/cgroup/memory.max": "1073741824\n",
		}, 1 << 30},
		"a group beside the mounted one": {map[string]string{
			"proc/self/mountinfo": "24 23 0:26 /docker/1f /sys/fs/cgroup ro - cgroup2 cgroup rw\n", "proc/self/cgroup": "0::/../../other\n",
			"sys/fs/cgroup/memory.max": "1073741824\n",
		}, 1 << 30},
		"version 1": {map[string]string{
			"proc/self/mountinfo": v1, "proc/self/cgroup": "11:cpu,cpuacct:/kubepods/a\n4:memory:/kubepods/a\n0::/\n",
			"sys/fs/cgroup/memory/kubepods/a/memory.limit_in_bytes": "268435456\n", "sys/fs/cgroup/memory/kubepods/memory.limit_in_bytes": "9223372036854771712\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
		}, 256 << 20},
		"both versions, limits in the first": {map[string]string{
			"proc/self/mountinfo": v1 + "42 32 0:41 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n", "proc/self/cgroup": "4:memory:/a\n0::/a\n",
			"sys/fs/cgroup/memory/a/memory.limit_in_bytes": "1073741824\n",
		}, 1 << 30},
		"another system": {nil, 0},
	} {
		if got, _, _ := memoryLimit(system(t, c.files)); got != c.want {
			t.Errorf("%s: %d, not %d", name, got, c.want)
		}
	}
}

// system returns a folder with files in place of the root folder.
func system(t *testing.T, files map[string]string) string {
	tree := fstest.MapFS{"proc/self": {Mode: fs.ModeSymlink, Data: []byte("1")}}
	for file, text := range files {
		tree[strings.Replace(file, "proc/self/", "proc/1/", 1)] = &fstest.MapFile{Data: []byte(text)}
	}
	root := t.TempDir()
	if err := os.CopyFS(root, tree); err != nil {
		t.Fatal(err)
	}
	return root
}
