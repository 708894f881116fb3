package link_test

import (
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestALinkContinuesOnAnotherNode(t *testing.T) {
	if testing.Short() {
		t.Skip("the long tier runs it: a cluster takes long to form")
	}
	const inOrder = true
	t.Run("kill", func(t *testing.T) { failOver(t, inOrder, (*loopback.Node).Kill, (*loopback.Node).Start) })
	t.Run("freeze", func(t *testing.T) {
		failOver(t, !inOrder, func(n *loopback.Node) { check(t, n.Signal(syscall.SIGSTOP)) }, func(n *loopback.Node) error { return n.Signal(syscall.SIGCONT) })
	})
}

// failOver takes a link's node away while messages move, and brings it back.
func failOver(t *testing.T, ordered bool, lose func(*loopback.Node), restore func(*loopback.Node) error) {
	cluster := process.StartCluster(t, []string{"amqp"}, "--user", user+":"+password)
	there := newBroker(t, process.StartAlone(t, schemes, "--user", user+":"+password).Address)
	here := newBroker(t, cluster.Nodes[0].Address)
	here.link("l", client.LinkRunning, `"source": %s, "target": {"queue": "q"}`, there.end("amqp", `"queue": "q"`))
	first := here.awaitLink("l", "has a node", func(l client.Link) bool { return l.Node != "" }).Node
	lost := slices.IndexFunc(cluster.Nodes, func(n *loopback.Node) bool { return "turnstone@"+n.Name == first })
	here = newBroker(t, cluster.Nodes[(lost+1)%len(cluster.Nodes)].Address)

	const messages = 20_000
	there.publish("", "q", 0, messages/2)
	lose(cluster.Nodes[lost])
	lostAt := time.Now()
	there.publish("", "q", messages/2, messages)
	l := here.awaitLink("l", "runs on another node", func(l client.Link) bool { return l.State == client.LinkRunning && l.Node != first })
	t.Logf("the link runs on node %s %v after the loss", l.Node, l.Since.Sub(lostAt).Round(time.Millisecond))
	check(t, restore(cluster.Nodes[lost]))

	deliveries, _ := here.consume("q")
	for seen := make(map[int]bool); len(seen) < messages; { // messages in flight come again, and those of a frozen node late
		n, _ := strconv.Atoi(string(process.Receive(t, "a message", deliveries).Body))
		if ordered && n > len(seen) {
			t.Fatalf("message %d has come before %d", n, len(seen))
		}
		seen[n] = true
	}
	here.patience = time.Minute
	here.awaitLink("l", "is back on its preferred node", func(l client.Link) bool { return l.State == client.LinkRunning && l.Node == first })
}
