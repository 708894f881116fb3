package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

const testTimeout = 20 * time.Second

// withHub is a server that serves nothing yet.
func withHub(t *testing.T) *Server {
	t.Helper()
	panics.Watch(t)
	c := config.Default()
	s := newServer(Options{Config: c, LogTo: io.Discard})
	h, err := hub.Open(hub.Options{Config: c, FS: vfs.NewMemory(), Dir: "journal", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	s.hub = h
	s.watchdog = s.newWatchdog()
	t.Cleanup(func() {
		if err := h.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return s
}

func dial(t *testing.T, address string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() }) //nolint:errcheck // it may be closed
	if err := conn.SetDeadline(time.Now().Add(testTimeout)); err != nil {
		t.Fatal(err)
	}
	return conn
}

// TestFailedStartCleansUp: a step that fails leaves nothing behind.
func TestFailedStartCleansUp(t *testing.T) {
	panics.Watch(t)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close() //nolint:errcheck // no client connects
	c := config.Default()
	c.DataDir = t.TempDir()
	c.Listeners = []string{"http://127.0.0.1:0", "mqtt://" + taken.Addr().String()}
	for range 2 { // the second run would find the lock of the first
		err := Run(t.Context(), Options{Config: c, LogTo: io.Discard, Fatal: func() { t.Error("fatal") }})
		var op *net.OpError
		if !errors.As(err, &op) || op.Op != "listen" {
			t.Fatalf("with a port that is taken: %v", err)
		}
	}
}

// The configuration refuses a listener whose scheme it does not know, and asks for the TLS files by the scheme.
func TestSchemesOfProtocolsAreConfigurable(t *testing.T) {
	for _, p := range protocols {
		for i, scheme := range p.Schemes {
			if !slices.Contains(config.Schemes, scheme) || config.Secure(scheme) != (i%2 == 1) {
				t.Errorf("%s: config.Schemes or config.Secure lacks %q", p.Name, scheme)
			}
		}
	}
}
