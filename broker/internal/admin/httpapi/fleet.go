package httpapi

import (
	"context"
	"encoding/json"
	"math"
	"net/http"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/devicedoc"
)

type (
	reader = *management.Fleet
	editor = management.FleetEditor
)

// fleetBody has room for the largest document, also with white space and escapes.
var fleetBody = BodyLimit{512 << 10, "send a smaller document, or fewer names"}

// fleetRoutes are the routes of devices, documents, history and jobs. Package management authorizes their callers.
func (s *Server) fleetRoutes() []route {
	const get, put, post, del = http.MethodGet, http.MethodPut, http.MethodPost, http.MethodDelete
	const merge, replace = false, true
	m := s.Management
	in := func(names ...string) []string { return append([]string{"vhost"}, names...) }
	paged := func(filters ...string) []string { return append(in("after", "count"), filters...) }
	return []route{
		{get, "/v1/devices", anyTag, paged("prefix", "group"), fleetList(m, reader.Devices)},
		{get, "/v1/device", anyTag, in("name"), fleetGet(m, "name", reader.Device)},
		{post, "/v1/device", anyTag, in("name"), fleetPut(m, "name", editor.CreateDevice)},
		{put, "/v1/device", anyTag, in("name"), fleetPut(m, "name", editor.ChangeDevice)},
		{del, "/v1/device", anyTag, in("name", "version", "credentials"), fleetAction(m, deleteDevice)},

		{get, "/v1/credentials", anyTag, paged("device", "policy"), fleetList(m, reader.Credentials)},
		{get, "/v1/credential", anyTag, in("credential"), fleetGet(m, "credential", reader.Credential)},
		{post, "/v1/credential", anyTag, in("device"), fleetPut(m, "device", editor.CreateCredential)},
		{put, "/v1/credential", anyTag, in("credential"), fleetPut(m, "credential", editor.ChangeCredential)},
		{del, "/v1/credential", anyTag, in("credential", "force"), fleetAction(m, deleteCredential)},
		{put, "/v1/credential/device", anyTag, in("credential", "device", "shared"), fleetAction(m, attachCredential)},
		{del, "/v1/credential/device", anyTag, in("credential", "device"), fleetAction(m, detachCredential)},

		{get, "/v1/device-groups", anyTag, paged("prefix"), fleetList(m, reader.Groups)},
		{get, "/v1/device-group", anyTag, in("name"), fleetGet(m, "name", reader.Group)},
		{put, "/v1/device-group", anyTag, in("name"), fleetPut(m, "name", editor.PutGroup)},
		{del, "/v1/device-group", anyTag, in("name"), fleetAction(m, deleteDeviceGroup)},

		{get, "/v1/device-policies", anyTag, paged("prefix"), fleetList(m, reader.Policies)},
		{get, "/v1/device-policy", anyTag, in("name"), fleetGet(m, "name", reader.Policy)},
		{put, "/v1/device-policy", anyTag, in("name"), fleetPut(m, "name", editor.PutPolicy)},
		{del, "/v1/device-policy", anyTag, in("name"), fleetAction(m, deleteDevicePolicy)},

		{get, "/v1/documents", anyTag, in("device"), fleetGet(m, "device", reader.DocumentNames)},
		{get, "/v1/document", anyTag, in("device", "name"), fleetCall(m.Fleet, getDocument)},
		{post, "/v1/document", anyTag, in("device", "name", "version"), fleetCall(m.EditFleet, writeDocument(merge))},
		{put, "/v1/document", anyTag, in("device", "name", "version"), fleetCall(m.EditFleet, writeDocument(replace))},
		{del, "/v1/document", anyTag, in("device", "name", "version"), fleetAction(m, deleteDocument)},

		{get, "/v1/series/list", anyTag, paged("prefix"), fleetList(m, reader.ListSeries)},
		{get, "/v1/series", anyTag, in("name"), fleetGet(m, "name", reader.Series)},
		{put, "/v1/series", anyTag, in("name"), fleetPut(m, "name", editor.PutSeries)},
		{del, "/v1/series", anyTag, in("name"), fleetAction(m, deleteSeries)},
		{get, "/v1/series/points", anyTag, paged("name", "from", "to", "oldestFirst"), fleetCall(m.Fleet, readPoints)},
		{post, "/v1/series/points", anyTag, in("name"), fleetPut(m, "name", editor.AppendPoints)},
		{get, "/v1/series/point", anyTag, in("name", "point"), fleetCall(m.Fleet, getPoint)},
		{put, "/v1/series/point", anyTag, in("name", "point"), fleetAction(m, replacePoint)},
		{del, "/v1/series/point", anyTag, in("name", "point"), fleetAction(m, deletePoint)},
		{get, "/v1/series/intervals", anyTag, in("name", "from", "to", "seconds"), fleetCall(m.Fleet, readIntervals)},

		{get, "/v1/jobs", anyTag, paged("prefix"), fleetList(m, reader.Jobs)},
		{get, "/v1/job", anyTag, in("name"), fleetGet(m, "name", reader.Job)},
		{post, "/v1/job", anyTag, in("name"), fleetPut(m, "name", editor.CreateJob)},
		{del, "/v1/job", anyTag, in("name", "force"), fleetAction(m, deleteJob)},
		{post, "/v1/job/cancel", anyTag, in("name"), fleetPut(m, "name", cancelJob)},
		{get, "/v1/executions", anyTag, paged("job", "status", "device"), fleetList(m, reader.Executions)},
	}
}

