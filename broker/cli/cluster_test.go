package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/testkit/closedport"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

const waitsToJoin = "waiting to join a cluster"

// A member is a node whose data directory and addresses outlast its processes.
type member struct {
	*process
	t                       *testing.T
	name, data, certs, file string
	peer, http, amqp, mqtt  string
}

// newMembers returns nodes that share certificates, and have not started.
func newMembers(t *testing.T, names ...string) (all []*member) {
	dir := t.TempDir()
	certs, file := filepath.Join(dir, "certs"), filepath.Join(dir, "config.yaml")
	expect(t, 0, "created certificates", "peer-certs", certs)
	testfile.Write(t, file, "storage: {shards: 2, segmentBytes: 2097152}\nlimits: {messageBytes: 65536}\n")
	for _, name := range names {
		m := &member{t: t, name: name, data: filepath.Join(dir, name), certs: certs, file: file}
		for _, address := range []*string{&m.peer, &m.http, &m.amqp, &m.mqtt} {
			*address = closedport.Reserve(t)
		}
		all = append(all, m)
	}
	return all
}

// newCluster returns three members.
func newCluster(t *testing.T) (a, b, c *member) {
	all := newMembers(t, "a", "b", "c")
	a, b, c = all[0], all[1], all[2]
	b.launch("--join")
	c.launch("--join")
	a.launch().await("ready")
	a.expect(0, "the members are a, b, c", "members", "add", b.voterSlot(), c.voterSlot())
	for _, m := range all {
		m.awaitReadiness("")
	}
	return a, b, c
}

func (m *member) launch(flags ...string) *member {
	return m.launchAlone(append(flags, "--name", m.name, "--peer-certs", m.certs, "--listen", "peer://"+m.peer)...)
}

func (m *member) launchAlone(flags ...string) *member {
	return m.launchCommand(m.serveCommand(flags...))
}

func (m *member) serveCommand(flags ...string) *exec.Cmd {
	return command(append([]string{
		"serve", "--log-format", "json", "--config", m.file, "--data=" + m.data,
		"--listen", "http://" + m.http, "--listen", "amqp://" + m.amqp, "--listen", "mqtt://" + m.mqtt,
	}, flags...)...)
}

func (m *member) launchCommand(cmd *exec.Cmd) *member {
	m.process = launch(m.t, cmd)
	m.ready = map[string]any{"http": m.http}
	return m
}

func (m *member) kill() {
	m.signal(syscall.SIGKILL)
	m.end()
}

func (m *member) wipe() {
	if err := os.RemoveAll(m.data); err != nil {
		m.t.Fatal(err)
	}
}

func (m *member) voterSlot() string { return m.name + "=" + m.peer }

// expect runs a command, checks its exit code and a part of its output, and returns the output.
func expect(t *testing.T, code int, part string, args ...string) string {
	t.Helper()
	var out bytes.Buffer
	if got := turnstone("", &out, &out, args...); got != code || !strings.Contains(out.String(), part) {
		t.Fatalf("%q: exit code %d, wanted %d and %q in:\n%s", args, got, code, part, &out)
	}
	return out.String()
}

func (m *member) expect(code int, part string, args ...string) string {
	m.t.Helper()
	return expect(m.t, code, part, append([]string{args[0], "--url", "http://" + m.http, "--timeout", waitTimeout.String()}, args[1:]...)...)
}

// awaitReadiness waits until the node is ready, or is not for a reason.
func (m *member) awaitReadiness(reason string) {
	m.t.Helper()
	api := m.api("", "")
	poll.Within(waitTimeout).Succeeds(m.t, func() error {
		_, err := api.Ready(m.t.Context())
		if reason == "" && err == nil || reason != "" && err != nil && strings.Contains(err.Error(), reason) {
			return nil
		}
		return fmt.Errorf("readiness of %s is %v, wanted %q", m.name, err, reason)
	})
}

// awaitMembers waits until the JSON of the members has a part.
func (m *member) awaitMembers(part string) (members client.Members) {
	m.t.Helper()
	api := m.api("guest", "guest")
	poll.Within(waitTimeout).Succeeds(m.t, func() (err error) {
		members, err = api.Members(m.t.Context())
		if text, _ := json.Marshal(members); err == nil && !strings.Contains(string(text), part) {
			err = fmt.Errorf("the members lack %s: %s", part, text)
		}
		return err
	})
	return members
}

