package server

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var durable = object.QueueSpec{Durable: true}

func toQueue(source, queue, key string) object.BindingSpec {
	return object.BindingSpec{Source: source, DestinationType: object.DestinationQueue, Destination: queue, RoutingKey: key}
}

func TestManagementOddNames(t *testing.T) {
	b, ctx := startManaged(t), t.Context()
	for i, name := range []string{"a/b", "%2F", ".", "..", `"'<script>`, "x\ty\n\x1b", "\u202eabc", " ?#&=+ "} {
		b.put(object.KindVirtualHost, "", name, object.VirtualHostSpec{})
		b.put(object.KindPermission, name, "root", everything)
		binding, stays := toQueue(name, name, name), i%2 == 0
		for _, created := range []bool{true, false} {
			equal(t, "queue", must(b.root.DeclareQueue(ctx, name, name, object.QueueSpec{Durable: stays})), client.Declared{Name: name, Created: created})
			equal(t, "exchange", must(b.root.DeclareExchange(ctx, name, name, object.ExchangeSpec{Type: "direct", Durable: stays})).Created, created)
			equal(t, "binding", must(b.root.Bind(ctx, name, binding)).Created, created)
		}
		q := client.Query{VirtualHost: name, Name: name}
		equal(t, "listed vhost", must(b.root.ListVirtualHosts(ctx, q)).Items[0].Name, name)
		equal(t, "listed queue", must(b.root.ListQueues(ctx, q)).Items[0].Name, name)
		equal(t, "listed exchange", must(b.root.ListExchanges(ctx, q)).Items[0].Name, name)
		equal(t, "bindings of the exchange", must(b.root.Exchange(ctx, name, name)).Bindings, 1)
		equal(t, "listed binding", must(b.root.ListBindings(ctx, client.Query{VirtualHost: name, Source: name})).Items, []client.Binding{{VirtualHost: name, BindingSpec: binding}})
		must(b.root.Publish(ctx, client.PublishRequest{VirtualHost: name, Exchange: name, RoutingKey: name, Payload: name}))
		m := must(b.root.Get(ctx, client.GetRequest{VirtualHost: name, Queue: name}))[0]
		equal(t, "message", []string{m.Exchange, m.RoutingKey, m.Payload}, []string{name, name, name})
		equal(t, "bindings of the queue", len(must(b.root.Queue(ctx, name, name)).Bindings), 2)
		equal(t, "deletion if empty", statusOf(b.root.DeleteQueue(ctx, name, name, client.Conditions{IfEmpty: true})), 409)
		equal(t, "deletion if unused", statusOf(0, b.root.DeleteExchange(ctx, name, name, true)), 409)
		equal(t, "purged", must(b.root.Purge(ctx, name, name)).Messages, 1)
		for _, want := range []int{200, 404} {
			equal(t, "unbind", statusOf(0, b.root.Unbind(ctx, name, binding)), want)
			equal(t, "delete exchange", statusOf(0, b.root.DeleteExchange(ctx, name, name, false)), want)
			equal(t, "delete queue", statusOf(b.root.DeleteQueue(ctx, name, name, client.Conditions{})), want)
		}
	}
}

