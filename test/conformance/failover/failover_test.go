package failover

import (
	"context"
	"flag"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

var kills = flag.Int("failover.kills", 3, "number of kills; the nodes take turns")

const (
	killInterval = 10 * time.Second
	downTime     = 2 * time.Second // longer than an election, so that other nodes take over
)

// The schemes of the listeners.
const amqp, mqtt = "amqp", "mqtt"

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

// A client is a workload for one library. It declares a durable queue, publishes numbered persistent messages to it over one
// connection, and consumes them over another, until ctx ends. It leaves reconnecting to the library. For MQTT the queue is a
// topic, both connections have persistent sessions, and messages have QoS 2.
type client struct {
	name   string
	scheme string
	// repeats is set for an MQTT library that breaks the rules of QoS 2 when it reconnects.
	repeats bool
	// missing returns an error if the library is not installed; nil for those that are compiled in.
	missing func() error
	run     func(ctx context.Context, address, queue string, l *ledger) error
}

var clients = []client{
	{name: "amqp091-go", scheme: amqp, run: runAMQP091},
	{name: "rabbitmq-amqp-go-client", scheme: amqp, run: runAMQP10},
	program("java", amqp, "java", "-cp", "/usr/share/java/amqp-client.jar:/usr/share/java/slf4j-api.jar", "--source", "11", "testdata/Workload.java"),
	program("bunny", amqp, "ruby", "testdata/bunny_workload.rb"),
	program("kombu", amqp, "/usr/bin/python3", "testdata/kombu_workload.py"),
	program("amqplib", amqp, "node", "../amqp091/amqplib/workload.js"),
	program("proton", amqp, "/usr/bin/python3", "testdata/proton_workload.py"),
	program("rhea", amqp, "node", "../amqp10/rhea/workload.js"),
	// paho.mqtt.golang 1.5.1 passes a repeated PUBLISH on although its packet identifier is not released, and does not store
	// PUBREL, so it sends PUBLISH again after it: MQTT 3.1.1 §4.3.3 forbids both.
	{name: "paho", scheme: mqtt, run: runPaho, repeats: true},
	{name: "autopaho", scheme: mqtt, run: runAutopaho},
	program("mqttjs", mqtt, "node", "../mqtt/mqttjs/workload.js"),
}

// TestLeadersAreKilled: all clients work on one cluster, each connection on a random node, while a node that leads groups is
// killed every 10 seconds. After three kills every connection has broken. Each client then gets confirms again, and receives
// every message that was confirmed; by MQTT, only once.
func TestLeadersAreKilled(t *testing.T) {
	cluster := process.StartCluster(t, []string{amqp, mqtt})
	var started, running sync.WaitGroup
	killed := make(chan struct{}) // closed after the last kill
	defer running.Wait()
	defer close(killed)
	for _, c := range clients {
		started.Add(1)
		running.Go(func() { // ends with the subtest
			ready := sync.OnceFunc(started.Done)
			defer ready() // also if -run excludes the subtest
			t.Run(c.name, func(t *testing.T) { c.test(t, cluster.Address(c.scheme), ready, killed) })
		})
	}
	started.Wait()
	killLeaders(t, cluster)
}

func (c client) test(t *testing.T, address string, ready func(), killed <-chan struct{}) {
	if c.missing != nil {
		if err := c.missing(); err != nil {
			t.Skipf("%s is not installed, which hack/test does: %v", c.name, err)
		}
	}
	l := newLedger()
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { // ends with ctx
		defer stop()
		err := c.run(ctx, address, c.name, l)
		if ctx.Err() == nil {
			t.Errorf("the client has given up: %v", err)
		} else if t.Failed() {
			t.Logf("the client ended with: %v", err)
		}
	})
	process.Check(t, l.awaitProgress(ctx))
	ready()
	<-killed
	process.Check(t, l.awaitProgress(ctx))
	t.Log(l)
	if c.scheme == mqtt && !c.repeats && l.repeated() > 0 {
		t.Error("messages of QoS 2 were received twice")
	}
}

func killLeaders(t *testing.T, cluster *process.Cluster) {
	tick := time.NewTicker(killInterval)
	defer tick.Stop()
	for i := range *kills {
		if i > 0 {
			<-tick.C
		}
		n := cluster.Nodes[i%len(cluster.Nodes)]
		process.Check(t, cluster.AwaitLeading(t.Context(), n))
		t.Logf("kill -9 of node %s at %s", n.Name, time.Now().Format(time.RFC3339Nano))
		n.Kill()
		<-time.After(downTime)
		process.Check(t, n.Start())
		process.Check(t, cluster.AwaitSettled(t.Context()))
	}
}
