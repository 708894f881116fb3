package link_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// rule makes a rule that acts as the administrator, with further fields in JSON. It does not wait until the rule runs.
func (b *broker) rule(name, sql, format string, args ...any) {
	b.Helper()
	b.put(object.KindRule, name, fmt.Sprintf(`{"user": %q, "sql": %q, `, user, sql)+fmt.Sprintf(format, args...)+"}")
}

func (b *broker) awaitRule(name, what string, holds func(client.Rule) bool) (r client.Rule) {
	b.Helper()
	poll.Within(b.patience).Succeeds(b, func() error {
		rules, err := b.admin.Rules(b.Context(), client.Query{Name: "^" + name + "$", Regex: true})
		if r = (client.Rule{}); len(rules) > 0 {
			r = rules[0]
		}
		if err == nil && !holds(r) {
			err = fmt.Errorf("not yet true that rule %q %s: %s %q %+v", name, what, r.State, r.Error, r.RuleCounts)
		}
		return err
	})
	return r
}

func republish(topic string) string { return fmt.Sprintf(`{"republish": {"topic": %q}}`, topic) }

// TestRules has one broker, on which each test has topics of its own.
func TestRules(t *testing.T) {
	_, p := start(t)
	for name, test := range map[string]func(*broker){
		"select and republish": ruleRepublishes, "errors": ruleReportsErrors, "webhook": ruleCallsWebhook, "queues": ruleJoinsQueues,
		"events": ruleReadsEvents, "hops": ruleCountsHops, "disable": ruleIsDisabled, "overflow": ruleDropsOldest, "rights": ruleKeepsToItsRights,
		"document": ruleWritesDocument, "history": ruleKeepsHistory, "refusals": rulesAreRefused, "sample": ruleIsTried, "forged topic": ruleTakesOnlyTopics,
		"delay": ruleDelays, "made again": ruleIsMadeAgain, "stall": ruleStallsWithFewMessages,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newBroker(t, p.Address))
		})
	}
}

func ruleRepublishes(b *broker) {
	seen := b.device().subscribe("hot/#")
	b.rule("hot", `SELECT payload.t AS t, username, peerhost, clientid FROM "plant/+/temp" WHERE t > 30`,
		`"actions": [{"republish": {"topic": "hot/${t}", "payload": "{\"by\": \"${username}@${peerhost}\"}"}}]`)
	b.rule("hot2", `SELECT t * 2 AS double FROM 'shed/+' WHERE t > 30`, `"grammar": "payload", "actions": [%s]`, republish("hot/${topic(2)}"))
	d := b.device()
	d.publish("plant/1/temp", `{"t": 30}`, false)
	d.publish("plant/1/wind", `{"t": 99}`, false)
	d.publish("plant/1/temp", `{"t": 31}`, false)
	d.client.Disconnect(0) // the rule knows the user all the same
	seen(`hot/31={"by": "root@127.0.0.1"}`)
	b.device().publish("shed/a", `{"t": 32}`, false)
	seen(`hot/a={"double":64}`)
	want := client.RuleCounts{Matched: 2, Selected: 1, Actions: []client.RuleActionCounts{{Name: "republish", Succeeded: 1}}}
	b.awaitRule("hot", "has its counts", func(r client.Rule) bool {
		return r.State == client.RuleRunning && reflect.DeepEqual(r.RuleCounts, want)
	})

	b.rule("hot", `SELECT payload.t AS t FROM "plant/+/wind"`, `"actions": [%s]`, republish("hot/wind"))
	b.device().publish("plant/1/wind", `{"t": 5}`, false)
	seen(`hot/wind={"t":5}`)
	b.delete(object.KindRule, "hot")
	b.awaitQueue("rule:hot", -1)
}

