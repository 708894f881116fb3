package scenario

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
)

var kills = flag.Int("failover.kills", 3, "number of kills; the nodes of a cluster take turns")

const (
	progressTimeout  = time.Minute
	confirmsPerRound = 20
)

// Failover runs programs while it kills the broker. A program has flows of numbered messages, and prints "FLOW confirmed NUMBER",
// "FLOW received NUMBER", and "FLOW dead NUMBER" for a message in the dead-letter queue. Before the first kill and after each one,
// every flow must get confirms, and every confirmed message must arrive.
func (b *Broker) Failover(t *testing.T, commands ...[]string) {
	t.Helper()
	var flows []string
	l := &ledger{events: make(map[string][]string)}
	for _, command := range commands {
		flows = append(flows, b.start(t, command, l.record).names...)
	}
	for round := 0; ; round++ {
		for _, flow := range flows {
			if err := l.awaitProgress(flow); err != nil {
				t.Errorf("%s after %d kills: %v", flow, round, err)
			}
		}
		if round == *kills || t.Failed() {
			break
		}
		b.crash(round)
	}
	for _, flow := range flows {
		received := l.numbers(flow, "received")
		repeated := len(received) - len(slices.Compact(slices.Sorted(slices.Values(received))))
		t.Logf("%s: %d confirmed, %d received, %d repeated, %d dead letters",
			flow, len(l.numbers(flow, "confirmed")), len(received), repeated, len(l.numbers(flow, "dead")))
	}
}

// A ledger records what programs print about their flows. It is safe for concurrent use.
type ledger struct {
	mu     sync.Mutex
	events map[string][]string // guarded by mu; numbers by "FLOW EVENT"
}

func (l *ledger) record(flow, rest string) {
	event, number, _ := strings.Cut(rest, " ")
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events[flow+" "+event] = append(l.events[flow+" "+event], number)
}

func (l *ledger) numbers(flow, event string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.events[flow+" "+event])
}

// awaitProgress waits for further confirms, and then until all messages confirmed so far have arrived.
func (l *ledger) awaitProgress(flow string) error {
	before := len(l.numbers(flow, "confirmed"))
	if !poll.Within(progressTimeout).Every(100 * time.Millisecond).Holds(func() bool { return len(l.numbers(flow, "confirmed")) >= before+confirmsPerRound }) {
		return fmt.Errorf("the confirms stop after %d", len(l.numbers(flow, "confirmed")))
	}
	missing := l.numbers(flow, "confirmed")
	if !poll.Within(progressTimeout).Every(100 * time.Millisecond).Holds(func() bool {
		arrived := slices.Concat(l.numbers(flow, "received"), l.numbers(flow, "dead"))
		missing = slices.DeleteFunc(missing, func(number string) bool { return slices.Contains(arrived, number) })
		return len(missing) == 0
	}) {
		return fmt.Errorf("%d confirmed messages are lost, first %v", len(missing), missing[:min(len(missing), 10)])
	}
	return nil
}
