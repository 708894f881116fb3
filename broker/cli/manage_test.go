package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// turnstone runs a command line in the test's process.
func turnstone(stdin string, stdout, stderr io.Writer, args ...string) int {
	root := commands(ofTests, stdout, stderr)
	root.SetIn(strings.NewReader(stdin))
	return execute(root, args, stdout, stderr)
}

// A scenario is a broker of its own, which $TURNSTONE_URL names, and a directory for files.
type scenario struct {
	*process
	url, dir, stdin string
	credentials     []string // the IDs that commands have printed, which scenarios call $ID1, $ID2 and so on
	token           string   // the last one that a command has printed
}

func newScenario(t *testing.T, flags ...string) *scenario {
	s := &scenario{dir: t.TempDir()}
	s.process = start(t, append([]string{"--data", t.TempDir(), "--listen", anyHTTP, "--listen", "amqp://127.0.0.1:0", "--listen", "mqtt://127.0.0.1:0"}, flags...)...)
	s.url = "http://" + s.address("http")
	for _, name := range []string{"USER", "PASSWORD", "CA", "CONTEXT"} {
		t.Setenv("TURNSTONE_"+name, "")
	}
	t.Setenv("TURNSTONE_URL", s.url)
	t.Setenv("TURNSTONE_CONTEXT_FILE", filepath.Join(s.dir, "config", "contexts.yaml"))
	return s
}

func (s *scenario) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// TestManagementScenarios runs the files in testdata/manage. A line "$ …" is a command line with words in Go's quotes,
// followed by its output, its standard error behind "! " and its exit code. A line "> …" prepares something.
func TestManagementScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/manage/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			s := newScenario(t)
			want, err := os.ReadFile(file)
			s.check(err)
			var got strings.Builder
			for line := range strings.Lines(string(want)) {
				switch {
				case strings.HasPrefix(line, "$ "):
					got.WriteString(line + s.run(s.words(line[2:])))
				case strings.HasPrefix(line, "> "):
					s.prepare(s.words(line[2:]))
					got.WriteString(line)
				case strings.HasPrefix(line, "# "):
					got.WriteString(line)
				}
			}
			golden.Equal(t, file, []byte(got.String()))
		})
	}
}

var word = regexp.MustCompile(`"(\\.|[^"\\])*"|\S+`)

func (s *scenario) words(line string) []string {
	for i, id := range s.credentials {
		line = strings.ReplaceAll(line, "$ID"+strconv.Itoa(i+1), id)
	}
	words := word.FindAllString(strings.NewReplacer("$URL", s.url, "$DIR", s.dir).Replace(line), -1)
	for i, w := range words {
		if plain, err := strconv.Unquote(w); err == nil {
			words[i] = plain
		}
	}
	return words
}

// varying matches ports, times and the lines about the machine.
var varying = regexp.MustCompile(`(127\.0\.0\.1:)\d{4,} *|(?:\d{4}-\d\d-\d\dT)?\d\d:\d\d:\d\d[.\d]*Z?|(?m:^((?:Node|Uptime|Memory|Disk|Files|Listeners|Per second|Received|Sent|Properties): +).*)`)

func (s *scenario) run(args []string) string {
	var out, remarks bytes.Buffer
	code := turnstone(s.stdin, &out, &remarks, args...)
	s.stdin = ""
	if out.Len() > 0 && !bytes.HasSuffix(out.Bytes(), []byte("\n")) {
		out.WriteString("[no newline]\n")
	}
	for line := range strings.Lines(remarks.String()) {
		out.WriteString("! " + line)
	}
	if code != 0 {
		fmt.Fprintf(&out, "[exit %d]\n", code)
	}
	return varying.ReplaceAllString(strings.NewReplacer(s.url, "URL", s.dir, "DIR").Replace(s.nameCredentials(out.String())), "$1$2…")
}

