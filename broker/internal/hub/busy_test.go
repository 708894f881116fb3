package hub_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A slowDisk delays each sync of a file.
type slowDisk struct {
	vfs.FS
	delay *atomic.Int64
}

type slowFile struct {
	vfs.File
	delay *atomic.Int64
}

func (d slowDisk) Create(name string) (vfs.File, error) { return d.wrap(d.FS.Create(name)) }
func (d slowDisk) Open(name string) (vfs.File, error)   { return d.wrap(d.FS.Open(name)) }

func (d slowDisk) OpenDirect(name string) (vfs.DirectFile, error) { return vfstest.OpenDirect(d, name) }

func (d slowDisk) wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return slowFile{f, d.delay}, nil
}

func (f slowFile) Sync() error {
	time.Sleep(time.Duration(f.delay.Load()))
	return f.File.Sync()
}

// withSlowDisks runs a test with a cluster of one node, whose further nodes it adds itself. Slow sets the delay of the disks of some nodes.
func withSlowDisks(t *testing.T, segmentBytes int64, test func(f *failover, slow func(d time.Duration, nodes ...int))) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // ends the calls of a test that fails
		f, delays := newCluster(t, 1, func(text string) { t.Error(text) }), make(map[string]*atomic.Int64)
		for i := range 3 {
			delays[hubtest.Address(i)] = new(atomic.Int64)
		}
		f.config.Storage.SegmentBytes, f.config.Limits.MessageBytes = segmentBytes, segmentBytes/3
		f.startups = []startup{func(o *hub.Options) { o.FS, o.Peers.MaxLagBytes = slowDisk{o.FS, delays[o.Peers.Name]}, 0 }}
		f.nodes = []*failoverNode{f.open(0, vfstest.NewCrash(), founds)}
		f.nodes[0].enter()
		slow := func(d time.Duration, nodes ...int) {
			for _, i := range nodes {
				delays[hubtest.Address(i)].Store(int64(d))
			}
		}
		defer slow(0, 0, 1, 2)
		test(f, slow)
	})
}

func TestBusyShardKeepsItsNodeInService(t *testing.T) {
	withSlowDisks(t, 4<<20, func(f *failover, slow func(time.Duration, ...int)) {
		f.resizeInOrder(3, func() {})
		f.awaitLeases()
		n := f.nodes[1]
		const queues = 8
		for i := range queues {
			n.queue(fmt.Sprint("q", i), object.QueueSpec{Durable: true})
		}
		time.Sleep(10 * time.Second) // for the balance
		slow(800*time.Millisecond, 0, 1, 2)
		var all []*publisher
		for i := range queues {
			p := n.publisher(message.AMQP091)
			for range 3 {
				p.send("", fmt.Sprint("q", i), durable(strings.Repeat("x", 1100<<10)))
				p.Flush()
			}
			all = append(all, p)
		}
		began := time.Now()
		for _, p := range all {
			hubtest.Patience.Until(f.T, "the messages are confirmed", func() bool {
				for _, n := range f.nodes {
					if lasts, err := n.hub.Node().Outage(); lasts > 3*time.Second {
						f.Fatalf("node %d after %v: %v", n.number, time.Since(began), err)
					}
				}
				return p.AllConfirmed()
			})
			if refused := p.await(); len(refused) > 0 {
				f.Errorf("refused: %v", refused)
			}
		}
		if v := n.hub.Node().Members(); time.Since(began) < 8*time.Second || v.Census().SlowDisks > 0 {
			f.Errorf("the burst took only %v, or one of three equal disks counts as slow", time.Since(began))
		}
	})
}

func TestMemberWithASlowDiskStandsBack(t *testing.T) {
	withSlowDisks(t, 128<<10, func(f *failover, slow func(time.Duration, ...int)) {
		f.resizeInOrder(3, func() {})
		f.awaitLeases()
		n, healthy := f.nodes[0], f.nodes[1]
		expectSlow := func(want bool, after time.Duration) {
			f.Helper()
			time.Sleep(after)
			v := healthy.hub.Node().Members()
			if p := v.ProgressOf(n.hub.Node().Member()); p.SlowDisk != want || want && len(p.Leads) > 0 {
				f.Fatalf("the member is %+v, want a slow disk: %t", p, want)
			}
			n.hub.Node().SetLeaving(want) // as its server does
			time.Sleep(2 * time.Second)
		}
		slow(300*time.Millisecond, 0)
		healthy.queue("noticed", object.QueueSpec{Durable: true})
		expectSlow(false, 5*time.Second)
		expectSlow(true, 15*time.Second)
		f.takes(100*time.Millisecond, "a declaration and a subscription", func() {
			healthy.queue("q", object.QueueSpec{Durable: true})
			healthy.subscribes(healthy.visit("c", 60, nil).Session, "t", 1)
		})

		f.isolate(2)
		expectSlow(false, 5*time.Second)
		f.heal()
		expectSlow(true, 20*time.Second)
		slow(0, 0)
		expectSlow(false, 20*time.Second)
		f.awaitLeases()
	})
}

func TestVerdictOnADiskDoesNotFlap(t *testing.T) {
	withSlowDisks(t, 128<<10, func(f *failover, slow func(time.Duration, ...int)) {
		f.resizeInOrder(3, func() {})
		f.awaitLeases()
		isSlow := func() bool {
			v := f.nodes[1].hub.Node().Members()
			return v.HasSlowDisk(f.nodes[0].hub.Node().Member())
		}
		staysSlow := func(peers, during time.Duration) {
			f.Helper()
			slow(peers, 1, 2)
			for end := time.Now().Add(during); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
				if !isSlow() {
					f.Fatalf("the member serves again beside disks that take %v", peers)
				}
			}
		}
		slow(240*time.Millisecond, 0)
		f.nodes[1].queue("noticed", object.QueueSpec{Durable: true})
		hubtest.Patience.Until(f.T, "the disk counts as slow", isSlow)
		staysSlow(80*time.Millisecond, 20*time.Second)
		staysSlow(240*time.Millisecond, 5*time.Second)
		staysSlow(0, 15*time.Second)
		slow(240*time.Millisecond, 1, 2) // no client writes, so only probes can show that
		hubtest.Patience.Until(f.T, "the member serves again", func() bool { return !isSlow() })
	})
}

func TestLearnerVotesAmongLargeMessages(t *testing.T) {
	withSlowDisks(t, 4<<20, func(f *failover, slow func(time.Duration, ...int)) {
		n := f.nodes[0]
		n.queue("q", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-max-length": 1}})
		slow(90*time.Millisecond, 2)
		p, body, turns := n.publisher(message.AMQP091), strings.Repeat("x", 1100<<10), 0
		f.resizeInOrder(3, func() {
			if turns++; turns > 300 {
				f.Fatal("the learners do not vote")
			}
			time.Sleep(13 * time.Millisecond)
			if turns%4 == 0 { // not in step with the ticks
				p.send("", "q", durable(body))
				p.settle()
			}
		})
	})
}