func (m *member) dial() (*amqp.Connection, error) { return amqp.Dial("amqp://guest:guest@" + m.amqp) }

func TestMembersChange(t *testing.T) {
	t.Parallel()
	all := newMembers(t, "a", "b", "c", "d")
	a, b, c, d := all[0], all[1], all[2], all[3]
	b.launch("--join").await(waitsToJoin)
	b.awaitReadiness("turnstone members add " + b.voterSlot())
	if r, err := http.Get("http://" + b.http + "/healthz"); err != nil || r.Body.Close() != nil || r.StatusCode != http.StatusOK { //nolint:noctx // the test's timeout ends it
		t.Fatalf("health of a node that waits: %v, %v", r, err)
	}
	b.stop()
	b.launch("--join")
	a.launch().await("ready")
	a.expect(0, "created", "queues", "declare", "orders")

	a.expect(1, "1, 3 or 5 members, not 2: add or remove two at a time", "members", "add", b.voterSlot())
	a.expect(1, "name or the address of another", "members", "add", b.voterSlot(), "c="+b.peer)
	a.expect(1, "want HOST:PORT", "members", "add", b.voterSlot(), "c=127.0.0.1")
	a.expect(2, "want NAME=HOST:PORT", "members", "add", "b")
	a.expect(1, `"x" is not a member`, "members", "remove", "x")
	a.expect(1, "none of the nodes is a member", "members", "replace", "a", b.voterSlot())

	a.expect(0, "changing the members to a, b, c", "members", "add", b.voterSlot(), "c="+d.peer, "--no-wait") // nothing listens there
	a.awaitMembers("connection refused")
	c.launch("--join")
	a.expect(0, "the members are a, b, c", "members", "add", c.voterSlot())
	a.expect(1, `is the address of member "b"`, "members", "replace", "b", "x="+b.peer)
	for _, m := range all[:3] {
		m.awaitReadiness("")
		m.expect(0, "a\nb\nc\n", "members", "-o", "name")
	}
	c.expect(0, `"leader":"`, "queues", "-o", "json")

	d.launch("--join")
	a.expect(0, "a was removed", "members", "replace", "a", d.voterSlot())
	a.awaitReadiness("node was removed")
	a.expect(1, "this node was removed", "members")
	a.stop()
	b.awaitMembers(`"settled":true`)
	d.awaitReadiness("")
	d.expect(0, "orders", "queues")

	c.kill()
	b.awaitMembers(`"responds":false`)
	b.expect(1, "would have no quorum", "members", "remove", "b", "d")
	if s, err := b.api("guest", "guest").SafeToStop(t.Context()); err != nil || s.Safe {
		t.Errorf("the second of three members may stop: %+v, %v", s, err)
	}
	b.expect(0, "the members are b", "members", "remove", "c", "d")
}

func TestStopHandsOverLeaderships(t *testing.T) {
	t.Parallel()
	a, b, _ := newCluster(t)
	a.stop()
	if slices.ContainsFunc(a.past, func(line map[string]any) bool { return strings.Contains(fmt.Sprint(line["msg"]), "still leads") }) {
		t.Errorf("the node has kept leaderships: %v", a.past)
	}
	b.awaitMembers(`"responds":false`)
	a.launchAlone().end()
	if log := fmt.Sprint(a.past); !strings.Contains(log, "start it with its peer listener") {
		t.Errorf("a member has started without a peer listener: %s", log)
	}
	expect(t, 1, "only a single node can add shards", "add-shards", "--data", a.data, "--shards", "4")
}

func TestEmptiedFounderDoesNotServeAlone(t *testing.T) {
	t.Parallel()
	a, b, c := newCluster(t)
	a.kill()
	a.wipe()
	if code, log := a.launch().end(), fmt.Sprint(a.past); code != exitFailed || !strings.Contains(log, "start this node with --join") {
		t.Fatalf("exit code %d: %s", code, log)
	}

	b.stop() // now nothing tells it at its start
	c.stop()
	a.launch().await("ready")
	b.launch("--join")
	c.launch("--join")
	a.awaitReadiness("it has founded a cluster of its own")
	b.awaitMembers("it belongs to another cluster")

	a.stop()
	a.wipe()
	a.launch("--join").awaitReadiness("")
	b.awaitMembers(`"settled":true`)
}

