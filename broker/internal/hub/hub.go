// Package hub is the broker without a protocol: virtual hosts with exchanges, queues, sessions and retained messages; publish,
// consume, settle, declare. Endpoints translate their protocol into its calls and its effects into frames.
//
// # How a message travels
//
// A connection's reader parses all packets that one read of the socket returned. For each message it asks its
// Publisher for the Route of (exchange, key), which is cached, and calls Publish; at the end it calls Submit once.
// Submit hands every queue concerned its messages as one batch. A transient queue is guarded by a lock: the
// publisher's own goroutine enqueues and delivers, and nothing is copied when a consumer takes the message at once.
// A durable queue belongs to one shard: a goroutine with a raft group. The shard proposes the batch as one entry,
// and when the entry is durable and committed, applies it: enqueue, deliver, and only then confirm.
// After Submit the reader calls Wait, which blocks while memory, disk or a rate limit is exhausted.
//
// # The meaning of an acknowledgement
//
// PublisherOptions.Confirmed is called when every queue that a message was routed to has it: for durable messages in durable queues
// and sessions after the fsync that covers them, otherwise when it is in memory. It is the same for MQTT PUBACK and AMQP confirms.
//
// # Call order and locks
//
// A Sink is called by the goroutine that owns the queue, with the queue's lock held: it appends to its connection's
// outbox and returns. An endpoint therefore never calls the hub while it holds a lock that its Sink or its Confirmed
// callback takes.
package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/sas"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/sealing"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/lifecycle"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/node"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/member"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/migration"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/review"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/transaction"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Options of Open.
type Options struct {
	Config config.Config
	// FS and Dir are the location of the journal.
	FS  vfs.FS
	Dir string
	// Incarnation identifies the data directory; the admin API returns it, so that a lost directory is noticed.
	Incarnation string
	Logger      *slog.Logger
	// Fatal is called when the journal cannot continue (an fsync failed or does not end): the process must end, without a clean
	// stop.
	Fatal func(error)
	// Formats reads and rewrites the properties of messages; nil is PlainFormats.
	Formats Formats
	// Selector returns the filter of a ConsumerOptions.Selector, which it must not trust. Nil: selectors of other nodes are refused.
	Selector func(encoded []byte) (queue.Filter, error)
	// JSONProperties are the MQTT properties of the hub's own messages with a JSON payload.
	JSONProperties []byte
	// Now returns the time in milliseconds since 1970; nil is the real clock.
	Now func() int64
	// Peers connect the node with the other members of a cluster; nil for a standalone node.
	Peers *Peers
	// Version is the program's version, which the other members show.
	Version string
	// EncryptionKeys seal secrets; nil is a random key that ends with the process.
	EncryptionKeys sealing.Keys
	// LoginHold is nil unless the operator has to confirm the logins.
	LoginHold *object.LoginHold
}

func (o *Options) compileSelector(encoded []byte) (queue.Filter, error) {
	if o.Selector == nil {
		return nil, errcode.Errorf(errcode.Precondition, "the node that leads the queue does not evaluate selectors")
	}
	return o.Selector(encoded)
}

// ReasonRejected is the reason of a death by a consumer's rejection.
const ReasonRejected = "rejected"

