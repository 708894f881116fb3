package server

import (
	"math"

	"golang.org/x/sys/unix"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/listener"
)

// files is how the process shares the files that it may have open. Connections get the rest, so that the log can always
// continue.
type files struct {
	journal     int   // segments of the log, which are opened again when they are needed
	connections int64 // the rest, except for listener.AdminReserve, listeners, checkpoints, configuration and files that the process opens for a moment
}

// The shares of the log and of the process's other files: an eighth of the files each, within these bounds.
const (
	fewestFiles       = 16
	maxJournalFiles   = 96
	maxOtherFiles     = 64
	shareOfEveryOther = 8
)

// shareFiles reads the limit of open files, which the Go runtime has raised to the hard one.
func shareFiles() files {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil || limit.Cur > math.MaxInt32 {
		return files{maxJournalFiles, math.MaxInt32}
	}
	return filesOf(int64(limit.Cur))
}

func filesOf(limit int64) files {
	share := func(maxShare int64) int64 { return min(max(limit/shareOfEveryOther, fewestFiles), maxShare) }
	journal := share(maxJournalFiles)
	return files{int(journal), max(limit-journal-share(maxOtherFiles)-listener.AdminReserve, 1)}
}
