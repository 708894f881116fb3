package hub_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/cluster"
	"github.com/turnstone-mq/turnstone/broker/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/control"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/membership"
	"github.com/turnstone-mq/turnstone/broker/message"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/broker/replication"
	"github.com/turnstone-mq/turnstone/internal/digests"
	"github.com/turnstone-mq/turnstone/internal/memnet"
)

var (
	failoverSeed  = flag.Uint64("failover.seed", 1, "first seed of TestFailover")
	failoverSeeds = flag.Int("failover.seeds", 3, "how many seeds TestFailover tries")
	failoverSteps = flag.Int("failover.steps", 400, "operations with each seed")
)

// TestFailover grows a broker to three nodes, and runs random clients while leaderships move, links are cut and nodes lose
// power. The log turns over all the time, so nodes that were away get snapshots. The seed fixes the operations, not the
// order of goroutines.
func TestFailover(t *testing.T) {
	for i := range *failoverSeeds {
		seed := *failoverSeed + uint64(i)
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				newFailover(t, seed, func(text string) { t.Error(text) }).run(t.Failed)
			})
		})
	}
}

// TestFailoverControls: TestFailover notices each broken promise within 20 seeds.
func TestFailoverControls(t *testing.T) {
	for name, broken := range map[string]*bool{
		"a deposed leader keeps its queues": &control.Broken.KeepQueuesWhenDeposed,
		"decide accepted after abort":       &control.Broken.DecideAfterAbort,
	} {
		t.Run(name, func(t *testing.T) {
			*broken = true
			defer func() { *broken = false }()
			var violated atomic.Bool
			differs := digests.ExpectDifference(t)
			found := func() bool { return differs() || violated.Load() }
			for seed := uint64(1); seed <= 20; seed++ {
				synctest.Test(t, func(t *testing.T) { newFailover(t, seed, func(string) { violated.Store(true) }).run(found) })
				if found() {
					t.Log("found with seed", seed)
					return
				}
			}
			t.Error("20 seeds found no fault")
		})
	}
}

// failover is a cluster of three hubs with its clients.
type failover struct {
	*testing.T
	*ledger
	rng     *rand.Rand
	report  func(string)
	network memnet.Network
	nodes   [3]*failoverNode
	starved atomic.Pointer[replica] // gets no messages; nil for none

	bodies    int
	consumers []*hub.Consumer
	clients   sync.WaitGroup
	busy      sync.Map // names that a client uses
	lost      sync.Map // hubs whose disk has lost power: nothing that they do counts
}

// failoverNode is one process of a node.
type failoverNode struct {
	*bench
	number int
	disk   *vfs.Crash
}

// A replica is a group on one node.
type replica struct {
	address string
	group   uint32
}

// lossy is a transport that loses the messages for one replica, so that a catalogue falls behind the shards of its node, or the reverse.
type lossy struct {
	*memnet.Transport
	cluster *failover
}

func (l lossy) Send(to string, m replication.Message) {
	if s := l.cluster.starved.Load(); s == nil || m.Heartbeat != nil || *s != (replica{to, m.Group.Group}) {
		l.Transport.Send(to, m)
	}
}

func address(node int) string { return fmt.Sprint("node-", node) }

func newFailover(t *testing.T, seed uint64, report func(string)) *failover {
	f := &failover{T: t, ledger: newLedger(), rng: rand.New(rand.NewPCG(seed, 17)), report: report}
	first := f.open(0, vfs.NewCrash())
	first.enter()
	f.nodes[0] = first
	for _, name := range failoverQueues {
		first.queue(name, object.QueueSpec{Durable: true})
	}
	for _, client := range failoverClients {
		s, _ := first.session(client, false, newSink())
		first.subscribes(s, "to/"+client, 1)
		check(t, s.Close(t.Context()))
	}
	first.declareWillQueue()
	first.willing("connected", "will", 0)
	_, err := first.host.KeepWill(first.access, &hub.Will{Message: willTo("w")})
	check(t, err)
	f.grow()
	return f
}

func (f *failover) violate(format string, args ...any) { f.report(fmt.Sprintf(format, args...)) }

func (f *failover) open(number int, disk *vfs.Crash) *failoverNode {
	c := small()
	c.Storage.SegmentBytes = 16 << 10
	name := address(number)
	h, err := hub.Open(hub.Options{
		Config: c, FS: disk, Dir: "data", Incarnation: name, Logger: digests.Logger(f.T, f, nil), // digests are compared across nodes
		Fatal: func(err error) { f.Errorf("%s: %v", name, err) },
		Peers: &hub.Peers{
			Name: name, Address: name, Transport: lossy{f.network.Transport(name), f}, Join: number > 0, MaxLagBytes: 1,
			OnExpelled: func(err error) { f.Errorf("%s: %v", name, err) },
		},
	})
	check(f.T, err)
	f.Cleanup(func() { check(f.T, h.Close(context.Background())) })
	return &failoverNode{bench: &bench{T: f.T, hub: h}, number: number, disk: disk}
}

// enter logs in, when the node has the catalogue.
func (n *failoverNode) enter() {
	eventually(n.T, "the node has the virtual host", func() bool {
		n.host, _ = n.hub.VirtualHost("/")
		return n.host != nil
	})
	n.access = n.login("guest", "", "/")
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !holds(); time.Sleep(cluster.TickInterval) {
		if time.Now().After(deadline) {
			t.Fatal("timed out until ", what)
		}
	}
}

