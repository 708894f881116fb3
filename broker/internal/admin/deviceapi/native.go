package deviceapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/model/jsondoc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/devicedoc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/job"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// Native is the dialect of a fleet that names none. Each operation has one name for MQTT and HTTP: a client publishes to
// $devices/DEVICE/OPERATION and alone gets the response on that topic with /response, or posts to /devices/DEVICE/OPERATION.
type Native struct {
	Fleets      *fleet.Service
	VirtualHost string
}

const (
	nativePrefix   = "$devices/"
	responseSuffix = "/response"
	changedSuffix  = "/changed"
	maxTokenBytes  = 64
)

// A nativeCall is an operation with its arguments.
type nativeCall struct {
	device, name string // of a document or a job
	action       devicepolicy.Action
	run          func(context.Context, *fleet.Fleet, *nativeCall) (nativeResult, error)

	Token       string            `json:"token"`
	Version     *uint64           `json:"version"`
	Body        json.RawMessage   `json:"body"`
	Status      job.Status        `json:"status"`
	Details     map[string]string `json:"details"`
	StepMinutes int               `json:"stepMinutes"`
}

type nativeResult struct {
	Token     string           `json:"token,omitempty"`
	Error     *nativeError     `json:"error,omitempty"`
	Document  *nativeDocument  `json:"document,omitempty"`
	Documents []string         `json:"documents,omitzero"`
	Deleted   uint64           `json:"deleted,omitempty"` // the last version
	Pending   []job.Summary    `json:"pending,omitzero"`
	Execution *nativeExecution `json:"execution,omitempty"`
}

type nativeError struct {
	Status  int    `json:"status"`
	Message string `json:"message"`
}

type nativeDocument struct {
	Version uint64          `json:"version"`
	Time    time.Time       `json:"time"`
	Body    json.RawMessage `json:"body,omitempty"`
}

type nativeExecution struct {
	job.Summary
	Details  map[string]string `json:"details,omitempty"`
	Document json.RawMessage   `json:"document"`
}

// nativeCalls has the operations. A * stands for the name of a document or a job.
var nativeCalls = map[string]nativeCall{
	"document/get":        {action: devicepolicy.GetDocument, run: getDocument},
	"document/merge":      {action: devicepolicy.UpdateDocument, run: writeDocument(false)},
	"document/replace":    {action: devicepolicy.UpdateDocument, run: writeDocument(true)},
	"document/delete":     {action: devicepolicy.DeleteDocument, run: deleteDocument},
	"documents/get":       {action: devicepolicy.ListDocuments, run: listDocuments},
	"documents/*/get":     {action: devicepolicy.GetDocument, run: getDocument},
	"documents/*/merge":   {action: devicepolicy.UpdateDocument, run: writeDocument(false)},
	"documents/*/replace": {action: devicepolicy.UpdateDocument, run: writeDocument(true)},
	"documents/*/delete":  {action: devicepolicy.DeleteDocument, run: deleteDocument},
	"jobs/get":            {action: devicepolicy.ListJobs, run: listJobs},
	"jobs/start":          {action: devicepolicy.StartJob, run: startJob},
	"jobs/*/get":          {action: devicepolicy.GetJob, run: getJob},
	"jobs/*/report":       {action: devicepolicy.UpdateJob, run: reportJob},
}

// NativeRoutes returns the method and the path of each request that Native serves.
func NativeRoutes() []string {
	all := []string{"POST /topics/*"}
	for operation := range nativeCalls {
		all = append(all, "POST /devices/*/"+operation)
		if strings.HasSuffix(operation, "/get") {
			all = append(all, "GET /devices/*/"+operation)
		}
	}
	return all
}

