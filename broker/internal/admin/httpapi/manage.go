package httpapi

import (
	"context"
	"math"
	"net/http"
	"net/url"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// managementRoutes are the routes of package management, which decides what a caller with any tag may see and do. Names
// are parameters or fields, never segments of a path: proxies and browsers rewrite paths.
func (s *Server) managementRoutes() []route {
	const get, put, post, del = http.MethodGet, http.MethodPut, http.MethodPost, http.MethodDelete
	m, h := s.Management, managed{s.Management}
	named, session, group := []string{"vhost", "name"}, []string{"vhost", "clientID"}, []string{"vhost", "name", "group"}
	return []route{
		{post, loginPath, nothing, nil, s.login},
		{get, loginPath, anyTag, nil, s.identity},
		{del, loginPath, nothing, nil, s.logout},
		{get, providerPath, nothing, nil, s.loginProvider},
		{post, providerPath, nothing, nil, s.beginProviderLogin},
		{post, codePath, nothing, nil, s.loginByCode},
		{get, "/v1/login-sources", monitoring, nil, call(s.loginSources)},
		{get, "/v1/status", anyTag, nil, call(h.status)},
		{get, "/v1/history", anyTag, []string{"seconds"}, call(h.history)},
		{get, membersPath, monitoring, nil, call(h.members)},
		{put, membersPath, administrator, nil, withBody(orderBody, byTag, withCaller(m.Cluster.SetMembers))},
		{post, membersPath + "/force", administrator, nil, withBody(orderBody, byTag, withCaller(m.Cluster.ForceNewCluster))},

		listRoute("vhosts", m.VirtualHosts, "history"),
		listRoute("queues", m.Queues, "sessions", "history"),
		listRoute("exchanges", m.Exchanges),
		listRoute("bindings", m.Bindings, "source", "queue", "exchange", "sessions"),
		listRoute("connections", m.Connections, "user"),
		listRoute("channels", m.Channels, "user", "connection"),
		listRoute("consumers", m.Consumers, "queue", "connection", "sessions"),
		listRoute("sessions", m.Sessions, "user"),
		listRoute("retained", m.Retained, "filter", "truncate"),
		listRoute("links", m.Links),
		listRoute("rules", m.Rules),
		listRoute("objects", h.listObjects, "kind"),

		{get, "/v1/queue", anyTag, named, call(withName("name", m.Queue))},
		{put, "/v1/queue", anyTag, named, withBody(ObjectBody, auth.ActionConfigure, h.declareQueue)},
		{del, "/v1/queue", anyTag, []string{"vhost", "name", "ifEmpty", "ifUnused"}, call(h.deleteQueue)},
		{del, "/v1/queue/messages", anyTag, named, call(withName("name", m.Purge))},
		{post, "/v1/queue/get", anyTag, nil, withBody(orderBody, auth.ActionRead, h.get)},
		{post, "/v1/queue/move", anyTag, nil, withBody(orderBody, auth.ActionRead, withCaller(m.Move))},
		{post, "/v1/queue/return", anyTag, nil, withBody(orderBody, auth.ActionRead, withCaller(m.Return))},
		{get, "/v1/queue/messages", anyTag, []string{"vhost", "name", "from", "count", "state", "group", "encoding", "truncate"}, call(h.peek)},
		{post, "/v1/queue/cancel", anyTag, nil, withBody(orderBody, auth.ActionRead, withoutContext(m.Cancel))},
		{post, "/v1/queue/deferred", anyTag, nil, withBody(orderBody, auth.ActionRead, withoutContext(m.TakeDeferred))},
		{post, renewPath, anyTag, nil, withBody(orderBody, auth.ActionRead, withoutContext(m.Renew))},
		{post, "/v1/queue/settle", anyTag, nil, withBody(orderBody, auth.ActionRead, withoutContext(m.Settle))},
		{get, "/v1/queue/groups", anyTag, []string{"vhost", "name", "skip", "count"}, call(h.groups)},
		{get, groupStatePath, anyTag, group, call(h.groupState)},
		{put, groupStatePath, anyTag, group, withBody(ObjectBody, auth.ActionRead, h.setGroupState)},
		{del, groupStatePath, anyTag, group, call(h.removeGroupState)},
		{get, "/v1/exchange", anyTag, named, call(withName("name", m.Exchange))},
		{put, "/v1/exchange", anyTag, named, withBody(ObjectBody, auth.ActionConfigure, h.declareExchange)},
		{del, "/v1/exchange", anyTag, []string{"vhost", "name", "ifUnused"}, call(h.deleteExchange)},
		{post, "/v1/bind", anyTag, []string{"vhost"}, withBody(ObjectBody, auth.ActionWrite, h.bind)},
		{post, "/v1/unbind", anyTag, []string{"vhost"}, withBody(ObjectBody, auth.ActionWrite, h.unbind)},
		{post, "/v1/route", anyTag, nil, withBody(ObjectBody, byTag, h.route)},
		{post, "/v1/publish", anyTag, nil, withBody(MessageBody, auth.ActionWrite, withCaller(m.Publish))},
		{post, "/v1/policy/preview", policymaker, nil, withBody(ObjectBody, byTag, withCaller(m.PreviewPolicy))},
		{post, "/v1/rule/test", anyTag, nil, withBody(ObjectBody, byTag, withCaller(m.TestRule))},
		{get, "/v1/trace", administrator, []string{"vhost", "name", "after"}, call(h.trace)},
		{get, "/v1/connection", anyTag, []string{"id"}, call(h.connection)},
		{del, "/v1/connection", administrator, []string{"id", "reason"}, call(h.closeConnection)},
		{del, "/v1/connections", administrator, []string{"id", "vhost", "user", "name", "all", "reason"}, call(h.closeConnections)},
		{get, "/v1/session", anyTag, session, call(withName("clientID", m.Session))},
		{del, "/v1/session", anyTag, session, call(h.endSession)},
		{del, "/v1/retained", anyTag, []string{"vhost", "filter"}, call(h.deleteRetained)},
		{get, "/v1/subscribe", anyTag, []string{"vhost", "filter", "truncate"}, s.subscribe},
	}
}

// A request is an admitted request with its parameters. It has only the parameters of its route: dispatch refuses others.
type request struct {
	client.Query
	parameters url.Values
	http       *http.Request
	caller     *management.Caller

	id          uint64
	seconds     int
	conditions  client.Conditions
	all, dryRun bool
}

// requestOf reads the parameters of a request. Its Query is the reverse of client.Query.Values.
func requestOf(r *http.Request) (*request, error) {
	p := parameters{Values: r.URL.Query()}
	q := client.Query{
		VirtualHost: p.Get("vhost"), Name: p.Get("name"), Regex: p.flag("regex"), Sort: p.Get("sort"), Reverse: p.flag("reverse"),
		Page: p.number("page"), PageSize: p.number("pageSize"), User: p.Get("user"), Connection: p.upTo("connection", math.MaxUint64),
		Queue: p.Get("queue"), Source: p.Get("source"), Exchange: p.Get("exchange"), Sessions: p.flag("sessions"), History: p.flag("history"),
		Kind: object.Kind(p.Get("kind")), Filter: p.Get("filter"), Truncate: p.number("truncate"),
	}
	out := &request{
		Query: q, parameters: p.Values, http: r, caller: callerOf(r), id: p.upTo("id", math.MaxUint64), seconds: p.number("seconds"),
		conditions: client.Conditions{IfEmpty: p.flag("ifEmpty"), IfUnused: p.flag("ifUnused")}, all: p.flag("all"), dryRun: p.flag("dryRun"),
	}
	return out, p.err
}

func (r *request) context() context.Context { return r.http.Context() }

// byTag stands for the right that a route needs if its tag is enough.
const byTag auth.Action = ""

// done is the answer of an action that has nothing to report.
type done struct{}

// call returns a handler that answers with the result of a function.
func call[T any](fn func(*request) (T, error)) serveFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		http.NewResponseController(w).SetWriteDeadline(time.Time{}) //nolint:errcheck // a move takes as long as it needs; answer sets the deadline again
		in, err := requestOf(r)
		if err != nil {
			return err
		}
		out, err := fn(in)
		if err != nil {
			return err
		}
		return answer(w, http.StatusOK, out)
	}
}

