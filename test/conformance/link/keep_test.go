package link_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// TestLinksKeepMessages has two brokers, on which each test has names of its own. A rate for users applies to all links and rules.
func TestLinksKeepMessages(t *testing.T) {
	here, there := pair(t, "--config", writeFile(t, "limits: {rates: {user: {messagesPerSecond: 1000000}}}\n"))
	for name, test := range map[string]func(here, there *broker){
		"unroutable": unroutableMessagesStay, "locks": waitingCostsNoDeliveries, "own source": linksDoNotFeedThemselves, "discard": backlogsNeedAWord,
		"shovel": shovelsPublishAsClients, "retries": retriesAreNoLoop, "remote loop": remoteLoopsAreSetAside, "standby": standbysRepeatNothing,
		"failed": failedMessagesStay, "user": usersOfRulesAreNamed, "deletion": deletionsLoseNothing,
		"consumer timeout": timeoutsCostNoDeliveries, "third broker": loopsReturnToRemoteTargets, "import": importsNeedAWord,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newBroker(t, here.address), newBroker(t, there.address))
		})
	}
}

// try returns the result of a change, which is a deletion without a spec.
func (b *broker) try(key object.Key, spec string) object.Result {
	b.Helper()
	c := object.Change{Object: object.Object{Key: key}, Delete: object.DeleteAlways}
	if spec != "" {
		c.Spec, c.Delete = fmt.Appendf(nil, `{"user": %q, %s}`, user, spec), ""
	}
	return process.Must(b.admin.Apply(b.Context(), client.ApplyRequest{Changes: []object.Change{c}})).Results[0]
}

func keyOf(kind object.Kind, name string) object.Key {
	return object.Key{Kind: kind, VirtualHost: "/", Name: name}
}

func unroutableMessagesStay(here, there *broker) {
	for name, target := range map[string]string{
		"local":   `{"exchange": "amq.topic", "routingKey": "u-local"}`,
		"amqp091": there.end("amqp", `"exchange": "amq.topic", "routingKey": "u-amqp091"`),
		"amqp10":  there.end("amqp", `"protocol": "amqp10", "address": "/exchanges/amq.topic/u-amqp10"`),
		"mqtt":    there.end("mqtt", `"topic": "u-mqtt"`),
	} {
		peer, name := there, "u-"+name
		if name == "u-local" {
			peer = here
		}
		here.put(object.KindQueue, name, durable)
		here.publish("", name, 0, 20)
		here.link(name, client.LinkRetrying, `"source": {"queue": %q}, "target": %s`, name, target)
		here.awaitQueue(name, 20)
		peer.bind("amq.topic", name+"-out", name)
		here.awaitQueue(name, 0)
		peer.awaitQueue(name+"-out", 20)
	}
}

func waitingCostsNoDeliveries(here, there *broker) {
	waitsWithoutCost(here, there, "w", `"x-lock-duration": 1000`, func(l client.Link) bool { return l.Errors >= 9 })
}

func timeoutsCostNoDeliveries(here, there *broker) {
	waitsWithoutCost(here, there, "t", `"x-consumer-timeout": 1000`, func(l client.Link) bool { return l.InFlight == 1 || l.Spec.Source.URLs == nil })
}

// waitsWithoutCost has links wait for their target, with messages that their source deletes after one failed delivery.
func waitsWithoutCost(here, there *broker, prefix, argument string, hasWaited func(client.Link) bool) {
	sources := map[string]string{
		prefix + "-local": `{"queue": %q}`, prefix + "-amqp091": there.end("amqp", `"queue": %q`),
		prefix + "-amqp10": there.end("amqp", `"protocol": "amqp10", "address": "/queues/%s"`),
	}
	peerOf := func(name string) *broker {
		if name == prefix+"-local" {
			return here
		}
		return there
	}
	for name, source := range sources {
		peerOf(name).put(object.KindQueue, name, `{"durable": true, "arguments": {"x-queue-type": "quorum", "x-delivery-limit": 0, `+argument+`}}`)
		peerOf(name).publish("", name, 0, 5)
		here.link(name, client.LinkRetrying, `"source": %s, "target": {"exchange": "amq.direct", "routingKey": %q}, "retrySeconds": 1`, fmt.Sprintf(source, name), name)
	}
	for name := range sources {
		here.awaitLink(name, "has waited", hasWaited)
		peerOf(name).awaitQueue(name, 5)
	}
	for name := range sources {
		here.bind("amq.direct", name+"-out", name)
	}
	for name := range sources {
		messages, _ := here.consume(name + "-out")
		expect(here.T, messages, 0, 5)
		peerOf(name).awaitQueue(name, 0)
	}
}

