package server

import (
	"errors"
	"strings"
	"testing"

	goamqp "github.com/Azure/go-amqp"
	"github.com/eclipse/paho.golang/paho"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (b *managed) onlyConnection() client.Connection {
	b.t.Helper()
	all := must(b.root.ListConnections(b.t.Context(), client.Query{})).Items
	if len(all) != 1 {
		b.t.Fatalf("connections are %+v", all)
	}
	return all[0]
}

func TestManagementOfAMQP091(t *testing.T) {
	b, ctx := startManaged(t), t.Context()
	conn := b.dialAMQP("app")
	ch := must(conn.Channel())
	must(ch.QueueDeclare("q", false, false, true, false, nil))
	check(t, errors.Join(ch.Qos(7, 0, false), ch.Confirm(false), must(conn.Channel()).Tx()))
	deliveries := must(ch.Consume("q", "tag", false, false, false, false, nil))
	publish := func(key string, mandatory bool) {
		must(ch.PublishWithDeferredConfirm("", key, mandatory, false, amqp.Publishing{})).Wait()
	}
	publish("q", false)
	publish("none", false)
	publish("none", true)
	check(t, receive(t, deliveries).Nack(false, true))
	again := receive(t, deliveries)

	c := b.onlyConnection()
	equal(t, "connection", []any{c.Name, c.Protocol, c.Local, c.HeartbeatSeconds, c.Channels, c.Mechanism, c.ReceivedBytes > 0, c.SentBytes > 0},
		[]any{"worker", "AMQP 0-9-1", b.address("amqp"), 30, 2, "PLAIN", true, true})
	channels := must(b.root.ListChannels(ctx, client.Query{Connection: c.ID})).Items
	equal(t, "channels", []any{channels[0].Prefetch, channels[0].Unacked, channels[0].Consumers, channels[0].Confirm, channels[1].Transactional}, []any{7, 1, 1, true, true})
	details := must(b.root.Queue(ctx, "", "q"))
	equal(t, "owner of the queue", details.Queue.Connection, c.ID)
	equal(t, "consumers", details.Consumers, []client.Consumer{{
		VirtualHost: "/", Queue: "q", Tag: "tag", Connection: c.ID, Channel: 1, Protocol: c.Protocol, User: "app", Peer: c.Peer, Local: c.Local,
		AckRequired: true, Active: true, Prefetch: 7, Unacked: 1,
	}})
	equal(t, "purge of an exclusive queue", statusOf(b.root.Purge(ctx, "", "q")), 409)

	check(t, again.Ack(false))
	_, _, err := ch.Get("q", true)
	check(t, err)
	closed := conn.NotifyClose(make(chan *amqp.Error, 1))
	check(t, b.root.CloseConnection(ctx, c.ID, "maintenance"))
	e := receive(t, closed)
	equal(t, "close", []any{e.Code, e.Reason}, []any{320, "CONNECTION_FORCED - maintenance"})
	eventually(t, "end of the connection", func() bool { return b.management.Counters().ConnectionsClosed == 1 })
	equal(t, "counters", *must(b.root.Status(ctx)).Counters, client.Counters{
		Received: 3, ReceivedToConfirm: 3, Confirmed: 3, Routed: 1, UnroutableDropped: 1, UnroutableReturned: 1, Delivered: 2, DeliveredManualAck: 2,
		Redelivered: 1, Acknowledged: 1, GetEmpty: 1, ConnectionsOpened: 1, ConnectionsClosed: 1, ChannelsOpened: 2, ChannelsClosed: 2,
		QueuesDeclared: 1, QueuesCreated: 1, QueuesDeleted: 1,
	})
}

func TestManagementOfAMQP10(t *testing.T) {
	b, ctx := startManaged(t), t.Context()
	b.put(object.KindQueue, "/", "q", durable)
	conn := must(goamqp.Dial(ctx, "amqp://"+b.address("amqp"), &goamqp.ConnOptions{
		SASLType: goamqp.SASLTypePlain("app", "pw"), ContainerID: "box", Properties: map[string]any{"product": "test"},
	}))
	defer conn.Close() //nolint:errcheck // the broker has closed it
	session := must(conn.NewSession(ctx, nil))
	sent := &goamqp.Message{Data: [][]byte{[]byte("ten")}, ApplicationProperties: map[string]any{"n": int64(10)}}
	check(t, must(session.NewSender(ctx, "/queues/q", nil)).Send(ctx, sent, nil))
	m := must(b.root.Get(ctx, client.GetRequest{Queue: "q"}))[0]
	equal(t, "message", []any{m.Protocol, m.Payload, m.Properties.Headers["n"]}, []any{"amqp10", "ten", int64(10)})
	must(must(session.NewReceiver(ctx, "/queues/q", &goamqp.ReceiverOptions{Name: "link"})).Receive(ctx, nil))

	c := b.onlyConnection()
	equal(t, "connection", []any{c.Name, c.Protocol, c.Properties}, []any{"box", "AMQP 1.0", object.Arguments{"product": "test"}})
	ch := must(b.root.ListChannels(ctx, client.Query{})).Items[0]
	equal(t, "session", []any{ch.Consumers, ch.Unacked}, []any{1, 1})
	consumer := must(b.root.ListConsumers(ctx, client.Query{Connection: c.ID})).Items[0]
	equal(t, "consumer", []any{consumer.Tag, consumer.Credit != nil}, []any{"link", true})

	check(t, b.root.CloseConnection(ctx, c.ID, strings.Repeat("é", 1000)))
	receive(t, conn.Done())
	var e *goamqp.ConnError
	if !errors.As(conn.Err(), &e) || e.RemoteErr == nil || e.RemoteErr.Condition != goamqp.ErrCondConnectionForced {
		t.Errorf("connection ended with %v", conn.Err())
	}
}

func TestManagementOfMQTT(t *testing.T) {
	const administrativeAction = byte(0x98)
	b, ctx := startManaged(t), t.Context()
	device, closed := b.dialMQTT("maker", "a/b")
	must(device.Subscribe(ctx, &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{Topic: "t/#", QoS: 1}}}))
	c := b.onlyConnection()
	equal(t, "connection", []any{c.Name, c.Protocol, c.HeartbeatSeconds}, []any{"a/b", "MQTT 5.0", 45})
	equal(t, "session", must(b.root.ListSessions(ctx, client.Query{})).Items, []client.Session{{
		VirtualHost: "/", ClientID: "a/b", User: "maker", Connection: c.ID, Persistent: true, ExpirySeconds: 60,
		Subscriptions: []client.Subscription{{Filter: "t/#", QoS: 1}},
	}})
	for sessions, want := range map[bool]int{false: 0, true: 1} {
		q := client.Query{Sessions: sessions}
		equal(t, "queues, bindings and consumers",
			[]int{must(b.root.ListQueues(ctx, q)).Total, must(b.root.ListBindings(ctx, q)).Total, must(b.root.ListConsumers(ctx, q)).Total}, []int{want, want, want})
	}
	equal(t, "route", must(b.root.Route(ctx, client.RouteRequest{Topic: "t/1"})).Queues, []string{"mqtt-subscription-a/b"})
	equal(t, "subscriptions", len(must(b.root.Queue(ctx, "", "mqtt-subscription-a/b")).Bindings), 1)

	check(t, b.root.CloseConnection(ctx, c.ID, "bye"))
	d := receive(t, closed)
	equal(t, "close", []any{d.ReasonCode, d.Properties.ReasonString}, []any{administrativeAction, "bye"})
	eventually(t, "end of the connection", func() bool { return must(b.root.Session(ctx, "", "a/b")).Connection == 0 })

	_, closed = b.dialMQTT("maker", "a/b")
	check(t, b.as("maker").EndSession(ctx, "", "a/b"))
	equal(t, "end of the session", receive(t, closed).ReasonCode, administrativeAction)
	equal(t, "ended session", statusOf(b.root.Session(ctx, "", "a/b")), 404)
}

