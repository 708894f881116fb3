package link_test

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/test/conformance/process"
	"github.com/turnstone-mq/turnstone/test/loopback"
)

func TestALinkContinuesOnAnotherNode(t *testing.T) {
	if testing.Short() {
		t.Skip("the long tier runs it: a cluster takes long to form")
	}
	cluster := process.StartCluster(t, []string{"amqp"}, "--user", user+":"+password)
	there := newBroker(t, process.StartAlone(t, schemes, "--user", user+":"+password).Address)
	here := newBroker(t, cluster.Nodes[0].Address)
	here.link("l", client.LinkRunning, `"source": %s, "target": {"queue": "q"}`, there.end("amqp", `"queue": "q"`))
	first := here.awaitLink("l", "has a node", func(l client.Link) bool { return l.Node != "" }).Node
	lost := slices.IndexFunc(cluster.Nodes, func(n *loopback.Node) bool { return "turnstone@"+n.Name == first })
	here = newBroker(t, cluster.Nodes[(lost+1)%len(cluster.Nodes)].Address)

	const messages = 20_000
	there.publish("", "q", 0, messages/2)
	cluster.Nodes[lost].Kill()
	killed := time.Now()
	there.publish("", "q", messages/2, messages)
	l := here.awaitLink("l", "runs on another node", func(l client.Link) bool { return l.State == client.LinkRunning && l.Node != first })
	t.Logf("the link runs on node %s %v after the kill", l.Node, l.Since.Sub(killed).Round(time.Millisecond))
	check(t, cluster.Nodes[lost].Start())

	deliveries, _ := here.consume("q")
	for next := 0; next < messages; { // messages in flight come again
		switch n, _ := strconv.Atoi(string(process.Receive(t, "a message", deliveries).Body)); {
		case n == next:
			next++
		case n > next:
			t.Fatalf("message %d has come before %d", n, next)
		}
	}
}
