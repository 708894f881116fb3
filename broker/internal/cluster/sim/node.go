package sim

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// node is one machine: a disk, a clock, and the process that runs on it.
type node struct {
	w       *world
	number  int
	address string // and name
	disk    disk
	clock   clock
	version feature.Level
	mail    []letter

	wanted   bool  // a supervisor starts it
	joins    bool  // it is configured for a cluster that exists
	rejoins  bool  // its last process was expelled
	startsAt int64 // when the supervisor starts it next
	paused   int64 // until when its process is stopped

	joiningNode *replication.JoiningNode // nil unless it waits for an invitation
	process     *process                 // nil unless it runs as a member
}

// process is one life of a member.
type process struct {
	*node
	id          uint64
	member      uint64
	journal     *journal.Journal
	store       *raftgroup.Store
	replication *replication.Node
	catalogue   *catalogue
	app         app
	owners      []*owner // by group
	compactor   compactor
	nextTick    int64 // by its monotonic clock
	expelled    error
}

const (
	dir       = "log"
	clusterID = "simulated"
)

func newNode(w *world, number int) *node {
	return &node{
		w: w, number: number, address: fmt.Sprint("n", number), disk: disk{Crash: vfstest.NewCrash()}, clock: newClock(w),
		version: pick(w.rng, oldVersion, newVersion), joins: number > 0,
	}
}

// powerLoss is the panic of a disk operation at which the power fails.
type powerLoss struct{}

// guard runs a function that may end in a power loss.
func (n *node) guard(f func()) {
	defer func() {
		switch p := recover(); p {
		case nil:
		case powerLoss{}:
			n.crash()
		default:
			panic(p)
		}
	}()
	f()
}

// crash cuts the power: the disk keeps some of the data that were not durable.
func (n *node) crash() {
	n.w.note("power losses", n)
	n.end()
	n.disk.losePower(n.w)
}

// kill ends the process alone. Its peers learn that, if they can reach the machine.
func (n *node) kill() {
	n.w.note("kills", n)
	n.end()
	for _, other := range n.w.nodes {
		if other.process != nil && !n.w.network.cut[other.number][n.number] {
			other.process.replication.Lost(n.address)
		}
	}
}

func (n *node) end() {
	if n.process != nil {
		n.process.compactor.stop()
	}
	n.process, n.joiningNode, n.paused, n.disk.armed = nil, nil, 0, 0
	n.startsAt = n.w.now + pick[int64](n.w.rng, 0, 200, 200, 1500)
}

func (n *node) running() bool { return n.process != nil || n.joiningNode != nil }

// turn is the node's share of a slice.
func (n *node) turn() {
	switch {
	case n.w.now < n.paused:
	case n.running():
		n.guard(n.work)
	case n.wanted && n.w.now >= n.startsAt:
		n.guard(n.start)
	default:
		n.mail = n.mail[:0]
	}
}

// start does what the broker does with its data directory. A node that cannot use its data waits for an invitation.
func (n *node) start() {
	n.w.note("starts", n)
	n.disk.mount(n.w)
	if n.rejoins {
		n.rejoins = false
		n.apply()
		return
	}
	err := n.open()
	switch {
	case err == nil:
	case errors.Is(err, journal.ErrFull):
		n.end()
	case n.disk.damaged && n.joins:
		n.w.note("refused starts", n)
		n.apply()
	default:
		n.w.violated("%s does not start: %v", n.address, err)
	}
}

func (n *node) endpoint() replication.Endpoint {
	return replication.Endpoint{
		Address: n.address, Process: n.w.rng.Uint64() | 1, Supports: n.version,
		Send: func(address string, m replication.Message) { n.w.network.send(n, address, letter{message: m}) },
	}
}

func (n *node) apply() { n.joiningNode = &replication.JoiningNode{Endpoint: n.endpoint()} }

func (n *node) journalOptions(fs vfs.FS) journal.Options {
	return journal.Options{
		FS: fs, Dir: dir, SegmentBytes: n.w.settings.segmentBytes, Manual: true, Logger: n.logger(),
		OnFatal: func(error) { panic(powerLoss{}) },
	}
}

func (n *node) open() error {
	j, err := journal.Open(n.journalOptions(n.disk.faulty))
	if err != nil {
		return err
	}
	id, known, err := replication.ReadIdentity(j)
	_, hasData := j.State(journal.Checkpoint, 0)
	switch {
	case err != nil:
		return err
	case known:
	case n.joins && !(hasData && n.number == 0):
		n.apply()
		return nil
	default:
		id = replication.Identity{Cluster: clusterID, Member: membership.First}
	}
	return n.run(j, id)
}

