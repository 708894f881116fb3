package collector

import (
	"cmp"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/cgroup"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/crowd"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// headroom is how many bytes the heap may grow by before the collector runs, or as many as are alive if that is more. A
// broker that keeps up holds a few megabytes alive and allocates a hundred a second: without headroom, half of its time is
// spent on scanning the same few megabytes. One with a large heap needs no more than Go's default.
const headroom = 14 << 20

// normalPercent is Go's own: the heap may grow by as much as is alive.
const normalPercent = 100

// While a crowd logs in, the headroom is maxCrowdHeadroom, or an eighth of the memory if that is less. A collection would free little,
// scan the stacks of all that wait, and hold the open connections up for milliseconds.
const (
	maxCrowdHeadroom = 256 << 20
	crowdInterval    = 2 * time.Second // between two looks whether the crowd is gone
)

// keepHeadroom adjusts the collector, as long as the process lives. It leaves a GOGC of the user's alone. Call it after stayWithin.
func keepHeadroom() {
	present := debug.SetGCPercent(normalPercent)
	if present != normalPercent {
		debug.SetGCPercent(present)
		return
	}
	collected := make(chan struct{}, 1)
	signalCollections(collected)
	crash.Go(func() { adjust(collected) }) // as long as the process lives
	crash.Go(collectWhenQuiet)             // as long as the process lives
}

// crowdHeadroom returns the headroom for a crowd within the present limit.
func crowdHeadroom() uint64 {
	memory := min(debug.SetMemoryLimit(ask), cmp.Or(cgroup.MachineMemory(), math.MaxInt64))
	return max(headroom, min(maxCrowdHeadroom, uint64(memory/8)))
}

// sampleLess has heap profiles take a sample for every 4 MiB that are allocated, unless GODEBUG names a rate. Go's default of
// eight times as many costs a busy broker about 2 % of its time.
func sampleLess() {
	if !strings.Contains(os.Getenv("GODEBUG"), "memprofilerate=") {
		runtime.MemProfileRate = 4 << 20
	}
}

// signalCollections fills a channel now, and after each collection.
func signalCollections(to chan<- struct{}) {
	syncs.Offer(to, struct{}{})
	collected := new([64]byte) // large enough not to share its memory with others
	runtime.AddCleanup(collected, signalCollections, to)
}

// adjust sets the percentage that gives the headroom for the live heap: after each collection, and when a crowd comes or is gone.
func adjust(collected <-chan struct{}) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}}
	var nextLook <-chan time.Time // nil without a crowd
	for present := normalPercent; ; {
		select {
		case <-collected:
		case <-crowd.Gathered():
			nextLook = time.After(crowdInterval)
		case <-nextLook:
			if nextLook = nil; crowd.Present() {
				nextLook = time.After(crowdInterval)
			}
		}
		metrics.Read(samples)
		live, stacks := samples[0].Value.Uint64(), samples[1].Value.Uint64()
		wanted := percentFor(live, headroom)
		if nextLook != nil {
			wanted = max(wanted, percentFor(live+stacks, crowdHeadroom())) // the percentage applies to the stacks too
		}
		if wanted*10 < present*9 || wanted*10 > present*11 { // setting it stops the world, if only for a moment
			debug.SetGCPercent(wanted)
			present = wanted
		}
	}
}

// percentFor returns the percentage that lets so many live bytes grow by room, or by as much again.
func percentFor(live, room uint64) int {
	const minimum = 4 << 20 // Go multiplies its least heap, of this size, by the percentage
	return int(max(normalPercent, room*100/max(live, minimum)))
}

// collectWhenQuiet collects the garbage of a burst, and returns it to the system with earlier free memory, once the broker
// is quiet. The collector alone would let garbage lie until as much again was allocated, or for two minutes, and keep free
// memory for a heap of that size: after a hundred thousand clients have connected, that is as much as they hold.
func collectWhenQuiet() {
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"}, {Name: "/gc/heap/live:bytes"},
	}
	var h heapHistory
	for range time.Tick(time.Second) {
		metrics.Read(samples)
		if h.worthCollecting(samples[0].Value.Uint64(), samples[1].Value.Uint64()+samples[2].Value.Uint64(), samples[3].Value.Uint64()) {
			debug.FreeOSMemory()
		}
	}
}

const (
	quiet = 1 << 20 // bytes that are allocated in a second, at most, when little happens
	worth = 4 << 20 // bytes that are worth a collection
)

// heapHistory is what collectWhenQuiet remembers from one second to the next.
type heapHistory struct {
	allocated uint64 // bytes since the start
	quietLive uint64 // live bytes in the last quiet second
	collected bool   // the last call has asked for a collection
}

// worthCollecting reports whether little was allocated since the last call, and a seventeenth of the memory that objects have or had
// may be garbage or is free. What a collection found alive during a burst may be garbage too.
func (h *heapHistory) worthCollecting(allocated, held, live uint64) bool {
	busy := allocated-h.allocated >= quiet
	if h.allocated = allocated; busy {
		h.collected = false
		return false
	}
	if h.collected {
		h.quietLive = live
	}
	needed := min(live, h.quietLive)
	h.quietLive, h.collected = live, held > needed+max(worth, needed/16)
	return h.collected
}
