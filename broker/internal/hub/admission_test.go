package hub_test

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
)

func TestVirtualHostBoundsConnections(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	set := func(limit int) {
		t.Helper()
		o := objecttest.New(t, object.KindVirtualHost, "", "few", object.VirtualHostSpec{MaxConnections: limit})
		if r, err := b.hub.Apply(context.Background(), "", []object.Change{{Object: o}}, hub.ApplyOptions{}); err != nil || r[0].Outcome == object.Refused {
			t.Fatalf("apply: %v %v", r, err)
		}
	}
	set(1)
	access := b.login("guest", "", "few")
	v, err := b.hub.Connect(access)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := b.hub.Connect(access); errcode.CodeOf(err) != errcode.TooMany {
		t.Errorf("over the limit: %v", err)
	}
	v.Disconnect(access)
	if _, err := b.hub.Connect(access); err != nil {
		t.Errorf("after one left: %v", err)
	}
	set(0)
	if _, err := b.hub.Connect(access); err != nil {
		t.Errorf("without a limit: %v", err)
	}
}

// login authenticates a user whose password is its name.
func (b *bench) login(user, clientID, vhost string) *auth.Access {
	b.Helper()
	a, err := b.hub.Authority().Authenticate(context.Background(), auth.Credentials{
		User: user, Password: user, Peer: netip.MustParseAddr("127.0.0.1"), VirtualHost: vhost, ClientID: clientID,
	})
	if err != nil {
		b.Fatal(err)
	}
	return a
}

