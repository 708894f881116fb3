package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
	"github.com/turnstone-mq/turnstone/test/cluster/workload"
)

// A plan describes a round.
type plan struct {
	seed        uint64
	size        int // zero lets the seed decide
	binary      string
	injectedBug string
	large       bool // messages and segments are sixteen times the usual size
	// old, if set, is the version that founds the cluster. The script then starts the clients of MQTT.
	old    *brokers.Version
	output io.Writer
	// script injects the faults while the clients run. It ends each, and need not wait for the recovery.
	script func(*round) error
	// judge, if set, looks at the history when the clients have ended.
	judge func(*round) error
}

// A round is the life of one cluster.
type round struct {
	plan
	ctx       context.Context // ends when the program is interrupted, a broker has crashed or a request is overdue
	cancel    context.CancelFunc
	dir       string
	random    *rand.Rand
	history   *history.History
	cluster   *brokers.Cluster
	clients   *workload.Workload
	windows   []window
	counts    map[string]int
	churnFrom history.Time // when the churn began
}

// run runs a round. Its error is one of the test's environment: faults of the broker are in the result.
func (p plan) run(ctx context.Context) (*result, error) {
	dir, err := os.MkdirTemp("", fmt.Sprintf("turnstone-cluster-%d-", p.seed))
	if err != nil {
		return nil, err
	}
	playing, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &round{plan: p, ctx: playing, cancel: cancel, dir: dir, random: rand.New(rand.NewPCG(p.seed, 0)), history: history.New(), counts: map[string]int{}}
	r.size = cmp.Or(p.size, pick(r, 1, 3, 3, 5))
	shards := pick(r, 2, 4, 4, 16)
	fmt.Fprintf(p.output, "seed %d: %d nodes, %d shards\n", p.seed, r.size, shards)
	r.cluster, err = brokers.New(ctx, brokers.Options{
		Binary: p.binary, Dir: dir, Shards: shards, LargeMessages: p.large, InjectedBug: p.injectedBug, History: r.history, OnCrash: cancel,
	})
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	r.clients = workload.New(r.cluster, r.history, p.seed)
	result, err := r.playAndCheck(ctx)
	r.cluster.Close()
	if err != nil || len(result.violations) == 0 {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return result, err
}

func (r *round) playAndCheck(ctx context.Context) (*result, error) {
	stopWatching, checkPanics := r.watchMachine(), panics.Begin()
	drained, err := r.play()
	if err != nil {
		if r.ctx.Err() == nil {
			r.history.Violate(history.ExpectationFailed, err.Error(), r.history.Waiting(history.AllNodes, history.Never)...)
		}
		err = r.abandon(ctx)
	}
	stopWatching()
	if err = cmp.Or(context.Cause(ctx), err); err != nil {
		return nil, err
	}
	if err := checkPanics(); err != nil {
		r.history.Violate(history.Crashed, err.Error())
	}
	result := newResult(r, r.history.Check(drained))
	if len(result.violations) > 0 {
		err = r.saveHistory()
	}
	return result, err
}

// play runs the round up to its first failed step, and reports whether the queues were drained.
func (r *round) play() (drained bool, err error) {
	err = steps(
		r.begin,
		func() error { return r.sleep(time.Second) },
		func() error { return r.script(r) },
		r.startMembers,
		r.recover,
		func() error { return r.sleep(time.Second) },
		r.stopClients,
		func() error { return r.clients.Drain(r.ctx) },
	)
	if err != nil {
		return false, err
	}
	if r.counts["digests of shards compared"], err = r.cluster.CompareAndStop(r.ctx); err == nil && r.judge != nil {
		err = r.judge(r)
	}
	return true, err
}

// begin founds the cluster, and starts the clients.
func (r *round) begin() error {
	found := func() error { return r.cluster.Found(r.ctx, r.size) }
	start := func() error { return r.clients.Start(r.ctx) }
	if r.old == nil {
		return steps(found, start, r.startMQTT, r.leaveOne)
	}
	for _, n := range r.cluster.Nodes {
		n.Install(*r.old)
	}
	return steps(found, start, r.startMQTT)
}

// startMQTT starts the MQTT clients, the churn, and the clients of jobs, rules, the fleet and series.
func (r *round) startMQTT() error {
	err := r.clients.StartMQTT(r.ctx)
	if r.churnFrom = r.history.Now(); err != nil || r.injectedBug != "" { // more clients would delay the finding of an injected bug
		return err
	}
	r.clients.StartChurn(r.ctx)
	if err := r.clients.StartJobs(r.ctx); err != nil {
		return err
	}
	if err := r.clients.StartRules(r.ctx); err != nil {
		return err
	}
	if err := r.clients.StartFleet(r.ctx); err != nil {
		return err
	}
	r.clients.StartSeries(r.ctx)
	return nil
}

// stopClients stops the clients, and counts the work of the churn, the jobs, the fleet, the rules and the series. In a round of
// ordinary length they must have done some.
func (r *round) stopClients() error {
	ordinary := r.history.Now()-r.churnFrom >= churnTime
	if err := r.clients.Stop(r.ctx); err != nil {
		return err
	}
	replaced := r.clients.Replacements()
	fmt.Fprintf(r.output, "  replacements: %v\n", replaced)
	for kind, n := range replaced {
		r.counts["replacements of "+string(kind)] = n
	}
	done, devices, outputs, points := r.clients.Jobs(), r.clients.Fleet(), r.clients.Rules(), r.clients.Series()
	r.count("jobs", done)
	r.count("fleet", devices)
	r.count("rules", outputs)
	r.count("series", points)
	if err := errors.Join(replaced.Check(), done.Check(), devices.Check(), outputs.Check(), points.Check()); err != nil && ordinary && r.injectedBug == "" {
		r.history.Violate(history.ExpectationFailed, err.Error())
	}
	return nil
}

// count prints the operations of a workload, and adds them to the round's counts.
func (r *round) count(workload string, operations map[string]int) {
	fmt.Fprintf(r.output, "  %s: %v\n", workload, operations)
	for name, n := range operations {
		r.counts[workload+": "+name] = n
	}
}

// awaitAnswers waits until the older requests to a healthy cluster have ended. The next fault would excuse a node that hangs.
func (r *round) awaitAnswers() error {
	before := r.history.Now() - time.Second
	return brokers.Await(r.ctx, "get the answers to all requests", func(context.Context) error {
		if waiting := r.history.Waiting(history.AllNodes, before); len(waiting) > 0 {
			return errors.New(waiting[0])
		}
		return nil
	})
}

// abandon ends a round in its middle, and keeps the state of the brokers.
func (r *round) abandon(ctx context.Context) error {
	r.cluster.Fail(r.cluster.Nodes...)
	err := r.cluster.SaveState(ctx)
	now, cancel := context.WithCancel(ctx)
	cancel()
	r.clients.Stop(now) //nolint:errcheck // it reports the clients that it aborts
	return err
}

func (r *round) saveHistory() error {
	f, err := os.Create(filepath.Join(r.dir, "history.txt"))
	if err != nil {
		return err
	}
	return errors.Join(r.history.Write(f), f.Close())
}

// watchMachine excuses all nodes when this process gets no processor for so long that brokers may lose their leases for the same reason.
// It also ends the round when a request is overdue, which it asks only after it has recorded a stall.
func (r *round) watchMachine() (stop func()) {
	const interval, maxStall, recovery = 50 * time.Millisecond, 500 * time.Millisecond, 5 * time.Second
	ctx, cancel := context.WithCancel(r.ctx)
	var watching sync.WaitGroup
	stalls := 0
	watching.Go(func() { // ends with stop
		for before := r.history.Now(); poll.Sleep(ctx, interval) == nil; {
			now := r.history.Now()
			if now-before > maxStall {
				stalls++
				r.history.Disturb(history.AllNodes, before)(now + recovery)
			}
			if before = now; r.history.Overdue() {
				r.cancel()
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
		r.counts["stalls of this machine"] = stalls
	}
}

// steps runs functions until one fails.
func steps(all ...func() error) error {
	for _, step := range all {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (r *round) sleep(d time.Duration) error { return poll.Sleep(r.ctx, d) }

// startMembers starts the members that do not run.
func (r *round) startMembers() error {
	for _, n := range r.cluster.Members() {
		if err := n.Start(); err != nil {
			return err
		}
	}
	return nil
}

func (r *round) recover() error {
	if err := r.cluster.Recover(r.ctx); err != nil {
		return err
	}
	r.history.Note("", "recovered")
	return nil
}

// note adds a fault to the schedule, and prints it.
func (r *round) note(kind, format string, args ...any) {
	fmt.Fprintln(r.output, " ", r.history.Note(kind, kind+": "+fmt.Sprintf(format, args...)))
}

func pick[T any](r *round, from ...T) T { return from[r.random.IntN(len(from))] }

// between returns a random duration in whole milliseconds.
func (r *round) between(low, high time.Duration) time.Duration {
	return (low + time.Duration(r.random.Int64N(int64(high-low)))).Truncate(time.Millisecond)
}

// some returns a number of random members.
func (r *round) some(count int) []*brokers.Node {
	members := r.cluster.Members()
	r.random.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return members[:count]
}

func (r *round) one() *brokers.Node { return r.some(1)[0] }

// minority returns at least one member, and fewer than half of three or more.
func (r *round) minority() []*brokers.Node {
	return r.some(1 + r.random.IntN(max(1, len(r.cluster.Members())/2)))
}

// victims returns a minority mostly, and otherwise a majority or all members.
func (r *round) victims() []*brokers.Node {
	switch size := len(r.cluster.Members()); r.random.IntN(8) {
	case 0:
		return r.some(size)
	case 1:
		return r.some(size/2 + 1)
	}
	return r.minority()
}
