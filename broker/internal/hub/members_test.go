package hub_test

import (
	"flag"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var membersSeeds = flag.Int("members.seeds", 1, "how many seeds the tests of changing members and bad disks try")

// withSeeds runs a test on clusters that have no node yet.
func withSeeds(t *testing.T, test func(*failover)) {
	forSeeds(t, *membersSeeds, func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Minute) // ends hangs and clients when the test fails
			test(newCluster(t, seed, func(text string) { t.Error(text) }))
		})
	})
}

func repeat(times int, do func()) {
	for range times {
		do()
	}
}

// TestResize grows and shrinks a cluster while its clients work and its nodes fail.
func TestResize(t *testing.T) {
	withSeeds(t, func(f *failover) {
		f.found()
		f.resize(3, f.work)
		for _, size := range []int{5, 3, 1} {
			repeat(30, f.step)
			f.heal()
			f.resize(size, f.step)
		}
		f.crash()
		f.wills = 1 // a start of a single node publishes it
		repeat(30, f.work)
		f.resize(3, f.work)
		repeat(30, f.step)
		f.finish()
	})
}

// TestGrowWithRelaxedDurability: what a single node has confirmed before it was durable survives power losses once it has peers.
func TestGrowWithRelaxedDurability(t *testing.T) {
	withSeeds(t, func(f *failover) {
		f.config.Storage.Durability, f.config.Storage.SyncIntervalMillis = config.DurabilityInterval, 10_000
		if f.rng.IntN(2) == 0 {
			f.config.Storage.Durability = config.DurabilityNone
		}
		f.found()
		f.resize(3, f.work)
		repeat(4, func() {
			repeat(10, f.work)
			f.crash()
		})
		f.finish()
	})
}

// shrinkToLaterMember leaves one node that did not found the cluster.
func (f *failover) shrinkToLaterMember() *failoverNode {
	f.found()
	first := f.nodes[0]
	f.resize(3, f.work)
	repeat(40, f.work)
	for f.nodes[0] == first {
		f.shuffle()
	}
	f.resizeInOrder(1, f.work)
	return f.nodes[0]
}

// TestSurvivorIsASingleNode: the last member does all that a single node does without a client.
func TestSurvivorIsASingleNode(t *testing.T) {
	for name, how := range map[string][]startup{"running": nil, "with peers": {}, "without peers": {withoutPeers}} {
		t.Run(name, func(t *testing.T) {
			withSeeds(t, func(f *failover) {
				n := f.shrinkToLaterMember()
				hubtest.Patience.Until(f.T, "the node leads", n.hub.LeadsAll)
				n.queue("unused", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-expires": 30_000}})
				repeat(20, f.work)
				if how != nil {
					f.commitSlowly()
					repeat(3, f.commit)
					n = f.replace(n, f.powerOff(n), how...)
					if n.enter(); !n.hub.LeadsAll() {
						f.Error("the start has not waited for the leaderships")
					}
					f.wills = 1
				}
				repeat(30, f.work)
				f.finish()
				if _, err := n.host.Queues.Get("unused", 1); err == nil {
					f.Error("the unused queue is still there")
				}
			})
		})
	}
}

// TestGrowReleasedData: a new member has the contents of a directory that an earlier version wrote, and keeps them alone.
func TestGrowReleasedData(t *testing.T) {
	for _, name := range []string{"everything", "level-0", "level-1"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, fs := unpackReleased(t, name)
				f := newCluster(t, 1, func(text string) { t.Error(text) })
				f.config, f.user = small(), r.User
				f.nodes = []*failoverNode{f.open(0, vfstest.NewCrash(), founds, on(fs, "data"))}
				f.resize(3, func() {})
				f.nodes[0], f.nodes[2] = f.nodes[2], f.nodes[0]
				n, want := f.nodes[0], string(readReleased(t, name, ".txt"))
				f.lead(n)
				forget := strings.NewReplacer("packet 7 true", "packet 7 false") // only a start collects deduplication entries
				compareLines(t, forget.Replace(n.contents(r.Sessions)), forget.Replace(want))
				f.resizeInOrder(1, func() {})
				n.close()
				r.checkContents(t, n.disk, want)
			})
		})
	}
}

// TestSurvivorAddsShardsAndGrows: a member that did not found its cluster can do what the founder could.
func TestSurvivorAddsShardsAndGrows(t *testing.T) {
	withSeeds(t, func(f *failover) {
		n := f.shrinkToLaterMember()
		disk := f.powerOff(n)
		_, err := addShards(f.T, disk, 6)
		check(f.T, err)
		f.replace(n, disk).enter()
		f.wills = 1
		repeat(20, f.work)
		f.resize(3, f.work)
		repeat(30, f.step)
		f.finish()
	})
}

// TestUnusedQueuesGoWhenOneNodeLeads: a removal that the metadata has refused is tried again.
func TestUnusedQueuesGoWhenOneNodeLeads(t *testing.T) {
	withThree(t, func(f *failover) {
		n := f.nodes[0]
		f.lead(n)
		for _, name := range tenants("unused") {
			n.queue(name, object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-expires": 20_000}})
		}
		for _, n := range f.nodes {
			n.hub.Node().HandOver(false)
		}
		time.Sleep(time.Minute)
		n = f.leaderOf(1)
		f.gatherAt(n)
		hubtest.Patience.Until(f.T, "the queues are removed", func() bool { return !strings.Contains(n.hub.Installed(), "unused") })
	})
}

// TestFounderIsAMemberAtOnce: when WantMembers has returned, the first node may start with the options of any member.
func TestFounderIsAMemberAtOnce(t *testing.T) {
	withSeeds(t, func(f *failover) {
		f.found()
		f.want([]int{0, 1, 2})
		f.replace(f.nodes[0], f.powerOff(f.nodes[0]))
	})
}
