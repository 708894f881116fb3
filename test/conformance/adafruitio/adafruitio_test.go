// Package adafruitio_test sends the broker the requests and topics of the libraries of Adafruit IO for Python, CircuitPython and Arduino.
package adafruitio_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

const (
	root = "root"
	key  = "aio_key-of-the-test" // of all users
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

// Each scenario has the user with its name.
var scenarios = map[string]func(*site){
	"formats": formats, "wildcards": wildcards, "get": lastValues, "groups": groupTopics, "clock": timeTopics, "errors": errorTopics,
	"isolation": isolation, "throttle": throttle, "rules": rules,
	"feeds": feedRequests, "data": dataRequests, "pages": pages, "chart": charts, "members": groupRequests, "refusals": refusedRequests,
	"heir": reusedName,
}

func TestOnOneNode(t *testing.T) { runScenarios(t, start(t, 1)) }

func TestOnThreeNodes(t *testing.T) {
	c := start(t, 3)
	runScenarios(t, c)
	t.Run("failover", func(t *testing.T) { failover(&site{T: t, cluster: c, user: "formats"}) })
}

func start(t *testing.T, nodes int, settings ...string) *loopback.Cluster {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "turnstone.yaml")
	process.Check(t, os.WriteFile(file, []byte("fleets: [{dialect: adafruit-io}]\nstorage: {shards: 3}\n"+strings.Join(settings, "\n")), 0o600))
	panics.Watch(t)
	c, err := loopback.Start(t.Context(), loopback.Options{
		Program: process.Command().Path, Dir: t.TempDir(), Size: nodes, Standalone: nodes == 1, Schemes: []string{"iot", "amqp"}, User: root, Password: key,
		Args: []string{"--config", file, "--user", root + ":" + key},
	})
	process.Check(t, err)
	t.Cleanup(c.Close)
	return c
}

func runScenarios(t *testing.T, c *loopback.Cluster) {
	var users []object.Change
	for name := range scenarios {
		user := object.UserSpec{Password: key}
		if name == "throttle" {
			user.Limits = object.UserLimits{User: object.Rate{MessagesPerSecond: 0.01}, OnExcess: object.Drop}
		}
		users = append(users, change(object.KindUser, "", name, user), change(object.KindPermission, "/", name, object.PermissionSpec{Write: ".*", Read: ".*"}))
	}
	(&site{T: t, cluster: c}).apply(users...)
	t.Run("scenarios", func(t *testing.T) {
		for _, name := range slices.Sorted(maps.Keys(scenarios)) {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				scenarios[name](&site{T: t, cluster: c, user: name})
			})
		}
	})
}

// The trial's client knows nothing but client.env. After a kill it finds its value again, with the first start's key and authority.
func TestAfterOneCommand(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	p := process.StartAlone(t, []string{"iots"}, "--dialect", "adafruit-io", "--data", data)
	const script = `. "$0"; printf '%s\n' "$ADAFRUIT_IO_URL" "$ADAFRUIT_IO_USERNAME" "$ADAFRUIT_IO_KEY" "$SSL_CERT_FILE"`
	env := strings.Split(string(process.Must(exec.CommandContext(t.Context(), "sh", "-ec", script, filepath.Join(data, "client.env")).Output())), "\n")
	base, user, secret, trusted := env[0], env[1], env[2], &tls.Config{RootCAs: x509.NewCertPool()}
	trusted.RootCAs.AppendCertsFromPEM(process.Must(os.ReadFile(env[3])))

	s := &site{T: t, user: user}
	s.connectWith(paho.NewClientOptions().AddBroker(strings.Replace(base, "https", "tls", 1)).SetTLSConfig(trusted).SetUsername(user).SetPassword(secret)).
		publish("~/feeds/door", "open")
	p.Restart()
	r := process.Must(http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+p.Address("iots")+"/api/v2/"+user+"/feeds/door/data/last?x-aio-key="+secret, nil))
	s.send(&http.Transport{TLSClientConfig: trusted, DisableKeepAlives: true}, r).has(http.StatusOK, `{"value": "open"}`)
}

// A board stays connected after its own mistakes, but must not get an acknowledgement for a value that has found no room.
func TestAValueWithoutRoomIsNotAcknowledged(t *testing.T) {
	s := &site{T: t, cluster: start(t, 1, "limits: {documentBytes: 65536}"), user: root}
	b := s.connectWith(s.options().SetAutoReconnect(false))
	b.publish("~/f/a", "fits")
	sent := b.client.Publish(s.own("~/f/a"), 1, false, strings.Repeat("x", 100<<10))
	if !sent.WaitTimeout(process.WaitTimeout) || sent.Error() == nil {
		t.Error("the connection has not ended without an acknowledgement")
	}
	s.ask("GET feeds/a/data/last", "").ok(`{"value": "fits"}`)
}

// A site is a user's view of a broker. Each connection and each request goes to the next live node.
type site struct {
	*testing.T
	cluster *loopback.Cluster
	user    string
	turn    atomic.Int32
}

func (s *site) address(scheme string) string {
	for {
		if n := s.cluster.Nodes[int(s.turn.Add(1))%len(s.cluster.Nodes)]; n.Live() {
			return n.Address(scheme)
		}
	}
}

// own replaces ~ by the user's name.
func (s *site) own(text string) string { return strings.ReplaceAll(text, "~", s.user) }