func TestOldCopyJoinsAgain(t *testing.T) {
	t.Parallel()
	a, b, _ := newCluster(t)
	b.stop()
	old := b.data + "-old"
	if err := os.CopyFS(old, os.DirFS(b.data)); err != nil {
		t.Fatal(err)
	}
	b.launch("--join").awaitReadiness("")
	a.expect(0, "created", "vhosts", "add", "later")
	a.awaitMembers(`"settled":true`)
	b.stop()
	b.data = old
	if line := b.launch("--join").await(waitsToJoin); !strings.Contains(fmt.Sprint(line["reason"]), "old copy") {
		t.Errorf("the node waits for another reason: %v", line)
	}
	b.awaitReadiness("")
	if aside, _ := filepath.Glob(filepath.Join(old, "*-before-member-4")); len(aside) != 1 {
		t.Errorf("the old data were not kept: %q", aside)
	}
}

func TestLostMajority(t *testing.T) {
	t.Parallel()
	a, b, c := newCluster(t)
	a.expect(0, "created", "queues", "declare", "orders")
	conn, err := b.dial()
	if err != nil {
		t.Fatal(err)
	}
	closed, blocked := conn.NotifyClose(make(chan *amqp.Error, 1)), conn.NotifyBlocked(make(chan amqp.Blocking, 8))
	ch, err := conn.Channel()
	if err != nil || ch.Confirm(false) != nil {
		t.Fatal(err)
	}
	publish := func(body string) *amqp.DeferredConfirmation {
		confirmation, err := ch.PublishWithDeferredConfirm("", "orders", false, false, amqp.Publishing{Body: []byte(body)})
		if err != nil {
			t.Fatal(err)
		}
		return confirmation
	}
	if !publish("kept").Wait() {
		t.Fatal("the message was refused")
	}
	if _, err := ch.Consume("orders", "", false, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	poll.Within(waitTimeout).Succeeds(t, func() error { // the member has the message, even if the other two have confirmed it
		if out := b.expect(0, "", "queues", "-o", "json"); !strings.Contains(out, `"messages":1`) {
			return errors.New(out)
		}
		return nil
	})
	lost := make(chan error, 1)
	device := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + b.mqtt).SetAutoReconnect(false).
		SetConnectionLostHandler(func(_ mqtt.Client, err error) { lost <- err }))
	if token := device.Connect(); token.Wait() && token.Error() != nil {
		t.Fatal(token.Error())
	}
	declarer, err := b.dial()
	if err != nil {
		t.Fatal(err)
	}
	archive := filepath.Join(t.TempDir(), "backup.tar.zst")
	expect(t, 0, "", "backup", "--url", "http://"+b.http, "--user", "guest:guest", archive)
	expect(t, 0, "queues: 1", "restore", "--verify", "--data", t.TempDir(), archive)
	expect(t, 0, "is the only member of a new cluster", "restore", "--data", t.TempDir(), archive)
	a.kill()
	c.kill()

	unconfirmed := publish("unconfirmed")
	device.Publish("plant/1", 1, true, "retained")
	declared := make(chan error, 1)
	go func() { // ends with the connection at the latest
		ch, err := declarer.Channel()
		if err == nil {
			_, err = ch.QueueDeclare("late", true, false, false, false, nil)
		}
		declared <- err
	}()
	b.awaitReadiness("node is unavailable")
	select {
	case e := <-closed:
		if e == nil || e.Code != amqp.ConnectionForced || !strings.Contains(e.Reason, "node is unavailable") {
			t.Errorf("the connection has ended with %v", e)
		}
	case <-time.After(waitTimeout):
		t.Fatal("the client is still connected")
	}
	if unconfirmed.Wait() || !(<-blocked).Active {
		t.Error("the publisher got a confirm, or was not blocked")
	}
	var refusal *amqp.Error
	if err := <-declared; !errors.As(err, &refusal) || refusal.Code != amqp.ResourceError && refusal.Code != amqp.ConnectionForced {
		t.Errorf("the declaration has ended with %v", err)
	} else {
		t.Log(err)
	}
	select {
	case <-lost: //nolint:errcheck // any end counts
	case <-time.After(waitTimeout):
		t.Error("the MQTT client is still connected")
	}
	token := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + b.mqtt).SetProtocolVersion(4)).Connect()
	if token.Wait(); token.(*mqtt.ConnectToken).ReturnCode() != 3 {
		t.Errorf("MQTT: %v", token.Error())
	}
	if _, err := b.dial(); !errors.As(err, new(*amqp.Error)) {
		t.Errorf("AMQP: %v", err)
	}
	before := b.awaitMembers(`"settled":false`)
	if slices.ContainsFunc(before.Members, func(m client.Member) bool { return m.Lease }) {
		t.Errorf("a member has a lease without a quorum: %+v", before)
	}

	expect(t, 1, "is in use", "force-new-cluster", "--data", b.data, "--accept-data-loss")
	b.stop()
	expect(t, 2, "add --accept-data-loss", "force-new-cluster", "--data", b.data)
	expect(t, 0, "only member of the new cluster", "force-new-cluster", "--data", b.data, "--accept-data-loss")
	b.launchAlone().await("ready")
	b.expect(0, "kept", "queues", "get", "orders")
	b.expect(0, "published", "pub", "--queue", "orders", "hello")
	b.expect(1, "not a member of a cluster", "members")
	b.stop()

	b.launch("--join").await("ready")
	a.launch("--join").await("cannot reach a peer") // a former member changes nothing
	if after := b.awaitMembers(`"settled":true`); after.Cluster == before.Cluster || len(after.Members) != 1 {
		t.Errorf("the members are %+v after %+v", after, before)
	}
	b.awaitReadiness("")
	a.stop()
	for _, m := range []*member{a, c} {
		m.wipe()
		m.launch("--join")
	}
	b.expect(0, "the members are b, a, c", "members", "add", a.voterSlot(), c.voterSlot())
	c.awaitReadiness("")
	c.expect(0, "kept", "queues", "get", "orders")
}

