package rabbitapi

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/pathmux"
	"github.com/turnstone-mq/turnstone/broker/object"
)

type handler func(*request) error

// with returns a handler that fetches what a request is about, and passes that to a function.
func with[T any](fetch func(*request) (T, error), serve func(*request, T) error) handler {
	return func(r *request) error {
		fetched, err := fetch(r)
		if err != nil {
			return err
		}
		return serve(r, fetched)
	}
}

// A route is a path below /api with a handler for each of its methods.
type route struct {
	path                   string // {name} matches a segment, which becomes a value of request.path
	get, put, post, delete handler
}

// table returns the routes. A fixed segment wins over a name.
func (a *API) table() []route {
	c, n := a.catalogue, &nodes{&a.options, a.service}
	operatorPolicies := policies{objects[object.PolicySpec]{c, object.KindOperatorPolicy, "name", policyOf}}
	userPolicies := policies{objects[object.PolicySpec]{c, object.KindPolicy, "name", policyOf}}
	users := objects[object.UserSpec]{c, object.KindUser, "user", userOf}
	globals := objects[object.GlobalParameterSpec]{c, object.KindGlobalParameter, "name", globalParameterOf}
	shovels, upstreams := linkParameters{c, definitions.Shovel}, linkParameters{c, definitions.Upstream}
	bindings, queues := pagedList(a.bindings, bindingOf, bindingSorts), pagedList(a.queues, a.queueOf, queueSorts)
	exchanges := pagedList(a.service.Exchanges, exchangeOf, exchangeSorts)
	return []route{
		{path: "overview", get: a.overview},
		{path: "cluster-name", get: a.clusterName, put: c.setClusterName},
		{path: "nodes", get: listOf(n.all, unchanged)},
		{path: "nodes/{node}", get: itemOf(n.named, unchanged)},
		{path: "nodes/{node}/memory", get: n.memory},
		{path: "whoami", get: whoami},
		{path: "auth", get: authSettings},
		{path: "extensions", get: a.emptyList},
		{path: "feature-flags", get: listFeatureFlags},
		{path: "feature-flags/{name}/enable", put: enableFeatureFlag},
		{path: "deprecated-features", get: a.emptyList},
		{path: "deprecated-features/used", get: a.emptyList},
		{path: "rebalance/queues", post: rebalance},

		{path: "aliveness-test/{vhost}", get: n.check(n.checkAliveness)},
		{path: "healthchecks/node", get: n.check(n.checkNode)},
		{path: "healthchecks/node/{node}", get: n.check(n.checkNode)},
		{path: "health/checks/alarms", get: n.check(n.checkClusterAlarms)},
		{path: "health/checks/local-alarms", get: n.check(checkAlarms)},
		{path: "health/checks/certificate-expiration/{within}/{unit}", get: n.check(n.checkCertificates)},
		{path: "health/checks/port-listener/{port}", get: n.check(checkPort)},
		{path: "health/checks/protocol-listener/{protocols}", get: n.check(checkProtocols)},
		{path: "health/checks/is-in-service", get: n.check(n.checkInService)},
		{path: "health/checks/below-node-connection-limit", get: n.check(checkConnectionLimit)},
		{path: "health/checks/ready-to-serve-clients", get: n.check(n.checkReady)},
		{path: "health/checks/virtual-hosts", get: n.check(checkRunning)},
		{path: "health/checks/metadata-store/initialized", get: n.check(checkRunning)},
		{path: "health/checks/node-is-quorum-critical", get: n.check(n.checkQuorumCritical)},
		{path: "health/checks/node-is-mirror-sync-critical", get: n.check(checkRunning)},

		{path: "vhosts", get: a.listHosts},
		{path: "vhosts/{vhost}", get: a.getHost, put: c.putHost, delete: c.deleteHost},
		{path: "vhosts/{vhost}/deletion/protection", post: c.protectHost, delete: c.protectHost},
		{path: "vhosts/{vhost}/permissions", get: listOf(c.permissions, permissionOf)},
		{path: "vhosts/{vhost}/topic-permissions", get: listOf(c.topicPermissions, unchanged)},
		{path: "vhosts/{vhost}/connections", get: a.listConnections},
		{path: "vhosts/{vhost}/channels", get: a.listChannels},
		{path: "vhost-limits", get: listOf(c.limitedHosts, hostLimitsOf)},
		{path: "vhost-limits/{vhost}", get: listOf(c.limitedHosts, hostLimitsOf)},
		{path: "vhost-limits/{vhost}/{name}", put: with(limitValue, c.setHostLimit), delete: with(limitValue, c.setHostLimit)},

		{path: "connections", get: a.listConnections},
		{path: "connections/username/{user}", get: a.listConnections, delete: a.closeConnectionsOfUser},
		{path: "connections/{connection}", get: itemOf(a.findConnection, a.connectionOf), delete: with(a.findConnection, a.closeConnection)},
		{path: "connections/{connection}/channels", get: a.listChannels},
		{path: "channels", get: a.listChannels},
		{path: "channels/{name}", get: a.getChannel},
		{path: "consumers", get: a.listConsumers},
		{path: "consumers/{vhost}", get: a.listConsumers},

		{path: "exchanges", get: exchanges},
		{path: "exchanges/{vhost}", get: exchanges},
		{path: "exchanges/{vhost}/{exchange}", get: a.getExchange, put: a.putExchange, delete: a.deleteExchange},
		{path: "exchanges/{vhost}/{exchange}/publish", post: a.publish},
		{path: "exchanges/{vhost}/{source}/bindings/source", get: bindings},
		{path: "exchanges/{vhost}/{exchange}/bindings/destination", get: bindings},

		{path: "queues", get: queues},
		{path: "queues/detailed", get: queues},
		{path: "queues/{vhost}", get: queues},
		{path: "queues/{vhost}/{queue}", get: a.getQueue, put: a.putQueue, delete: a.deleteQueue},
		{path: "queues/{vhost}/{queue}/bindings", get: bindings},
		{path: "queues/{vhost}/{queue}/contents", delete: a.purgeQueue},
		{path: "queues/{vhost}/{queue}/get", post: a.getMessages},
		{path: "queues/{vhost}/{queue}/actions", post: unsupported("queues have no mirrors to synchronise")},

		{path: "bindings", get: bindings},
		{path: "bindings/{vhost}", get: bindings},
		{path: "bindings/{vhost}/e/{source}/q/{queue}", get: bindings, post: a.bind},
		{path: "bindings/{vhost}/e/{source}/e/{exchange}", get: bindings, post: a.bind},
		{path: "bindings/{vhost}/e/{source}/q/{queue}/{key}", get: itemOf(a.findBinding, bindingOf), delete: with(a.findBinding, a.unbind)},
		{path: "bindings/{vhost}/e/{source}/e/{exchange}/{key}", get: itemOf(a.findBinding, bindingOf), delete: with(a.findBinding, a.unbind)},

		{path: "users", get: users.list},
		{path: "users/without-permissions", get: listOf(c.usersWithoutPermissions, userOf)},
		{path: "users/bulk-delete", post: c.deleteUsers},
		{path: "users/{user}", get: users.get, put: c.putUser, delete: users.delete},
		{path: "users/{user}/permissions", get: listOf(c.permissions, permissionOf)},
		{path: "users/{user}/topic-permissions", get: listOf(c.topicPermissions, unchanged)},
		{path: "user-limits", get: listOf(c.userLimits, unchanged)},
		{path: "user-limits/{user}", get: listOf(c.userLimits, unchanged)},
		{path: "user-limits/{user}/{name}", put: with(limitValue, c.setUserLimit), delete: with(limitValue, c.setUserLimit)},
		{path: "permissions", get: listOf(c.permissions, permissionOf)},
		{path: "permissions/{vhost}/{user}", get: c.getPermission, put: c.putPermission, delete: c.deletePermission},
		{path: "topic-permissions", get: listOf(c.topicPermissions, unchanged)},
		{path: "topic-permissions/{vhost}/{user}", get: c.getTopicPermissions, put: c.putTopicPermission, delete: c.deleteTopicPermissions},
		{path: "topic-permissions/{vhost}/{user}/{exchange}", get: c.getTopicPermissions, delete: c.deleteTopicPermissions},

		{path: "policies", get: userPolicies.list},
		{path: "policies/{vhost}", get: userPolicies.list},
		{path: "policies/{vhost}/{name}", get: userPolicies.get, put: userPolicies.put, delete: userPolicies.delete},
		{path: "operator-policies", get: operatorPolicies.list},
		{path: "operator-policies/{vhost}", get: operatorPolicies.list},
		{path: "operator-policies/{vhost}/{name}", get: operatorPolicies.get, put: operatorPolicies.put, delete: operatorPolicies.delete},

		{path: "parameters", get: listOf(c.parameters, unchanged)},
		{path: "parameters/{component}", get: listOf(c.parameters, unchanged)},
		{path: "parameters/{component}/{vhost}", get: listOf(c.parameters, unchanged)},
		{path: "parameters/vhost-limits/{vhost}/limits", get: c.getParameter, put: with(c.limitedHosts, c.setParameter), delete: with(c.limitedHosts, c.setParameter)},
		{path: "parameters/shovel/{vhost}/{name}", get: with(shovels.find, replyWithLink), put: with(c.linkValue, shovels.put), delete: shovels.delete},
		{path: "parameters/federation-upstream/{vhost}/{name}", get: with(upstreams.find, replyWithLink), put: with(c.linkValue, upstreams.put), delete: upstreams.delete},
		{path: "parameters/federation-upstream-set/{vhost}/{name}", get: itemOf(c.findUpstreamSet, unchanged), put: with(c.linkValue, c.putUpstreamSet), delete: c.deleteUpstreamSet},
		{path: "parameters/{component}/{vhost}/{name}", get: notFound, put: refuseParameter, delete: notFound},
		{path: "global-parameters", get: globals.list},
		{path: "global-parameters/{name}", get: globals.get, put: c.putGlobalParameter, delete: globals.delete},

		{path: "shovels", get: listOf(a.shovels, a.shovelOf)},
		{path: "shovels/{vhost}", get: listOf(a.shovels, a.shovelOf)},
		{path: "shovels/vhost/{vhost}/{name}", get: with(a.shovels, a.getShovel), delete: shovels.deleteShovel},
		{path: "shovels/vhost/{vhost}/{name}/restart", delete: shovels.restartShovel},
		{path: "federation-links", get: listOf(a.federationLinks, unchanged)},
		{path: "federation-links/{vhost}", get: listOf(a.federationLinks, unchanged)},

		{path: "stream/connections", get: a.emptyList},
		{path: "stream/connections/{vhost}", get: a.emptyList},
		{path: "stream/publishers", get: a.emptyList},
		{path: "stream/publishers/{vhost}", get: a.emptyList},
		{path: "stream/publishers/{vhost}/{queue}", get: a.emptyList},
		{path: "stream/consumers", get: a.emptyList},
		{path: "stream/consumers/{vhost}", get: a.emptyList},
	}
}