func ruleReportsErrors(b *broker) {
	b.put(object.KindQueue, "reports", durable)
	reports, _ := b.consume("reports")
	b.rule("checked", `SELECT payload.id AS id FROM "checked"`, `"actions": [%s], "errorAction": {"queue": {"name": "reports"}}`, republish("ids/${id}/x"))
	b.rule("unchecked", `SELECT payload.id AS id FROM "checked"`, `"actions": [%s]`, republish("other-ids"))
	d := b.device()
	seen := d.subscribe("ids/#")
	for _, c := range []struct{ payload, action, cause string }{
		{"<xml/>", "sql", "not JSON"}, {`{"id": "a/b"}`, "republish", "slash"}, {`{"id": "#"}`, "republish", "without +, #"},
	} {
		d.publish("checked", c.payload, false)
		var r struct {
			RuleName, Topic       string
			Base64OriginalPayload []byte
			Failures              []struct{ FailedAction, ErrorMessage string }
		}
		check(b, json.Unmarshal(process.Receive(b, "a report", reports).Body, &r))
		if r.RuleName != "checked" || r.Topic != "checked" || string(r.Base64OriginalPayload) != c.payload || len(r.Failures) != 1 ||
			r.Failures[0].FailedAction != c.action || !strings.Contains(r.Failures[0].ErrorMessage, c.cause) {
			b.Errorf("%s has the report %+v", c.payload, r)
		}
	}
	d.publish("checked", `{"id": "a"}`, false)
	seen(`ids/a/x={"id":"a"}`)
	b.awaitRule("checked", "has three failures", func(r client.Rule) bool {
		return r.Failed == 3 && r.Unhandled == 0 && strings.Contains(r.Error, "republish")
	})
	b.awaitRule("unchecked", "has set one aside", func(r client.Rule) bool {
		return r.Matched == 4 && r.SetAside == 1 && r.Unhandled == 1 && strings.Contains(r.Error, "not JSON")
	})
}

func ruleCallsWebhook(b *broker) {
	var failures atomic.Int32
	requests, ids := make(chan string, 10), make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if ids <- r.Header.Get("Webhook-Id"); failures.Add(-1) >= 0 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		requests <- fmt.Sprint(r.URL.EscapedPath(), " ", r.Header.Get("Authorization"), " ", r.Header.Get("Content-Type"), " ", string(body))
	}))
	defer server.Close()
	hook := `"actions": [%s, {"webhook": {"url": "%s/in/${id}", "headers": {"Authorization": "Bearer ${secret.token}"}, "secrets": {"token": %q}}}],
		"errorAction": {"republish": {"topic": "hooked/error", "payload": "${id}"}}`
	b.rule("hook", `SELECT payload.id AS id FROM "hook"`, hook, republish("hooked/ok"), server.URL, "s3cret")
	b.rule("hook", `SELECT payload.id AS id FROM "hook", "unused"`, hook, republish("hooked/ok"), server.URL, object.HiddenSecret)
	d := b.device()
	seen := d.subscribe("hooked/#")
	failures.Store(2)
	d.publish("hook", `{"id": "a/b?c"}`, false)
	if got, want := process.Receive(b, "a request", requests), `/in/a%2Fb%3Fc Bearer s3cret application/json {"id":"a/b?c"}`; got != want {
		b.Errorf("got the request %s instead of %s", got, want)
	}
	if first := <-ids; first == "" || first != <-ids || first != <-ids {
		b.Error("the attempts have different ids")
	}
	failures.Store(3)
	d.publish("hook", `{"id": "lost"}`, false)
	seen(`hooked/ok={"id":"a/b?c"}`, `hooked/ok={"id":"lost"}`, "hooked/error=lost") // the other action is not repeated
	r := b.awaitRule("hook", "has failed once", func(r client.Rule) bool { return r.Failed == 1 && r.State == client.RuleRunning })
	if want := (client.RuleActionCounts{Name: "webhook", Succeeded: 1, Failed: 1, Retried: 4}); r.Actions[1] != want || !strings.Contains(r.Error, "503") {
		b.Errorf("the webhook has the counts %+v, and the error %q", r.Actions[1], r.Error)
	}
	if secret := r.Spec.Actions[1].Webhook.Secrets["token"]; secret != object.HiddenSecret {
		b.Errorf("the list shows the secret %q", secret)
	}
}

func ruleJoinsQueues(b *broker) {
	b.put(object.KindQueue, "numbers", durable)
	b.publish("", "numbers", 0, 3000)
	b.rule("join", `SELECT payload WHERE int(payload) < 2000`, `"queue": "numbers", "actions": [{"queue": {"name": "small", "payload": "${payload}", "properties": {"keep": true}}}]`)
	b.awaitRule("join", "waits for its queue", func(r client.Rule) bool {
		return r.State == client.RuleRetrying && strings.Contains(r.Error, "no queue 'small'")
	})
	b.put(object.KindQueue, "small", durable)
	b.awaitQueue("numbers", 0)
	b.awaitQueue("small", 2000)
	messages, _ := b.consume("small")
	if m := process.Receive(b, "a message", messages); m.DeliveryMode != 2 || m.Headers["x-link-hops"] != "1" {
		b.Errorf("the message has the delivery mode %d and the headers %v", m.DeliveryMode, m.Headers)
	}
}

