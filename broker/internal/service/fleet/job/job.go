// Package job has the jobs of a virtual host: instructions for many devices, each of which reports its progress in an execution.
//
// A change of a job is one transaction, which only records what is wanted. The node that leads the job's shard then brings the executions
// in line, device by device (runner.go). Each of those steps can be repeated, so another leader simply begins again.
package job

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/model/jsondoc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// A Job is an instruction for some devices. The names of the fields are on disk.
type Job struct {
	ID string `json:"id"`
	registry.Meta
	Description string `json:"description,omitempty"`
	// Document is a JSON object, as it was given.
	Document string   `json:"document"`
	Devices  []string `json:"devices,omitempty"`
	Groups   []string `json:"groups,omitempty"`
	// Continuous has the job follow its groups, and never complete.
	Continuous bool `json:"continuous,omitempty"`
	// TimeoutMinutes is for how long an execution may be in progress; zero is for ever.
	TimeoutMinutes int `json:"timeoutMinutes,omitempty"`

	Status    Status    `json:"status"` // InProgress, Completed, Canceled or Deleting
	Completed time.Time `json:"completed,omitzero"`
	Cancellation
	// Wanted counts the changes that concern the executions, and Done is the count that they were last brought in line with.
	Wanted uint64 `json:"wanted"`
	Done   uint64 `json:"done"`
	// Idle means that no execution will change any more.
	Idle bool `json:"idle,omitempty"`
}

// A Cancellation says why and how a job is canceled.
type Cancellation struct {
	Reason  string `json:"reason,omitempty"`
	Comment string `json:"comment,omitempty"`
	Force   bool   `json:"force,omitempty"` // it ends the executions in progress too
}

// A Status is the state of a job or of an execution.
type Status string

// The statuses.
const (
	Queued     Status = "queued"
	InProgress Status = "in-progress"
	Succeeded  Status = "succeeded"
	Failed     Status = "failed"
	Rejected   Status = "rejected"
	TimedOut   Status = "timed-out"
	Canceled   Status = "canceled"
	Removed    Status = "removed" // the device has left the groups of a continuous job

	Completed Status = "completed"
	Deleting  Status = "deleting"
)

// ExecutionStatuses lists the statuses of executions.
var ExecutionStatuses = []Status{Queued, InProgress, Succeeded, Failed, Rejected, TimedOut, Canceled, Removed}

// IsPending reports whether an execution with the status has not ended.
func (s Status) IsPending() bool { return s == Queued || s == InProgress }

// The collections. Their names are on disk.
const (
	jobs   = "job"
	active = "active-job" // an index of the jobs that are not idle

	// These belong to devices.
	executionsOf = "execution/" // and the job
	withStatus   = "status/"    // and JOB/STATUS: an index of executions
	deadlinesOf  = "deadline/"  // and the job: an index of executions, with the second as the name
	forgottenOf  = "forgotten/" // and the job: executions that were deleted while the job could give them again
	history      = "job-of"     // an index of a device's executions, with the job as the name
	pendingList  = "pending"    // the executions of a device that have not ended
)

const (
	// MaxDocumentBytes bounds the document of a job.
	MaxDocumentBytes = 32 << 10
	maxDocumentDepth = 32
	maxTargets       = 1000 // devices and groups together
	maxTimeout       = 7 * 24 * 60
	// settleTimeout is for how long a change of a job waits until its executions are in line. Those of a large job follow afterwards.
	settleTimeout = 2 * time.Second
)

// ErrTransition is the cause of the error for a change that the present status does not allow.
var ErrTransition = errors.New("the status does not allow the change")

func errTransition(format string, args ...any) error {
	return errcode.Wrapf(errcode.Precondition, ErrTransition, format, args...)
}

// Jobs are those of one virtual host. They are safe for concurrent use.
type Jobs struct {
	// Table serves to read jobs, and to change their descriptions, tags and timeouts.
	Table document.Table[Job]
	o     Options
}

// Options of New.
type Options struct {
	VirtualHost string
	Store       *document.Store
	Registry    *registry.Registry
	Changes     *document.Changes // must get the collections for which IsWatched holds
	Changed     *syncs.Signal     // must get the changes of the collection for which IsJob holds
	Notifier    Notifier          // nil for none
}

// IsWatched reports whether Options.Changes must get the changes of a collection.
func IsWatched(collection string) bool {
	return IsJob(collection) || strings.HasPrefix(collection, withStatus) || strings.HasPrefix(collection, deadlinesOf)
}

// IsJob reports whether a collection has the jobs themselves.
func IsJob(collection string) bool { return collection == jobs }

// New returns the jobs of a virtual host.
func New(o Options) *Jobs {
	js := &Jobs{o: o}
	js.Table = document.Table[Job]{Store: o.Store, Collection: jobs, Indexes: (*Job).indexes, Prepare: js.prepare}
	return js
}

func (j *Job) indexes() []string {
	if j.Idle {
		return nil
	}
	return []string{active}
}

// ParsedDocument returns the document in its canonical form.
func (j *Job) ParsedDocument() (jsondoc.Value, error) {
	v, err := jsondoc.Parse([]byte(j.Document), maxDocumentDepth)
	switch {
	case len(j.Document) > MaxDocumentBytes:
		return nil, registry.Invalid("the document of a job can have at most %d bytes", MaxDocumentBytes)
	case err != nil:
		return nil, registry.Invalid("the document of job %q: %v", j.ID, err)
	case !v.IsObject():
		return nil, registry.Invalid("the document of job %q must be a JSON object", j.ID)
	}
	return v, nil
}

