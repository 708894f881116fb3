package management

import (
	"net/http"
	"os"
	"slices"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/internal/testkit/web"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

// password is every user's. The administrator is called "admin".
const password = "a-long-secret"

// A broker is a process with listeners for AMQP and HTTP.
type broker struct{ *process.Process }

func start(t *testing.T) broker {
	t.Helper()
	return broker{process.Start(t, []string{"amqp", "http"}, "--user", "admin:"+password)}
}

func (b broker) url() string { return "http://" + b.Address("http") }

// A response is what the broker has answered.
type response struct {
	status int
	header http.Header
	body   string
}

// call sends a request for a path below /api, with headers as pairs of a name and a value.
func (b broker) call(user, method, path, body string, headers ...string) response {
	b.Helper()
	r := web.Call(b, method, b.url()+"/api/"+path, body, func(r *http.Request) {
		r.SetBasicAuth(user, password)
		for pair := range slices.Chunk(headers, 2) {
			r.Header.Set(pair[0], pair[1])
		}
	})
	return response{r.Status, r.Header, r.Body}
}

// expect sends a request of the administrator, and ends the test unless the response has a status.
func (b broker) expect(status int, method, path, body string) response {
	b.Helper()
	r := b.call("admin", method, path, body)
	if r.status != status {
		b.Fatalf("%s %s: %d %s, want %d", method, path, r.status, r.body, status)
	}
	return r
}

// consume connects the administrator under the name "worker", and consumes from a new durable queue.
func (b broker) consume(queue string) *amqp.Connection {
	b.Helper()
	conn, err := amqp.DialConfig("amqp://admin:"+password+"@"+b.Address("amqp"), amqp.Config{Properties: amqp.Table{"connection_name": "worker"}})
	process.Check(b, err)
	b.Cleanup(func() { conn.Close() }) //nolint:errcheck // the test may have closed it
	ch := process.Must(conn.Channel())
	process.Check(b, ch.Qos(7, 0, false))
	process.Must(ch.QueueDeclare(queue, true, false, false, false, nil))
	process.Must(ch.Consume(queue, "tag", false, false, false, false, nil))
	return conn
}

func nameOf(conn *amqp.Connection) string {
	return conn.LocalAddr().String() + " -> " + conn.RemoteAddr().String()
}

func equal[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %#v, want %#v", what, got, want)
	}
}
