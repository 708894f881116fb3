package hub_test

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/node"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

var (
	failoverSeed  = flag.Uint64("failover.seed", seed.First(), "first seed of TestFailover")
	failoverSeeds = flag.Int("failover.seeds", 3, "how many seeds TestFailover tries")
	failoverSteps = flag.Int("failover.steps", 400, "operations with each seed")
)

// TestFailover grows a broker to three nodes, and runs random clients while leaderships move, connections are cut, disks hang and
// nodes lose power. The log turns over all the time, so nodes that were away get snapshots. The seed fixes the operations,
// not the order of goroutines.
func TestFailover(t *testing.T) {
	forSeeds(t, seedCount(), func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) {
			newFailover(t, seed, func(text string) { t.Error(text) }).run(t.Failed)
		})
	})
}

// failover is a cluster of hubs with its clients.
type failover struct {
	*testing.T
	*ledger
	rng      *rand.Rand
	report   func(string)
	network  hubtest.Network
	config   config.Config
	user     string // of the clients
	nodes    []*failoverNode
	startups []startup               // of every node
	starved  atomic.Pointer[replica] // gets no messages; nil for none

	bodies    int
	wills     int // one if the first node has certainly lost its client with a will
	consumers []*hub.Consumer
	clients   sync.WaitGroup
	busy      sync.Map // names that a client uses
	lost      sync.Map // hubs whose disk has lost power: nothing that they do counts
}

// failoverNode is one process of a node.
type failoverNode struct {
	*bench
	number int
	user   string
	disk   *vfstest.Crash
	faults *vfstest.Faulty // on top of disk
	// mayLeave is set when the cluster has a reason to expel the node.
	mayLeave atomic.Bool
	off      atomic.Bool // its disk has lost power
}

// A replica is a group on one node.
type replica struct {
	address string
	group   uint32
}

// starving is a transport that loses the messages for one replica, so that a catalogue falls behind the shards of its node, or the reverse.
type starving struct {
	node.Transport
	cluster *failover
}

func (l starving) Send(to string, m replication.Message) {
	if s := l.cluster.starved.Load(); s == nil || m.Heartbeat != nil || m.PeerMessage != nil || *s != (replica{to, m.Group.Group}) {
		l.Transport.Send(to, m)
	}
}

const maxNodes = 5

func newFailover(t *testing.T, seed uint64, report func(string)) *failover {
	f := newCluster(t, seed, report)
	f.found()
	f.resize(3, f.publish)
	return f
}

// newCluster returns a cluster without nodes.
func newCluster(t *testing.T, seed uint64, report func(string)) *failover {
	f := &failover{T: t, ledger: newLedger(), rng: rand.New(rand.NewPCG(seed, 17)), report: report, config: small(), user: "guest"}
	f.config.Storage.SegmentBytes = 16 << 10
	return f
}

// found starts the first node, with the queues and clients of the ledger.
func (f *failover) found() {
	t, first := f.T, f.open(0, vfstest.NewCrash(), founds)
	first.enter()
	f.nodes = []*failoverNode{first}
	for _, name := range failoverQueues {
		first.queue(name, object.QueueSpec{Durable: true})
	}
	for _, client := range failoverClients {
		s, _ := first.session(client, false, newSink())
		first.subscribes(s, "to/"+client, 1)
		check(t, leave(s))
	}
	first.declareWillQueue()
	first.willing("connected", "will", 0)
	for range 20 {
		f.publish()
	}
}

func (f *failover) violate(format string, args ...any) { f.report(fmt.Sprintf(format, args...)) }

// A startup changes the options of a node.
type startup func(*hub.Options)

func founds(o *hub.Options)       { o.Peers.Join = false }
func rejoins(o *hub.Options)      { o.Peers.Rejoin = true }
func withoutPeers(o *hub.Options) { o.Peers = nil }

func on(fs vfs.FS, dir string) startup { return func(o *hub.Options) { o.FS, o.Dir = fs, dir } }

// powered drops the log of a node that has lost power. Its hub still commits entries if it has no peers, but the next one lacks them.
type powered struct {
	slog.Handler
	node *failoverNode
}

