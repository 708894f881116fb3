package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	amqp10 "github.com/Azure/go-amqp"
	"github.com/eclipse/paho.golang/paho"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/backup"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// load publishes numbered messages to a broker, one stream a protocol, each number when the one before is confirmed.
type load struct {
	*testing.T
	broker  *process
	ctx     context.Context
	running sync.WaitGroup
	streams []*stream
}

// stream has the messages 0, 1, 2 … of one publisher.
type stream struct {
	queues    []string // each has all of them; empty: an MQTT session has them
	confirmed atomic.Int64
}

// padding makes segments of a mebibyte turn over.
var padding = strings.Repeat("x", 3000)

func bodyOf(i int64) []byte { return fmt.Appendf(nil, "%d %s", i, padding) }

func numberOf(t *testing.T, body []byte) (i int64) {
	t.Helper()
	if _, err := fmt.Sscan(string(body), &i); err != nil {
		t.Errorf("a message has %d other bytes: %v", len(body), err)
	}
	return i
}

// begin starts a stream. Publish returns when the message with that number is confirmed.
func (l *load) begin(publish func(i int64) error, queues ...string) {
	s := &stream{queues: queues}
	l.streams = append(l.streams, s)
	l.running.Go(func() {
		for i := int64(0); l.ctx.Err() == nil; i++ {
			if err := publish(i); err != nil {
				if l.ctx.Err() == nil {
					l.Errorf("message %d for %v: %v", i, queues, err)
				}
				return
			}
			s.confirmed.Store(i + 1)
		}
	})
}

// await waits until every stream has so many more messages, and returns how many each has.
func (l *load) await(more int64) []int64 {
	l.Helper()
	var have []int64
	for _, s := range l.streams {
		have = append(have, s.confirmed.Load()+more)
	}
	limit := time.Now().Add(3 * waitTimeout)
	for i, s := range l.streams {
		for s.confirmed.Load() < have[i] {
			if time.Now().After(limit) || l.Failed() {
				l.Fatalf("stream %v has %d messages", s.queues, s.confirmed.Load())
			}
			time.Sleep(time.Millisecond)
		}
		have[i] = s.confirmed.Load()
	}
	return have
}

func (l *load) channel(queues ...string) *amqp.Channel {
	l.Helper()
	conn, err := amqp.Dial("amqp://root:secret@" + l.broker.address("amqp"))
	if err != nil {
		l.Fatal(err)
	}
	l.Cleanup(func() { conn.Close() }) //nolint:errcheck // the broker may have ended first
	ch, err := conn.Channel()
	if err != nil {
		l.Fatal(err)
	}
	for _, q := range queues {
		if _, err := ch.QueueDeclare(q, true, false, false, false, nil); err != nil {
			l.Fatal(err)
		}
	}
	return ch
}

// amqp091 publishes with confirms, and with consumers that make room.
func (l *load) amqp091() {
	ch := l.channel("confirms", "churn")
	if err := ch.Confirm(false); err != nil {
		l.Fatal(err)
	}
	publish := func(queue string, i int64) error {
		c, err := ch.PublishWithDeferredConfirmWithContext(l.ctx, "", queue, false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: bodyOf(i)})
		if err != nil {
			return err
		}
		if ok, err := c.WaitContext(l.ctx); !ok {
			return errors.Join(err, errors.New("not confirmed"))
		}
		return nil
	}
	l.begin(func(i int64) error {
		for range 3 {
			if err := publish("churn", i); err != nil {
				return err
			}
		}
		return publish("confirms", i)
	}, "confirms")
	deliveries, err := l.channel().Consume("churn", "", true, false, false, false, nil)
	if err != nil {
		l.Fatal(err)
	}
	l.running.Go(func() {
		for {
			select {
			case <-deliveries:
			case <-l.ctx.Done():
				return
			}
		}
	})
}

// transactions publishes to several queues at a time, which lie in several shards.
func (l *load) transactions() {
	queues := []string{"tx-a", "tx-b", "tx-c", "tx-d"}
	ch := l.channel(queues...)
	if err := ch.Tx(); err != nil {
		l.Fatal(err)
	}
	l.begin(func(i int64) error {
		for _, q := range queues {
			if err := ch.PublishWithContext(l.ctx, "", q, false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: bodyOf(i)}); err != nil {
				return err
			}
		}
		return ch.TxCommit()
	}, queues...)
}

