// Package health shows with processes of the broker that endless loops fail the health checks, and that a hung disk and a stopped
// process do not.
package health

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

const (
	theRouter = `the router of virtual host "/"`
	stuckLine = "the broker is stuck"
)

// expectStuck waits until both checks have failed, in order, and the log has the loop at the top of its stacks.
func (b *broker) expectStuck(component, frame string) {
	b.t.Helper()
	reason := component + " is stuck"
	b.await("/readyz names "+component, func() bool {
		alive, _ := b.check("/healthz")
		_, problems := b.check("/readyz")
		if !alive && !strings.HasPrefix(problems, reason) {
			b.t.Fatalf("/healthz fails, and /readyz has %q", problems)
		}
		return strings.HasPrefix(problems, reason)
	})
	if alive, _ := b.check("/healthz"); !alive {
		b.t.Error("/healthz fails as soon as /readyz")
	}
	if _, body := b.request(http.MethodGet, "/readyz", ""); !strings.Contains(body, `"stuck":true`) {
		b.t.Errorf("/readyz does not tell the operator that the broker is stuck: %s", body)
	}
	for path, want := range map[string]string{"/metrics": "\nturnstone_stuck_components ", "/v1/goroutines": "inject.endlessLoop", "/v1/status": "is stuck"} {
		if code, body := b.request(http.MethodGet, path, ""); code != http.StatusOK || !strings.Contains(body, want) || strings.Contains(body, want+"0") {
			b.t.Errorf("%s: %d %s", path, code, body)
		}
	}
	b.await("/healthz fails", func() bool { alive, _ := b.check("/healthz"); return !alive })
	if _, problems := b.check("/healthz"); !strings.HasPrefix(problems, reason) {
		b.t.Errorf("/healthz has %q", problems)
	}
	lines := b.logged(stuckLine)
	if len(lines) != 1 || lines[0]["component"] != component {
		b.t.Fatalf("the log has %v", lines)
	}
	first, _, _ := strings.Cut(lines[0]["stack"].(string), "crash.")
	if !strings.Contains(first, "inject.endlessLoop") || !strings.Contains(first, frame) {
		b.t.Errorf("the stacks do not begin with the loop in %s:\n%s", frame, lines[0]["stack"])
	}
}

// expectEnd sends SIGTERM to a stuck broker.
func (b *broker) expectEnd() {
	b.t.Helper()
	must.Succeed(b.t, b.Signal(syscall.SIGTERM))
	b.await("the end of the process", b.Ended)
	if code := b.State().ExitCode(); code != 1 || len(b.logged("without a clean stop because it is stuck")) == 0 {
		b.t.Errorf("exit code %d", code)
	}
}

// connect returns a client with a persistent session.
func (b *broker) connect(id string) mqtt.Client {
	b.t.Helper()
	c := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + b.Address("mqtt")).SetClientID(id).SetCleanSession(false).SetAutoReconnect(false))
	b.finish("connect", c.Connect())
	b.t.Cleanup(func() { c.Disconnect(0) })
	return c
}

func (b *broker) declareTransientQueue() {
	b.t.Helper()
	if code, body := b.request(http.MethodPut, "/api/queues/%2F/transient", `{"durable": false}`); code != http.StatusCreated {
		b.t.Fatalf("declare a queue: %d %s", code, body)
	}
}

func (b *broker) finish(what string, t mqtt.Token) {
	b.t.Helper()
	if !t.WaitTimeout(awaitTimeout) || t.Error() != nil {
		b.t.Fatalf("%s: no answer, or %v", what, t.Error())
	}
}

func TestEndlessLoop(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ place, component, frame string }{
		{"router", theRouter, "router.(*Table[...]).Hold"},
		{"route", theRouter, "router.(*Table[...]).Hold"},
		{"shard 1", "shard 1", "commit.(*Pipeline[...]).Run"},
		{"queue", `a transient queue of virtual host "/"`, "hub.(*Queues).holdTransientQueue"},
		{"change", "a change of the catalogue", "metadata.(*Store).Exclusively"},
	} {
		t.Run(c.place, func(t *testing.T) {
			b := start(t, 1)[0]
			subscriber := b.connect("c")
			b.declareTransientQueue()
			b.spin(c.place)
			subscriber.Subscribe("a/#", 1, nil) // may wait behind the loop, with the locks of its session
			b.expectStuck(c.component, c.frame)
			b.expectEnd()
		})
	}
}

func TestStopThatBeginsBeforeTheVerdictEnds(t *testing.T) {
	t.Parallel()
	b := start(t, 1)[0]
	b.spin("shard 0")
	b.await("a probe that waits", func() bool {
		_, goroutines := b.request(http.MethodGet, "/v1/goroutines", "")
		return strings.Contains(goroutines, "(*Pipeline[...]).Probe")
	})
	b.expectEnd()
}