func (p powered) WithAttrs(attrs []slog.Attr) slog.Handler {
	return powered{p.Handler.WithAttrs(attrs), p.node}
}

func (p powered) Handle(ctx context.Context, r slog.Record) error {
	if p.node.off.Load() {
		return nil
	}
	return p.Handler.Handle(ctx, r)
}

func (f *failover) open(number int, disk *vfstest.Crash, how ...startup) *failoverNode {
	n, name := &failoverNode{number: number, user: f.user, disk: disk, faults: vfstest.NewFaulty(disk)}, hubtest.Address(number)
	o := hub.Options{
		Config: f.config, FS: n.faults, Incarnation: name, Formats: bodyFormats{},
		Selector: func(text []byte) (queue.Filter, error) { return has(string(text)), nil },
		Logger:   slog.New(powered{digests.Logger(f.T, f, nil).Handler(), n}), // digests are compared across nodes
		Peers:    f.network.Peers(f, number),
	}
	o.Peers.Transport, o.Peers.Join, o.Peers.MaxLagBytes = starving{o.Peers.Transport, f}, true, 1
	o.Peers.OnExpelled = func(err error) {
		if !n.mayLeave.Load() {
			f.Errorf("%s: %v", name, err)
		}
	}
	for _, change := range slices.Concat(f.startups, how) {
		change(&o)
	}
	n.bench = &bench{T: f.T, hub: hubtest.Open(f, o)}
	return n
}

// enter logs in, when the node has the catalogue.
func (n *failoverNode) enter() {
	hubtest.Patience.Until(n.T, "the node has the virtual host", func() bool {
		n.host, _ = n.hub.VirtualHost("/")
		return n.host != nil
	})
	n.access = n.login(n.user, "", "/")
}

// want asks the leader of the metadata for the members with some numbers.
func (f *failover) want(numbers []int) {
	hubtest.Patience.Until(f.T, "the members are wanted", func() bool {
		return f.leaderOf(0).hub.Node().WantMembers(f.Context(), hubtest.Slots(numbers...)) == nil
	})
}

// resize adds empty nodes, or removes random ones, and calls meanwhile until the change has ended.
func (f *failover) resize(size int, meanwhile func()) {
	f.shuffle()
	f.resizeInOrder(size, meanwhile)
}

func (f *failover) shuffle() {
	f.rng.Shuffle(len(f.nodes), func(i, k int) { f.nodes[i], f.nodes[k] = f.nodes[k], f.nodes[i] })
}

// resizeInOrder is resize that keeps the first nodes.
func (f *failover) resizeInOrder(size int, meanwhile func()) {
	var numbers []int
	for i, n := range f.nodes {
		if n.mayLeave.Store(i >= size); i < size {
			numbers = append(numbers, n.number)
		}
	}
	var joining sync.WaitGroup
	added := make([]*failoverNode, size-len(numbers))
	for i, number := 0, 0; i < len(added); number++ {
		if at := i; !slices.Contains(numbers, number) {
			numbers, i = append(numbers, number), i+1
			joining.Go(func() { added[at] = f.open(number, vfstest.NewCrash()) })
		}
	}
	f.want(numbers)
	hubtest.Patience.Until(f.T, fmt.Sprint("the members are ", numbers), func() bool {
		meanwhile()
		return f.isSettled(size)
	})
	f.heal()
	joining.Wait()
	for _, n := range f.nodes[size-len(added):] {
		n.close()
	}
	f.nodes = append(f.nodes[:size-len(added)], added...)
	for _, n := range added {
		n.enter()
	}
}

// isSettled reports whether the first node sees a cluster of a size that does not change.
func (f *failover) isSettled(size int) bool {
	v := f.nodes[0].hub.Node().Members()
	return len(v.Roster.Members) == size && v.Settled()
}

// leaderOf returns the node that leads a group in the highest term; any node if there is none.
func (f *failover) leaderOf(group int) *failoverNode {
	leader, term := f.anyNode(), uint64(0)
	for _, n := range f.nodes {
		if s := n.hub.Groups()[group]; s.Leads && s.Term > term {
			leader, term = n, s.Term
		}
	}
	return leader
}