func linksDoNotFeedThemselves(here, _ *broker) {
	here.put(object.KindExchange, "f", `{"type": "fanout", "durable": true}`)
	here.bind("f", "f", "")
	for spec, isRefused := range map[string]bool{
		`"source": {"queue": "f"}`: true,
		`"source": {"queue": "f"}, "target": {"exchange": "f", "routingKey": "k"}`: true,
		`"source": {"queue": "f"}, "target": {"queue": "f", "vhost": "/"}`:         true,
		`"source": {"exchange": "f"}, "target": {"exchange": "f"}`:                 true,
		`"topics": [{"filter": "f/#", "targetPrefix": "f/copy/"}]`:                 true,
		`"topics": [{"filter": "f/+"}], "target": {"topic": "f/all"}`:              true,
		`"topics": [{"filter": "f/+", "targetPrefix": "f/"}]`:                      false,
	} {
		if r := here.try(keyOf(object.KindLink, "f"), spec); strings.Contains(r.Message, "feed its own source") != isRefused {
			here.Errorf("%s is %s: %s", spec, r.Outcome, r.Message)
		}
	}
	here.link("f", client.LinkRunning, `"source": {"queue": "f"}, "target": {"exchange": "amq.topic", "routingKey": "later.1"}`)
	here.bind("amq.topic", "f", "later.*")
	here.publish("", "f", 0, 1)
	here.awaitLink("f", "finds the way back", func(l client.Link) bool { return l.Moved == 0 && strings.Contains(l.Error, "feed its own source") })
}

func backlogsNeedAWord(here, there *broker) {
	const target, actions = `, "target": {"queue": "never", "predeclared": true}`, `, "actions": [{"queue": {"name": "never"}}]`
	for _, c := range []struct {
		key                   object.Key
		peer                  *broker
		spec, wider, narrower string
	}{
		{keyOf(object.KindRule, "b-rule"), here, `"sql": "SELECT * FROM \"b-rule/+\""` + actions, `"sql": "SELECT qos FROM \"b-rule/#\""` + actions, `"sql": "SELECT * FROM \"b-rule/2\""`},
		{keyOf(object.KindLink, "b-link"), here, `"topics": [{"filter": "b-link/+"}]` + target, `"topics": [{"filter": "b-link/#"}]` + target, `"source": {"queue": "b"}` + target},
		{
			keyOf(object.KindLink, "b-remote"), there, `"source": ` + there.end("amqp", `"exchange": "amq.topic", "routingKey": "b-remote.*"`) + target,
			`"paused": true, "source": ` + there.end("amqp", `"exchange": "amq.topic", "routingKey": "b-remote.*"`) + target, `"source": {"queue": "b"}` + target,
		},
	} {
		here.try(c.key, c.spec)
		if c.key.Kind == object.KindLink {
			here.awaitLink(c.key.Name, "has made its queue", func(l client.Link) bool { return strings.HasPrefix(l.Error, "target") })
		}
		c.peer.publish("amq.topic", c.key.Name+".1", 0, 7)
		for _, spec := range []string{"", c.narrower} {
			if r := here.try(c.key, spec); r.Reason != object.ReasonNotEmpty || r.Messages != 7 {
				here.Errorf("%s as {%s}: %+v", c.key, spec, r)
			}
		}
		if r := here.try(c.key, c.wider); r.Outcome != object.Updated {
			here.Errorf("%s as {%s}: %+v", c.key, c.wider, r)
		}
		here.discard(c.key.Kind, c.key.Name)
	}
	here.awaitQueue("link:b-link", -1)
	poll.Within(there.patience).Succeeds(there, func() error {
		if left := process.Must(there.admin.ListQueues(there.Context(), client.Query{Name: ":b-remote"})).Items; len(left) > 0 {
			return fmt.Errorf("the discarded queue %q is still there", left[0].Name)
		}
		return nil
	})
}

