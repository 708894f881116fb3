package cli

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
)

// variables returns the settings of a node as a pod has them, and then some more.
func (m *member) variables(founder *member, more ...string) []string {
	return append([]string{
		"TURNSTONE_NAME=" + m.name, "TURNSTONE_FOUNDER=" + founder.name,
		"TURNSTONE_PEER_LISTEN=" + m.peer, "TURNSTONE_PEER_ADDRESS=" + m.peer, "TURNSTONE_PEER_CERTS=" + m.certs,
	}, more...)
}

func (m *member) launchWith(variables []string) *member {
	cmd := m.serveCommand()
	cmd.Env = append(cmd.Env, variables...)
	return m.launchCommand(cmd)
}

// restore runs turnstone restore for the node, and checks a part of its output.
func (m *member) restore(variables []string, archive, part string) {
	m.t.Helper()
	cmd := command("restore", "--data", m.data, archive)
	cmd.Env = append(cmd.Env, variables...)
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), part) {
		m.t.Fatalf("restore of %s: %v, wanted %q in:\n%s", m.name, err, part, out)
	}
}

func (m *member) expectWaiting(want bool) {
	m.t.Helper()
	if health, err := m.api("", "").Alive(m.t.Context()); err != nil || !health.OK || health.Waiting != want {
		m.t.Errorf("health of %s is %+v (%v), wanted waiting to be %v", m.name, health, err, want)
	}
}

// fill declares the queue orders with one message, and waits until the node has that.
func (m *member) fill() {
	m.t.Helper()
	m.expect(0, "created", "queues", "declare", "orders")
	m.expect(0, "published", "pub", "--queue", "orders", "kept")
	poll.Within(waitTimeout).Succeeds(m.t, func() error {
		if out := m.expect(0, "", "queues", "-o", "json"); !strings.Contains(out, `"messages":1`) {
			return errors.New(out)
		}
		return nil
	})
}

func TestOnlyTheFounderFounds(t *testing.T) {
	t.Parallel()
	all := newMembers(t, "a", "b", "c")
	a, b, c := all[0], all[1], all[2]
	for _, m := range all {
		m.launchWith(m.variables(a))
	}
	a.await("ready")
	a.expectWaiting(false)
	b.await(waitsToJoin)
	b.expectWaiting(true)
	a.expect(0, "the members are a, b, c", "members", "add", b.voterSlot(), c.voterSlot())
	b.awaitReadiness("")
	b.expectWaiting(false)
	b.fill()

	a.kill()
	a.wipe()
	a.launchWith(a.variables(a, "TURNSTONE_JOIN=true")).await(waitsToJoin)
	a.awaitReadiness("")
	a.expect(0, "kept", "queues", "get", "orders")

	b.awaitMembers(`"settled":true`)
	b.expect(0, "the members are b", "members", "remove", "a", "c")
	c.awaitReadiness("node was removed")
	c.expectWaiting(true)
}

func TestSharedKeysAreChecked(t *testing.T) {
	t.Parallel()
	a := newMembers(t, "a")[0]
	for keys, want := range map[string]string{
		"listen: '127.0.0.1:25671', founder: a":   "is valid",
		"listen: ':25671', address: 'a:25671'":    "is valid",
		"listen: ':25671'":                        "set cluster.address",
		"listen: nonsense":                        "cluster.listen: want HOST:PORT",
		"listen: '127.0.0.1:25671', founder: a b": "cluster.founder: ",
		"founder: a":                              "need a peer listener",
	} {
		code := exitUsage
		if want == "is valid" {
			code = 0
		}
		expect(t, code, want, "check-config", a.withKeys(fmt.Sprintf("cluster: {certificates: %q, %s}\n", a.certs, keys)).file)
	}
	a.withKeys("cluster: {listen: '127.0.0.1:25671'}\n")
	expect(t, exitUsage, "one peer listener, not 2", "check-config", a.file, "--listen", "peer://"+a.peer, "--peer-certs", a.certs)
}

func TestOnlyTheFounderRestores(t *testing.T) {
	t.Parallel()
	a, b, c := newCluster(t)
	b.fill()
	before := b.awaitMembers(`"settled":true`)
	archive := filepath.Join(t.TempDir(), "backup.tar.zst")
	expect(t, 0, "", "backup", "--url", "http://"+b.http, "--user", "guest:guest", archive)
	for _, m := range []*member{a, b, c} {
		m.kill()
	}

	const skipped = "gets its data from a cluster"
	all := newMembers(t, "x", "b", "z") // the name of the backup's member is free
	x, y, z := all[0], all[1], all[2]
	y.restore(y.variables(x), archive, skipped)
	x.restore(x.variables(x, "TURNSTONE_JOIN=true"), archive, skipped)
	for _, m := range all {
		if _, err := os.Stat(m.data); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("a restore that was skipped has left the data directory of %s: %v", m.name, err)
		}
	}
	x.restore(x.variables(x), archive, "is the only member of a new cluster")
	x.restore(x.variables(x), archive, "before: nothing to do")
	for _, m := range all {
		m.launchWith(m.variables(x))
	}
	x.awaitReadiness("")
	after := x.awaitMembers(`"settled":true`)
	if after.Cluster == before.Cluster || len(after.Members) != 1 || after.Members[0].Name != x.name || after.Members[0].Address != x.peer {
		t.Fatalf("the members are %+v after %+v", after, before)
	}
	x.expect(0, "the members are x, b, z", "members", "add", y.voterSlot(), z.voterSlot())
	z.awaitReadiness("")
	z.expect(0, "kept", "queues", "get", "orders")

	z.stop()
	z.restore(z.variables(z), archive, skipped) // a founder that has its data from the others
}