// reign returns the term in which a node leads a group; zero if it does not, or if any node knows of a later term.
func (f *failover) reign(n *failoverNode, group int) uint64 {
	s := n.hub.Groups()[group]
	if !s.Leads || slices.ContainsFunc(f.nodes, func(o *failoverNode) bool { return o.hub.Groups()[group].Term > s.Term }) {
		return 0
	}
	return s.Term
}

// nodeFor returns a node that serves: the leader of the shard of a name, or another one.
func (f *failover) nodeFor(name string) (n *failoverNode) {
	for tries := 0; n == nil || !n.serves(); tries++ {
		if tries > 0 && tries%10 == 0 {
			time.Sleep(raftgroup.TickInterval)
		}
		if tries == 500 { // the faults have left no majority
			f.heal()
		}
		if tries == 10_000 {
			f.Fatal("no node serves")
		}
		if n = f.anyNode(); f.rng.IntN(2) == 0 {
			n = f.leaderOf(f.nodes[0].hub.GroupFor("/", name))
		}
	}
	return n
}

// work is a random operation of a client.
func (f *failover) work() {
	f.any(f.publish, f.publish, f.publish, f.publish, f.consume, f.consume, f.consume, f.commit, f.commit, f.talk, f.talk, f.listen,
		f.disturb, f.disturb, f.redeclare, f.inhabit, f.wait, f.wait)
}

// step is work, or sometimes a fault.
func (f *failover) step() {
	if f.rng.IntN(8) > 0 {
		f.work()
		return
	}
	f.any(f.handOver, f.handOver, f.gather, f.gather, f.commitSlowly, f.cut, f.cut, f.starve, f.outage, f.heal, f.heal, f.crash, f.hang)
}

func (f *failover) any(of ...func()) { of[f.rng.IntN(len(of))]() }

func (f *failover) anyNode() *failoverNode { return f.nodes[f.rng.IntN(len(f.nodes))] }

func (f *failover) run(stop func() bool) {
	for i := 0; i < *failoverSteps && !stop(); i++ {
		f.step()
	}
	f.heal()
	f.clients.Wait()
	if !stop() {
		f.finish()
	}
}

func (f *failover) wait() { time.Sleep(time.Duration(f.rng.IntN(1200)) * time.Millisecond) }

func (f *failover) handOver() { f.anyNode().hub.Node().HandOver(f.rng.IntN(2) == 0) }

// gather moves all leaderships to one node.
func (f *failover) gather() { f.gatherAt(f.anyNode()) }

func (f *failover) gatherAt(leader *failoverNode) {
	for _, n := range f.nodes {
		n.hub.Node().HandOver(n != leader)
	}
}

// handOverTime is how long a transfer for balance may be under way when the nodes are told to hand over.
const handOverTime = 1500 * time.Millisecond

// lead makes a node the leader of all groups, for good.
func (f *failover) lead(n *failoverNode) {
	f.Helper()
	f.gatherAt(n)
	time.Sleep(handOverTime)
	hubtest.Patience.Until(f.T, "one node leads all groups", n.hub.LeadsAll)
}

func (f *failover) heal() {
	f.network.Heal()
	f.starved.Store(nil)
}

func (f *failover) starve() {
	f.heal()
	f.starved.Store(&replica{hubtest.Address(f.anyNode().number), uint32(f.rng.IntN(2) * f.rng.IntN(5))})
}

// outage keeps a node away until it needs snapshots.
func (f *failover) outage() {
	f.cut()
	time.Sleep(3 * time.Second)
	for range 10 {
		f.publish()
		f.consume()
		f.disturb()
		time.Sleep(100 * time.Millisecond)
	}
	for _, n := range f.nodes {
		n.hub.Storage().Checkpoint()
	}
	f.wait()
	f.heal()
}

func (f *failover) cut() {
	f.heal()
	f.isolate(f.anyNode().number)
}

func (f *failover) isolate(node int) {
	for other := range maxNodes {
		f.network.Cut(hubtest.Address(node), hubtest.Address(other))
	}
}

// hang keeps a node's disk from finishing an fsync for some seconds.
func (f *failover) hang() { f.anyNode().hang(time.Duration(f.rng.IntN(5000)) * time.Millisecond) }

