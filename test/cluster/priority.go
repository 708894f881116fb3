package main

import (
	"fmt"
	"io"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// raisePriority lets this process, and the brokers that it starts, run before the machine's other work. A broker that waits for a processor
// loses its lease without a fault, which would fail its round.
func raisePriority(output io.Writer) {
	const niceness = -15
	threads, _ := os.ReadDir("/proc/self/task") // network.Check has found Linux
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if err := unix.Setpriority(unix.PRIO_PROCESS, id, niceness); err == unix.EACCES {
			fmt.Fprintln(output, "without CAP_SYS_NICE, other work on this machine can fail a round")
			return
		}
	}
}
