package management

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	rabbithole "github.com/michaelklishin/rabbit-hole/v3"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// rabbit-hole is the library of the Terraform provider and of the Messaging Topology Operator.

func (b broker) client() *rabbithole.Client {
	return process.Must(rabbithole.NewClient(b.url(), "admin", password))
}

// status returns a function that checks the result of a change.
func (b broker) status(want int) func(*http.Response, error) {
	return func(r *http.Response, err error) {
		b.Helper()
		got := 0
		if refusal, ok := errors.AsType[rabbithole.ErrorResponse](err); ok {
			got = refusal.StatusCode
		} else if err == nil {
			got = r.StatusCode
			r.Body.Close()
		}
		if got != want {
			b.Errorf("got status %d (%v), want %d", got, err, want)
		}
	}
}

// count returns the length of a list.
func count[T any](list []T, err error) int { return len(process.Must(list, err)) }

func hashOfPassword() string { return rabbithole.Base64EncodedSaltedPasswordHashSHA256(password) }

func TestRabbitHoleTopology(t *testing.T) {
	t.Parallel()
	b := start(t)
	c := b.client()
	for _, want := range []int{201, 204} {
		b.status(want)(c.DeclareExchange("/", "x", rabbithole.ExchangeSettings{Type: "topic", Durable: true}))
		b.status(want)(c.DeclareQueue("/", "q", rabbithole.QueueSettings{Type: "quorum", Durable: true, Arguments: map[string]any{"x-max-length": 5}}))
	}
	equal(t, "type", process.Must(c.GetExchange("/", "x")).Type, "topic")
	equal(t, "exchanges", count(c.ListExchanges()), count(c.ListExchangesIn("/")))

	withArguments := rabbithole.BindingInfo{Source: "x", Destination: "q", DestinationType: "queue", RoutingKey: "a.#", Arguments: map[string]any{"n": 1}}
	location := process.Must(c.DeclareBinding("/", withArguments)).Header.Get("Location")
	withArguments.PropertiesKey = process.Must(url.PathUnescape(location[strings.LastIndex(location, "/")+1:])) // as Terraform does
	equal(t, "key", process.Must(c.ListQueueBindingsBetween("/", "x", "q"))[0].PropertiesKey, withArguments.PropertiesKey)
	plain := rabbithole.BindingInfo{Source: "x", Destination: "q", DestinationType: "queue", RoutingKey: "a.#", PropertiesKey: "a.#"} // as the operator does
	toExchange := rabbithole.BindingInfo{Source: "amq.fanout", Destination: "x", DestinationType: "exchange", PropertiesKey: "~"}
	b.status(201)(c.DeclareBinding("/", plain))
	b.status(201)(c.DeclareBinding("/", toExchange))
	equal(t, "bindings", [...]int{
		count(c.ListBindings()), count(c.ListBindingsIn("/")), count(c.ListQueueBindings("/", "q")), count(c.ListExchangeBindingsWithSource("/", "x")),
		count(c.ListExchangeBindingsWithDestination("/", "x")), count(c.ListExchangeBindingsBetween("/", "amq.fanout", "x")),
	}, [...]int{4, 4, 3, 2, 1, 1})

	equal(t, "routed", process.Must(c.PublishToExchange("/", "x", rabbithole.PublishOptions{RoutingKey: "a.b", Payload: "m", PayloadEncoding: "string"})).Routed, true)
	// A shard confirms a message first, and updates the queue's figures at the end of that round.
	poll.Within(time.Minute).Until(t, "the queue has one message", func() bool { return process.Must(c.GetQueue("/", "q")).Messages == 1 })
	samples := url.Values{"lengths_age": {"60"}, "lengths_incr": {"5"}}
	equal(t, "argument", process.Must(c.GetQueueWithParameters("/", "q", samples)).Arguments["x-max-length"], any(5.0))
	equal(t, "queues", [...]int{
		count(c.ListQueues()), count(c.ListQueuesIn("/")), count(c.ListQueuesWithParameters(samples)), count(c.ListQueuesWithParametersIn("/", samples)),
		process.Must(c.PagedListQueuesWithParameters(url.Values{"page": {"1"}})).ItemCount,
		process.Must(c.PagedListQueuesWithParametersIn("/", url.Values{"page": {"1"}})).TotalCount,
	}, [...]int{1, 1, 1, 1, 1, 1})

	all, one := process.Must(c.ListDefinitions()), process.Must(c.ListVhostDefinitions("/"))
	equal(t, "exported queues", len(*all.Queues)+len(*one.Queues), 2)
	b.status(200)(c.UploadDefinitions(&rabbithole.ExportedDefinitions{Queues: all.Queues}))
	b.status(200)(c.UploadVhostDefinitions(&rabbithole.ExportedDefinitions{Queues: one.Queues}, "/"))

	for _, binding := range []rabbithole.BindingInfo{plain, withArguments, toExchange} {
		b.status(204)(c.DeleteBinding("/", binding))
		b.status(404)(c.DeleteBinding("/", binding))
	}
	b.status(400)(c.DeleteQueue("/", "q", rabbithole.QueueDeleteOptions{IfEmpty: true}))
	b.status(204)(c.PurgeQueue("/", "q"))
	b.status(204)(c.DeleteQueue("/", "q", rabbithole.QueueDeleteOptions{IfEmpty: true, IfUnused: true}))
	b.status(204)(c.DeleteExchange("/", "x"))
	_, err := c.GetQueue("/", "q")
	equal(t, "error", err, error(rabbithole.ErrorResponse{StatusCode: 404, Message: "Object Not Found", Reason: "Not Found"}))
}

