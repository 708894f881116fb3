package awsiot

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/model/jsondoc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/job"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// An executionCall is a device's request about its jobs. The SDKs and the guide differ in whether they write numbers in quotes.
type executionCall struct {
	thing, job string
	action     devicepolicy.Action
	overHTTP   bool // a job's document is a string there

	ClientToken     string            `json:"clientToken"`
	Status          string            `json:"status"`
	Details         map[string]string `json:"statusDetails"`
	ExpectedVersion json.Number       `json:"expectedVersion"`
	ExecutionNumber json.Number       `json:"executionNumber"`
	StepMinutes     json.Number       `json:"stepTimeoutInMinutes"`
	IncludeState    bool              `json:"includeJobExecutionState"`
	IncludeDocument *bool             `json:"includeJobDocument"`
}

// topic returns the topic of the request.
func (c *executionCall) topic() string {
	paths := map[devicepolicy.Action]string{
		devicepolicy.ListJobs: "get", devicepolicy.StartJob: "start-next", devicepolicy.GetJob: c.job + "/get", devicepolicy.UpdateJob: c.job + "/update",
	}
	return thingsPrefix + c.thing + "/jobs/" + paths[c.action]
}

// executionService returns the service of the levels behind jobs; nil if only the broker publishes there.
func executionService(thing string, levels []string) topicService {
	model := executionCall{thing: thing}
	switch len(levels) {
	case 1:
		model.action = map[string]devicepolicy.Action{"get": devicepolicy.ListJobs, "start-next": devicepolicy.StartJob}[levels[0]]
	case 2:
		model.job, model.action = levels[0], map[string]devicepolicy.Action{"get": devicepolicy.GetJob, "update": devicepolicy.UpdateJob}[levels[1]]
	}
	if last := "/" + levels[len(levels)-1]; last == accepted || last == rejected || len(levels) == 1 && strings.HasPrefix(last, "/notify") {
		return nil
	}
	return func(ctx context.Context, r topicRequest) error {
		c, suffix := model, accepted
		out, err := c.make(ctx, r.fleet, r.Payload)
		if deviceapi.IsUndecided(err) {
			return err
		} else if err != nil {
			out["code"], out["message"], suffix = executionCode(err), err.Error(), rejected
		}
		out["timestamp"], out["clientToken"] = time.Now().Unix(), c.ClientToken
		r.Respond(r.topic+suffix, out.encode())
		return nil
	}
}

var (
	errInvalidJSON  = invalid("the request is no JSON object in UTF-8")
	errInvalidTopic = invalid("the topic is none of get, start-next, JOB/get and JOB/update")
)

func executionCode(err error) string {
	switch {
	case errors.Is(err, errInvalidJSON):
		return "InvalidJson"
	case errors.Is(err, errInvalidTopic):
		return "InvalidTopic"
	case errors.Is(err, registry.ErrVersion):
		return "VersionMismatch"
	case errors.Is(err, job.ErrEnded):
		return "TerminalStateReached"
	case errcode.CodeOf(err) == errcode.NotFound:
		return "ResourceNotFound"
	}
	return "InvalidRequest"
}

// serveExecution returns the operation of the jobs API for an action.
func serveExecution(action devicepolicy.Action) func(*call) (any, error) {
	return func(r *call) (any, error) {
		c := &executionCall{thing: r.args[0], action: action, overHTTP: true, ExecutionNumber: json.Number(r.query.Get("executionNumber"))}
		if len(r.args) > 1 {
			c.job = r.args[1]
		}
		if r.query.Has("includeJobDocument") {
			c.IncludeDocument = new(r.flag("includeJobDocument"))
		}
		if err := c.checkNames(); err != nil {
			return nil, err
		}
		if err := r.Require(deviceapi.Right{Action: action, Resource: c.thing, Topic: c.topic(), Replies: c.topic() + accepted}); err != nil {
			return nil, err
		}
		return c.make(r.ctx, r.Fleet, r.Content)
	}
}

func (c *executionCall) checkNames() error {
	if c.action == devicepolicy.UpdateJob || c.action == devicepolicy.GetJob && c.job != job.Next {
		return cmp.Or(registry.CheckName(kindThing, c.thing), registry.CheckName(kindJob, c.job))
	}
	return registry.CheckName(kindThing, c.thing)
}

// parse reads the body of the request, and returns what a report would have.
func (c *executionCall) parse(payload []byte) (r job.Report, err error) {
	if len(bytes.TrimSpace(payload)) > 0 {
		text, err := jsondoc.Parse(payload[:min(len(payload), maxPayload)], maxLevels)
		if err != nil || !text.IsObject() {
			return r, errInvalidJSON
		}
		if err = json.Unmarshal(text, c); len(c.ClientToken) > maxClientToken {
			c.ClientToken = ""
			return r, invalid("clientToken can have at most %d bytes", maxClientToken)
		} else if err != nil {
			return r, invalid("a field of the request has the wrong type; statusDetails takes only strings")
		}
	}
	r = job.Report{Status: fromConstant[job.Status](c.Status), Details: c.Details}
	var wrongVersion, wrongNumber, wrongStep error
	r.Version, wrongVersion = optionalNumber("expectedVersion", string(c.ExpectedVersion))
	r.Number, wrongNumber = optionalNumber("executionNumber", string(c.ExecutionNumber))
	if step, err := cmp.Or(c.StepMinutes, "0").Int64(); err != nil || step < -1 {
		wrongStep = invalid("stepTimeoutInMinutes must be a number of minutes, or -1")
	} else {
		r.StepMinutes = int(min(step, 1<<30))
	}
	return r, cmp.Or(c.checkNames(), wrongVersion, wrongNumber, wrongStep)
}