// A fleetRequest is a request with the parameters that only the routes of fleets have.
type fleetRequest struct {
	*request
	page                       client.FleetQuery
	device, credential         string
	version                    *uint64
	force, shared, credentials bool
}

func fleetRequestOf(r *request) (fleetRequest, error) {
	p := parameters{Values: r.parameters}
	out := fleetRequest{
		request: r, device: p.Get("device"), credential: p.Get("credential"), force: p.flag("force"), shared: p.flag("shared"), credentials: p.flag("credentials"),
		page: client.FleetQuery{
			After: p.Get("after"), Count: p.number("count"), Prefix: p.Get("prefix"), Group: p.Get("group"), Device: p.Get("device"),
			Policy: p.Get("policy"), Job: p.Get("job"), Status: p.Get("status"),
		},
	}
	if p.Has("version") {
		if p.Get("version") == "" { // an unset variable of a script must not lift the condition
			return out, failf(http.StatusBadRequest, "version is empty: give a number, or leave it out")
		}
		out.version = new(p.upTo("version", math.MaxUint64))
	}
	return out, p.err
}

func (r fleetRequest) document() devicedoc.Target {
	return devicedoc.Target{Device: r.device, Name: r.Name}
}

// fleetCall returns a handler that checks the caller's right by opening the fleet, before any body is read.
func fleetCall[F, Out any](open func(*management.Caller, string) (F, error), fn func(F, fleetRequest) (Out, error)) serveFunc {
	return call(func(r *request) (out Out, err error) {
		f, err := open(r.caller, r.VirtualHost)
		if err != nil {
			return out, err
		}
		in, err := fleetRequestOf(r)
		if err != nil {
			return out, err
		}
		return fn(f, in)
	})
}

// fleetList adapts a method that returns a page.
func fleetList[Out any](m *management.Service, fn func(reader, context.Context, client.FleetQuery) (Out, error)) serveFunc {
	return fleetCall(m.Fleet, func(f reader, r fleetRequest) (Out, error) { return fn(f, r.context(), r.page) })
}

// fleetGet adapts a method whose argument is one parameter.
func fleetGet[Out any](m *management.Service, parameter string, fn func(reader, context.Context, string) (Out, error)) serveFunc {
	return fleetCall(m.Fleet, func(f reader, r fleetRequest) (Out, error) { return fn(f, r.context(), r.parameters.Get(parameter)) })
}

// fleetPut adapts a method whose arguments are one parameter and the body.
func fleetPut[In, Out any](m *management.Service, parameter string, fn func(editor, context.Context, string, In) (Out, error)) serveFunc {
	return fleetCall(m.EditFleet, func(e editor, r fleetRequest) (out Out, err error) {
		var in In
		if err := fleetBody.decode(r.http, &in); err != nil {
			return out, err
		}
		return fn(e, r.context(), r.parameters.Get(parameter), in)
	})
}

// fleetAction adapts a change that has no body and nothing to report.
func fleetAction(m *management.Service, fn func(editor, fleetRequest) error) serveFunc {
	return fleetCall(m.EditFleet, func(e editor, r fleetRequest) (done, error) { return done{}, fn(e, r) })
}

func deleteDevice(e editor, r fleetRequest) error {
	return e.DeleteDevice(r.context(), r.Name, client.DeviceDeletion{Credentials: r.credentials, Version: r.version})
}

func deleteCredential(e editor, r fleetRequest) error {
	return e.DeleteCredential(r.context(), r.credential, r.force)
}

func attachCredential(e editor, r fleetRequest) error {
	return e.AttachCredential(r.context(), r.credential, r.device, r.shared)
}

func detachCredential(e editor, r fleetRequest) error {
	return e.DetachCredential(r.context(), r.credential, r.device)
}

func deleteDeviceGroup(e editor, r fleetRequest) error { return e.DeleteGroup(r.context(), r.Name) }

func deleteDevicePolicy(e editor, r fleetRequest) error { return e.DeletePolicy(r.context(), r.Name) }

func getDocument(f reader, r fleetRequest) (client.Document, error) {
	return f.Document(r.context(), r.document())
}

func writeDocument(replace bool) func(editor, fleetRequest) (client.Document, error) {
	return func(e editor, r fleetRequest) (client.Document, error) {
		var patch json.RawMessage
		if err := fleetBody.decode(r.http, &patch); err != nil {
			return client.Document{}, err
		}
		return e.WriteDocument(r.context(), devicedoc.Edit{Target: r.document(), Replace: replace, Version: r.version}, patch)
	}
}

func deleteDocument(e editor, r fleetRequest) error {
	return e.DeleteDocument(r.context(), r.document(), r.version)
}

func deleteJob(e editor, r fleetRequest) error { return e.DeleteJob(r.context(), r.Name, r.force) }

func cancelJob(e editor, ctx context.Context, name string, c client.JobCancellation) (done, error) { //nolint:revive // it has the form of a method
	return done{}, e.CancelJob(ctx, name, c)
}
