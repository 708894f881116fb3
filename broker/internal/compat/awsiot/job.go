package awsiot

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/job"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

const (
	continuous = "CONTINUOUS"
	snapshot   = "SNAPSHOT"
)

type timeoutConfig struct {
	Minutes int `json:"inProgressTimeoutInMinutes"`
}

func parseTargets(arns []string) (things, groups []string, _ error) {
	for _, arn := range arns {
		switch kind, name := parseARN(arn); kind {
		case kindThing:
			things = append(things, name)
		case kindGroup:
			groups = append(groups, name)
		default:
			return nil, nil, invalid("target %.300q is no ARN of a thing or of a group of things", arn)
		}
	}
	return things, groups, nil
}

func (r *call) jobReference(j *job.Job, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return fields{"jobArn": r.arn(kindJob, j.ID), "jobId": j.ID, "description": j.Description}, nil
}

func createJob(r *call) (_ any, err error) {
	var in struct {
		Targets     []string      `json:"targets"`
		Document    string        `json:"document"`
		Source      string        `json:"documentSource"`
		Description string        `json:"description"`
		Selection   string        `json:"targetSelection"`
		Timeout     timeoutConfig `json:"timeoutConfig"`
		Tags        tagList       `json:"tags"`
	}
	switch err := r.Decode(&in); {
	case err != nil:
		return nil, err
	case in.Source != "":
		return nil, invalid("documentSource is not supported: send the document itself")
	case strings.Contains(in.Document, "${aws:iot:"):
		return nil, invalid("placeholders such as ${aws:iot:s3-presigned-url:…} are not supported: put the URL itself into the document")
	case !slices.Contains([]string{"", snapshot, continuous}, in.Selection):
		return nil, invalid("targetSelection must be %s or %s", snapshot, continuous)
	}
	j := job.Job{
		ID: r.args[0], Meta: in.Tags.meta(), Description: in.Description, Document: in.Document, Continuous: in.Selection == continuous,
		TimeoutMinutes: in.Timeout.Minutes,
	}
	if j.Devices, j.Groups, err = parseTargets(in.Targets); err != nil {
		return nil, err
	}
	return r.jobReference(r.Fleet.Jobs.Create(r.ctx, j))
}

func (r *call) jobFields(j *job.Job) fields {
	out := fields{
		"jobArn": r.arn(kindJob, j.ID), "jobId": j.ID, "targetSelection": snapshot, "status": constant(j.Status),
		"createdAt": date(j.Created), "lastUpdatedAt": date(j.Modified), "completedAt": date(j.Completed), "isConcurrent": j.Done != j.Wanted,
	}
	if j.Continuous {
		out["targetSelection"] = continuous
	}
	if j.Status == job.Deleting {
		out["status"] = "DELETION_IN_PROGRESS"
	}
	return out
}

// countFields has the names of the counts of executions.
var countFields = map[job.Status]string{
	job.Queued: "Queued", job.InProgress: "InProgress", job.Succeeded: "Succeeded", job.Failed: "Failed", job.Rejected: "Rejected",
	job.TimedOut: "TimedOut", job.Canceled: "Canceled", job.Removed: "Removed",
}

func describeJob(r *call, j *job.Job) (any, error) {
	counts, err := r.Fleet.Jobs.Counts(r.ctx, j.ID)
	details, targets := fields{}, []string{}
	for status, n := range counts {
		details["numberOf"+countFields[status]+"Things"] = n
	}
	for _, name := range j.Devices {
		targets = append(targets, r.arn(kindThing, name))
	}
	for _, name := range j.Groups {
		targets = append(targets, r.arn(kindGroup, name))
	}
	out := r.jobFields(j)
	out["targets"], out["description"], out["jobProcessDetails"] = targets, j.Description, details
	out["reasonCode"], out["comment"], out["forceCanceled"] = j.Reason, j.Comment, only(j.Status == job.Canceled, j.Force)
	out["timeoutConfig"] = only(j.TimeoutMinutes > 0, timeoutConfig{j.TimeoutMinutes})
	return fields{"job": out}, err
}

func getJobDocument(r *call, j *job.Job) (any, error) {
	return fields{"document": j.Document}, nil
}

type updateJobRequest struct {
	Description string        `json:"description"`
	Timeout     timeoutConfig `json:"timeoutConfig"`
}

func updateJob(r *call, in updateJobRequest) (any, error) {
	_, err := r.Fleet.Jobs.Table.Update(r.ctx, r.args[0], func(j *job.Job) error {
		j.Description, j.TimeoutMinutes = cmp.Or(in.Description, j.Description), cmp.Or(in.Timeout.Minutes, j.TimeoutMinutes)
		return nil
	})
	return nil, err
}

