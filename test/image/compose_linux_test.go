package image_test

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	amqp "github.com/rabbitmq/amqp091-go"
	"sigs.k8s.io/yaml"

	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

// A service is the part of a Compose service that concerns its container.
type service struct {
	User        string
	Environment map[string]string
	Volumes     []string
	Command     []string
	Healthcheck struct{ Test []string }
}

// project writes the files of a Compose project, and returns its directory.
func project(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// manualExample returns the files of an example in the manual: the blocks behind lines that end with `NAME`:.
func manualExample(t *testing.T, page string) map[string]string {
	files := make(map[string]string)
	text := must.Get(os.ReadFile("../../docs/migrate/" + page))
	for _, m := range regexp.MustCompile("(?s)`([\\w.]+)`:\n\n```\\w*\n(.*?)```").FindAllSubmatch(text, -1) {
		files[string(m[1])] = string(m[2])
	}
	return files
}

// up is docker compose up --wait for the service "broker" of a project. The container has its own copy of the image's files.
func (i brokerImage) up(t *testing.T, dir string) *container {
	t.Helper()
	var file struct{ Services struct{ Broker service } }
	if err := yaml.Unmarshal(must.Get(os.ReadFile(filepath.Join(dir, "compose.yaml"))), &file); err != nil {
		t.Fatal(err)
	}
	s, volumes := file.Services.Broker, i.volumes(t)
	for _, v := range s.Volumes {
		source, target, _ := strings.Cut(v, ":")
		target, readOnly := strings.CutSuffix(target, ":ro")
		if !strings.HasPrefix(source, "./") { // a named volume, which is new
			continue
		}
		if volumes[target] = filepath.Join(dir, source); readOnly {
			volumes[target] += ":ro"
		} else if err := os.MkdirAll(volumes[target], 0o755); err != nil {
			t.Fatal(err)
		}
	}
	var variables []string
	for name, value := range s.Environment {
		variables = append(variables, name+"="+value)
	}
	i.User = cmp.Or(s.User, i.User)
	if s.Command != nil {
		i.Cmd = s.Command
	}
	own := filepath.Join(t.TempDir(), "root")
	run(t, "", "cp", "-a", i.root, own)
	i.root, i.Writable = own, true
	c := i.start(t, volumes, variables...)
	if test := s.Healthcheck.Test; test != nil {
		c.check(test...)
	}
	return c
}

// exec is docker exec, with options of runc before the command.
func (c *container) exec(options []string, command ...string) (output string, code int) {
	args := append(append([]string{"--root", c.state, "exec"}, options...), c.id)
	out, err := exec.Command("runc", append(args, command...)...).CombinedOutput()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return string(out), exit.ExitCode()
	} else if err != nil {
		c.t.Fatal(err)
	}
	return string(out), 0
}

// check runs the test of a health check, which must pass, and returns its output.
func (c *container) check(test ...string) string {
	c.t.Helper()
	command := test[1:]
	if test[0] == "CMD-SHELL" {
		command = []string{"/bin/sh", "-c", test[1]}
	}
	out, code := c.exec(nil, command...)
	if code != 0 {
		c.t.Errorf("%q ends with %d: %s", test, code, out)
	}
	return out
}

func (c *container) logged(text string) bool { return strings.Contains(fmt.Sprint(c.log), text) }

func TestImageForRabbitMQ(t *testing.T) {
	i := build(t, "rabbitmq")
	i.awaited = "Server startup complete"
	t.Run("example of the manual", func(t *testing.T) { exampleOfTheManual(t, i) })
	t.Run("set-up in the command", func(t *testing.T) { setUpInTheCommand(t, i) })
	t.Run("user of the service", func(t *testing.T) {
		i.up(t, project(t, map[string]string{"compose.yaml": "services: {broker: {user: '1234:1234', healthcheck: {test: [CMD, rabbitmqctl, status]}}}"}))
		hello(t, "guest", "guest")
	})
	t.Run("Testcontainers", func(t *testing.T) { testcontainers(t, i) })
}

func exampleOfTheManual(t *testing.T, i brokerImage) {
	c := i.up(t, project(t, manualExample(t, "rabbitmq.md")))
	hello(t, "app", "change-me")
	if err := logIn("guest", "guest"); err == nil {
		t.Error("guest exists beside the users of the definitions")
	}
	for _, command := range []string{
		"rabbitmq-diagnostics -q ping", "rabbitmq-diagnostics check_running", "rabbitmq-diagnostics check_port_connectivity",
		"rabbitmq-diagnostics status", "rabbitmqctl status", "rabbitmqctl await_startup", "wget -q -O /dev/null http://127.0.0.1:15672/readyz",
	} {
		c.check(append([]string{"CMD"}, strings.Fields(command)...)...)
		c.check("CMD-SHELL", command+" || exit 1")
	}
	if out := c.check("CMD-SHELL", "rabbitmqctl -s list_queues | grep orders"); out != "orders\t0\n" {
		t.Errorf("the queue of the definitions: %q", out)
	}
	if out := c.check("CMD", "stat", "-c", "%u", "/proc/1/task"); out != "999\n" {
		t.Errorf("the broker runs as user %q", out)
	}
	if out, code := c.exec([]string{"--user", "999:999"}, "rabbitmqctl", "list_users"); code != 0 {
		t.Errorf("the broker's user gets %d: %s", code, out)
	}
	if out, code := c.exec([]string{"--user", "1000:999"}, "rabbitmqctl", "add_user", "other", "secret"); code != 69 || !strings.Contains(out, "as the broker's user") {
		t.Errorf("another user gets %d: %s", code, out)
	}
}