// withBody adapts a function that also takes the decoded body. The body stays unread if the caller has the right for no name at
// all; the service checks the names.
func withBody[In, Out any](limit BodyLimit, right auth.Action, fn func(*request, In) (Out, error)) serveFunc {
	return call(func(r *request) (out Out, err error) {
		if right != byTag {
			if err := r.caller.MayAnything(right); err != nil {
				return out, err
			}
		}
		var in In
		if err := limit.decode(r.http, &in); err != nil {
			return out, err
		}
		return fn(r, in)
	})
}

// withCaller adapts a method of the service whose only argument is the body.
func withCaller[In, Out any](fn func(context.Context, *management.Caller, In) (Out, error)) func(*request, In) (Out, error) {
	return func(r *request, in In) (Out, error) { return fn(r.context(), r.caller, in) }
}

const membersPath = "/v1/members"

// withName adapts a method of the service whose arguments are the virtual host and another parameter.
func withName[Out any](parameter string, fn func(c *management.Caller, vhost, name string) (Out, error)) func(*request) (Out, error) {
	return func(r *request) (Out, error) { return fn(r.caller, r.VirtualHost, r.parameters.Get(parameter)) }
}

// managed has the handlers that only translate a request into a call of the service.
type managed struct{ service *management.Service }

func (h managed) status(r *request) (client.Status, error) { return h.service.Status(r.caller) }

