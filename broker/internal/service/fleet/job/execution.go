package job

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// An Execution is the part of one device in a job. The names of the fields are on disk.
type Execution struct {
	Summary
	Device  string            `json:"device"`
	JobUID  string            `json:"jobUID"`
	Details map[string]string `json:"details,omitempty"`
	Forced  bool              `json:"forced,omitempty"` // it was canceled while in progress
	// Deadline is when it times out; zero for never.
	Deadline time.Time `json:"deadline,omitzero"`
}

// A Summary is an execution in the list of a device's pending ones.
type Summary struct {
	Job     string    `json:"job"`
	Status  Status    `json:"status"`
	Number  uint64    `json:"number"`  // counts the device's executions of the job, from 1
	Version uint64    `json:"version"` // counts the execution's changes, from 1
	Queued  time.Time `json:"queued"`
	Started time.Time `json:"started,omitzero"`
	Updated time.Time `json:"updated"`
}

// maxPending bounds the pending executions of a device. Further ones are rejected.
const maxPending = 500

// A Change is a change of a device's pending executions. Both lists have those in progress first, and then the oldest.
type Change struct {
	Before, After []Summary
	// Next returns the first execution of After, with its job. It is nil if After is empty.
	Next func() (*Execution, *Job)
}

// A Notifier tells devices of changes.
type Notifier interface {
	// NotifyOfJobs adds the messages about a change to its transaction, whose owner is the device.
	NotifyOfJobs(tx *document.Tx, c *Change)
}

// Next stands for a device's first pending execution, in the place of a job's ID.
const Next = "$next"

// ErrEnded is the cause of the error for a change of an execution that has ended.
var ErrEnded = errors.New("the execution has ended")

func errNoExecution(device, id string) error {
	return errcode.Errorf(errcode.NotFound, "device %q has no execution of job %q", device, id)
}

// A ledger is a transaction on the executions of one device.
type ledger struct {
	*document.Tx
	ctx  context.Context
	jobs *Jobs
}

func (js *Jobs) update(ctx context.Context, device string, fn func(ledger) error) error {
	return js.o.Store.Update(ctx, device, func(tx *document.Tx) error { return fn(ledger{tx, ctx, js}) })
}

func (js *Jobs) view(ctx context.Context, device string, fn func(ledger) error) error {
	return js.o.Store.View(ctx, device, func(tx *document.Tx) error { return fn(ledger{tx, ctx, js}) })
}

func (l ledger) pending() (list []Summary) {
	l.Load(pendingList, "", &list)
	return list
}

// get returns the execution of a job, which may be Next; nil if there is none.
func (l ledger) get(id string) *Execution {
	if id == Next {
		list := l.pending()
		if len(list) == 0 {
			return nil
		}
		id = list[0].Job
	}
	if e := new(Execution); l.Load(executionsOf+id, "", e) {
		return e
	}
	return nil
}

// jobOf returns the job of an execution. A job that is gone leaves an empty document.
func (l ledger) jobOf(e *Execution) *Job {
	j, err := l.jobs.Table.Peek(e.Job)
	if err == nil && (j == nil || j.UID != e.JobUID) { // this node's replica may be behind
		return l.currentJobOf(e)
	}
	l.Fail(err)
	return cmp.Or(j, new(Job))
}

// currentJobOf is jobOf with all changes of the job that were committed before the call.
func (l ledger) currentJobOf(e *Execution) *Job {
	j, err := l.jobs.Table.Get(l.ctx, e.Job)
	if l.Fail(registry.IgnoreAbsence(err)); j == nil || j.UID != e.JobUID {
		return &Job{ID: e.Job, Document: "{}", Idle: true}
	}
	return j
}

// follow returns the job of an execution. If that job was canceled or is being deleted, it cancels a queued execution, which the
// job's pass may reach only minutes later. The caller stores the execution.
func (l ledger) follow(e *Execution) *Job {
	if e.Status != Queued {
		return l.jobOf(e)
	}
	j := l.currentJobOf(e)
	if j.Status == Canceled || j.Status == Deleting {
		e.Status = Canceled
	}
	return j
}

// put stores the next version of an execution, or with nil removes it, together with the indexes and the device's list.
func (l ledger) put(id string, e *Execution) {
	if old := l.get(id); old != nil {
		l.mark(old, e)
	}
	before := l.pending()
	after := slices.DeleteFunc(slices.Clone(before), func(s Summary) bool { return s.Job == id })
	if l.Mark(history, id, e != nil); e == nil {
		l.Remove(executionsOf+id, "")
		l.Remove(forgottenOf+id, "")
	} else {
		if e.Version, e.Updated = e.Version+1, l.Now(); e.Status.IsPending() {
			after = append(after, e.Summary)
		} else {
			e.Deadline = time.Time{}
		}
		for _, key := range e.indexes() {
			l.Mark(key.Collection, key.Name, true)
		}
		l.Save(executionsOf+id, "", e)
	}
	l.setPending(before, after)
}