// callAt returns the operation of the levels DEVICE/OPERATION.
func callAt(levels []string) (c nativeCall, ok bool) {
	switch {
	case len(levels) == 3 && registry.IsName(levels[0]):
		c, ok = nativeCalls[levels[1]+"/"+levels[2]]
	case len(levels) == 4 && registry.IsName(levels[0]) && registry.IsName(levels[2]):
		c, ok = nativeCalls[levels[1]+"/*/"+levels[3]]
		c.name = levels[2]
	}
	if ok {
		c.device = levels[0]
	}
	return c, ok
}

// make carries out a copy of the call. The result has the request's token also after an error.
func (c nativeCall) make(ctx context.Context, f *fleet.Fleet, content []byte) (result nativeResult, err error) {
	if len(content) > MaxContent {
		return result, ErrTooLarge
	}
	if len(content) > 0 {
		text, err := jsondoc.Parse(content, devicedoc.MaxDepth+1)
		if err == nil {
			err = DecodeStrictly(text, &c)
		}
		if len(c.Token) > maxTokenBytes {
			return result, registry.Invalid("the token can have at most %d bytes", maxTokenBytes)
		}
		if err != nil {
			return nativeResult{Token: c.Token}, registry.Invalid("cannot read the request: %v", err)
		}
	}
	result, err = c.run(ctx, f, &c)
	result.Token = c.Token
	return result, err
}

// Resolve implements dialect.Dialect.
func (n *Native) Resolve(topic string) (dialect.Service, error) {
	rest, ok := strings.CutPrefix(topic, nativePrefix)
	if !ok {
		return nil, nil
	}
	c, ok := callAt(strings.Split(rest, "/"))
	if !ok {
		return nil, errcode.Errorf(errcode.Refused, "the broker alone publishes to '%s', which is no request", topic)
	}
	return func(ctx context.Context, r *dialect.Request) error {
		f, err := n.Fleets.In(n.VirtualHost)
		if err != nil {
			return err
		}
		return f.Serve(ctx, len(r.Payload), func() error {
			result, err := c.make(ctx, f, r.Payload)
			if IsUndecided(err) {
				return err
			}
			r.Respond(topic+responseSuffix, result.with(err))
			return nil
		})
	}, nil
}

// with returns the JSON of a result with an error, which may be nil.
func (r nativeResult) with(err error) []byte {
	if err != nil {
		r.Error = &nativeError{StatusOf(err), err.Error()}
	}
	return Marshal(r)
}

// Prove implements Dialect.
func (*Native) Prove(*Request) (endpoint.LogIn, error) { return nil, nil }

// Serve implements Dialect.
func (*Native) Serve(r *Request) (Response, error) {
	if r.Path[0] == "topics" && r.Method == http.MethodPost {
		return Response{Body: []byte("{}")}, r.Publish(r.Path[1:], message.Message{})
	}
	c, ok := callAt(r.Path[1:])
	reads := r.Path[len(r.Path)-1] == "get"
	if !ok || r.Path[0] != "devices" || r.Method != http.MethodPost && (r.Method != http.MethodGet || !reads) {
		return Response{}, errcode.Errorf(errcode.NotFound, "there is no such request: post to /topics/TOPIC or to /devices/DEVICE/OPERATION")
	}
	topic := nativePrefix + strings.Join(r.Path[1:], "/")
	right := Right{Action: c.action, Resource: c.device, Topic: topic, Replies: topic + responseSuffix}
	if r.Path[2] == "documents" && c.name != "" {
		right.Resource += "/" + c.name
	}
	if err := r.Require(right); err != nil {
		return Response{}, err
	}
	result, err := c.make(r.Context(), r.Fleet, r.Content)
	return Response{Body: result.with(nil)}, err
}

// Refuse implements Dialect.
func (*Native) Refuse(err error) Response {
	return Response{Status: StatusOf(err), Body: nativeResult{}.with(err)}
}