func (l *load) amqp10() {
	l.channel("amqp10")
	conn, err := amqp10.Dial(l.ctx, "amqp://"+l.broker.address("amqp"), &amqp10.ConnOptions{SASLType: amqp10.SASLTypePlain("root", "secret")})
	if err != nil {
		l.Fatal(err)
	}
	l.Cleanup(func() { conn.Close() }) //nolint:errcheck // the broker may have ended first
	session, err := conn.NewSession(l.ctx, nil)
	if err != nil {
		l.Fatal(err)
	}
	sender, err := session.NewSender(l.ctx, "/queues/amqp10", nil)
	if err != nil {
		l.Fatal(err)
	}
	l.begin(func(i int64) error {
		return sender.Send(l.ctx, &amqp10.Message{Header: &amqp10.MessageHeader{Durable: true}, Data: [][]byte{bodyOf(i)}}, nil)
	}, "amqp10")
}

// mqttClient connects to a broker. Messages go to received, if it is not nil.
func mqttClient(t *testing.T, p *process, id string, clean bool, received func([]byte)) *paho.Client {
	t.Helper()
	conn, err := net.Dial("tcp", p.address("mqtt"))
	if err != nil {
		t.Fatal(err)
	}
	c := paho.NewClient(paho.ClientConfig{Conn: conn, OnPublishReceived: []func(paho.PublishReceived) (bool, error){func(r paho.PublishReceived) (bool, error) {
		received(r.Packet.Payload)
		return true, nil
	}}})
	forever := uint32(3600)
	connect := &paho.Connect{ClientID: id, CleanStart: clean, Username: "root", UsernameFlag: true, Password: []byte("secret"), PasswordFlag: true, Properties: &paho.ConnectProperties{SessionExpiryInterval: &forever}}
	if _, err := c.Connect(t.Context(), connect); err != nil {
		t.Fatal(err)
	}
	return c
}

func (l *load) mqtt() {
	subscriber := mqttClient(l.T, l.broker, "subscriber", true, nil)
	if _, err := subscriber.Subscribe(l.ctx, &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{Topic: "topic/#", QoS: 1}}}); err != nil {
		l.Fatal(err)
	}
	if err := subscriber.Disconnect(&paho.Disconnect{}); err != nil {
		l.Fatal(err)
	}
	publisher := mqttClient(l.T, l.broker, "publisher", true, nil)
	l.begin(func(i int64) error {
		_, err := publisher.Publish(l.ctx, &paho.Publish{Topic: "topic/a", QoS: 1, Payload: bodyOf(i)})
		return err
	})
}

// verify reads everything back from a restored broker: at least so many messages of each stream, without a gap, and as many in each of
// its queues.
func (l *load) verify(p *process, confirmed []int64) {
	l.Helper()
	there := &load{T: l.T, broker: p}
	for n, s := range l.streams {
		var counts []int64
		for _, q := range s.queues {
			counts = append(counts, there.drain(q))
		}
		if len(s.queues) == 0 {
			counts = []int64{there.drainSession(confirmed[n])}
		}
		if slices.Min(counts) < confirmed[n] || slices.Min(counts) != slices.Max(counts) {
			l.Errorf("the restored queues %v have %v messages, %d were confirmed before the backup", s.queues, counts, confirmed[n])
		}
	}
}

// drain returns how many messages a queue has, numbered without a gap.
func (l *load) drain(queue string) (n int64) {
	l.Helper()
	ch := l.channel()
	for ; ; n++ {
		m, ok, err := ch.Get(queue, true)
		if err != nil {
			l.Fatal(err)
		}
		if !ok {
			return n
		}
		if i := numberOf(l.T, m.Body); i != n {
			l.Fatalf("message %d of queue %s has the number %d", n, queue, i)
		}
	}
}