func TestRabbitHoleUsers(t *testing.T) {
	t.Parallel()
	b := start(t)
	c := b.client()
	settings := rabbithole.UserSettings{PasswordHash: hashOfPassword(), HashingAlgorithm: rabbithole.HashingAlgorithmSHA256, Tags: rabbithole.UserTags{"management", "monitoring"}}
	b.status(201)(c.PutUser("app", settings))
	b.status(201)(c.PutUserWithoutPassword("device", rabbithole.UserSettings{}))
	equal(t, "hash", *process.Must(c.GetUser("app")).PasswordHash, settings.PasswordHash) //nolint:staticcheck // RabbitMQ 4.2 has the hash
	equal(t, "login with the hash", b.call("app", "GET", "whoami", "").status, 200)
	self := process.Must(c.GetUser("admin"))
	b.status(201)(c.PutUser("copy", rabbithole.UserSettings{PasswordHash: *self.PasswordHash, HashingAlgorithm: self.HashingAlgorithm, Tags: self.Tags})) //nolint:staticcheck // RabbitMQ 4.2 has the hash
	equal(t, "login with a copied hash", b.call("copy", "GET", "whoami", "").status, 200)
	equal(t, "whoami", process.Must(c.Whoami()).Name, "admin")

	b.status(201)(c.UpdatePermissionsIn("/", "app", rabbithole.Permissions{Configure: "c", Write: "w", Read: "r"}))
	equal(t, "permission", process.Must(c.GetPermissionsIn("/", "app")), rabbithole.PermissionInfo{User: "app", Vhost: "/", Configure: "c", Write: "w", Read: "r"})
	b.status(201)(c.UpdateTopicPermissionsIn("/", "app", rabbithole.TopicPermissions{Exchange: "amq.topic", Write: "w", Read: "r"}))
	b.status(204)(c.UpdateTopicPermissionsIn("/", "app", rabbithole.TopicPermissions{Exchange: "x", Write: "w", Read: "r"}))
	b.status(204)(c.DeleteTopicPermissionsIn("/", "app", "x"))
	b.status(204)(c.PutUserLimits("app", rabbithole.UserLimitsValues{"max-connections": 3}))
	b.status(204)(c.PutUser("app", settings))
	equal(t, "limit", process.Must(c.GetUserLimits("app"))[0].Value["max-connections"], 3)
	equal(t, "lists", [...]int{
		count(c.ListUsers()), count(c.ListUsersWithoutPermissions()), count(c.ListPermissions()), count(c.ListPermissionsOf("app")),
		count(c.ListTopicPermissions()), count(c.ListTopicPermissionsOf("app")), count(c.GetAllUserLimits()),
	}, [...]int{4, 2, 2, 1, 1, 1, 1})

	b.status(204)(c.DeleteUserLimits("app", rabbithole.UserLimits{"max-connections", "max-channels"}))
	b.status(204)(c.ClearTopicPermissionsIn("/", "app"))
	b.status(204)(c.ClearPermissionsIn("/", "app"))
	b.status(204)(c.DeleteUser("app"))
	b.status(404)(c.DeleteUser("app"))
	b.status(204)(c.BulkDeleteUsers([]string{"device", "copy", "none"}))
	equal(t, "users", count(c.ListUsers()), 1)
}

