package management

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"log/slog"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// A fixture is a service on a hub in memory, with an administrator who has every permission in "/".
type fixture struct {
	*Service
	tb   testing.TB
	root *Caller
}

func newFixture(tb testing.TB) *fixture {
	tb.Helper()
	panics.Watch(tb)
	logger := slog.New(slog.DiscardHandler)
	h, err := hub.Open(hub.Options{Config: config.Default(), FS: vfs.NewMemory(), Dir: "journal", Logger: logger})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := h.Close(context.Background()); err != nil {
			tb.Error(err)
		}
	})
	f := &fixture{Service: New(Options{Hub: h, Logger: logger}), tb: tb}
	f.root = f.user("root", "pw", Administrator)
	return f
}

// user creates or changes a user, and returns it as a caller.
func (f *fixture) user(name, password string, tag Tag) *Caller {
	f.tb.Helper()
	sum := sha256.Sum256([]byte("salt" + password)) // a hash that is quick to verify
	hash := object.HashRabbitSHA256 + base64.StdEncoding.EncodeToString(append([]byte("salt"), sum[:]...))
	f.put(object.KindUser, "", name, object.UserSpec{PasswordHash: hash, Tags: []string{string(tag)}})
	f.put(object.KindPermission, "/", name, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
	return must(f.Authenticate(f.tb.Context(), auth.Credentials{User: name, Password: password}))
}

func (f *fixture) put(kind object.Kind, vhost, name string, spec any) {
	f.tb.Helper()
	f.change(object.Change{Object: must(object.New(kind, vhost, name, spec))})
}

func (f *fixture) change(c object.Change) {
	f.tb.Helper()
	if r := must(f.hub.Apply(f.tb.Context(), AnyOwner, []object.Change{c}, hub.ApplyOptions{}))[0]; r.Outcome == object.Refused {
		f.tb.Fatalf("%s: %s", c.Key, r.Message)
	}
}

func (f *fixture) declare(name string) {
	must(f.DeclareQueue(f.tb.Context(), f.root, "", name, object.QueueSpec{}))
}

func (f *fixture) publish(queue string, n int) {
	for range n {
		must(f.Publish(f.tb.Context(), f.root, client.PublishRequest{RoutingKey: queue, Payload: "x"}))
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
