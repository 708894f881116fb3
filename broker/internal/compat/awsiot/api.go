package awsiot

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/pathmux"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/awsiot/sigv4"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/model/jsondoc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/job"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// The three APIs.
const (
	controlAPI = "control"
	dataAPI    = "data"
	jobsAPI    = "jobs"
)

// handlers has the operations that are served. The result of one is plain data, a jsondoc.Value, or nil for an empty object.
var handlers = map[string]map[string]func(*call) (any, error){
	dataAPI: {
		"Publish": publish, "GetRetainedMessage": getRetainedMessage, "ListRetainedMessages": listRetainedMessages,
		"GetThingShadow": serveShadow("get"), "UpdateThingShadow": serveShadow("update"), "DeleteThingShadow": serveShadow("delete"),
		"ListNamedShadowsForThing": listNamedShadows,
	},
	jobsAPI: {
		"GetPendingJobExecutions": serveExecution(devicepolicy.ListJobs), "StartNextPendingJobExecution": serveExecution(devicepolicy.StartJob),
		"DescribeJobExecution": serveExecution(devicepolicy.GetJob), "UpdateJobExecution": serveExecution(devicepolicy.UpdateJob),
	},
	controlAPI: withRules(operations{
		"DescribeEndpoint": describeEndpoint, "CreateThing": deviceapi.WithBody(createThing), "DescribeThing": withThing(describeThing),
		"UpdateThing": deviceapi.WithBody(updateThing), "DeleteThing": deletion((*registry.Registry).DeleteDevice), "ListThings": listThings,
		"CreateThingType": deviceapi.WithBody(createType), "DescribeThingType": withType(describeType),
		"DeprecateThingType": deviceapi.WithBody(deprecateType), "DeleteThingType": deleteType, "ListThingTypes": listTypes,

		"CreateThingGroup": deviceapi.WithBody(createGroup), "DescribeThingGroup": withGroup(describeGroup),
		"UpdateThingGroup": deviceapi.WithBody(updateGroup), "DeleteThingGroup": deletion((*registry.Registry).DeleteGroup), "ListThingGroups": listGroups,
		"ListThingsInThingGroup": withGroup(listMembers), "ListThingGroupsForThing": withThing(listGroupsOfThing), "AddThingToThingGroup": changeMember(true),
		"RemoveThingFromThingGroup": changeMember(false), "UpdateThingGroupsForThing": deviceapi.WithBody(updateGroupsOfThing),

		"CreateKeysAndCertificate": createKeys, "CreateCertificateFromCsr": deviceapi.WithBody(createFromRequest),
		"RegisterCertificate": deviceapi.WithBody(registerCertificate), "RegisterCertificateWithoutCA": deviceapi.WithBody(registerCertificate),
		"DescribeCertificate": describeCertificate, "UpdateCertificate": updateCertificate, "DeleteCertificate": deleteCertificate,
		"ListCertificates": listCertificates, "AttachThingPrincipal": compat.With((*call).principal, attachPrincipal), "DetachThingPrincipal": compat.With((*call).principal, detachPrincipal),
		"ListThingPrincipals": listPrincipals("principals", onlyNames), "ListThingPrincipalsV2": listPrincipals("thingPrincipalObjects", "principal"),
		"ListPrincipalThings": listThingsOfPrincipal("things", onlyNames), "ListPrincipalThingsV2": listThingsOfPrincipal("principalThingObjects", "thingName"),

		"CreatePolicy": compat.With((*call).decodePolicy, createPolicy), "GetPolicy": withPolicy(getPolicy), "DeletePolicy": deletePolicy, "ListPolicies": listPolicies,
		"CreatePolicyVersion": compat.With((*call).decodePolicy, createRevision), "GetPolicyVersion": withPolicy(getPolicy), "DeletePolicyVersion": deleteRevision,
		"ListPolicyVersions": withPolicy(listRevisions), "SetDefaultPolicyVersion": setCurrentRevision, "AttachPolicy": changeAttachment(true),
		"DetachPolicy": changeAttachment(false), "AttachPrincipalPolicy": changeAttachment(true), "DetachPrincipalPolicy": changeAttachment(false),
		"ListAttachedPolicies": listAttachedPolicies, "ListPrincipalPolicies": listAttachedPolicies, "ListTargetsForPolicy": listTargets,
		"ListPolicyPrincipals": listTargets,

		"CreateJob": createJob, "DescribeJob": withJob(describeJob), "GetJobDocument": withJob(getJobDocument),
		"UpdateJob": deviceapi.WithBody(updateJob), "CancelJob": deviceapi.WithBody(cancelJob), "DeleteJob": deleteJob, "ListJobs": listJobs,
		"AssociateTargetsWithJob": deviceapi.WithBody(addTargets), "DescribeJobExecution": describeExecution,
		"CancelJobExecution": deviceapi.WithBody(cancelExecution), "DeleteJobExecution": deleteExecution,
		"ListJobExecutionsForJob": withJob(listExecutionsOfJob), "ListJobExecutionsForThing": withThing(listExecutionsOfThing),

		"CreateProvisioningTemplate": deviceapi.WithBody(createTemplate), "DescribeProvisioningTemplate": withTemplate(describeTemplate),
		"UpdateProvisioningTemplate": deviceapi.WithBody(updateTemplate), "DeleteProvisioningTemplate": deleteTemplate,
		"ListProvisioningTemplates": listTemplates, "CreateProvisioningTemplateVersion": deviceapi.WithBody(createTemplateVersion),
		"DescribeProvisioningTemplateVersion": withTemplate(describeTemplateVersion), "DeleteProvisioningTemplateVersion": deleteTemplateVersion,
		"ListProvisioningTemplateVersions": withTemplate(listTemplateVersions), "RegisterThing": deviceapi.WithBody(registerThing),

		"ListTagsForResource": listTags, "TagResource": deviceapi.WithBody(changeTags), "UntagResource": deviceapi.WithBody(changeTags),
	}),
}

