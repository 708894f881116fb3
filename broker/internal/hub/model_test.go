package hub_test

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// TestModelUnderChanges: transfers, a slow or lossy network and orderly stops change nothing for the clients of the other nodes.
func TestModelUnderChanges(t *testing.T) {
	withModel(t, false, func(m *model) {
		for range *failoverSteps / 10 {
			m.any(m.transfer, m.transfer, m.transfer, m.transfer, m.transfer, m.transfer, m.delay, m.losePeerMessages)
			m.pause(300)
		}
		m.restart()
	})
}

func TestModelUnderFaults(t *testing.T) {
	faults := *failoverSteps / 40
	if testing.Short() {
		faults /= 3
	}
	withModel(t, true, func(m *model) {
		for range faults {
			m.fault()
		}
	})
}

func TestModelUnderResizing(t *testing.T) {
	if testing.Short() {
		t.Skip("TestResize does this with fewer clients")
	}
	withModel(t, true, func(m *model) {
		for _, size := range []int{5, 3, 1, 3} {
			m.resizeServing(size)
			m.transfer()
			m.pause(1000)
		}
	})
}

// model has clients of all features on all nodes, and compares what they see with what one queue would do.
type model struct {
	*failover
	// rough is set if nodes fail. Then requests may end without an outcome, and messages may come again, as redelivered.
	rough  bool
	seeds  atomic.Uint64
	quiet  atomic.Bool // publishers and scripts end
	makers sync.WaitGroup

	mu       sync.Mutex
	sites    []*site
	sent     map[string]*sent  // by the label of the message
	items    map[itemKey]*item // that were delivered
	newest   map[string]int    // the highest delivered number, by publisher and group
	takers   map[*taker]bool
	lastKept map[string]string // the labels of the last confirmed retained messages, by topic
}

// A site is a process of a node with its clients.
type site struct {
	*failoverNode
	id      uint64
	left    atomic.Bool // its clients end
	clients sync.WaitGroup
}

func withModel(t *testing.T, rough bool, disturb func(*model)) {
	forSeeds(t, (*failoverSeeds+2)/3, func(t *testing.T, seed uint64) { // each takes as long as three of TestFailover
		synctest.Test(t, func(t *testing.T) {
			m := newModel(t, seed, rough)
			defer m.leaveAll()
			m.declareStreams()
			m.populate()
			disturb(m)
			m.finish()
		})
	})
}

func newModel(t *testing.T, seed uint64, rough bool) *model {
	m := &model{
		failover: newCluster(t, seed, func(text string) { t.Error(time.Now().Format("04:05.000 "), text) }), rough: rough,
		sent: make(map[string]*sent), items: make(map[itemKey]*item), newest: make(map[string]int),
		takers: make(map[*taker]bool), lastKept: make(map[string]string),
	}
	m.seeds.Store(seed << 32)
	m.config.Storage.SegmentBytes = 1 << 20
	if rough {
		m.config.Storage.SegmentBytes = 128 << 10
		m.startups = []startup{skewed}
	}
	m.nodes = []*failoverNode{m.open(0, vfstest.NewCrash(), founds)}
	m.nodes[0].enter()
	m.resizeInOrder(3, func() {})
	m.awaitLeases()
	m.network.SetLatency(2 * time.Millisecond)
	return m
}

const maxSkew = 200 * time.Millisecond

// chance decides for several goroutines at once.
var chance = seed.Shared()

// skewed gives a process a clock of its own.
func skewed(o *hub.Options) {
	ahead := time.Duration(chance.Uint64N(uint64(maxSkew)))
	o.Now = func() int64 { return time.Now().Add(ahead).UnixMilli() }
}

func (m *model) newRand() *rand.Rand { return rand.New(rand.NewPCG(m.seeds.Add(1), 0)) }

func (m *model) pause(most int) { pause(m.rng, most, nil) }

// populate starts the clients of the nodes that have none.
func (m *model) populate() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, n := range m.nodes {
		if slices.ContainsFunc(m.sites, func(s *site) bool { return s.failoverNode == n }) {
			continue
		}
		s := &site{failoverNode: n, id: m.seeds.Add(1) & 0xffffff}
		m.sites = append(m.sites, s)
		for _, k := range streams {
			s.clients.Go(func() { m.takeFrom(s, k) })
			if !k.fed {
				m.produce(s, func() { m.feed(s, k) })
			}
		}
		m.produce(s, func() { m.retain(s) })
		m.produce(s, func() { m.renew(s) })
		m.produce(s, func() { m.runScripts(s) })
	}
}

func (m *model) produce(s *site, client func()) {
	m.makers.Add(1)
	s.clients.Go(func() {
		defer m.makers.Done()
		client()
	})
}

// leave tells the clients of a node to end, and returns a function that waits for them.
func (m *model) leave(n *failoverNode) (wait func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.sites[slices.IndexFunc(m.sites, func(s *site) bool { return s.failoverNode == n })]
	s.left.Store(true)
	return s.clients.Wait
}

func (m *model) leaveAll() {
	for _, s := range m.sites {
		s.left.Store(true)
	}
	for _, s := range m.sites {
		s.clients.Wait()
	}
}

// failed checks the error of a request, and reports whether there was one.
func (m *model) failed(s *site, what string, err error) bool {
	switch {
	case err == nil || s.left.Load():
	case m.rough:
		m.refusal(err)
	default:
		m.violate("%s on node %d: %v", what, s.number, err)
	}
	return err != nil
}

func (m *model) note(what string, n *failoverNode) {
	m.Logf("%s %s: node %d", time.Now().Format("04:05.000"), what, n.number)
}

