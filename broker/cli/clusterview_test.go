package cli

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/paho"
	mqtt "github.com/eclipse/paho.mqtt.golang"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/internal/testkit/web"
)

// request returns the body of a response of the node's HTTP APIs.
func (m *member) request(method, path string) string {
	m.t.Helper()
	return web.Call(m.t, method, "http://guest:guest@"+m.http+path, "").Body
}

// sumSeries adds up each series over some nodes.
func sumSeries(nodes ...*member) map[string]float64 {
	sums := map[string]float64{}
	for _, m := range nodes {
		for line := range strings.Lines(m.request("GET", "/metrics") + m.request("GET", "/metrics/queues") + m.request("GET", "/metrics/detailed?family=queue_coarse_metrics")) {
			series, text, _ := strings.Cut(strings.TrimSpace(line), " ")
			if value, err := strconv.ParseFloat(text, 64); err == nil {
				sums[series] += value
			}
		}
	}
	return sums
}

// awaitSums waits until the series of some nodes add up to the wanted values.
func awaitSums(t *testing.T, want map[string]float64, nodes ...*member) {
	t.Helper()
	poll.Within(waitTimeout).Succeeds(t, func() error {
		sums := sumSeries(nodes...)
		var wrong []string
		for series, value := range want {
			if got, there := sums[series]; !there || got != value {
				wrong = append(wrong, fmt.Sprintf("%s is %v, want %v", series, got, value))
			}
		}
		if wrong != nil {
			return fmt.Errorf("sums over the nodes: %q", wrong)
		}
		return nil
	})
}

func TestMonitoringOfACluster(t *testing.T) {
	t.Parallel()
	a, b, c := newCluster(t)
	conn, err := b.dial()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close() //nolint:errcheck // the test is over
	ch, err := conn.Channel()
	if err == nil {
		_, err = ch.QueueDeclare("orders", true, false, false, false, amqp.Table{"x-max-length": 3})
	}
	if err != nil {
		t.Fatal(err)
	}
	publishTwo := func() {
		for range 2 {
			a.expect(0, "published", "pub", "--queue", "orders", "hello")
		}
	}
	publishTwo()
	totals := map[string]float64{
		"turnstone_queues": 1, "turnstone_queue_messages_ready": 2, "rabbitmq_queue_messages_ready": 2, "turnstone_cluster_leaderships": 3,
		`turnstone_queue_ready{queue="orders",vhost="/"}`: 2, `rabbitmq_detailed_queue_messages_ready{vhost="/",queue="orders"}`: 2,
		"turnstone_cluster_groups_leaderless": 0, "turnstone_cluster_groups_behind": 0, "turnstone_cluster_lag_bytes": 0,
	}
	// A young cluster still balances its leaderships, and a new leader counts again what its predecessor had not committed. So the
	// round is repeated until it has counted exactly one discard and one acknowledgement.
	poll.Within(waitTimeout).Succeeds(t, func() error {
		before := sumSeries(a, b, c)
		publishTwo()
		if d, ok, err := ch.Get("orders", false); !ok || d.Ack(false) != nil {
			t.Fatal(ok, err)
		}
		awaitSums(t, totals, a, b, c)
		after := sumSeries(a, b, c)
		for _, series := range []string{"turnstone_messages_overflowed_total", "rabbitmq_global_messages_acknowledged_total"} {
			if growth := after[series] - before[series]; growth != 1 {
				return fmt.Errorf("%s has grown by %v, want 1", series, growth)
			}
		}
		return nil
	})
	awaitSums(t, map[string]float64{
		"turnstone_cluster_lease": 3, "turnstone_cluster_members_responding": 9,
		`turnstone_peer_responds{member="c"}`: 2, `turnstone_clock_skew_seconds{member="c"}`: 0,
	}, a, b, c)
	if m := a.awaitMembers(`"clients":1`).Members[1]; m.Name != "b" || m.Clients != 1 || m.Version == "" {
		t.Errorf("the second member is %+v", m)
	}

	c.kill()
	awaitSums(t, totals, a, b)
	awaitSums(t, map[string]float64{
		"turnstone_cluster_members": 3, "turnstone_cluster_members_responding": 2, `turnstone_peer_responds{member="c"}`: 0,
		"rabbitmq_unreachable_cluster_peers_count": 1,
	}, a)
	a.awaitReadiness("")
	a.expect(0, "healthy; warning: member c does not respond", "status")
	a.expect(0, "WARNING: member c does not respond", "top", "--once")
	if nodes := a.request("GET", "/api/nodes?columns=name,running"); !strings.Contains(nodes, `{"name":"turnstone@c","running":false}`) {
		t.Errorf("RabbitMQ's nodes are %s", nodes)
	}
}