func ruleReadsEvents(b *broker) {
	seen := b.device().subscribe("presence")
	b.rule("presence", `SELECT event, username, topic FROM "$events/session_subscribed" WHERE topic = 'watched/+'`, `"actions": [%s]`, republish("presence"))
	b.device().subscribe("watched/+")
	seen(`presence={"event":"session.subscribed","username":"root","topic":"watched/+"}`)
}

func ruleCountsHops(b *broker) {
	b.rule("ping", `SELECT payload FROM "game/ping"`, `"maxHops": 5, "actions": [{"republish": {"topic": "game/pong", "payload": "${payload}"}}]`)
	b.rule("pong", `SELECT payload FROM "game/pong"`, `"actions": [{"republish": {"topic": "game/ping", "payload": "${payload}"}}]`)
	b.rule("echo", `SELECT payload FROM "echo/#"`, `"actions": [{"republish": {"topic": "echo/again", "payload": "${payload}"}}]`)
	d := b.device()
	d.publish("game/ping", "ball", false)
	b.awaitRule("ping", "has ended the loop", func(r client.Rule) bool { return r.Looped == 1 && r.Matched == 3 })
	seen := d.subscribe("echo/again")
	for _, word := range []string{"one", "two", "three"} { // a rule does not take its own output
		d.publish("echo/first", word, false)
		seen("echo/again=" + word)
	}
}

func ruleIsDisabled(b *broker) {
	d := b.device()
	seen := d.subscribe("switched/out")
	for i, disabled := range []bool{false, true, false} {
		b.rule("switched", `SELECT payload FROM "switched/in"`, `"disabled": %t, "actions": [{"republish": {"topic": "switched/out", "payload": "${payload}"}}]`, disabled)
		if d.publish("switched/in", strconv.Itoa(i), false); !disabled {
			seen("switched/out=" + strconv.Itoa(i))
		}
	}
}

func ruleDropsOldest(b *broker) {
	b.rule("slow", `SELECT payload FROM "slow"`, `"queueArguments": {"x-max-length": 10}, "actions": [{"queue": {"name": "late", "payload": "${payload}"}}]`)
	b.awaitRule("slow", "runs", func(r client.Rule) bool { return r.State == client.RuleRunning })
	const sent = 5000
	b.publish("amq.topic", "slow", 0, sent) // all are confirmed, though the rule stands still
	b.awaitRule("slow", "shows its losses", func(r client.Rule) bool { return r.Dropped > sent/2 })
	b.put(object.KindQueue, "late", durable)
	b.awaitRule("slow", "has counted all", func(r client.Rule) bool { return r.Dropped > 0 && r.Dropped+r.Actions[0].Succeeded == sent })
}

func ruleKeepsToItsRights(b *broker) {
	author := object.Object{Key: object.Key{Kind: object.KindUser, Name: "author"}, Spec: []byte(`{"password": "another-secret", "tags": ["policymaker"]}`)}
	b.apply(object.Change{Object: author})
	b.put(object.KindPermission, "author", `{"configure": "^rule:", "write": ".*", "read": ".*", "topics": [{"filter": "mine/#", "publish": true, "subscribe": true}]}`)
	own := *b
	own.admin = process.Must(client.New(client.Options{URL: "http://" + b.address("http"), User: "author", Password: "another-secret"}))
	defer own.admin.Close()
	theirs := process.Must(object.New(object.KindRule, "/", "theirs", object.RuleSpec{User: user, SQL: `SELECT * FROM "#"`}))
	if _, err := own.admin.Apply(b.Context(), client.ApplyRequest{Changes: []object.Change{{Object: theirs}}}); err == nil || !strings.Contains(err.Error(), "only an administrator") {
		b.Errorf("a rule that acts as another user gives %v", err)
	}
	own.put(object.KindRule, "reads", `{"user": "author", "sql": "SELECT * FROM \"secret/#\""}`)
	own.put(object.KindRule, "writes", `{"user": "author", "sql": "SELECT * FROM \"mine/#\"", "actions": [`+republish("secret/x")+`]}`)
	b.awaitRule("reads", "is refused", func(r client.Rule) bool { return r.State == client.RuleRetrying && strings.Contains(r.Error, "secret") })
	b.device().publish("mine/a", "{}", false)
	b.awaitRule("writes", "is refused", func(r client.Rule) bool { return r.Unhandled == 1 && strings.Contains(r.Error, "secret/x") })
	b.apply(object.Change{Object: object.Object{Key: author.Key}, Delete: object.DeleteAlways})
	b.awaitRule("writes", "is disabled", func(r client.Rule) bool { return r.State == client.RuleDisabled })
}

