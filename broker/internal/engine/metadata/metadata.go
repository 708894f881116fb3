// Package metadata keeps the declared objects of a broker: virtual hosts, users, permissions, exchanges, queues, bindings and
// policies. The state machine of package catalog plans the changes; this package has its log, applies changes to the running
// broker, and publishes them to watches.
//
//	Apply ─ waits its turn ─ plan ─ log, fsync ─ Runtime.Install ─ watches
//
// A node that does not lead refuses Apply (package metarpc brings it to the leader), and installs the entries and snapshots of the leader (install.go).
package metadata

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Store has the objects of one broker. Its methods are safe for concurrent use.
type Store struct {
	runtime Runtime
	o       Options

	// Safe for concurrent use.
	waiting  line
	updates  updateQueue
	watches  watches
	loop     *raftgroup.Loop
	behind   chan struct{}      // has room for one: Follow has work
	barriers chan chan struct{} // Follow closes each when it has installed the queued updates
	stop     chan struct{}      // closed by Stop
	leads    chan struct{}      // closed when the group first takes proposals
	lead     sync.Once
	progress syncs.Signal // see Progress

	change     longMutex     // held from the plan of a change until it is in force
	plannedIn  uint64        // the tenure in which the current change began; guarded by change
	installed  atomic.Uint64 // see Installed; written by the holder of change
	steps      atomic.Uint64 // see ChangeSteps
	committing atomic.Bool   // see Committing

	// Written by the owner of the group.
	mu          sync.RWMutex // guards state, slots and hostDeleted
	state       *catalog.State
	slots       *slot.Layout                      // nil until shards are added
	hostDeleted uint64                            // no virtual host was deleted after this revision
	revision    atomic.Uint64                     // of state
	leases      atomic.Pointer[visibility.Leases] // replaced, never changed; stored after the revision that precedes them
	skipped     atomic.Uint64                     // see Skipped
	level       atomic.Uint32                     // a feature.Level
	roster      atomic.Pointer[membership.Roster] // nil until peers are wanted
	tenure      atomic.Uint64                     // see Term

	// Owned by the owner of the group.
	group         *raftgroup.Group
	recovered     bool           // see BeginWatches
	awaited       *proposal      // for which a caller waits; nil for none
	policyChanges []PolicyChange // since the checkpoint, during recovery
}

// A longMutex is a mutex that is held while time passes. Under testing/synctest a goroutine that waits for a sync.Mutex stops
// the clock.
type longMutex chan struct{}

func (m longMutex) Lock()   { m <- struct{}{} }
func (m longMutex) Unlock() { <-m }

// Options of New.
type Options struct {
	// ScramIterations returns the number of iterations with which passwords are hashed for SCRAM.
	ScramIterations func() int
	// Strictness returns how to treat arguments that the broker does not know.
	Strictness func() catalog.Strictness
	// Sealer encrypts the secrets of links and rules.
	Sealer catalog.Sealer
	// The owner of the group calls OnReceipt for each receipt in an entry, and OnSnapshot when a snapshot replaces entries; both before
	// the change is installed. They must not block or call the store, and are nil on a single node.
	OnReceipt  func(Receipt)
	OnSnapshot func()
	Logger     *slog.Logger
}

// Runtime is the running broker, to which the objects are applied. All its methods but DeleteUnbound are called
// while the store makes a change, and must not make another one. All other changes wait meanwhile, so they wait for a shard only
// when a cluster deletes a virtual host.
type Runtime interface {
	// Reserve reserves the name of an object that a plan creates until EndReservations; it returns false if a client
	// has a transient object of that name. Declared means that such an object exists, which the plan deletes.
	Reserve(k object.Key, declared bool) bool
	EndReservations()
	// Admission returns the check of the room for the objects of one plan.
	Admission() catalog.Admission
	// NameWeight returns what each change in a virtual host weighs beside its object; see Store.Weight. It may be called at any time.
	NameWeight(host string) int
	// Install applies durable changes to the running broker.
	Install(ctx context.Context, changes []catalog.Change)
	// FollowFeatureLevel is called when the feature level has risen.
	FollowFeatureLevel()
	// DeleteUnbound deletes the exchanges of virtual hosts that were removed with their last binding, by ApplyHeld.
	DeleteUnbound(hosts []string) error
}

// New returns a store without objects. Recover reads them.
func New(r Runtime, o Options) *Store {
	return &Store{
		runtime: r, o: o, state: catalog.New(), loop: raftgroup.NewLoop(),
		change: make(longMutex, 1), behind: make(chan struct{}, 1), barriers: make(chan chan struct{}), stop: make(chan struct{}), leads: make(chan struct{}),
	}
}

