package link_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
	"github.com/turnstone-mq/turnstone/test/kit/outage"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// A mosquitto is a Mosquitto that ends with the test.
type mosquitto struct {
	*broker
	address, dir, configuration string
	server                      *loopback.Process
}

func (b *broker) newMosquitto() *mosquitto {
	if _, err := os.Stat(mosquittoProgram); err != nil {
		b.Skipf("this test needs the package mosquitto: %v", err)
	}
	dir := b.TempDir()
	return &mosquitto{broker: b, address: process.FreeAddresses(b.T, "mqtt")["mqtt"], dir: dir, configuration: filepath.Join(dir, "mosquitto.conf")}
}

const mosquittoProgram = "/usr/sbin/mosquitto"

// start runs the Mosquitto with further lines of configuration, and waits for its listener.
func (m *mosquitto) start(settings string) {
	_, port, _ := net.SplitHostPort(m.address)
	check(m, os.WriteFile(m.configuration, fmt.Appendf(nil, "user root\nlistener %s 127.0.0.1\n%s", port, settings), 0o600))
	m.server = process.Serve(m.T, exec.Command(mosquittoProgram, "-c", m.configuration), m.address)
}

func (m *mosquitto) stop(signal syscall.Signal) {
	check(m, m.server.Signal(signal))
	<-m.server.Done()
}

// withClient calls a function with a client that has a persistent session, if the broker is there.
func withClient(address, id string, onMessage mqtt.MessageHandler, use func(c mqtt.Client, lost <-chan struct{})) {
	lost := make(chan struct{})
	c := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + address).SetClientID(id).SetUsername(user).SetPassword(password).
		SetCleanSession(onMessage == nil).SetAutoReconnect(false).SetDefaultPublishHandler(onMessage).
		SetConnectionLostHandler(func(mqtt.Client, error) { close(lost) }))
	if succeeds(c.Connect()) {
		defer c.Disconnect(0)
		use(c, lost)
	}
}

func succeeds(token mqtt.Token) bool { return token.WaitTimeout(5*time.Second) && token.Error() == nil }

// relay sends about 100 messages a second from one broker to a subscriber of another, until stop is called.
func relay(t *testing.T, l *outage.Ledger, from, to func() string) (stop func()) {
	subscribed := make(chan bool, 1)
	outage.Repeat(t, func(stopped <-chan struct{}) {
		withClient(to(), "to-"+l.Name, func(_ mqtt.Client, m mqtt.Message) {
			n, _ := strconv.Atoi(string(m.Payload()))
			l.Received(n)
		}, func(c mqtt.Client, lost <-chan struct{}) {
			if !succeeds(c.Subscribe(l.Name, 1, nil)) {
				return
			}
			select {
			case subscribed <- true:
			default:
			}
			select {
			case <-lost:
			case <-stopped:
			}
		})
	})
	process.Receive(t, "the subscription", subscribed)
	return outage.Repeat(t, func(stopped <-chan struct{}) {
		withClient(from(), "from-"+l.Name, nil, func(c mqtt.Client, _ <-chan struct{}) {
			for n := l.Next(); succeeds(c.Publish(l.Name, 1, false, strconv.Itoa(n))); n = l.Next() {
				l.Confirmed(n)
				select {
				case <-stopped:
					return
				case <-time.After(10 * time.Millisecond):
				}
			}
		})
	})
}

// TestBridgesLoseNothing kills either end of two-way bridges, and cuts the line between them.
func TestBridgesLoseNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("the long tier runs it: the line stays cut for half a minute")
	}
	here, p := start(t)
	there := here.newMosquitto()
	keeping := "allow_anonymous true\nset_tcp_nodelay true\nmax_queued_messages 0\npersistence true\npersistence_location " + there.dir + "/\n"
	// Mosquitto survives a kill only if it sends at once, and writes its whole store after each change. That is too slow for a long cut.
	storing := keeping + "autosave_interval 1\nautosave_on_changes true\n"
	there.start(storing)
	var ours atomic.Value
	ours.Store(p.Address("mqtt"))
	turnstone, mosquitto := func() string { return ours.Load().(string) }, func() string { return there.address }
	line := outage.NewLine(t, mosquitto)

	var ledgers []*outage.Ledger
	for _, protocol := range []string{"mqtt311", "mqtt5"} {
		here.link(protocol, client.LinkRunning, `"topics": [{"filter": "%s/#", "direction": "both"}], "target": {"urls": ["mqtt://%s"], "protocol": %[1]q}`, protocol, line.Address())
		ledgers = append(ledgers, outage.NewLedger(protocol+"/out"), outage.NewLedger(protocol+"/in"))
	}
	var stops []func()
	for i := 0; i < len(ledgers); i += 2 {
		stops = append(stops, relay(t, ledgers[i], turnstone, mosquitto), relay(t, ledgers[i+1], mosquitto, turnstone))
	}

	outage.AwaitFlow(t, "after the start", ledgers)
	p.Restart()
	ours.Store(p.Address("mqtt"))
	outage.AwaitFlow(t, "after a kill of Turnstone", ledgers)
	there.stop(syscall.SIGKILL)
	there.start(keeping)
	outage.AwaitFlow(t, "after a kill of Mosquitto", ledgers)
	line.Cut(t)
	outage.AwaitFlow(t, "after the cut", ledgers)
	for _, stop := range stops {
		stop()
	}
	outage.Verify(t, ledgers)
}