// The default exchange checks no topic, and a header can send its messages to a queue other than the one in their key.
func ruleTakesOnlyTopics(b *broker) {
	seen := b.device().subscribe("opened")
	b.rule("door", `SELECT payload FROM "door/+"`, `"actions": [{"republish": {"topic": "opened", "payload": "${payload}"}}]`)
	forged := amqp.Publishing{Headers: amqp.Table{"CC": []any{"rule:door"}}, Body: []byte("forged")}
	if !process.Must(b.channel().PublishWithDeferredConfirm("", "door.front", false, false, forged)).Wait() {
		b.Fatal("the message was refused")
	}
	b.publish("amq.topic", "door.front", 0, 1)
	seen("opened=0")
}

func ruleIsMadeAgain(b *broker) {
	const times = 40
	b.put(object.KindQueue, "again", durable)
	for n := range times {
		b.rule("again", `SELECT qos FROM "again"`, `"actions": [{"queue": {"name": "again"}}]`)
		b.publish("amq.topic", "again", 0, 5)
		b.awaitQueue("again", 5*(n+1))
		b.delete(object.KindRule, "again")
		if _, err := b.admin.Queue(b.Context(), "/", "rule:again"); err == nil {
			b.Fatal("the queue has outlasted its rule")
		}
	}
}

// Many rules with a web service that is down would otherwise fill the memory, and stop all others.
func ruleStallsWithFewMessages(b *broker) {
	b.rule("stalled", `SELECT qos FROM "stalled"`, `"actions": [{"queue": {"name": "never"}}]`)
	b.awaitRule("stalled", "runs", func(r client.Rule) bool { return r.State == client.RuleRunning })
	b.publish("amq.topic", "stalled", 0, 1000)
	b.awaitRule("stalled", "is retrying", func(r client.Rule) bool { return r.State == client.RuleRetrying })
	if q := process.Must(b.admin.Queue(b.Context(), "/", "rule:stalled")).Queue; q.Unacked > 2 {
		b.Errorf("the rule holds %d messages", q.Unacked)
	}
}

func ruleDelays(b *broker) {
	seen := b.device().subscribe("late/+")
	b.rule("late", `SELECT qos FROM "early"`, `"actions": [%s, %s]`, republish("$delayed/1/late/second"), republish("late/first"))
	process.Must(b.admin.Publish(b.Context(), client.PublishRequest{Topic: "$delayed/1/early", QoS: 1}))
	seen(`late/first={"qos":1}`)
	seen(`late/second={"qos":1}`)
}

func ruleWritesDocument(b *broker) {
	b.rule("state", `SELECT t FROM 'state/+'`, `"grammar": "payload", "actions": [{"document": {"device": "${topic(2)}", "patch": "{\"reported\": {\"t\": ${t}}}"}}]`)
	d := b.device()
	for n := range 20 {
		d.publish("state/pump", fmt.Sprintf(`{"t": %d}`, n), false)
	}
	b.awaitRule("state", "has written all", func(r client.Rule) bool { return len(r.Actions) == 1 && r.Actions[0].Succeeded == 20 })
	if doc := process.Must(b.admin.Document(b.Context(), client.DocumentKey{VirtualHost: "/", Device: "pump"})); doc.Version != 20 || string(doc.Body) != `{"reported":{"t":19}}` {
		b.Errorf("the document has version %d and the body %s", doc.Version, doc.Body)
	}
}