type operations = map[string]func(*call) (any, error)

// withRules adds the operations on rules, which have a table of their own because they need more rights.
func withRules(all operations) operations {
	maps.Copy(all, ruleOperations)
	return all
}

// operationList has all operations, so that those without a handler are refused by name.
//
//go:embed operations.txt
var operationList string

// operationsOf has a table of the operations' names for each API.
var operationsOf = sync.OnceValue(func() map[string]*pathmux.Mux[string] {
	names := map[string]map[string]string{controlAPI: {}, dataAPI: {}, jobsAPI: {}}
	for line := range strings.Lines(operationList) {
		if f := strings.Fields(line); f[0] != "#" {
			names[f[0]][f[2]+" "+f[3][1:]] = f[1]
		}
	}
	tables := make(map[string]*pathmux.Mux[string])
	for api := range names {
		tables[api] = pathmux.New("/", names[api])
	}
	return tables
})

// Routes returns the method and the path of each operation that is served.
func Routes() (all []string) {
	for line := range strings.Lines(operationList) {
		if f := strings.Fields(line); handlers[f[0]][f[1]] != nil {
			all = append(all, f[2]+" "+f[3])
		}
	}
	return all
}

// operationOf returns the operation of a request; an empty name for none. Two APIs have the paths of a thing's jobs, and only the
// signature's service tells them apart.
func operationOf(r *deviceapi.Request) (api, name string, args []string) {
	order := []string{jobsAPI, dataAPI, controlAPI}
	if r.Note == "iot" || r.Note == "execute-api" {
		slices.Reverse(order)
	}
	for _, api := range order {
		m := operationsOf()[api].Find(r.Method, pathmux.TrimSlash(r.Path))
		if m == nil || strings.HasSuffix(m.Pattern, "**") { // a topic may have empty levels, also at its end
			m = operationsOf()[api].Find(r.Method, r.Path)
		} else if slices.Contains(m.Args, "") {
			continue
		}
		if m != nil {
			return api, m.Route, m.Args
		}
	}
	return "", "", nil
}