func TestDefinitionsWaitForAQuorum(t *testing.T) {
	t.Parallel()
	a, b, c := newCluster(t)
	for _, m := range []*member{a, b, c} {
		m.stop()
	}
	definitions := filepath.Join(t.TempDir(), "definitions.json")
	settings, err := os.ReadFile(a.file)
	a.file = filepath.Join(t.TempDir(), "config.yaml")
	err = errors.Join(err, os.WriteFile(definitions, []byte(`{"vhosts":[{"name":"imported"}]}`), 0o600),
		os.WriteFile(a.file, fmt.Appendf(settings, "definitions: %q\n", definitions), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	a.launch().await("ready")
	a.awaitReadiness("node is unavailable")
	b.launch("--user", "late:secret").await("the first users are not created: this node is one of several members")
	a.await("definitions were imported")
	b.awaitReadiness("")
	b.expect(0, "imported", "vhosts")
}

func TestPasswordFileOfAMember(t *testing.T) {
	t.Parallel()
	a, b, c := newCluster(t)
	expect(t, 0, "", "user", "add", "admin:first", "--administrator", "--url", "http://"+a.http)
	b.stop()
	password := filepath.Join(t.TempDir(), "password")
	settings, err := os.ReadFile(b.file)
	b.file = filepath.Join(t.TempDir(), "config.yaml")
	err = errors.Join(err, os.WriteFile(password, []byte("first"), 0o600),
		os.WriteFile(b.file, fmt.Appendf(settings, "auth: {bootstrapUsers: [{name: admin, passwordFile: %q, tags: [administrator]}]}\n", password), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	b.launch()
	poll.Within(waitTimeout).Succeeds(t, func() error { _, err := os.Stat(filepath.Join(b.data, "passwords.json")); return err })
	for _, m := range []*member{a, b, c} {
		m.stop()
	}
	testfile.Write(t, password, "second")
	b.launch().await("ready") // without a quorum
	c.launch()
	b.await("the password file of an administrator has changed: its password is valid")
	c.expect(0, "admin", "users", "--user", "admin:second")
}

// withKeys gives the node a configuration file of its own, with more keys.
func (m *member) withKeys(keys string) *member {
	m.file = m.data + ".yaml"
	testfile.Write(m.t, m.file, "storage: {shards: 2, segmentBytes: 2097152}\nlimits: {messageBytes: 65536}\n"+keys)
	return m
}

func TestFlagsCompleteTheFile(t *testing.T) {
	t.Parallel()
	a := newMembers(t, "a")[0]
	a.withKeys("cluster: {maxLagBytes: 4194304}\n").launch().await("ready")
	a.withKeys("cluster: {maxLagBytes: 4194304}\ndrainSeconds: 7\n").await("configuration changed")
	expect(t, 2, "need a peer listener", "check-config", a.file)
	expect(t, 0, "is valid", "check-config", a.file, "--listen", "peer://"+a.peer, "--peer-certs", a.certs)

	a.stop()
	a.withKeys(fmt.Sprintf("listeners: ['peer://%s', 'http://%s']\n", a.peer, a.http))
	expect(t, 2, "needs cluster.certificates", "check-config", a.file)
	launch(t, command("serve", "--log-format", "json", "--config", a.file, "--data="+a.data, "--peer-certs", a.certs)).await("ready")
}

func TestWaitingNodeNotifiesSystemd(t *testing.T) {
	expectStates := listenAsSystemd(t)
	newMembers(t, "a")[0].launch("--join").await(waitsToJoin)
	expectStates("READY=1")
}

// TestFounderCreatesUsersAtALaterStart: the first start ends between the founding and the first users.
func TestFounderCreatesUsersAtALaterStart(t *testing.T) {
	t.Parallel()
	a := newMembers(t, "a")[0]
	a.withKeys(fmt.Sprintf("auth: {bootstrapUsers: [{name: admin, passwordFile: %q}]}\n", a.data+".missing")).launch().await("node is a member of a cluster")
	a.end()
	a.withKeys("").launch("--join", "--user", "admin:secret").await("ready")
	a.expect(0, "admin", "users", "--user", "admin:secret")
	if _, err := a.api("guest", "guest").Identity(t.Context()); err == nil {
		t.Error("guest can log in")
	}
}

// TestLeavingMemberSendsItsClientsAway: it does so before the removal, which may take long.
func TestLeavingMemberSendsItsClientsAway(t *testing.T) {
	a, b, _ := newCluster(t)
	conn, err := a.dial()
	if err != nil {
		t.Fatal(err)
	}
	closed := conn.NotifyClose(make(chan *amqp.Error, 1))
	b.expect(0, "", "members", "replace", "a", newMembers(t, "absent")[0].voterSlot(), "--no-wait")
	a.awaitReadiness("it is being removed")
	if e := <-closed; e == nil || e.Code != amqp.ConnectionForced {
		t.Errorf("the connection has ended with %v", e)
	}
	b.expect(0, "", "members", "replace", "absent", a.voterSlot())
	a.awaitReadiness("")
}

func TestRestartedMemberJudgesNoLoginBeforeItHasCaughtUp(t *testing.T) {
	a, b, c := newCluster(t)
	c.kill()
	a.awaitMembers(`"responds":false`)
	a.expect(0, "created", "users", "add", "root", "secret", "--tags", "administrator") // which ends guest
	a.kill()
	b.kill()
	c.launch().await("ready")
	statusOf := func(request string) int {
		method, path, _ := strings.Cut(request, " ")
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+c.http+path, strings.NewReader(`{"user":"guest","password":"guest"}`))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/json")
		r.SetBasicAuth("guest", "guest")
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		return response.StatusCode
	}
	for request, want := range map[string]int{
		"GET /v1/status": 503, "POST /v1/login": 503, "GET /v1/backup?stale=true": 503, "PUT /v1/config": 503, "GET /metrics/queues": 503, "GET /api/whoami": 503,
		"GET /healthz": 200, "GET /v1/members": 200, "GET /metrics": 200,
	} {
		if got := statusOf(request); got != want {
			t.Errorf("%s without a majority: %d, want %d", request, got, want)
		}
	}
	a.launch()
	if got := statusOf("GET /v1/list/objects"); got != http.StatusUnauthorized && got != http.StatusServiceUnavailable {
		t.Errorf("a request that has waited for the majority: %d", got)
	}
	c.awaitReadiness("")
	if got := statusOf("GET /v1/members"); got != http.StatusUnauthorized {
		t.Errorf("after it has caught up: %d", got)
	}
}
