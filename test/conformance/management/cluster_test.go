package management

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/internal/testkit/web"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// ask sends a request of the administrator to one node.
func ask(t *testing.T, n *loopback.Node, method, path, body string) string {
	t.Helper()
	return web.Call(t, method, "http://"+n.Address("http")+"/api/"+path, body, web.As("admin", password)).Body
}

// awaitOnAll waits until the response of each node matches a pattern, as mismatch describes it. It calls meanwhile between its attempts.
func awaitOnAll(t *testing.T, nodes []*loopback.Node, path, pattern string, meanwhile func()) {
	t.Helper()
	var want any
	process.Check(t, json.Unmarshal([]byte(pattern), &want))
	for _, n := range nodes {
		process.Patience.Every(100*time.Millisecond).Succeeds(t, func() error {
			var got any
			process.Check(t, json.Unmarshal([]byte(ask(t, n, "GET", path, "")), &got))
			if problem := mismatch(got, want); problem != "" {
				meanwhile()
				return fmt.Errorf("%s of node %s: response%s", path, n.Name, problem)
			}
			return nil
		})
	}
}

func TestEveryNodeAnswersForTheCluster(t *testing.T) {
	t.Parallel()
	nodes := process.StartCluster(t, []string{"amqp"}, "--user", "admin:"+password).Nodes
	var channels []*amqp.Channel
	for _, n := range nodes {
		conn := process.Must(amqp.Dial("amqp://admin:" + password + "@" + n.Address("amqp")))
		t.Cleanup(func() { conn.Close() }) //nolint:errcheck // its node may be gone
		ch := process.Must(conn.Channel())
		process.Check(t, ch.Confirm(false))
		process.Must(ch.QueueDeclare("q", true, false, false, false, nil))
		channels = append(channels, ch)
	}
	publish := func(ch *amqp.Channel) {
		process.Must(ch.PublishWithDeferredConfirm("", "q", false, false, amqp.Publishing{})).Wait()
	}
	for _, ch := range channels {
		publish(ch)
		publish(ch)
		got, _, err := ch.Get("q", false)
		process.Check(t, err)
		process.Check(t, got.Ack(false))
	}
	process.Check(t, channels[1].Qos(1, 0, false))
	process.Receive(t, "a delivery", process.Must(channels[1].Consume("q", "", false, false, false, false, nil)))

	idle := func() {}
	awaitOnAll(t, nodes, "overview", fmt.Sprintf(`{"cluster_name":"turnstone@%s",
		"object_totals":{"connections":3,"channels":3,"queues":1,"consumers":1},"queue_totals":{"messages_ready":2,"messages_unacknowledged":1},
		"message_stats":{"publish":6,"confirm":6,"get":3,"ack":3,"deliver":1,"deliver_no_ack":0,"deliver_get":4},
		"churn_rates":{"connection_created":3,"queue_declared":3,"queue_created":1},"listeners":[{},{},{},{},{},{}]}`, nodes[0].Name), idle)
	awaitOnAll(t, nodes, "nodes", `[{"mem_used":"<positive>"},{"mem_used":"<positive>"},{"mem_used":"<positive>"}]`, idle)
	awaitOnAll(t, nodes, "nodes/rabbit@"+nodes[2].Name, `{"name":"turnstone@`+nodes[2].Name+`"}`, idle)
	awaitOnAll(t, nodes, "healthchecks/node/rabbit@"+nodes[2].Name, `{"status":"ok"}`, idle)
	for _, path := range []string{"overview", "queues/%2F/q"} {
		awaitOnAll(t, nodes, path, `{"message_stats":{"publish_details":{"rate":"<positive>"}}}`, func() { publish(channels[0]) })
	}

	equal(t, "response to the new name", ask(t, nodes[1], "PUT", "cluster-name", `{"name":"plant"}`), "")
	awaitOnAll(t, nodes, "cluster-name", `{"name":"plant"}`, idle)

	nodes[2].Kill() // its clients are gone, but the counters must not fall
	awaitOnAll(t, nodes[:2], "overview", `{"object_totals":{"connections":2},"message_stats":{"get":3}}`, idle)
	awaitOnAll(t, nodes[:2], "healthchecks/node/rabbit@"+nodes[2].Name, `{"status":"failed"}`, idle)
	process.Check(t, nodes[2].Start())
}
