package management

import (
	"bytes"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func startWithClients(t *testing.T) (*client.Client, *amqp.Channel) {
	p := process.Start(t, []string{"amqp", "http"})
	conn := process.Must(amqp.Dial("amqp://guest:guest@" + p.Address("amqp")))
	t.Cleanup(func() { conn.Close() }) //nolint:errcheck // the test is over
	ch := process.Must(conn.Channel())
	process.Check(t, ch.Confirm(false))
	p.OnOneNode("the responses do not depend on the node")
	return process.Must(client.New(client.Options{URL: "http://" + p.Address("http"), User: "guest", Password: "guest"})), ch
}

func TestQueueNamesWhatHasNoEffect(t *testing.T) {
	admin, ch := startWithClients(t)
	process.Must(ch.QueueDeclare("q", true, false, false, false, amqp.Table{"x-mine": 1, "note": 1}))
	var names []string
	for _, warning := range process.Must(admin.Queue(t.Context(), "/", "q")).Warnings {
		name, _, _ := strings.Cut(warning, " has no effect")
		names = append(names, name)
	}
	const want = "the argument x-mine"
	if got := strings.Join(names, ", "); got != want {
		t.Errorf("got %s", got)
	}
}

func TestBinaryHeaderKeepsItsBytes(t *testing.T) {
	admin, ch := startWithClients(t)
	process.Must(ch.QueueDeclare("q", true, false, false, false, nil))
	headers := amqp.Table{"list": []any{bytes.Repeat([]byte{0xff}, 3), "é"}}
	process.Must(ch.PublishWithDeferredConfirm("", "q", false, false, amqp.Publishing{Headers: headers})).Wait()
	got := process.Must(admin.Get(t.Context(), client.GetRequest{VirtualHost: "/", Queue: "q"}))[0].Properties.Headers["list"].([]any)
	if got[0] != "Not UTF-8, base64 is: ////" || got[1] != "é" {
		t.Errorf("got %q", got)
	}
}
