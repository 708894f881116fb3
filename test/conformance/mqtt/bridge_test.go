package mqtt

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/turnstone-mq/turnstone/test/kit/loopback"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// mosquitto is a Mosquitto that clients reach through a socket in its directory.
type mosquitto struct {
	*loopback.Process
	socket string
}

func mosquittoProgram(t *testing.T) string {
	t.Helper()
	path, err := exec.LookPath("mosquitto")
	if err != nil {
		path = "/usr/sbin/mosquitto" // which is not in every user's PATH
		if _, err := os.Stat(path); err != nil {
			t.Skip("mosquitto is not installed: it is in Debian's package mosquitto, which hack/test installs")
		}
	}
	return path
}

// startMosquitto starts one with a bridge to the broker, whose settings come after its address.
func startMosquitto(t *testing.T, b *broker, settings ...string) *mosquitto {
	t.Helper()
	path := mosquittoProgram(t)
	dir, err := os.MkdirTemp("", "bridge") // the path of a socket is short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) }) //nolint:errcheck // a temporary directory
	m := &mosquitto{socket: filepath.Join(dir, "socket")}
	lines := append([]string{"user root", "listener 0 " + m.socket, "allow_anonymous true", "connection site", "address " + b.Address("mqtt")}, settings...)
	file := filepath.Join(dir, "mosquitto.conf")
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil { //nolint:gosec // Mosquitto reads it as another user
		t.Fatal(err)
	}
	m.Process = process.Serve(t, exec.Command(path, "-v", "-c", file))
	return m
}

// connect connects a client to Mosquitto as soon as that listens.
func (m *mosquitto) connect(t *testing.T, id string) *client {
	t.Helper()
	process.Patience.Until(t, "Mosquitto listens", func() bool {
		probe, err := net.Dial("unix", m.socket) // the file is there before the socket listens
		return err == nil && probe.Close() == nil
	})
	c, _ := connect(t, paho.NewClientOptions().AddBroker("unix://"+m.socket).SetClientID(id).SetAutoReconnect(false).SetConnectTimeout(waitTimeout))
	return c
}

// TestMosquittoBridge: a bridge with its default settings stays connected, says so, keeps the RETAIN flag, and brings nothing twice.
func TestMosquittoBridge(t *testing.T) {
	for _, version := range []string{"", "mqttv31", "mqttv311", "mqttv50"} {
		t.Run("version "+version, func(t *testing.T) {
			b := start(t)
			settings := []string{"topic up/# out 1", "topic down/# in 1", "topic both/# both 1"}
			if version != "" {
				settings = append(settings, "bridge_protocol_version "+version)
			}
			far, _ := connect(t, b.options("far"))
			far.publish("down/ready", 1, true, "yes")
			far.subscribe("$SYS/broker/connection/#", 1)
			m := startMosquitto(t, b, settings...)
			near := m.connect(t, "near")
			near.subscribe("#", 1)
			near.expect("down/ready", "yes") // the bridge has its subscriptions
			state := far.next()
			if !strings.HasSuffix(state.Topic(), ".site/state") || string(state.Payload()) != "1" {
				t.Fatalf("the bridge says %q on %s", state.Payload(), state.Topic())
			}

			for _, text := range []string{"open", "closed"} {
				far.publish("down/door", 1, true, text)
				near.expect("down/door", text)
			}
			late := m.connect(t, "late")
			late.subscribe("down/door", 1)
			if got := late.expect("down/door", "closed"); !got.Retained() {
				t.Error("behind the bridge the message is not retained")
			}

			far.subscribe("both/#", 1)
			far.subscribe("up/#", 1)
			near.publish("both/near", 1, false, "1")
			near.expect("both/near", "1")
			far.expect("both/near", "1")
			far.publish("both/far", 1, false, "2")
			far.expect("both/far", "2")
			near.expect("both/far", "2")
			far.publish("down/end", 1, false, "end") // comes after any message that comes back
			near.expect("down/end", "end")
			near.publish("up/end", 1, true, "end")
			near.expect("up/end", "end")
			far.expect("up/end", "end")
			later, _ := connect(t, b.options("later"))
			later.subscribe("up/#", 1)
			if got := later.expect("up/end", "end"); !got.Retained() {
				t.Error("in front of the bridge the message is not retained")
			}

			m.Kill()
			far.expect(state.Topic(), "0")
		})
	}
}

// TestTopicLevels: as many as Mosquitto allows, and no more.
func TestTopicLevels(t *testing.T) {
	b := start(t)
	c, _ := connect(t, b.options("deep"))
	deepest := strings.Repeat("/", 200)
	c.subscribe(deepest, 1)
	c.publish(deepest, 1, false, "deep")
	c.expect(deepest, "deep")
	token := c.Subscribe(deepest+"/", 1, nil).(*paho.SubscribeToken)
	if !token.WaitTimeout(waitTimeout) || token.Result()[deepest+"/"] != 0x80 {
		t.Errorf("a filter of 202 levels was granted with %#x", token.Result())
	}
}