func (f *failover) grow() {
	var seats []membership.Seat
	for i := range f.nodes {
		seats = append(seats, membership.Seat{Name: address(i), Address: address(i)})
	}
	for range 20 {
		f.publishOn(f.nodes[0], f.one(failoverQueues))
	}
	check(f.T, f.nodes[0].hub.WantMembers(f.Context(), seats))
	var joining sync.WaitGroup
	for i := 1; i < len(f.nodes); i++ {
		joining.Go(func() { f.nodes[i] = f.open(i, vfs.NewCrash()) })
	}
	joining.Wait()
	eventually(f.T, "all nodes vote", func() bool {
		f.publishOn(f.nodes[0], f.one(failoverQueues))
		return !slices.ContainsFunc(f.nodes[0].hub.Groups(), func(s cluster.Status) bool { return len(s.Members.Voters) < len(f.nodes) || !s.Stable })
	})
	for _, n := range f.nodes[1:] {
		n.enter()
	}
}

// leaderOf returns the node that leads a group in the highest term; any node if there is none.
func (f *failover) leaderOf(group int) *failoverNode {
	leader, term := f.nodes[f.rng.IntN(len(f.nodes))], uint64(0)
	for _, n := range f.nodes {
		if s := n.hub.Groups()[group]; s.Leads && s.Term > term {
			leader, term = n, s.Term
		}
	}
	return leader
}

// nodeFor returns the leader of the shard of a name, and sometimes another node.
func (f *failover) nodeFor(name string) *failoverNode {
	if f.rng.IntN(8) == 0 {
		return f.nodes[f.rng.IntN(len(f.nodes))]
	}
	return f.leaderOf(f.nodes[0].hub.GroupFor("/", name))
}

func (f *failover) run(stop func() bool) {
	work := []func(){
		f.publish, f.publish, f.publish, f.publish, f.consume, f.consume, f.consume, f.commit, f.commit, f.talk, f.talk, f.listen,
		f.disturb, f.disturb, f.redeclare, f.inhabit, f.wait, f.wait,
	}
	faults := []func(){f.handOver, f.handOver, f.gather, f.gather, f.commitSlowly, f.cut, f.cut, f.starve, f.outage, f.heal, f.heal, f.crash}
	for i := 0; i < *failoverSteps && !stop(); i++ {
		if f.rng.IntN(8) == 0 {
			faults[f.rng.IntN(len(faults))]()
		} else {
			work[f.rng.IntN(len(work))]()
		}
	}
	f.heal()
	f.clients.Wait()
	if !stop() {
		f.finish()
	}
}

func (f *failover) wait() { time.Sleep(time.Duration(f.rng.IntN(1200)) * time.Millisecond) }

func (f *failover) handOver() { f.nodes[f.rng.IntN(len(f.nodes))].hub.HandOver(f.rng.IntN(2) == 0) }

// gather moves all leaderships to one node: only there do transactions over several shards succeed.
func (f *failover) gather() { f.gatherAt(f.nodes[f.rng.IntN(len(f.nodes))]) }

func (f *failover) gatherAt(leader *failoverNode) {
	for _, n := range f.nodes {
		n.hub.HandOver(n != leader)
	}
}

func (f *failover) heal() {
	f.network.Heal()
	f.starved.Store(nil)
}

func (f *failover) starve() {
	f.heal()
	f.starved.Store(&replica{address(f.rng.IntN(len(f.nodes))), uint32(f.rng.IntN(2) * f.rng.IntN(5))})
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
		n.hub.Checkpoint()
	}
	f.wait()
	f.heal()
}

func (f *failover) cut() {
	f.heal()
	f.isolate(f.rng.IntN(len(f.nodes)))
}

func (f *failover) isolate(node int) {
	for other := range f.nodes {
		f.network.Cut(address(node), address(other))
	}
}

// crash cuts the power of a node, and starts it again. The old hub must stop without a quorum.
func (f *failover) crash() {
	old := f.nodes[f.rng.IntN(len(f.nodes))]
	f.isolate(old.number)
	f.lost.Store(old.hub, true)
	disk := old.disk.PowerLoss(f.rng.Uint64())
	old.close()
	f.heal()
	f.nodes[old.number] = f.open(old.number, disk)
	f.nodes[old.number].enter()
}

// finish takes all messages on one node, and compares the nodes.
func (f *failover) finish() {
	for _, c := range f.consumers {
		c.Close()
	}
	leader := f.nodes[f.rng.IntN(len(f.nodes))]
	f.gatherAt(leader)
	eventually(f.T, "one node leads all groups", leader.hub.LeadsAll)
	time.Sleep(time.Minute) // delayed messages are due, transactions are resolved and forgotten, brief sessions have expired
	f.drain(leader)
	f.checkLedger()
	if wills := leader.bodies("heirs"); len(wills) > 0 {
		f.violate("changes of leader published the wills %q", wills)
	}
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
		n.hub.Checkpoint() // logs the digests
	}
}

// describe returns what the layers above the shards have on a node.
func (n *failoverNode) describe() string {
	s, _ := n.session("reader", true, newSink())
	defer s.Close(n.Context())
	var queues []string
	for _, q := range n.host.Queues() {
		if q.Durable() {
			queues = append(queues, fmt.Sprint(q.Name(), q.Stats()))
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
