package cgroup

import (
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Version 2 counts the buffers of sockets towards the group's limit, and cannot evict them. Version 1 has a separate counter for them,
// which leaves memory.limit_in_bytes to the process.

const (
	// socketInterval is how long a reading of the sockets' memory counts as current.
	socketInterval = 50 * time.Millisecond
	// steadyFraction is the part of the limit by which the sockets' memory must change before SocketMemory follows.
	steadyFraction = 32
)

var sockets socketMeter

// A socketMeter reads how much memory the sockets of a group hold.
type socketMeter struct {
	steady atomic.Int64

	mu     sync.Mutex // guards the rest
	stat   string     // see memoryLimit
	bytes  int64
	readAt time.Time
}

// SocketMemory returns about how many bytes of the limit the buffers of sockets held at the last Refresh. It ignores small changes.
func SocketMemory() int64 { return sockets.steady.Load() }

// CurrentSocketMemory returns how many bytes of the limit the buffers of sockets hold now. It may read a file.
func CurrentSocketMemory() int64 { return sockets.current() }

// SocketExcess returns by how many bytes the buffers of sockets exceed half of the limit. It may read a file.
func SocketExcess() int64 { return max(0, CurrentSocketMemory()-MemoryLimit()/2) }

func (m *socketMeter) refresh(stat string, limit int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stat = stat
	m.readLocked()
	switch step, change := limit/steadyFraction, m.bytes-m.steady.Load(); {
	case m.bytes <= step/2:
		m.steady.Store(0)
	case change > step || change < -step:
		m.steady.Store(m.bytes)
	}
}

func (m *socketMeter) current() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stat != "" && time.Since(m.readAt) >= socketInterval {
		m.readLocked()
	}
	return m.bytes
}

// readLocked keeps the last reading if the file cannot be read.
func (m *socketMeter) readLocked() {
	if m.stat == "" {
		m.bytes = 0
		return
	}
	m.readAt = time.Now()
	stat, _ := os.ReadFile(m.stat)
	for line := range strings.Lines(string(stat)) {
		text, ok := strings.CutPrefix(strings.TrimSpace(line), "sock ")
		if n, err := strconv.ParseInt(text, 10, 64); ok && err == nil {
			m.bytes = n
		}
	}
}