func ruleKeepsHistory(b *broker) {
	b.rule("levels", `SELECT payload.cm AS cm, topic FROM "tanks/+"`, `"actions": [{"history": {"key": "level/${topic}", "value": "${cm}"}}], `+
		`"errorAction": {"republish": {"topic": "spilled", "payload": "too large"}}`)
	d, began := b.device(), time.Now().Truncate(time.Millisecond)
	seen := d.subscribe("spilled")
	var want, got []string
	for n := range 50 {
		want = append(want, strconv.Itoa(n))
		d.publish("tanks/a", fmt.Sprintf(`{"cm": %d}`, n), false)
		d.publish("tanks/b", `{"cm": "full"}`, false)
	}
	b.awaitRule("levels", "has written all", func(r client.Rule) bool { return len(r.Actions) == 2 && r.Actions[0].Succeeded == 100 })
	q := client.PointQuery{TimeRange: client.TimeRange{From: began}, OldestFirst: true}
	for _, p := range process.Must(b.admin.Points(b.Context(), client.SeriesKey{Name: "level/tanks/a"}, q)).Items {
		got = append(got, p.Value)
	}
	if other := process.Must(b.admin.Series(b.Context(), client.SeriesKey{Name: "level/tanks/b"})); !slices.Equal(got, want) || other.Points != 50 || other.Last.Value != "full" {
		b.Errorf("one series has %v, and the other is %+v", got, other)
	}
	d.publish("tanks/a", fmt.Sprintf(`{"cm": %q}`, strings.Repeat("9", 200<<10)), false)
	seen("spilled=too large")
}

func rulesAreRefused(b *broker) {
	for spec, want := range map[string]string{
		`"sql": "SELECT a,\n  jq('.', payload) FROM \"t\""`:          "sql: line 2, column 3",
		`"sql": "SELECT a FROM \"t\"", "actions": [{"history": {}}]`: "actions[0].history.key is required",
		`"sql": "SELECT a"`: "add FROM",
		`"sql": "SELECT a FROM \"t\"", "actions": [{"queue": {"name": "rule:other"}}]`:                                 "republish to a topic",
		`"sql": "SELECT a FROM \"t\"", "grammar": "aws"`:                                                               "write message for",
		`"sql": "SELECT a FROM \"t\"", "actions": [{"kafka": {}}]`:                                                     "kafka",
		`"sql": "SELECT a FROM \"t\"", "actions": [{}]`:                                                                "exactly one",
		`"sql": "SELECT a FROM \"t\"", "errorAction": {"queue": {}}`:                                                   "errorAction.queue.name is required",
		`"sql": "SELECT a FROM \"t\"", "actions": [` + republish("a/#") + "]":                                          "actions[0].republish.topic",
		`"sql": "SELECT a FROM \"t\"", "actions": [{"webhook": {"url": "http://127.0.0.1/", "password": "********"}}]`: "actions[0].webhook.password",
	} {
		o := object.Object{Key: object.Key{Kind: object.KindRule, VirtualHost: "/", Name: "bad"}, Spec: []byte(`{"user": "root", ` + spec + "}")}
		if got := process.Must(b.admin.Apply(b.Context(), client.ApplyRequest{Changes: []object.Change{{Object: o}}})).Results[0]; !strings.Contains(got.Message, want) {
			b.Errorf("%s gives %s %q, want %q", spec, got.Outcome, got.Message, want)
		}
	}
}

func ruleIsTried(b *broker) {
	spec := object.RuleSpec{
		SQL:         `SELECT payload.t AS t FROM "s/+" WHERE t > 1`,
		Actions:     []object.RuleAction{{Republish: &object.RuleRepublish{Topic: "out/${t}"}}},
		ErrorAction: &object.RuleAction{Queue: &object.RuleEnqueue{Name: "errors", Payload: "${topic}"}},
	}
	for _, c := range []struct {
		sample client.RuleSample
		want   client.RuleOutcome
	}{
		{client.RuleSample{Topic: "x"}, client.RuleOutcome{Topic: "x"}},
		{client.RuleSample{Payload: `{"t": 1}`}, client.RuleOutcome{Topic: "s/a", Matched: true}},
		{client.RuleSample{Payload: `{"t": 2}`}, client.RuleOutcome{
			Topic: "s/a", Matched: true, Selected: true, Result: `{"t":2}`, Effects: []client.RuleEffect{{Name: "republish", Kind: "republish", Target: "out/2", Payload: `{"t":2}`}},
		}},
		{client.RuleSample{Payload: "{"}, client.RuleOutcome{
			Topic: "s/a", Matched: true, Error: "not JSON", Effects: []client.RuleEffect{{Name: "queue", Kind: "queue", Target: "errors", Payload: "s/a"}},
		}},
	} {
		got := process.Must(b.admin.TestRule(b.Context(), client.RuleTest{Spec: spec, Sample: c.sample}))
		if c.want.Error != "" && strings.Contains(got.Error, c.want.Error) {
			got.Error = c.want.Error
		}
		if fmt.Sprint(got) != fmt.Sprint(c.want) {
			b.Errorf("%+v gives %+v, want %+v", c.sample, got, c.want)
		}
	}
}