func change(kind object.Kind, vhost, name string, spec any) object.Change {
	return object.Change{Object: process.Must(object.New(kind, vhost, name, spec))}
}

func (s *site) admin() *client.Client {
	c := process.Must(client.New(client.Options{URL: "http://" + s.address("http"), User: root, Password: key}))
	s.Cleanup(c.Close)
	return c
}

func (s *site) apply(changes ...object.Change) {
	s.Helper()
	for _, r := range process.Must(s.admin().Apply(s.Context(), client.ApplyRequest{Changes: changes})).Results {
		if r.Reason != "" {
			s.Fatalf("%s: %s", r.Key, r.Message)
		}
	}
}

// A board is a client of MQTT 3.1.1.
type board struct {
	*site
	client   paho.Client
	received chan string // TOPIC=PAYLOAD
}

func (s *site) options() *paho.ClientOptions {
	return paho.NewClientOptions().AddBroker("tcp://" + s.address("iot")).SetUsername(s.user).SetPassword(key)
}

// connect connects without a client id, and subscribes.
func (s *site) connect(filters ...string) *board {
	s.Helper()
	b := s.connectWith(s.options())
	for _, filter := range filters {
		if !b.subscribe(filter) {
			s.Fatalf("%s is refused", filter)
		}
	}
	return b
}

func (s *site) connectWith(o *paho.ClientOptions) *board {
	s.Helper()
	b := &board{site: s, received: make(chan string, 4096)}
	b.client = paho.NewClient(o.SetProtocolVersion(4).SetAutoReconnect(false).SetDefaultPublishHandler(func(_ paho.Client, m paho.Message) {
		b.received <- m.Topic() + "=" + string(m.Payload())
	}))
	b.wait(b.client.Connect())
	s.Cleanup(func() { b.client.Disconnect(0) })
	return b
}

func (b *board) wait(t paho.Token) {
	b.Helper()
	if !t.WaitTimeout(process.WaitTimeout) {
		b.Fatal("no acknowledgement has come")
	}
	process.Check(b, t.Error())
}

func (b *board) subscribe(filter string) (isGranted bool) {
	b.Helper()
	t := b.client.Subscribe(b.own(filter), 1, nil)
	b.wait(t)
	return slices.Collect(maps.Values(t.(*paho.SubscribeToken).Result()))[0] <= 1
}

func (b *board) publish(topic, payload string) {
	b.Helper()
	b.wait(b.client.Publish(b.own(topic), 1, false, payload))
}

func (b *board) next() string {
	b.Helper()
	return process.Receive(b, "a message", b.received)
}

// expect takes the next messages. A … in one stands for any text.
func (b *board) expect(messages ...string) {
	b.Helper()
	for _, want := range messages {
		if got := b.next(); !fits(got, b.own(want)) {
			b.Fatalf("got %q, want %q", got, b.own(want))
		}
	}
}

func fits(text, pattern string) bool {
	return regexp.MustCompile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), "…", ".*") + "$").MatchString(text)
}

// A response is the response to a request of a site.
type response struct {
	*site
	request string
	status  int
	header  http.Header
	body    []byte
}

// ask sends a request such as "GET feeds" below the user's path. A body that is not JSON goes as a form; one with parts has the boundary "part".
func (s *site) ask(request, body string) *response {
	s.Helper()
	method, path, _ := strings.Cut(request, " ")
	if !strings.HasPrefix(path, "/api") {
		path = "/api/v2/~/" + path
	}
	r := process.Must(http.NewRequestWithContext(s.Context(), method, "http://"+s.address("iot")+s.own(path), strings.NewReader(body)))
	r.Header = http.Header{"X-AIO-Key": {key}, "Content-Type": {"application/json"}}
	if strings.HasPrefix(body, "--part") {
		r.Header.Set("Content-Type", "multipart/form-data; boundary=part")
	} else if body != "" && body[0] != '{' && body[0] != '[' {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	return s.send(http.DefaultTransport, r)
}

func (s *site) send(by http.RoundTripper, r *http.Request) *response {
	s.Helper()
	got, err := by.RoundTrip(r)
	process.Check(s, err)
	defer got.Body.Close()
	return &response{s, r.Method + " " + r.URL.Path, got.StatusCode, got.Header, process.Must(io.ReadAll(got.Body))}
}

// has checks the status, and that the body has all that some JSON has.
func (r *response) has(status int, part string) *response {
	r.Helper()
	var got, want any
	process.Check(r, json.Unmarshal([]byte(r.own(part)), &want))
	if err := json.Unmarshal(r.body, &got); err != nil || r.status != status || !contains(got, want) {
		r.Fatalf("%s: got %d %.2000s, want %d %s", r.request, r.status, r.body, status, part)
	}
	return r
}

func (r *response) ok(part string) *response {
	r.Helper()
	return r.has(http.StatusOK, part)
}

func (r *response) fails(status int, text string) {
	r.Helper()
	r.has(status, fmt.Sprintf(`{"error": "…%s…"}`, text))
}

func (r *response) id() string {
	var v struct{ ID string }
	process.Check(r, json.Unmarshal(r.body, &v))
	return v.ID
}

func contains(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		all, ok := got.(map[string]any)
		for name, member := range want {
			ok = ok && contains(all[name], member)
		}
		return ok
	case []any:
		all, ok := got.([]any)
		return ok && slices.EqualFunc(all, want, contains)
	case string:
		text, ok := got.(string)
		return ok && fits(text, want)
	}
	return got == want
}
