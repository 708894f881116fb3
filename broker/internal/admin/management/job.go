package management

import (
	"context"
	"encoding/json"
	"iter"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/job"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// listJob describes a job without its document, its devices and its counts.
func listJob(j *job.Job) (string, client.Job) {
	return j.ID, client.Job{
		Name: j.ID, Status: string(j.Status), Created: j.Created, Modified: j.Modified, Completed: j.Completed, Reason: j.Reason, Comment: j.Comment,
		JobSpec: client.JobSpec{Description: j.Description, Groups: j.Groups, Continuous: j.Continuous, TimeoutMinutes: j.TimeoutMinutes},
	}
}

// Jobs returns a page of the jobs.
func (f *Fleet) Jobs(ctx context.Context, q client.FleetQuery) (client.FleetPage[client.Job], error) {
	return readTable(ctx, f, q, &f.fleet.Jobs.Table, listJob)
}

// Job returns a job with the counts of its executions. It reads their keys, and none of their bodies.
func (f *Fleet) Job(ctx context.Context, name string) (client.Job, error) {
	j, err := f.fleet.Jobs.Table.Get(ctx, name)
	if err != nil {
		return client.Job{}, err
	}
	body, err := j.ParsedDocument()
	if err != nil {
		return client.Job{}, err
	}
	counts, err := f.fleet.Jobs.Counts(ctx, name)
	if err != nil {
		return client.Job{}, err
	}
	_, out := listJob(j)
	out.Devices, out.Document, out.Counts = j.Devices, json.RawMessage(body), make(map[string]int)
	for status, n := range counts {
		out.Counts[string(status)] = n
	}
	return counted(f, out)
}

// CreateJob begins a job, and returns it as a list has it.
func (e FleetEditor) CreateJob(ctx context.Context, name string, s client.JobSpec) (out client.Job, err error) {
	if err := registry.CheckName("job", name); err != nil {
		return out, err
	}
	if len(s.Document) == 0 {
		return out, registry.Invalid("job %q needs a document", name)
	}
	j, err := e.fleet.Jobs.Create(ctx, job.Job{
		ID: name, Description: s.Description, Document: string(s.Document), Devices: s.Devices, Groups: s.Groups,
		Continuous: s.Continuous, TimeoutMinutes: s.TimeoutMinutes,
	})
	if err != nil {
		return out, err
	}
	e.record("job created", name, "devices", len(j.Devices), "groups", j.Groups)
	_, out = listJob(j)
	return out, nil
}

// CancelJob cancels a job, or one of its executions.
func (e FleetEditor) CancelJob(ctx context.Context, name string, c client.JobCancellation) error {
	switch {
	case c.Device == "":
		_, err := e.fleet.Jobs.Cancel(ctx, name, job.Cancellation{Comment: c.Comment, Force: c.Force})
		return e.recordUnless(err, "job canceled", name, "force", c.Force)
	case c.Comment != "":
		return registry.Invalid("a comment is kept with a canceled job, and not with the execution of one device")
	}
	err := e.fleet.Jobs.CancelExecution(ctx, c.Device, name, c.Force, nil, nil)
	return e.recordUnless(err, "execution canceled", name, "device", c.Device, "force", c.Force)
}

// DeleteJob deletes a job with its executions. A job in progress needs force.
func (e FleetEditor) DeleteJob(ctx context.Context, name string, force bool) error {
	err := e.fleet.Jobs.Delete(ctx, name, force)
	return e.recordUnless(err, "job deleted", name)
}

// Executions returns a page of a job's executions in the order of their devices, or of a device's in the order of their jobs.
func (f *Fleet) Executions(ctx context.Context, q client.FleetQuery) (page client.FleetPage[client.Execution], err error) {
	jobs, status := f.fleet.Jobs, job.Status(q.Status)
	switch {
	case (q.Job == "") == (q.Device == "") || q.Device != "" && status != "":
		return page, registry.Invalid("executions are listed by a job, perhaps with a status, or else by a device")
	case status != "" && !slices.Contains(job.ExecutionStatuses, status):
		return page, registry.Invalid("the status of an execution is one of %q", job.ExecutionStatuses)
	case q.Device != "":
		if _, err := f.fleet.Registry.Devices.Get(ctx, q.Device); err != nil {
			return page, err
		}
		return readPage(f, q, func(after string) iter.Seq2[*job.Execution, error] { return jobs.OfDevice(ctx, q.Device, after) },
			func(e *job.Execution) (string, client.Execution) { return e.Job, describeExecution(e) })
	}
	if _, err := jobs.Table.Get(ctx, q.Job); err != nil {
		return page, err
	}
	return readPage(f, q, func(after string) iter.Seq2[*job.Execution, error] { return jobs.OfJob(ctx, q.Job, status, after) },
		func(e *job.Execution) (string, client.Execution) { return e.Device, describeExecution(e) })
}

func describeExecution(e *job.Execution) client.Execution {
	return client.Execution{
		Job: e.Job, Device: e.Device, Status: string(e.Status), Details: e.Details, Number: e.Number, Version: e.Version,
		Queued: e.Queued, Started: e.Started, Updated: e.Updated, Deadline: e.Deadline,
	}
}
