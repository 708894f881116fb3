package httpapi

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/backup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

func TestBackup(t *testing.T) {
	a := newAPI(t)
	c := a.client(t, "root")
	a.Free = func() int64 { return 100 }
	var refused *client.Error
	if _, err := c.Backup(t.Context()); !errors.As(err, &refused) || refused.Status != http.StatusServiceUnavailable || !strings.Contains(refused.Message, "the disk has 0 MiB left, and a backup needs 128 MiB") {
		t.Errorf("backup on a full disk: %v", err)
	}
	a.Free = func() int64 { return -1 }
	a.Files = func(bool) (map[string]string, []string, error) {
		return map[string]string{"passwords.json": "{}"}, nil, nil
	}
	b, err := c.Backup(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	disk := vfs.NewMemory()
	m, err := backup.Extract(b, disk, "data", nil)
	if err != nil {
		t.Fatal(err)
	}
	if m.Version != "1.2.3" || m.Incarnation != "first" || m.Bytes != b.Bytes || m.Files != 2 {
		t.Errorf("manifest %+v of %d bytes", m, b.Bytes)
	}
	if _, err := disk.Open("data/passwords.json"); err != nil {
		t.Error(err)
	}
	if status, body := a.call(t, http.MethodHead, "/v1/backup", "root", "", ""); status != http.StatusOK || body != "" {
		t.Errorf("HEAD: %d %s", status, body)
	}
}

// TestBackupIsBrokenOff: a backup that does not continue lets go of the disk, and its client learns that it is not whole.
func TestBackupIsBrokenOff(t *testing.T) {
	const tooMuch = 64 << 20 // for the buffers of a socket
	noise := make([]byte, tooMuch)
	rand.NewChaCha8([32]byte{}).Read(noise) //nolint:errcheck // it never fails
	for _, c := range []struct {
		name  string
		http2 bool
		end   func(a *api, full *atomic.Bool)
	}{
		{"full disk", false, func(_ *api, full *atomic.Bool) { full.Store(true) }},
		{"full disk, HTTP/2", true, func(_ *api, full *atomic.Bool) { full.Store(true) }},
		{"stop", true, func(a *api, _ *atomic.Bool) { a.Stop() }},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := newAPI(t)
			var full atomic.Bool
			a.Free = func() int64 {
				if full.Load() {
					return 0
				}
				return 1 << 40
			}
			a.Files = func(bool) (map[string]string, []string, error) {
				return map[string]string{"noise.json": string(noise)}, nil, nil
			}
			api := a.client(t, "root")
			if c.http2 {
				api = a.secureClient(t, "root")
			}
			b, err := api.Backup(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer b.Close() //nolint:errcheck // it was broken off
			var refused *client.Error
			if _, err := api.Backup(t.Context()); !errors.As(err, &refused) || refused.Status != http.StatusConflict {
				t.Errorf("a second backup beside the first: %v", err)
			}
			c.end(a, &full)
			a.backups <- struct{}{} // when the first one has ended, whose body is not read
			if n, err := io.Copy(io.Discard, b); !errors.Is(err, client.ErrBrokenOff) {
				t.Errorf("%d bytes were read: %v", n, err)
			}
		})
	}
}

// secureClient is a client that has a connection of HTTP/2 with the same API.
func (a *api) secureClient(t *testing.T, user string) *client.Client {
	t.Helper()
	server := httptest.NewUnstartedServer(a.Server)
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	authorities := x509.NewCertPool()
	authorities.AddCert(server.Certificate())
	c, err := client.New(client.Options{URL: server.URL, User: user, Password: "pw", TLS: &tls.Config{RootCAs: authorities, MinVersion: tls.VersionTLS12}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestPace(t *testing.T) {
	begin := time.Unix(1000, 0)
	p := pace{since: begin, pause: usualPause}
	for _, step := range []struct {
		after time.Duration
		read  int64
		ends  bool
	}{
		{time.Second, 0, false},
		{59 * time.Second, 0, false},
		{59 * time.Second, 1, false},
		{118 * time.Second, 1, false},
		{119 * time.Second, 1, true},
	} {
		if err := p.check(begin.Add(step.after), step.read); (err != nil) != step.ends {
			t.Errorf("%d bytes after %v: %v", step.read, step.after, err)
		}
	}
}

func TestClientChoosesItsPause(t *testing.T) {
	for seconds, want := range map[string]time.Duration{"": usualPause, "0": usualPause, "-1": usualPause, "600": 10 * time.Minute, "4000000000": maxPause} {
		if got := pauseOf(&http.Request{Header: http.Header{client.BackupPause: {seconds}}}); got != want {
			t.Errorf("%q seconds are %v, want %v", seconds, got, want)
		}
	}
}