// Prove implements deviceapi.Dialect. The ID of an access key is the name of a user, and the secret one of its shared access keys.
func (d *Dialect) Prove(r *deviceapi.Request) (endpoint.LogIn, error) {
	if !sigv4.IsSigned(r.Request) {
		return nil, nil
	}
	s, err := sigv4.Parse(r.Request, time.Now())
	if err != nil {
		return nil, auth.OpenRefusal("%v", err)
	}
	s.Cover(r.Request, r.Content)
	r.Note, r.From.User = s.Service, s.KeyID
	h := d.fleets.Hub()
	return func(ctx context.Context, c auth.Credentials) (*auth.Access, error) {
		c = auth.Credentials{User: s.KeyID, Peer: c.Peer, Relayed: c.Relayed, Listener: c.Listener, ClientID: c.ClientID, VirtualHost: d.settings.VirtualHost}
		return h.Authority().AuthenticateKey(ctx, c, func() (auth.Principal, error) { return h.SharedAccess().UserOf(s.KeyID, s.IsMadeWith) })
	}, nil
}

// A call is a request for an operation.
type call struct {
	*deviceapi.Request
	*Dialect
	ctx      context.Context
	args     []string // the variables of the path; an operation adds other names that the audit log should have
	query    url.Values
	registry *registry.Registry
}

// Serve implements deviceapi.Dialect.
func (d *Dialect) Serve(r *deviceapi.Request) (deviceapi.Response, error) {
	api, name, args := operationOf(r)
	handle := handlers[api][name]
	switch {
	case name == "":
		return deviceapi.Response{}, &exception{"UnknownOperationException", http.StatusNotFound, invalid("no operation of AWS IoT Core has this method and path")}
	case handle == nil:
		return deviceapi.Response{}, invalid("Turnstone does not support the operation %s", name)
	}
	changes := api == controlAPI && !slices.ContainsFunc([]string{"List", "Describe", "Get"}, func(verb string) bool { return strings.HasPrefix(name, verb) })
	if api == controlAPI {
		if err := cmp.Or(fleet.MayManage(r.Access, changes), maySeeRules(r.Access, name)); err != nil {
			return deviceapi.Response{}, err
		}
	}
	c := &call{r, d, r.Context(), args, r.URL.Query(), r.Fleet.Registry}
	out, err := handle(c)
	if err != nil {
		return deviceapi.Response{}, err
	}
	if changes {
		r.Actor.Change("fleet changed", "vhost", d.settings.VirtualHost, "operation", name, "names", strings.Join(c.args, " "))
	}
	response := deviceapi.Response{Header: http.Header{"X-Amzn-Requestid": {registry.NewUID()}}, Body: []byte("{}")}
	if text, isJSON := out.(jsondoc.Value); isJSON {
		response.Body = text
	} else if out != nil {
		response.Body = deviceapi.Marshal(out)
	}
	return response, nil
}

// Decode reads the body, which may be empty.
func (r *call) Decode(into any) error {
	if len(r.Content) == 0 {
		return nil
	}
	return r.Request.Decode(into)
}

// withStored returns an adapter for the operations on the object that the path names in a table.
func withStored[T any](table func(*call) *document.Table[T]) func(func(*call, *T) (any, error)) func(*call) (any, error) {
	return func(serve func(*call, *T) (any, error)) func(*call) (any, error) {
		return compat.With(func(r *call) (*T, error) { return table(r).Get(r.ctx, r.args[0]) }, serve)
	}
}

