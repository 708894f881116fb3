// Package hubtest opens hubs in memory for the tests of the hub and of the packages above and below it: a standalone hub, or a cluster
// in a bubble of package synctest. Its functions end the test if they fail.
package hubtest

import (
	"cmp"
	"context"
	"encoding/json"
	"net/netip"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// Open opens a hub, and closes it when the test ends. The options need a Config. Unless they say otherwise, the hub has an empty disk in
// memory, logs to digests.Logger, and fails the test when its journal fails. A recovered panic always fails the test.
func Open(t testing.TB, o hub.Options) *hub.Hub {
	t.Helper()
	if o.FS == nil {
		o.FS = vfs.NewMemory()
	}
	if o.Logger == nil {
		o.Logger = digests.Logger(t, o.FS, nil)
	} else {
		panics.Watch(t)
	}
	if o.Fatal == nil {
		o.Fatal = func(err error) { t.Errorf("journal of %s: %v", o.Incarnation, err) }
	}
	o.Dir, o.Incarnation = cmp.Or(o.Dir, "data"), cmp.Or(o.Incarnation, "test")
	h, err := hub.Open(o)
	check(t, err)
	t.Cleanup(func() {
		if err := h.Close(context.Background()); err != nil {
			t.Errorf("close the hub: %v", err)
		}
	})
	return h
}

// Guest returns the virtual host "/", and the access of the default user.
func Guest(t testing.TB, h *hub.Hub) (*hub.VirtualHost, *auth.Access) {
	t.Helper()
	host, err := h.VirtualHost("/")
	check(t, err)
	access, err := h.Authority().Authenticate(context.Background(), auth.Credentials{User: "guest", Password: "guest", Peer: netip.MustParseAddr("127.0.0.1"), VirtualHost: "/"})
	check(t, err)
	return host, access
}

// Apply declares objects for an owner. The hub must refuse none.
func Apply(t testing.TB, h *hub.Hub, owner string, objects ...object.Object) {
	t.Helper()
	var changes []object.Change
	for _, o := range objects {
		changes = append(changes, object.Change{Object: o})
	}
	results, err := h.Apply(context.Background(), owner, changes, hub.ApplyOptions{})
	check(t, err)
	for _, r := range results {
		if r.Outcome == object.Refused || r.Reason != "" {
			t.Fatalf("apply: %+v", r)
		}
	}
}

// Put declares one object without an owner. Its spec is a value of the kind's type, or the JSON in a string.
func Put(t testing.TB, h *hub.Hub, kind object.Kind, vhost, name string, spec any) {
	t.Helper()
	if text, ok := spec.(string); ok {
		spec = json.RawMessage(text)
	}
	o, err := object.New(kind, vhost, name, spec)
	check(t, err)
	Apply(t, h, "", o)
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
