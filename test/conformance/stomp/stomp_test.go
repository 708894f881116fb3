package stomp

import (
	"os"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/test/kit/activemq"
	"github.com/turnstone-mq/turnstone/test/kit/scenario"
)

const (
	python    = "/usr/bin/python3" // the interpreter for which Debian's packages are
	libraries = "/usr/lib/python3/dist-packages/"
	chromium  = "/usr/bin/chromium"
	stompJS   = "browser/node_modules/@stomp/stompjs"
)

func TestMain(m *testing.M) { os.Exit(scenario.Main(m)) }

// TestActiveMQ: stomp.py with ActiveMQ's destinations and headers, also together with a JMS client.
func TestActiveMQ(t *testing.T) {
	scenario.Needs(t, libraries+"stomp", activemq.ClientJar)
	scenario.Start(t, scenario.ActiveMQ).Run(t, slices.Concat([]string{python, "testdata/activemq.py", "java"}, scenario.JavaFlags,
		[]string{"-cp", activemq.ClassPath(), "testdata/Partner.java"})...)
}

// TestRabbitMQ: stomp.py with RabbitMQ's destinations and headers, also together with pika.
func TestRabbitMQ(t *testing.T) {
	scenario.Needs(t, libraries+"stomp", libraries+"pika")
	scenario.Start(t, scenario.RabbitMQ).Run(t, python, "testdata/rabbitmq.py")
}

// TestBrowser: stomp.js in Chromium, over WebSocket.
func TestBrowser(t *testing.T) {
	scenario.Needs(t, chromium, stompJS)
	scenario.Start(t, scenario.RabbitMQ).Run(t, "node", "browser/main.js", chromium, "scenarios")
}

// TestFailoverActiveMQ: stomp.py reconnects while the broker is killed.
func TestFailoverActiveMQ(t *testing.T) {
	scenario.Needs(t, libraries+"stomp", activemq.ClientJar)
	scenario.StartForFailover(t, scenario.ActiveMQ).Failover(t, []string{python, "testdata/workload.py", "activemq"})
}

// TestFailoverRabbitMQ: stomp.py and stomp.js reconnect while the broker is killed.
func TestFailoverRabbitMQ(t *testing.T) {
	scenario.Needs(t, libraries+"stomp", chromium, stompJS)
	scenario.StartForFailover(t, scenario.RabbitMQ).Failover(t,
		[]string{python, "testdata/workload.py", "rabbitmq"}, []string{"node", "browser/main.js", chromium, "workload"})
}
