// Package brokertest runs parts of a real broker in memory, for the tests of the operator and the plugin, which cannot import
// broker/internal. It is not one of the promised packages, and the product does not import it.
package brokertest

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/awsiot"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
)

// The login of every Broker's administrator.
const (
	User     = "admin"
	Password = "secret"
)

// FleetHost is the virtual host that has the dialect aws-iot, once it is created.
const FleetHost = "things"

// A Broker is a standalone node with its admin API and without listeners.
type Broker struct {
	hub    *hub.Hub
	api    *httpapi.Server
	fleets *fleet.Service
}

// Start opens a broker on disk, which may be empty or hold the data of a stopped Broker. The incarnation identifies those data. The admin
// API logs to log.
func Start(t testing.TB, disk *vfs.Memory, incarnation string, log io.Writer) *Broker {
	t.Helper()
	c := config.Default()
	c.Storage.SegmentBytes, c.Storage.Shards, c.Limits.MessageBytes = 4<<20, 2, 1<<20
	c.Fleets = []config.Fleet{{VirtualHost: FleetHost, Dialect: config.DialectAWSIoT}}
	h, err := hub.Open(hub.Options{Config: c, FS: disk, Dir: "data", Incarnation: incarnation, Logger: digests.Logger(t, disk, nil)})
	if err != nil {
		t.Fatal(err)
	}
	b := &Broker{hub: h}
	b.fleets = fleet.New(h, slog.New(slog.DiscardHandler), awsiot.New)
	if err := b.declare(context.Background(), object.KindUser, "", object.UserSpec{Password: Password, Tags: []string{"administrator"}}); err != nil {
		t.Fatal(err)
	}
	logger := slog.New(slog.NewTextHandler(log, nil))
	b.api = httpapi.New(httpapi.Options{
		Hub: h, Version: "test", Logger: logger,
		Management:  management.New(management.Options{Hub: h, Logger: logger, Version: "test", Fleets: b.fleets}),
		Connections: func() []client.ConnectionState { return nil },
		Pending:     func() ([]string, string, error) { return nil, "", nil },
		Storage:     func() (int64, int64) { return 0, 0 },
		Problems:    func() []string { return nil },
		Metrics:     http.NotFoundHandler(), QueueMetrics: http.NotFoundHandler(),
	})
	return b
}

// declare applies an object that has the administrator's name.
func (b *Broker) declare(ctx context.Context, kind object.Kind, vhost string, spec any) error {
	o, err := object.New(kind, vhost, User, spec)
	if err == nil {
		_, err = b.Apply(ctx, "", object.Change{Object: o})
	}
	return err
}

// ServeHTTP serves the admin API.
func (b *Broker) ServeHTTP(w http.ResponseWriter, r *http.Request) { b.api.ServeHTTP(w, r) }

// StopAPI ends the watches of the admin API, so that an HTTP server can close.
func (b *Broker) StopAPI() { b.api.Stop() }

// Close stops the broker.
func (b *Broker) Close() error { return b.hub.Close(context.Background()) }

// Incarnation identifies the broker's data directory.
func (b *Broker) Incarnation() string { return b.hub.Incarnation() }

// Apply changes objects in the name of owner, without a call of the admin API.
func (b *Broker) Apply(ctx context.Context, owner string, changes ...object.Change) ([]object.Result, error) {
	return b.hub.Apply(ctx, owner, changes, hub.ApplyOptions{})
}

// Objects returns the objects of a kind, or all for an empty kind. Links and rules have their secrets.
func (b *Broker) Objects(kind object.Kind) []object.Object {
	all, _ := b.hub.Catalog().List("", kind)
	for i, o := range all {
		if o.Kind.HasSecrets() {
			all[i], _ = b.hub.Secrets().Open(o) // the process has the key
		}
	}
	return all
}

// AdmitDevice returns the name of the device that logs in with a token, or why it cannot.
func (b *Broker) AdmitDevice(ctx context.Context, vhost, token string) (string, error) {
	f, err := b.fleets.In(vhost)
	if err != nil {
		return "", err
	}
	d, err := f.Registry.Admit(ctx, auth.Credentials{Password: token})
	return d.Name, err
}

// Digest returns the digest of owner's objects of a kind.
func (b *Broker) Digest(owner string, kind object.Kind) (string, error) {
	all, _, err := b.hub.Catalog().Digests(owner)
	return all[kind].Digest, err
}

// Put publishes a durable message to a queue as the administrator, and waits for the confirmation.
func (b *Broker) Put(ctx context.Context, vhost, queue string) error {
	if err := b.declare(ctx, object.KindPermission, "/", object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"}); err != nil {
		return err
	}
	access, err := b.hub.Authority().Authenticate(ctx, auth.Credentials{User: User, Password: Password, VirtualHost: "/"})
	if err != nil {
		return err
	}
	v, err := b.hub.VirtualHost(vhost)
	if err != nil {
		return err
	}
	confirmed := make(chan struct{})
	p := v.NewPublisher(hub.PublisherOptions{Access: access, Encoding: message.AMQP091, Confirmed: func(hub.Confirmation) { close(confirmed) }})
	r, err := p.Route(nil, []byte(queue))
	if err != nil {
		return err
	}
	if _, err := p.Publish(r, &message.Message{Key: r.Key, Encoding: message.AMQP091, Durable: true, Payload: []byte("x")}, nil, 1); err != nil {
		return err
	}
	p.Flush()
	select {
	case <-confirmed:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("publish to queue %q: %w", queue, ctx.Err())
	}
}

// Purge removes the waiting messages of a queue and returns their number.
func (b *Broker) Purge(vhost, queue string) (int, error) {
	v, err := b.hub.VirtualHost(vhost)
	if err != nil {
		return 0, err
	}
	q, err := v.Queues.Get(queue, 0)
	if err != nil {
		return 0, err
	}
	return q.Purge()
}

// HashPassword returns the form in which a broker stores a password.
func HashPassword(password string) (string, error) { return auth.Hash(password) }