func (js *Jobs) prepare(ctx context.Context, tx *document.Tx, before, j *Job) error {
	if j == nil {
		return nil
	}
	before = cmp.Or(before, new(Job))
	if j.Status == Canceled || j.Status == Deleting {
		tx.SetEssential()
	}
	j.Devices, j.Groups = slices.Compact(slices.Sorted(slices.Values(j.Devices))), slices.Compact(slices.Sorted(slices.Values(j.Groups)))
	if n := len(j.Devices) + len(j.Groups); n == 0 || n > maxTargets {
		return registry.Invalid("a job needs 1 to %d devices or groups", maxTargets)
	}
	_, invalid := j.ParsedDocument()
	invalid = cmp.Or(registry.CheckName(jobs, j.ID), invalid, checkTimeout(j.TimeoutMinutes), j.Touch(tx))
	if err := cmp.Or(invalid, registry.CheckDescription(j.Description), registry.CheckDescription(j.Reason+j.Comment)); err != nil {
		return err
	}
	if err := checkTargets(ctx, &js.o.Registry.Devices, before.Devices, j.Devices); err != nil {
		return err
	}
	return checkTargets(ctx, &js.o.Registry.Groups, before.Groups, j.Groups)
}

func checkTimeout(minutes int) error {
	if minutes < 0 || minutes > maxTimeout {
		return registry.Invalid("a timeout must have 1 to %d minutes", maxTimeout)
	}
	return nil
}

// checkTargets returns an error if one of the new names does not exist.
func checkTargets[T any](ctx context.Context, in *document.Table[T], before, after []string) error {
	if slices.Equal(before, after) {
		return nil
	}
	if err := in.Store.CatchUp(ctx); err != nil {
		return err
	}
	for _, name := range after {
		if _, known := slices.BinarySearch(before, name); known {
			continue
		}
		if exists, err := in.Store.Has(in.Key(name)); !exists {
			return cmp.Or(err, in.ErrNotFound(name))
		}
	}
	return nil
}

// Create begins a job. It takes the fields up to TimeoutMinutes.
func (js *Jobs) Create(ctx context.Context, j Job) (*Job, error) {
	j.Status, j.Completed, j.Cancellation, j.Wanted, j.Done, j.Idle = InProgress, time.Time{}, Cancellation{}, 1, 0, false
	created, err := js.Table.Create(ctx, j.ID, j)
	if err == nil {
		js.awaitRunner(ctx, created)
	}
	return created, err
}

// AddTargets adds devices and groups to a continuous job.
func (js *Jobs) AddTargets(ctx context.Context, id string, devices, groups []string) (*Job, error) {
	return js.want(ctx, id, func(j *Job) error {
		if !j.Continuous || j.Status != InProgress {
			return registry.Invalid("only a continuous job in progress takes more targets")
		}
		j.Devices, j.Groups = append(j.Devices, devices...), append(j.Groups, groups...)
		return nil
	})
}

// Cancel ends a job and its queued executions.
func (js *Jobs) Cancel(ctx context.Context, id string, c Cancellation) (*Job, error) {
	return js.want(ctx, id, func(j *Job) error {
		if j.Status != InProgress && j.Status != Canceled {
			return errTransition("job %q is %s, and cannot be canceled", id, j.Status)
		}
		c.Force = c.Force || j.Force
		j.Status, j.Cancellation = Canceled, c
		return nil
	})
}

// Delete deletes a job with its executions. A job in progress needs force. The job has the status Deleting until its executions are gone.
func (js *Jobs) Delete(ctx context.Context, id string, force bool) error {
	_, err := js.want(ctx, id, func(j *Job) error {
		if j.Status == InProgress && !force {
			return errTransition("job %q is in progress: cancel it first, or delete it with force", id)
		}
		j.Status = Deleting
		return nil
	})
	return err
}

// want makes a change that the executions must follow.
func (js *Jobs) want(ctx context.Context, id string, change func(*Job) error) (*Job, error) {
	j, err := js.Table.Update(ctx, id, func(j *Job) error { return cmp.Or(j.want(), change(j)) })
	if err == nil {
		js.awaitRunner(ctx, j)
	}
	return j, err
}

// want is a change for document.Table.Update that only asks for a pass.
func (j *Job) want() error {
	j.Wanted, j.Idle = j.Wanted+1, false
	return nil
}

// awaitRunner waits a little for the executions to follow a change, so that a caller with a small job can rely on them.
func (js *Jobs) awaitRunner(ctx context.Context, changed *Job) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	js.o.Changed.Await(func() bool {
		j, _ := js.Table.Peek(changed.ID) // nil after an error
		return j == nil || j.UID != changed.UID || j.Done >= changed.Wanted
	}, ctx.Done(), nil)
}

// Counts returns how many executions of a job have each status.
func (js *Jobs) Counts(ctx context.Context, id string) (map[Status]int, error) {
	byIndex, err := js.o.Store.Count(ctx, statusIndex(id, ""))
	if err != nil {
		return nil, err
	}
	counts := make(map[Status]int)
	for _, s := range ExecutionStatuses {
		counts[s] = byIndex[statusIndex(id, s)]
	}
	return counts, nil
}

func statusIndex(id string, s Status) string { return withStatus + id + "/" + string(s) }