func (n *failoverNode) hang(d time.Duration) {
	over := make(chan struct{})
	n.faults.Inject(vfstest.Fault{Op: vfstest.OpSync, Hang: over})
	time.AfterFunc(d, func() { close(over) })
}

// crash cuts the power of a node, and starts it again.
func (f *failover) crash() {
	if old := f.anyNode(); !old.mayLeave.Load() {
		f.replace(old, f.powerOff(old), func(o *hub.Options) { o.Peers.Join = len(f.nodes) > 1 }).enter()
	}
}

// powerOff returns the disk of a node after a power loss. The old hub must stop without a quorum.
func (f *failover) powerOff(n *failoverNode) *vfstest.Crash {
	f.isolate(n.number)
	n.off.Store(true)
	f.lost.Store(n.hub, true)
	disk := n.disk.PowerLoss(f.rng.Uint64())
	n.close()
	f.heal()
	return disk
}

// replace starts a node that has stopped.
func (f *failover) replace(old *failoverNode, disk *vfstest.Crash, how ...startup) *failoverNode {
	n := f.open(old.number, disk, how...)
	f.nodes[slices.Index(f.nodes, old)] = n
	return n
}

// finish takes all messages on one node, and compares the nodes.
func (f *failover) finish() {
	f.heal()
	f.clients.Wait()
	for _, c := range f.consumers {
		c.Close()
	}
	leader := f.anyNode()
	f.lead(leader)
	time.Sleep(time.Minute) // delayed messages are due, transactions are resolved and forgotten, brief sessions have expired
	f.drain(leader)
	f.checkLedger()
	if wills := leader.bodies("heirs"); len(wills) < f.wills || len(wills) > 1 {
		f.violate("the wills %q were published, want %d or one", wills, f.wills)
	}
	f.checkTimers(leader)
	time.Sleep(5 * time.Second)
	want := leader.describe()
	for _, n := range f.nodes {
		if got := n.describe(); got != want {
			f.violate("node %d has\n%s\nthe leader has\n%s", n.number, got, want)
		}
		if err := n.hub.Audit(); err != nil {
			f.violate("node %d: %v", n.number, err)
		}
		if open := n.hub.OpenTransactions(); open > 0 {
			f.violate("node %d has %d open transactions", n.number, open)
		}
		n.hub.Storage().Checkpoint() // logs the digests
	}
}

// checkTimers checks that nothing is left of what expires in seconds.
func (f *failover) checkTimers(leader *failoverNode) {
	for _, q := range leader.host.Queues.All() {
		if name := q.Name(); strings.Contains(name, "brief-") || name == "d-2" && q.Stats().Ready > 0 {
			f.violate("%s has not expired: %+v", name, q.Stats())
		}
	}
}

// describe returns what the layers above the shards have on a node.
func (n *failoverNode) describe() string {
	s, _ := n.session("reader", true, newSink())
	defer leave(s) //nolint:errcheck // the next node would take it over
	var queues []string
	for _, q := range n.host.Queues.All() {
		if q.Durable() {
			queues = append(queues, fmt.Sprintf("%s %d+%d", q.Name(), q.Stats().Ready, q.Stats().Unacked))
		}
	}
	slices.Sort(queues)
	var routed []int
	p := n.publisher(message.MQTT) // it submits nothing
	for _, client := range failoverClients {
		for i := range 3 {
			routed = append(routed, p.send("amq.topic", fmt.Sprint("other/", client, "/", i), transientDelay("probe")))
		}
	}
	text := fmt.Sprintf("%q %v %.6q %s", queues, routed, finds(s, "r/#"), n.host.Contents())
	if v, err := n.hub.VirtualHost("tenant"); err == nil {
		text += ", " + v.Contents()
	}
	return text
}

// seedCount returns how many seeds a test tries. With -short, as under the race detector, it is one.
func seedCount() int {
	if testing.Short() {
		return 1
	}
	return *failoverSeeds
}

// forSeeds runs a test with each of so many seeds.
func forSeeds(t *testing.T, count int, test func(t *testing.T, seed uint64)) {
	for i := range uint64(count) {
		t.Run(fmt.Sprint("seed-", *failoverSeed+i), func(t *testing.T) { test(t, *failoverSeed+i) })
	}
}
