// Package cgroup reads how much memory the control groups of this process allow it, as containers and systemd set it. It
// reads versions 1 and 2 of the interface (https://docs.kernel.org/admin-guide/cgroup-v2.html, …/cgroup-v1/memory.html).
package cgroup

import (
	"errors"
	"io/fs"
	"iter"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
)

var (
	firstRead  sync.Once
	limit      atomic.Int64
	fileMemory atomic.Int64
)

// MemoryLimit returns how many bytes of memory the process may use before the kernel throttles or ends it; 0 if no limit is
// known. It returns what the first call or the last Refresh has read.
func MemoryLimit() int64 {
	firstRead.Do(Refresh)
	return limit.Load()
}

// Refresh reads the limit and the memory of sockets again, which may change while the process runs. A process without a free file
// descriptor keeps the limit that it knows.
func Refresh() {
	root := &watchedFS{FS: os.DirFS("/")}
	if n, stat := memoryLimit(root); !root.exhausted {
		limit.Store(n)
		sockets.refresh(root, stat, n)
	}
}

// A watchedFS records whether a file could not be opened for lack of resources.
type watchedFS struct {
	fs.FS
	exhausted bool
}

func (w *watchedFS) Open(name string) (fs.File, error) {
	f, err := w.FS.Open(name)
	w.exhausted = w.exhausted || errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM)
	return f, err
}

// SetFileMemory records how many bytes of the memory are for files in a file system such as tmpfs. The kernel counts these files in
// the group, and cannot evict them.
func SetFileMemory(bytes int64) { fileMemory.Store(bytes) }

// FileMemory returns what SetFileMemory has recorded.
func FileMemory() int64 { return fileMemory.Load() }

// memoryLimit returns the lowest limit of the process's group and of its parents, as far as they are visible: in a
// container those outside are not. Stat is the file with the memory of the sockets in the process's group; empty if sockets count
// towards no limit.
func memoryLimit(root fs.FS) (lowest int64, stat string) {
	groups := membership(root)
	for _, m := range hierarchies(root) {
		group, known := groups[m.controller]
		if !known {
			continue
		}
		files := []string{"memory.max", "memory.high"}
		if m.controller == "memory" {
			files = []string{"memory.limit_in_bytes"}
		}
		for dir := m.folderOf(group); ; dir = path.Dir(dir) {
			for _, file := range files {
				if n := limitIn(root, path.Join(dir, file)); n > 0 && (lowest == 0 || n < lowest) {
					lowest, stat = n, m.socketStat(group)
				}
			}
			if len(dir) <= len(m.point) {
				break
			}
		}
	}
	return lowest, stat
}

// unlimited is the value of version 1, or a lower bound of it, for no limit: the highest number of whole pages.
const unlimited = 1 << 62

// limitIn reads one limit; 0 is none.
func limitIn(root fs.FS, file string) int64 {
	text, err := fs.ReadFile(root, file)
	if err != nil {
		return 0
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64) // version 2 says max where there is none
	if err != nil || n >= unlimited {
		return 0
	}
	return n
}

// membership returns the process's group in each hierarchy: that of version 2 has the key "", the memory hierarchy
// of version 1 "memory".
func membership(root fs.FS) map[string]string {
	groups := map[string]string{}
	for line := range lines(root, "proc/self/cgroup") { // 4:memory:/docker/1f…, or 0::/system.slice/turnstone.service
		part := strings.SplitN(line, ":", 3)
		if len(part) < 3 {
			continue
		}
		for controller := range strings.SplitSeq(part[1], ",") {
			groups[controller] = part[2]
		}
	}
	return groups
}

// hierarchy is a mounted tree of groups.
type hierarchy struct {
	controller string // as in membership
	root       string // the group at the mount point
	point      string // relative to /
}

// hierarchies returns the mounted hierarchies.
func hierarchies(root fs.FS) (out []hierarchy) {
	for line := range lines(root, "proc/self/mountinfo") { // 31 23 0:27 /docker/1f… /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory
		mount, system, ok := strings.Cut(line, " - ")
		mountFields, fsFields := strings.Fields(mount), strings.Fields(system)
		if !ok || len(mountFields) < 5 || len(fsFields) < 3 {
			continue
		}
		h := hierarchy{root: mountFields[3], point: strings.TrimPrefix(mountFields[4], "/")}
		switch {
		case fsFields[0] == "cgroup2":
		case fsFields[0] == "cgroup" && slices.Contains(strings.Split(fsFields[2], ","), "memory"):
			h.controller = "memory"
		default:
			continue
		}
		out = append(out, h)
	}
	return out
}

// folderOf returns the folder of a group's files. A group outside of the mounted tree has those of the mount point.
func (h hierarchy) folderOf(group string) string {
	inside, ok := strings.CutPrefix(group, strings.TrimSuffix(h.root, "/"))
	if !ok || inside != "" && inside[0] != '/' || strings.Contains(inside, "..") {
		return h.point
	}
	return path.Join(h.point, inside)
}

// lines returns the lines of a file; none if it cannot be read.
func lines(root fs.FS, file string) iter.Seq[string] {
	text, _ := fs.ReadFile(root, file)
	return strings.FieldsFuncSeq(string(text), func(r rune) bool { return r == '\n' })
}

// MachineMemory returns how many bytes of memory the machine has, which bounds every group; 0 if that is not known.
var MachineMemory = sync.OnceValue(func() int64 { return machineMemory(os.DirFS("/")) })

func machineMemory(root fs.FS) int64 {
	for line := range lines(root, "proc/meminfo") {
		if f := strings.Fields(line); len(f) == 3 && f[0] == "MemTotal:" && f[2] == "kB" {
			if kib, err := strconv.ParseInt(f[1], 10, 64); err == nil {
				return kib << 10
			}
		}
	}
	return 0
}
