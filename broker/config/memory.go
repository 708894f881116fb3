package config

import (
	"cmp"
	"math"
	"runtime/debug"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/cgroup"
)

// ProcessMemory returns how much memory the Go runtime should stay within here and now; 0 is any.
func ProcessMemory() int64 {
	impliedLimit() // before the caller sets the runtime's limit
	return besideKernel(cgroup.MemoryLimit(), cgroup.CurrentSocketMemory()) / 100 * processShare
}

// besideKernel returns what a data directory in memory and the buffers of sockets leave of some memory. The margin beyond
// processShare stays as large as without them.
func besideKernel(memory, sockets int64) int64 {
	const minFraction = 8
	return max(memory-(cgroup.FileMemory()+sockets)/processShare*100, memory/minFraction)
}

// memoryLimit returns the memory limit of the process: the limit of its control group, or else the limit that GOMEMLIMIT
// implies. It is 0 if there is neither.
func memoryLimit() int64 {
	return cmp.Or(besideKernel(cgroup.MemoryLimit(), cgroup.SocketMemory()), impliedLimit())
}

var impliedLimit = sync.OnceValue(func() int64 {
	const ask = -1
	if soft := debug.SetMemoryLimit(ask); soft < math.MaxInt64/2 {
		return soft / processShare * 100
	}
	return 0
})

// unknownMachine is the memory that the broker assumes of a machine that does not report its own.
const unknownMachine = 4 << 30

func defaultBudget() int64 {
	return cmp.Or(memoryLimit(), besideKernel(cgroup.MachineMemory(), 0), unknownMachine) / 100 * budgetShare
}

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

// UnackedLimit returns UnackedBytes or its default. Default leaves the key unset, since older brokers would refuse it.
func (l *Limits) UnackedLimit() int64 {
	const usual = 256 << 20
	return cmp.Or(l.UnackedBytes, usual)
}