// drainSession returns so many messages of the MQTT session, if they come.
func (l *load) drainSession(want int64) (n int64) {
	l.Helper()
	received := make(chan []byte, 100)
	ended := make(chan struct{})
	defer close(ended)
	mqttClient(l.T, l.broker, "subscriber", false, func(b []byte) {
		select {
		case received <- bytes.Clone(b):
		case <-ended:
		}
	})
	for limit := time.After(waitTimeout); n < want; n++ {
		select {
		case b := <-received:
			if i := numberOf(l.T, b); i != n {
				l.Fatalf("message %d of the session has the number %d", n, i)
			}
		case <-limit:
			return n
		}
	}
	return n
}

// serveSmall starts a broker with small segments and the user root.
func serveSmall(t *testing.T, dir string) *process {
	t.Helper()
	return start(t, "--config", small(t), "--data", dir, "--user", "root:secret", "--listen", anyHTTP, "--listen", "amqp://127.0.0.1:0", "--listen", "mqtt://127.0.0.1:0")
}

func runCommand(t *testing.T, args ...string) string {
	t.Helper()
	var stdout, stderr bytes.Buffer
	if code := run(ofTests, args, &stdout, &stderr); code != 0 {
		t.Fatalf("%v: exit code %d: %s", args, code, stderr.String())
	}
	return stdout.String()
}

// backupOf takes a backup into a file.
func backupOf(t *testing.T, p *process, more ...string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "backup")
	runCommand(t, append([]string{"backup", "--url", "http://" + p.address("http"), "--user", "root:secret", file}, more...)...)
	return file
}

// onWrite is a writer that calls a function for each write.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

// TestBackupWaitsForBroker: a refused connection and a 503 are tried again, other errors are not.
func TestBackupWaitsForBroker(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "absent")
	if _, err := net.Dial("unix", socket); !temporary(fmt.Errorf("request: %w", err)) {
		t.Errorf("a failed dial is final: %v", err)
	}
	var status atomic.Int32
	broker := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(client.BackupBytes, "7")
		w.WriteHeader(int(status.Load()))
		fmt.Fprint(w, "archive")
	}))
	defer broker.Close()
	for first, want := range map[int32]int{http.StatusServiceUnavailable: 0, http.StatusUnauthorized: exitFailed} {
		status.Store(first)
		var stdout bytes.Buffer
		code := run(ofTests, []string{"backup", "--url", broker.URL, "--wait", "1h", "-"}, &stdout, onWrite(func() { status.Store(http.StatusOK) }))
		if code != want || (stdout.String() == "archive") != (want == 0) {
			t.Errorf("after HTTP %d: exit code %d, output %q", first, code, stdout.String())
		}
	}
}

// TestBackupUnderLoad: everything that was confirmed before a backup began is there after its restore.
func TestBackupUnderLoad(t *testing.T) {
	p := serveSmall(t, t.TempDir())
	ctx, stop := context.WithCancel(t.Context())
	l := &load{T: t, broker: p, ctx: ctx}
	defer l.running.Wait()
	defer stop()
	l.amqp091()
	l.transactions()
	l.amqp10()
	l.mqtt()
	type taken struct {
		file      string
		confirmed []int64
	}
	var backups []taken
	for range 3 {
		confirmed := l.await(100)
		backups = append(backups, taken{backupOf(t, p), confirmed})
	}
	incarnation := incarnationOf(t, p)
	stop()
	l.running.Wait()
	p.stop()
	for _, b := range backups {
		dir := t.TempDir()
		runCommand(t, "restore", "--data", dir, b.file)
		p := serveSmall(t, dir)
		l.verify(p, b.confirmed)
		if again := incarnationOf(t, p); again == incarnation {
			t.Errorf("the restored directory has the identity of the other, %s", again)
		}
		p.stop()
	}
}

func incarnationOf(t *testing.T, p *process) string {
	t.Helper()
	list, err := p.api("root", "secret").Objects(t.Context(), "", object.KindUser)
	if err != nil {
		t.Fatal(err)
	}
	return list.Incarnation
}

