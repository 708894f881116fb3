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
	m, h := s.Management, managed{s.Management}
	var (
		vhost        = inVirtualHost
		queue        = required[string]("name", "The name of the queue.")
		newQueue     = param[string]("name", "The name of the queue; without one the broker makes one up.")
		exchange     = param[string]("name", "The name of the exchange; empty or amq.default is the default exchange.")
		group        = required[string]("group", "The name of the group, which may be empty.")
		connection   = required[uint64]("id", "The ID of the connection.")
		clientID     = required[string]("clientID", "The client ID.")
		filter       = required[string]("filter", "An MQTT topic, or a filter, which needs the permission to subscribe.")
		reason       = param[string]("reason", "For the client; cut to 200 bytes.")
		truncate     = param[int]("truncate", "Bytes of each payload; the default is all.")
		count        = param[int]("count", "The default is 100, the maximum 1,000.")
		skip         = param[int]("skip", "How many groups to leave out.")
		period       = param[int]("seconds", "Only the samples of this last period.")
		ifEmpty      = param[bool]("ifEmpty", "Only without ready messages.")
		ifUnused     = param[bool]("ifUnused", "Only a queue without consumers, or an exchange without bindings from it.")
		history      = param[bool]("history", "Add the samples of the last two minutes.")
		sessions     = param[bool]("sessions", "Include the items of MQTT sessions.")
		ofUser       = param[string]("user", "Only the items of this user.")
		ofQueue      = param[string]("queue", "Only the items of this queue.")
		ofConnection = param[uint64]("connection", "Only the items of this connection.")
		ofSource     = param[string]("source", "Only bindings from this exchange; amq.default is the default exchange.")
		toExchange   = param[string]("exchange", "Only bindings to this exchange.")
		ofFilter     = param[string]("filter", "An MQTT topic filter; the default is #.")
	)
	peek := query{
		vhost, queue, param[uint64]("from", "The lowest sequence number."), count,
		param[string]("state", "Some of ready, delivered, retrying, deferred, scheduled and pending, separated by commas; the default is all."),
		param[string]("group", "Only the messages of this exclusive group."),
		param[client.Encoding]("encoding", "Base64 also encodes payloads that are UTF-8."), truncate,
	}
	selector := query{
		param[uint64]("id", "The ID of a connection."), onlyVirtualHost, ofUser,
		param[string]("name", "An MQTT client id, a connection_name or a container-id."), param[bool]("all", "Needed without id, user and name."), reason,
	}
	trace := query{vhost, required[string]("name", "The name of the trace."), param[string]("after", "The field next of the previous page.")}
	return []route{
		{post, loginPath, nothing, nil, plain[client.Credentials, client.Identity](s.login), "Log in, and get a cookie. " +
			"The cookie is for `/v1`, also behind a path prefix, and works only on the listeners that admit its user. A user can have 32 logins at a time. " +
			"A login ends after an hour without a request, after 12 hours in total, and when the broker restarts. It also ends when its user is deleted, " +
			"loses its tags or gets another password, and when the token that was its password expires. " +
			"Wrong passwords are delayed according to `limits.authFailuresPerMinute`"},
		{get, loginPath, anyTag, nil, plain[none, client.Identity](s.identity), "The user of the request"},
		{del, loginPath, nothing, nil, plain[none, done](s.logout), "End the login of the cookie"},
		{get, providerPath, nothing, nil, plain[none, client.LoginProvider](s.loginProvider), "The identity provider of the web page"},
		{post, providerPath, nothing, nil, plain[client.LoginStart, client.LoginRedirect](s.beginProviderLogin), "Begin a login at the identity provider. " +
			"The response has the provider's URL, a state and a verifier. `POST /v1/login-code` completes the login"},
		{post, codePath, nothing, nil, plain[client.LoginCode, client.Identity](s.loginByCode), "Log in with an authorisation code, and get a cookie"},
		{get, "/v1/login-sources", monitoring, nil, call(s.loginSources), "The login sources in their order"},
		{get, "/v1/status", anyTag, nil, call(h.status), "Totals, rates, alarms and resources. " +
			"They are this node's. Only the tag monitoring shows counters, resident memory without mapped files, disk, files and listeners"},
		{get, "/v1/history", anyTag, query{period}, call(h.history), "Samples of the totals and rates, for up to an hour. " +
			"Without the tag monitoring, they cover two minutes of the user's queues"},
		{get, membersPath, monitoring, nil, call(h.members), "The members of the cluster and the progress of a change, as this node sees them. It needs no quorum. 409 means that the node has no peer listener, and 410 that it was removed"},
		{put, membersPath, administrator, nil, withBody(orderBody, byTag, withCaller(m.Cluster.SetMembers)), "Set which nodes should be the members: 1, 3 or 5. " +
			"Any member takes the request, and responds when the cluster has stored the list. 400 means another number of members, or a repeated or " +
			"invalid name or address. 409 means that the list keeps no current member, that most of its nodes do not respond, or that the node has no " +
			"peer listener. 410 means that this node was removed. After a 503 the change may still take effect"},
		{post, membersPath + "/force", administrator, nil, withBody(orderBody, byTag, withCaller(m.Cluster.ForceNewCluster)), "Start a member without a quorum again as the only one of a new cluster. The response has the former members. " +
			"The request gets 400 without `acceptDataLoss`, and 409 while a majority of the voters responds. " +
			"A node that is only cut off cannot tell that from the loss of the other members, so check those members first"},

		listRoute("vhosts", m.VirtualHosts, "Virtual hosts", "the name", history),
		listRoute("queues", m.Queues, "Queues", "the name", sessions, history),
		listRoute("exchanges", m.Exchanges, "Exchanges, transient and built-in ones included", "the name"),
		listRoute("bindings", m.Bindings, "Bindings, also transient and implicit ones", "the source, the destination or the key", ofSource, ofQueue, toExchange, sessions),
		listRoute("connections", m.Connections, "Connections of all protocols", "the name, the user or the peer", ofUser),
		listRoute("channels", m.Channels, "Channels of AMQP 0-9-1 and sessions of AMQP 1.0", "the user or the peer", ofUser, ofConnection),
		listRoute("consumers", m.Consumers, "Consumers", "the queue or the tag", ofQueue, ofConnection, sessions),
		listRoute("sessions", m.Sessions, "MQTT sessions with their subscriptions", "the client ID", ofUser),
		listRoute("retained", m.Retained, "Retained messages of one virtual host, never in reverse; needs the permission to subscribe to the filter", "the topic", ofFilter, truncate),
		listRoute("links", m.Links, "Links with their status; they need the tag monitoring, or policymaker in their virtual host", "the name"),
		listRoute("rules", m.Rules, "Rules with their status; they need the tag monitoring, or policymaker in their virtual host", "the name"),
		listRoute("objects", h.listObjects, "Objects of the catalogue that the user may see, without passwords", "the name", onlyKind),

		{get, "/v1/queue", anyTag, query{vhost, queue}, call(withName("name", m.Queue)), "A queue with its history, consumers and bindings. " +
			"`bytes` counts the bodies of its ready and unacknowledged messages, and `unackedBytes` is the unacknowledged part, which a node that does not " +
			"lead the queue estimates. The counts `scheduled`, `deferred`, `retrying` and `subQueueMessages` are not part of `messages`. " +
			"`subQueue` names its sub-queue, whose `parent` names the queue"},
		{put, "/v1/queue", anyTag, query{vhost, newQueue}, withBody(ObjectBody, auth.ActionConfigure, h.declareQueue), "Declare a queue as an AMQP client does; needs the permission to configure it"},
		{del, "/v1/queue", anyTag, query{vhost, queue, ifEmpty, ifUnused}, call(h.deleteQueue), "Delete a queue as an AMQP client does; needs the permission to configure it"},
		{del, "/v1/queue/messages", anyTag, query{vhost, queue}, call(withName("name", m.Purge)), "Purge a queue; needs the permission to read it"},
		{post, "/v1/queue/get", anyTag, nil, withBody(orderBody, auth.ActionRead, h.get), "Take messages from a queue; needs the permission to read it. " +
			"It returns up to 10,000 messages or 16 MiB, and fewer while memory is short. By default the messages return to the queue, flagged as redelivered"},
		{post, "/v1/queue/move", anyTag, nil, withBody(orderBody, auth.ActionRead, withCaller(m.Move)), "Move messages; needs the permissions to read the source and to write to amq.default. " +
			"It takes at most the messages that are ready when it starts. Each keeps its properties, and leaves the source only when the target has " +
			"confirmed it, so a crash can leave up to 512 messages in both queues. A dead letter gets its first exchange and key back. " +
			"If the target is full, refuses a message or has a last value with its key, the move stops and reports a `problem`. " +
			"With `overflow`, a full target with `drop-head` drops its oldest messages instead, and last values are replaced. " +
			"The source can be a sub-queue, whose messages then lose their expiry, but the target cannot. " +
			"If the target has a duplicate window, each message with an ID gets a new `_AMQ_DUPL_ID`"},
		{post, "/v1/queue/return", anyTag, nil, withBody(orderBody, auth.ActionRead, withCaller(m.Return)), "Return the messages that a queue has set aside, or discard them; needs the permissions to read the queue and its sub-queue, and to return them also to write to amq.default"},
		{get, "/v1/queue/messages", anyTag, peek, call(h.peek), "List messages without consuming them; needs the permission to read the queue"},
		{post, "/v1/queue/cancel", anyTag, nil, withBody(orderBody, auth.ActionRead, withoutContext(m.Cancel)), "Cancel scheduled messages; needs the permission to read the queue"},
		{post, "/v1/queue/deferred", anyTag, nil, withBody(orderBody, auth.ActionRead, withoutContext(m.TakeDeferred)), "Lock and return deferred messages, all or none; needs the permission to read the queue. " +
			"404 means that one of them is missing"},
		{post, renewPath, anyTag, nil, withBody(orderBody, auth.ActionRead, withoutContext(m.Renew)), "Renew locks; needs the permission to read the queue"},
		{post, "/v1/queue/settle", anyTag, nil, withBody(orderBody, auth.ActionRead, withoutContext(m.Settle)), "Settle locked messages; needs the permission to read the queue. " +
			"A lost lock is no error: the response lists its token in `lost`. After a change of the queue's leader, that can happen although the settlement " +
			"has taken effect. The outcome `dead-letter` drops the message if the queue has no dead-letter exchange and no sub-queue"},
		{get, "/v1/queue/groups", anyTag, query{vhost, queue, skip, count}, call(h.groups), "List exclusive groups; needs the permission to read the queue"},
		{get, groupStatePath, anyTag, query{vhost, queue, group}, call(h.groupState), "Read the state of a group; needs the permission to read the queue. " +
			"404 means that the group has no state"},
		{put, groupStatePath, anyTag, query{vhost, queue, group}, withBody(ObjectBody, auth.ActionRead, h.setGroupState), "Store the state of a group; needs the permission to read the queue. " +
			"This also works while a consumer has the group"},
		{del, groupStatePath, anyTag, query{vhost, queue, group}, call(h.removeGroupState), "Remove the state of a group; needs the permission to read the queue"},
		{get, "/v1/exchange", anyTag, query{vhost, exchange}, call(withName("name", m.Exchange)), "An exchange"},
		{put, "/v1/exchange", anyTag, query{vhost, exchange}, withBody(ObjectBody, auth.ActionConfigure, h.declareExchange), "Declare an exchange as an AMQP client does; needs the permission to configure it"},
		{del, "/v1/exchange", anyTag, query{vhost, exchange, ifUnused}, call(h.deleteExchange), "Delete an exchange as an AMQP client does; needs the permission to configure it"},
		{post, "/v1/bind", anyTag, query{vhost}, withBody(ObjectBody, auth.ActionWrite, h.bind), "Create a binding as an AMQP client does; needs the permissions to read the source and to write to the destination"},
		{post, "/v1/unbind", anyTag, query{vhost}, withBody(ObjectBody, auth.ActionWrite, h.unbind), "Delete a binding as an AMQP client does; needs the permissions to read the source and to write to the destination"},
		{post, "/v1/route", anyTag, nil, withBody(ObjectBody, byTag, withoutContext(m.Route)), "The queues that a message would reach, and by which bindings; changes nothing"},
		{post, "/v1/publish", anyTag, nil, withBody(MessageBody, auth.ActionWrite, withCaller(m.Publish)), "Publish a message, and wait for its confirmation. " +
			"It is an MQTT message if the body has `topic`, and otherwise an AMQP message. The user needs the permission to write, and topic rules apply. " +
			"During an alarm the status is 503"},
		{post, "/v1/policy/preview", policymaker, nil, withBody(ObjectBody, byTag, withCaller(m.PreviewPolicy)), "The queues and exchanges to which a policy would apply; changes nothing"},
		{post, "/v1/rule/test", anyTag, nil, withBody(ObjectBody, byTag, withCaller(m.TestRule)), "What a rule would do with a sample; stores and sends nothing; needs the tag policymaker or monitoring"},
		{get, "/v1/trace", administrator, trace, call(h.trace), "The records of a trace from all nodes"},
		{get, "/v1/connection", anyTag, query{connection}, call(h.connection), "A connection"},
		{del, "/v1/connection", administrator, query{connection, reason}, call(h.closeConnection), "Close a connection. " +
			"Its client gets 320 CONNECTION_FORCED, `amqp:connection:forced` or MQTT's 0x98. It may be on any node; 503 means that a member does not respond"},
		{del, "/v1/connections", administrator, selector, call(h.closeConnections), "Close the connections that match all given parameters, on all nodes. " +
			"503 means that a member does not respond"},
		{get, "/v1/session", anyTag, query{vhost, clientID}, call(withName("clientID", m.Session)), "An MQTT session"},
		{del, "/v1/session", anyTag, query{vhost, clientID}, call(h.endSession), "End an MQTT session; another user's session needs the tag administrator"},
		{del, "/v1/retained", anyTag, query{vhost, filter}, call(h.deleteRetained), "Delete retained messages; needs the permission to publish to their topics. " +
			"It publishes an empty retained message to each topic"},
		{get, "/v1/subscribe", anyTag, query{vhost, filter, truncate}, streams[client.LiveEvent](ndjson, s.subscribe), "A live view of a topic filter: lines of JSON, or with an upgrade the messages of a WebSocket. " +
			"It acts as a QoS 0 subscriber that gets no retained messages, and its messages count as routed. The first event means that the subscription " +
			"is in force, and an event without a message follows every 10 silent seconds. A reader that falls more than 64 MiB behind, with 256 bytes added " +
			"for each message, loses messages, and `dropped` is their total. The stream ends with `error` when the user loses the permission, and when its " +
			"node returns after being cut off. In a cluster, a view gets the messages of all nodes and needs a quorum to begin. A node serves 64 views"},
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

// call returns an operation that answers with the result of a function.
func call[T any](fn func(*request) (T, error)) operation {
	return plain[none, T](func(w http.ResponseWriter, r *http.Request) error {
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
	})
}

// withBody adapts a function that also takes the decoded body. The body stays unread if the caller has the right for no name at
// all; the service checks the names.
func withBody[In, Out any](limit BodyLimit, right auth.Action, fn func(*request, In) (Out, error)) operation {
	return takes[In](call(func(r *request) (out Out, err error) {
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
	}))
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