// NotifyOfDocument implements devicedoc.Notifier.
func (*Native) NotifyOfDocument(tx *document.Tx, c *devicedoc.Change) {
	path := "/document"
	if c.Name != "" {
		path = "/documents/" + c.Name
	}
	tx.Notify(nativePrefix+c.Device+path+changedSuffix, func() []byte { return resultOf(c).with(nil) })
}

// NotifyOfJobs implements job.Notifier.
func (*Native) NotifyOfJobs(tx *document.Tx, c *job.Change) {
	if len(c.Before) != len(c.After) {
		tx.Notify(nativePrefix+tx.Owner()+"/jobs"+changedSuffix, func() []byte { return pendingResult(c.After).with(nil) })
	}
}

func resultOf(c *devicedoc.Change) nativeResult {
	if c == nil {
		return nativeResult{}
	}
	if c.After.Body == nil {
		return nativeResult{Token: c.Token, Deleted: c.Before.Version}
	}
	return nativeResult{Token: c.Token, Document: &nativeDocument{c.After.Version, c.After.Time, json.RawMessage(c.After.Body)}}
}

func (c *nativeCall) edit() devicedoc.Edit {
	return devicedoc.Edit{Target: devicedoc.Target{Device: c.device, Name: c.name}, Patch: jsondoc.Value(c.Body), Version: c.Version, Token: c.Token}
}

func getDocument(ctx context.Context, f *fleet.Fleet, c *nativeCall) (nativeResult, error) {
	d, err := f.Documents.Get(ctx, c.edit().Target)
	return resultOf(&devicedoc.Change{After: d}), err
}

func writeDocument(replace bool) func(context.Context, *fleet.Fleet, *nativeCall) (nativeResult, error) {
	return func(ctx context.Context, f *fleet.Fleet, c *nativeCall) (nativeResult, error) {
		e := c.edit()
		e.Replace = replace
		change, err := f.Documents.Write(ctx, e)
		if err != nil {
			return nativeResult{}, err
		}
		return nativeResult{Document: &nativeDocument{Version: change.After.Version, Time: change.After.Time}}, nil // a writer need not be a reader
	}
}

func deleteDocument(ctx context.Context, f *fleet.Fleet, c *nativeCall) (nativeResult, error) {
	change, err := f.Documents.Delete(ctx, c.edit())
	return resultOf(change), err
}

func listDocuments(ctx context.Context, f *fleet.Fleet, c *nativeCall) (nativeResult, error) {
	names, err := f.Documents.Names(ctx, c.device)
	return nativeResult{Documents: append([]string{}, registry.Without(names, "")...)}, err
}

func pendingResult(list []job.Summary) nativeResult {
	return nativeResult{Pending: append([]job.Summary{}, list...)}
}

func listJobs(ctx context.Context, f *fleet.Fleet, c *nativeCall) (nativeResult, error) {
	list, err := f.Jobs.Pending(ctx, c.device)
	return pendingResult(list), err
}

func executionResult(e *job.Execution, j *job.Job, err error) (nativeResult, error) {
	if e == nil || err != nil {
		return nativeResult{}, err
	}
	body, err := j.ParsedDocument()
	return nativeResult{Execution: &nativeExecution{e.Summary, e.Details, json.RawMessage(body)}}, err
}

func startJob(ctx context.Context, f *fleet.Fleet, c *nativeCall) (nativeResult, error) {
	return executionResult(f.Jobs.Start(ctx, c.device, c.Details, c.StepMinutes))
}

func getJob(ctx context.Context, f *fleet.Fleet, c *nativeCall) (nativeResult, error) {
	return executionResult(f.Jobs.Execution(ctx, c.device, c.name))
}

func reportJob(ctx context.Context, f *fleet.Fleet, c *nativeCall) (nativeResult, error) {
	r := job.Report{Status: cmp.Or(c.Status, job.InProgress), Details: c.Details, Version: c.Version, StepMinutes: c.StepMinutes}
	return executionResult(f.Jobs.Report(ctx, c.device, c.name, r))
}