// deletionsLoseNothing deletes links and rules while messages arrive. A link of the same name gets what the peer has kept.
func deletionsLoseNothing(here, there *broker) {
	const exchange, topics, target = `"exchange": "amq.topic", "routingKey": %[1]q`, `"topics": [{"filter": %[1]q}]`, `, "target": {"queue": %[1]q}`
	for _, c := range []struct {
		key    object.Key
		peer   *broker
		spec   string
		rounds int
	}{
		{keyOf(object.KindRule, "d-rule"), here, `"sql": "SELECT * FROM '%[1]s'", "actions": [{"queue": {"name": %[1]q}}]`, 10},
		{keyOf(object.KindLink, "d-local"), here, topics + target, 3},
		{keyOf(object.KindLink, "d-amqp"), there, `"source": ` + there.end("amqp", exchange) + target, 3},
		{keyOf(object.KindLink, "d-mqtt"), there, topics + `, "source": ` + there.end("mqtt", "") + target, 2},
	} {
		name, routed := c.key.Name, 0
		start := func() {
			here.try(c.key, fmt.Sprintf(c.spec, name))
			if c.key.Kind == object.KindLink {
				here.awaitLink(name, "runs", func(l client.Link) bool { return l.State == client.LinkRunning })
			}
		}
		here.put(object.KindQueue, name, durable)
		for range c.rounds {
			start()
			published := c.peer.publishWhileRouted(name)
			poll.Within(here.patience).Succeeds(here, func() error {
				if r := here.try(c.key, ""); r.Outcome != object.Deleted {
					return errors.New(r.Message)
				}
				return nil
			})
			routed += process.Receive(here, "the end of the route", published)
		}
		start()
		poll.Within(here.patience).Succeeds(here, func() error {
			if q := process.Must(here.admin.Queue(here.Context(), "/", name)).Queue; q.Ready < routed {
				return fmt.Errorf("%s has moved %d of %d confirmed messages", c.key, q.Ready, routed)
			}
			return nil
		})
	}
}

// publishWhileRouted publishes to amq.topic until a message is returned, and then sends the number of those that were confirmed before.
func (b *broker) publishWhileRouted(key string) <-chan int {
	ch, result := b.channel(), make(chan int, 1)
	returns := ch.NotifyReturn(make(chan amqp.Return, 1))
	go func() { // ends with the route, or with the connection
		tick := time.NewTicker(4 * time.Millisecond)
		defer tick.Stop()
		for confirmed := 0; ; <-tick.C {
			c, err := ch.PublishWithDeferredConfirm("amq.topic", key, true, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte("{}")})
			if err != nil {
				return
			}
			isConfirmed := c.Wait()
			if len(returns) > 0 {
				result <- confirmed
				return
			}
			if isConfirmed {
				confirmed++
			}
		}
	}()
	return result
}

func shovelsPublishAsClients(here, _ *broker) {
	here.link("s", client.LinkRunning, `"asClient": true, "source": {"queue": "s-out"}, "target": {"queue": "s.in/1"}`)
	here.bind("amq.direct", "s-out", "s")
	here.publish("amq.direct", "s", 0, 1)
	messages, _ := here.consume("s.in/1")
	if m := expect(here.T, messages, 0, 1); m.Exchange != "" || m.RoutingKey != "s.in/1" || len(m.Headers) > 0 {
		here.Errorf("the message has the exchange %q, the key %q and the headers %v", m.Exchange, m.RoutingKey, m.Headers)
	}
}

func retriesAreNoLoop(here, _ *broker) {
	here.put(object.KindQueue, "r-work", `{"durable": true, "arguments": {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "r-failed"}}`)
	here.link("r", client.LinkRunning, `"source": {"queue": "r-failed"}, "target": {"queue": "r-work"}, "maxHops": 2`)
	here.publish("", "r-work", 0, 1)
	messages := process.Must(here.channel().Consume("r-work", "", false, false, false, false, nil))
	for range 6 {
		check(here, process.Receive(here, "the next attempt", messages).Reject(false))
	}
}

func remoteLoopsAreSetAside(here, there *broker) {
	here.link("l-out", client.LinkRunning, `"source": {"queue": "l"}, "target": %s`, there.end("amqp", `"queue": "l"`))
	here.link("l-in", client.LinkRunning, `"source": %s, "target": {"queue": "l"}, "maxHops": 3`, there.end("amqp", `"queue": "l"`))
	here.publish("", "l", 0, 5)
	here.awaitLink("l-in", "has stopped the loop", func(l client.Link) bool { return l.Looped == 5 && l.InFlight == 0 })
	there.awaitQueue("l", 0)
	here.delete(object.KindLink, "l-in")
	here.giveBack(object.UnroutedQueue, 5)
	messages, _ := there.consume("l")
	if m := expect(here.T, messages, 0, 5); !strings.Contains(fmt.Sprint(m.Headers["x-link-error"]), "loop") {
		here.Errorf("a looped message has the headers %v", m.Headers)
	}
}

