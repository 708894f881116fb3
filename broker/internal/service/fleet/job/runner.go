package job

import (
	"context"
	"log/slog"
	"maps"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

const (
	// runInterval is how often a Runner looks at the jobs, unless one of them changes.
	runInterval = time.Second
	// maxPasses is on how many jobs a node works at a time.
	maxPasses = 8
	// A pass is long if it changes more than shortPass executions. Only maxLong of those run at a time, so that small jobs do not wait.
	shortPass = 256
	maxLong   = maxPasses / 2
)

// A Runner brings executions in line with the jobs whose shards this node leads.
type Runner struct {
	// All returns the jobs of each virtual host that has documents.
	All     func() []*Jobs
	Changed *syncs.Signal // see Options
	Logger  *slog.Logger

	tasks   map[taskKey]*task
	running atomic.Int32
	long    *semaphore.Weighted // the places of long passes
}

type taskKey struct {
	jobs *Jobs
	id   string
}

// A task is what a runner remembers of a job between its passes. The pass owns its fields while busy is set.
type task struct {
	taskKey
	runner *Runner
	busy   atomic.Bool

	isLong, hasPlace bool // see takePlace

	watch   *document.Watch // of the job and its executions; nil if a pass is due
	members *document.Watch // of the groups of a continuous job, since its last rollout
	due     time.Time       // of the next timeout, or of the next attempt; zero for none
}

// Run runs until ctx ends.
func (r *Runner) Run(ctx context.Context) {
	var passes crash.Group
	defer passes.Wait()
	ticker := time.NewTicker(runInterval)
	defer ticker.Stop()
	r.tasks, r.long = make(map[taskKey]*task), semaphore.NewWeighted(maxLong)
	for {
		changed := r.Changed.Next()
		for _, t := range r.findDue(ctx) {
			if r.running.Load() == maxPasses {
				break
			}
			if t.isLong && !t.takePlace() {
				continue
			}
			r.running.Add(1)
			t.busy.Store(true)
			passes.Go(func() { r.runPass(ctx, t) }) // ends with ctx at the latest
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-changed:
		}
	}
}

// findDue returns the tasks that need a pass, in no order, and forgets those of jobs that are idle or have another leader.
func (r *Runner) findDue(ctx context.Context) (due []*task) {
	led := make(map[taskKey]bool)
	for _, js := range r.All() {
		for id, err := range js.o.Store.Owners(ctx, active, "") {
			if key := (taskKey{js, id}); err == nil && js.o.Store.Leads(id) {
				if led[key] = true; r.tasks[key] == nil {
					r.tasks[key] = &task{taskKey: key, runner: r}
				}
			}
		}
	}
	maps.DeleteFunc(r.tasks, func(key taskKey, t *task) bool { return !led[key] && !t.busy.Load() })
	for _, t := range r.tasks {
		if !t.busy.Load() && t.isDue(time.Now()) {
			due = append(due, t)
		}
	}
	return due
}

func (t *task) isDue(now time.Time) bool {
	if !t.due.IsZero() && !now.Before(t.due) {
		return true
	}
	if t.watch == nil {
		return t.due.IsZero() // it is new, and has not failed
	}
	return t.watch.Changed() || t.members != nil && t.members.Changed()
}

// takePlace notes that the task's pass is long, and reports whether it may run now.
func (t *task) takePlace() bool {
	t.isLong, t.hasPlace = true, t.hasPlace || t.runner.long.TryAcquire(1)
	return t.hasPlace
}

func (r *Runner) runPass(ctx context.Context, t *task) {
	more, err := t.pass(ctx)
	if err != nil {
		t.watch, t.members, t.due = nil, nil, time.Now().Add(runInterval)
		level := slog.LevelWarn
		if ctx.Err() != nil || errcode.CodeOf(err) == errcode.Unavailable {
			level = slog.LevelDebug
		}
		r.Logger.Log(ctx, level, "cannot advance a job, retrying", "vhost", t.jobs.o.VirtualHost, "job", t.id, "error", err)
	}
	hadPlace := t.hasPlace
	if hadPlace {
		t.isLong, t.hasPlace = false, false
		r.long.Release(1)
	}
	t.busy.Store(false)
	if full := r.running.Add(-1) == maxPasses-1; more || full || hadPlace {
		r.Changed.Broadcast()
	}
}