// Recover reads the objects. Group makes the group of the log with a machine and its callbacks.
func (s *Store) Recover(group func(raftgroup.Machine, func(*raftgroup.Write), func(leading bool)) (*raftgroup.Group, error)) error {
	g, err := group(machine{s}, s.loop.Notify, machine{s}.leading)
	if err != nil {
		return err
	}
	s.group = g
	return g.Recover()
}

// BeginWatches starts the change stream after the objects that Recover has read are in force.
func (s *Store) BeginWatches() {
	s.recovered = true
	s.installed.Store(s.state.Revision())
	s.watches.begin(s.state.Revision())
}

// Start starts the group. Run is then called by a goroutine of its own, and Leads is closed when the store takes changes.
func (s *Store) Start() error { return s.group.Start() }

// Run runs the store's goroutine until Close.
func (s *Store) Run() { s.loop.Run(s.group) }

// Leads returns a channel that is closed when the store takes changes.
func (s *Store) Leads() <-chan struct{} { return s.leads }

// Close ends Run, and calls that wait for changes.
func (s *Store) Close() {
	s.watches.close()
	s.loop.Close()
}

// Ask runs a question on the goroutine that owns the group; it returns false if that has ended.
func (s *Store) Ask(question func(*raftgroup.Group)) bool {
	done := make(chan struct{})
	if !s.loop.Do(func(g *raftgroup.Group) {
		question(g)
		close(done)
	}) {
		return false
	}
	<-done
	return true
}

// Group returns the group of the store's log.
func (s *Store) Group() *raftgroup.Group { return s.group }

// AwaitChange returns when the current change is in force.
func (s *Store) AwaitChange() {
	s.change.Lock()
	defer s.change.Unlock()
}

// Exclusively calls a function while no other change is made, if this node leads. The function may use ApplyHeld.
func (s *Store) Exclusively(fn func()) {
	s.change.Lock()
	defer s.change.Unlock()
	if s.writer().beginChange(context.Background()) == nil {
		fn()
	}
}

// Get returns an object, unless it is transient.
func (s *Store) Get(k object.Key) (object.Object, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.state.Get(k)
}

// GetAnyCase is catalog.State.GetAnyCase.
func (s *Store) GetAnyCase(vhost, name string) (object.Object, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.state.GetAnyCase(vhost, name)
}

// IDOf returns the id of an object, which may be transient; zero if there is none.
func (s *Store) IDOf(k object.Key) uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.state.IDOf(k)
}

// Revision returns the revision of the objects. It takes no lock.
func (s *Store) Revision() uint64 { return s.revision.Load() }

// view returns the objects of a kind, or all. Readers of many objects work on it, so that they hold up no change.
func (s *Store) view(kind object.Kind) catalog.View {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.state.View(kind)
}

// List returns objects with the revision of the list; an empty owner or kind means all.
func (s *Store) List(owner string, kind object.Kind) ([]object.Object, uint64) {
	v := s.view(kind)
	return v.List(owner), v.Revision
}

// In is catalog.State.In.
func (s *Store) In(vhost string, kind object.Kind) []*object.Object {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.state.In(vhost, kind)
}

// Select returns an owner's objects of one kind that are in some of its buckets.
func (s *Store) Select(owner string, kind object.Kind, buckets map[int]bool) ([]object.Object, uint64) {
	v := s.view(kind)
	return v.Select(owner, func(k object.Key) bool { return buckets[k.Bucket()] }), v.Revision
}

func (s *Store) sums(owner string) (catalog.Sums, uint64, error) {
	s.mu.RLock()
	compute, revision := s.state.Sums(owner), s.state.Revision()
	s.mu.RUnlock()
	sums, err := compute()
	return sums, revision, err
}

// Digests returns the digests of an owner's objects by kind, with their revision.
func (s *Store) Digests(owner string) (map[object.Kind]catalog.Digest, uint64, error) {
	sums, revision, err := s.sums(owner)
	return sums.Digests(), revision, err
}

// BucketDigests returns the digests of an owner's objects of one kind by bucket, with their revision.
func (s *Store) BucketDigests(owner string, kind object.Kind) ([]catalog.Digest, uint64, error) {
	sums, revision, err := s.sums(owner)
	return sums.BucketDigests(kind), revision, err
}

// Users returns how many users there are, and how many of them are administrators.
func (s *Store) Users() (all, administrators int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.state.Count(object.KindUser), s.state.Administrators()
}

// Dependents returns how many objects are deleted with one.
func (s *Store) Dependents(k object.Key) int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.state.Dependents(k)
}

// Thin returns a first portion of a deletion in a request; see catalog.Draft.Thin.
func (s *Store) Thin(r Request, c object.Change, n int) []object.Change {
	s.mu.RLock()
	defer s.mu.RUnlock()
	d := s.state.Draft(catalog.Passwords{})
	d.For(s.writer().clientOf(&applyRequest{Request: r}))
	return d.Thin(r.Owner, c, n)
}