// setUpInTheCommand also has its data in a directory of the host, which belongs to root.
func setUpInTheCommand(t *testing.T, i brokerImage) {
	dir := project(t, map[string]string{"compose.yaml": `
services:
  broker:
    volumes: [./data:/var/lib/rabbitmq]
    command:
    - bash
    - -c
    - |
      set -e
      rabbitmq-plugins enable --offline rabbitmq_mqtt
      rabbitmq-server -detached 2>/tmp/log
      rabbitmqctl await_startup
      rabbitmqctl add_user app secret || true
      rabbitmqctl set_user_tags app management
      rabbitmqctl set_permissions -p / app '.*' '.*' '.*'
      rabbitmqctl stop
      exec docker-entrypoint.sh rabbitmq-server
    healthcheck: {test: [CMD-SHELL, rabbitmq-diagnostics -q check_running && rabbitmq-diagnostics -q check_local_alarms]}
`})
	c := i.up(t, dir)
	hello(t, "app", "secret")
	hello(t, "guest", "guest")
	c.check("CMD", "rabbitmqctl", "change_password", "app", "another")
	c.stop()
	i.up(t, dir)
	if err := logIn("app", "another"); err != nil {
		t.Errorf("a new container has lost the data: %v", err)
	}
}

// testcontainers starts the container as the modules do: with their variables, and with a configuration under a name of their own.
func testcontainers(t *testing.T, i brokerImage) {
	c := i.up(t, project(t, map[string]string{"compose.yaml": "services: {broker: {environment: {RABBITMQ_DEFAULT_PASS: secret, RABBITMQ_NODE_PORT: '5672'}}}"}))
	c.check("CMD", "rabbitmq-plugins", "enable", "rabbitmq_mqtt", "rabbitmq_consistent_hash_exchange")
	hello(t, "guest", "secret")
	c.stop()

	dir := project(t, map[string]string{"compose.yaml": `
services:
  broker:
    environment: {RABBITMQ_DEFAULT_USER: guest, RABBITMQ_DEFAULT_PASS: guest, RABBITMQ_CONFIG_FILE: /etc/rabbitmq/test.conf}
    volumes: ['./test.conf:/etc/rabbitmq/test.conf:ro', './both.pem:/etc/rabbitmq/both.pem:ro']
`, "test.conf": `default_user = guest
default_pass = guest
listeners.tcp = none
listeners.ssl.default = 5671
ssl_options.certfile = /etc/rabbitmq/both.pem
ssl_options.keyfile = /etc/rabbitmq/both.pem
ssl_options.cacertfile = /etc/rabbitmq/both.pem
ssl_options.verify = verify_peer
ssl_options.fail_if_no_peer_cert = true
ssl_options.depth = 1
`})
	both := certs.SelfSigned("test", host)
	trusted := certs.Pool(both)
	if err := os.WriteFile(filepath.Join(dir, "both.pem"), append(certs.PEM(both), certs.KeyPEM(both)...), 0o644); err != nil {
		t.Fatal(err)
	}
	if c = i.up(t, dir); !c.logged("started TLS (SSL) listener on [::]:5671") {
		t.Errorf("the log lacks the line of the listener: %v", c.log)
	}
	url := "amqps://guest:guest@" + host + ":5671/"
	must.Get(amqp.DialTLS(url, &tls.Config{RootCAs: trusted, Certificates: []tls.Certificate{both}})).Close() //nolint:errcheck // nothing was sent
	if _, err := amqp.DialTLS(url, &tls.Config{RootCAs: trusted}); err == nil {
		t.Error("a client without a certificate is admitted")
	}
	for _, port := range []string{"5672", "1883", "15675"} {
		if _, err := net.Dial("tcp", net.JoinHostPort(host, port)); err == nil {
			t.Errorf("port %s, which has no TLS, is open", port)
		}
	}
}

// The default image has no shell, and reads the files of both brokers.
func TestImageReadsMountedFiles(t *testing.T) {
	i := build(t, "broker")
	files := manualExample(t, "rabbitmq.md")
	files["compose.yaml"] = `
services:
  broker:
    volumes: ['./rabbitmq.conf:/etc/rabbitmq/rabbitmq.conf:ro', './definitions.json:/etc/rabbitmq/definitions.json:ro']
    healthcheck: {test: [CMD, /turnstone, status, -q, --ready]}
`
	c := i.up(t, project(t, files))
	hello(t, "app", "change-me")
	c.stop()

	i.up(t, project(t, map[string]string{
		"compose.yaml":   "services: {broker: {volumes: ['./mosquitto.conf:/mosquitto/config/mosquitto.conf:ro']}}",
		"mosquitto.conf": "listener 1884\nallow_anonymous true\n",
	}))
	client := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + host + ":1884"))
	if token := client.Connect(); !token.WaitTimeout(waitTimeout) || token.Error() != nil {
		t.Fatalf("a client without a name: %v", token.Error())
	}
	client.Disconnect(0)
}