// user creates a user, or changes its limits. The password is the name, and the user has all permissions in the virtual host "/".
func (b *bench) user(name string, l object.UserLimits) {
	b.Helper()
	hubtest.Put(b, b.hub, object.KindUser, "", name, object.UserSpec{Password: name, Limits: l})
	hubtest.Put(b, b.hub, object.KindPermission, "/", name, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
}

// TestNothingIsAllowed: a limit can be that there is none at all, of connections and of queues.
func TestNothingIsAllowed(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.user("ann", object.UserLimits{NoConnections: true})
	b.user("bob", object.UserLimits{})
	if _, err := b.hub.Connect(b.login("ann", "a", "/")); errcode.CodeOf(err) != errcode.TooMany {
		t.Errorf("a user who may not connect: %v", err)
	}
	bob := b.login("bob", "", "/")
	host := func(s object.VirtualHostSpec) {
		t.Helper()
		o, err := object.New(object.KindVirtualHost, "", "/", s)
		check(t, err)
		_, err = b.hub.Apply(t.Context(), "", []object.Change{{Object: o}}, hub.ApplyOptions{})
		check(t, err)
	}
	declare := func(name string, durable bool) errcode.Code {
		_, err := b.host.Queues.Declare(t.Context(), bob, hub.QueueDeclaration{Name: name, Spec: object.QueueSpec{Durable: durable}})
		return errcode.CodeOf(err)
	}
	host(object.VirtualHostSpec{MaxQueues: 2})
	if declare("one", false) != 0 || declare("two", true) != 0 || declare("three", false) != errcode.TooMany || declare("four", true) != errcode.TooMany {
		t.Error("transient and durable queues do not share the limit of the virtual host")
	}
	if declare("one", false) != 0 || declare("two", true) != 0 {
		t.Error("an existing queue cannot be declared again")
	}
	host(object.VirtualHostSpec{NoQueues: true, NoConnections: true})
	if declare("five", false) != errcode.TooMany || declare("six", true) != errcode.TooMany || declare("two", true) != 0 {
		t.Error("a virtual host without queues has some, or has lost those that were there")
	}
	if _, err := b.hub.Connect(bob); errcode.CodeOf(err) != errcode.TooMany {
		t.Errorf("a virtual host without connections: %v", err)
	}
}

func TestUserBoundsConnections(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.user("ann", object.UserLimits{MaxConnections: 1})
	b.user("bob", object.UserLimits{})
	ann, again := b.login("ann", "a", "/"), b.login("ann", "b", "/")
	v, err := b.hub.Connect(ann)
	if err != nil {
		t.Fatal(err)
	}
	want := "connection refused for user 'ann': user connection limit (1) is reached"
	if _, err := b.hub.Connect(again); errcode.CodeOf(err) != errcode.TooMany || err.Error() != want {
		t.Errorf("over the limit: %v, want %s", err, want)
	}
	if n := b.hub.Stats().UserFull.Load(); n != 1 {
		t.Errorf("%d refusals are counted", n)
	}
	if _, err := b.hub.Connect(b.login("bob", "", "/")); err != nil {
		t.Errorf("another user: %v", err)
	}
	b.user("ann", object.UserLimits{MaxConnections: 2}) // another limit, the same connections
	if _, err := b.hub.Connect(again); err != nil {
		t.Errorf("with a higher limit: %v", err)
	}
	v.Disconnect(ann)
	b.user("ann", object.UserLimits{MaxConnections: 1})
	if _, err := b.hub.Connect(ann); errcode.CodeOf(err) != errcode.TooMany {
		t.Errorf("one is there already: %v", err)
	}
}

// A client that connects again while its connection is still there takes its place.
func TestTakingOverNeedsNoPlace(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.user("ann", object.UserLimits{MaxConnections: 1})
	b.user("bob", object.UserLimits{MaxConnections: 1})
	ann := b.login("ann", "sensor", "/")
	if _, err := b.hub.Connect(ann); err != nil {
		t.Fatal(err)
	}
	if _, _, err := b.host.OpenSession(t.Context(), hub.SessionOptions{ClientID: "sensor", Access: ann, Sink: &sink{}}); err != nil {
		t.Fatal(err)
	}
	if _, err := b.hub.Connect(ann); err != nil {
		t.Errorf("the same client: %v", err)
	}
	if _, err := b.hub.Connect(b.login("ann", "other", "/")); errcode.CodeOf(err) != errcode.TooMany {
		t.Errorf("another client: %v", err)
	}
}

func TestRatesOfConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := small()
		c.Limits.Rates.Client.ConnectsPerSecond = 1
		b := open(t, vfs.NewMemory(), c)
		b.user("ann", object.UserLimits{User: object.Rate{ConnectsPerSecond: 3}})
		b.user("bridge", object.UserLimits{Client: object.Rate{ConnectsPerSecond: object.Unlimited}})
		enter := func(user, client string) string {
			t.Helper()
			a := b.login(user, client, "/")
			v, err := b.hub.Connect(a)
			if err == nil {
				v.Disconnect(a)
				return "in"
			}
			if errcode.CodeOf(err) != errcode.TooFast {
				t.Errorf("%s of %s: %v", client, user, err)
			}
			return err.Error()
		}
		expect := func(got, want string) {
			t.Helper()
			if got != want {
				t.Errorf("%q, want %q", got, want)
			}
		}
		expect(enter("ann", "1"), "in")
		expect(enter("ann", "1"), "client '1' connects more than 1 times per second")
		expect(enter("ann", "2"), "in")
		expect(enter("ann", "3"), "in")
		expect(enter("ann", "4"), "user 'ann' connects more than 3 times per second")
		expect(enter("bridge", "1"), "in")
		expect(enter("bridge", "1"), "in")
		time.Sleep(time.Second)
		expect(enter("ann", "1"), "in")
		if n := b.hub.Stats().ConnectsRefused.Load(); n != 2 {
			t.Errorf("%d refusals are counted, want 2", n)
		}
	})
}

// A caller that gives up while its passwords are hashed must not leave that work to the plan, which blocks all other changes.
func TestAbandonedPasswordsAreNotHashed(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	user := objecttest.New(t, object.KindUser, "", "ann", object.UserSpec{Password: "secret"})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if results, err := b.hub.Apply(ctx, "", []object.Change{{Object: user}}, hub.ApplyOptions{}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, %v", results, err)
	}
}