// expectForce asks for a new cluster, and checks the status and a part of the answer.
func (m *member) expectForce(api *client.Client, accept bool, status int, part string) {
	m.t.Helper()
	var refusal *client.Error
	_, err := api.ForceNewCluster(m.t.Context(), client.ForceRequest{AcceptDataLoss: accept})
	if !errors.As(err, &refusal) || refusal.Status != status || !strings.Contains(refusal.Message, part) {
		m.t.Fatalf("force on %s: %v, wanted %d and %q", m.name, err, status, part)
	}
}

func TestForceARunningSurvivor(t *testing.T) {
	t.Parallel()
	a, b, c := newCluster(t)
	b.fill()
	expect(t, 0, "", "user", "add", "guest:guest", "--administrator", "--url", "http://"+b.http)
	b.expect(0, "", "users", "add", "watcher", "secret", "--tags", "monitoring")
	api := b.api("guest", "guest")
	b.expectForce(api, true, http.StatusConflict, "a majority")
	a.kill()
	b.awaitMembers(`"responds":false`)
	b.expectForce(api, true, http.StatusConflict, "a majority")

	c.kill()
	a.wipe()
	c.wipe()
	a.launch("--join").await(waitsToJoin)
	c.launch("--join")
	b.awaitReadiness("node is unavailable")
	before := b.awaitMembers("it has no data")
	b.expectWaiting(false)
	a.expectForce(a.api("guest", "guest"), true, http.StatusServiceUnavailable, "waits until a cluster adds it")
	b.expectForce(b.api("guest", "wrong"), true, http.StatusUnauthorized, "")
	b.expectForce(b.api("watcher", "secret"), true, http.StatusForbidden, "")
	b.expectForce(api, false, http.StatusBadRequest, "set acceptDataLoss")
	if former, err := api.ForceNewCluster(t.Context(), client.ForceRequest{AcceptDataLoss: true}); err != nil || len(former.Members) != 3 {
		t.Fatalf("the former members are %+v: %v", former, err)
	}
	b.awaitReadiness("")
	if after := b.awaitMembers(`"settled":true`); after.Cluster == before.Cluster || len(after.Members) != 1 {
		t.Errorf("the members are %+v after %+v", after, before)
	}
	b.expectForce(api, true, http.StatusConflict, "a majority")
	b.expect(0, "the members are b, a, c", "members", "add", a.voterSlot(), c.voterSlot())
	c.awaitReadiness("")
	c.expect(0, "kept", "queues", "get", "orders")
	b.stop()
}

func TestForceNeedsAMember(t *testing.T) {
	t.Parallel()
	a := newMembers(t, "a")[0]
	a.launchAlone().await("ready")
	a.expectForce(a.api("guest", "guest"), true, http.StatusConflict, "not a member of a cluster")
}

func TestStopSpreadsDisconnects(t *testing.T) {
	t.Parallel()
	const clients, pace = 200, 10 * time.Millisecond
	a, _, _ := newCluster(t)
	a.expect(0, "created", "queues", "declare", "orders")
	closed := make(chan *amqp.Error, clients)
	var channels []*amqp.Channel
	for range clients {
		conn, err := a.dial()
		if err != nil {
			t.Fatal(err)
		}
		ch, err := conn.Channel()
		if err != nil || ch.Confirm(false) != nil {
			t.Fatal(err)
		}
		channels = append(channels, ch)
		ended := conn.NotifyClose(make(chan *amqp.Error, 1))
		go func() { closed <- <-ended }() // ends with the connection
	}
	a.signal(syscall.SIGTERM)
	var first time.Time
	var confirmations []*amqp.DeferredConfirmation
	for i := range clients {
		if e := <-closed; e == nil || e.Code != amqp.ConnectionForced {
			t.Fatalf("connection %d has ended with %v", i, e)
		}
		if i == 0 {
			first, confirmations = time.Now(), publishOnEach(channels)
		}
	}
	if took := time.Since(first); took < clients*pace/2 {
		t.Errorf("%d clients were disconnected within %s", clients, took)
	}
	if !slices.ContainsFunc(confirmations, (*amqp.DeferredConfirmation).Wait) {
		t.Error("no client got a confirm after the first was disconnected")
	}
	if code := a.end(); code != 0 {
		t.Errorf("exit code %d: %v", code, a.past)
	}
}

// publishOnEach publishes a message on each channel that is still open.
func publishOnEach(channels []*amqp.Channel) (all []*amqp.DeferredConfirmation) {
	for _, ch := range channels {
		if confirmation, err := ch.PublishWithDeferredConfirm("", "orders", false, false, amqp.Publishing{}); err == nil {
			all = append(all, confirmation)
		}
	}
	return all
}
