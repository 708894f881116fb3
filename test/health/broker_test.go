package health

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

const (
	stuckSeconds   = 1
	restartSeconds = 2
	awaitTimeout   = time.Minute
	pollInterval   = 20 * time.Millisecond
)

// program is the broker, built with the tag faults.
var program string

func TestMain(m *testing.M) {
	if err := buildAndRun(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func buildAndRun(m *testing.M) error {
	dir, err := os.MkdirTemp("", "turnstone-health")
	if err != nil {
		return err
	}
	program = filepath.Join(dir, "turnstone")
	defer os.RemoveAll(dir) //nolint:errcheck // a temporary directory
	if out, err := exec.Command("go", "build", "-C", "../..", "-tags", "faults", "-o", program, "./broker").CombinedOutput(); err != nil {
		return fmt.Errorf("build the broker: %w: %s", err, out)
	}
	if err := flag.Set("test.parallel", "3"); err != nil { // also with fewer processors: the tests mostly wait
		return err
	}
	m.Run()
	return nil
}

// A broker is a data directory with at most one process, which takes the commands of package inject.
type broker struct {
	t         *testing.T
	dir       string
	args      []string
	addresses map[string]string // by scheme

	cmd      *exec.Cmd
	commands io.Writer
	ended    chan struct{}
}

// newBroker returns a broker that listens on a host of its own, so that no other test takes its ports while it is down.
func newBroker(t *testing.T, schemes ...string) *broker {
	panics.Watch(t)
	b := &broker{t: t, dir: t.TempDir(), addresses: map[string]string{}}
	file := filepath.Join(b.dir, "config.yaml")
	text := fmt.Sprintf("{health: {stuckSeconds: %d, restartSeconds: %d}, log: {format: json}, limits: {messageBytes: 65536}, storage: {shards: 2, segmentBytes: 1048576}}",
		stuckSeconds, restartSeconds)
	must(t, os.WriteFile(file, []byte(text), 0o600))
	b.args = []string{"serve", "--config", file, "--data", filepath.Join(b.dir, "data")}
	host := fmt.Sprintf("127.%d.%d.%d", 1+os.Getpid()>>8%254, os.Getpid()%256, 1+hosts.Add(1)%254)
	for _, scheme := range append(schemes, "http", "mqtt") {
		l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		must(t, err)
		defer l.Close() //nolint:errcheck // open until all ports are chosen, so that they differ
		b.addresses[scheme] = l.Addr().String()
		b.args = append(b.args, "--listen", scheme+"://"+l.Addr().String())
	}
	t.Cleanup(func() {
		if b.cmd != nil {
			b.cmd.Process.Kill() //nolint:errcheck // it may have ended
			<-b.ended
		}
		if t.Failed() {
			t.Logf("log of %s:\n%s", host, b.log())
		}
	})
	return b
}

// hosts counts the loopback addresses in use.
var hosts atomic.Int32

func startSingle(t *testing.T) *broker {
	b := newBroker(t)
	b.start()
	b.awaitReady()
	return b
}

// startCluster returns three members. The first is the founder.
func startCluster(t *testing.T) (nodes []*broker) {
	certificates := filepath.Join(t.TempDir(), "certificates")
	must(t, exec.Command(program, "peer-certs", certificates).Run())
	var wanted client.WantedMembers
	for _, name := range []string{"a", "b", "c"} {
		b := newBroker(t, "peer")
		if b.args = append(b.args, "--name", name, "--peer-certs", certificates); len(nodes) > 0 {
			b.args = append(b.args, "--join")
		}
		b.start()
		nodes, wanted.Members = append(nodes, b), append(wanted.Members, client.WantedMember{Name: name, Address: b.addresses["peer"]})
	}
	founder := nodes[0]
	founder.awaitReady()
	body, err := json.Marshal(wanted)
	must(t, err)
	founder.await("new members", func() bool {
		code, _ := founder.request(http.MethodPut, "/v1/members", string(body))
		return code/100 == 2
	})
	founder.await("a settled membership", func() bool {
		var m client.Members
		_, text := founder.request(http.MethodGet, "/v1/members", "")
		return json.Unmarshal([]byte(text), &m) == nil && m.Settled && len(m.Members) == len(nodes)
	})
	for _, b := range nodes {
		b.awaitReady()
	}
	return nodes
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// start starts a process with an empty log.
func (b *broker) start() {
	log, err := os.Create(filepath.Join(b.dir, "log"))
	must(b.t, err)
	defer log.Close() //nolint:errcheck // the process has its own descriptor
	cmd, ended := exec.Command(program, b.args...), make(chan struct{})
	cmd.Env, cmd.Stderr = append(os.Environ(), "INJECT=disk "+filepath.Join(b.dir, "data")), log
	b.commands, err = cmd.StdinPipe()
	must(b.t, err)
	must(b.t, cmd.Start())
	b.cmd, b.ended = cmd, ended
	go func() { // ends with the process
		cmd.Wait() //nolint:errcheck // ProcessState has the result
		close(ended)
	}()
}

func (b *broker) hasEnded() bool {
	select {
	case <-b.ended:
		return true
	default:
		return false
	}
}

func (b *broker) signal(s syscall.Signal) { must(b.t, b.cmd.Process.Signal(s)) }

func (b *broker) inject(command string) {
	_, err := fmt.Fprintln(b.commands, command)
	must(b.t, err)
}

// spin returns when an endless loop runs at a place.
func (b *broker) spin(place string) {
	b.inject("spin " + place)
	b.await("the loop", func() bool { return strings.Contains(b.log(), "inject: spinning") })
}

func (b *broker) await(what string, holds func() bool) {
	b.t.Helper()
	for deadline := time.Now().Add(awaitTimeout); !holds(); time.Sleep(pollInterval) {
		if time.Now().After(deadline) || b.hasEnded() && !holds() {
			b.t.Fatalf("waited in vain for: %s", what)
		}
	}
}

func (b *broker) awaitReady() {
	b.t.Helper()
	b.await("readiness", func() bool { ready, _ := b.check("/readyz"); return ready })
}

// request returns the status and the body of a response of the admin API; zero and the error if there is none.
func (b *broker) request(method, path, body string) (code int, text string) {
	r, err := http.NewRequest(method, "http://"+b.addresses["http"]+path, strings.NewReader(body))
	must(b.t, err)
	r.SetBasicAuth("guest", "guest")
	r.Header.Set("Content-Type", "application/json")
	response, err := (&http.Client{Timeout: awaitTimeout / 4}).Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	all, err := io.ReadAll(response.Body)
	must(b.t, err)
	return response.StatusCode, string(all)
}

// members returns the members of the cluster, in the order of startCluster.
func (b *broker) members() []client.Member {
	var m client.Members
	_, text := b.request(http.MethodGet, "/v1/members", "")
	must(b.t, json.Unmarshal([]byte(text), &m))
	return m.Members
}

// check returns the result of a health check.
func (b *broker) check(path string) (ok bool, problems string) {
	code, text := b.request(http.MethodGet, path, "")
	var h client.Health
	if json.Unmarshal([]byte(text), &h) != nil {
		return false, text
	}
	return code == http.StatusOK, strings.Join(h.Problems, "; ")
}

func (b *broker) log() string {
	text, err := os.ReadFile(filepath.Join(b.dir, "log"))
	must(b.t, err)
	return string(text)
}

// logged returns the lines of the log whose message contains a text.
func (b *broker) logged(text string) (found []map[string]any) {
	for line := range strings.Lines(b.log()) {
		var fields map[string]any
		if json.Unmarshal([]byte(line), &fields) == nil && strings.Contains(fmt.Sprint(fields["msg"]), text) {
			found = append(found, fields)
		}
	}
	return found
}