func TestRabbitHoleHostsAndPolicies(t *testing.T) {
	t.Parallel()
	b := start(t)
	c := b.client()
	b.status(201)(c.PutVhost("v", rabbithole.VhostSettings{Description: "first"}))
	b.status(204)(c.PutVhostLimits("v", rabbithole.VhostLimitsValues{"max-connections": 2, "max-queues": 0}))
	b.status(204)(c.PutVhost("v", rabbithole.VhostSettings{Description: "second"}))
	equal(t, "description", process.Must(c.GetVhost("v")).Description, "second")
	equal(t, "limits", fmt.Sprint(process.Must(c.GetVhostLimits("v"))[0].Value), "map[max-connections:2 max-queues:0]")
	b.status(400)(c.DeclareQueue("v", "q", rabbithole.QueueSettings{Durable: true}))
	b.status(204)(c.DeleteVhostLimits("v", rabbithole.VhostLimits{"max-queues"}))
	b.status(201)(c.DeclareQueue("v", "q", rabbithole.QueueSettings{Durable: true}))
	b.status(204)(c.PutRuntimeParameter("vhost-limits", "v", "limits", map[string]int{"max-queues": 5}))
	equal(t, "parameter", fmt.Sprint(process.Must(c.GetRuntimeParameter("vhost-limits", "v", "limits")).Value), "map[max-queues:5]")

	definition := rabbithole.PolicyDefinition{"max-length": 3}
	for _, want := range []int{201, 204} {
		b.status(want)(c.PutPolicy("v", "p", rabbithole.Policy{Pattern: "^q", ApplyTo: "queues", Priority: 2, Definition: definition}))
		b.status(want)(c.PutOperatorPolicy("v", "o", rabbithole.OperatorPolicy{Pattern: "^q", ApplyTo: "queues", Definition: definition}))
	}
	equal(t, "priority", process.Must(c.GetPolicy("v", "p")).Priority, 2)
	equal(t, "pattern", process.Must(c.GetOperatorPolicy("v", "o")).Pattern, "^q")
	equal(t, "policy of the queue", process.Must(c.GetQueue("v", "q")).Policy, "p")
	equal(t, "lists", [...]int{
		count(c.ListVhosts()), count(c.GetAllVhostLimits()), count(c.ListRuntimeParameters()), count(c.ListRuntimeParametersFor("vhost-limits")),
		count(c.ListRuntimeParametersIn("vhost-limits", "v")), count(c.ListPolicies()), count(c.ListPoliciesIn("v")), count(c.ListOperatorPolicies()),
		count(c.ListOperatorPoliciesIn("v")), count(c.ListMatchingPolicies("v", "q", rabbithole.PolicyTargetQueues)),
	}, [...]int{2, 1, 1, 1, 1, 1, 1, 1, 1, 1})

	b.status(204)(c.DeletePolicy("v", "p"))
	b.status(204)(c.DeleteOperatorPolicy("v", "o"))
	process.Check(t, c.DeleteAllRuntimeParameters())
	equal(t, "limits left", count(c.GetAllVhostLimits()), 0)
	b.status(204)(c.EnableVhostDeletionProtection("v"))
	b.status(412)(c.DeleteVhost("v"))
	b.status(204)(c.DisableVhostDeletionProtection("v"))
	b.status(204)(c.DeleteVhost("v"))
}

func TestRabbitHoleConnections(t *testing.T) {
	t.Parallel()
	b := start(t)
	c, conn := b.client(), b.consume("q")
	name := nameOf(conn)
	equal(t, "user", process.Must(c.GetConnection(name)).User, "admin")
	equal(t, "prefetch", process.Must(c.GetChannel(name+" (1)")).PrefetchCount, 7)
	equal(t, "consumer", (*process.Must(c.GetQueue("/", "q")).ConsumerDetails)[0].ChannelDetails.ConnectionName, name)
	equal(t, "lists", [...]int{
		count(c.ListConnections()), count(c.ListConnectionsOfUser("admin")), count(c.ListVhostConnections("/")), count(c.ListChannels()), count(c.ListVhostChannels("/")),
		count(c.ListConsumers()), count(c.ListConsumersIn("/")), process.Must(c.PagedListConnectionsWithParameters(url.Values{"page": {"1"}})).ItemCount,
	}, [...]int{1, 1, 1, 1, 1, 1, 1, 1})

	closed := conn.NotifyClose(make(chan *amqp.Error, 1))
	b.status(204)(c.CloseConnection(name))
	equal(t, "code", process.Receive(t, "the close", closed).Code, amqp.ConnectionForced)
	closed = b.consume("q").NotifyClose(make(chan *amqp.Error, 1))
	b.status(204)(c.CloseAllConnectionsOfUser("admin"))
	equal(t, "code", process.Receive(t, "the close", closed).Code, amqp.ConnectionForced)
}

