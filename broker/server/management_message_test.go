package server

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var errEnough = errors.New("enough")

// fill publishes messages whose payloads are their numbers.
func (b *managed) fill(queue string, n int) {
	for i := range n {
		must(b.root.Publish(b.t.Context(), client.PublishRequest{RoutingKey: queue, Payload: strconv.Itoa(i)}))
	}
}

// payloads returns those of a get, with spaces between them.
func (b *managed) payloads(queue string, count int, mode client.AckMode) string {
	var all []string
	for _, m := range must(b.root.Get(b.t.Context(), client.GetRequest{Queue: queue, Count: count, AckMode: mode})) {
		all = append(all, m.Payload)
	}
	return strings.Join(all, " ")
}

func TestManagementPublish(t *testing.T) {
	b, ctx := startManaged(t), t.Context()
	b.put(object.KindQueue, "/", "q", durable)
	b.put(object.KindQueue, "/", "copy", durable)
	must(b.root.Bind(ctx, "", toQueue("amq.topic", "q", "t.#")))

	p := client.Properties{
		ContentType: "a/b", DeliveryMode: 2, Priority: 3, MessageID: "id", UserID: "root", Timestamp: 5, Expiration: "600000",
		Headers: object.Arguments{"n": int64(1), "nested": map[string]any{"list": []any{true}}, "BCC": []any{"copy"}},
	}
	r := client.PublishRequest{RoutingKey: "q", Properties: &p, Payload: "/wAB", PayloadEncoding: client.Base64}
	equal(t, "published", must(b.root.Publish(ctx, r)), client.Published{Routed: true, Queues: 2})
	delete(p.Headers, "BCC")
	equal(t, "message", must(b.root.Get(ctx, client.GetRequest{Queue: "q", AckMode: client.Ack, Truncate: 1})), []client.Message{{
		Protocol: "amqp091", RoutingKey: "q", Topic: "q", QoS: 1, Properties: p, Payload: "/w==", PayloadEncoding: client.Base64, PayloadBytes: 3, Truncated: true,
	}})
	d, _, err := must(b.dialAMQP("app").Channel()).Get("copy", true)
	equal(t, "message of a client", []any{d.Body, d.MessageId, err}, []any{[]byte{255, 0, 1}, "id", nil})

	five := &client.MQTTProperties{UTF8: true, ContentType: "text/plain", ResponseTopic: "r", CorrelationData: []byte{0}, UserProperties: []client.UserProperty{{Name: "k", Value: "v"}}}
	must(b.root.Publish(ctx, client.PublishRequest{Topic: "t/1", QoS: 1, MQTT: five, Payload: "hi"}))
	m := must(b.root.Get(ctx, client.GetRequest{Queue: "q"}))[0]
	equal(t, "message of MQTT", []any{m.Protocol, m.RoutingKey, m.Payload, m.MQTT, m.Properties.Headers["k"]}, []any{"mqtt", "t.1", "hi", five, "v"})
	equal(t, "unroutable", must(b.root.Publish(ctx, client.PublishRequest{RoutingKey: "none"})), client.Published{})

	long := strings.Repeat("x", 256)
	for want, requests := range map[int][]client.PublishRequest{
		400: {
			{Payload: "!", PayloadEncoding: client.Base64}, {PayloadEncoding: "hex"}, {RoutingKey: long}, {Retain: true}, {Topic: "a/#"}, {Topic: "a", QoS: 3},
			{Topic: "a", Exchange: "x"}, {Topic: "a", MQTT: &client.MQTTProperties{ContentType: "\x00"}},
			{Properties: &client.Properties{UserID: "ann"}}, {Properties: &client.Properties{Expiration: "soon"}}, {Properties: &client.Properties{Type: long}},
			{Properties: &client.Properties{Headers: object.Arguments{"a": map[string]any{long: 1}}}},
			{Properties: &client.Properties{Headers: object.Arguments{"a": strings.Repeat(long, 1000)}}},
		},
		403: {{Topic: "$SYS/broker/uptime"}},
		404: {{Exchange: "none"}},
	} {
		for i, r := range requests {
			equal(t, "bad request "+strconv.Itoa(i), statusOf(b.root.Publish(ctx, r)), want)
		}
	}
}

func TestManagementGet(t *testing.T) {
	b := startManaged(t)
	b.put(object.KindQueue, "/", "dead", durable)
	b.put(object.KindQueue, "/", "q", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}})
	b.fill("q", 4)
	equal(t, "requeue", b.payloads("q", 9, client.AckRequeue), "0 1 2 3")
	equal(t, "reject and requeue", b.payloads("q", 2, client.RejectRequeue), "0 1")
	equal(t, "ack", b.payloads("q", 2, client.Ack), "0 1")
	equal(t, "reject", b.payloads("q", 1, client.Reject), "2")
	equal(t, "rest", b.payloads("q", 9, ""), "3")
	eventually(t, "dead letter", func() bool { return b.payloads("dead", 9, "") == "2" })
	equal(t, "unknown mode", statusOf(b.root.Get(t.Context(), client.GetRequest{Queue: "q", AckMode: "peek"})), 400)
}

