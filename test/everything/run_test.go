package everything

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

// A phase is a part of a run. It begins when every flow has ended the phase before it.
type phase int

const (
	preparing  phase = iota // the flows declare their objects
	loading                 // they publish, and a node is disturbed meanwhile
	resting                 // they wait until their messages are where the broker keeps them
	restarted               // one node or all have been disturbed, and the flows find their messages again
	recovering              // they mend what was wrong and fetch their messages, and a node is disturbed meanwhile
	auditing                // they compare the broker's counts with the account
	phases
)

// A run is a broker with the flows of a plan.
type run struct {
	*plan
	setup    *setup
	cluster  *loopback.Cluster
	admins   []*admin.Client // for each node
	patience time.Duration
	ctx      context.Context // ends at the first failure
	cancel   context.CancelFunc

	begun, disturbed [phases]chan struct{} // closed when a phase begins, and when its disturbance is over
	busy             [phases]sync.WaitGroup
	running          sync.WaitGroup // the goroutines of the flows

	mu       sync.Mutex
	failures []string // guarded by mu
}

// play runs a plan, and returns its failures.
func (p *plan) play(t *testing.T, program string, patience time.Duration) []string {
	panics.Watch(t)
	r := &run{plan: p, patience: patience}
	r.ctx, r.cancel = context.WithCancel(t.Context())
	defer r.cancel()
	if err := r.start(t, program); err != nil {
		t.Fatal(err)
	}
	names := p.flows
	if p.scripts != nil {
		names = sortedKeys(p.scripts)
	}
	for ph := range phases {
		r.begun[ph], r.disturbed[ph] = make(chan struct{}), make(chan struct{})
		r.busy[ph].Add(len(names))
	}
	var all []*flow
	for _, name := range names {
		f := newFlow(r, name)
		all = append(all, f)
		r.running.Go(f.play) // ends with the last phase, or with the run's context
	}
	r.direct(t)
	r.cancel()
	r.running.Wait()
	for _, f := range all {
		t.Logf("%s %v: %v", f.name, f.choices, f.account)
	}
	return r.failures
}

func (r *run) start(t *testing.T, program string) error {
	dir := t.TempDir()
	r.setup = newSetup(t, r.plan, dir)
	config, err := json.Marshal(r.setup.config)
	if err != nil {
		return err
	}
	t.Logf("the configuration is %s", config)
	file := r.setup.file("turnstone.yaml", string(config))
	r.cluster, err = loopback.Start(r.ctx, loopback.Options{
		Program: program, Dir: dir, Size: r.nodes, Standalone: r.nodes == 1, Schemes: r.setup.schemes, User: administrator.user, Password: administrator.password,
		Args: []string{"--config", file, "--user", administrator.user + ":" + administrator.password},
	})
	if err != nil {
		return err
	}
	t.Cleanup(func() {
		r.cluster.Close()
		for _, n := range r.cluster.Nodes {
			if t.Failed() {
				t.Log(n.LogTail())
			}
		}
	})
	for _, n := range r.cluster.Nodes {
		c, err := admin.New(admin.Options{URL: "http://" + n.Address("http"), User: administrator.user, Password: administrator.password})
		if err != nil {
			return err
		}
		t.Cleanup(c.Close)
		r.admins = append(r.admins, c)
	}
	return r.retry(func(ctx context.Context) error { return apply(ctx, r.admins[0], r.setup.objects...) })
}

func apply(ctx context.Context, c *admin.Client, changes ...object.Change) error {
	response, err := c.Apply(ctx, admin.ApplyRequest{Changes: changes})
	for _, result := range response.Results {
		if result.Reason != "" {
			err = errors.Join(err, fmt.Errorf("apply %s: %s", result.Key, result.Message))
		}
	}
	return err
}

// direct begins the phases one after the other, and disturbs the broker.
func (r *run) direct(t *testing.T) {
	random := randomFor(r.seed, "moments")
	during := map[phase]disturbance{loading: r.underLoad, recovering: r.inRecovery}
	for ph := range phases {
		began := time.Now()
		if ph == restarted {
			r.disturb(r.atRest)
		}
		close(r.begun[ph])
		if d, ok := during[ph]; ok {
			r.pause(time.Duration(random.IntN(300)) * time.Millisecond)
			r.disturb(d)
		}
		close(r.disturbed[ph])
		r.busy[ph].Wait()
		t.Logf("phase %d took %v", ph, time.Since(began).Round(time.Millisecond))
	}
	r.checkNodes()
}

// fail records a failure and ends the run. What fails after that is its consequence.
func (r *run) fail(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() == nil {
		r.failures = append(r.failures, fmt.Sprintf(format, args...))
	}
	r.cancel()
}

func (r *run) pause(d time.Duration) {
	select {
	case <-r.ctx.Done():
	case <-time.After(d):
	}
}

const retryInterval = 100 * time.Millisecond

// A final error is one that no further attempt can mend.
type final struct{ error }

// retry repeats an attempt until it succeeds, fails for good, or the patience is over.
func (r *run) retry(attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(r.ctx, r.patience)
	defer cancel()
	var last error // of the latest attempt that had its full time
	for {
		err := attempt(ctx)
		if err == nil || errors.As(err, new(final)) {
			return err
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		r.pause(retryInterval)
		if ctx.Err() != nil {
			return fmt.Errorf("after %v: %w", r.patience, last)
		}
	}
}
