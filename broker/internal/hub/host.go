package hub

import (
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/session"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/session/producer"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/trace"
	"github.com/turnstone-mq/turnstone/broker/internal/model/policy"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A VirtualHost is a name space of exchanges, queues, sessions and retained messages.
//
// Durable ones are objects of the catalogue and change through Hub.Apply; others (exclusive and transient queues,
// transient exchanges and their bindings) exist here only and end with the process. For a cluster see transient.go.
type VirtualHost struct {
	Exchanges Exchanges
	Queues    Queues

	Traces trace.Set

	created    uint64 // the revision of the catalogue that created it
	state      *client.Host
	hub        *Hub
	sessions   *session.Registry // MQTT
	producers  *producer.Registry
	publishers *publish.Host
	documents  *document.Store
	router     *routerTable
	policies   policy.Set
	objects    *budget.Account // see size.go
	directory  directory

	// Owned by reviewTopology, and as of its last call.
	authorRules      map[string]auth.Rules
	suspendedAuthors map[*router.Authors]bool // those with a suspended binding

	hasDiverters  atomic.Bool                   // an exchange with an author was declared since the start
	configuring   sync.Mutex                    // held while a queue or an exchange gets new settings from the policies
	patternSteps  atomic.Int64                  // of all policies
	lastRound     atomic.Pointer[chan struct{}] // closed when the last policyRound in the background has ended; nil if there was none
	policyChanges atomic.Uint64                 // see Queues.makeInMemory
	connections   atomic.Int64                  // counted by Connect

	eventDemand eventDemand
	announcer   *Announcer // of events; only publishEvents uses it
}

type (
	routerTable   = router.Table[*Queue]
	routerBinding = router.Binding[*Queue]
)

// DiskShare returns how many bytes one backlog may store now.
func (v *VirtualHost) DiskShare() int64 { return v.state.Memory().DiskShare() }

func (h *Hub) newHost(name string, created uint64) *VirtualHost {
	v := &VirtualHost{
		created: created,
		hub:     h,
		router:  router.New[*Queue](),
		objects: h.Budget().Open(budget.Objects, name),
	}
	v.Exchanges.hub, v.Exchanges.host = h, v
	v.Queues.init(v)
	v.router.CountIn(v.objects)
	if h.node.Catalogues(false) { // then the catalogue alone knows an exchange's last binding
		v.router.KeepAbandoned()
	}
	v.state = h.store.AddHost(name, hooks{v})
	v.publishers = &publish.Host{
		Node: h.store.Node, Running: h.running, State: v.state, Router: v.router, Authority: h.authority,
		DeadLetter: h.formats.DeadLetter, Attributes: h.formats.Attributes, ReadFields: h.formats.ReadFields, Change: h.formats.Change,
		WithKeys: h.formats.WithKeys,
		Closing:  h.closing, AwaitLease: h.node.AwaitLeaseUntil, Dialect: v.Dialect, Traces: &v.Traces, Payload: h.formats.Payload,
		Conventions: h.Configuration().ConventionsOf(name), DeclareQueue: v.Queues.declareOwn, Heeds: v.Queues.heeds,
	}
	v.documents = document.NewStore(v.publishers, &h.documentTotals)
	v.producers = producer.NewRegistry(v.state, h.logger)
	v.sessions = session.New(session.Options{
		Host: v.state, Router: v.router, Authority: h.authority, Config: h.Configuration, Stats: h.Stats(), Logger: h.logger, Traces: &v.Traces,
		Running: h.running, Done: h.store.Done(), Unbound: v.Exchanges.unbound, Forward: v.publishers.Forward, HandOver: v.publishers.HandOver,
		SettleHandedOver: v.publishers.SettleHandedOver,
		Created:          created, AwaitLease: h.node.AwaitLease, OnLost: v.publishLost, ReportsLost: v.ReportsDisconnects,
	})
	v.state.Declare(v.sessions, v.producers)
	return v
}

// Name returns the virtual host's name.
func (v *VirtualHost) Name() string { return v.state.Name() }

// notFound returns the error for a queue or an exchange that does not exist.
func (v *VirtualHost) notFound(kind, name string) error {
	return errcode.Errorf(errcode.NotFound, "no %s '%s' in vhost '%s'", kind, name, v.Name())
}

// Deleted reports whether the virtual host has been deleted.
func (v *VirtualHost) Deleted() bool { return v.state.Deleted() }

// NewPublisher makes a publisher in the virtual host.
func (v *VirtualHost) NewPublisher(o PublisherOptions) *Publisher {
	return v.publishers.NewPublisher(o)
}

// NewAnnouncer makes a publisher for the broker's messages about itself.
func (v *VirtualHost) NewAnnouncer() *Announcer { return v.publishers.NewAnnouncer() }
