// Package s3_test backs brokers up into a bucket of an S3 server, and restores them from there.
package s3_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/internal/testkit/closedport"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

// bucket is a bucket of a server that runs for one test.
type bucket struct {
	*testing.T
	folder string // where the server keeps its objects
	env    []string
}

// serve starts an S3 server with TLS and an empty bucket.
func serve(t *testing.T) *bucket {
	t.Helper()
	tool := exec.Command("../../../hack/tool", "-path", "versitygw")
	tool.Stderr = os.Stderr
	program, err := tool.Output()
	process.Check(t, err)
	dir := t.TempDir()
	b := &bucket{T: t, folder: filepath.Join(dir, "objects", "bucket")}
	process.Check(t, os.MkdirAll(b.folder, 0o700))
	certificate, key := certs.Write(t, certs.SelfSigned("S3", "127.0.0.1"), dir, "tls")
	address := closedport.Reserve(t)
	cmd := exec.Command(strings.TrimSpace(string(program)), "--quiet", "--access", "key", "--secret", "secret", "--port", address, //nolint:gosec // a pinned tool
		"--cert", certificate, "--key", key, "posix", filepath.Dir(b.folder))
	process.Serve(t, cmd, address)
	b.env = append(os.Environ(), "AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret", "AWS_ENDPOINT_URL=https://"+address, "AWS_CA_BUNDLE="+certificate)
	return b
}

