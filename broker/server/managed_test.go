package server

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"reflect"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// A managed is a whole broker on ports of its own. Its users have the password "pw":
//
//	root    administrator   every permission in "/"
//	eye     monitoring      no permission
//	maker   policymaker     every permission in "/"
//	ann     management      every permission on names that begin with "ann" in "/"
//	app     no tag          every permission in "/"
type managed struct {
	*Server
	t    *testing.T
	root *client.Client
}

var everything = object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"}

func startManaged(t *testing.T, configure ...func(*config.Config)) *managed {
	t.Helper()
	c := config.Default()
	c.DataDir, c.Listeners = t.TempDir(), []string{"mqtt://127.0.0.1:0", "amqp://127.0.0.1:0", "http://127.0.0.1:0"}
	for _, change := range configure {
		change(&c)
	}
	ctx, cancel := context.WithCancel(context.Background())
	panics.Watch(t)
	b := &managed{Server: newServer(Options{Config: c, Version: "1.2.3", LogTo: io.Discard}), t: t}
	t.Cleanup(func() {
		cancel()
		if err := b.stop(); err != nil {
			t.Error(err)
		}
	})
	if err := b.start(ctx); err != nil {
		t.Fatal(err)
	}
	b.putUser("root", &everything, "administrator")
	b.putUser("eye", nil, "monitoring")
	b.putUser("maker", &everything, "policymaker")
	b.putUser("ann", &object.PermissionSpec{Configure: "^ann", Write: "^ann", Read: "^ann"}, "management")
	b.putUser("app", &everything)
	b.root = b.as("root")
	return b
}

// quickHash returns a hash of the password "pw" that is quick to verify.
func quickHash() string {
	sum := sha256.Sum256([]byte("saltpw"))
	return object.HashRabbitSHA256 + base64.StdEncoding.EncodeToString(append([]byte("salt"), sum[:]...))
}

func (b *managed) putUser(name string, p *object.PermissionSpec, tags ...string) {
	b.t.Helper()
	b.put(object.KindUser, "", name, object.UserSpec{PasswordHash: quickHash(), Tags: tags})
	if p != nil {
		b.put(object.KindPermission, "/", name, p)
	}
}

// put applies an object, past the API.
func (b *managed) put(kind object.Kind, vhost, name string, spec any) {
	b.t.Helper()
	changes := []object.Change{{Object: must(object.New(kind, vhost, name, spec))}}
	if r := must(b.hub.Apply(b.t.Context(), "*", changes, hub.ApplyOptions{}))[0]; r.Outcome == object.Refused {
		b.t.Fatalf("%s: %s", r.Key, r.Message)
	}
}

// address returns that of the listener of a scheme.
func (b *managed) address(scheme string) string {
	for _, l := range b.bound {
		if l.Scheme == scheme {
			return l.Address
		}
	}
	panic("no listener of scheme " + scheme)
}

// as returns a client of the admin API.
func (b *managed) as(user string) *client.Client {
	c := must(client.New(client.Options{URL: "http://" + b.address("http"), User: user, Password: "pw"}))
	b.t.Cleanup(c.Close)
	return c
}

func (b *managed) dialAMQP(user string) *amqp.Connection { return b.dialAMQPIn("/", user) }

func (b *managed) dialAMQPIn(vhost, user string) *amqp.Connection {
	conn := must(amqp.DialConfig("amqp://"+user+":pw@"+b.address("amqp"), amqp.Config{
		Vhost: vhost, Heartbeat: 30 * time.Second, Properties: amqp.Table{"connection_name": "worker"},
	}))
	b.t.Cleanup(func() { conn.Close() }) //nolint:errcheck // the broker may have closed it
	return conn
}

// dialMQTT connects a client with a persistent session. The channel gets the broker's DISCONNECT.
func (b *managed) dialMQTT(user, id string) (*paho.Client, <-chan *paho.Disconnect) {
	conn := must(new(net.Dialer).DialContext(b.t.Context(), "tcp", b.address("mqtt")))
	b.t.Cleanup(func() { conn.Close() }) //nolint:errcheck // the broker may have closed it
	closed := make(chan *paho.Disconnect, 1)
	c := paho.NewClient(paho.ClientConfig{Conn: conn, OnServerDisconnect: func(d *paho.Disconnect) { closed <- d }})
	must(c.Connect(b.t.Context(), &paho.Connect{
		ClientID: id, KeepAlive: 45, Username: user, UsernameFlag: true, Password: []byte("pw"), PasswordFlag: true,
		Properties: &paho.ConnectProperties{SessionExpiryInterval: new(uint32(60))},
	}))
	return c, closed
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal(t *testing.T, what string, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: %+v, want %+v", what, got, want)
	}
}

// statusOf returns the HTTP status of a call of the client; zero if there was no answer.
func statusOf[T any](_ T, err error) int {
	var e *client.Error
	switch {
	case err == nil:
		return 200
	case errors.As(err, &e):
		return e.Status
	}
	return 0
}

func receive[T any](t *testing.T, c <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-c:
	case <-time.After(testTimeout):
		t.Fatal("nothing was received")
	}
	return v
}

// eventually waits for a state that the broker reaches without telling a client.
func eventually(t *testing.T, what string, reached func() bool) {
	t.Helper()
	poll := time.NewTicker(5 * time.Millisecond)
	defer poll.Stop()
	for end := time.Now().Add(testTimeout); !reached(); <-poll.C {
		if time.Now().After(end) {
			t.Fatalf("timed out: %s", what)
		}
	}
}
