package hub

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/session"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/session/producer"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/policy"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A VirtualHost is a name space of exchanges, queues, sessions and retained messages.
//
// Durable ones are objects of the catalogue and change through Hub.Apply; others (exclusive and transient queues,
// transient exchanges and their bindings) exist here only and end with the process. For those of a cluster see transient.go.
type VirtualHost struct {
	state      *client.Host
	hub        *Hub
	sessions   *session.Registry // MQTT
	producers  *producer.Registry
	publishers *publish.Host
	router     *routerTable
	policies   policy.Set
	objects    *budget.Account // see size.go

	policyChanges atomic.Uint64 // see catchUpPolicies
	connections   atomic.Int64  // counted by Connect
	autoDeletes   atomic.Bool   // an auto-delete exchange was declared since the start

	enabledEvents atomic.Uint32 // the kinds of events that are published, see events.Mask
	announcer     *Announcer    // of events; only publishEvents uses it
	probedQueues  int           // where in listed the next probe begins; only probeQueues uses it

	mu        sync.RWMutex
	reserved  map[object.Key]struct{} // names that a change of the catalogue is creating; see names.go
	queues    map[string]*client.Queue
	listed    queueList                               // the same queues
	exclusive map[uint64]map[*client.Queue]struct{}   // the exclusive ones among them, by their connection
	watchers  map[*client.Queue]map[*watcher]struct{} // see OnQueueRemoved; only queues that have any
	owners    map[uint64]struct{}                     // in a cluster: the open connections that have declared an exclusive queue
	replies   int                                     // number of queues for direct replies
}

type routerTable = router.Table[*client.Queue]

var _ client.Hooks = (*VirtualHost)(nil)

func (h *Hub) newHost(name string) *VirtualHost {
	v := &VirtualHost{
		hub:       h,
		router:    router.New[*client.Queue](),
		objects:   h.Budget().Open(budget.Objects, name),
		exclusive: make(map[uint64]map[*client.Queue]struct{}),
		queues:    make(map[string]*client.Queue),
		watchers:  make(map[*client.Queue]map[*watcher]struct{}),
	}
	v.router.CountIn(v.objects)
	if h.keeper != nil {
		v.router.KeepAbandoned()
		v.owners = make(map[uint64]struct{})
	}
	v.state = h.store.AddHost(name, v)
	v.publishers = &publish.Host{
		Node: h.store.Node, Running: h.running, State: v.state, Router: v.router, Authority: h.authority,
		DeadLetter: h.deadLetter, Attributes: h.attributes, Closing: h.closing,
	}
	if h.keeper != nil {
		v.publishers.AwaitLease = h.keeper.AwaitLease
	}
	v.producers = producer.NewRegistry(v.state, h.logger)
	v.sessions = session.New(session.Options{
		Host: v.state, Router: v.router, Authority: h.authority, Config: h.Configuration, Stats: h.Stats(), Logger: h.logger,
		Running: h.running, Done: h.store.Done(), Unbound: v.unbound, Forward: v.publishers.Forward,
		OnLost: v.publishLost, ReportsLost: func() bool { return v.EventEnabled(object.EventDisconnected) },
	})
	v.state.Declare(v.sessions, v.producers)
	return v
}

// Name returns the virtual host's name.
func (v *VirtualHost) Name() string { return v.state.Name() }

// Deleted reports whether the virtual host has been deleted.
func (v *VirtualHost) Deleted() bool { return v.state.Deleted() }

// mapping returns how topics and routing keys are converted.
func (v *VirtualHost) mapping() topic.Mapping { return v.publishers.Mapping() }

// NewPublisher makes a publisher in the virtual host.
func (v *VirtualHost) NewPublisher(o PublisherOptions) *Publisher {
	return v.publishers.NewPublisher(o)
}

// NewAnnouncer makes a publisher for the broker's messages about itself.
func (v *VirtualHost) NewAnnouncer() *Announcer { return v.publishers.NewAnnouncer() }

// DeliverDue publishes delayed messages whose time has come; see client.Hooks.
func (v *VirtualHost) DeliverDue(from *client.Shard, run []shard.DueMessage) {
	v.publishers.DeliverDue(from, run)
}

// ExchangeDeclaration is a request for an exchange. Passive only checks whether it exists.
type ExchangeDeclaration struct {
	Name    string
	Spec    object.ExchangeSpec
	Passive bool
}

