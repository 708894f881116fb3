package config

import (
	"math"
	"runtime/debug"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/cgroup"
)

// ProcessMemory returns how much memory the Go runtime should stay within here; 0 is any.
func ProcessMemory() int64 { return cgroup.MemoryLimit() / 100 * processShare }

// memoryLimit returns the memory limit of the process: the limit of its control group, or else the limit that GOMEMLIMIT
// implies. It is 0 if there is neither.
var memoryLimit = sync.OnceValue(func() int64 {
	if limit := cgroup.MemoryLimit(); limit > 0 {
		return limit
	}
	const ask = -1
	if soft := debug.SetMemoryLimit(ask); soft < math.MaxInt64/2 {
		return soft / processShare * 100
	}
	return 0
})

// unknownMachine is the memory that the broker assumes of a machine that does not report its own.
const unknownMachine = 4 << 30

var defaultBudget = sync.OnceValue(func() int64 {
	available := memoryLimit()
	if available == 0 {
		available = cgroup.MachineMemory()
	}
	if available == 0 {
		available = unknownMachine
	}
	return available / 100 * budgetShare
})

// MemoryBudget returns MemoryBudgetBytes, or its default here. The default lets one virtual host use all of MemoryBytes.
func (l *Limits) MemoryBudget() int64 {
	if l.MemoryBudgetBytes > 0 {
		return l.MemoryBudgetBytes
	}
	return max(defaultBudget(), min(l.MemoryBytes, math.MaxInt64/2)/transientShare*budgetShare)
}

// cacheFraction is the part of the budget that the cache of bodies may have beside it.
const cacheFraction = 8

// BodyCache returns BodyCacheBytes, or less where memory is short.
func (l *Limits) BodyCache() int64 { return min(l.BodyCacheBytes, l.MemoryBudget()/cacheFraction) }