// Publishers wait while the backlog of a rule is full. The rule itself must go on, or the backlog would never shrink.
func TestARuleDrainsItsFullBacklog(t *testing.T) {
	limits := writeFile(t, "limits: {memoryBytes: 16777216, memoryBudgetBytes: 33554432, backlogBytes: 8388608}")
	b := newBroker(t, process.StartAlone(t, schemes, "--user", user+":"+password, "--config", limits).Address)
	b.rule("r", `SELECT qos FROM "in"`, `"queueArguments": {"x-max-length-bytes": 1000000000}, "actions": [{"queue": {"name": "out"}}]`)
	conn := process.Must(amqp.Dial(fmt.Sprintf("amqp://%s:%s@%s", user, password, b.address("amqp"))))
	defer conn.Close() //nolint:errcheck // the test is over
	blocked, ch, done := conn.NotifyBlocked(make(chan amqp.Blocking, 100)), process.Must(conn.Channel()), make(chan error, 1)
	const messages = 10_000
	go func() { // ends when the broker has read the messages, or with the connection
		var err error
		for n := 0; n < messages && err == nil; n++ {
			err = ch.Publish("amq.topic", "in", false, false, amqp.Publishing{Body: make([]byte, 8<<10)})
		}
		done <- err
	}()
	process.Receive(t, "the blocking of the publisher", blocked)
	b.put(object.KindQueue, "out", durable)
	check(t, process.Receive(t, "the end of the publisher", done))
	b.awaitQueue("out", messages)
}

// The outputs of all rules together are larger than the budget, and stay in memory until their queue exists.
func TestRulesWaitForMemory(t *testing.T) {
	b := newBroker(t, process.StartAlone(t, schemes, "--user", user+":"+password, "--config", writeFile(t, "limits: {memoryBytes: 16777216, memoryBudgetBytes: 33554432}")).Address)
	const rules = 16
	for n := range rules {
		b.rule(fmt.Sprint(n), `SELECT payload FROM "in"`, `"actions": [{"queue": {"name": "out", "payload": %q}}]`, strings.Repeat("${payload}", 48))
	}
	b.device().publish("in", strings.Repeat("x", 64<<10), false)
	poll.Within(b.patience).Succeeds(b, func() error {
		all, err := b.admin.Rules(b.Context(), client.Query{})
		if !slices.ContainsFunc(all, func(r client.Rule) bool { return strings.Contains(r.Error, "no memory for the outputs of a rule") }) {
			return cmp.Or(err, errors.New("no rule waits for memory"))
		}
		return nil
	})
	b.put(object.KindQueue, "out", durable)
	b.awaitQueue("out", rules)
}

func TestARuleContinuesOnAnotherNode(t *testing.T) {
	if testing.Short() {
		t.Skip("the long tier runs it: a cluster takes long to form")
	}
	cluster := process.StartCluster(t, []string{"amqp"}, "--user", user+":"+password)
	b := newBroker(t, cluster.Nodes[0].Address)
	b.rule("r", `SELECT payload, username FROM "in"`, `"actions": [{"queue": {"name": "out", "payload": "${username} ${payload}"}}]`)
	const messages = 20_000
	b.publish("amq.topic", "in", 0, messages/2)
	first := b.awaitRule("r", "waits for its queue", func(r client.Rule) bool { return r.State == client.RuleRetrying }).Node
	lost := slices.IndexFunc(cluster.Nodes, func(n *loopback.Node) bool { return "turnstone@"+n.Name == first })
	b = newBroker(t, cluster.Nodes[(lost+1)%len(cluster.Nodes)].Address)
	b.put(object.KindQueue, "out", durable)
	b.publish("amq.topic", "in", messages/2, messages)
	cluster.Nodes[lost].Kill()
	b.patience = time.Minute
	b.awaitRule("r", "runs on another node", func(r client.Rule) bool { return r.State == client.RuleRunning && r.Node != first })
	check(t, cluster.Nodes[lost].Start())
	deliveries, _ := b.consume("out")
	for seen := make(map[string]bool); len(seen) < messages; {
		body := string(process.Receive(t, "a message", deliveries).Body)
		if seen[body] = true; !strings.HasPrefix(body, user+" ") {
			t.Fatalf("the message %q lacks its user", body)
		}
	}
}
