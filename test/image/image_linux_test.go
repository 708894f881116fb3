package image_test

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
	"github.com/turnstone-mq/turnstone/test/image"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

// The tests run in a network namespace of their own, where the broker's ports are free. Its one address beside loopback is where clients
// of other machines come from.
const (
	inNamespace = "TURNSTONE_TEST_IN_NAMESPACE"
	host        = "192.0.2.1" // RFC 5737
)

const (
	waitTimeout  = 30 * time.Second
	dataVolume   = "/var/lib/turnstone"
	rabbitVolume = "/var/lib/rabbitmq"
)

func TestMain(m *testing.M) {
	if os.Getenv(inNamespace) != "" || missing() != "" {
		os.Exit(m.Run())
	}
	again := exec.Command("/proc/self/exe", os.Args[1:]...)
	again.Env = append(os.Environ(), inNamespace+"=1")
	again.Stdout, again.Stderr = os.Stdout, os.Stderr
	again.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if err := again.Run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// missing returns a prerequisite of the tests that the machine does not have.
func missing() string {
	if os.Geteuid() != 0 {
		return "root, who may make containers"
	}
	for _, program := range []string{"buildah", "runc", "ip"} {
		if _, err := exec.LookPath(program); err != nil {
			return program + ", which hack/test installs"
		}
	}
	return ""
}

func run(t *testing.T, dir, program string, args ...string) {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
}

// brokerImage is the broker's image, unpacked.
type brokerImage struct {
	image.Config
	root    string
	awaited string // the line of the log for which start waits, if that is not "ready"
}

// build builds an image with the project's own Dockerfile.
func build(t *testing.T, target string) brokerImage {
	t.Helper()
	if prerequisite := missing(); prerequisite != "" {
		t.Skip("needs " + prerequisite)
	}
	run(t, "", "ip", "link", "set", "lo", "up")
	run(t, "", "ip", "address", "replace", host+"/32", "dev", "lo")
	repository, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	context, archive, root := filepath.Join(dir, "context"), filepath.Join(dir, "image.tar"), filepath.Join(dir, "root")
	for _, d := range []string{filepath.Join(context, "bin"), filepath.Join(context, "volume")} {
		if err := os.MkdirAll(d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("CGO_ENABLED", "0") // the image has no C library
	if _, err := loopback.Build(t.Context(), filepath.Join(context, "bin"), ""); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(context, "bin/turnstone-operator"), nil, 0o755); err != nil { //nolint:gosec // the other image's program
		t.Fatal(err)
	}
	if target == "rabbitmq" {
		run(t, repository, "hack/rabbitmq-root", filepath.Join(context, "rabbitmq-root"))
	}
	run(t, repository, "hack/image", context, "localhost/turnstone-broker:test", archive,
		"-f", filepath.Join(repository, "Dockerfile"), "--target", target, "--build-arg", "BINARIES=prebuilt")
	config, err := image.Unpack(archive, root)
	if err != nil {
		t.Fatal(err)
	}
	return brokerImage{Config: config, root: root}
}

// volumes makes a new volume for each that the image declares, with the owner and mode that the image's directory has, as Docker does.
func (i brokerImage) volumes(t *testing.T) map[string]string {
	t.Helper()
	out := map[string]string{}
	for path := range i.Volumes {
		out[path] = t.TempDir()
		var of syscall.Stat_t
		if err := syscall.Stat(filepath.Join(i.root, path), &of); err != nil {
			t.Fatal(err)
		}
		if err := os.Chown(out[path], int(of.Uid), int(of.Gid)); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(out[path], os.FileMode(of.Mode).Perm()); err != nil {
			t.Fatal(err)
		}
	}
	return out
}

// container is a container that runs; log is its output until it was ready.
type container struct {
	t     *testing.T
	cmd   *exec.Cmd
	id    string
	state string // runc's directory
	log   []map[string]any
	rest  chan struct{} // closed when its log ends
}

// start is docker run -e VARIABLE... with volumes. It checks the digests of the broker's state against earlier runs on them.
func (i brokerImage) start(t *testing.T, volumes map[string]string, variables ...string) *container {
	t.Helper()
	bundle := t.TempDir()
	if err := i.Bundle(bundle, i.root, volumes, append(variables, "TURNSTONE_LOG_FORMAT=json", "TURNSTONE_LOG_LEVEL=debug")...); err != nil {
		t.Fatal(err)
	}
	c := &container{t: t, id: fmt.Sprintf("turnstone-test-%d-%s", os.Getpid(), filepath.Base(bundle)+filepath.Base(filepath.Dir(bundle))), rest: make(chan struct{})}
	c.state = filepath.Join(bundle, "state")
	c.cmd = exec.Command("runc", "--root", c.state, "run", "--bundle", bundle, c.id)
	log, err := c.cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.stop)
	timer := time.AfterFunc(waitTimeout, func() { c.cmd.Process.Signal(syscall.SIGTERM) }) //nolint:errcheck // then its log ends
	defer timer.Stop()
	lines := bufio.NewScanner(log)
	states := digests.Of(t, cmp.Or(volumes[dataVolume], volumes[rabbitVolume]))
	check := func() {
		if err := states.CheckLine(lines.Bytes()); err != nil {
			t.Error(err)
		}
	}
	for lines.Scan() {
		check()
		line := map[string]any{}
		if json.Unmarshal(lines.Bytes(), &line) != nil {
			line["msg"] = lines.Text()
		}
		c.log = append(c.log, line)
		if line["msg"] == cmp.Or(i.awaited, "ready") {
			go func() { // ends with the container
				for lines.Scan() {
					check()
				}
				close(c.rest)
			}()
			return c
		}
	}
	close(c.rest)
	t.Fatalf("the container ended before it was ready: %v", c.log)
	return nil
}

// stop is docker stop: runc passes the signal on.
func (c *container) stop() {
	if c.cmd.ProcessState != nil {
		return
	}
	c.cmd.Process.Signal(syscall.SIGTERM) //nolint:errcheck // it may have ended
	<-c.rest
	if err := c.cmd.Wait(); err != nil && !c.t.Failed() {
		c.t.Errorf("the container ended with %v", err)
	}
}

// generated is the password that this start has generated, and that its log does not have; empty when there is none.
func (c *container) generated() string {
	if !c.logged("/turnstone initial-password") {
		return ""
	}
	output, code := c.exec(nil, "/turnstone", "initial-password")
	password := strings.TrimSpace(output)
	if code != 0 || c.logged(password) {
		c.t.Fatalf("initial-password ends with %d and prints %q; the log is %v", code, output, c.log)
	}
	return password
}

// logIn connects from another address than loopback.
func logIn(user, password string) error {
	conn, err := amqp.Dial(fmt.Sprintf("amqp://%s:%s@%s:5672/", user, password, host))
	if err != nil {
		return err
	}
	return conn.Close()
}

func TestImageServes(t *testing.T) {
	i := build(t, "broker")
	if len(i.Volumes) != 1 {
		t.Fatalf("the image declares %v, wanted one volume", i.Volumes)
	}
	volumes := i.volumes(t)
	c := i.start(t, volumes)
	password := c.generated()
	if password == "" {
		t.Fatalf("the log does not say how to read the password: %v", c.log)
	}
	hello(t, "admin", password)
	if err := logIn("guest", "guest"); err == nil {
		t.Error("guest/guest is accepted from another address")
	}
	resp, err := http.Get("http://" + host + ":15672/readyz") //nolint:noctx // a test
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Errorf("the admin API answers %v, error %v", resp, err)
	}
	c.stop()

	c = i.start(t, volumes)
	if digests.Of(t, volumes[dataVolume]).Compared() == 0 {
		t.Error("the restart compared no digests")
	}
	if c.generated() != "" {
		t.Error("a second start on the same volume generates another password")
	}
	if err := logIn("admin", password); err != nil {
		t.Errorf("the password is not valid after a restart: %v", err)
	}
	c.stop()

	i.start(t, i.volumes(t), "RABBITMQ_DEFAULT_USER=guest", "RABBITMQ_DEFAULT_PASS=guest", "RABBITMQ_DEFAULT_VHOST=shop")
	hello(t, "guest", "guest")
	shop, err := amqp.Dial("amqp://guest:guest@" + host + ":5672/shop")
	if err != nil {
		t.Fatalf("virtual host of the variables: %v", err)
	}
	shop.Close() //nolint:errcheck // nothing is on its way
}