type cancelJobRequest struct {
	Reason  string `json:"reasonCode"`
	Comment string `json:"comment"`
}

func cancelJob(r *call, in cancelJobRequest) (any, error) {
	j, err := r.Fleet.Jobs.Cancel(r.ctx, r.args[0], job.Cancellation{Reason: in.Reason, Comment: in.Comment, Force: r.flag("force")})
	if errcode.CodeOf(err) == errcode.Precondition { // the operation has no exception for it
		err = invalid("%v", err)
	}
	return r.jobReference(j, err)
}

func deleteJob(r *call) (any, error) {
	return nil, r.Fleet.Jobs.Delete(r.ctx, r.args[0], r.flag("force"))
}

func listJobs(r *call) (any, error) {
	if r.query.Has("thingGroupId") {
		return nil, invalid("thingGroupId is not supported: use thingGroupName")
	}
	group := r.query.Get("thingGroupName")
	return page(r, "jobs", r.Fleet.Jobs.Table.All, func(j *job.Job) (string, any) {
		out := r.jobFields(j)
		has := func(field string) bool { return !r.query.Has(field) || out[field] == r.query.Get(field) }
		return j.ID, only(has("status") && has("targetSelection") && (group == "" || slices.Contains(j.Groups, group)), out)
	})
}

type addTargetsRequest struct {
	Targets []string `json:"targets"`
	Comment string   `json:"comment"`
}

func addTargets(r *call, in addTargetsRequest) (any, error) {
	things, groups, err := parseTargets(in.Targets)
	if err != nil {
		return nil, err
	}
	return r.jobReference(r.Fleet.Jobs.AddTargets(r.ctx, r.args[0], things, groups))
}

func executionSummary(e *job.Execution) fields {
	return fields{"status": constant(e.Status), "queuedAt": date(e.Queued), "startedAt": date(e.Started), "lastUpdatedAt": date(e.Updated), "executionNumber": e.Number}
}

func describeExecution(r *call) (any, error) {
	number, err := optionalNumber("executionNumber", r.query.Get("executionNumber"))
	if err = cmp.Or(err, registry.CheckName(kindJob, r.args[1])); err != nil {
		return nil, err
	}
	e, _, err := r.Fleet.Jobs.Execution(r.ctx, r.args[0], r.args[1])
	if err == nil {
		err = checkNumber(e, number)
	}
	if err != nil {
		return nil, err
	}
	out := executionFields(e)
	delete(out, "thingName")
	out["thingArn"], out["statusDetails"], out["forceCanceled"] = r.arn(kindThing, e.Device), fields{"detailsMap": e.Details}, only(e.Status == job.Canceled, e.Forced)
	return fields{"execution": out}, nil
}

// checkNumber returns an error if a request names another execution than the latest.
func checkNumber(e *job.Execution, number *uint64) error {
	if number != nil && *number != e.Number {
		return errcode.Errorf(errcode.NotFound, "only the latest execution of a job is kept, which has the number %d", e.Number)
	}
	return nil
}

type cancelExecutionRequest struct {
	Version *uint64           `json:"expectedVersion"`
	Details map[string]string `json:"statusDetails"`
}

func cancelExecution(r *call, in cancelExecutionRequest) (any, error) {
	return nil, r.Fleet.Jobs.CancelExecution(r.ctx, r.args[0], r.args[1], r.flag("force"), in.Version, in.Details)
}

func deleteExecution(r *call) (any, error) {
	number, err := optionalNumber("executionNumber", r.args[2])
	if err != nil {
		return nil, err
	}
	return nil, r.Fleet.Jobs.DeleteExecution(r.ctx, r.args[0], r.args[1], number, r.flag("force"))
}

func listExecutionsOfJob(r *call, _ *job.Job) (any, error) {
	id, status := r.args[0], fromConstant[job.Status](r.query.Get("status"))
	items := func(ctx context.Context, after string) iter.Seq2[*job.Execution, error] {
		return r.Fleet.Jobs.OfJob(ctx, id, status, after)
	}
	return page(r, "executionSummaries", items, func(e *job.Execution) (string, any) {
		return e.Device, fields{"thingArn": r.arn(kindThing, e.Device), "jobExecutionSummary": executionSummary(e)}
	})
}

func listExecutionsOfThing(r *call, _ *registry.Device) (any, error) {
	id, status := r.query.Get("jobId"), fromConstant[job.Status](r.query.Get("status"))
	return page(r, "executionSummaries", listingIn(r.args[0], r.Fleet.Jobs.OfDevice), func(e *job.Execution) (string, any) {
		return e.Job, only(cmp.Or(id, e.Job) == e.Job && cmp.Or(status, e.Status) == e.Status, fields{"jobId": e.Job, "jobExecutionSummary": executionSummary(e)})
	})
}
