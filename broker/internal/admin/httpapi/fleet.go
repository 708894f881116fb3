package httpapi

import (
	"context"
	"encoding/json"
	"math"
	"net/http"
	"time"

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
	const merge, replace = false, true
	m := s.Management
	var (
		vhost       = inVirtualHost
		device      = required[string]("name", "The name of the device.")
		owner       = required[string]("device", "The name of the device.")
		anyOwner    = param[string]("device", "The name of a device.")
		credential  = required[string]("credential", "The ID of the credential.")
		group       = required[string]("name", "The name of the group.")
		policy      = required[string]("name", "The name of the policy.")
		document    = param[string]("name", "The name of the document; the default is the main document.")
		series      = required[string]("name", "The key of the series.")
		point       = required[string]("point", "The ID of the point.")
		job         = required[string]("name", "The name of the job.")
		version     = param[uint64]("version", "The version that it must have; otherwise the status is 409. Zero means that a document must not exist.")
		credentials = param[bool]("credentials", "Delete its credentials too, and detach the credentials that other devices share.")
		force       = param[bool]("force", "Also a credential that is attached to devices, or a job that is in progress.")
		shared      = param[bool]("shared", "Other devices may have the certificate too, and the client id tells them apart.")
		from        = param[time.Time]("from", "Only points from this time on.")
		to          = param[time.Time]("to", "Only points before this time.")
		oldestFirst = param[bool]("oldestFirst", "Begin with the oldest point.")
		interval    = required[int]("seconds", "The length of an interval. Intervals begin at its multiples since 1970.")
		prefix      = param[string]("prefix", "Only names that begin with this text.")
		ofGroup     = param[string]("group", "Only this group's own devices.")
		ofPolicy    = param[string]("policy", "Only credentials with this policy.")
		ofJob       = param[string]("job", "The name of a job.")
		ofStatus    = param[string]("status", "Only the job's executions with this status.")
		after       = param[string]("after", "The field next of the previous page.")
		count       = param[int]("count", "The most items of the page: 100 by default, and never more than 500. A page may have fewer, though more follow.")
	)
	paged := func(filters ...parameter) query { return append(query{vhost, after, count}, filters...) }
	return []route{
		{get, "/v1/devices", anyTag, paged(prefix, ofGroup), fleetList(m, reader.Devices), "List devices with their connection state"},
		{get, "/v1/device", anyTag, query{vhost, device}, fleetGet(m, "name", reader.Device), "Show a device with its connections to all nodes. " +
			"Its `state` is `connected` if any node has a connection of the user `device:NAME`. Otherwise it is `disconnected`, or `unknown` if a member has not " +
			"responded within a second. Only the tag monitoring shows the 20 newest `connections`, with their nodes, addresses and credentials"},
		{post, "/v1/device", anyTag, query{vhost, device}, fleetPut(m, "name", editor.CreateDevice), "Create a device, perhaps with a credential"},
		{put, "/v1/device", anyTag, query{vhost, device}, fleetPut(m, "name", editor.ChangeDevice), "Change the attributes and groups of a device"},
		{del, "/v1/device", anyTag, query{vhost, device, version, credentials}, fleetAction(m, deleteDevice), "Delete a device with its documents and executions"},

		{get, "/v1/credentials", anyTag, paged(anyOwner, ofPolicy), fleetList(m, reader.Credentials), "List all credentials, a device's credentials, or the credentials with a policy"},
		{get, "/v1/credential", anyTag, query{vhost, credential}, fleetGet(m, "credential", reader.Credential), "Show a credential"},
		{post, "/v1/credential", anyTag, query{vhost, anyOwner}, fleetPut(m, "device", editor.CreateCredential), "Create a credential, perhaps exclusive to a device, and show its secret once. " +
			"`from` is `token` for a new token, `keys` for a new P-256 key with its certificate, `request` for a certificate for the signing request in `pem`, " +
			"or `certificate` for the certificate of any issuer in `pem`. The broker neither stores nor logs a token or a private key. " +
			"The `id` is the SHA-256 of the token, or of the certificate's DER form. " +
			"A credential allows nothing until it has `policies`, or its device is in a group with policies"},
		{put, "/v1/credential", anyTag, query{vhost, credential}, fleetPut(m, "credential", editor.ChangeCredential), "Change the status and the policies of a credential"},
		{del, "/v1/credential", anyTag, query{vhost, credential, force}, fleetAction(m, deleteCredential), "Delete a credential"},
		{put, "/v1/credential/device", anyTag, query{vhost, credential, owner, shared}, fleetAction(m, attachCredential), "Attach a credential to a device"},
		{del, "/v1/credential/device", anyTag, query{vhost, credential, owner}, fleetAction(m, detachCredential), "Detach a credential from a device"},

		{get, "/v1/device-groups", anyTag, paged(prefix), fleetList(m, reader.Groups), "List groups of devices"},
		{get, "/v1/device-group", anyTag, query{vhost, group}, fleetGet(m, "name", reader.Group), "Show a group of devices"},
		{put, "/v1/device-group", anyTag, query{vhost, group}, fleetPut(m, "name", editor.PutGroup), "Create or change a group of devices"},
		{del, "/v1/device-group", anyTag, query{vhost, group}, fleetAction(m, deleteDeviceGroup), "Delete a group, and keep its devices"},

		{get, "/v1/device-policies", anyTag, paged(prefix), fleetList(m, reader.Policies), "List policies of devices"},
		{get, "/v1/device-policy", anyTag, query{vhost, policy}, fleetGet(m, "name", reader.Policy), "Show the revision in force of a policy"},
		{put, "/v1/device-policy", anyTag, query{vhost, policy}, fleetPut(m, "name", editor.PutPolicy), "Create a policy, or put a new revision in force. " +
			"A policy keeps its last five revisions"},
		{del, "/v1/device-policy", anyTag, query{vhost, policy}, fleetAction(m, deleteDevicePolicy), "Delete a policy that no credential and no group has"},

		{get, "/v1/documents", anyTag, query{vhost, owner}, fleetGet(m, "device", reader.DocumentNames), "List the names of a device's documents. " +
			"The empty name is the main document"},
		{get, "/v1/document", anyTag, query{vhost, owner, document}, fleetCall(m.Fleet, getDocument), "Read a document"},
		{post, "/v1/document", anyTag, query{vhost, owner, document, version}, takes[anyObject](fleetWithBody(m, writeDocument(merge))), "Merge an object into a document (RFC 7386), or create it"},
		{put, "/v1/document", anyTag, query{vhost, owner, document, version}, takes[anyObject](fleetWithBody(m, writeDocument(replace))), "Replace or create a document. " +
			"Members whose value is `null` are not stored. A document has at most 64 KiB and 16 levels, and its numbers keep their digits"},
		{del, "/v1/document", anyTag, query{vhost, owner, document, version}, fleetAction(m, deleteDocument), "Delete a document"},

		{get, "/v1/series/list", anyTag, paged(prefix), fleetList(m, reader.ListSeries), "List the series of the history"},
		{get, "/v1/series", anyTag, query{vhost, series}, fleetGet(m, "name", reader.Series), "Show a series"},
		{put, "/v1/series", anyTag, query{vhost, series}, fleetPut(m, "name", editor.PutSeries), "Change the fields of a retention that are present, and create the series if necessary"},
		{del, "/v1/series", anyTag, query{vhost, series}, fleetAction(m, deleteSeries), "Delete a series with its points"},
		{get, "/v1/series/points", anyTag, paged(series, from, to, oldestFirst), fleetCall(m.Fleet, readPoints), "List the points of a series, the newest first"},
		{post, "/v1/series/points", anyTag, query{vhost, series}, fleetPut(m, "name", editor.AppendPoints), "Append up to 1,000 points, all or none, and create the series if necessary. " +
			"The audit log does not record this"},
		{get, "/v1/series/point", anyTag, query{vhost, series, point}, fleetCall(m.Fleet, getPoint), "Show a point"},
		{put, "/v1/series/point", anyTag, query{vhost, series, point}, fleetWithBody(m, replacePoint), "Replace the value and the attributes of a point"},
		{del, "/v1/series/point", anyTag, query{vhost, series, point}, fleetAction(m, deletePoint), "Delete a point"},
		{get, "/v1/series/intervals", anyTag, query{vhost, series, from, to, interval}, fleetCall(m.Fleet, readIntervals), "Sum up the points of a series by interval. " +
			"Each interval has the count, the average, the sum, and the lowest, highest and last number"},

		{get, "/v1/jobs", anyTag, paged(prefix), fleetList(m, reader.Jobs), "List jobs"},
		{get, "/v1/job", anyTag, query{vhost, job}, fleetGet(m, "name", reader.Job), "Show a job with the counts of its executions. " +
			"This takes time in proportion to the number of executions"},
		{post, "/v1/job", anyTag, query{vhost, job}, fleetPut(m, "name", editor.CreateJob), "Create a job"},
		{del, "/v1/job", anyTag, query{vhost, job, force}, fleetAction(m, deleteJob), "Delete a job with its executions"},
		{post, "/v1/job/cancel", anyTag, query{vhost, job}, fleetPut(m, "name", cancelJob), "Cancel a job, or one of its executions"},
		{get, "/v1/executions", anyTag, paged(ofJob, ofStatus, anyOwner), fleetList(m, reader.Executions), "List the executions of a job or of a device"},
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

// fleetCall returns an operation that checks the caller's right by opening the fleet, before any body is read.
func fleetCall[F, Out any](open func(*management.Caller, string) (F, error), fn func(F, fleetRequest) (Out, error)) operation {
	o := call(func(r *request) (out Out, err error) {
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
	o.rights = "Users other than administrators need the permission to read $devices."
	if _, edits := any(*new(F)).(editor); edits {
		o.rights = "Users other than administrators need the tag policymaker and the permission to configure $devices."
	}
	return o
}

// fleetList adapts a method that returns a page.
func fleetList[Out any](m *management.Service, fn func(reader, context.Context, client.FleetQuery) (Out, error)) operation {
	return fleetCall(m.Fleet, func(f reader, r fleetRequest) (Out, error) { return fn(f, r.context(), r.page) })
}

// fleetGet adapts a method whose argument is one parameter.
func fleetGet[Out any](m *management.Service, parameter string, fn func(reader, context.Context, string) (Out, error)) operation {
	return fleetCall(m.Fleet, func(f reader, r fleetRequest) (Out, error) { return fn(f, r.context(), r.parameters.Get(parameter)) })
}

// fleetPut adapts a method whose arguments are one parameter and the body.
func fleetPut[In, Out any](m *management.Service, parameter string, fn func(editor, context.Context, string, In) (Out, error)) operation {
	return fleetWithBody(m, func(e editor, r fleetRequest, in In) (Out, error) {
		return fn(e, r.context(), r.parameters.Get(parameter), in)
	})
}

// fleetWithBody serves a change whose body is an In.
func fleetWithBody[In, Out any](m *management.Service, fn func(editor, fleetRequest, In) (Out, error)) operation {
	return takes[In](fleetCall(m.EditFleet, func(e editor, r fleetRequest) (out Out, err error) {
		var in In
		if err := fleetBody.decode(r.http, &in); err != nil {
			return out, err
		}
		return fn(e, r, in)
	}))
}

// fleetAction adapts a change that has no body and nothing to report.
func fleetAction(m *management.Service, fn func(editor, fleetRequest) error) operation {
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

func writeDocument(replace bool) func(editor, fleetRequest, json.RawMessage) (client.Document, error) {
	return func(e editor, r fleetRequest, patch json.RawMessage) (client.Document, error) {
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
