// Package metrics_test checks the metrics under RabbitMQ's names from outside, with Prometheus' parser and query engine.
package metrics_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	amqp10 "github.com/Azure/go-amqp"
	mqtt "github.com/eclipse/paho.mqtt.golang"
	"github.com/prometheus/common/model"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

const user, password = "root", "secret"

type values = map[string]model.SampleValue

// start runs a broker that does not wait for the disk.
func start(t *testing.T) *process.Process {
	t.Helper()
	config := filepath.Join(t.TempDir(), "config.yaml")
	process.Check(t, os.WriteFile(config, []byte("storage: {durability: none}\n"), 0o600))
	return process.Start(t, []string{"amqp", "mqtt", "http", "metrics"}, "--config", config, "--user", user+":"+password)
}

func amqpURL(p *process.Process) string {
	return "amqp://" + user + ":" + password + "@" + p.Address("amqp")
}

func dial(p *process.Process) *amqp.Connection {
	c := process.Must(amqp.Dial(amqpURL(p)))
	p.Cleanup(func() { c.Close() }) //nolint:errcheck // the test may have closed it
	return c
}

// confirming opens a channel with confirmations and declares durable queues.
func confirming(p *process.Process, c *amqp.Connection, queues ...string) *amqp.Channel {
	ch := process.Must(c.Channel())
	process.Check(p, ch.Confirm(false))
	for _, name := range queues {
		process.Must(ch.QueueDeclare(name, true, false, false, false, nil))
	}
	return ch
}

const optional, mandatory = false, true

// publish publishes persistent messages, each after the confirmation of the one before.
func publish(p *process.Process, ch *amqp.Channel, key string, mandatory bool, n int) {
	p.Helper()
	ctx := p.Soon()
	for range n {
		c := process.Must(ch.PublishWithDeferredConfirm("", key, mandatory, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte("x")}))
		if !process.Must(c.WaitContext(ctx)) {
			p.Fatalf("a message to %q was refused", key)
		}
	}
}

// echoMQTT connects a client that subscribes, and gets its own message with QoS 1.
func echoMQTT(p *process.Process) mqtt.Client {
	wait := func(t mqtt.Token) {
		if !t.WaitTimeout(process.WaitTimeout) || t.Error() != nil {
			p.Fatalf("MQTT request did not succeed: %v", t.Error())
		}
	}
	c := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + p.Address("mqtt")).SetClientID("pump").SetUsername(user).SetPassword(password))
	wait(c.Connect())
	p.Cleanup(func() { c.Disconnect(0) })
	got := make(chan mqtt.Message, 1)
	wait(c.Subscribe("plant/pump", 1, func(_ mqtt.Client, m mqtt.Message) { got <- m }))
	wait(c.Publish("plant/pump", 1, false, "on"))
	process.Receive(p, "the MQTT message", got)
	return c
}

func TestDashboardQueriesReturnSeries(t *testing.T) {
	p := start(t)
	ch := confirming(p, dial(p), "orders")
	before := map[string]samples{"/metrics": scrape(p, "/metrics"), "/metrics/per-object": scrape(p, "/metrics/per-object")}
	publish(p, ch, "orders", optional, 5100) // one panel shows only logs of more than 5000 entries
	echoMQTT(p)
	for path, first := range before {
		second := scrape(p, path)
		node := second.named("rabbitmq_identity_info")[0].Metric
		variables := strings.NewReplacer("CLUSTER", string(node["rabbitmq_cluster"]), "ENDPOINT", string(node["rabbitmq_endpoint"]))
		all := queries()
		for i, q := range all {
			all[i] = variables.Replace(q)
		}
		t.Run(path, func(t *testing.T) { expectSeries(t, first, second, all) })
	}
}

func TestMessageCounts(t *testing.T) {
	p := start(t)
	ch := confirming(p, dial(p), "orders", "audit", "empty", "orders")
	publish(p, ch, "orders", optional, 10)
	publish(p, ch, "audit", optional, 4)
	publish(p, ch, "nowhere", optional, 3)
	publish(p, ch, "nowhere", mandatory, 2)
	get := func(queue string, autoAck bool) amqp.Delivery {
		d, _, err := ch.Get(queue, autoAck)
		process.Check(t, err)
		return d
	}
	get("empty", true)
	get("orders", true)
	process.Check(t, get("orders", false).Reject(true))
	process.Check(t, get("orders", false).Ack(false))
	process.Check(t, ch.Qos(3, 0, false))
	process.Must(ch.Consume("orders", "", false, false, false, false, nil))
	process.Must(ch.Consume("audit", "", true, false, false, false, nil))
	process.Must(ch.QueueDelete("empty", false, false, false))
	echoMQTT(p)

	const messages = "rabbitmq_global_messages_"
	await(p, "/metrics", values{
		messages + "received_total": 20, messages + "received_confirm_total": 20, messages + "confirmed_total": 20,
		messages + "routed_total": 15, messages + "unroutable_dropped_total": 3, messages + "unroutable_returned_total": 2,
		messages + "delivered_consume_manual_ack_total": 4, messages + "delivered_consume_auto_ack_total": 4,
		messages + "delivered_get_manual_ack_total": 2, messages + "delivered_get_auto_ack_total": 1, messages + "delivered_total": 11,
		messages + "get_empty_total": 1, messages + "redelivered_total": 1, messages + "acknowledged_total": 2,
		"rabbitmq_queue_messages_ready": 5, "rabbitmq_queue_messages_unacked": 3, "rabbitmq_queue_messages": 8,
		"rabbitmq_queues": 3, "rabbitmq_queues_declared_total": 4, "rabbitmq_consumers": 3,
		"rabbitmq_channel_consumers": 2, "rabbitmq_channel_messages_unacked": 3, "rabbitmq_consumer_prefetch": 3,
		"turnstone_messages_published_total": 20,
	})
	await(p, "/metrics/per-object", values{
		`rabbitmq_queue_messages_ready{queue="orders", vhost="/"}`:            5,
		`rabbitmq_queue_messages_unacked{queue="orders", vhost="/"}`:          3,
		`rabbitmq_queue_messages_published_total{queue="audit", vhost="/"}`:   4,
		`rabbitmq_queue_consumers{queue="mqtt-subscription-pump", vhost="/"}`: 1,
	})
}