func TestCloseConnectionsOfAllNodes(t *testing.T) {
	t.Parallel()
	a, b, c := newCluster(t)
	connect := func(m *member, name string) (expectClosed func()) {
		conn, err := amqp.DialConfig("amqp://guest:guest@"+m.amqp, amqp.Config{Properties: amqp.Table{"connection_name": name}})
		if err != nil {
			t.Fatal(err)
		}
		closed := conn.NotifyClose(make(chan *amqp.Error, 1))
		return func() {
			t.Helper()
			if e := <-closed; e == nil || e.Code != amqp.ConnectionForced {
				t.Errorf("connection %s has ended with %v", name, e)
			}
			poll.Within(waitTimeout).Succeeds(t, func() error {
				if list := m.request("GET", "/v1/list/connections?name="+name); strings.Contains(list, name) {
					return errors.New(list)
				}
				return nil
			})
		}
	}
	byID := connect(b, "first")
	id := strings.TrimSpace(b.expect(0, "", "connections", "-o", "name"))
	byName, here, there := connect(c, "second"), connect(a, "third"), connect(b, "fourth")
	a.expect(0, "closed connection "+id, "connections", "close", id)
	byID()
	a.expect(1, "no connection "+id, "connections", "close", id)
	a.expect(0, "closed 1 connection", "connections", "close", "--name", "second")
	byName()
	a.expect(0, "closed 0 connections", "connections", "close", "--of", "other")
	if answer := a.request("DELETE", "/v1/connections"); !strings.Contains(answer, "or set all") {
		t.Errorf("a request without a selector: %s", answer)
	}
	a.expect(0, "closed 2 connections", "connections", "close", "--of", "guest")
	here()
	there()

	last := connect(b, "fifth")
	c.kill()
	poll.Within(waitTimeout).Succeeds(t, func() error { // the node may only have paused, and keeps its clients for that long
		answer := a.request("DELETE", "/api/connections/username/guest")
		if answer == "" {
			return nil
		}
		if !strings.Contains(answer, "try again") {
			t.Fatalf("RabbitMQ's API after the loss of a node: %s", answer)
		}
		return errors.New(answer)
	})
	last()
}

func TestEndSessionOfAnotherNode(t *testing.T) {
	t.Parallel()
	a, b, _ := newCluster(t)
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", b.mqtt)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close() //nolint:errcheck // the test is over
	ended := make(chan *paho.Disconnect, 1)
	device := paho.NewClient(paho.ClientConfig{Conn: conn, OnServerDisconnect: func(d *paho.Disconnect) { ended <- d }})
	if _, err := device.Connect(t.Context(), &paho.Connect{ClientID: "pump", CleanStart: true}); err != nil {
		t.Fatal(err)
	}
	poll.Within(waitTimeout).Succeeds(t, func() error {
		if session := a.request("GET", "/v1/session?clientID=pump"); !strings.Contains(session, `"connection":`) {
			return errors.New(session)
		}
		return nil
	})
	a.expect(0, "deleted session", "sessions", "delete", "pump")
	if d := <-ended; d.ReasonCode != 0x98 {
		t.Errorf("the connection has ended with %#x: %s", d.ReasonCode, d.Properties.ReasonString)
	}
}

func TestTakeoverAtTheConnectionLimit(t *testing.T) {
	t.Parallel()
	a, b, c := newCluster(t)
	a.expect(0, "", "vhosts", "set", "/", "--max-connections", "1")
	connect := func(m *member, clientID string) error {
		device := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + m.mqtt).SetClientID(clientID).SetCleanSession(false).
			SetProtocolVersion(4).SetAutoReconnect(false))
		t.Cleanup(func() { device.Disconnect(0) })
		token := device.Connect()
		token.Wait()
		return token.Error()
	}
	for _, m := range []*member{a, b, c} {
		if err := connect(m, "pump"); err != nil {
			t.Fatalf("through %s: %v", m.name, err)
		}
	}
	awaitSums(t, map[string]float64{"turnstone_sessions": 1, "turnstone_consumers": 1, "rabbitmq_connections": 1}, a, b, c)
	a.awaitMembers(`"clients":1`)
	id := strings.TrimSpace(c.expect(0, "", "connections", "-o", "name"))
	poll.Within(waitTimeout).Succeeds(t, func() error {
		if session := a.request("GET", "/v1/session?clientID=pump"); !strings.Contains(session, `"connection":`+id) {
			return fmt.Errorf("the session lacks connection %s: %s", id, session)
		}
		return nil
	})
	a.expect(1, "on this node", "connections", "show", id)
	a.expect(0, "each member of a cluster shows its own", "connections")
	a.expect(0, "Local connections", "status")
	if connect(a, "valve") == nil {
		t.Error("a second client is admitted")
	}
}