func TestManagementTagsAndPermissions(t *testing.T) {
	b, ctx := startManaged(t), t.Context()
	b.put(object.KindVirtualHost, "", "other", object.VirtualHostSpec{})
	b.put(object.KindQueue, "/", "work", durable)
	b.put(object.KindQueue, "/", "ann-q", durable)
	b.put(object.KindPolicy, "/", "p", object.PolicySpec{Pattern: "x", Definition: object.Arguments{"max-length": 1}})
	b.dialMQTT("app", "device")
	b.dialAMQP("ann")
	id := must(b.root.Session(ctx, "", "device")).Connection
	policy := object.PolicySpec{Pattern: "y", Definition: object.Arguments{"max-length": 1}}
	apply := func(owner string, kind object.Kind, vhost string, spec any) func(*client.Client) int {
		changes := []object.Change{{Object: must(object.New(kind, vhost, "new", spec))}}
		return func(c *client.Client) int {
			return statusOf(c.Apply(ctx, client.ApplyRequest{Owner: owner, Changes: changes}))
		}
	}
	type c = *client.Client
	for _, row := range []struct {
		what string
		want [4]int // of ann, maker, eye and root
		got  func(c) int
	}{
		{"vhosts", [4]int{1, 1, 2, 2}, func(c c) int { return must(c.ListVirtualHosts(ctx, client.Query{})).Total }},
		{"exchanges", [4]int{6, 6, 12, 12}, func(c c) int { return int(must(c.Status(ctx)).Totals.Exchanges) }},
		{"connections", [4]int{1, 0, 2, 2}, func(c c) int { return must(c.ListConnections(ctx, client.Query{})).Total }},
		{"sessions", [4]int{0, 0, 1, 1}, func(c c) int { return must(c.ListSessions(ctx, client.Query{})).Total }},
		{"users", [4]int{1, 1, 5, 5}, func(c c) int { return must(c.ListObjects(ctx, client.Query{Kind: object.KindUser})).Total }},
		{"policies", [4]int{0, 1, 1, 1}, func(c c) int { return must(c.ListObjects(ctx, client.Query{Kind: object.KindPolicy})).Total }},
		{"history", [4]int{200, 200, 200, 200}, func(c c) int { return statusOf(c.History(ctx, 0)) }},
		{"queue", [4]int{200, 200, 200, 200}, func(c c) int { return statusOf(c.Queue(ctx, "", "work")) }},
		{"other vhost", [4]int{403, 403, 200, 200}, func(c c) int { return statusOf(c.ListQueues(ctx, client.Query{VirtualHost: "other"})) }},
		{"missing vhost", [4]int{403, 403, 404, 404}, func(c c) int { return statusOf(c.Route(ctx, client.RouteRequest{VirtualHost: "none"})) }},
		{"connection", [4]int{404, 404, 200, 200}, func(c c) int { return statusOf(c.Connection(ctx, id)) }},
		{"purge", [4]int{403, 200, 403, 200}, func(c c) int { return statusOf(c.Purge(ctx, "", "work")) }},
		{"get", [4]int{403, 200, 403, 200}, func(c c) int { return statusOf(c.Get(ctx, client.GetRequest{Queue: "work"})) }},
		{"get own", [4]int{200, 200, 403, 200}, func(c c) int { return statusOf(c.Get(ctx, client.GetRequest{Queue: "ann-q"})) }},
		{"move", [4]int{403, 200, 403, 200}, func(c c) int { return statusOf(c.Move(ctx, client.MoveRequest{From: "ann-q", To: "work"})) }},
		{"publish", [4]int{403, 200, 403, 200}, func(c c) int { return statusOf(c.Publish(ctx, client.PublishRequest{Topic: "t"})) }},
		{"retained", [4]int{403, 200, 403, 200}, func(c c) int { return statusOf(c.ListRetained(ctx, client.Query{})) }},
		{"delete retained", [4]int{403, 200, 403, 200}, func(c c) int { return statusOf(c.DeleteRetained(ctx, "", "t")) }},
		{"subscribe", [4]int{403, 0, 403, 0}, func(c c) int {
			return statusOf(0, c.Subscribe(ctx, "", "#", 0, func(client.LiveEvent) error { return errEnough }))
		}},
		{"declare", [4]int{403, 200, 403, 200}, func(c c) int { return statusOf(c.DeclareQueue(ctx, "", "work", durable)) }},
		{"declare elsewhere", [4]int{403, 403, 403, 403}, func(c c) int { return statusOf(c.DeclareQueue(ctx, "other", "q", durable)) }},
		{"declare exchange", [4]int{403, 200, 403, 200}, func(c c) int { return statusOf(c.DeclareExchange(ctx, "", "x", object.ExchangeSpec{Type: "topic"})) }},
		{"bind", [4]int{403, 200, 403, 200}, func(c c) int { return statusOf(c.Bind(ctx, "", toQueue("x", "ann-q", "k"))) }},
		{"unbind", [4]int{403, 200, 403, 404}, func(c c) int { return statusOf(0, c.Unbind(ctx, "", toQueue("x", "ann-q", "k"))) }},
		{"delete exchange", [4]int{403, 200, 403, 404}, func(c c) int { return statusOf(0, c.DeleteExchange(ctx, "", "x", false)) }},
		{"delete queue", [4]int{403, 200, 403, 404}, func(c c) int { return statusOf(c.DeleteQueue(ctx, "", "work", client.Conditions{})) }},
		{"preview", [4]int{403, 200, 403, 200}, func(c c) int { return statusOf(c.PreviewPolicy(ctx, client.PolicyRequest{Name: "p", Spec: policy})) }},
		{"policy", [4]int{403, 200, 403, 200}, apply("*", object.KindPolicy, "/", policy)},
		{"policy with an owner", [4]int{403, 403, 403, 200}, apply("me", object.KindPolicy, "/", policy)},
		{"policy elsewhere", [4]int{403, 403, 403, 200}, apply("*", object.KindPolicy, "other", policy)},
		{"operator policy", [4]int{403, 403, 403, 200}, apply("*", object.KindOperatorPolicy, "/", policy)},
		{"user", [4]int{403, 403, 403, 200}, apply("*", object.KindUser, "", object.UserSpec{})},
		{"close", [4]int{403, 403, 403, 200}, func(c c) int { return statusOf(0, c.CloseConnection(ctx, id, "")) }},
		{"end session", [4]int{404, 404, 403, 200}, func(c c) int { return statusOf(0, c.EndSession(ctx, "", "device")) }},
	} {
		var got [4]int
		for i, user := range []string{"ann", "maker", "eye", "root"} {
			got[i] = row.got(b.as(user))
		}
		equal(t, row.what, got, row.want)
	}
	if s := must(b.as("ann").Status(ctx)); s.Node != nil || s.Counters != nil {
		t.Errorf("management sees %+v", s)
	}
	if text := string(must(json.Marshal(must(b.root.ListObjects(ctx, client.Query{}))))); strings.Contains(text, "Hash") {
		t.Errorf("objects have hashes: %s", text)
	}
}