func TestPublishersComeAndGo(t *testing.T) {
	p := start(t)
	c := dial(p)
	first, second := confirming(p, c, "orders"), confirming(p, c)
	confirming(p, c) // publishes nothing
	publish(p, first, "orders", optional, 2)
	publish(p, second, "orders", optional, 2)
	device := echoMQTT(p)
	conn := process.Must(amqp10.Dial(p.Soon(), amqpURL(p), nil))
	session := process.Must(conn.NewSession(p.Soon(), nil))
	process.Check(t, process.Must(session.NewSender(p.Soon(), "/queues/orders", nil)).Send(p.Soon(), amqp10.NewMessage([]byte("x")), nil))
	await(p, "/metrics", values{"rabbitmq_global_publishers": 4, "rabbitmq_channels": 4, "rabbitmq_connections": 3})

	process.Check(t, first.Close())
	process.Check(t, session.Close(p.Soon()))
	await(p, "/metrics", values{"rabbitmq_global_publishers": 2, "rabbitmq_channels": 2, "rabbitmq_channels_closed_total": 2})

	process.Check(t, c.Close())
	process.Check(t, conn.Close())
	device.Disconnect(uint(process.WaitTimeout.Milliseconds()))
	await(p, "/metrics", values{
		"rabbitmq_global_publishers": 0, "rabbitmq_connections": 0, "rabbitmq_connections_opened_total": 3, "rabbitmq_connections_closed_total": 3,
	})
}

func TestRaftGroups(t *testing.T) {
	p := start(t)
	ch := confirming(p, dial(p), "orders")
	before := scrape(p, "/metrics")
	publish(p, ch, "orders", optional, 10)
	after := scrape(p, "/metrics")
	for _, name := range []string{"last_written_index", "commit_index", "last_applied"} {
		if grown := after["rabbitmq_raft_"+name].Value - before["rabbitmq_raft_"+name].Value; grown < 9 { // the last one may be under way
			t.Errorf("%s has grown by %v with 10 commits", name, grown)
		}
	}
	if latency := after["rabbitmq_raft_commit_latency_seconds"].Value; latency <= 0 || float64(latency) > process.WaitTimeout.Seconds() {
		t.Errorf("commit latency is %v", latency)
	}
	groups, terms := scrape(p, "/metrics/per-object"), make(values)
	for _, group := range []string{"metadata", "shard-1"} {
		series := `rabbitmq_raft_term{queue="` + group + `"}`
		terms[series] = groups[series].Value + 1
	}
	p.Stop()
	p.Begin()
	await(p, "/metrics/per-object", terms)
}

func TestDetailed(t *testing.T) {
	p := start(t)
	const odd = "a\"b\\c{d}, \u202ee"
	confirming(p, dial(p), odd)
	for query, want := range map[string]int{
		"":                            0,
		"family=unknown&other=1":      0,
		"family=queue_coarse_metrics": 3,
		"family=queue_coarse_metrics&vhost=other":                           0,
		"family=queue_coarse_metrics&vhost=other&vhost=%2F":                 3,
		"family=queue_consumer_count&family=queue_metrics":                  2,
		"family=connection_coarse_metrics&family=channel_metrics&vhost=%2F": 6,
	} {
		all, got := scrape(p, "/metrics/detailed?"+query), 0
		for series, s := range all {
			if strings.HasPrefix(series, "rabbitmq_detailed_") {
				got++
			}
			if name, ok := s.Metric["queue"]; ok && name != odd {
				t.Errorf("%s: queue is called %q", query, name)
			}
		}
		if got != want || len(all) != want+2 || len(all.named("rabbitmq_identity_info")) != 1 {
			t.Errorf("%s: got %v, wanted %d series beside identity and build", query, all, want)
		}
	}
}

func TestListeners(t *testing.T) {
	p := start(t)
	expect := func(want int, method, scheme, path, user string) {
		t.Helper()
		if got, body := request(p, method, scheme, path, user); got != want {
			t.Errorf("%s %s on %s as %q: %d %.200s, wanted %d", method, path, scheme, user, got, body, want)
		}
	}
	for _, path := range []string{"/metrics", "/metrics/queues", "/metrics/per-object", "/metrics/detailed?family=ra_metrics&other=1"} {
		expect(http.StatusOK, http.MethodGet, "metrics", path, "")
		expect(http.StatusMethodNotAllowed, http.MethodPost, "metrics", path, "")
		expect(http.StatusUnauthorized, http.MethodGet, "http", path, "")
		expect(http.StatusOK, http.MethodGet, "http", path, user)
	}
	expect(http.StatusOK, http.MethodGet, "metrics", "/healthz", "")
	for _, path := range []string{"/", "/ui/", "/v1/queues", "/v1/openapi.json", "/api/definitions", "/metrics/other", "/metrics/../v1/queues"} {
		expect(http.StatusNotFound, http.MethodGet, "metrics", path, user)
	}
}