func TestRabbitHoleNode(t *testing.T) {
	t.Parallel()
	b := start(t)
	c := b.client()
	name := process.Must(c.Overview()).Node
	equal(t, "cluster", process.Must(c.GetClusterName()).Name, name)
	equal(t, "running", process.Must(c.GetNode(name)).IsRunning, true)
	equal(t, "nodes and protocols", [...]int{count(c.ListNodes()), count(c.EnabledProtocols())}, [...]int{1, 2})
	port := uint(process.Must(c.ProtocolPorts())["amqp"])
	for i, got := range []string{
		process.Must(c.HealthCheckAlarms()).Status, process.Must(c.HealthCheckLocalAlarms()).Status, process.Must(c.HealthCheckVirtualHosts()).Status,
		process.Must(c.HealthCheckCertificateExpiration(1, rabbithole.MONTHS)).Status, process.Must(c.HealthCheckPortListener(port)).Status,
		process.Must(c.HealthCheckProtocolListener(rabbithole.AMQP091)).Status, process.Must(c.HealthCheckNodeIsQuorumCritical()).Status,
		process.Must(c.HealthCheckNodeIsMirrorSyncCritical()).Status,
	} {
		equal(t, fmt.Sprint("health check ", i), got, "ok")
	}
	equal(t, "missing protocol", process.Must(c.HealthCheckProtocolListener(rabbithole.STOMP)).Missing, "stomp")
	b.status(204)(c.EnableFeatureFlag(process.Must(c.ListFeatureFlags())[0].Name))
	b.status(204)(c.RebalanceQueues())
}

func TestRabbitHoleEmptyLists(t *testing.T) {
	t.Parallel()
	b := start(t)
	c := b.client()
	equal(t, "items", count(c.ListShovels())+count(c.ListShovelsIn("/"))+count(c.ListShovelStatus("/"))+
		count(c.ListFederationUpstreams())+count(c.ListFederationUpstreamsIn("/"))+len(process.Must(c.ListFederationLinks()))+len(process.Must(c.ListFederationLinksIn("/")))+
		count(c.ListStreamConnections())+count(c.ListStreamConnectionsIn("/"))+count(c.ListStreamPublishers())+count(c.ListStreamPublishersIn("/"))+
		count(c.ListStreamPublishersToStream("/", "s"))+count(c.ListStreamConsumers())+count(c.ListStreamConsumersIn("/"))+
		count(c.ListGlobalParameters())+count(c.ListDeprecatedFeatures())+count(c.ListDeprecatedFeaturesUsed()), 0)
}

func TestRabbitHoleLinks(t *testing.T) {
	t.Parallel()
	b := start(t)
	c := b.client()
	b.status(400)(c.DeclareShovel("/", "s", rabbithole.ShovelDefinition{}))
	b.status(400)(c.PutFederationUpstream("/", "u", rabbithole.FederationDefinition{}))
	shovel := rabbithole.ShovelDefinition{
		SourceProtocol: "amqp091", SourceURI: rabbithole.URISet{"amqp://"}, SourceQueue: "a", SourcePrefetchCount: 10, AckMode: "on-confirm", ReconnectDelay: 1,
		DestinationProtocol: "amqp091", DestinationURI: rabbithole.URISet{"amqp://"}, DestinationQueue: "b",
	}
	b.status(201)(c.DeclareShovel("/", "s", shovel))
	equal(t, "shovel", fmt.Sprint(process.Must(c.GetShovel("/", "s")).Definition), fmt.Sprint(shovel))
	equal(t, "status", process.Must(c.ListShovelStatus("/"))[0].Name, "s")
	upstream := rabbithole.FederationDefinition{Uri: rabbithole.URISet{"amqp://far:secret@" + b.Address("amqp")}, MaxHops: 2, Expires: 1000, AckMode: "on-confirm", ReconnectDelay: 1}
	b.status(201)(c.PutFederationUpstream("/", "u", upstream))
	upstream.Uri = rabbithole.URISet{"amqp://far:********@" + b.Address("amqp")}
	equal(t, "upstream", fmt.Sprint(process.Must(c.GetFederationUpstream("/", "u")).Definition), fmt.Sprint(upstream))
	b.status(204)(c.DeleteShovel("/", "s"))
	b.status(204)(c.DeleteFederationUpstream("/", "u"))
}

func TestRabbitHoleGlobalParameters(t *testing.T) {
	t.Parallel()
	b := start(t)
	c := b.client()
	b.status(201)(c.PutGlobalParameter("g", 1))
	b.status(204)(c.SetClusterName(rabbithole.ClusterName{Name: "n"}))
	equal(t, "parameters", count(c.ListGlobalParameters()), 2)
	equal(t, "value", process.Must(c.GetGlobalParameter("g")).Value, any(1.0))
	equal(t, "cluster", process.Must(c.GetClusterName()).Name, "n")
	b.status(204)(c.DeleteGlobalParameter("g"))
}