func TestManagementShowsBlockedPublishers(t *testing.T) {
	b, ctx := startManaged(t, func(c *config.Config) { c.Limits.MemoryBytes, c.Limits.BacklogBytes = 1<<20, 1<<20 }), t.Context()
	must(b.root.DeclareQueue(ctx, "", "q", object.QueueSpec{}))
	must(b.root.DeclareQueue(ctx, "", "other", object.QueueSpec{}))
	ch := must(b.dialAMQP("app").Channel())
	check(t, ch.Publish("", "q", false, false, amqp.Publishing{Body: make([]byte, 2<<20)}))
	eventually(t, "a full backlog", func() bool {
		large := must(b.root.Status(ctx)).Node.Backlogs
		return len(large) == 1 && large[0].Queue == "q" && large[0].Full
	})
	check(t, ch.Publish("", "q", false, false, amqp.Publishing{}))
	eventually(t, "the block", func() bool { return b.onlyConnection().Blocked == client.BlockedByBacklog })
	equal(t, "publish to the full backlog", statusOf(b.root.Publish(ctx, client.PublishRequest{RoutingKey: "q"})), 503)
	must(b.root.Publish(ctx, client.PublishRequest{RoutingKey: "other"}))
	must(b.root.Purge(ctx, "", "q"))
	eventually(t, "end of the block", func() bool { return b.onlyConnection().Blocked == "" })
}
