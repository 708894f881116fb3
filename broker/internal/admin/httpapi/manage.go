package httpapi

import (
	"context"
	"net/http"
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
	named, session := []string{"vhost", "name"}, []string{"vhost", "clientID"}
	return []route{
		{post, loginPath, nothing, nil, s.login},
		{get, loginPath, anyTag, nil, s.identity},
		{del, loginPath, nothing, nil, s.logout},
		{get, "/v1/status", anyTag, nil, call(h.status)},
		{get, "/v1/history", anyTag, []string{"seconds"}, call(h.history)},
		{get, membersPath, monitoring, nil, call(h.members)},
		{put, membersPath, administrator, nil, call(withBody(orderBody, byTag, m.Cluster.SetMembers))},
		{post, membersPath + "/force", administrator, nil, call(withBody(orderBody, byTag, m.Cluster.ForceNewCluster))},

		listRoute("vhosts", m.VirtualHosts, "history"),
		listRoute("queues", m.Queues, "sessions", "history"),
		listRoute("exchanges", m.Exchanges),
		listRoute("bindings", m.Bindings, "source", "queue", "exchange", "sessions"),
		listRoute("connections", m.Connections, "user"),
		listRoute("channels", m.Channels, "user", "connection"),
		listRoute("consumers", m.Consumers, "queue", "connection", "sessions"),
		listRoute("sessions", m.Sessions, "user"),
		listRoute("retained", m.Retained, "filter", "truncate"),
		listRoute("objects", h.listObjects, "kind"),

		{get, "/v1/queue", anyTag, named, call(h.queue)},
		{put, "/v1/queue", anyTag, named, call(h.declareQueue)},
		{del, "/v1/queue", anyTag, []string{"vhost", "name", "ifEmpty", "ifUnused"}, call(h.deleteQueue)},
		{del, "/v1/queue/messages", anyTag, named, call(h.purge)},
		{post, "/v1/queue/get", anyTag, nil, call(withBody(orderBody, auth.ActionRead, h.get))},
		{post, "/v1/queue/move", anyTag, nil, call(withBody(orderBody, auth.ActionRead, m.Move))},
		{get, "/v1/exchange", anyTag, named, call(h.exchange)},
		{put, "/v1/exchange", anyTag, named, call(h.declareExchange)},
		{del, "/v1/exchange", anyTag, []string{"vhost", "name", "ifUnused"}, call(h.deleteExchange)},
		{post, "/v1/bind", anyTag, []string{"vhost"}, call(h.bind)},
		{post, "/v1/unbind", anyTag, []string{"vhost"}, call(h.unbind)},
		{post, "/v1/route", anyTag, nil, call(withBody(ObjectBody, byTag, h.route))},
		{post, "/v1/publish", anyTag, nil, call(withBody(MessageBody, auth.ActionWrite, m.Publish))},
		{post, "/v1/policy/preview", policymaker, nil, call(withBody(ObjectBody, byTag, m.PreviewPolicy))},
		{get, "/v1/connection", anyTag, []string{"id"}, call(h.connection)},
		{del, "/v1/connection", administrator, []string{"id", "reason"}, call(h.closeConnection)},
		{del, "/v1/connections", administrator, []string{"id", "vhost", "user", "name", "all", "reason"}, call(h.closeConnections)},
		{get, "/v1/session", anyTag, session, call(h.session)},
		{del, "/v1/session", anyTag, session, call(h.endSession)},
		{del, "/v1/retained", anyTag, []string{"vhost", "filter"}, call(h.deleteRetained)},
		{get, "/v1/subscribe", anyTag, []string{"vhost", "filter", "truncate"}, s.subscribe},
	}
}

// A request is an admitted request with its parameters.
type request struct {
	*parameters
	http   *http.Request
	caller *management.Caller
}

func (r *request) context() context.Context { return r.http.Context() }
func (r *request) vhost() string            { return r.Get("vhost") }
func (r *request) name() string             { return r.Get("name") }

// byTag stands for the right that a route needs if its tag is enough.
const byTag auth.Action = ""

// read decodes the body, unless the caller has a right for no name at all. The service checks the names.
func (r *request) read(limit BodyLimit, right auth.Action, body any) error {
	if right != byTag {
		if err := r.caller.MayAnything(right); err != nil {
			return err
		}
	}
	return limit.decode(r.http, body)
}

// done is the answer of an action that has nothing to report.
type done struct{}

// call returns a handler that answers with the result of a function.
func call[T any](fn func(*request) (T, error)) func(http.ResponseWriter, *http.Request) error {
	return func(w http.ResponseWriter, r *http.Request) error {
		http.NewResponseController(w).SetWriteDeadline(time.Time{}) //nolint:errcheck // a move takes as long as it needs; answer sets the deadline again
		out, err := fn(&request{parametersOf(r), r, callerOf(r)})
		if err != nil {
			return err
		}
		return answer(w, http.StatusOK, out)
	}
}

// withBody adapts a method of the service whose argument is the body.
func withBody[In, Out any](limit BodyLimit, right auth.Action, fn func(context.Context, *management.Caller, In) (Out, error)) func(*request) (Out, error) {
	return func(r *request) (out Out, err error) {
		var in In
		if err := r.read(limit, right, &in); err != nil {
			return out, err
		}
		return fn(r.context(), r.caller, in)
	}
}

