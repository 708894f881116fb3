// Package heap measures the memory of the test's process. The figures include what all goroutines allocate.
package heap

import "runtime"

// Live collects the garbage, and returns the bytes that stay on the heap.
func Live() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // pools keep their contents for one cycle
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Allocated returns how many bytes the process allocates while a function runs.
func Allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}