// Hub is one running broker. Its methods are safe for concurrent use.
type Hub struct {
	store          *lifecycle.Store
	logger         *slog.Logger
	now            func() int64 // milliseconds since 1970
	incarnation    string
	jsonProperties []byte
	unknown        unknownArguments
	formats        Formats
	authority      *auth.Authority
	sharedAccess   *sas.Verifier
	sealer         *sealing.Sealer
	users          *budget.Account                // of users; it belongs to no virtual host
	parameters     *budget.Account                // of global parameters and bans; it belongs to no virtual host
	rightsChanged  chan struct{}                  // has room for one
	largeBacklogs  atomic.Pointer[[]LargeBacklog] // see LargeBacklogs
	reviewWanted   chan chan struct{}             // see awaitReview
	returnChecks   sync.Map                       // has keys of type *func(); see OnReturn
	uses           *review.Set
	closing        chan struct{} // closed by Close
	origins        atomic.Uint64
	lastHostSpec   atomic.Pointer[decodedHostSpec]
	dialects       atomic.Pointer[Dialects] // nil until SetDialects
	fleets         atomic.Pointer[Fleets]   // nil until SetFleets
	early          earlyCalls
	documentTotals document.Totals

	node      *member.Node
	transport transport

	metadata *metadata.Store
	reserved []reservation           // while a change is made; see names.go
	past     *migration.PastPolicies // nil until recovery meets an undecided record
	events   *events.Queue[eventSource]
	running  *crash.Group // of the store, whose Close waits for it

	mu     sync.RWMutex
	hosts  map[string]*VirtualHost  // guarded by mu
	drops  map[string]chan struct{} // guarded by mu; by deleted virtual host, closed when the shards have dropped its data
	closed atomic.Bool              // set under mu
}

// Open recovers the state from the journal in o.Dir and starts to serve it:
//
//  1. Scan the journal (node.Open).
//  2. Replay the metadata, and install its virtual hosts, exchanges, queues and bindings.
//  3. Restore each shard from its checkpoint and its log, and adopt its sessions and producers.
//  4. Start the groups, and wait until all take proposals. Unless they have peers, raise them to the current feature level.
//  5. Finish the transactions and deletions that a crash left open, and move retained messages to the shards of their slots.
//  6. Start expiry, dead-lettering, delayed messages and wills.
//  7. Move messages that an older version left in other shards, and create the virtual host "/" in a new directory.
//  8. With Options.Peers: found a cluster unless there is one, and ask for a lease. Without: delete a cluster's transient objects.
//
// A member of a cluster whose data is damaged waits until it can join as a new member.
func Open(o Options) (*Hub, error) {
	h, err := open(o)
	if p := o.Peers; p == nil || !p.Join || p.Rejoin || !node.IsDamage(err) {
		return h, err
	}
	if o.Logger != nil {
		o.Logger.Error("cannot use the data directory; the node joins again when the other members have a quorum", "error", err)
	}
	o.Peers = new(*o.Peers)
	o.Peers.Rejoin = true
	return open(o)
}

func open(o Options) (*Hub, error) {
	h, err := newHub(o)
	if err != nil {
		return nil, err
	}
	if err := h.recover(); err != nil {
		h.closed.Store(true)
		return nil, errors.Join(err, h.store.Journal().Close())
	}
	h.node.Recovered()
	h.running.Go(h.publishEvents) // ends when events is closed
	if err := h.start(); err != nil {
		return nil, errors.Join(err, h.Close(context.Background()))
	}
	h.running.Go(h.metadata.Follow) // ends when Close stops the metadata
	h.running.Go(h.followRights)    // ends when the store stops
	h.running.Go(h.followBacklogs)  // ends when the store stops
	h.running.Go(h.followServers)   // ends when the store stops
	if err = h.ensureDefaults(); err == nil {
		err = h.node.Start()
	}
	if err != nil {
		return nil, errors.Join(err, h.Close(context.Background()))
	}
	onOpen(h)
	return h, nil
}

// onOpen gets each hub that is open. Only a build with the tag faults replaces it.
var onOpen = func(*Hub) {}

// wallClock is the default of Options.Now. Only a build with the tag faults replaces it.
var wallClock = func() int64 { return time.Now().UnixMilli() }

