// Package liveness runs the state machines of package visibility in a member of a cluster: it keeps the lease of the process,
// grants the leases of all processes while the node leads the metadata, and knows which changes of the catalogue have passed the
// barrier. It also ends the transient objects that depend on leases and processes (reaper.go), and reports lost leases (loss.go).
// The hub calls it.
//
// Each process reports to all the revision of the catalogue that it has installed: at once, and again with every tick. The leader of the
// metadata adds its term, by which the others find it.
//
// Leases and changes are entries of the same log, so neither a new lease nor a barrier needs a ReadIndex:
//
//   - A process uses a lease when it has installed the entries before the entry that began the lease.
//   - A change has passed the barrier when this node has installed it, and the holder of each lease that this node lists has reported it.
//     A lease that the node does not list has been fenced, or begins after the change.
//
// The changes of shards are in other logs. Package barrier waits for them, and catchup.go has the rules that it needs of a lease.
package liveness

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Timeout is how long a client waits for a cluster that cannot serve it.
const Timeout = 10 * time.Second

// returnTimeout is how much longer a process that was away and is in contact again may take for its new lease. Its tenure and its
// clients wait that long.
const returnTimeout = 5 * time.Second

// releaseTimeout is how long a stop waits until its lease is fenced.
const releaseTimeout = time.Second

// inboxSize is how many messages wait for the keeper. Further ones are dropped: their senders repeat them.
const inboxSize = 1024

// Shards are the node's replicas of the shards; see shard.Store. Only the methods with a context block.
type Shards interface {
	SetLease(number, tenure uint64)
	FollowLeases(visibility.Leases)
	Fenced(visibility.Lease) bool
	Ended(visibility.Lease) bool
	LossOf(visibility.Lease) visibility.Loss
	CatchUpAll(context.Context) error
	AwaitResumption(context.Context, visibility.Lease) error
	AwaitEphemerals(context.Context, visibility.Lease) error
	Owed() visibility.Positions
	AppliedIndex(shard int) uint64
}

// Options of New.
type Options struct {
	Peers    *replication.Node
	Metadata *metadata.Store
	Shards   Shards
	Logger   *slog.Logger
	Running  *crash.Group    // waits for the goroutines that the keeper starts
	Closing  <-chan struct{} // closed when the broker begins to stop; ends all waits
	// AwaitReview returns when the clients have lost the rights that the installed catalogue does not give them.
	AwaitReview func()
	// AwaitPolicies returns when all queues follow the installed policies.
	AwaitPolicies func()
}

// A Keeper keeps the lease of one process. Its methods are safe for concurrent use.
type Keeper struct {
	o     Options
	self  visibility.Process
	start time.Time // zero of the clock

	inbox     chan message
	probes    chan struct{} // see Probe
	releasing chan struct{} // closed by Release

	leaving        atomic.Bool   // see SetLeaving
	leavingChanged chan struct{} // has room for one signal

	// Written by Run.
	state     atomic.Pointer[state]
	changed   syncs.Signal              // of state
	validAt   atomic.Int64              // when the lease was last seen valid, or first seen to have run out
	processes atomic.Pointer[processes] // see publishResponding

	lostOwn, lostOthers atomic.Uint64 // see LostLeases
}

// state is what other goroutines may know of the keeper.
type state struct {
	validity visibility.Validity
	lease    uint64 // the number of the lease when it was last looked at; zero for none
	visible  uint64 // the newest revision that has passed the barrier
	leader   Leader
	obstacle obstacle // to a lease
	returns  bool     // the process is in contact again, and continues its tenure
}

// A Leader is the leader of the metadata, as its reports show it. The zero value is none.
type Leader struct {
	Member, Term uint64
	Revision     uint64 // of the catalogue; it includes all changes of earlier terms
}

// New returns a keeper without a lease.
func New(o Options) *Keeper {
	k := &Keeper{
		o: o, self: visibility.Process(o.Peers.Self()), start: time.Now(),
		inbox: make(chan message, inboxSize), probes: make(chan struct{}), releasing: make(chan struct{}),
		leavingChanged: make(chan struct{}, 1),
	}
	k.state.Store(&state{obstacle: noMajority})
	k.processes.Store(&processes{responding: []uint64{k.self.ID}})
	o.Peers.Handle(replication.Leases, func(from replication.Process, data []byte) {
		if m, ok := decode(data); ok {
			m.from = visibility.Process(from)
			syncs.Offer(k.inbox, m)
		}
	})
	return k
}

// Probe returns when the goroutine of Run has responded, or stop is closed.
func (k *Keeper) Probe(stop <-chan struct{}) {
	select {
	case k.probes <- struct{}{}:
	case <-stop:
	}
}

func (k *Keeper) now() time.Duration { return time.Since(k.start) }

