package job

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"strconv"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// errSuperseded ends a pass whose job has changed or has another leader, or that has to wait for other long passes.
var errSuperseded = errors.New("the job has changed")

// A pass brings the executions in line with one version of a job.
type pass struct {
	*task
	*Job
	ctx     context.Context
	changes *document.Watch // of the job alone; the pass's goroutine owns it
	devices int             // that it has come to
}

// pass runs a pass, and reports whether the job has changed since it began.
func (t *task) pass(ctx context.Context) (changed bool, err error) {
	js := t.jobs
	p := &pass{task: t, ctx: ctx}
	t.watch, t.due = p.newWatch(statusIndex(t.id, Queued), statusIndex(t.id, InProgress), deadlinesOf+t.id), time.Time{}
	p.changes = p.newWatch()
	if p.Job, err = js.Table.Get(ctx, t.id); err != nil {
		return false, registry.IgnoreAbsence(err)
	}
	if err = p.run(); errors.Is(err, errSuperseded) {
		t.watch, t.members = nil, nil
		return true, nil
	}
	return p.changes.Changed(), err
}

// newWatch returns a watch of the job and of some collections.
func (p *pass) newWatch(collections ...string) *document.Watch {
	w := p.jobs.o.Changes.Watch(p.jobs.o.VirtualHost)
	w.Add(p.jobs.Table.Key(p.id))
	for _, c := range collections {
		w.Add(document.Key{Collection: c})
	}
	return w
}

func (p *pass) run() (err error) {
	switch behind := p.Done != p.Wanted; {
	case p.Status == Deleting:
		return p.deleteAll()
	case p.Status == Canceled:
		p.members, err = nil, p.cancel()
	case behind || p.Continuous && p.members.Changed():
		if err = p.rollOut(); err != nil || !p.jobs.o.Store.Leads(p.id) {
			err = cmp.Or(p.amend(), err)
		}
	}
	if err == nil {
		err = p.expire()
	}
	if err != nil {
		return err
	}
	return p.finish()
}

// checkCurrent returns errSuperseded if the pass must not go on.
func (p *pass) checkCurrent() error {
	if !p.jobs.o.Store.Leads(p.id) || p.devices > shortPass && !p.takePlace() {
		return errSuperseded
	}
	if !p.changes.Changed() {
		return nil
	}
	p.changes = p.newWatch()
	j, err := p.jobs.Table.Peek(p.id)
	if err == nil && !p.is(j) {
		return errSuperseded
	}
	return err
}

// is reports whether a job, which may be nil, wants the same as the pass.
func (p *pass) is(j *Job) bool { return j != nil && j.UID == p.UID && j.Wanted == p.Wanted }

// each runs a transaction for each device of a sequence. The function gets the device's execution, or nil.
func (p *pass) each(devices iter.Seq2[string, error], fn func(ledger, *Execution)) error {
	checked := func(yield func(string, error) bool) {
		for device, err := range devices {
			if p.devices++; !yield(device, cmp.Or(err, p.checkCurrent())) {
				return
			}
		}
	}
	return registry.Each(checked, func(device string) error {
		return p.jobs.update(p.ctx, device, func(l ledger) error {
			fn(l, l.get(p.id))
			return nil
		})
	})
}

func (p *pass) owners(collection string) iter.Seq2[string, error] {
	return p.jobs.o.Store.Owners(p.ctx, collection, "")
}

// end gives an execution, if it has one status, another.
func (p *pass) end(from, to Status) func(ledger, *Execution) {
	return func(l ledger, e *Execution) {
		if e != nil && e.Status == from {
			if to == Canceled {
				l.SetEssential()
			}
			e.Status, e.Forced = to, from == InProgress && to == Canceled
			l.put(p.id, e)
		}
	}
}

// amend follows a rollout that may have overlapped with the pass of another leader, which has canceled or deleted the job meanwhile.
func (p *pass) amend() error {
	j, err := p.jobs.Table.Get(p.ctx, p.id)
	switch {
	case registry.IgnoreAbsence(err) != nil:
		return err
	case j != nil && j.UID == p.UID && j.Status == InProgress:
		return nil
	case j != nil && j.UID == p.UID: // its leader makes another pass
		_, err = p.jobs.Table.Update(p.ctx, p.id, (*Job).want)
		return registry.IgnoreAbsence(err)
	}
	return registry.Each(p.owners(executionsOf+p.id), func(device string) error {
		return p.jobs.update(p.ctx, device, func(l ledger) error {
			if e := l.get(p.id); e != nil && e.JobUID == p.UID {
				l.put(p.id, nil)
			}
			return nil
		})
	})
}

