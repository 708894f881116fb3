package httpapi

import (
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A route is a row of the API. It has all that the server and openapi.json need.
type route struct {
	method, path string
	need         need
	query        query // the server refuses other parameters
	operation
	doc string // in Markdown; its first sentence is the summary
}

const get, put, post, del = http.MethodGet, http.MethodPut, http.MethodPost, http.MethodDelete

// need is the tag that a user needs to call a route.
type need = management.Tag

const (
	nothing       need = "" // not even a name
	anyTag             = management.Management
	policymaker        = management.Policymaker
	monitoring         = management.Monitoring
	administrator      = management.Administrator
)

// An operation is a handler with the types of its bodies. Adapters such as call derive those types from the handler.
type operation struct {
	serve     serveFunc
	in, out   reflect.Type
	mediaType string // of the response; empty for JSON
	headers   query  // of the response
	takesForm bool   // the body may also be the field "file" of a form
	rights    string // a sentence on what the caller needs beside the route's tag
}

// A serveFunc responds to a request, or returns the error for the response.
type serveFunc func(http.ResponseWriter, *http.Request) error

// ndjson is the media type of a stream with one value of JSON in each line.
const ndjson = "application/x-ndjson"

type (
	none      struct{} // stands for no body, or for a body that is not JSON
	anyObject = map[string]any
)

// plain returns the operation of a handler that reads and writes its bodies itself.
func plain[In, Out any](serve serveFunc) operation {
	return operation{serve: serve, in: reflect.TypeFor[In](), out: reflect.TypeFor[Out]()}
}

// streams returns the operation of a handler whose response has another media type than JSON. Line is the type of its lines.
func streams[Line any](mediaType string, serve serveFunc) operation {
	o := plain[none, Line](serve)
	o.mediaType = mediaType
	return o
}

// takes returns an operation with the type of the body that its handler decodes.
func takes[In any](o operation) operation {
	o.in = reflect.TypeFor[In]()
	return o
}

// exposes returns the operation of a handler of metrics.
func exposes(h http.Handler) operation {
	return streams[none]("text/plain", func(w http.ResponseWriter, r *http.Request) error {
		h.ServeHTTP(w, r)
		return nil
	})
}

// A parameter describes a part of a query, or a header. The handler checks its value.
type parameter struct {
	name, doc  string
	typ        reflect.Type
	isRequired bool
}

func param[T any](name, doc string) parameter {
	return parameter{name, doc, reflect.TypeFor[T](), false}
}

func required[T any](name, doc string) parameter {
	return parameter{name, doc, reflect.TypeFor[T](), true}
}

// These parameters belong to routes of several tables.
var (
	inVirtualHost   = param[string]("vhost", "The virtual host; the default is /.")
	onlyVirtualHost = param[string]("vhost", "Only this virtual host.")
	onlyKind        = param[object.Kind]("kind", "Only the objects of this kind.")
)

// A query is the parameters of a route.
type query []parameter

func (q query) names() (names []string) {
	for _, p := range q {
		names = append(names, p.name)
	}
	return names
}

// Routes returns the method, the path and the parameters of each route outside of the adapters, as in "GET /v1/queue?vhost&name".
func (s *Server) Routes() (all []string) {
	for _, r := range s.table() {
		all = append(all, strings.TrimSuffix(r.method+" "+r.path+"?"+strings.Join(r.query.names(), "&"), "?"))
	}
	return all
}

func (s *Server) table() []route {
	return slices.Concat(s.brokerRoutes(), s.profileRoutes(), s.managementRoutes(), s.fleetRoutes())
}

// brokerRoutes are the routes of declared objects and of the broker as a whole.
func (s *Server) brokerRoutes() []route {
	var (
		dryRun    = param[bool]("dryRun", "Return the results without applying the changes.")
		owner     = param[string]("owner", "Only the objects of this owner.")
		buckets   = param[string]("buckets", "Only these buckets of the kind: numbers from 0 to 255, separated by commas.")
		bucketsOf = param[object.Kind]("kind", "Return the digests of the buckets of this kind instead.")
		revision  = param[uint64]("revision", "The response is at least this new. A member waits up to 3 seconds for it. 410 means that the broker's data was replaced.")
		since     = param[uint64]("since", "Start after this revision; the default is the current one. After a 410, list the objects and watch from their revision.")
		strict    = param[bool]("strict", "Respond with 422 if some items were not imported. The others are imported all the same.")
		discard   = param[bool]("discard", "Also change links and rules if that loses messages that wait for them.")
		keys      = param[bool]("keys", "Include the encryption keys and the generated certificates. The caller must encrypt such an archive.")
		stale     = param[bool]("stale", "Accept the data of a member that cannot catch up with its cluster.")
		families  = param[[]string]("family", "A family of metrics, such as queue_coarse_metrics; repeatable.")
		vhosts    = param[[]string]("vhost", "Only the queues of this virtual host; repeatable.")
	)
	export, imports := plain[none, anyObject](s.exportDefinitions), plain[anyObject, client.ImportReport](s.importDefinitions)
	imports.takesForm = true
	backup := streams[none]("application/zstd", s.backup)
	backup.headers = query{
		param[string](client.BackupBehind, "Why the archive may lack what other members of the cluster had confirmed; absent if it lacks nothing."),
		param[string](client.BackupIncarnation, "The incarnation of the broker's data."),
		param[int64](client.BackupBytes, "The size of all files in the archive, uncompressed."),
	}
	return []route{
		{get, "/healthz", nothing, nil, plain[none, client.Health](s.health), "Whether the process is alive. A 503 has the same body, and means that the process needs a restart. " +
			"While a node waits to be added to a cluster, `waiting` is true"},
		{get, "/readyz", nothing, nil, plain[none, client.Health](s.ready), "Whether the broker is ready. A 503 has the same body, with the problems"},
		{get, "/v1/openapi.json", nothing, nil, plain[none, anyObject](s.openAPI), "This document"},
		{post, "/v1/apply", policymaker, query{dryRun}, takes[client.ApplyRequest](call(s.apply)), "Create, update and delete objects so that they match the request. " +
			"A policymaker may apply only the policies, links and rules of its virtual hosts, with the owner `*` or without an owner. " +
			"Its links and rules must act as itself, and it cannot change or delete those that act as an administrator. " +
			"All other changes need the tag administrator"},
		{get, "/v1/objects", monitoring, query{owner, onlyKind, buckets, revision}, plain[none, client.ObjectList](s.objects), "List objects"},
		{get, "/v1/digest", monitoring, query{owner, bucketsOf, revision}, call(s.digest), "Digests of an owner's objects, for each kind or for each bucket of one kind. " +
			"An object's digest is the first 16 bytes of a SHA-256 over its kind, virtual host, name, `ref` and canonical spec, without passwords. " +
			"Each part is preceded by its length, as eight big-endian bytes. An object's bucket is the first byte of a SHA-256 over its kind, " +
			"virtual host and name, in the same form. The digest of several objects is the sum of their digests modulo 2^128, as 32 hexadecimal digits. " +
			"Digests detect changes, but do not protect against objects that were constructed to have a certain sum. " +
			"In Go, use `Object.Sum`, `Key.Bucket` and `Digest` of the package `broker/object`"},
		{get, "/v1/watch", monitoring, query{since}, streams[client.Event](ndjson, s.watch), "Stream the changes of the metadata. The first line has no object, and neither has the line after 10 seconds without a change"},
		{get, "/v1/queues", monitoring, query{onlyVirtualHost}, plain[none, []client.QueueState](s.queues), "Live queues"},
		{get, "/v1/connections", monitoring, nil, plain[none, []client.ConnectionState](s.connections), "Live connections"},
		{get, "/v1/definitions", administrator, query{onlyVirtualHost}, export, "Export RabbitMQ's definitions, password hashes and keys included"},
		{post, "/v1/definitions", administrator, query{onlyVirtualHost, dryRun, strict, discard}, imports, "Import RabbitMQ's definitions; other existing objects are kept"},
		{get, "/api/definitions", administrator, nil, export, "Export definitions at RabbitMQ's path"},
		{post, "/api/definitions", administrator, nil, imports, "Import definitions at RabbitMQ's path. 400 may mean that only some items were imported"},
		{get, definitionsOf + "{vhost}", administrator, nil, export, "Export the definitions of one virtual host at RabbitMQ's path"},
		{post, definitionsOf + "{vhost}", administrator, nil, imports, "Import the definitions of one virtual host at RabbitMQ's path"},
		{get, "/v1/backup", administrator, query{keys, stale}, backup, "Stream a backup (tar, zstd) of all that was confirmed before the request. An incomplete archive ends with a broken connection. " +
			"The request header Turnstone-Backup-Pause-Seconds (60 to 3600) is how long the client may read nothing. 409 means that another backup is under way"},
		{get, "/v1/overview", monitoring, nil, plain[none, client.Overview](s.overview), "Usage statistics of the broker"},
		{get, "/v1/fleets", monitoring, nil, call(s.fleets), "Count the devices of each fleet whose virtual host exists"},
		{get, "/v1/config", monitoring, nil, call(s.config), "The active configuration. " +
			"It names the keys that can change live and the keys that wait for a restart, and has the SHA-256 of the last file that is fully applied"},
		{put, "/v1/config", administrator, nil, withBody(configBody, byTag, s.takeConfig), "Apply the live keys of a configuration before its file is updated. 409 names keys that need a restart, and changes nothing. " +
			"`text` is the complete future file, in YAML or JSON, which the broker compares with the file that it read last. Flags take precedence over it. " +
			"An invalid text gets 400. The response's `content` is the SHA-256 of the text, unless keys of the file wait for a restart. " +
			"The broker never stores the text, so the next change of the file and the next start use the file again"},
		{get, "/v1/safe-to-stop", monitoring, nil, call(s.safeToStop), "Whether the broker can stop now without breaking a delivery guarantee"},
		{post, "/v1/authorize", monitoring, nil, withBody(ObjectBody, byTag, s.authorize), "Whether a user may do something, and by which rule; changes nothing. " +
			"It does not evaluate rates or size limits. For the actions `configure`, `write` and `read`, the `target` is an exchange or a queue. " +
			"For `publish` and `subscribe` it is an MQTT topic or filter, or with `exchange` an AMQP routing or binding key. " +
			"`receive`, with a topic, and `unsubscribe`, with a filter, ask only whether a role denies them. " +
			"An empty `user` is an anonymous client on another machine. In the response, `topic` is the name after any rewrite by a topic policy, " +
			"and `why` is the text that a refused client would get. For a user of a login source, an administrator adds its `password` or token, and " +
			"optionally a `listener`. `login` then names the source and the roles, and `notes` tells what the sources have seen. " +
			"If a source gives no answer, the status is 503"},
		{del, "/v1/login-cache", administrator, nil, plain[none, done](s.dropLoginCache), "Drop the cached answers and keys of the login sources on all nodes"},
		{post, "/v1/drain", administrator, nil, withBody(orderBody, byTag, s.startDrain), "Refuse new clients and ask connected ones to disconnect. " +
			"Send the body `{}`. MQTT 5 clients get a DISCONNECT with the reason Server shutting down, and AMQP clients get CONNECTION_FORCED. " +
			"A member of a cluster also hands over its leaderships. `/readyz` returns 503, but the admin API keeps working. " +
			"`safe` is true once no client is connected, here and in `GET /v1/safe-to-stop`. `DELETE /v1/drain` or a restart ends the drain"},
		{del, "/v1/drain", administrator, nil, call(s.endDrain), "Accept clients again"},
		{get, "/v1/goroutines", monitoring, nil, streams[none]("text/plain", s.goroutines), "Goroutines of the process, by function and line"},
		{get, "/metrics", monitoring, nil, exposes(s.Metrics), "Metrics in Prometheus format"},
		{get, "/metrics/queues", monitoring, nil, exposes(s.QueueMetrics), "Per-queue metrics"},
		{get, "/metrics/per-object", monitoring, nil, exposes(s.ObjectMetrics), "Metrics of every object, under RabbitMQ's names"},
		{get, "/metrics/detailed", monitoring, query{families, vhosts}, exposes(s.DetailedMetrics), "Chosen families of metrics, under RabbitMQ's names"},
	}
}
