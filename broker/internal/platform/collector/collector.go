// Package collector steers the runtime's garbage collector. The command serve calls Steer, which gives a small heap room to grow and
// enforces the memory limit.
//
// The runtime's limit is soft: it starts a collection, and allocations go on meanwhile. In a small container, two large messages cross the
// margin between that limit and the kernel's. So all code that allocates the memory of a whole message calls MakeRoom or Bytes.
package collector

import (
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

const (
	// minBytes is the size of the smallest allocation that asks.
	minBytes = 2 << 20
	// margin is how far the process stays below the kernel's limit.
	margin = 32 << 20
	// ampleRoom is the room at which allocations need not take turns.
	ampleRoom = 256 << 20

	// copies is how many copies of a message may follow its entry into memory, at the same time.
	copies = 3

	// collectInterval is the pause between the collections for callers that wait.
	collectInterval = 10 * time.Millisecond
	// passInterval is how often a message enters memory without room for its copies.
	passInterval = 150 * time.Millisecond
	// Memory may come back only after the allocation, and the caller may lead a group. So these timeouts end the waits of Bytes and MakeRoom.
	entryTimeout = 700 * time.Millisecond
	stepTimeout  = 100 * time.Millisecond
)

// Steer controls the collector for the rest of the process. Limit returns how many bytes the process may use now; 0 is any number.
func Steer(limit func() int64) {
	stayWithin(limit)
	keepHeadroom()
	sampleLess()
}

// MakeRoom precedes the allocation of so many bytes, in a step that leads to the end of a message's memory. It may wait briefly.
func MakeRoom(bytes int) {
	if bytes >= minBytes {
		await(int64(bytes), 0, func() {})
	}
}

// Bytes returns an empty slice for a message that enters memory. It may wait briefly for other messages to leave.
func Bytes(capacity int) []byte {
	if capacity >= minBytes {
		return awaitBytes(capacity)
	}
	return make([]byte, 0, capacity)
}

func awaitBytes(capacity int) (b []byte) {
	await(int64(capacity), copies*int64(capacity), func() { b = make([]byte, 0, capacity) })
	return b
}

// measuring lets one caller at a time measure, collect and allocate.
var measuring struct {
	sync.Mutex
	collected time.Time
	passed    time.Time // when a caller last went on without room for its later bytes
}

// await calls allocate when there is room for some bytes now, and preferably for more bytes later.
func await(bytes, later int64, allocate func()) {
	if room() >= bytes+later+ampleRoom {
		allocate()
		return
	}
	began := time.Now()
	measuring.Lock()
	defer measuring.Unlock()
	for !mayAllocateLocked(bytes, later, time.Since(began)) {
		measuring.Unlock()
		time.Sleep(collectInterval)
		measuring.Lock()
	}
	allocate()
}

func mayAllocateLocked(bytes, later int64, waited time.Duration) bool {
	free := room()
	if free < bytes+later && time.Since(measuring.collected) >= collectInterval {
		runtime.GC()
		free, measuring.collected = room(), time.Now()
	}
	if free >= bytes+later {
		return true
	}
	timeout := entryTimeout
	if later == 0 {
		timeout = stepTimeout
	}
	passes := waited >= timeout || free >= bytes && time.Since(measuring.passed) >= passInterval
	if passes {
		measuring.passed = time.Now()
	}
	return passes
}

// room returns how many bytes may be allocated. The runtime's limit is nine tenths of the kernel's. A large process may use most of the
// last tenth, because its collections take long.
func room() int64 {
	limit := min(debug.SetMemoryLimit(ask), math.MaxInt64/2)
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(samples)
	used := int64(samples[0].Value.Uint64() - samples[1].Value.Uint64() - samples[2].Value.Uint64())
	return limit + max(-limit/32, limit/9-margin) - used
}