var (
	withThing    = withStored(func(r *call) *document.Table[registry.Device] { return &r.registry.Devices })
	withType     = withStored(func(r *call) *document.Table[registry.Type] { return &r.registry.Types })
	withGroup    = withStored(func(r *call) *document.Table[registry.Group] { return &r.registry.Groups })
	withPolicy   = withStored(func(r *call) *document.Table[registry.Policy] { return &r.registry.Policies })
	withTemplate = withStored(func(r *call) *document.Table[registry.Template] { return &r.registry.Templates })
	withJob      = withStored(func(r *call) *document.Table[job.Job] { return &r.Fleet.Jobs.Table })
)

func (r *call) flag(name string) bool { return strings.EqualFold(r.query.Get(name), "true") }

// optionalNumber returns nil for an empty text.
func optionalNumber(name, text string) (*uint64, error) {
	if text == "" {
		return nil, nil
	}
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return nil, invalid("%s must be a whole number that is not negative", name)
	}
	return &n, nil
}

// fields are the members of an object in a response. Those that are nil or an empty string are left out.
type fields map[string]any

// MarshalJSON implements json.Marshaler.
func (f fields) MarshalJSON() ([]byte, error) {
	present := maps.Clone(map[string]any(f))
	maps.DeleteFunc(present, func(_ string, v any) bool {
		pairs, isPairs := v.(map[string]string)
		return v == nil || isPairs && pairs == nil || v == ""
	})
	return deviceapi.Marshal(present), nil
}

func (f fields) encode() []byte { return deviceapi.Marshal(f) }

// date returns a time as the control API writes it; nil for the zero time.
func date(t time.Time) any { return only(!t.IsZero(), float64(t.UnixMilli())/1000) }

// An exception is an error whose name and status do not follow from its cause.
type exception struct {
	name   string
	status int
	error
}

func (e *exception) Unwrap() error { return e.error }

// A detailedError has further fields for its response.
type detailedError struct {
	error
	details fields
}

func (e *detailedError) Unwrap() error { return e.error }

// exceptions has the names and statuses of causes.
var exceptions = []exception{
	{"ResourceAlreadyExistsException", http.StatusConflict, document.ErrExists},
	{"VersionConflictException", http.StatusConflict, registry.ErrVersion},
	{"DeleteConflictException", http.StatusConflict, registry.ErrInUse},
	{"CertificateStateException", http.StatusNotAcceptable, registry.ErrState},
	{"InvalidStateTransitionException", http.StatusConflict, job.ErrTransition},
	{"InvalidStateTransitionException", http.StatusConflict, job.ErrEnded},
}

var exceptionOfStatus = map[int]string{
	http.StatusBadRequest: "InvalidRequestException", http.StatusForbidden: "ForbiddenException", http.StatusNotFound: "ResourceNotFoundException",
	http.StatusConflict: "ConflictException", http.StatusRequestEntityTooLarge: "RequestEntityTooLargeException",
	http.StatusTooManyRequests: "ThrottlingException", http.StatusServiceUnavailable: "ServiceUnavailableException",
}

func exceptionOf(err error) exception {
	if e, ok := errors.AsType[*exception](err); ok {
		return *e
	}
	if i := slices.IndexFunc(exceptions, func(e exception) bool { return errors.Is(err, e.error) }); i >= 0 {
		return exception{exceptions[i].name, exceptions[i].status, err}
	}
	status := deviceapi.StatusOf(err)
	if status == http.StatusBadRequest && errcode.CodeOf(err) == errcode.TooMany {
		return exception{"LimitExceededException", http.StatusGone, err}
	}
	return exception{cmp.Or(exceptionOfStatus[status], "InternalFailureException"), status, err}
}

// Refuse implements deviceapi.Dialect.
func (*Dialect) Refuse(err error) deviceapi.Response {
	e := exceptionOf(err)
	header := http.Header{"X-Amzn-Errortype": {e.name}, "X-Amzn-Requestid": {registry.NewUID()}}
	body := fields{"message": err.Error()}
	if d, ok := errors.AsType[*detailedError](err); ok {
		maps.Copy(body, d.details)
	}
	return deviceapi.Response{Status: e.status, Header: header, Body: body.encode()}
}