func TestManagementGetUsesUpNoDeliveryLimit(t *testing.T) {
	b := startManaged(t)
	b.put(object.KindQueue, "/", "q", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-delivery-limit": 0}})
	b.fill("q", 1)
	for _, mode := range []client.AckMode{client.RejectRequeue, client.AckRequeue, client.Ack} {
		equal(t, string(mode), b.payloads("q", 1, mode), "0")
	}
}

func TestManagementMove(t *testing.T) {
	b, ctx := startManaged(t), t.Context()
	b.put(object.KindQueue, "/", "from", durable)
	b.put(object.KindQueue, "/", "small", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-max-length": 3, "x-overflow": "reject-publish"}})
	must(b.root.DeclareQueue(ctx, "", "transient", object.QueueSpec{}))
	b.fill("from", 600)

	equal(t, "move of two", must(b.root.Move(ctx, client.MoveRequest{From: "from", To: "small", Count: 2})), client.Moved{Messages: 2})
	if moved := must(b.root.Move(ctx, client.MoveRequest{From: "from", To: "small"})); moved.Messages != 1 || moved.Problem == "" {
		t.Errorf("move into a full queue: %+v", moved)
	}
	equal(t, "target", b.payloads("small", 9, ""), "0 1 2")
	equal(t, "move to no queue", statusOf(b.root.Move(ctx, client.MoveRequest{From: "from", To: "none"})), 404)
	equal(t, "move to itself", statusOf(b.root.Move(ctx, client.MoveRequest{From: "from", To: "from"})), 400)
	equal(t, "move of the rest", must(b.root.Move(ctx, client.MoveRequest{From: "from", To: "transient"})), client.Moved{Messages: 597})
	m := must(b.root.Get(ctx, client.GetRequest{Queue: "transient"}))[0]
	equal(t, "first moved message", []any{m.Payload, m.RoutingKey, m.Remaining}, []any{"3", "from", 596})
	equal(t, "source", must(b.root.Queue(ctx, "", "from")).Queue.Messages, 0)
}

func TestManagementRetained(t *testing.T) {
	b, ctx := startManaged(t, func(c *config.Config) { c.MQTT.Subscribe = "filter" }), t.Context()
	for _, name := range []string{"b/1", "a/2", "a/1", "c/1"} {
		must(b.root.Publish(ctx, client.PublishRequest{Topic: name, Retain: true, Payload: name}))
	}
	topics := func(c *client.Client, q client.Query) (all []string) {
		for _, m := range must(c.ListRetained(ctx, q)).Items {
			all = append(all, m.Topic)
		}
		return all
	}
	equal(t, "page", topics(b.root, client.Query{Filter: "+/1", Page: 2, PageSize: 1}), []string{"b/1"})
	equal(t, "search", topics(b.root, client.Query{Name: "A/"}), []string{"a/1", "a/2"})

	narrow := everything
	narrow.Topics = []object.TopicRule{{Filter: "a/#", Publish: true, Subscribe: true}, {Filter: "b/#", Subscribe: true}}
	b.put(object.KindPermission, "/", "ann", narrow)
	equal(t, "permitted topics", topics(b.as("ann"), client.Query{}), []string{"a/1", "a/2", "b/1"})
	equal(t, "deletion by filter", must(b.as("ann").DeleteRetained(ctx, "", "#")), client.Removed{Messages: 2, Refused: 1})
	equal(t, "deletion of a topic", must(b.root.DeleteRetained(ctx, "", "c/1")), client.Removed{Messages: 1})
	equal(t, "deletion without a filter", statusOf(b.root.DeleteRetained(ctx, "", "")), 400)
	equal(t, "rest", topics(b.root, client.Query{}), []string{"b/1"})
}

func TestManagementSubscribe(t *testing.T) {
	b, ctx := startManaged(t), t.Context()
	var got []string
	err := b.as("maker").Subscribe(ctx, "", "t/+", 0, func(e client.LiveEvent) error {
		if e.Message == nil && got == nil {
			must(b.root.Publish(ctx, client.PublishRequest{Exchange: "amq.topic", RoutingKey: "t.1", Payload: "hi"}))
		} else if e.Message != nil {
			got = append(got, e.Message.Topic, e.Message.Payload)
			b.put(object.KindPermission, "/", "maker", object.PermissionSpec{})
		}
		return nil
	})
	equal(t, "messages", got, []string{"t/1", "hi"})
	if !strings.Contains(err.Error(), "may not read") {
		t.Errorf("stream ended with %v", err)
	}
}
