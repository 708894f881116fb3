package link_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/paho"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// pair starts two brokers. With -conformance.cluster the first, which has the links, is a cluster.
func pair(t *testing.T, args ...string) (here, there *broker) {
	here, _ = start(t, args...)
	return here, newBroker(t, process.StartAlone(t, schemes, "--user", user+":"+password).Address)
}

func TestQueuesMoveBothWays(t *testing.T) {
	here, there := pair(t)
	for _, c := range []struct{ name, scheme, out, in string }{
		{"amqp091", "amqp", `"queue": "amqp091"`, `"queue": "amqp091"`},
		{"amqp10", "amqp", `"protocol": "amqp10", "address": "/queues/amqp10"`, `"protocol": "amqp10", "address": "/queues/amqp10"`},
	} {
		there.put(object.KindQueue, c.name, durable)
		here.link(c.name+"-out", client.LinkRunning, `"source": {"queue": "%s-out"}, "target": %s`, c.name, there.end(c.scheme, c.out))
		here.link(c.name+"-in", client.LinkRunning, `"source": %s, "target": {"queue": "%s-in"}`, there.end(c.scheme, c.in), c.name)
		messages, _ := here.consume(c.name + "-in")
		here.publish("", c.name+"-out", 0, 3000)
		if last := expect(t, messages, 0, 3000); last.MessageId != "2999" || fmt.Sprint(last.Headers["x-link-hops"]) != "2" {
			t.Errorf("%s: the last message has the id %q and the headers %v", c.name, last.MessageId, last.Headers)
		}
		here.awaitLink(c.name+"-in", "has counted", func(l client.Link) bool { return l.Moved == 3000 && l.Lag == 0 && l.Errors == 0 })
		here.awaitQueue(c.name+"-out", 0)
		there.awaitQueue(c.name, 0)
	}
}

func TestRefusedMessagesWaitOrAreDeadLettered(t *testing.T) {
	here, there := pair(t)
	there.put(object.KindQueue, "small", `{"durable": true, "arguments": {"x-max-length": 5, "x-overflow": "reject-publish"}}`)
	here.put(object.KindQueue, "q", `{"durable": true, "arguments": {"x-queue-type": "quorum", "x-delivery-limit": 1}}`)
	here.publish("", "q", 0, 8)
	const spec = `"source": {"queue": "q"}, "target": %s, "retrySeconds": 1`
	here.link("l", client.LinkRetrying, spec, there.end("amqp", `"queue": "small"`))
	l := here.awaitLink("l", "has tried again", func(l client.Link) bool { return l.Errors >= 3 })
	if l.Moved != 5 || l.Lag != 3 || !strings.Contains(l.Error, "full") {
		t.Errorf("while the target is full: %+v", l.LinkProgress)
	}

	here.link("l", client.LinkRunning, spec+`, "maxAttempts": 2, "deadLetterQueue": "dead"`, there.end("amqp", `"queue": "small"`))
	here.awaitQueue("dead", 3)
	here.awaitQueue("q", 0)
	messages, _ := here.consume("dead")
	if m := process.Receive(t, "a dead letter", messages); !strings.Contains(fmt.Sprint(m.Headers["x-link-error"]), "full") {
		t.Errorf("a dead letter has the headers %v", m.Headers)
	}
}

func TestAMessageThatClosesTheChannelIsFound(t *testing.T) {
	here, there := pair(t)
	there.put(object.KindExchange, "x", `{"type": "fanout", "durable": true}`)
	there.put(object.KindQueue, "q", durable)
	there.put(object.KindBinding, "", `{"source": "x", "destinationType": "queue", "destination": "q"}`)
	there.put(object.KindTopicPolicy, "small", `{"filter": "#", "maxPayloadBytes": 2}`)
	here.put(object.KindQueue, "q", durable)
	here.publish("", "q", 98, 101)
	here.publish("", "q", 1, 3)
	here.link("l", client.LinkRunning, `"source": {"queue": "q"}, "target": %s, "deadLetterQueue": "dead"`, there.end("amqp", `"exchange": "x"`))
	here.awaitQueue("q", 0)
	messages, _ := here.consume("dead")
	expect(t, messages, 100, 101)
	here.awaitQueue("dead", 0)
}

func TestALinkMovesOnceAndDeletesItself(t *testing.T) {
	here, there := pair(t)
	there.put(object.KindQueue, "q", durable)
	there.publish("", "q", 0, 2500)
	for _, step := range []struct {
		limit      string
		here, left int
	}{{`, "maxMessages": 1200`, 1200, 1300}, {"", 2500, 0}} {
		here.put(object.KindLink, "l", fmt.Sprintf(`{"user": %q, "mode": "once", "source": %s, "target": {"queue": "q"}%s}`, user, there.end("amqp", `"queue": "q"`), step.limit))
		here.awaitLink("l", "is gone", func(l client.Link) bool { return l.Name == "" })
		here.awaitQueue("q", step.here)
		there.awaitQueue("q", step.left)
	}
	messages, _ := here.consume("q")
	expect(t, messages, 0, 2500)
}

