// Package sysmon makes the monitor thread of the Go runtime wake less often. The command serve uses it, because it affects the whole process.
//
// While the journal writes, the monitor wakes every 70 µs and moves the journal's processor to another thread, mostly just before the write
// ends. That takes about a fifth of the CPU time for durable messages. The runtime has no setting for it, but on Linux each thread has
// a timer slack, by which the kernel may extend its sleeps.
//
// Without privileges, a thread can only set its own slack, and the monitor runs no goroutines. So all threads get the long slack, and each
// thread that runs goroutines takes the usual one back. A thread that is missed for a while only sleeps longer than it has asked for.
package sysmon

import (
	"runtime"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

const (
	// usualSlack is the kernel's default.
	usualSlack = 50 * time.Microsecond
	// longSlack is the monitor's. It needs two of its rounds to take the processor from a goroutine in a system call.
	longSlack = 500 * time.Microsecond
	// spareThreads is how many threads beyond one for each processor are started in advance. Threads that the monitor starts inherit its slack.
	spareThreads = 8
	// maxThreads limits the threads that are started in advance, because a container on a large host may allow few.
	maxThreads = 24
	// restoreInterval is how often one of the threads that are in use gets the usual slack.
	restoreInterval = 250 * time.Millisecond
)

// Slow gives the monitor a long timer slack for the rest of the process, and keeps that from other threads until stop is called. Call it before
// any goroutine uses a disk, because it waits for system calls that no signal interrupts.
//
// It does nothing in a program with cgo, if the user has chosen a slack, or with one processor, for which all goroutines would wait.
func Slow() (stop func()) {
	if runtime.GOMAXPROCS(0) == 1 || slack() != usualSlack || setSlackOfAll(longSlack) != nil {
		return func() {}
	}
	restore := func() { setSlack(usualSlack) }
	restore()
	onThreads(min(runtime.GOMAXPROCS(0)+spareThreads, maxThreads), restore)

	var restorer crash.Group
	stopped := make(chan struct{})
	restorer.Go(func() {
		for syncs.Sleep(restoreInterval, stopped) {
			restore()
		}
	})
	return func() {
		close(stopped)
		restorer.Wait()
	}
}

// onThreads calls a function on n different threads. The runtime uses its idle threads first.
func onThreads(n int, fn func()) {
	var (
		callers crash.Group
		called  sync.WaitGroup
	)
	called.Add(n)
	for range n {
		callers.Go(func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			fn()
			called.Done()
			called.Wait()
		})
	}
	callers.Wait()
}