// TestRestore checks the effect of a restore on the target directory.
func TestRestore(t *testing.T) {
	p := serveSmall(t, filepath.Join(t.TempDir(), "data"))
	result := filepath.Join(t.TempDir(), "result")
	file := backupOf(t, p, "--result", result)
	var done archived
	info, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	if b, err := os.ReadFile(result); err != nil || json.Unmarshal(b, &done) != nil || done.Bytes != info.Size() || done.Name != file || done.Time.IsZero() {
		t.Errorf("result %s, %v", b, err)
	}
	restoreTo := func(dir string, want string) {
		t.Helper()
		var stdout, stderr bytes.Buffer
		run(ofTests, []string{"restore", "--data", dir, "--result", result, file}, &stdout, &stderr)
		if got := stdout.String() + stderr.String(); !strings.Contains(got, want) {
			t.Errorf("restore into %s says %q, wanted %q", dir, got, want)
		}
	}
	dir := t.TempDir()
	restoreTo(dir, "has the backup of "+done.Time.Format("2006-01-02"))
	restoreTo(dir, "has been restored from "+file+" before: nothing to do; to restore again, use an empty directory")
	serveSmall(t, dir).stop()
	restoreTo(dir, "nothing to do")

	other := file + ".other"
	if err := os.Link(file, other); err != nil {
		t.Fatal(err)
	}
	file = other
	restoreTo(dir, "is not empty")
	if b, err := os.ReadFile(result); err != nil || !strings.Contains(string(b), `{"error":"restore `) {
		t.Errorf("result %s, %v", b, err)
	}

	whole := testfile.Read(t, file)
	dir = t.TempDir()
	file += ".part"
	testfile.Write(t, file, whole[:len(whole)/2])
	restoreTo(dir, "the backup is incomplete")
	if left, _ := filepath.Glob(filepath.Join(dir, "*")); !slices.Equal(left, []string{filepath.Join(dir, "LOCK")}) {
		t.Errorf("a restore that failed leaves %v", left)
	}
	testfile.Write(t, file, whole)
	restoreTo(dir, "has the backup of")
}

// TestKillRestore kills restores at random moments. No broker takes a part for the whole, and the next restore succeeds.
func TestKillRestore(t *testing.T) {
	p := serveSmall(t, t.TempDir())
	ctx, stop := context.WithCancel(t.Context())
	l := &load{T: t, broker: p, ctx: ctx}
	defer l.running.Wait()
	defer stop()
	l.transactions()
	confirmed := l.await(300)
	file := backupOf(t, p)
	stop()
	dir := t.TempDir()
	random := seed.Rand(t)
	for after := time.Duration(1); ; after += 1 + time.Duration(random.Int64N(int64(after))) {
		cmd := command("restore", "--data", dir, file)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		timer := time.AfterFunc(after*time.Millisecond, func() { cmd.Process.Kill() }) //nolint:errcheck // it may have ended
		err := cmd.Wait()
		timer.Stop()
		if err == nil {
			break
		}
		if record, err := os.ReadFile(filepath.Join(dir, "restore.json")); err == nil && strings.Contains(string(record), `"finished":false`) {
			out, err := command("serve", "--data", dir, "--listen", anyHTTP).CombinedOutput()
			if err == nil || !strings.Contains(string(out), "has a part of a backup") {
				t.Fatalf("a broker on a part of a backup: %v, %s", err, out)
			}
		}
	}
	l.verify(serveSmall(t, dir), confirmed)
}

// TestKillBackup: a backup that was killed leaves the previous file unchanged, and the broker takes the next one.
func TestKillBackup(t *testing.T) {
	p := serveSmall(t, t.TempDir())
	file := backupOf(t, p)
	before := testfile.Read(t, file)
	random := seed.Rand(t)
	for after := time.Duration(1); ; after += 1 + time.Duration(random.Int64N(int64(after))) {
		cmd := command("backup", "--url", "http://"+p.address("http"), "--user", "root:secret", file)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		timer := time.AfterFunc(after*time.Millisecond, func() { cmd.Process.Kill() }) //nolint:errcheck // it may have ended
		err := cmd.Wait()
		timer.Stop()
		now, failed := os.ReadFile(file)
		if failed != nil {
			t.Fatal(failed)
		}
		if err == nil {
			break
		}
		if !bytes.Equal(now, before) {
			runCommand(t, "restore", "--data", t.TempDir(), file) // it was whole when it was killed
			break
		}
	}
	runCommand(t, "restore", "--data", t.TempDir(), file)
}

