// Package cgroup reads how much memory the control groups of this process allow it, as containers and systemd set it. It
// reads versions 1 and 2 of the interface (https://docs.kernel.org/admin-guide/cgroup-v2.html, …/cgroup-v1/memory.html).
package cgroup

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/prometheus/procfs"
)

var (
	firstRead  sync.Once
	limit      atomic.Int64
	fileMemory atomic.Int64
)

// MemoryLimit returns how many bytes of memory the process may use before the kernel throttles or ends it; 0 if no limit is
// known. It returns what the first call or the last Refresh has read.
func MemoryLimit() int64 {
	firstRead.Do(func() { Refresh() }) //nolint:errcheck // the server reports the error of its own call
	return limit.Load()
}

// Refresh reads the limit and the memory of sockets again, which may change while the process runs. A process that cannot read
// the limit, for example without a free file descriptor, keeps the limit that it knows.
func Refresh() error {
	n, stat, err := memoryLimit("/")
	if err == nil {
		limit.Store(n)
		sockets.refresh(stat, n)
	}
	if errors.Is(err, fs.ErrNotExist) { // the system has no control groups
		return nil
	}
	return err
}

// SetFileMemory records how many bytes of the memory are for files in a file system such as tmpfs. The kernel counts these files in
// the group, and cannot evict them.
func SetFileMemory(bytes int64) { fileMemory.Store(bytes) }

// FileMemory returns what SetFileMemory has recorded.
func FileMemory() int64 { return fileMemory.Load() }

// memoryLimit returns the lowest limit of the process's group and of its parents, as far as they are visible: in a
// container those outside are not. Stat is the file with the memory of the sockets in the process's group; empty if sockets count
// towards no limit. Root is the folder that has proc and sys.
//
// The package automemlimit would ignore memory.high, and does not tell the group's folder.
func memoryLimit(root string) (lowest int64, stat string, err error) {
	proc, err := procfs.NewFS(path.Join(root, "proc"))
	if err != nil {
		return 0, "", err
	}
	self, err := proc.Self()
	if err != nil {
		return 0, "", err
	}
	groups, err := self.Cgroups()
	if err != nil {
		return 0, "", err
	}
	mounts, err := proc.GetMounts()
	if err != nil {
		return 0, "", err
	}
	for _, m := range mounts {
		isV2 := m.FSType == "cgroup2"
		_, hasMemory := m.SuperOptions["memory"]
		i := slices.IndexFunc(groups, func(g procfs.Cgroup) bool {
			return isV2 && g.HierarchyID == 0 || m.FSType == "cgroup" && hasMemory && slices.Contains(g.Controllers, "memory")
		})
		if i < 0 {
			continue
		}
		point := path.Join(root, m.MountPoint)
		folder := path.Join(point, below(m.Root, groups[i].Path))
		files, socketStat := []string{"memory.limit_in_bytes"}, ""
		if isV2 {
			files, socketStat = []string{"memory.max", "memory.high"}, path.Join(folder, "memory.stat")
		}
		for dir := folder; len(dir) >= len(point) && dir != "/"; dir = path.Dir(dir) {
			for _, file := range files {
				n, err := limitIn(path.Join(dir, file))
				if err != nil {
					return 0, "", err
				}
				if n > 0 && (lowest == 0 || n < lowest) {
					lowest, stat = n, socketStat
				}
			}
		}
	}
	return lowest, stat, nil
}

// unlimited is the value of version 1, or a lower bound of it, for no limit: the highest number of whole pages.
const unlimited = 1 << 62

// limitIn reads one limit; 0 is none.
func limitIn(file string) (int64, error) {
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
		return 0, err
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64) // version 2 says max where there is none
	if err != nil || n >= unlimited {
		return 0, nil
	}
	return n, nil
}

// below returns the path of a group below the mounted one; empty for a group outside, which has the files of the mount point.
func below(mounted, group string) string {
	inside, err := filepath.Rel(mounted, group)
	if err != nil || strings.Contains(group, "..") || !filepath.IsLocal(inside) {
		return ""
	}
	return inside
}

// MachineMemory returns how many bytes of memory the machine has, which bounds every group; 0 if that is not known.
var MachineMemory = sync.OnceValue(func() int64 { return machineMemory("/") })

func machineMemory(root string) int64 {
	proc, err := procfs.NewFS(path.Join(root, "proc"))
	if err != nil {
		return 0
	}
	info, err := proc.Meminfo()
	if err != nil || info.MemTotalBytes == nil {
		return 0
	}
	return int64(*info.MemTotalBytes)
}