// managed has the handlers that only translate a request into a call of the service.
type managed struct{ service *management.Service }

func (h managed) status(r *request) (client.Status, error) { return h.service.Status(r.caller) }

const membersPath = "/v1/members"

func (h managed) members(r *request) (client.Members, error) {
	return h.service.Cluster.Members(r.caller)
}

func (h managed) history(r *request) (client.History, error) {
	period := time.Duration(r.number("seconds")) * time.Second
	if r.err != nil {
		return client.History{}, r.err
	}
	return h.service.History(r.caller, period)
}

func (h managed) queue(r *request) (client.QueueDetails, error) {
	return h.service.Queue(r.caller, r.vhost(), r.name())
}

func (h managed) declareQueue(r *request) (client.Declared, error) {
	var spec object.QueueSpec
	if err := r.read(ObjectBody, auth.ActionConfigure, &spec); err != nil {
		return client.Declared{}, err
	}
	return h.service.DeclareQueue(r.context(), r.caller, r.vhost(), r.name(), spec)
}

func (h managed) deleteQueue(r *request) (client.Removed, error) {
	on := client.Conditions{IfEmpty: r.flag("ifEmpty"), IfUnused: r.flag("ifUnused")}
	if r.err != nil {
		return client.Removed{}, r.err
	}
	return h.service.DeleteQueue(r.context(), r.caller, r.vhost(), r.name(), on)
}

func (h managed) purge(r *request) (client.Removed, error) {
	return h.service.Purge(r.caller, r.vhost(), r.name())
}

func (h managed) get(ctx context.Context, c *management.Caller, r client.GetRequest) (client.Messages, error) {
	messages, err := h.service.Get(ctx, c, r)
	return client.Messages{Messages: messages}, err
}

func (h managed) exchange(r *request) (client.Exchange, error) {
	return h.service.Exchange(r.caller, r.vhost(), r.name())
}

func (h managed) declareExchange(r *request) (client.Declared, error) {
	var spec object.ExchangeSpec
	if err := r.read(ObjectBody, auth.ActionConfigure, &spec); err != nil {
		return client.Declared{}, err
	}
	return h.service.DeclareExchange(r.context(), r.caller, r.vhost(), r.name(), spec)
}

func (h managed) deleteExchange(r *request) (done, error) {
	ifUnused := r.flag("ifUnused")
	if r.err != nil {
		return done{}, r.err
	}
	return done{}, h.service.DeleteExchange(r.context(), r.caller, r.vhost(), r.name(), ifUnused)
}

func (h managed) bind(r *request) (client.Declared, error) {
	var spec object.BindingSpec
	if err := r.read(ObjectBody, auth.ActionWrite, &spec); err != nil {
		return client.Declared{}, err
	}
	return h.service.Bind(r.context(), r.caller, r.vhost(), spec)
}

func (h managed) unbind(r *request) (done, error) {
	var spec object.BindingSpec
	if err := r.read(ObjectBody, auth.ActionWrite, &spec); err != nil {
		return done{}, err
	}
	return done{}, h.service.Unbind(r.context(), r.caller, r.vhost(), spec)
}

func (h managed) route(_ context.Context, c *management.Caller, r client.RouteRequest) (client.Route, error) {
	return h.service.Route(c, r)
}

func (h managed) connection(r *request) (client.Connection, error) {
	id := r.id("id")
	if r.err != nil {
		return client.Connection{}, r.err
	}
	return h.service.Connection(r.caller, id)
}

func (h managed) closeConnection(r *request) (done, error) {
	id := r.id("id")
	if r.err != nil {
		return done{}, r.err
	}
	return done{}, h.service.CloseConnection(r.context(), r.caller, id, r.Get("reason"))
}

func (h managed) closeConnections(r *request) (client.Closed, error) {
	which := client.ConnectionSelector{ID: r.id("id"), VirtualHost: r.Get("vhost"), User: r.Get("user"), Name: r.Get("name"), All: r.flag("all")}
	if r.err != nil {
		return client.Closed{}, r.err
	}
	return h.service.CloseConnections(r.context(), r.caller, which, r.Get("reason"))
}

func (h managed) session(r *request) (client.Session, error) {
	return h.service.Session(r.caller, r.vhost(), r.Get("clientID"))
}

func (h managed) endSession(r *request) (done, error) {
	return done{}, h.service.EndSession(r.context(), r.caller, r.vhost(), r.Get("clientID"))
}

func (h managed) deleteRetained(r *request) (client.Removed, error) {
	return h.service.DeleteRetained(r.context(), r.caller, r.vhost(), r.Get("filter"))
}

// listObjects is Service.Objects without the hashes of passwords, which /v1 returns only in definitions.
func (h managed) listObjects(c *management.Caller, q management.Query) (management.List[object.Object], error) {
	l, err := h.service.Objects(c, q)
	items := l.Items
	l.Items = func(yield func(object.Object) bool) {
		items(func(o object.Object) bool { return yield(management.WithoutPasswords(o)) })
	}
	return l, err
}
