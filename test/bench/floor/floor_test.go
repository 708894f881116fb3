package floor

import (
	"bytes"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/must"
	"github.com/turnstone-mq/turnstone/test/bench/mqtt"
)

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	return l
}

// serve runs nodes until the test ends, and returns their addresses.
func serve(t *testing.T, nodes ...Options) (addresses []string) {
	var served sync.WaitGroup
	t.Cleanup(served.Wait)
	for _, o := range nodes {
		l := listen(t)
		served.Go(func() { // ends with the listener and the clients
			if err := Serve(l, o); !errors.Is(err, net.ErrClosed) {
				t.Error(err)
			}
		})
		t.Cleanup(func() { must.Succeed(t, l.Close()) })
		addresses = append(addresses, l.Addr().String())
	}
	return addresses
}

func dial(t *testing.T, address string, clean bool) *mqtt.Client {
	c, err := mqtt.Dial(address, "", "", "", clean)
	must.Succeed(t, err)
	t.Cleanup(func() { must.Succeed(t, c.Close()) })
	return c
}

// relayOne publishes a message of QoS 1, which must be acknowledged and reach the subscriber.
func relayOne(t *testing.T, publisher, subscriber *mqtt.Client) {
	must.Succeed(t, subscriber.Subscribe("t", 1))
	publisher.Publish("t", []byte("body"), 1)
	must.Succeed(t, publisher.Flush())
	if n, err := publisher.Confirmed(); n != 1 || err != nil {
		t.Errorf("%d messages are acknowledged: %v", n, err)
	}
	expect(t, subscriber, "body")
}

func TestMessagesForPersistentSessionsAreWritten(t *testing.T) {
	dir := t.TempDir()
	address := serve(t, Options{Dir: dir})[0]
	relayOne(t, dial(t, address, true), dial(t, address, false))
	if data, err := os.ReadFile(filepath.Join(dir, "log")); !bytes.Contains(data, []byte("body")) {
		t.Errorf("the log lacks the message: %v", err)
	}
}

func TestMessagesReachTheNextNode(t *testing.T) {
	var links [2]string
	for i := range links {
		l := listen(t)
		links[i] = l.Addr().String()
		must.Succeed(t, l.Close())
	}
	nodes := serve(t, Options{Link: links[0], Next: links[1]}, Options{Link: links[1], Next: links[0]})
	relayOne(t, dial(t, nodes[0], true), dial(t, nodes[1], true))
}

func TestMessagesReachTheSubscribersOfTheirTopic(t *testing.T) {
	address := serve(t, Options{})[0]
	publisher, first, second := dial(t, address, true), dial(t, address, true), dial(t, address, true)
	publish := func(topics ...string) {
		for _, topic := range topics {
			publisher.Publish(topic, []byte(topic), 0)
		}
		must.Succeed(t, publisher.Flush())
	}

	must.Succeed(t, first.Subscribe("a", 0))
	publish("b", "a")
	expect(t, first, "a")
	must.Succeed(t, second.Subscribe("a", 0))
	must.Succeed(t, second.Subscribe("b", 0))
	publish("b", "a", "c", "a")
	expect(t, first, "a", "a")
	expect(t, second, "b", "a", "a")
}

func expect(t *testing.T, c *mqtt.Client, want ...string) {
	t.Helper()
	var got []string
	for len(got) < len(want) {
		must.Succeed(t, c.Receive(func(payload []byte) { got = append(got, string(payload)) }))
	}
	if !slices.Equal(got, want) {
		t.Errorf("received %q, want %q", got, want)
	}
}