// mark takes an execution out of the indexes in which its next version, which may be nil, is not.
func (l ledger) mark(old, next *Execution) {
	for _, key := range old.indexes() {
		if next == nil || !slices.Contains(next.indexes(), key) {
			l.Remove(key.Collection, key.Name)
		}
	}
}

// indexes returns the collections and names under which the execution is listed.
func (e *Execution) indexes() []document.Key {
	keys := []document.Key{{Collection: statusIndex(e.Job, e.Status)}}
	if e.Status.IsPending() && !e.Deadline.IsZero() {
		keys = append(keys, document.Key{Collection: deadlinesOf + e.Job, Name: strconv.FormatInt(e.Deadline.Unix(), 10)})
	}
	return keys
}

func (l ledger) setPending(before, after []Summary) {
	slices.SortFunc(after, func(a, b Summary) int {
		return cmp.Or(cmp.Compare(a.Status, b.Status), a.Queued.Compare(b.Queued), cmp.Compare(a.Job, b.Job)) // InProgress sorts before Queued
	})
	c := &Change{Before: before, After: after}
	if len(after) == 0 {
		l.Remove(pendingList, "")
	} else {
		l.Save(pendingList, "", after)
		c.Next = func() (*Execution, *Job) {
			e := cmp.Or(l.get(Next), &Execution{Summary: after[0]}) // it is absent only in an attempt that fails
			return e, l.jobOf(e)
		}
	}
	if n := l.jobs.o.Notifier; n != nil {
		n.NotifyOfJobs(l.Tx, c)
	}
}

// Pending returns the executions of a device that have not ended: those in progress first, and then the oldest.
func (js *Jobs) Pending(ctx context.Context, device string) (list []Summary, err error) {
	err = js.view(ctx, device, func(l ledger) error {
		list = l.pending()
		return nil
	})
	return list, err
}

// Execution returns a device's execution of a job, with the job. For Next both are nil if none is pending.
func (js *Jobs) Execution(ctx context.Context, device, id string) (e *Execution, j *Job, err error) {
	err = js.view(ctx, device, func(l ledger) error {
		if e, j = l.get(id), nil; e != nil {
			j = l.jobOf(e)
		} else if id != Next {
			return errNoExecution(device, id)
		}
		return nil
	})
	return e, j, err
}

// A Report is what a device says about an execution.
type Report struct {
	Status Status // InProgress, Succeeded, Failed or Rejected
	// Details replace the execution's, unless they are nil.
	Details map[string]string
	// Version and Number, unless they are nil, must be the execution's.
	Version, Number *uint64
	// StepMinutes, if positive, is the time within which the next report must come, and if negative ends that limit. The job's timeout
	// applies in any case.
	StepMinutes int
}

const (
	maxDetails     = 50
	maxDetailBytes = 16 << 10 // together
)

func (r *Report) check() error {
	if !slices.Contains([]Status{InProgress, Succeeded, Failed, Rejected}, r.Status) {
		return registry.Invalid("the status of a report must be %s, %s, %s or %s", InProgress, Succeeded, Failed, Rejected)
	}
	return cmp.Or(checkDetails(r.Details), checkTimeout(max(r.StepMinutes, 0)))
}

func checkDetails(details map[string]string) error {
	size := 0
	for key, value := range details {
		size += len(key) + len(value)
	}
	if len(details) > maxDetails || size > maxDetailBytes {
		return registry.Invalid("an execution can have at most %d details, of %d bytes together", maxDetails, maxDetailBytes)
	}
	return nil
}

// Start begins a device's first pending execution, unless that is in progress already. Both results are nil if none is pending.
func (js *Jobs) Start(ctx context.Context, device string, details map[string]string, stepMinutes int) (e *Execution, j *Job, err error) {
	r := Report{Status: InProgress, Details: details, StepMinutes: stepMinutes}
	if err := r.check(); err != nil {
		return nil, nil, err
	}
	start := func(l ledger) error {
		if e, j = l.get(Next), nil; e == nil {
			return nil
		}
		if j = l.follow(e); e.Status == Queued {
			l.report(e, j, r)
		} else if !e.Status.IsPending() {
			l.put(e.Job, e)
		}
		return nil
	}
	for {
		if err := js.update(ctx, device, start); err != nil || e == nil || e.Status.IsPending() {
			return e, j, err
		}
	}
}