func loopsReturnToRemoteTargets(here, there *broker) {
	const vhost = "relay" // with its own object.UnroutedQueue
	here.apply(object.Change{Object: object.Object{Key: object.Key{Kind: object.KindVirtualHost, Name: vhost}}})
	here.apply(object.Change{Object: object.Object{
		Key: object.Key{Kind: object.KindPermission, VirtualHost: vhost, Name: user}, Spec: []byte(`{"configure": ".*", "write": ".*", "read": ".*"}`),
	}})
	there.put(object.KindExchange, "only-there", `{"type": "direct", "durable": true}`)
	targets := map[string]string{"x-amqp": there.end("amqp", `"queue": "x-amqp-out"`), "x-mqtt": there.end("mqtt", `"topic": "x-mqtt"`)}
	for name, target := range targets {
		there.bind("only-there", name, name)
		there.bind("amq.topic", name+"-out", name)
		looped := amqp.Publishing{DeliveryMode: amqp.Persistent, Headers: amqp.Table{"x-link-hops": int64(16)}, Body: []byte("0")}
		check(there, there.channel().Publish("only-there", name, false, false, looped))
		key := object.Key{Kind: object.KindLink, VirtualHost: vhost, Name: name}
		here.try(key, `"source": `+there.end("amqp", fmt.Sprintf(`"queue": %q`, name))+`, "target": `+target)
		here.awaitLink(name, "has set the message aside", func(l client.Link) bool { return l.Looped == 1 && l.InFlight == 0 })
	}
	if moved := process.Must(here.admin.Return(here.Context(), client.ReturnRequest{VirtualHost: vhost, Queue: object.UnroutedQueue})); moved.Messages != len(targets) {
		here.Fatalf("the return gives %+v", moved)
	}
	for name := range targets {
		messages, _ := there.consume(name + "-out")
		if m := expect(here.T, messages, 0, 1); m.Headers["x-link-return"] != nil {
			here.Errorf("the message of %s has the headers %v", name, m.Headers)
		}
	}
}

func importsNeedAWord(here, _ *broker) {
	importShovel := func(source string, args ...string) (string, error) {
		const file = `{"parameters": [{"component": "shovel", "vhost": "/", "name": "i",
			"value": {"src-uri": "amqp://", %s, "dest-uri": "amqp://", "dest-queue": "never", "dest-predeclared": true}}]}`
		command := process.Command(append([]string{"definitions", "import", "-", "--url", "http://" + here.address("http"), "--user", user + ":" + password}, args...)...)
		command.Stdin = strings.NewReader(fmt.Sprintf(file, source))
		out, err := command.CombinedOutput()
		return string(out), err
	}
	process.Must(importShovel(`"src-exchange": "amq.direct", "src-exchange-key": "i"`))
	here.publish("amq.direct", "i", 0, 3)
	if out, err := importShovel(`"src-queue": "i"`); err == nil || !strings.Contains(out, "3 messages wait") || !strings.Contains(out, "import with --discard") {
		here.Errorf("an import that loses messages gives %v: %s", err, out)
	}
	here.awaitQueue("link:i", 3)
	process.Must(importShovel(`"src-queue": "i"`, "--discard"))
	here.awaitQueue("link:i", -1)
}

// giveBack returns the messages that a queue has set aside.
func (b *broker) giveBack(queue string, want int) {
	b.Helper()
	if moved := process.Must(b.admin.Return(b.Context(), client.ReturnRequest{VirtualHost: "/", Queue: queue})); moved.Messages != want {
		b.Fatalf("the return to %q gives %+v, want %d messages", queue, moved, want)
	}
}

func (b *broker) awaitFates(queue string, want client.Fates) {
	b.Helper()
	poll.Within(b.patience).Succeeds(b, func() error {
		if got := process.Must(b.admin.Queue(b.Context(), "/", queue)).Queue.Fates; got != want {
			return fmt.Errorf("queue %q has the fates %+v, want %+v", queue, got, want)
		}
		return nil
	})
}