var credential = regexp.MustCompile(`\b[0-9a-f]{64}\b|tsd_\w+|(?s:-----BEGIN CERTIFICATE-----\n.*?-----END CERTIFICATE-----)`)

// nameCredentials replaces the IDs of credentials, tokens and certificates, which are random.
func (s *scenario) nameCredentials(text string) string {
	return credential.ReplaceAllStringFunc(text, func(found string) string {
		switch {
		case strings.HasPrefix(found, "-"):
			return "CERTIFICATE"
		case strings.HasPrefix(found, "tsd_"):
			s.token = found
			return "TOKEN"
		case !slices.Contains(s.credentials, found):
			s.credentials = append(s.credentials, found)
		}
		return "ID" + strconv.Itoa(slices.Index(s.credentials, found)+1)
	})
}

func (s *scenario) prepare(args []string) {
	ctx := s.t.Context()
	switch args[0] {
	case "stdin":
		s.stdin = args[1]
	case "env":
		s.t.Setenv(args[1], args[2])
	case "write":
		s.check(os.WriteFile(args[1], []byte(args[2]), 0o600))
	case "share":
		s.check(os.Chmod(args[1], 0o644))
	case "drain":
		_, err := s.api("guest", "guest").Drain(ctx)
		s.check(err)
	case "own": // a virtual host
		o, err := object.New(object.KindVirtualHost, "", args[1], object.VirtualHostSpec{})
		s.check(err)
		_, err = s.api("guest", "guest").Apply(ctx, client.ApplyRequest{Owner: "operator", Changes: []object.Change{{Object: o}}})
		s.check(err)
	case "consume":
		c, err := amqp.Dial("amqp://guest:guest@" + s.address("amqp"))
		s.check(err)
		s.t.Cleanup(func() { c.Close() }) //nolint:errcheck // the scenario may have closed it
		ch, err := c.Channel()
		s.check(err)
		_, err = ch.Consume(args[1], args[2], false, false, false, false, nil)
		s.check(err)
	case "subscribe":
		c := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + s.address("mqtt")).SetUsername("guest").SetPassword("guest").
			SetClientID(args[1]).SetCleanSession(false).SetAutoReconnect(false))
		await := func(token mqtt.Token) { token.Wait(); s.check(token.Error()) }
		await(c.Connect())
		await(c.Subscribe(args[2], 1, nil))
		s.t.Cleanup(func() { c.Disconnect(0) })
	default:
		s.t.Fatalf("unknown step %q", args)
	}
}

func TestOddNamesPassUnchanged(t *testing.T) {
	s := newScenario(t)
	names := []string{"a/b", "100%2F", "<script>", `"it's"`, "-dash", "שלום", "a\u202eb", "\x1b[2J\u009b\x7f", "a b,c"}
	for _, name := range names {
		if out := s.run([]string{"queues", "declare", "--", name}); !strings.HasPrefix(out, "created") {
			t.Fatalf("declare %q: %s", name, out)
		}
	}
	slices.Sort(names)
	var listed []client.Queue
	s.check(json.Unmarshal([]byte(s.run([]string{"queues", "-o", "json"})), &listed))
	if !slices.EqualFunc(listed, names, func(q client.Queue, name string) bool { return q.Name == name }) {
		t.Errorf("JSON has %+v, wanted %q", listed, names)
	}
	if got := s.run([]string{"queues", "-o", "name"}); got != strings.Join(names, "\n")+"\n" {
		t.Errorf("-o name prints %q, wanted %q", got, names)
	}
	for _, args := range [][]string{{"queues"}, {"queues", "-o", "json"}, {"top", "--once", "--interval", "100ms"}, append([]string{"queues", "delete", "--"}, names...), {"queues", "show", names[0]}} {
		if out := s.run(args); strings.ContainsAny(out, "\x1b\u009b\x7f\u202e") || !strings.Contains(out, "[2J") {
			t.Errorf("%q prints %q", args, out)
		}
	}
}

