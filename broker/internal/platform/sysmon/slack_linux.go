package sysmon

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"
)

// slack returns the timer slack of the calling thread, or zero if the kernel does not tell it.
func slack() time.Duration {
	nanoseconds, _, errno := syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_GET_TIMERSLACK, 0, 0)
	if errno != 0 {
		return 0
	}
	return time.Duration(nanoseconds)
}

// setSlack sets the timer slack of the calling thread. The system call is raw, because an ordinary one wakes the monitor.
func setSlack(d time.Duration) {
	syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(d), 0) //nolint:errcheck,gosec // setSlackOfAll has made this call
}

// setSlackOfAll sets the timer slack of all threads, or of none.
func setSlackOfAll(d time.Duration) error {
	if roomForSignals() < minRoomForSignals {
		return errors.New("the user may queue too few signals")
	}
	if _, _, errno := syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(d), 0); errno != 0 {
		return errno
	}
	return nil
}

// minRoomForSignals is more than a new process has threads. The runtime sends each of them a signal, and waits for ever if the kernel refuses one.
const minRoomForSignals = 512

// roomForSignals returns how many more signals RLIMIT_SIGPENDING allows, or zero if that is unknown.
func roomForSignals() uint64 {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return 0
	}
	_, counts, _ := strings.Cut(string(status), "\nSigQ:")
	var queued, limit uint64
	if _, err := fmt.Sscanf(counts, "%d/%d", &queued, &limit); err != nil {
		return 0
	}
	return limit - min(queued, limit)
}