// TestPasswordFileAfterRestore: a broker that is restored from the backup of another one takes the passwords of its own files.
func TestPasswordFileAfterRestore(t *testing.T) {
	p := serveSmall(t, t.TempDir())
	file := backupOf(t, p)
	dir := t.TempDir()
	password, config := filepath.Join(dir, "password"), filepath.Join(dir, "turnstone.yaml")
	content := fmt.Sprintf("auth: {bootstrapUsers: [{name: root, passwordFile: %s, tags: [administrator]}, {name: new, passwordFile: %s, tags: [administrator]}]}\n", password, password)
	if err := errors.Join(os.WriteFile(password, []byte("of the file"), 0o600), os.WriteFile(config, []byte(content), 0o600)); err != nil {
		t.Fatal(err)
	}
	data := filepath.Join(dir, "data")
	runCommand(t, "restore", "--data", data, file)
	expect := func(p *process, user, password string) {
		t.Helper()
		if _, err := p.api(user, password).Objects(t.Context(), "", object.KindUser); err != nil {
			t.Errorf("user %s with the password %q: %v", user, password, err)
		}
	}
	p = start(t, "--config", config, "--data", data, "--listen", anyHTTP)
	expect(p, "root", "of the file")
	expect(p, "root", "secret")
	expect(p, "new", "of the file")
	user := objecttest.New(t, object.KindUser, "", "root", object.UserSpec{Password: "by API", Tags: []string{"administrator"}})
	if _, err := p.api("new", "of the file").Apply(t.Context(), client.ApplyRequest{Changes: []object.Change{{Object: user}}}); err != nil {
		t.Fatal(err)
	}
	p.stop()
	expect(start(t, "--config", config, "--data", data, "--listen", anyHTTP), "root", "by API")
}

// TestVerifyFindsDamage: an archive can be whole and have files that were damaged before.
func TestVerifyFindsDamage(t *testing.T) {
	p := serveSmall(t, t.TempDir())
	ctx, stop := context.WithCancel(t.Context())
	l := &load{T: t, broker: p, ctx: ctx}
	defer l.running.Wait()
	defer stop()
	l.amqp10()
	l.await(10)
	dir, file := t.TempDir(), backupOf(t, p)
	if out := runCommand(t, "restore", "--verify", "--data", dir, file); !strings.Contains(out, "is intact") || !strings.Contains(out, "users: 1, exchanges: 0, queues: 1") {
		t.Error(out)
	}
	runCommand(t, "restore", "--data", filepath.Join(dir, "data"), file)
	segment := filepath.Join("journal", "0000000000000001.seg")
	b := testfile.Read(t, filepath.Join(dir, "data", segment))
	b[bytes.Index(b, []byte(padding))]++
	damaged := filepath.Join(dir, "damaged")
	f, err := os.Create(damaged)
	if err != nil {
		t.Fatal(err)
	}
	w, err := backup.NewWriter(f, backup.Manifest{Files: 1, Bytes: int64(len(b))})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(w.Add(filepath.ToSlash(segment), int64(len(b)), bytes.NewReader(b)), w.Close(), f.Close()); err != nil {
		t.Fatal(err)
	}
	var stdout, stderr bytes.Buffer
	if code := run(ofTests, []string{"restore", "--verify", "--data", dir, damaged}, &stdout, &stderr); code != exitFailed || !strings.Contains(stderr.String(), "journal is damaged") {
		t.Errorf("exit code %d: %s%s", code, stdout.String(), stderr.String())
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "turnstone-verify-*")); len(left) > 0 {
		t.Errorf("verification leaves %v", left)
	}
}

// TestInterruptBackup: SIGTERM ends a backup, which leaves nothing.
func TestInterruptBackup(t *testing.T) {
	begun := make(chan struct{})
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(client.BackupBytes, "100")
		io.WriteString(w, "the beginning")    //nolint:errcheck // the command reports a short read
		http.NewResponseController(w).Flush() //nolint:errcheck // as above
		close(begun)
		<-r.Context().Done()
	}))
	defer api.Close()
	dir := t.TempDir()
	cmd := command("backup", "--url", api.URL, filepath.Join(dir, "backup"))
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	<-begun
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err == nil || stderr.String() != "turnstone: the backup was interrupted\n" {
		t.Errorf("%v: %s", err, stderr.String())
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "*")); len(left) > 0 {
		t.Errorf("it leaves %v", left)
	}
}
