package login_test

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"sync/atomic"
	"time"

	"github.com/eclipse/paho.golang/paho"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// bystanderVariable has this program be a bystander, and has the broker's address and the number of rounds before the storm. In the
// process of a crowd, a bystander would measure how long it waits behind that crowd's goroutines.
const bystanderVariable = "LOGIN_TEST_BYSTANDER"

// The kernel lets a woken thread wait for milliseconds behind the threads of the crowd and of the other nodes, which no broker can prevent.
var withPriority = flag.Bool("login.priority", false, "let the bystander and its node go before all other processes, as on machines of their own; needs root")

func (b broker) runInRealTime(pid, priority int) {
	if out, err := exec.Command("chrt", "--all-tasks", "--rr", "--pid", fmt.Sprint(priority), fmt.Sprint(pid)).CombinedOutput(); err != nil {
		b.Errorf("chrt: %v: %s", err, out)
	}
}

// startBystander returns the p99 of a client on the idle broker, and a function that ends the client and returns its p99 since.
func (b broker) startBystander(idleRounds int) (idle time.Duration, end func() time.Duration) {
	cmd := exec.CommandContext(b.Context(), process.Must(os.Executable()))
	cmd.Env, cmd.Stderr = append(os.Environ(), fmt.Sprint(bystanderVariable, "=", b.NodeAddresses("mqtt")[0], " ", idleRounds)), b.Output()
	input, output := process.Must(cmd.StdinPipe()), process.Must(cmd.StdoutPipe())
	check(b.T, cmd.Start())
	if *withPriority {
		b.runInRealTime(b.PID(), 1)
		b.runInRealTime(cmd.Process.Pid, 2)
	}
	read := func() (p99 time.Duration) {
		if _, err := fmt.Fscan(output, &p99); err != nil {
			b.Errorf("the bystander has failed: %v", err)
		}
		return p99
	}
	return read(), func() time.Duration {
		check(b.T, input.Close())
		defer cmd.Wait() //nolint:errcheck // read reports its failure
		return read()
	}
}

// beBystander prints the p99 of its first messages, and of the further ones until its input ends.
func beBystander(arguments string) {
	var address string
	var idleRounds int
	process.Must(fmt.Sscan(arguments, &address, &idleRounds))
	d, _ := connectOver(context.Background(), process.Must(net.Dial("tcp", address)), &paho.Connect{CleanStart: true, Username: "root", Password: []byte("secret")})
	var ended atomic.Bool
	go func() { // ends with the input
		process.Must(io.Copy(io.Discard, os.Stdin))
		ended.Store(true)
	}()
	fmt.Println(int64(slowRoundTrip(d, func(rounds int) bool { return rounds == idleRounds })))
	fmt.Println(int64(slowRoundTrip(d, func(int) bool { return ended.Load() })))
}

// slowRoundTrip publishes a message every 2 ms until it is done, and returns the 99th percentile of the waits for their acknowledgements.
func slowRoundTrip(d *device, done func(rounds int) bool) time.Duration {
	var waits []time.Duration
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for ; len(waits) == 0 || !done(len(waits)); <-tick.C {
		sent := time.Now()
		process.Must(d.Publish(context.Background(), &paho.Publish{Topic: "bystander", QoS: 1}))
		waits = append(waits, time.Since(sent))
	}
	slices.Sort(waits)
	return waits[len(waits)*99/100]
}
