package rabbitmq_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/internal/testkit/web"
	broker "github.com/turnstone-mq/turnstone/test/kit/process"
)

// TestManagementAPI sends the requests of testdata/requests.txt to RabbitMQ and to the broker. The responses may differ only as
// testdata/differences.txt says.
func TestManagementAPI(t *testing.T) {
	const plugins = "rabbitmq_shovel_management,rabbitmq_federation_management,rabbitmq_stream_management"
	theirs, ours := startRabbitMQ(t, plugins, "stream.listeners.tcp = none\n"), startTurnstone(t)
	theirs.prepare()
	ours.prepare()
	known := readDifferences(t)
	for _, r := range readRequests(t) {
		if r.awaited != "" {
			if theirs.await(r); r.awaitsBoth {
				ours.await(r)
			}
			continue
		}
		want, got := theirs.call(r), ours.call(r)
		if found := slices.DeleteFunc(compare(r, want, got), func(d difference) bool { return known.excuses(r, d) }); len(found) > 0 {
			t.Errorf("%s\n%v\nRabbitMQ: %d %.300s\nbroker:   %d %.300s", r.line, found, want.status, want.body, got.status, got.body)
		}
	}
	for _, e := range known {
		if !e.used {
			t.Errorf("differences.txt lists a difference that does not exist: %s", e.line)
		}
	}
}

// TestEveryRouteIsCompared reads the table of routes in the broker's source.
func TestEveryRouteIsCompared(t *testing.T) {
	source := string(broker.Must(os.ReadFile("../../../broker/internal/compat/rabbitmq/rabbitapi/route.go")))
	routes := regexp.MustCompile(`\{path: "([^"]+)"(.*)`).FindAllStringSubmatch(source, -1)
	if len(routes) == 0 {
		t.Fatal("the table of routes was not found")
	}
	requests := readRequests(t)
	for _, route := range routes {
		path := regexp.MustCompile(`^` + regexp.MustCompile(`\{\w+\}`).ReplaceAllString(route[1], `[^/?]*`) + `(\?|$)`)
		for _, method := range regexp.MustCompile(`, (get|put|post|delete): `).FindAllStringSubmatch(route[2], -1) {
			if !slices.ContainsFunc(requests, func(r request) bool { return strings.EqualFold(r.method, method[1]) && path.MatchString(r.path) }) {
				t.Errorf("requests.txt has no %s of %s", strings.ToUpper(method[1]), route[1])
			}
		}
	}
}

// A request is a line of requests.txt, which describes them.
type request struct {
	line                     string
	user, method, path, body string
	typesOnly                bool   // the values of the response are not compared
	awaited                  string // a text of RabbitMQ's response; the request is not compared
	awaitsBoth               bool   // the broker's response gets that text too
}

func readRequests(t *testing.T) (all []request) {
	t.Helper()
	for line := range strings.Lines(string(broker.Must(os.ReadFile("testdata/requests.txt")))) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		rest, typesOnly := strings.CutPrefix(line, "~ ")
		words := append(strings.SplitN(rest, " ", 4), "")
		r := request{line: line, user: words[0], method: words[1], path: words[2], body: words[3], typesOnly: typesOnly}
		if r.awaitsBoth = r.method == "AWAIT-BOTH"; r.method == "AWAIT" || r.awaitsBoth {
			r.method, r.body, r.awaited = http.MethodGet, "", r.body
		}
		all = append(all, r)
	}
	return all
}

// A server is RabbitMQ or the broker.
type server struct {
	t                *testing.T
	http, amqp, mqtt string   // addresses
	names            []string // pairs of a variable of requests.txt and its value
	restart          func()   // kills RabbitMQ, and starts it again on the same data and ports
}

type response struct {
	status int
	header http.Header
	body   string
}

// prepare connects a client that has published to the queue "busy" and holds one of its messages, and that owns the queue "private".
func (s *server) prepare() {
	conn, err := amqp.DialConfig("amqp://admin:"+password+"@"+s.amqp, amqp.Config{Properties: amqp.Table{"connection_name": "worker"}})
	broker.Check(s.t, err)
	s.t.Cleanup(func() { conn.Close() }) //nolint:errcheck // a request may have closed it
	ch := broker.Must(conn.Channel())
	broker.Check(s.t, ch.Confirm(false))
	broker.Check(s.t, ch.Qos(1, 0, false))
	broker.Must(ch.QueueDeclare("private", false, false, true, false, nil))
	broker.Must(ch.QueueDeclare("busy", true, false, false, false, nil))
	for range 3 {
		broker.Must(ch.PublishWithDeferredConfirm("", "busy", false, false, amqp.Publishing{Body: []byte("work")})).Wait()
	}
	deliveries := broker.Must(ch.Consume("busy", "tag", false, false, false, false, nil))
	broker.Check(s.t, broker.Receive(s.t, "a delivery", deliveries).Ack(false))
	broker.Receive(s.t, "a delivery", deliveries)

	var overview struct{ Node string }
	broker.Check(s.t, json.Unmarshal([]byte(s.call(request{user: "admin", method: "GET", path: "overview"}).body), &overview))
	_, port, _ := strings.Cut(s.amqp, ":")
	s.names = []string{"$NODE", overview.Node, "$CONNECTION", url.PathEscape(conn.LocalAddr().String() + " -> " + s.amqp), "$PORT", port}
}

// call sends a request. The response has $NODE in place of the node's name.
func (s *server) call(r request) response {
	s.t.Helper()
	names := strings.NewReplacer(s.names...)
	answer := web.Call(s.t, r.method, "http://"+s.http+"/api/"+names.Replace(r.path), names.Replace(r.body), func(sent *http.Request) {
		if user, wrong, given := strings.Cut(r.user, ":"); given {
			sent.SetBasicAuth(user, wrong)
		} else if user != "-" {
			sent.SetBasicAuth(user, password)
		}
	})
	if s.names != nil {
		answer.Body = strings.ReplaceAll(answer.Body, names.Replace("$NODE"), "$NODE")
	}
	return response{answer.Status, answer.Header, answer.Body}
}

// await repeats a request until the response has a text: RabbitMQ collects its figures in the background.
func (s *server) await(r request) {
	s.t.Helper()
	if !poll.Within(broker.WaitTimeout).Every(100 * time.Millisecond).Holds(func() bool { return strings.Contains(s.call(r).body, r.awaited) }) {
		s.t.Errorf("%s: the response is %s", r.line, s.call(r).body)
	}
}