// make carries out the call. Its result is not nil, and after an error has what the rejection adds.
func (c *executionCall) make(ctx context.Context, f *fleet.Fleet, payload []byte) (fields, error) {
	report, err := c.parse(payload)
	if err != nil {
		return fields{}, err
	}
	var e *job.Execution
	var j *job.Job
	switch c.action {
	case devicepolicy.ListJobs:
		list, err := f.Jobs.Pending(ctx, c.thing)
		if err != nil {
			return fields{}, err
		}
		return fields{"inProgressJobs": summaries(list, job.InProgress), "queuedJobs": summaries(list, job.Queued)}, nil
	case devicepolicy.UpdateJob:
		return c.update(ctx, f, report)
	case devicepolicy.StartJob:
		e, j, err = f.Jobs.Start(ctx, c.thing, report.Details, report.StepMinutes)
	case devicepolicy.GetJob:
		e, j, err = f.Jobs.Execution(ctx, c.thing, c.job)
	default:
		err = errInvalidTopic
	}
	if e == nil || err != nil {
		return fields{}, err
	}
	if err := checkNumber(e, report.Number); err != nil {
		return fields{}, err
	}
	out := executionFields(e)
	if c.IncludeDocument == nil || *c.IncludeDocument {
		out["jobDocument"] = c.documentOf(j)
	}
	return fields{"execution": out}, nil
}

func (c *executionCall) update(ctx context.Context, f *fleet.Fleet, report job.Report) (fields, error) {
	e, j, err := f.Jobs.Report(ctx, c.thing, c.job, report)
	out := fields{}
	if err == nil && c.IncludeState || errcode.CodeOf(err) == errcode.Precondition {
		out["executionState"] = fields{"status": constant(e.Status), "statusDetails": e.Details, "versionNumber": e.Version}
	}
	if err == nil && c.IncludeDocument != nil && *c.IncludeDocument {
		out["jobDocument"] = c.documentOf(j)
	}
	return out, err
}

func (c *executionCall) documentOf(j *job.Job) any {
	if c.overHTTP {
		return j.Document
	}
	v, _ := j.ParsedDocument() // it was checked when the job was created
	return json.RawMessage(v)
}

// seconds returns a time in whole seconds; nil for the zero time.
func seconds(t time.Time) any { return only(!t.IsZero(), t.Unix()) }

func summaryFields(s job.Summary) fields {
	return fields{
		"jobId": s.Job, "queuedAt": seconds(s.Queued), "startedAt": seconds(s.Started), "lastUpdatedAt": seconds(s.Updated),
		"versionNumber": s.Version, "executionNumber": s.Number,
	}
}

func summaries(list []job.Summary, with job.Status) []fields {
	out := []fields{}
	for _, s := range list {
		if s.Status == with {
			out = append(out, summaryFields(s))
		}
	}
	return out
}

func executionFields(e *job.Execution) fields {
	out := summaryFields(e.Summary)
	out["thingName"], out["status"], out["statusDetails"] = e.Device, constant(e.Status), e.Details
	if !e.Deadline.IsZero() {
		out["approximateSecondsBeforeTimedOut"] = max(0, int64(time.Until(e.Deadline).Seconds()))
	}
	return out
}

// maxNotified is how many executions the topic notify lists.
const maxNotified = 10

// NotifyOfJobs implements job.Notifier.
func (*Dialect) NotifyOfJobs(tx *document.Tx, c *job.Change) {
	prefix := thingsPrefix + tx.Owner() + "/jobs/"
	if len(c.Before) != len(c.After) {
		tx.Notify(prefix+"notify", func() []byte {
			byStatus := fields{}
			for _, s := range [...]job.Status{job.InProgress, job.Queued} {
				if list := summaries(c.After[:min(len(c.After), maxNotified)], s); len(list) > 0 {
					byStatus[constant(s)] = list
				}
			}
			return fields{"timestamp": tx.Now().Unix(), "jobs": byStatus}.encode()
		})
	}
	first := func(list []job.Summary) []job.Summary { return list[:min(len(list), 1)] }
	if slices.EqualFunc(first(c.Before), first(c.After), func(a, b job.Summary) bool { return a.Job == b.Job }) {
		return
	}
	tx.Notify(prefix+"notify-next", func() []byte {
		out := fields{"timestamp": tx.Now().Unix()}
		if c.Next != nil {
			e, j := c.Next()
			execution := executionFields(e)
			execution["jobDocument"], out["execution"] = new(executionCall).documentOf(j), execution
		}
		return out.encode()
	})
}