// DeclareExchange creates an exchange unless it exists as declared. If it exists and differs, the error names the property.
func (v *VirtualHost) DeclareExchange(ctx context.Context, access *auth.Access, d ExchangeDeclaration) error {
	if d.Passive {
		_, err := v.Exchange(access, d.Name)
		return err
	}
	if err := access.Configure(d.Name); err != nil {
		return err
	}
	switch spec, ok, err := v.findExchange(ctx, d.Name); {
	case err != nil:
		return err
	case ok && !slices.Contains(v.router.Abandoned(), d.Name): // otherwise the leader first deletes it
		return v.equivalentExchange(d, spec)
	}
	if err := v.mayDivert(access, d.Name, d.Spec.Arguments); err != nil {
		return err
	}
	if strings.HasPrefix(d.Name, "amq.") {
		return errcode.Errorf(errcode.Refused, "exchange name '%s' contains reserved prefix 'amq.*'", d.Name)
	}
	if err := v.admit(object.KindExchange, d.Name, d.Spec.Arguments); err != nil {
		return err
	}
	if d.Spec.Durable || v.hub.keeper != nil {
		err := v.hub.declare(ctx, object.KindExchange, v.Name(), d.Name, d.Spec)
		if spec, ok := v.router.Exchange(d.Name); ok && err != nil && (v.hub.keeper == nil || errcode.CodeOf(err) == errcode.Precondition) { // another client has declared it meanwhile
			return v.equivalentExchange(d, spec)
		}
		return err
	}
	if err := catalog.CheckExchange(d.Spec, v.hub.strictness()); err != nil {
		return &errcode.Error{Code: errcode.Precondition, Text: err.Error()}
	}
	v.expectExchange(d.Spec)
	var err error
	v.claimName(object.KindExchange, d.Name, func() { err = v.router.Declare(d.Name, d.Spec) })
	if err != nil {
		return routerError(err)
	}
	v.followExchange(d.Name, d.Spec)
	return nil
}

// Exchange returns the spec of an exchange. A user without any permission on that name is refused, whether the
// exchange exists or not.
func (v *VirtualHost) Exchange(access *auth.Access, name string) (object.ExchangeSpec, error) {
	if err := access.See(name); err != nil {
		return object.ExchangeSpec{}, err
	}
	return v.existingExchange(context.Background(), name)
}

func (v *VirtualHost) existingExchange(ctx context.Context, name string) (object.ExchangeSpec, error) {
	spec, ok, err := v.findExchange(ctx, name)
	if err == nil && !ok {
		err = errcode.Errorf(errcode.NotFound, "no exchange '%s' in vhost '%s'", name, v.Name())
	}
	return spec, err
}

// findExchange looks for an exchange. In a cluster no node contradicts the result afterwards.
func (v *VirtualHost) findExchange(ctx context.Context, name string) (spec object.ExchangeSpec, ok bool, err error) {
	if catalog.BuiltIn(name) {
		spec, ok = v.router.Exchange(name)
		return spec, ok, nil
	}
	if err := v.hub.AwaitLease(ctx); err != nil {
		return spec, false, err
	}
	spec, ok = v.router.Exchange(name)
	return spec, ok, v.hub.AwaitVisible(ctx)
}

func (v *VirtualHost) equivalentExchange(d ExchangeDeclaration, spec object.ExchangeSpec) error {
	differ := func(field string, want, have any) error {
		return errcode.Errorf(errcode.Precondition, "inequivalent arg '%s' for exchange '%s' in vhost '%s': received '%v' but current is '%v'", field, d.Name, v.Name(), want, have)
	}
	switch {
	case d.Spec.Type != spec.Type:
		return differ("type", d.Spec.Type, spec.Type)
	case d.Spec.Durable != spec.Durable:
		return differ("durable", d.Spec.Durable, spec.Durable)
	case d.Spec.AutoDelete != spec.AutoDelete:
		return differ("auto_delete", d.Spec.AutoDelete, spec.AutoDelete)
	case d.Spec.Internal != spec.Internal:
		return differ("internal", d.Spec.Internal, spec.Internal)
	}
	if name, ok := v.equivalence().Exchange(d.Spec.Arguments, spec.Arguments); ok {
		return errcode.Errorf(errcode.Precondition, "inequivalent arg '%s' for exchange '%s' in vhost '%s': %s", name, d.Name, v.Name(), object.Mismatch(name, d.Spec.Arguments, spec.Arguments))
	}
	return nil
}

// DeleteExchange removes an exchange and its bindings. It is no error if there is none.
func (v *VirtualHost) DeleteExchange(ctx context.Context, access *auth.Access, name string, ifUnused bool) error {
	if err := access.Configure(name); err != nil {
		return err
	}
	spec, ok, err := v.findExchange(ctx, name)
	if err != nil || !ok {
		return err
	}
	if name == "" || strings.HasPrefix(name, "amq.") {
		return errcode.Errorf(errcode.Refused, "deletion of system exchange '%s' in vhost '%s' not allowed", name, v.Name())
	}
	if ifUnused && v.router.InUse(name) {
		return errcode.Errorf(errcode.Precondition, "exchange '%s' in vhost '%s' in use", name, v.Name())
	}
	if spec.Durable || v.hub.keeper != nil {
		return v.hub.undeclare(ctx, object.KindExchange, v.Name(), name, deletionOf(ifUnused, false))
	}
	defer v.unbound()
	return routerError(v.router.Delete(name, ifUnused))
}