func TestManagementStatus(t *testing.T) {
	b := startManaged(t)
	s := must(b.root.Status(t.Context()))
	if n := s.Node; s.Version != "1.2.3" || s.Name == "" || n.Memory == 0 || n.MessageMemoryLimit == 0 || n.Budget == 0 || n.DiskFree == 0 || n.Files == 0 || n.FileLimit == 0 || len(n.Listeners) != 3 {
		t.Errorf("status is %+v with %+v", s, n)
	}
}

func TestManagementRoute(t *testing.T) {
	b, ctx := startManaged(t), t.Context()
	must(b.root.DeclareExchange(ctx, "", "in", object.ExchangeSpec{Type: "topic", Arguments: object.Arguments{"alternate-exchange": "amq.fanout"}}))
	onward := object.BindingSpec{Source: "in", DestinationType: object.DestinationExchange, Destination: "amq.headers", RoutingKey: "a.*"}
	red := toQueue("amq.headers", "red", "")
	red.Arguments = object.Arguments{"colour": "red"}
	must(b.root.DeclareQueue(ctx, "", "red", durable))
	must(b.root.DeclareQueue(ctx, "", "rest", durable))
	for _, binding := range []object.BindingSpec{onward, red, toQueue("amq.fanout", "rest", "")} {
		must(b.root.Bind(ctx, "", binding))
	}
	step := func(spec object.BindingSpec) client.RouteStep {
		return client.RouteStep{Binding: client.Binding{VirtualHost: "/", BindingSpec: spec}}
	}
	got := must(b.root.Route(ctx, client.RouteRequest{Exchange: "in", RoutingKey: "a.b", Properties: client.Properties{Headers: red.Arguments}}))
	equal(t, "route by headers", got, client.Route{Queues: []string{"red"}, Steps: []client.RouteStep{step(onward), step(red)}})
	got = must(b.root.Route(ctx, client.RouteRequest{Exchange: "in", RoutingKey: "b"}))
	equal(t, "route by the alternate", []any{got.Queues, got.Steps[0].Alternate}, []any{[]string{"rest"}, true})
	equal(t, "bindings to an exchange", must(b.root.ListBindings(ctx, client.Query{Exchange: "amq.headers"})).Total, 1)
	equal(t, "default bindings", must(b.root.ListBindings(ctx, client.Query{Source: client.DefaultExchange})).Total, 2)
	equal(t, "messages", must(b.root.Status(ctx)).Totals.Ready, int64(0))
}

