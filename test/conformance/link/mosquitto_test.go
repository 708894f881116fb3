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
	"github.com/turnstone-mq/turnstone/test/conformance/outage"
	"github.com/turnstone-mq/turnstone/test/conformance/process"
)

// startMosquitto runs a Mosquitto that keeps all messages for absent clients. Restart ends it with a signal, and starts it again.
func (b *broker) startMosquitto() (address string, restart func(syscall.Signal)) {
	dir, free := b.TempDir(), process.Must(net.Listen("tcp", "127.0.0.1:0"))
	address = free.Addr().String()
	check(b, free.Close())
	_, port, _ := net.SplitHostPort(address)
	file := filepath.Join(dir, "mosquitto.conf")
	check(b, os.WriteFile(file, fmt.Appendf(nil, "user root\nlistener %s 127.0.0.1\nallow_anonymous true\nmax_queued_messages 0\npersistence true\npersistence_location %s/\n", port, dir), 0o600))
	stop := func(syscall.Signal) {}
	restart = func(signal syscall.Signal) {
		stop(signal)
		cmd := exec.Command("/usr/sbin/mosquitto", "-c", file)
		check(b, cmd.Start())
		stop = func(signal syscall.Signal) {
			check(b, cmd.Process.Signal(signal))
			cmd.Wait() //nolint:errcheck // it has got a signal
		}
		b.await(func() error {
			conn, err := net.Dial("tcp", address)
			if err == nil {
				err = conn.Close()
			}
			return err
		})
	}
	restart(0)
	b.Cleanup(func() { stop(syscall.SIGKILL) })
	return address, restart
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

// TestBridgesLoseNothing kills either end of two-way bridges, and cuts the line between them. Mosquitto confirms messages that only its
// memory has, so a kill loses some by itself: the test then only checks that the bridges come back.
func TestBridgesLoseNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("the long tier runs it: the line stays cut for half a minute")
	}
	here, p := start(t)
	address, restart := here.startMosquitto()
	var ours atomic.Value
	ours.Store(p.Address("mqtt"))
	turnstone, mosquitto := func() string { return ours.Load().(string) }, func() string { return address }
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
	restart(syscall.SIGTERM)
	outage.AwaitFlow(t, "after a restart of Mosquitto", ledgers)
	line.Cut(t)
	outage.AwaitFlow(t, "after the cut", ledgers)
	for _, stop := range stops {
		stop()
	}
	outage.Verify(t, ledgers)

	restart(syscall.SIGKILL)
	after := []*outage.Ledger{outage.NewLedger("mqtt311/later"), outage.NewLedger("mqtt5/later")}
	relay(t, after[0], turnstone, mosquitto)
	relay(t, after[1], mosquitto, turnstone)
	outage.AwaitFlow(t, "after a kill of Mosquitto", after)
}