// run runs a command of the broker's program; more are further variables.
func (b *bucket) run(more []string, args ...string) (string, error) {
	cmd := process.Command(args...)
	cmd.Env = append(b.env, more...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (b *bucket) must(args ...string) string {
	b.Helper()
	out, err := b.run(nil, args...)
	if err != nil {
		b.Fatalf("%v: %v: %s", args, err, out)
	}
	return out
}

// objects lists the names in the folder of the server.
func (b *bucket) objects(prefix string) (names []string) {
	b.Helper()
	entries, err := os.ReadDir(filepath.Join(b.folder, prefix))
	if err != nil && !os.IsNotExist(err) {
		b.Fatal(err)
	}
	for _, e := range entries {
		if !e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names
}

// fill publishes messages that cannot be compressed: more than one part of an upload.
func fill(t *testing.T, p *process.Process, messages int) {
	t.Helper()
	conn, err := amqp.Dial("amqp://root:secret@" + p.Address("amqp"))
	process.Check(t, err)
	defer conn.Close() //nolint:errcheck // everything was confirmed
	ch := process.Must(conn.Channel())
	process.Must(ch.QueueDeclare("q", true, false, false, false, nil))
	process.Check(t, ch.Confirm(false))
	for range messages {
		body := make([]byte, 1<<20)
		rand.Read(body)
		c, err := ch.PublishWithDeferredConfirmWithContext(t.Context(), "", "q", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: body})
		process.Check(t, err)
		if ok, err := c.WaitContext(p.Soon()); !ok {
			t.Fatalf("message was not confirmed: %v", err)
		}
	}
}

func TestBackupIntoBucket(t *testing.T) {
	b := serve(t)
	p := process.Start(t, []string{"http", "amqp"}, "--user", "root:secret")
	backup := []string{"backup", "--url", "http://" + p.Address("http"), "--user", "root:secret", "--keep", "2", "s3://bucket/team/a"}
	foreign := filepath.Join(b.folder, "team", "a", "notes.txt")
	process.Check(t, os.MkdirAll(filepath.Dir(foreign), 0o700))
	process.Check(t, os.WriteFile(foreign, []byte("mine"), 0o600))
	b.must(backup...)
	b.must(backup...)
	const messages = 40
	fill(t, p, messages)
	b.must(backup...)
	if names := b.objects("team/a"); len(names) != 3 || names[0] != "notes.txt" {
		t.Errorf("after three backups, of which two are kept, there are %v", names)
	}
	lines := strings.Fields(b.must("backup", "list", "s3://bucket/team/a/")) // names and sizes
	if len(lines) != 4 || lines[0] >= lines[2] {
		t.Fatalf("the list is %v", lines)
	}
	for source, want := range map[string]string{
		"s3://bucket/team/a":             fmt.Sprintf("queues: 1, sessions: 0, messages: %d", messages),
		"s3://bucket/team/a/" + lines[0]: "queues: 0, sessions: 0, messages: 0",
	} {
		if out := b.must("restore", "--verify", "--data", t.TempDir(), source); !strings.Contains(out, want) {
			t.Errorf("%s has %s, wanted %s", source, out, want)
		}
	}
	dir := t.TempDir()
	b.must("restore", "--data", dir, "s3://bucket/team/a")
	b.must(backup...)
	b.env = os.Environ()                                                                                        // the credentials may be gone by the next start
	if out := b.must("restore", "--data", dir, "s3://bucket/team/a"); !strings.Contains(out, "nothing to do") { // though there is a newer one
		t.Error(out)
	}
}

// TestNewDataLeavesFormerBackups: a broker that lost its volume and began anew must not push out the backups it can be restored from.
func TestNewDataLeavesFormerBackups(t *testing.T) {
	b := serve(t)
	backups := func(times int) {
		p := process.Start(t, []string{"http"}, "--user", "root:secret")
		for range times {
			b.must("backup", "--url", "http://"+p.Address("http"), "--user", "root:secret", "--keep", "1", "s3://bucket/a")
		}
	}
	backups(2)
	former := b.objects("a")
	backups(3)
	if now := b.objects("a"); len(former) != 1 || len(now) != 2 || now[0] != former[0] {
		t.Errorf("%v became %v", former, now)
	}
}

func TestErrorsOfBuckets(t *testing.T) {
	b := serve(t)
	for _, c := range []struct {
		env         []string
		destination string
		want        string
	}{
		{nil, "s3://none/a", "upload to s3://none/a/: the store answers NoSuchBucket"},
		{[]string{"AWS_SECRET_ACCESS_KEY=wrong"}, "s3://bucket/a", "SignatureDoesNotMatch"},
		{[]string{"AWS_SECRET_ACCESS_KEY="}, "s3://bucket/a", "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"},
		{[]string{"AWS_CA_BUNDLE="}, "s3://bucket/a", "certificate"},
		{[]string{"AWS_ENDPOINT_URL=127.0.0.1:1"}, "s3://bucket/a", "want https://HOST:PORT"},
	} {
		// A broker refuses the next backup until it has noticed that the client of the last one is gone.
		p := process.Start(t, []string{"http"}, "--user", "root:secret")
		out, err := b.run(c.env, "backup", "--url", "http://"+p.Address("http"), "--user", "root:secret", c.destination)
		if err == nil || !strings.Contains(out, c.want) || strings.Count(out, "\n") != 1 {
			t.Errorf("backup to %s with %v: %v, %s, wanted %q", c.destination, c.env, err, out, c.want)
		}
	}
	if out, err := b.run(nil, "restore", "--data", t.TempDir(), "s3://bucket/a"); err == nil || !strings.Contains(out, "s3://bucket/a/ has no backup") {
		t.Errorf("restore from an empty place: %v, %s", err, out)
	}
}

// TestBrokenOffBackupIsNoObject: a stream that the broker breaks off must not be taken for a backup.
func TestBrokenOffBackupIsNoObject(t *testing.T) {
	b := serve(t)
	noise := make([]byte, 20<<20)
	rand.Read(noise)
	broker := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/digest" {
			w.Write([]byte(`{"incarnation": "0123456789abcdef0123456789abcdef"}`)) //nolint:errcheck // the client reports a short read
			return
		}
		w.Header().Set("Turnstone-Backup-Bytes", "100000000")
		bytes.NewReader(noise).WriteTo(w) //nolint:errcheck // the client reports a short read
		panic(http.ErrAbortHandler)
	}))
	defer broker.Close()
	out, err := b.run(nil, "backup", "--url", broker.URL, "--user", "root:secret", "s3://bucket/a")
	if err == nil || !strings.Contains(out, "the broker aborted the backup") {
		t.Errorf("backup: %v, %s", err, out)
	}
	if names := b.objects("a"); len(names) > 0 {
		t.Errorf("the bucket has %v", names)
	}
}