// Report changes an execution as its device asks. After an error with registry.ErrVersion or ErrEnded it returns the execution as it is.
func (js *Jobs) Report(ctx context.Context, device, id string, r Report) (e *Execution, j *Job, err error) {
	if err := cmp.Or(registry.CheckName(jobs, id), r.check()); err != nil {
		return nil, nil, err
	}
	err = js.update(ctx, device, func(l ledger) error {
		if e = l.get(id); e == nil || r.Number != nil && *r.Number != e.Number {
			return errNoExecution(device, id)
		}
		j = l.follow(e)
		if err := cmp.Or(e.checkPending(), registry.CheckVersion(r.Version, e.Version)); err != nil {
			return err
		}
		l.report(e, j, r)
		return nil
	})
	return e, j, err
}

func (e *Execution) checkPending() error {
	if !e.Status.IsPending() {
		return errcode.Wrapf(errcode.Precondition, ErrEnded, "the execution of job %q on device %q has ended: it is %s", e.Job, e.Device, e.Status)
	}
	return nil
}

func (l ledger) report(e *Execution, j *Job, r Report) {
	if e.Status == Queued || r.StepMinutes != 0 {
		e.Started, e.Deadline = cmp.Or(e.Started, l.Now()), time.Time{}
		if j.TimeoutMinutes > 0 {
			e.Deadline = e.Started.Add(time.Duration(j.TimeoutMinutes) * time.Minute)
		}
		if step := l.Now().Add(time.Duration(max(r.StepMinutes, 0)) * time.Minute); r.StepMinutes > 0 && (e.Deadline.IsZero() || step.Before(e.Deadline)) {
			e.Deadline = step
		}
	}
	if e.Status = r.Status; r.Details != nil {
		e.Details = r.Details
	}
	l.put(e.Job, e)
}

// CancelExecution ends an execution. One in progress needs force. The version and the details may be nil.
func (js *Jobs) CancelExecution(ctx context.Context, device, id string, force bool, version *uint64, details map[string]string) error {
	if err := cmp.Or(registry.CheckName(jobs, id), checkDetails(details)); err != nil {
		return err
	}
	return js.update(ctx, device, func(l ledger) error {
		e := l.get(id)
		if e == nil {
			return errNoExecution(device, id)
		}
		if err := cmp.Or(e.checkPending(), registry.CheckVersion(version, e.Version)); err != nil {
			return err
		}
		if e.Status == InProgress && !force {
			return errTransition("the execution of job %q on device %q is in progress: cancel it with force", id, device)
		}
		if e.Status, e.Forced = Canceled, e.Status == InProgress; details != nil {
			e.Details = details
		}
		l.put(id, e)
		return nil
	})
}

// DeleteExecution removes an execution, which the device does not get again. A pending one needs force. The number may be nil.
func (js *Jobs) DeleteExecution(ctx context.Context, device, id string, number *uint64, force bool) error {
	if err := registry.CheckName(jobs, id); err != nil {
		return err
	}
	return js.update(ctx, device, func(l ledger) error {
		e := l.get(id)
		switch {
		case e == nil || number != nil && *number != e.Number:
			return errNoExecution(device, id)
		case e.Status.IsPending() && !force:
			return errTransition("the execution of job %q on device %q is %s: delete it with force", id, device, e.Status)
		}
		l.SetEssential()
		if l.put(id, nil); !l.jobOf(e).Idle && e.Status != Removed {
			l.Mark(forgottenOf+id, "", true)
			l.Mark(history, id, true) // for DeleteAllOf
		}
		return nil
	})
}

// OfJob yields the executions of a job behind a device's name, in the order of those names. The status may be empty for all.
func (js *Jobs) OfJob(ctx context.Context, id string, s Status, after string) iter.Seq2[*Execution, error] {
	executions := document.Table[Execution]{Store: js.o.Store, Collection: executionsOf + id}
	if s == "" {
		return executions.All(ctx, after)
	}
	return executions.In(ctx, statusIndex(id, s), after)
}

// OfDevice yields the executions of a device behind a job's ID, in the order of those IDs.
func (js *Jobs) OfDevice(ctx context.Context, device, after string) iter.Seq2[*Execution, error] {
	const page = 100
	return func(yield func(*Execution, error) bool) {
		for last, more := after, true; more; {
			var ids []string
			err := js.view(ctx, device, func(l ledger) error {
				ids = l.Names(history, last+"\x00", page)
				return nil
			})
			if more = len(ids) == page; err != nil {
				yield(nil, err)
				return
			}
			for _, last = range ids {
				e, err := (&document.Table[Execution]{Store: js.o.Store, Collection: executionsOf + last}).Peek(device)
				if (e != nil || err != nil) && !yield(e, err) || err != nil {
					return
				}
			}
		}
	}
}

// DeleteAllOf removes the executions of a device, one by one.
func (js *Jobs) DeleteAllOf(ctx context.Context, device string) (err error) {
	for more := true; more && err == nil; {
		err = js.update(ctx, device, func(l ledger) error {
			ids := l.Names(history, "", 1)
			if more = len(ids) > 0; more {
				l.SetEssential()
				l.put(ids[0], nil)
			}
			return nil
		})
	}
	return err
}