func TestExchangesGatherWhileALinkIsPaused(t *testing.T) {
	here, there := pair(t)
	const spec = `"source": {"exchange": "amq.topic", "routingKey": "a.*"}, "target": %s, "selector": "JMSMessageID <> 'ID:1' AND JMSMessageID <> '1'", "paused": %v`
	here.link("l", client.LinkPaused, spec, there.end("amqp", `"queue": "q"`), true)
	here.awaitQueue("link:l", 0)
	poll.Within(here.patience).Succeeds(here, func() error {
		route, err := here.admin.Route(t.Context(), client.RouteRequest{Exchange: "amq.topic", RoutingKey: "a.b"})
		if err == nil && len(route.Queues) == 0 {
			err = fmt.Errorf("no route yet")
		}
		return err
	})
	here.publish("amq.topic", "a.b", 1, 5)
	here.publish("amq.topic", "c.d", 5, 6)
	here.awaitLink("l", "shows its lag", func(l client.Link) bool { return l.Lag == 4 })
	here.link("l", client.LinkRunning, spec, there.end("amqp", `"queue": "q"`), false)
	messages, _ := there.consume("q")
	expect(t, messages, 2, 5)
	here.delete(object.KindLink, "l")
	here.awaitQueue("link:l", -1)
}

func TestLoopsEndAtMaxHops(t *testing.T) {
	here, _ := start(t)
	here.link("ab", client.LinkRunning, `"source": {"queue": "a"}, "target": {"queue": "b"}, "maxHops": 4`)
	here.link("ba", client.LinkRunning, `"source": {"queue": "b"}, "target": {"queue": "a"}, "maxHops": 4`)
	here.publish("", "a", 0, 10)
	here.awaitLink("ab", "has ended the loop", func(l client.Link) bool { return l.Looped == 10 && l.Moved == 20 && l.SetAside == 10 })
	here.awaitQueue("a", 0)
	here.delete(object.KindLink, "ba")
	here.giveBack("a", 10)
	here.awaitQueue("b", 10)
}

func TestALinkHasTheRightsOfItsUser(t *testing.T) {
	here, there := pair(t)
	here.apply(object.Change{Object: process.Must(object.New(object.KindUser, "", "ann", object.UserSpec{Password: password}))})
	here.put(object.KindPermission, "ann", `{"configure": "^ann", "write": ".*", "read": "^ann"}`)
	here.put(object.KindQueue, "secret", durable)
	fails := func(name, text string) {
		t.Helper()
		here.awaitLink(name, "fails with "+text, func(l client.Link) bool { return l.State == client.LinkRetrying && strings.Contains(l.Error, text) })
	}
	here.put(object.KindLink, "steal", `{"user": "ann", "source": {"queue": "secret"}, "target": {"queue": "ann-loot"}}`)
	fails("steal", "secret")
	here.put(object.KindLink, "out", fmt.Sprintf(`{"user": "ann", "source": {"queue": "ann-a"}, "target": %s}`, there.end("amqp", `"queue": "q"`)))
	fails("out", "links.allowedNetworks")

	process.Must(here.channel().PublishWithDeferredConfirm("", "ann-a", false, false, amqp.Publishing{UserId: user})).Wait()
	here.put(object.KindLink, "out", `{"user": "ann", "source": {"queue": "ann-a"}, "target": {"urls": ["http://`+there.address("http")+`"]}, "maxAttempts": 1, "deadLetterQueue": "ann-dead"}`)
	here.awaitQueue("ann-dead", 1)
	letters, _ := here.consume("ann-dead")
	if m := process.Receive(t, "a dead letter", letters); m.UserId != "" {
		t.Errorf("a link of ann has published as %q", m.UserId)
	}

	here.put(object.KindLink, "own", `{"user": "ann", "source": {"queue": "ann-b"}, "target": {"queue": "ann-c"}}`)
	here.awaitLink("own", "runs", func(l client.Link) bool { return l.State == client.LinkRunning })
	here.put(object.KindPermission, "ann", `{"configure": "^ann", "write": ".*", "read": "^nothing"}`)
	fails("own", "ann-b")
	here.apply(object.Change{Object: object.Object{Key: object.Key{Kind: object.KindUser, Name: "ann"}}, Delete: object.DeleteAlways})
	here.awaitLink("own", "is paused, and cannot act as the next ann", func(l client.Link) bool { return l.Spec.Paused && strings.Contains(l.Error, `as user "ann"`) })
}

