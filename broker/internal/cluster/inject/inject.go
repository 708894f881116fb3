//go:build faults

// Package inject lets test/cluster, test/health and test/everything give a broker's process faults that cannot be made from outside. It is compiled only with the
// build tag faults, which no released binary has.
//
// The variable INJECT has the commands for the start, separated by semicolons. If it is set, further commands are read from the
// standard input, one in a line:
//
//	disk DIR          puts the data directory on a disk that can hang and lose its power; only at the start
//	level N           lowers the highest feature level that the program reads; only at the start
//	control NAME      breaks a promise, see package bugs; only at the start
//	clock DURATION    sets the offset of the wall clock
//	hang, resume      blocks and releases the writes of the disk
//	slow DURATION     adds so much time to each sync of the disk
//	spin PLACE        runs an endless loop: under the lock of the router, or its shared lock (route), in the catalogue, in a change, in "shard N",
//	                  or under the lock of the newest queue
//	unspin            ends the loops
//	power-loss SEED   discards a random part of the changes that are not synced, and kills the process
package inject

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

var (
	clockOffset atomic.Int64
	dataDisk    *disk
)

// Now returns the time of the wall clock with its offset, in milliseconds since 1970.
func Now() int64 { return time.Now().Add(time.Duration(clockOffset.Load())).UnixMilli() }

func init() {
	commands := os.Getenv("INJECT")
	if commands == "" {
		return
	}
	for command := range strings.SplitSeq(commands, ";") {
		mustRun(command)
	}
	crash.Go(func() { // ends with the standard input
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			mustRun(lines.Text())
		}
	})
}

func mustRun(command string) {
	if err := run(command); err != nil {
		panic(fmt.Sprintf("inject %q: %v", command, err))
	}
}

func run(command string) (err error) {
	switch verb, argument, _ := strings.Cut(command, " "); {
	case verb == "disk":
		dataDisk, err = openDisk(vfs.OS, argument)
		vfs.OS = dataDisk
	case verb == "level":
		level, err := strconv.ParseUint(argument, 10, 32)
		feature.Readable = feature.Level(level)
		return err
	case command == "control leader-fsync":
		bugs.ConfirmAlone = true
	case command == "control no-barrier":
		bugs.NoBarrier = true
	case command == "control limit-deletes":
		bugs.LimitDeletes = true
	case command == "control drop-dead-letters":
		bugs.DropDeadLetters = true
	case command == "control settle-unrouted":
		bugs.SettleUnrouted = true
	case verb == "clock":
		offset, err := time.ParseDuration(argument)
		clockOffset.Store(int64(offset))
		return err
	case verb == "hang":
		dataDisk.hang.Lock()
	case verb == "resume":
		dataDisk.hang.Unlock()
	case verb == "slow":
		delay, err := time.ParseDuration(argument)
		dataDisk.delay.Store(int64(delay))
		return err
	case verb == "spin":
		return spin(argument)
	case verb == "unspin":
		spinning.Store(false)
	case verb == "power-loss":
		return losePower(argument)
	default:
		return errors.New("unknown command")
	}
	return err
}

func losePower(argument string) error {
	seed, err := strconv.ParseUint(argument, 10, 64)
	if err != nil {
		return err
	}
	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		return err
	}
	if err := dataDisk.losePower(seed); err != nil {
		return err
	}
	return self.Kill()
}
