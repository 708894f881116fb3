package scenario

import (
	"flag"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

var (
	peer    = flag.Bool("conformance.peer", false, "test ActiveMQ and RabbitMQ instead of Turnstone")
	running = flag.String("conformance.running", "", "test a broker that runs on loopback, with these ports: openwire=61616,stomp=61613,...")
)

var schemes = []string{"openwire", "stomp", "stompws", "amqp", "mqtt"}

// A Dialect is a broker whose behaviour scenarios expect.
type Dialect struct {
	args      []string // make Turnstone behave like the peer
	startPeer func(*testing.T) *Broker
}

// The dialects.
var (
	ActiveMQ = Dialect{[]string{"--dialect", "activemq"}, startActiveMQ}
	RabbitMQ = Dialect{nil, startRabbitMQ}
)

// A Broker is Turnstone or a peer, with the user guest.
type Broker struct {
	addresses map[string]string // by scheme
	crash     func(round int)   // kills the broker or a node, and starts it again at the same addresses
}

// Start runs the broker that the flags select, until the test ends. The test becomes a parallel one.
func Start(t *testing.T, d Dialect) *Broker {
	t.Helper()
	if !process.Clustered() {
		t.Parallel()
	}
	switch {
	case *running != "":
		b := &Broker{addresses: make(map[string]string)}
		for pair := range strings.SplitSeq(*running, ",") {
			scheme, port, _ := strings.Cut(pair, "=")
			b.addresses[scheme] = "127.0.0.1:" + port
		}
		return b
	case *peer:
		return d.startPeer(t)
	}
	return &Broker{addresses: addressesOf(process.Start(t, schemes, d.args...).Address)}
}

// StartForFailover is Start for a broker that the test kills.
func StartForFailover(t *testing.T, d Dialect) *Broker {
	t.Helper()
	if testing.Short() || *running != "" {
		t.Skip("kills take long, and need a broker of the test's own")
	}
	switch {
	case *peer:
		return d.startPeer(t)
	case process.Clustered():
		c := process.StartCluster(t, schemes, d.args...)
		return &Broker{addressesOf(c.Address), func(round int) { crashLeader(t, c, round) }}
	}
	addresses, args := process.FreeAddresses(t, schemes...), d.args
	for _, scheme := range schemes {
		args = append([]string{"--listen", scheme + "://" + addresses[scheme]}, args...)
	}
	p := process.StartAlone(t, nil, args...)
	return &Broker{addresses, func(int) { p.Restart() }}
}

func crashLeader(t *testing.T, c *process.Cluster, round int) {
	const downTime = 2 * time.Second // longer than an election, so that other nodes take over
	n := c.Nodes[round%len(c.Nodes)]
	process.Check(t, c.AwaitLeading(t.Context(), n))
	n.Kill()
	<-time.After(downTime)
	process.Check(t, n.Start())
	process.Check(t, c.AwaitSettled(t.Context()))
}

func addressesOf(address func(scheme string) string) map[string]string {
	addresses := make(map[string]string)
	for _, scheme := range schemes {
		addresses[scheme] = address(scheme)
	}
	return addresses
}

func (b *Broker) environment() []string {
	env := append(os.Environ(), "PYTHONDONTWRITEBYTECODE=1", "PEER=", "SHORT=") // the last value of a name counts
	for _, scheme := range schemes {
		env = append(env, strings.ToUpper(scheme)+"="+b.addresses[scheme])
	}
	if *peer {
		env = append(env, "PEER=1")
	}
	if testing.Short() {
		env = append(env, "SHORT=1")
	}
	return env
}
