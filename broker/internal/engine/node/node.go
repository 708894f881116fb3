// Package node has the resources that the shards and the metadata of one broker share: the journal with its raft groups, the
// configuration, the clock, counters, alarms, and the goroutines that a stop waits for. It knows no queue or message.
package node

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/alarm"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/scratch"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Node is one broker process with its data directory. Its methods are safe for concurrent use.
type Node struct {
	config      atomic.Pointer[config.Config]
	budgetBytes atomic.Int64 // follows from config; every read of a socket needs it
	logger      *slog.Logger
	now         func() int64
	journal     *journal.Journal
	groups      *raftgroup.Store
	scratch     *scratch.Store
	budget      *budget.Budget
	pressure    *alarm.Monitor
	fatal       func(error)
	failed      chan error    // why the journal cannot continue
	stop        chan struct{} // closed when the broker stops
	running     crash.Group
	closed      chan struct{} // closed after the journal
	watching    crash.Group   // the goroutine that outlasts running
	stats       counters.Totals

	identity   replication.Identity
	peers      *Peers              // nil for a node that cannot have any
	replica    *replication.Node   // likewise
	owners     []replication.Owner // set by Connect
	disconnect func()              // likewise; nil without peers
}

// Options of Open.
type Options struct {
	Config config.Config
	FS     vfs.FS
	Dir    string
	Logger *slog.Logger
	Now    func() int64 // milliseconds since 1970
	Fatal  func(error)  // called when the journal cannot continue, see hub.Options

	Incarnation string // identifies the cluster that a new data directory founds
	Peers       *Peers // nil for a node that cannot have any
}

// scratchFolder is the folder of the scratch files, within the journal's folder.
const scratchFolder = "scratch"

// Open opens the log of a data directory.
func Open(o Options) (*Node, error) {
	n := &Node{
		logger: o.Logger, now: o.Now, peers: o.Peers, stop: make(chan struct{}), closed: make(chan struct{}),
		failed: make(chan error, 3), // the journal may both fail and hang, and end the replicas
	}
	n.configure(&o.Config)
	n.fatal = func(err error) {
		n.failed <- err
		if o.Fatal != nil {
			o.Fatal(err)
		}
	}
	s := &o.Config.Storage
	if s.Durability == config.DurabilityInterval || s.Durability == config.DurabilityNone {
		n.logger.Warn("stored messages are confirmed before they are durable: a crash of the machine may lose them", "storage.durability", s.Durability)
	}
	var err error
	if n.scratch, err = scratch.Open(o.FS, filepath.Join(o.Dir, scratchFolder)); err != nil { // the journal may need the space of old files
		return nil, err
	}
	n.journal, n.identity, err = openJournal(journal.Options{
		FS: o.FS, Dir: o.Dir, SegmentBytes: s.SegmentBytes, SyncEvery: time.Duration(s.SyncIntervalMillis) * time.Millisecond,
		Logger: n.logger, OnFatal: n.fatal,
	}, o.Incarnation, o.Peers)
	if err != nil {
		return nil, err
	}
	n.budget = budget.New(n.budgetBytes.Load)
	groups := raftgroup.Options{FS: o.FS, Dir: o.Dir, Journal: n.journal, Logger: n.logger, Budget: n.budget}
	if o.Peers != nil {
		groups.MaxLagBytes = o.Peers.MaxLagBytes
	}
	if n.groups, err = raftgroup.Open(groups); err != nil {
		return nil, errors.Join(err, n.journal.Close())
	}
	if p := o.Peers; p != nil {
		n.replica = replication.New(replication.Options{
			Endpoint: p.endpoint(), Identity: n.identity, Journal: n.journal, Store: n.groups, Now: n.now, Logger: n.logger, OnExpelled: p.OnExpelled, OnFatal: n.fatal,
			DiskPace: n.journal.Pace,
		})
	}
	n.pressure = alarm.NewMonitor(alarm.Options{
		Journal: n.journal, Scratch: n.scratch, Space: n.groups.CheckSpace, Budget: n.budget, Limits: n.Limits, Logger: n.logger,
	})
	return n, nil
}

// StartMonitor starts to watch memory and disk.
func (n *Node) StartMonitor() {
	n.running.Go(func() { n.pressure.Run(n.stop) })                   // ends when stop is closed
	n.running.Go(func() { n.pressure.RunEvictions(n.stop) })          // ends when stop is closed
	n.watching.Go(func() { n.pressure.WatchSync(n.closed, n.fatal) }) // ends when the journal is closed
}