// newHub opens the journal, and returns a hub without objects and shards.
func newHub(o Options) (*Hub, error) {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.Formats = cmp.Or[Formats](o.Formats, PlainFormats{})
	if o.Now == nil {
		o.Now = wallClock
	}
	h := &Hub{
		logger:         o.Logger,
		now:            o.Now,
		incarnation:    o.Incarnation,
		jsonProperties: o.JSONProperties,
		formats:        o.Formats,
		sealer:         sealing.New(o.EncryptionKeys),
		hosts:          make(map[string]*VirtualHost),
		drops:          make(map[string]chan struct{}),
		events:         events.NewQueue[eventSource](),
		rightsChanged:  make(chan struct{}, 1),
		reviewWanted:   make(chan chan struct{}),
		closing:        make(chan struct{}),
	}
	options := metadata.Options{ScramIterations: func() int { return h.Configuration().Auth.ScramIterations }, Strictness: h.strictness, Sealer: h.sealer, Logger: o.Logger}
	h.transport = local{h.editor(), new(syncs.KeyLocks)}
	if o.Peers != nil {
		h.transport = forwarded{h.editor()}
		options.OnReceipt = func(r metadata.Receipt) { h.node.Relay().HandleReceipt(r) }
		options.OnSnapshot = func() { h.node.Relay().HandleSnapshot() }
	}
	h.metadata = metadata.New(runtime{h}, options)
	n, err := node.Open(node.Options{Config: o.Config, FS: o.FS, Dir: o.Dir, Logger: o.Logger, Now: o.Now, Fatal: o.Fatal, Incarnation: o.Incarnation, Peers: o.Peers})
	if err != nil {
		return nil, err
	}
	h.store = lifecycle.New(n, shard.Options{
		Keys:            arguments.KeyReaders{Group: o.Formats.Group, Header: o.Formats.Header, ID: o.Formats.ID, Due: o.Formats.Due},
		CompileSelector: o.compileSelector, Annotate: o.Formats.Annotate,
		FeatureLevel: h.metadata.FeatureLevel, HasRoster: h.metadata.HasRoster, SettingsAt: h.settingsAt, DeclaredQueues: h.declaredQueues,
		Revision: h.metadata.Revision, Leases: h.metadata.Leases, Events: h.events, ReadLeases: h.metadata.ReadLeases,
		CatchUp:       func() bool { return h.metadata.CatchUpUntil(nil) },
		AwaitRevision: h.metadata.AwaitRevision, DocumentChanged: h.documentChanged,
		Settings: func(q *shard.Queue) shard.Settings {
			return hostOf(client.QueueOf(q)).Queues.settings(client.QueueOf(q))
		},
	}, h.metadata.Ask, node.NewShutdownMarker(o.FS, o.Dir))
	h.running = h.store.Running()
	h.authority = auth.New(h.Configuration)
	h.uses = review.New(h.authority, h.running)
	h.sharedAccess = sas.New(sas.Options{
		Authority: h.authority, Config: h.Configuration, Logger: o.Logger, Sealer: h.sealer, Lookup: keyring{h}.lookUp, IsQueue: keyring{h}.isQueue,
	})
	h.users, h.parameters = h.Budget().Open(budget.Objects, ""), h.Budget().Open(budget.Objects, "")
	h.node = member.New(member.Options{
		AwaitReview: h.awaitReview, AwaitPolicies: h.awaitPolicies, HasPolicyRound: h.hasPolicyRound,
		Store: h.store, Metadata: h.metadata, Authority: h.authority, Version: o.Version, Closing: h.closing,
	})
	if o.Peers != nil {
		h.incarnation = n.Incarnation()
		h.origins.Store(client.FirstOrigin(h.node.Member(), n.Starts()))
	}
	if o.LoginHold != nil {
		hold := *o.LoginHold
		hold.Incarnation = h.incarnation
		h.authority.Hold(hold)
	}
	return h, nil
}

// startMetadata starts the group of the metadata.
func (h *Hub) startMetadata() error {
	if err := h.metadata.Start(); err != nil {
		return err
	}
	h.running.Go(h.metadata.Run) // ends when Close closes it
	return nil
}