func (h managed) members(r *request) (client.Members, error) {
	return h.service.Cluster.Members(r.caller)
}

func (h managed) history(r *request) (client.History, error) {
	return h.service.History(r.caller, time.Duration(r.seconds)*time.Second)
}

func (h managed) declareQueue(r *request, spec object.QueueSpec) (client.Declared, error) {
	return h.service.DeclareQueue(r.context(), r.caller, r.VirtualHost, r.Name, spec)
}

func (h managed) deleteQueue(r *request) (client.Removed, error) {
	return h.service.DeleteQueue(r.context(), r.caller, r.VirtualHost, r.Name, r.conditions)
}

func (h managed) get(r *request, in client.GetRequest) (client.Messages, error) {
	messages, err := h.service.Get(r.context(), r.caller, in)
	return client.Messages{Messages: messages}, err
}

func (h managed) declareExchange(r *request, spec object.ExchangeSpec) (client.Declared, error) {
	return h.service.DeclareExchange(r.context(), r.caller, r.VirtualHost, r.Name, spec)
}

func (h managed) deleteExchange(r *request) (done, error) {
	return done{}, h.service.DeleteExchange(r.context(), r.caller, r.VirtualHost, r.Name, r.conditions.IfUnused)
}

func (h managed) bind(r *request, spec object.BindingSpec) (client.Declared, error) {
	return h.service.Bind(r.context(), r.caller, r.VirtualHost, spec)
}

func (h managed) unbind(r *request, spec object.BindingSpec) (done, error) {
	return done{}, h.service.Unbind(r.context(), r.caller, r.VirtualHost, spec)
}

func (h managed) route(r *request, m client.RouteRequest) (client.Route, error) {
	return h.service.Route(r.caller, m)
}

func (h managed) connection(r *request) (client.Connection, error) {
	return h.service.Connection(r.caller, r.id)
}

func (h managed) closeConnection(r *request) (done, error) {
	return done{}, h.service.CloseConnection(r.context(), r.caller, r.id, r.parameters.Get("reason"))
}

func (h managed) closeConnections(r *request) (client.Closed, error) {
	which := client.ConnectionSelector{ID: r.id, VirtualHost: r.VirtualHost, User: r.User, Name: r.Name, All: r.all}
	return h.service.CloseConnections(r.context(), r.caller, which, r.parameters.Get("reason"))
}

func (h managed) endSession(r *request) (done, error) {
	return done{}, h.service.EndSession(r.context(), r.caller, r.VirtualHost, r.parameters.Get("clientID"))
}

func (h managed) deleteRetained(r *request) (client.Removed, error) {
	return h.service.DeleteRetained(r.context(), r.caller, r.VirtualHost, r.Filter)
}

// listObjects is Service.Objects without the hashes of passwords, which /v1 returns only in definitions.
func (h managed) listObjects(c *management.Caller, q management.Query) (management.List[object.Object], error) {
	l, err := h.service.Objects(c, q)
	l.Items = management.Map(l.Items, management.WithoutPasswords)
	return l, err
}

func (h managed) trace(r *request) (client.TracePage, error) {
	return h.service.Trace(r.context(), r.caller, r.VirtualHost, r.Name, r.parameters.Get("after"))
}
