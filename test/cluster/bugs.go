package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
)

// An injectedBug is a mistake that the broker makes on purpose, to show that the test would find it.
type injectedBug struct {
	script func(*round) error
	want   history.Kind
}

var injectedBugs = map[string]injectedBug{
	"leader-fsync": {(*round).isolateAndKill, history.Lost}, // confirms after the leader's fsync alone
	"no-barrier":   {(*round).lagBehind, history.Missed},    // SUBACK before the other nodes have the subscription
}

// isolateAndKill lets the leader of a queue work without its peers for a moment, and restarts it when they have replaced it.
func (r *round) isolateAndKill() error {
	leaders, err := r.leaders()
	if err != nil {
		return err
	}
	n := leaders["work"]
	r.note("cut", "%v from all, and kill it", n)
	r.cluster.Fail(n)
	r.cutConnections([]*brokers.Node{n}, r.cluster.Nodes)
	err = r.sleep(700 * time.Millisecond)
	n.Kill()
	r.cluster.Network.Reconnect()
	return errors.Join(err, r.sleep(3*time.Second))
}

// lag is a latency at which a node keeps its lease.
const lag = 150 * time.Millisecond

// lagBehind lets one node hear of each change late.
func (r *round) lagBehind() error {
	n := r.one()
	r.note("latency", "%v on the links to %v", lag, n)
	r.delayLinksTo(n, lag)
	defer r.delayLinksTo(n, 0)
	return r.sleep(6 * time.Second)
}

func (r *round) delayLinksTo(n *brokers.Node, latency time.Duration) {
	for _, from := range r.cluster.Nodes {
		r.cluster.Network.Delay(from.Host, n.Host, latency)
	}
}

// runInjectedBug runs rounds with a broken broker until the checker finds the violation that it must.
func runInjectedBug(ctx context.Context, p plan, name string, limit time.Duration) error {
	c, ok := injectedBugs[name]
	if !ok {
		return fmt.Errorf("no control is called %q: there are %s", name, names(injectedBugs))
	}
	p.injectedBug, p.script = name, c.script
	for began := time.Now(); time.Since(began) < limit; p.seed++ {
		result, err := p.run(ctx)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(result.violations, func(v history.Violation) bool { return v.Kind == c.want }); i >= 0 {
			printViolation(p.output, result.violations[i])
			fmt.Fprintf(p.output, "control %s was caught after %v\n", name, time.Since(began).Round(time.Second))
			return os.RemoveAll(result.dir)
		}
		if err := result.report(p.output); err != nil {
			fmt.Fprintln(p.output, err) // a broken broker may fail in other ways
		}
	}
	return fmt.Errorf("control %s was not caught: no violation %q within %v", name, c.want, limit)
}