// join makes a joining node a member.
func (n *node) join(id replication.Identity) {
	n.w.note("joins", n)
	n.joiningNode, n.disk.damaged = nil, true // while its old files move away
	j, err := replication.Join(n.journalOptions(n.disk.faulty), id)
	if err == nil {
		err = n.run(j, id)
	}
	if err != nil {
		n.end()
	}
}

// run recovers the groups of a journal and starts them.
func (n *node) run(j *journal.Journal, id replication.Identity) (err error) {
	w, endpoint := n.w, n.endpoint()
	p := &process{node: n, id: endpoint.Process, member: id.Member, journal: j, nextTick: n.clock.monotonic(w.now)}
	p.store, err = raftgroup.Open(raftgroup.Options{
		FS: n.disk.faulty, Dir: dir, Journal: j, Logger: n.logger(),
		Seed: p.id, MaxLagBytes: w.settings.maxLagBytes, SnapshotRate: w.settings.snapshotRate,
	})
	if err != nil {
		return err
	}
	p.replication = replication.New(replication.Options{
		Endpoint: endpoint, Identity: id, Journal: j, Store: p.store, Logger: n.logger(), SteadyTicks: 2,
		Now: func() int64 { return n.clock.wall(w.now) }, OnExpelled: func(err error) { p.expelled = err },
	})
	p.app = w.workload.start(p)
	if err := p.recoverGroups(id.Groups == 0); err != nil {
		return err
	}
	if n.disk.suspect && !n.disk.damaged {
		p.checkLog()
	}
	posts := make([]replication.Owner, len(p.owners))
	for i, o := range p.owners {
		if err := o.group.Start(); err != nil {
			return err
		}
		posts[i] = o.post
		o.post(func(*raftgroup.Group) {})
	}
	p.replication.Attach(p.catalogue, posts, nil)
	p.compactor.begin(p)
	if n.process = p; n.disk.member != p.member {
		n.disk.loss = loss{}
	}
	return nil
}

func (p *process) recoverGroups(founds bool) (err error) {
	var groups []*raftgroup.Group
	for id := range p.w.settings.groups {
		o, err := newOwner(p, id, founds)
		if err != nil {
			return err
		}
		p.owners, groups = append(p.owners, o), append(groups, o.group)
	}
	if p.w.chance(50) {
		err = p.store.Replay(groups...)
	} else {
		for _, g := range groups {
			err = errors.Join(err, g.Recover())
		}
	}
	if err != nil {
		return err
	}
	return p.store.RemoveUnfinished(groups...)
}

// work is the turn of a node that runs.
func (n *node) work() {
	for _, l := range n.w.network.due(n) {
		n.receive(l)
	}
	p := n.process
	if p == nil {
		return
	}
	if now := n.clock.monotonic(n.w.now); now >= p.nextTick {
		p.nextTick = max(p.nextTick+tickMillis, now)
		p.replication.Tick()
		p.app.tick()
	}
	p.serve(true)
	if n.w.now >= n.disk.hangs {
		p.compactor.turn(p)
		for !n.w.chance(n.w.settings.lazy) && p.journal.CommitOnce() {
			p.serve(false)
		}
	}
	if p.expelled != nil {
		n.expel(p)
	}
}

func (n *node) receive(l letter) {
	switch {
	case n.process != nil && l.payload != nil:
		n.process.app.receive(l.payload)
	case n.process != nil:
		n.process.aim(&l.message)
		n.process.replication.Receive(l.message)
	case n.joiningNode != nil:
		if id, invited := n.joiningNode.Receive(l.message); invited {
			n.join(id)
		}
	}
}

// expel restarts a node that its cluster has given up. That must have a reason.
func (n *node) expel(p *process) {
	n.w.note("expulsions", n)
	if !n.disk.damaged && !n.w.history.roster.Removed(p.member) {
		n.w.violated("member %d on %s is expelled although its disk is sound: %v", p.member, n.address, p.expelled)
	}
	n.end()
	n.rejoins, n.wanted = true, n.wanted && n.number < maxNodes
}

// logger returns a logger that counts the messages of the node as events, and traces them.
func (n *node) logger() *slog.Logger { return slog.New(tracer{node: n}) }