func deletionOf(ifUnused, ifEmpty bool) object.Deletion {
	switch {
	case ifEmpty:
		return object.DeleteIfEmpty
	case ifUnused:
		return object.DeleteIfUnused
	}
	return object.DeleteAlways
}

// QueueDeclaration is a request for a queue. With an empty name the broker makes one up.
type QueueDeclaration struct {
	Name      string
	Spec      object.QueueSpec
	Exclusive bool
	Passive   bool
	Origin    uint64 // the declaring connection
	Gone      func() // for a new transient queue: called after its removal. It must not call the hub
}

// declareAttempts is how often a declaration makes a queue that other clients delete at once, before it fails.
const declareAttempts = 100

// DeclareQueue creates a queue unless it exists as declared, and returns it. One that is about to be removed counts
// as gone, so that the returned queue stays until there is another reason to remove it.
func (v *VirtualHost) DeclareQueue(ctx context.Context, access *auth.Access, d QueueDeclaration) (*client.Queue, error) {
	d.Spec.Arguments = catalog.WithoutUndefinedType(d.Spec.Arguments)
	generated := !d.Passive && d.Name == ""
	if generated {
		d.Name = "amq.gen-" + randomName()
	}
	if !d.Passive {
		if err := access.Configure(d.Name); err != nil {
			return nil, err
		}
		v.hub.Stats().Churn.QueuesDeclared.Add(1)
	}
	for attempt := 0; ; attempt++ {
		q, err := v.declared(ctx, access, d)
		if errcode.CodeOf(err) != errcode.NotFound || d.Passive || generated && attempt > 0 || attempt == declareAttempts {
			return q, err
		}
		if !generated && strings.HasPrefix(d.Name, "amq.") {
			return nil, errcode.Errorf(errcode.Refused, "queue name '%s' contains reserved prefix 'amq.*'", d.Name)
		}
		if err := v.mayDeadLetter(access, d.Name, d.Spec.Arguments); err != nil {
			return nil, err
		}
		if err := v.roomForQueue(d.Name); err != nil {
			return nil, err
		}
		if err := v.admit(object.KindQueue, d.Name, d.Spec.Arguments); err != nil {
			return nil, err
		}
		if q, err := v.makeQueue(ctx, d); q != nil || err != nil {
			return q, err
		}
	}
}

// roomForQueue checks whether the virtual host may have one more queue. The catalogue checks the durable ones again;
// transient queues, which it does not know, are counted only here.
func (v *VirtualHost) roomForQueue(name string) error {
	spec := v.hub.hostSpec(v.Name())
	if spec.NoQueues {
		return errcode.Errorf(errcode.TooMany, "cannot declare queue '%s' in vhost '%s': its noQueues is set", name, v.Name())
	}
	v.mu.RLock()
	n := len(v.queues) - v.replies
	v.mu.RUnlock()
	if spec.MaxQueues > 0 && n >= spec.MaxQueues {
		return errcode.Errorf(errcode.TooMany, "cannot declare queue '%s' in vhost '%s': queue limit in vhost '%s' (%d) is reached", name, v.Name(), v.Name(), spec.MaxQueues)
	}
	return nil
}

// declared returns the queue of a declaration, and renews its lease.
func (v *VirtualHost) declared(ctx context.Context, access *auth.Access, d QueueDeclaration) (*client.Queue, error) {
	compare := v.equivalence()
	if d.Passive {
		if err := maySeeQueue(access, d.Name); err != nil {
			return nil, err
		}
	}
	for {
		q, err := v.findQueue(ctx, d.Name, d.Origin)
		if err != nil {
			return nil, err
		}
		var differs error
		if !d.Passive {
			differs = equivalent(q, d, compare)
		}
		exists := q.Redeclare
		if differs != nil {
			exists = q.Exists
		}
		switch there, err := exists(); {
		case err != nil:
			return nil, err
		case there && differs != nil:
			return nil, differs
		case there:
			return q, nil
		case v.hub.keeper != nil:
			v.awaitCatalogue(q)
		}
	}
}

// makeQueue makes a queue unless there is one of its name. If it returns neither a queue nor an error, the caller looks for it.
func (v *VirtualHost) makeQueue(ctx context.Context, d QueueDeclaration) (*client.Queue, error) {
	if d.Spec.Durable && !d.Exclusive {
		d.Spec.Arguments = catalog.WithDefaultType(d.Spec, v.hub.hostSpec(v.Name()).DefaultQueueType)
	}
	if v.hub.keeper != nil {
		return v.makeSharedQueue(ctx, d)
	}
	return nil, v.makeOwnQueue(ctx, d)
}