// AwaitLeadership waits until a group takes proposals, or the journal has failed.
func (n *Node) AwaitLeadership(leads <-chan struct{}) error {
	select {
	case <-leads:
		return nil
	case err := <-n.failed:
		return fmt.Errorf("journal cannot go on: %w", err)
	}
}

// Shutdown closes Done, waits for the goroutines of Running and closes the journal. CloseGroups ends the goroutines that do
// not watch Done.
func (n *Node) Shutdown(closeGroups func()) error {
	close(n.stop)
	closeGroups()
	n.awaitGroups()
	err := errors.Join(n.journal.Close(), n.scratch.Close())
	close(n.closed)
	n.watching.Wait()
	return err
}

// Journal returns the write-ahead log of all groups.
func (n *Node) Journal() *journal.Journal { return n.journal }

// Scratch returns the files for evicted messages that no log has.
func (n *Node) Scratch() *scratch.Store { return n.scratch }

// Groups returns the raft groups over the journal.
func (n *Node) Groups() *raftgroup.Store { return n.groups }

// Logger returns the broker's logger.
func (n *Node) Logger() *slog.Logger { return n.logger }

// Config returns the current configuration.
func (n *Node) Config() config.Config { return *n.config.Load() }

// Reconfigure applies the live keys of a configuration.
func (n *Node) Reconfigure(c config.Config) {
	merged := config.Merge(n.Config(), c)
	n.configure(&merged)
}

func (n *Node) configure(c *config.Config) {
	n.config.Store(c)
	n.budgetBytes.Store(c.Limits.MemoryBudget())
}

// Configuration returns the current configuration without a copy. It is shared, and must not be changed.
func (n *Node) Configuration() *config.Config { return n.config.Load() }

// Limits returns the current limits. They are shared, and must not be changed.
func (n *Node) Limits() *config.Limits { return &n.config.Load().Limits }

// Now returns the time in milliseconds since 1970.
func (n *Node) Now() int64 { return n.now() }

// Stats returns the totals of the broker.
func (n *Node) Stats() *counters.Totals { return &n.stats }

// Budget returns the account of all memory that clients cause.
func (n *Node) Budget() *budget.Budget { return n.budget }

// Pressure returns the monitor of memory and disk.
func (n *Node) Pressure() *alarm.Monitor { return n.pressure }

// Image returns the journal's directory as a crash of the process would leave it now, with everything that was confirmed
// before. Until the image was read or closed, the disk keeps files that are replaced meanwhile, and Shutdown waits.
func (n *Node) Image() (*raftgroup.Image, error) { return n.groups.Image() }

// Stopping reports whether the node is being closed.
func (n *Node) Stopping() bool { return syncs.Closed(n.stop) }

// Running returns the group of goroutines that Shutdown waits for. Those of the hub belong to it too: a shard may start one
// until it ends.
func (n *Node) Running() *crash.Group { return &n.running }

// Done returns a channel that is closed when the node stops.
func (n *Node) Done() <-chan struct{} { return n.stop }

// MetadataGroup makes the group of the metadata.
func (n *Node) MetadataGroup(m raftgroup.Machine, notify func(*raftgroup.Write), leading func(bool)) (*raftgroup.Group, error) {
	o := n.GroupOptions(0, m)
	o.Notify, o.Leading = notify, leading
	return n.groups.Group(o)
}

// Await waits until a channel is closed. It fails when the node stops.
func (n *Node) Await(c <-chan struct{}) error {
	select {
	case <-c:
		return nil
	case <-n.stop:
		return errcode.ErrClosed
	}
}

// ShardGroups returns how many shards have a group in the journal.
func (n *Node) ShardGroups() (count int) {
	for n.groups.Has(uint32(count + 1)) {
		count++
	}
	return count
}

// SlotLayout returns the slot tables of the data directory: the stored ones, or those of the shards that it has. A new
// directory, one whose first start has not ended, gets storage.shards.
func (n *Node) SlotLayout(stored *slot.Layout, isNew bool) *slot.Layout {
	wanted, l := n.config.Load().Storage.Shards, stored
	if !n.Founds() && l == nil { // a new member has no groups yet
		return n.identity.Slots
	}
	if isNew {
		return slot.Initial(max(wanted, n.ShardGroups()))
	}
	if l == nil {
		l = slot.Initial(n.ShardGroups())
	}
	if l.Shards() != wanted {
		warning := "storage.shards applies to new data directories only"
		if wanted > l.Shards() {
			warning += "; turnstone add-shards adds shards to an existing one"
		}
		n.logger.Warn(warning, "storage.shards", wanted, "shards of this directory", l.Shards())
	}
	return l
}