func (m *model) fault() {
	m.any(m.transfer, m.delay, m.losePeerMessages, m.cutConnection, m.cutOff, m.cutOff, m.losePower, m.losePower, m.blackOut, m.hang, m.fillDisk,
		m.leadBehind, m.restart, m.heal)
	for range 3 {
		m.transfer()
		m.pause(400)
	}
}

func (m *model) transfer() {
	group := m.rng.IntN(1 + m.config.Storage.Shards)
	m.leaderOf(group).hub.Transfer(group, m.anyNode().hub.Node().Member())
}

func (m *model) delay() { m.network.SetLatency(time.Duration(m.rng.IntN(15)) * time.Millisecond) }

func (m *model) losePeerMessages() {
	percent := m.rng.IntN(3)
	m.network.Loses.Store(new(func(_ string, p replication.Message) bool {
		return p.PeerMessage != nil && p.PeerMessage.Service >= replication.Requests && chance.IntN(100) < percent
	}))
}

func (m *model) cutConnection() {
	m.heal()
	m.shuffle()
	m.note("one link is cut", m.nodes[0])
	m.network.Cut(hubtest.Address(m.nodes[0].number), hubtest.Address(m.nodes[1].number))
}

// cutOff isolates a node for a while; its clients stay.
func (m *model) cutOff() {
	n := m.anyNode()
	m.note("isolation", n)
	m.heal()
	m.isolate(n.number)
	m.pause(13_000)
	m.note("end of the isolation", n)
	m.heal()
}

func (m *model) losePower() { m.cycle(m.anyNode()) }
func (m *model) blackOut()  { m.cycle(slices.Clone(m.nodes)...) }

// cycle cuts the power of nodes at the same time, and starts them again.
func (m *model) cycle(nodes ...*failoverNode) {
	for _, n := range nodes {
		m.note("power loss", n)
		m.isolate(n.number)
		m.leave(n)
		n.off.Store(true)
	}
	var disks []*vfstest.Crash
	for _, n := range nodes {
		disks = append(disks, n.disk.PowerLoss(m.rng.Uint64()))
	}
	for _, n := range nodes {
		n.close()
	}
	m.heal()
	for i, n := range nodes {
		m.replace(n, disks[i]).enter()
	}
	m.populate()
}

// restart stops a node in order, and starts it again.
func (m *model) restart() {
	n := m.anyNode()
	m.note("restart", n)
	m.heal()
	m.leave(n)()
	n.hub.Node().HandOver(true)
	time.Sleep(handOverTime)
	n.close()
	m.replace(n, n.disk).enter()
	m.awaitLeases()
	m.populate()
}

func (m *model) fillDisk() {
	n := m.anyNode()
	m.note("full disk", n)
	n.faults.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
	time.AfterFunc(8*time.Second, n.faults.Clear)
}

// leadBehind makes a node whose catalogue is behind the leader of the shards.
func (m *model) leadBehind() {
	n := m.anyNode()
	m.note("late catalogue", n)
	m.heal()
	m.starved.Store(&replica{hubtest.Address(n.number), 0})
	m.pause(10_000)
	for group := range m.config.Storage.Shards {
		m.leaderOf(group+1).hub.Transfer(group+1, n.hub.Node().Member())
	}
	m.pause(1000)
	m.heal()
}

// resizeServing is resize while the clients work, also those of the nodes that leave.
func (m *model) resizeServing(size int) {
	m.shuffle()
	leaving := slices.Clone(m.nodes[min(size, len(m.nodes)):])
	m.resizeInOrder(size, func() {})
	for _, n := range leaving {
		m.leave(n)
	}
	m.populate()
}

// finish ends the faults, lets the consumers take all messages, and checks what is left.
func (m *model) finish() {
	m.heal()
	m.network.Loses.Store(nil)
	m.awaitLeases()
	m.quiet.Store(true)
	m.makers.Wait()
	m.awaitEmptyStreams()
	m.leaveAll()
	m.checkArrivals()
	m.checkRetained()
	m.deleteScriptQueues()
	time.Sleep(40 * time.Second) // aborted transactions are kept for 30 seconds; meanwhile the log is compacted
	for _, n := range m.nodes {
		m.checkAccounts(n)
		n.hub.Storage().Checkpoint() // logs the digests
	}
	m.checkIdle()
}

func (m *model) checkAccounts(n *failoverNode) {
	if err := n.hub.Audit(); err != nil {
		m.violate("node %d: %v", n.number, err)
	}
	h, totals := n.hub, n.hub.Totals()
	if h.Storage().BodyBytes() != 0 || h.Storage().MemoryBytes() != 0 || h.Budget().Kinds()[budget.States].Bytes != 0 || h.DelayedCount() != 0 || h.OpenTransactions() != 0 || totals != (hub.QueueTotals{Queues: len(streams)}) {
		m.violate("node %d has %d bytes of bodies, %d in memory, %d delayed messages, %d transactions, and %+v",
			n.number, h.Storage().BodyBytes(), h.Storage().MemoryBytes(), h.DelayedCount(), h.OpenTransactions(), totals)
		for _, q := range h.Inspect("") {
			m.Logf("%s has %d+%d messages and %d consumers", q.Name, q.Ready, q.Unacked, q.Consumers)
		}
	}
}

func (m *model) checkIdle() {
	written := func() (bytes uint64) {
		for _, n := range m.nodes {
			bytes += n.hub.Storage().JournalStats().Bytes
		}
		return bytes
	}
	for range 6 { // leaderships may still move for balance
		before := written()
		if time.Sleep(5 * time.Second); written() == before {
			return
		}
	}
	m.violate("the idle cluster goes on writing")
}