func TestRecovery(t *testing.T) {
	t.Parallel()
	b := start(t, 1)[0]
	b.spin("catalogue")
	b.await("/readyz names the catalogue", func() bool { _, p := b.check("/readyz"); return strings.HasPrefix(p, "the catalogue is stuck") })
	must.Succeed(b.t, b.Inject("unspin"))
	must.Succeed(t, b.AwaitReady(t.Context()))
	b.await("a line in the log", func() bool { return len(b.logged("no longer stuck")) == 1 })
	must.Succeed(b.t, b.Signal(syscall.SIGTERM))
	b.await("the end of the process", b.Ended)
	if !b.State().Success() {
		t.Error(b.State())
	}
}

// beyondRestart is longer than health.restartSeconds. That nothing happens can only be shown by letting it pass.
const beyondRestart = (restartSeconds + 1) * time.Second

func TestHungDiskAndStoppedProcessAreNotStuck(t *testing.T) {
	t.Parallel()
	b := start(t, 1)[0]
	c := b.connect("c")
	b.finish("subscribe", c.Subscribe("a", 1, nil))
	must.Succeed(b.t, b.Inject("hang"))
	var published mqtt.Token
	b.await("a publish that waits for the disk", func() bool {
		published = c.Publish("a", 1, false, "x")
		return !published.WaitTimeout(200 * time.Millisecond)
	})
	b.await("the warning about the disk", func() bool { return len(b.logged("fsync takes long")) > 0 }) // after 3 seconds
	must.Succeed(b.t, b.Signal(syscall.SIGSTOP))
	time.Sleep(beyondRestart)
	must.Succeed(b.t, b.Signal(syscall.SIGCONT))
	must.Succeed(b.t, b.Inject("resume"))
	b.finish("publish", published)
	b.await("the end of the warning", func() bool { return len(b.logged("the disk responds again")) > 0 })
	if alive, problems := b.check("/healthz"); !alive || len(b.logged(stuckLine)) > 0 {
		t.Errorf("/healthz has %q, and the log %v", problems, b.logged(stuckLine))
	}
}

func TestMemberNamesItsHungDisk(t *testing.T) {
	t.Parallel()
	nodes := start(t, 3)
	hung, other, queues := nodes[0], nodes[1], 0
	declare := func() { // only a new queue is a write for every member
		queues++
		other.request(http.MethodPut, "/api/queues/%2F/q"+fmt.Sprint(queues), `{"durable": true}`)
	}
	must.Succeed(hung.t, hung.Inject("hang"))
	other.await("a member that waits for its disk", func() bool {
		declare()
		return strings.Contains(other.members()[0].Obstacle, "its disk")
	})
	hung.await("/readyz names the disk", func() bool {
		if _, p := hung.check("/readyz"); strings.Contains(p, "disk does not answer") {
			return true
		}
		declare() // a member that misses no change serves
		return false
	})
}

func TestStuckMember(t *testing.T) {
	t.Parallel()
	nodes := start(t, 3)
	stuck, other, round := nodes[0], nodes[1], 0
	// serves uses new sessions, which spread over the shards and pass through the router of every node.
	serves := func(b *broker) {
		for range 4 {
			round++
			name := fmt.Sprint("c", round)
			c := b.connect(name)
			b.finish("subscribe", c.Subscribe(name, 1, nil))
			b.finish("publish", c.Publish(name, 1, false, "x"))
		}
	}
	for _, c := range []struct{ place, component, frame string }{
		{"router", theRouter, "router.(*Table[...]).Hold"},
		{"shard 1", "shard 1", "commit.(*Pipeline[...]).Run"},
	} {
		stuck.spin(c.place)
		stuck.expectStuck(c.component, c.frame)
		serves(other)
		stuck.expectEnd()
		must.Succeed(t, stuck.Start())
		must.Succeed(t, stuck.AwaitReady(t.Context()))
		serves(stuck)
	}
	for _, b := range nodes[1:] {
		if lines := b.logged(stuckLine); len(lines) > 0 {
			t.Errorf("a sound member is stuck: %v", lines)
		}
	}
}

// A loop in a change of the catalogue stops no heartbeat and ends no lease, so nothing else would move the leadership.
func TestStuckLeaderOfTheMetadataHandsOver(t *testing.T) {
	t.Parallel()
	nodes := start(t, 3)
	leader := -1
	nodes[0].await("a leader of the metadata", func() bool {
		members := nodes[0].members()
		leader = slices.IndexFunc(members, func(m client.Member) bool { return slices.Contains(m.Leads, 0) })
		return leader >= 0 && !slices.ContainsFunc(members, func(m client.Member) bool { return len(m.Leads) != 1 }) // balanced for good
	})
	stuck, other := nodes[leader], nodes[(leader+1)%len(nodes)]
	stuck.spin("change")
	other.await("a stuck member that leads nothing", func() bool {
		m := other.members()[leader]
		return m.Stuck && len(m.Leads) == 0 && strings.Contains(m.Obstacle, "stuck")
	})
	if _, body := other.request(http.MethodGet, "/v1/safe-to-stop", ""); !strings.Contains(body, "no quorum without this one") {
		t.Errorf("a second member may stop: %s", body)
	}
	other.await("a declaration", func() bool {
		code, _ := other.request(http.MethodPut, "/api/queues/%2F/q", `{"durable": true}`)
		return code/100 == 2
	})
}