// makeOwnQueue is makeQueue on a single node.
func (v *VirtualHost) makeOwnQueue(ctx context.Context, d QueueDeclaration) error {
	if d.Spec.Durable && !d.Exclusive {
		err := v.hub.declare(ctx, object.KindQueue, v.Name(), d.Name, d.Spec)
		if err != nil && v.hasQueue(d.Name) { // another client has declared it meanwhile
			return nil
		}
		return err
	}
	if err := v.hub.checkQueue(d.Spec); err != nil {
		return err
	}
	identity := shard.Identity{OnRemoved: d.Gone}
	if d.Exclusive {
		identity.Exclusive = d.Origin
	}
	seen := v.policyChanges.Load()
	q := v.newQueue(d.Name, d.Spec, identity)
	faster := false // another connection has declared it meanwhile
	v.claimName(object.KindQueue, d.Name, func() {
		if faster = v.queues[d.Name] != nil; !faster {
			v.addLocked(q)
		}
	})
	if faster {
		return nil
	}
	v.catchUpPolicies(q, seen)
	v.router.AddQueue(d.Name, q)
	q.Unwrap().Removal().BeginExpiry()
	return nil
}

func (v *VirtualHost) hasQueue(name string) bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.queues[name] != nil
}

func randomName() string {
	var b [16]byte
	rand.Read(b[:])
	return base64.RawURLEncoding.EncodeToString(b[:])
}

func locked(queue, vhost string) error {
	return errcode.Errorf(errcode.Locked, "cannot obtain exclusive access to locked queue '%s' in vhost '%s'. It could be originally declared on another connection "+
		"or the exclusive property value does not match that of the original declaration.", queue, vhost)
}

// Queue returns a queue that the connection may use. It checks no permission: FindQueue does, for requests about a
// queue's existence.
func (v *VirtualHost) Queue(name string, origin uint64) (*client.Queue, error) {
	return v.queueFor(name, origin)
}

// FindQueue returns a queue that the connection may use. A user without any permission on that name is refused, whether the
// queue exists or not. Publishers to the default exchange may learn of every queue, since mandatory messages reveal them.
func (v *VirtualHost) FindQueue(access *auth.Access, name string, origin uint64) (*client.Queue, error) {
	if err := maySeeQueue(access, name); err != nil {
		return nil, err
	}
	return v.findQueue(context.Background(), name, origin)
}

func maySeeQueue(access *auth.Access, name string) error {
	if err := access.See(name); err != nil && access.Write("") != nil {
		return err
	}
	return nil
}

// queueFor is findQueue for a caller that goes on to use the queue, and so learns whether it exists. Only a refusal may wait.
func (v *VirtualHost) queueFor(name string, origin uint64) (*client.Queue, error) {
	if q := v.LookupQueue(name); q != nil && q.MayUse(origin) {
		return q, nil
	}
	return v.findQueue(context.Background(), name, origin)
}

// findQueue returns a queue that a connection may use. In a cluster no node contradicts the result afterwards.
func (v *VirtualHost) findQueue(ctx context.Context, name string, origin uint64) (*client.Queue, error) {
	if err := v.hub.AwaitLease(ctx); err != nil {
		return nil, err
	}
	q, created := v.LookupQueue(name), uint64(0)
	if q != nil {
		created = q.Identity()
	}
	if err := v.hub.awaitVisible(ctx, created); err != nil {
		return nil, err
	}
	if q == nil {
		return nil, errcode.Errorf(errcode.NotFound, "no queue '%s' in vhost '%s'", name, v.Name())
	}
	if !q.MayUse(origin) {
		return nil, locked(name, v.Name())
	}
	return q, nil
}

// Queues returns the queues, sorted by name, including those of MQTT sessions.
func (v *VirtualHost) Queues() []*client.Queue {
	v.mu.RLock()
	out := slices.Collect(maps.Values(v.queues))
	v.mu.RUnlock()
	out = append(out, v.sessions.Queues()...)
	slices.SortFunc(out, func(a, b *client.Queue) int { return strings.Compare(a.Name(), b.Name()) })
	return out
}

// routerError converts an error of the router into one of the hub.
func routerError(err error) error {
	var e *router.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &e):
		codes := map[router.Code]errcode.Code{router.NotFound: errcode.NotFound, router.Reserved: errcode.Refused, router.Inequivalent: errcode.Precondition, router.InUse: errcode.Precondition, router.UnknownType: errcode.Invalid, router.BadArgument: errcode.Precondition}
		return &errcode.Error{Code: codes[e.Code], Text: e.Error()}
	}
	return err
}