// Lease returns the number of the valid lease; zero for none. It takes no lock.
func (k *Keeper) Lease() uint64 { return k.state.Load().validity.Number(k.now()) }

// Leader returns the newest leader that has reported.
func (k *Keeper) Leader() Leader { return k.state.Load().leader }

// AwaitLeader waits until a leader has reported. It returns false if ended is closed, or the broker begins to stop, before.
func (k *Keeper) AwaitLeader(ended <-chan struct{}) bool {
	return k.changed.Await(func() bool { return k.Leader().Term != 0 }, ended, k.o.Closing)
}

// Changed returns a channel that is closed when the lease or the leader changes, or a change passes the barrier.
func (k *Keeper) Changed() <-chan struct{} { return k.changed.Next() }

// Outage returns for how long the process has had no valid lease, and why; zero and nil if it has one. Time in which the process stood
// still does not count, and the result stays below Timeout while the process returns.
func (k *Keeper) Outage() (time.Duration, error) {
	s, now := k.state.Load(), k.now()
	if s.validity.Number(now) != 0 {
		return 0, nil
	}
	lasts := now - time.Duration(k.validAt.Load())
	switch {
	case s.lease != 0: // Run has yet to notice
		lasts = min(lasts, visibility.SilenceTimeout)
	case s.returns && lasts < Timeout+returnTimeout:
		lasts = min(lasts, Timeout-time.Second)
	}
	return lasts, k.errNoLease()
}

func (k *Keeper) errNoLease() error {
	return errcode.Errorf(errcode.Unavailable, "this node has no lease: %s", k.state.Load().obstacle)
}

// AwaitLease returns at once, without lock or allocation, while the lease is valid. Otherwise it waits for one, until ended is closed or
// for Timeout, and then fails with errcode.Unavailable.
func (k *Keeper) AwaitLease(ended <-chan struct{}) error {
	if k.Lease() != 0 {
		return nil
	}
	return k.await(ended, func() bool { return k.Lease() != 0 }, k.errNoLease)
}

// AwaitVisible waits until this node and the holders of all leases have installed a revision of the catalogue. It fails like AwaitLease.
func (k *Keeper) AwaitVisible(ctx context.Context, revision uint64) error {
	visible := func() bool { return k.state.Load().visible >= revision }
	if visible() {
		return nil
	}
	return k.await(ctx.Done(), visible, func() error {
		if k.Lease() == 0 {
			return k.errNoLease()
		}
		return errcode.Errorf(errcode.Unavailable, "revision %d of the catalogue has not reached all members: check the members and their links", revision)
	})
}

func (k *Keeper) await(ended <-chan struct{}, holds func() bool, failure func() error) error {
	timeout := time.NewTimer(Timeout)
	defer timeout.Stop()
	for {
		changed := k.Changed()
		if holds() {
			return nil
		}
		select {
		case <-changed:
		case <-timeout.C:
			if lasts, err := k.Outage(); err == nil || lasts >= Timeout {
				return failure()
			}
			timeout.Reset(visibility.SilenceTimeout) // the node may only pause
		case <-ended:
			return failure()
		case <-k.o.Closing:
			return errcode.ErrClosed
		}
	}
}

// Release gives the lease up for good, so that no barrier and no later process of the member waits for its end. It is called once. If
// the lease was valid, it waits a moment for the fence, which the groups that this node leads must write, too.
func (k *Keeper) Release() {
	valid := k.Lease() != 0
	close(k.releasing)
	timeout := time.NewTimer(releaseTimeout)
	defer timeout.Stop()
	for valid {
		progress := k.o.Metadata.Progress()
		if _, listed := k.o.Metadata.Leases().Of(k.self); !listed {
			return
		}
		select {
		case <-progress:
		case <-timeout.C:
			return
		}
	}
}

// An obstacle is the reason why a process has no lease.
type obstacle string

const (
	noMajority    obstacle = "it hears no majority of the members; they are down, cut off or overloaded"
	silentLeader  obstacle = "no leader of the metadata reports, although a majority of the members responds; wait, or see their logs"
	lowLevel      obstacle = "its data has yet to rise to the present format; upgrade a majority of the members"
	unfenced      obstacle = "its last lease is not fenced in every shard yet; each shard needs a leader"
	behind        obstacle = "its copy of the catalogue is behind; wait, or see its log"
	shardBehind   obstacle = "its copy of a shard is behind, the shard has no leader, or a member has not sent its clients yet; wait, or see its log"
	notGranted    obstacle = "the leader of the metadata grants none; it is overloaded, or some members do not hear each other"
	stopping      obstacle = "it is stopping"
	slowDisk      obstacle = "its disk is much slower than the other members' disks; use another member, and check the volume"
	leavesCluster obstacle = "it is being removed from its cluster; use another member"
)