func standbysRepeatNothing(here, there *broker) {
	var status, refusals atomic.Int32
	status.Store(http.StatusOK)
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if status.Load() != http.StatusOK {
			refusals.Add(1)
		}
		w.WriteHeader(int(status.Load()))
	}))
	defer old.Close()
	there.put(object.KindExchange, "standby", `{"type": "fanout", "durable": true}`)
	spec := `"source": ` + there.end("amqp", `"exchange": "standby"`) + `, "target": {"queue": "standby"}`
	here.link("standby", client.LinkRunning, "%s", spec)
	here.link("standby", client.LinkPaused, `%s, "paused": true, "standbyFor": {"urls": [%q]}`, spec, old.URL)
	here.awaitLink("standby", "has stopped its former revision", func(l client.Link) bool { return l.Node != "" })
	there.publish("standby", "", 0, 30)
	poll.Within(here.patience).Succeeds(here, func() error {
		queues := process.Must(there.admin.ListQueues(here.Context(), client.Query{Name: ":standby"})).Items
		if q := queues[0]; q.Ready+q.Unacked > 0 {
			return fmt.Errorf("queue %q has %d messages", q.Name, q.Ready+q.Unacked)
		}
		return nil
	})
	status.Store(http.StatusNotFound)
	there.publish("standby", "", 30, 33)
	here.awaitLink("standby", "has seen the other broker stop", func(client.Link) bool { return refusals.Load() > 0 })
	here.link("standby", client.LinkRunning, "%s", spec)
	messages, _ := here.consume("standby")
	expect(here.T, messages, 30, 33)
}

func failedMessagesStay(here, _ *broker) {
	var isMended atomic.Bool
	bodies := make(chan string, 3)
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isMended.Load() {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		bodies <- string(process.Must(io.ReadAll(r.Body)))
	}))
	defer service.Close()
	for name, drops := range map[string]bool{"keeps": false, "drops": true} {
		here.rule(name, `SELECT publish_received_at AS at FROM "failing/+" WHERE topic = 'failing/1'`,
			`"dropFailed": %t, "actions": [{"webhook": {"url": %q, "body": "${at}"}}]`, drops, service.URL)
	}
	here.publish("amq.topic", "failing.2", 0, 2)
	here.publish("amq.topic", "failing.1", 0, 3)
	here.awaitRule("keeps", "has set all aside", func(r client.Rule) bool { return r.Unhandled == 3 && r.SetAside == 3 })
	here.awaitFates("rule:drops", client.Fates{Filtered: 2, Rejected: 3})
	if arguments := process.Must(here.admin.Queue(here.Context(), "/", "rule:keeps")).Queue.Spec.Arguments; len(arguments) > 0 {
		here.Errorf("the rule's queue has the arguments %v", arguments)
	}
	if r := here.try(keyOf(object.KindRule, "keeps"), ""); r.Reason != object.ReasonNotEmpty {
		here.Errorf("the deletion of a rule that has set messages aside gives %+v", r)
	}
	first := process.Must(here.admin.Get(here.Context(), client.GetRequest{VirtualHost: "/", Queue: "rule:keeps" + object.DeadLetterSuffix, Count: 1}))[0]
	if first.DeathReason != "failed" || !strings.Contains(first.Error, "400") || first.RoutingKey != "failing.1" {
		here.Errorf("a failed message is %+v", first)
	}
	isMended.Store(true)
	returnedAt := time.Now().UnixMilli()
	here.giveBack("rule:keeps", 3)
	if at := process.Must(strconv.ParseInt(process.Receive(here, "a request", bodies), 10, 64)); at >= returnedAt {
		here.Errorf("a returned message counts as received %d ms after its return", at-returnedAt)
	}
	here.awaitFates("rule:keeps", client.Fates{Filtered: 2, SetAside: 3, PassedOn: 3})
}

func usersOfRulesAreNamed(here, _ *broker) {
	key := object.Key{Kind: object.KindUser, Name: "key"}
	here.apply(object.Change{Object: object.Object{Key: key, Spec: []byte(`{"noPassword": true}`)}})
	const spec = `{"user": "key", "sql": "SELECT * FROM \"k\"", "annotations": {%s}}`
	here.put(object.KindRule, "of-key", fmt.Sprintf(spec, `"created": "2026-01-01T00:00:00Z"`))
	if r := here.try(key, ""); r.Reason != object.ReasonInUse {
		here.Errorf("the deletion of the key of a dialect's rule gives %+v", r)
	}
	here.put(object.KindRule, "of-key", fmt.Sprintf(spec, ""))
	if r := here.try(key, ""); r.Outcome != object.Deleted || !strings.Contains(r.Warning, "of-key") {
		here.Errorf("the deletion of a rule's user gives %+v", r)
	}
}