// TestPolicyNeedsPermissionToForward: a policy gives its author no messages and no exchange that its permissions deny.
func TestPolicyNeedsPermissionToForward(t *testing.T) {
	b := startManaged(t)
	b.putUser("bob", &object.PermissionSpec{Write: "^bob", Read: "^bob"}, "policymaker")
	b.put(object.KindQueue, "/", "bob", durable)
	b.put(object.KindQueue, "/", "secret", durable)
	for _, c := range []struct {
		pattern, key, value string
		allowed             bool
	}{
		{"^bob", "dead-letter-exchange", "bob.dead", true},
		{"secret", "overflow", "reject-publish", true},
		{"^bob", "dead-letter-exchange", "amq.fanout", false},
		{"secret", "dead-letter-exchange", "bob.dead", false},
		{"secret", "dead-letter-routing-key", "bob", false},
		{"^amq.topic", "alternate-exchange", "bob.dead", false},
	} {
		spec := object.PolicySpec{Pattern: c.pattern, Definition: object.Arguments{c.key: c.value}}
		if _, err := b.as("bob").PreviewPolicy(t.Context(), client.PolicyRequest{Name: "p", Spec: spec}); (err == nil) != c.allowed {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestManagementPolicies(t *testing.T) {
	b, ctx := startManaged(t), t.Context()
	for _, name := range []string{"a1", "a2", "b1", "c1"} {
		b.put(object.KindQueue, "/", name, durable)
	}
	b.put(object.KindPolicy, "/", "high", object.PolicySpec{Pattern: "a2", Priority: 9, Definition: object.Arguments{"max-length": 5, "overflow": "reject-publish"}})
	b.put(object.KindOperatorPolicy, "/", "cap", object.PolicySpec{Pattern: "a2", Definition: object.Arguments{"max-length": 3}})
	spec := object.PolicySpec{Pattern: "^b", Definition: object.Arguments{"max-length": 7}}
	b.put(object.KindPolicy, "/", "p", spec)

	q := must(b.root.Queue(ctx, "", "a2")).Queue
	equal(t, "policies", []any{q.Policy, q.OperatorPolicy, q.Definition, q.Effective["x-max-length"]},
		[]any{"high", "cap", object.Arguments{"max-length": int64(3), "overflow": "reject-publish"}, int64(3)})

	spec.Pattern = `^a\d|^amq.match$`
	p := must(b.root.PreviewPolicy(ctx, client.PolicyRequest{Name: "p", Spec: spec}))
	equal(t, "counts", []any{p.Result.Outcome, p.Queues, p.Exchanges, p.Overridden, p.Released}, []any{object.Updated, 1, 1, 1, 1})
	equal(t, "targets", p.Targets, []client.Target{
		{Kind: object.KindExchange, Name: "amq.match", After: "p"}, {Kind: object.KindQueue, Name: "a1", After: "p"},
		{Kind: object.KindQueue, Name: "a2", Before: "high", After: "high"}, {Kind: object.KindQueue, Name: "b1", Before: "p"},
	})
	equal(t, "policy after the preview", must(b.root.Queue(ctx, "", "b1")).Queue.Policy, "p")
	spec.Pattern = "("
	equal(t, "invalid policy", must(b.root.PreviewPolicy(ctx, client.PolicyRequest{Name: "p", Spec: spec})).Result.Outcome, object.Refused)
}