// OpenShift runs a container as a user id of its choice, in group 0.
func TestImageServesAsAnyUser(t *testing.T) {
	i := build(t, "broker")
	i.User = "1000680000:0"
	volumes := i.volumes(t)
	c := i.start(t, volumes)
	password := c.generated()
	hello(t, "admin", password)
	c.stop()

	i.start(t, volumes)
	if err := logIn("admin", password); err != nil {
		t.Errorf("the password is not valid after a restart: %v", err)
	}
}

// hello sends a message from MQTT to a queue of AMQP.
func hello(t *testing.T, user, password string) {
	t.Helper()
	conn, err := amqp.Dial(fmt.Sprintf("amqp://%s:%s@%s:5672/", user, password, host))
	if err != nil {
		t.Fatalf("log in over AMQP as %s: %v", user, err)
	}
	defer conn.Close() //nolint:errcheck // the test is over
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ch.QueueDeclare("hello", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	if err := ch.QueueBind("hello", "greetings.#", "amq.topic", false, nil); err != nil {
		t.Fatal(err)
	}
	client := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + host + ":1883").SetUsername(user).SetPassword(password).SetConnectRetry(false))
	for _, token := range []func() mqtt.Token{client.Connect, func() mqtt.Token { return client.Publish("greetings/world", 1, false, "Hello World!") }} {
		if of := token(); !of.WaitTimeout(waitTimeout) || of.Error() != nil {
			t.Fatalf("MQTT as %s: %v", user, of.Error())
		}
	}
	client.Disconnect(0)
	m, ok, err := ch.Get("hello", true)
	if err != nil || !ok || !strings.HasPrefix(string(m.Body), "Hello") {
		t.Errorf("the queue has %q (%v), error %v", m.Body, ok, err)
	}
}