func TestSubPrintsMessages(t *testing.T) {
	s := newScenario(t)
	publish := onWrite(func() { // on the remark that the subscription is in force
		s.run([]string{"pub", "plant/1", "21.5", "--header", "unit=C"})
		s.run([]string{"pub", "plant/2", "\x1b[2J"})
	})
	var out bytes.Buffer
	code := turnstone("", &out, publish, "sub", "plant/+", "-n", "2", "--timeout", waitTimeout.String())
	for _, want := range []string{" plant/1 ", "unit=C (4 bytes)\n21.5\n", " plant/2 ", "1b 5b 32 4a"} {
		if code != 0 || !strings.Contains(out.String(), want) {
			t.Errorf("exit code %d, and %q should have %q", code, out.String(), want)
		}
	}
}

func TestStatusFailsDuringAnAlarm(t *testing.T) {
	broker := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"ok": true, "diskAlarm": true}`) }))
	defer broker.Close()
	var out bytes.Buffer
	if code := turnstone("", &out, &out, "status", "-q", "--url", broker.URL); code != 1 || !strings.Contains(out.String(), "disk alarm") {
		t.Errorf("exit code %d: %s", code, out.String())
	}
}

// The server ends its list only after the command has printed a part of it, and then cuts it off.
func TestListsAreStreamed(t *testing.T) {
	for _, format := range []string{"table", "json", "csv", "name"} {
		printed, onPrinted := context.WithCancel(t.Context())
		broker := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, `{"page":1,"items":[`+strings.Repeat(`{"name":"queue"},`, 3000)+`{}`)
			w.(http.Flusher).Flush()
			select {
			case <-printed.Done():
			case <-r.Context().Done():
			}
		}))
		var errs bytes.Buffer
		code := turnstone("", onWrite(onPrinted), &errs, "queues", "-o", format, "--url", broker.URL, "--timeout", waitTimeout.String())
		if code != 1 || !strings.Contains(errs.String(), "decode response") {
			t.Errorf("%s: exit code %d: %s", format, code, errs.String())
		}
		onPrinted()
		broker.Close()
	}
}

func TestContextNamesTheAuthority(t *testing.T) {
	broker := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"ok": true}`) }))
	defer broker.Close()
	dir := t.TempDir()
	t.Setenv("TURNSTONE_CONTEXT_FILE", filepath.Join(dir, "contexts.yaml"))
	ca := filepath.Join(dir, "ca.pem")
	testfile.Write(t, ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: broker.Certificate().Raw}))
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"context", "set", "tls", "--url", broker.URL, "--ca", ca}, 0, "saved"},
		{[]string{"status", "--context", "tls"}, 0, "healthy"},
		{[]string{"status", "--url", broker.URL}, 3, "authority with --ca"},
	} {
		var out bytes.Buffer
		if code := turnstone("", &out, &out, c.args...); code != c.code || !strings.Contains(out.String(), c.want) {
			t.Errorf("%q: exit code %d: %s", c.args, code, out.String())
		}
	}
}

func TestContextFileIsPrivate(t *testing.T) {
	file := filepath.Join(t.TempDir(), "turnstone", "contexts.yaml")
	t.Setenv("TURNSTONE_CONTEXT_FILE", file)
	code := turnstone("", io.Discard, io.Discard, "context", "set", "a", "--user", "ann:secret")
	if info, err := os.Stat(file); code != 0 || err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("exit code %d, file %v: %v", code, info, err)
	}
}

func TestVirtualHostShowsActiveMQsDestinations(t *testing.T) {
	s := newScenario(t, "--dialect", "activemq", "--listen", "stomp://127.0.0.1:0")
	s.run([]string{"vhosts", "add", "shop"})
	for vhost, want := range map[string]bool{"/": true, "shop": false} {
		if got := s.run([]string{"vhosts", "show", vhost}); strings.Contains(got, "as in ActiveMQ") != want || !strings.HasPrefix(got, "Name:") {
			t.Errorf("%s: %s", vhost, got)
		}
	}
}
