package cli

import (
	"net"
	"os/exec"
	"path/filepath"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// TestClientsLeaveFilesToTheLog: more clients than the process may have open files, and a log of more segments than that, leave
// the broker at work for those that are connected.
func TestClientsLeaveFilesToTheLog(t *testing.T) {
	cmd := command("serve", "--log-format", "json", "--config", small(t), "--data", filepath.Join(t.TempDir(), "data"), "--listen", "amqp://127.0.0.1:0", "--listen", "mqtt://127.0.0.1:0", "--listen", anyHTTP)
	cmd.Args = append([]string{"sh", "-c", `ulimit -n 80 && exec "$0" "$@"`, cmd.Path}, cmd.Args[1:]...)
	shell, err := exec.LookPath("sh")
	if err != nil {
		t.Fatal(err)
	}
	cmd.Path = shell
	p := startCommand(t, cmd)
	conn, err := amqp.Dial("amqp://guest:guest@" + p.address("amqp"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close() //nolint:errcheck // the broker ends first
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ch.QueueDeclare("q", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	if err := ch.Confirm(false); err != nil {
		t.Fatal(err)
	}
	for range 100 {
		client, err := net.Dial("tcp", p.address("mqtt"))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close() //nolint:errcheck // it says nothing
	}
	p.await("connections are refused: as many are open as limits.connections and the limit of open files (ulimit -n) allow")
	if _, err := p.api("guest", "guest").Ready(t.Context()); err != nil {
		t.Errorf("a probe at the limit of connections: %v", err)
	}
	const messages = 400 // of 200 kB: 100 segments
	body := make([]byte, 200_000)
	for i := range messages {
		confirmed, err := ch.PublishWithDeferredConfirmWithContext(t.Context(), "", "q", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: body})
		if err != nil {
			t.Fatalf("message %d: %v", i, err)
		}
		if ok, err := confirmed.WaitContext(t.Context()); !ok || err != nil {
			t.Fatalf("message %d: confirmed %t, %v", i, ok, err)
		}
	}
	for i := range messages {
		if m, ok, err := ch.Get("q", true); !ok || err != nil || len(m.Body) != len(body) {
			t.Fatalf("message %d: %t, %v", i, ok, err)
		}
	}
	p.stop()
}

// small writes a configuration with small segments.
func small(t *testing.T) string {
	t.Helper()
	return testfile.Write(t, filepath.Join(t.TempDir(), "small.yaml"), "storage: {segmentBytes: 1048576}\nlimits: {messageBytes: 262144}\n")
}