// newMux returns the handlers of some routes by method and path.
func newMux(routes []route) *pathmux.Mux[handler] {
	handlers := make(map[string]handler)
	for _, rt := range routes {
		for method, h := range map[string]handler{http.MethodGet: rt.get, http.MethodPut: rt.put, http.MethodPost: rt.post, http.MethodDelete: rt.delete} {
			if h != nil {
				handlers[method+" "+rt.path] = h
			}
		}
	}
	return pathmux.New("/api/", handlers)
}

// Routes returns the method and the path of each route, as in "GET /api/vhosts/{vhost}". It leaves out HEAD, which is GET.
func (a *API) Routes() []string { return a.routes.List() }

var methods = []string{http.MethodDelete, http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut}

func (a *API) dispatch(r *request) error {
	var serve handler
	switch serve, r.path = a.find(r.Method, r.URL); {
	case serve == nil:
	case r.Method == http.MethodPut || r.Method == http.MethodPost:
		return a.explainMissing(r, serve(r), "")
	default:
		return serve(r)
	}
	var allowed []string
	for _, method := range methods {
		if other, _ := a.find(method, r.URL); other != nil {
			allowed = append(allowed, method)
		}
	}
	if allowed == nil {
		return errNotFound
	}
	r.w.Header().Set("Allow", strings.Join(allowed, ", "))
	return &failure{code: http.StatusMethodNotAllowed, reason: "the path takes " + strings.Join(allowed, ", ")}
}

// find returns the handler of a request, which may be nil, and the values of its route's names. Only the name of an exchange may be
// empty; its value is then client.DefaultExchange, so a value is never empty.
func (a *API) find(method string, u *url.URL) (handler, map[string]string) {
	if method == http.MethodHead {
		method = http.MethodGet
	}
	path := pathmux.Segments(u)
	for path[len(path)-1] == "" && len(path) > 1 {
		path = pathmux.TrimSlash(path)
	}
	m := a.routes.Find(method, path)
	if m == nil {
		return nil, nil
	}
	values := make(map[string]string)
	for i, name := range m.Names {
		if m.Args[i] == "" && name != "exchange" && name != "source" {
			return nil, nil
		}
		values[name] = cmp.Or(m.Args[i], client.DefaultExchange)
	}
	return m.Route, values
}