func (p *pass) deleteAll() error {
	for _, collection := range [...]string{executionsOf, forgottenOf} {
		err := p.each(p.owners(collection+p.id), func(l ledger, _ *Execution) {
			l.SetEssential()
			l.put(p.id, nil)
		})
		if err != nil {
			return err
		}
	}
	return registry.IgnoreAbsence(p.jobs.Table.Delete(p.ctx, p.id, func(j *Job) error {
		if j.UID != p.UID {
			return errSuperseded
		}
		return nil
	}))
}

func (p *pass) cancel() error {
	if err := p.each(p.owners(statusIndex(p.id, Queued)), p.end(Queued, Canceled)); err != nil || !p.Force {
		return err
	}
	return p.each(p.owners(statusIndex(p.id, InProgress)), p.end(InProgress, Canceled))
}

// rollOut gives each target an execution, and takes the queued ones of a continuous job from devices that are no targets any more. It
// compares lists of keys, and reads only the devices that differ.
func (p *pass) rollOut() error {
	members := p.jobs.o.Changes.Watch(p.jobs.o.VirtualHost)
	groups, err := p.jobs.o.Registry.Descendants(p.ctx, members, p.Groups...)
	if err != nil {
		return err
	}
	targets := []iter.Seq2[string, error]{listed(p.Devices)}
	for _, g := range groups {
		targets = append(targets, p.jobs.o.Registry.Members(p.ctx, g, ""))
	}
	served := without(p.owners(executionsOf+p.id), p.owners(statusIndex(p.id, Removed)))
	for _, devices := range targets {
		if err := p.each(without(without(devices, served), p.owners(forgottenOf+p.id)), p.enqueue); err != nil {
			return err
		}
	}
	if !p.Continuous {
		return nil
	}
	left := p.owners(statusIndex(p.id, Queued))
	for _, devices := range targets {
		left = without(left, devices)
	}
	p.members = members
	return p.each(left, p.end(Queued, Removed))
}

func (p *pass) enqueue(l ledger, former *Execution) {
	_, exists := l.Get(p.jobs.o.Registry.Devices.Collection, "")
	if _, forgotten := l.Get(forgottenOf+p.id, ""); !exists || forgotten || former != nil && former.Status != Removed {
		return
	}
	e := &Execution{Summary: Summary{Job: p.id, Status: Queued, Number: 1, Queued: l.Now()}, Device: l.Owner(), JobUID: p.UID}
	if former != nil {
		e.Number += former.Number
	}
	if len(l.pending()) >= maxPending {
		e.Status, e.Details = Rejected, map[string]string{"reason": "the device has " + strconv.Itoa(maxPending) + " pending jobs already"}
	}
	l.put(p.id, e)
}

// expire ends the executions whose time is over, and notes the next such time.
func (p *pass) expire() error {
	overdue := func(yield func(string, error) bool) {
		for key, err := range p.jobs.o.Store.Keys(p.ctx, deadlinesOf+p.id, "") {
			second, _ := strconv.ParseInt(key.Name, 10, 64) // zero for the key of an error
			if at := time.Unix(second+1, 0); at.After(time.Now()) {
				if p.due.IsZero() || at.Before(p.due) {
					p.due = at
				}
			} else if !yield(key.Owner, err) {
				return
			}
		}
	}
	return p.each(overdue, func(l ledger, e *Execution) {
		if e != nil && !e.Deadline.IsZero() && !e.Deadline.After(l.Now()) {
			p.end(InProgress, TimedOut)(l, e)
		}
	})
}

// finish records that the executions are in line, and whether the job has ended.
func (p *pass) finish() error {
	idle := !p.Continuous || p.Status != InProgress
	for _, s := range [...]Status{Queued, InProgress} { // in the order in which an execution moves
		if !idle {
			break
		}
		var err error
		if idle, err = p.jobs.o.Store.IsEmpty(p.ctx, statusIndex(p.id, s)); err != nil {
			return err
		}
	}
	if p.Done == p.Wanted && idle == p.Idle {
		return nil
	}
	_, err := p.jobs.Table.Update(p.ctx, p.id, func(j *Job) error {
		if !p.is(j) {
			return errSuperseded
		}
		if j.Done, j.Idle = j.Wanted, idle; idle && j.Status == InProgress {
			j.Status, j.Completed = Completed, time.Now().UTC().Truncate(time.Millisecond)
		}
		return nil
	})
	return registry.IgnoreAbsence(err)
}

func listed(names []string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for _, name := range names {
			if !yield(name, nil) {
				return
			}
		}
	}
}

// without yields the names of one sorted sequence that another lacks.
func without(all, others iter.Seq2[string, error]) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		next, stop := iter.Pull2(others)
		defer stop()
		other, more := "", true
		for name, err := range all {
			for err == nil && more && other < name {
				other, err, more = next()
			}
			if (err != nil || other != name) && !yield(name, err) || err != nil {
				return
			}
		}
	}
}