func TestMessagesFollowTheConsumers(t *testing.T) {
	here, there := pair(t)
	here.link("l", client.LinkIdle, `"mode": "follow-consumers", "source": %s, "target": {"queue": "q"}`, there.end("amqp", `"queue": "q"`))
	here.publish("", "q", 0, 100)
	messages, stop := there.consume("q")
	expect(t, messages, 0, 100)
	stop()
	here.awaitLink("l", "is idle", func(l client.Link) bool { return l.State == client.LinkIdle })
	there.publish("", "q", 100, 200)
	messages, _ = here.consume("q")
	if last := expect(t, messages, 100, 200); len(last.Headers) > 0 {
		t.Errorf("a message has got the headers %v", last.Headers)
	}
	here.awaitLink("l", "has moved each message once", func(l client.Link) bool { return l.Moved == 200 && l.Errors == 0 })
}

func TestAnUnreadableMessageCostsNoOthers(t *testing.T) {
	here, there := pair(t, "--config", writeFile(t, "limits: {messageBytes: 1024}\n"))
	for name, fields := range map[string]string{"amqp091": `"queue": "amqp091"`, "amqp10": `"protocol": "amqp10", "address": "/queues/amqp10"`} {
		there.put(object.KindQueue, name, durable)
		there.publish("", name, 0, 5)
		process.Must(there.channel().PublishWithDeferredConfirm("", name, false, false, amqp.Publishing{Body: make([]byte, 300_000)})).Wait()
		there.publish("", name, 5, 10)
		const spec = `"source": %s, "target": {"queue": %q}, "dropRefused": %v`
		here.link(name, client.LinkRetrying, spec, there.end("amqp", fields), name, false)
		there.awaitQueue(name, 6)
		here.awaitLink(name, "has moved what came before", func(l client.Link) bool {
			return l.Moved == 5 && l.Errors == 1 && strings.Contains(l.Error, "limits.messageBytes")
		})
		here.link(name, client.LinkRunning, spec, there.end("amqp", fields), name, true)
		messages, _ := here.consume(name)
		expect(t, messages, 0, 10)
		there.awaitQueue(name, 0)
	}
}

func TestMessagesLeaveTheTimeToLiveOfTheirQueue(t *testing.T) {
	here, _ := start(t)
	here.link("l", client.LinkRunning, `"source": {"queue": "a", "queueArguments": {"x-message-ttl": 60000}}, "target": {"topic": "t"}`)
	messages := make(chan *paho.Publish, 1)
	c := paho.NewClient(paho.ClientConfig{Conn: process.Must(net.Dial("tcp", here.address("mqtt"))), OnPublishReceived: []func(paho.PublishReceived) (bool, error){
		func(r paho.PublishReceived) (bool, error) { messages <- r.Packet; return true, nil },
	}})
	process.Must(c.Connect(t.Context(), &paho.Connect{CleanStart: true, Username: user, UsernameFlag: true, Password: []byte(password), PasswordFlag: true}))
	defer c.Disconnect(new(paho.Disconnect)) //nolint:errcheck // the test is over
	process.Must(c.Subscribe(t.Context(), &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{Topic: "t", QoS: 1}}}))
	here.publish("", "a", 0, 1)
	if expiry := process.Receive(t, "the message", messages).Properties.MessageExpiry; expiry != nil {
		t.Errorf("the message expires in %d s", *expiry)
	}
}

func TestAChangedLinkLosesItsFormerBinding(t *testing.T) {
	here, there := pair(t)
	for _, key := range []string{"old", "new"} {
		here.link("l", client.LinkRunning, `"source": %s, "target": {"queue": "q"}`, there.end("amqp", `"exchange": "amq.direct", "routingKey": "`+key+`"`))
	}
	there.publish("amq.direct", "old", 0, 1)
	there.publish("amq.direct", "new", 1, 2)
	messages, _ := here.consume("q")
	expect(t, messages, 1, 2)

	here.put(object.KindLink, "l", fmt.Sprintf(`{"user": %q, "source": %s, "paused": true}`, user, there.end("amqp", `"exchange": "amq.direct"`)))
	here.delete(object.KindLink, "l") // before the change has started it again
	poll.Within(there.patience).Succeeds(there, func() error {
		page, err := there.admin.ListQueues(t.Context(), client.Query{})
		if err == nil && len(page.Items) > 0 {
			err = fmt.Errorf("queue %q is left", page.Items[0].Name)
		}
		return err
	})
}

func TestAMissingQueueIsAnError(t *testing.T) {
	here, there := pair(t)
	here.put(object.KindQueue, "q", durable)
	here.publish("", "q", 0, 3)
	for name, spec := range map[string]string{
		"remote": `"source": {"queue": "q"}, "target": ` + there.end("amqp", ""),
		"local":  `"source": {"queue": "q"}, "target": {"routingKey": "typo"}`,
		"once":   `"mode": "once", "source": ` + there.end("amqp", `"queue": "typo"`) + `, "target": {"queue": "q"}`,
	} {
		here.link(name, client.LinkRetrying, "%s", spec)
		here.awaitLink(name, "names the queue", func(l client.Link) bool { return l.Moved == 0 && strings.Contains(l.Error, "no queue") })
		here.delete(object.KindLink, name)
	}
	here.awaitQueue("q", 3)
}
