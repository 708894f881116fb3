package mqtt

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/dial"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

// startMosquitto returns the address of a Mosquitto with its default limits.
func startMosquitto(t *testing.T) string {
	const program = "/usr/sbin/mosquitto"
	if _, err := os.Stat(program); err != nil {
		t.Skipf("this test needs the package mosquitto: %v", err)
	}
	free := must.Get(net.Listen("tcp", "127.0.0.1:0"))
	address, config := free.Addr().(*net.TCPAddr), filepath.Join(t.TempDir(), "mosquitto.conf")
	must.Get(0, free.Close())
	must.Get(0, os.WriteFile(config, fmt.Appendf(nil, "listener %d 127.0.0.1\nallow_anonymous true\n", address.Port), 0o600))
	cmd := exec.CommandContext(t.Context(), program, "-c", config)
	log := bufio.NewScanner(must.Get(cmd.StderrPipe()))
	must.Get(0, cmd.Start())
	t.Cleanup(func() { cmd.Wait() }) //nolint:errcheck // it is killed
	for log.Scan() && !strings.HasSuffix(log.Text(), "running") {
	}
	return address.String()
}

// The target's session has an exchange of QoS 2 that an earlier connection left open. No new message may be taken for its repetition.
func TestMosquittoLosesNothingInAResumedSession(t *testing.T) {
	for _, protocol := range []object.LinkProtocol{object.LinkMQTT311, object.LinkMQTT5} {
		t.Run(string(protocol), func(t *testing.T) {
			address := startMosquitto(t)
			e := &object.LinkEnd{URLs: []string{"mqtt://" + address}, Protocol: protocol}
			o := end.Options{Spec: new(object.LinkSpec), End: e, Identity: "target", MaxMessageBytes: 100, Logger: slog.New(slog.DiscardHandler)}
			o.Dialer = must.Get(dial.New(e, &dial.Guard{Rules: func() dial.Rules { return dial.Rules{Administrator: true} }}))
			writer := New(o)
			o.Identity, o.Filters = "source", []end.Filter{{Filter: "a", QoS: 1}}
			wake := end.NewSignal()
			inbox, outcomes := end.NewInbox(1000, nil, wake), end.NewOutcomes(wake)
			source := must.Get(New(o).OpenSource(t.Context(), inbox))
			defer source.Close()

			earlier := must.Get(net.Dial("tcp", address))
			defer earlier.Close() //nolint:errcheck // Mosquitto has closed it
			open := packet.Publish{QoS: 2, PacketID: firstID2, Topic: []byte("a"), Payload: []byte("0")}
			must.Get(earlier.Write(open.Append((&packet.Connect{Version: packet.V311, ClientID: "target"}).Append(nil, packet.V311), packet.V311)))
			must.Get(io.ReadFull(earlier, make([]byte, 8))) // CONNACK and PUBREC

			target := must.Get(writer.OpenTarget(t.Context(), outcomes))
			defer target.Close()
			all := make([]*message.Message, 100)
			for i := range all {
				all[i] = &message.Message{Encoding: message.MQTT, Key: "a", QoS: uint8(2 - i/40%2), Payload: []byte(strconv.Itoa(i + 1))}
			}
			outcomes.Expect(len(all))
			must.Get(0, target.Send(t.Context(), all))
			for next := 0; next <= len(all); {
				select {
				case <-wake:
				case <-time.After(10 * time.Second):
					t.Fatalf("message %d has not come", next)
				}
				for _, d := range must.Get(inbox.Take(nil)) {
					if string(d.Message.Payload) != strconv.Itoa(next) {
						t.Fatalf("got message %s, want %d", d.Message.Payload, next)
					}
					must.Get(0, source.Settle(t.Context(), []uint64{d.Tag}, end.Accept))
					next++
				}
			}
		})
	}
}
