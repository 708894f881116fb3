package client

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"
)

// A JobSpec is an instruction for some devices.
type JobSpec struct {
	Description string   `json:"description,omitempty"`
	Devices     []string `json:"devices,omitempty"`
	Groups      []string `json:"groups,omitempty"`
	// Continuous has the job follow its groups, and never complete.
	Continuous bool `json:"continuous,omitempty"`
	// TimeoutMinutes is for how long an execution may be in progress; zero is for ever.
	TimeoutMinutes int `json:"timeoutMinutes,omitempty"`
	// Document is the JSON object that the devices get. A new job needs it.
	Document json.RawMessage `json:"document,omitempty" jsonschema:"type=object"`
}

// A Job is a JobSpec with its progress. Lists omit its document, its devices and its counts.
type Job struct {
	Name string `json:"name"`
	// Status is in-progress, completed, canceled or deleting.
	Status    string    `json:"status"`
	Created   time.Time `json:"created"`
	Modified  time.Time `json:"modified"`
	Completed time.Time `json:"completed,omitzero"`
	// Reason and Comment say why it was canceled.
	Reason  string `json:"reason,omitempty"`
	Comment string `json:"comment,omitempty"`
	// Counts has the number of executions for each status.
	Counts map[string]int `json:"counts,omitempty"`
	JobSpec
}

// ExecutionStatuses returns the statuses of executions, with those that have not ended first.
func ExecutionStatuses() []string {
	return []string{"queued", "in-progress", "succeeded", "failed", "rejected", "timed-out", "canceled", "removed"}
}

// An Execution is the part of one device in a job.
type Execution struct {
	Job    string `json:"job"`
	Device string `json:"device"`
	// Status is queued, in-progress, succeeded, failed, rejected, timed-out, canceled or removed.
	Status string `json:"status"`
	// Details are what the device has reported.
	Details map[string]string `json:"details,omitempty"`
	// Number counts the device's executions of the job, from 1.
	Number uint64 `json:"number"`
	// Version counts the execution's changes, from 1.
	Version uint64    `json:"version"`
	Queued  time.Time `json:"queued"`
	Started time.Time `json:"started,omitzero"`
	Updated time.Time `json:"updated"`
	// Deadline is when it times out.
	Deadline time.Time `json:"deadline,omitzero"`
}

// A JobCancellation ends a job with its queued executions.
type JobCancellation struct {
	// Device limits the cancellation to the execution of one device.
	Device string `json:"device,omitempty"`
	// Force ends executions in progress too.
	Force bool `json:"force,omitempty"`
	// Comment is kept with a canceled job. It does not go with a device.
	Comment string `json:"comment,omitempty"`
}

// ListJobs returns a page of the jobs, by Prefix.
func (c *Client) ListJobs(ctx context.Context, q FleetQuery) (FleetPage[Job], error) {
	return listFleet[Job](ctx, c, "/v1/jobs", q)
}

// Job returns a job with the counts of its executions.
func (c *Client) Job(ctx context.Context, vhost, name string) (Job, error) {
	return ask[Job](ctx, c, http.MethodGet, "/v1/job", valuesOf("vhost", vhost, "name", name), nil)
}

// CreateJob begins a job whose name is free. The executions of a large job are queued after the response.
func (c *Client) CreateJob(ctx context.Context, vhost, name string, spec JobSpec) (Job, error) {
	return ask[Job](ctx, c, http.MethodPost, "/v1/job", valuesOf("vhost", vhost, "name", name), spec)
}

// CancelJob cancels a job, or one of its executions.
func (c *Client) CancelJob(ctx context.Context, vhost, name string, how JobCancellation) error {
	return c.do(ctx, http.MethodPost, "/v1/job/cancel", valuesOf("vhost", vhost, "name", name), how)
}

// DeleteJob deletes a job with its executions. A job in progress needs force.
func (c *Client) DeleteJob(ctx context.Context, vhost, name string, force bool) error {
	return c.do(ctx, http.MethodDelete, "/v1/job", valuesOf("vhost", vhost, "name", name, "force", strconv.FormatBool(force)), nil)
}

// ListExecutions returns a page of the executions of a Job, perhaps by Status, or of a Device.
func (c *Client) ListExecutions(ctx context.Context, q FleetQuery) (FleetPage[Execution], error) {
	return listFleet[Execution](ctx, c, "/v1/executions", q)
}