// start starts the groups and the expiry of unused objects.
func (h *Hub) start() error {
	if err := h.startMetadata(); err != nil {
		return err
	}
	if err := h.store.Start(h.metadata.Leads(), h.node.Connect); err != nil {
		return err
	}
	if err := h.node.RaiseLevel(); err != nil {
		return err
	}
	if err := transaction.Recover(h.store.Store); err != nil {
		return err
	}
	if err := migration.MoveRetained(h.store.Store); err != nil {
		return err
	}
	if err := h.store.Serve(); err != nil {
		return err
	}
	for _, v := range h.hosts {
		v.serve()
	}
	if err := migration.MoveQueued(h.store.Store); err != nil {
		return err
	}
	h.store.BeginForwarding()
	return nil
}

// serve starts the expiry of queues and sessions. The first may end while the last begin.
func (v *VirtualHost) serve() {
	queues := v.Queues.Append(nil)
	for _, q := range queues {
		q.Unwrap().Removal().BeginExpiry()
	}
	v.sessions.Serve()
	v.producers.Serve()
}

// Node returns the node's place in its cluster.
func (h *Hub) Node() *member.Node { return h.node }

// Config returns the current configuration.
func (h *Hub) Config() config.Config { return h.store.Config() }

// Configuration returns the current configuration without a copy. It is shared, and must not be changed.
func (h *Hub) Configuration() *config.Config { return h.store.Configuration() }

// Limits returns the current limits. They are shared, and must not be changed.
func (h *Hub) Limits() *config.Limits { return h.store.Limits() }

// Stats returns the hub's totals.
func (h *Hub) Stats() *Stats { return h.store.Stats() }

// Budget returns the account of all memory that clients cause.
func (h *Hub) Budget() *budget.Budget { return h.store.Budget() }

// ensureDefaults makes the virtual host "/" in a new data directory.
func (h *Hub) ensureDefaults() error {
	if h.metadata.Revision() > 0 || !h.store.Founds() {
		return nil
	}
	root, err := object.New(object.KindVirtualHost, "", object.DefaultVirtualHost, object.VirtualHostSpec{})
	if err != nil {
		return err
	}
	results, err := h.metadata.Apply(context.Background(), metadata.Request{Changes: []object.Change{{Object: root}}})
	if err == nil && results[0].Outcome == object.Refused {
		err = fmt.Errorf("create virtual host /: %s", results[0].Message)
	}
	return err
}

// Close stops the hub: it accepts nothing more, accepted operations become durable, then the journal is closed.
// Connections should have been closed before. It is idempotent.
func (h *Hub) Close(context.Context) error {
	h.mu.Lock()
	if h.closed.Load() {
		h.mu.Unlock()
		return nil
	}
	h.closed.Store(true)
	hosts := slices.Collect(maps.Values(h.hosts))
	h.mu.Unlock()
	close(h.closing)
	h.metadata.Stop()
	h.events.Close() // while the shards still accept its messages
	for _, v := range hosts {
		v.sessions.Stop()
		v.producers.Stop()
	}
	h.node.Leave()
	return h.store.Close(h.metadata.Close)
}

// Reconfigure applies the live keys of a configuration.
func (h *Hub) Reconfigure(c config.Config) {
	h.store.Reconfigure(c)
	h.ReviewRights() // of anonymous clients
}

func (h *Hub) stopping() bool { return h.closed.Load() }

// Authority returns the authority, which authenticates and authorizes clients.
func (h *Hub) Authority() *auth.Authority { return h.authority }

// Incarnation returns the identifier of the data directory, or of the cluster.
func (h *Hub) Incarnation() string { return h.incarnation }

// NewOrigin returns a number for a connection, for no-local and exclusive queues. Numbers are never reused in a process,
// and differ from the numbers of other members.
func (h *Hub) NewOrigin() uint64 { return h.origins.Add(1) }

// VirtualHost returns a virtual host by name.
func (h *Hub) VirtualHost(name string) (*VirtualHost, error) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.closed.Load() {
		return nil, errcode.ErrClosed
	}
	v := h.hosts[name]
	if v == nil {
		return nil, errcode.Errorf(errcode.NotFound, "vhost %q not found", name)
	}
	return v, nil
}
