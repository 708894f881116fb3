package hub_test

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/offline"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
)

func force(fs vfs.FS) ([]raftgroup.Tail, error) {
	return offline.ForceNewCluster(hub.Options{Config: small(), FS: fs, Dir: "data"}, "forced", membership.VoterSlot{})
}

// loseMajority leaves the disk of a member that did not found the cluster, and has every confirmed message.
func (f *failover) loseMajority() (survivor *failoverNode, disk *vfstest.Crash) {
	f.found()
	founder := f.nodes[0]
	f.resize(3, f.publish)
	f.lead(founder)
	repeat(20, f.publish)
	f.clients.Wait()
	time.Sleep(raftgroup.TickInterval) // the last entries reach the third member
	for _, n := range f.nodes {
		n.off.Store(true) // entries that the others commit from now on are not part of the survivor's history
	}
	f.nodes = slices.DeleteFunc(f.nodes, func(n *failoverNode) bool { return n == founder })
	survivor, other := f.nodes[0], f.nodes[1]
	disk = f.powerOff(survivor)
	f.powerOff(founder)
	f.powerOff(other)
	f.nodes = f.nodes[:1]
	return survivor, disk
}

// TestForceNewCluster: the survivor keeps the messages that it had not known to be committed, serves alone, and grows again.
func TestForceNewCluster(t *testing.T) {
	withSeeds(t, func(f *failover) {
		survivor, disk := f.loseMajority()
		tails, err := force(disk)
		check(f.T, err)
		if !slices.ContainsFunc(tails[1:], func(t raftgroup.Tail) bool { return t.Index > t.Committed }) {
			f.Fatalf("the test needs an entry beyond a commit index: %+v", tails)
		}
		n := f.replace(survivor, disk)
		if n.enter(); n.hub.Incarnation() != "forced" || !n.hub.Node().Alone() {
			f.Errorf("the node is a member of %q: %+v", n.hub.Incarnation(), n.hub.Node().Members().Roster)
		}
		f.wills = 1 // a start of a single node publishes it
		repeat(10, f.work)
		f.resize(3, f.work)
		repeat(10, f.step)
		f.finish()
	})
}

// TestForceNewClusterAgain: after a power loss at any write the command can be repeated, and the node then serves without peers.
func TestForceNewClusterAgain(t *testing.T) {
	withSeeds(t, func(f *failover) {
		survivor, disk := f.loseMajority()
		var mu sync.Mutex // the journal syncs its spare segments beside its writes
		var disks []*vfstest.Crash
		disk.Before = func(op vfstest.Op, _ string) {
			mu.Lock()
			defer mu.Unlock()
			if op == vfstest.OpSync {
				disks = append(disks, disk.PowerLoss(f.rng.Uint64()))
			}
		}
		_, err := force(disk)
		check(f.T, err)
		disk.Before = nil
		for _, disk := range append(disks, disk) {
			_, err := force(disk)
			check(f.T, err)
			survivor = f.replace(survivor, disk, withoutPeers, func(o *hub.Options) { o.Logger = digests.Logger(f.T, disk, nil) }) // each disk has a history of its own
			survivor.enter()
			time.Sleep(time.Minute) // delayed messages are due
			clear(f.seen)
			clear(f.items)
			clear(f.settled)
			f.drain(survivor)
			f.checkLedger()
			survivor.close()
		}
	})
}

// The leader may have delivered a message that the survivor had stored, but not applied, at its orderly stop.
func TestForcedClusterFlagsUnappliedMessagesAsRedelivered(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		leader, survivor := f.nodes[0], f.nodes[1]
		f.lead(leader)
		leader.queue("q", durableSpec)
		before, after, p := newSink(), newSink(), leader.publisher(message.MQTT)
		leader.consume("q", before, hub.ConsumerOptions{})
		f.network.SetLatency(10 * time.Millisecond)
		p.send("", "q", durable("m"))
		p.Flush()
		time.Sleep(15 * time.Millisecond) // the followers have the entry, and the leader lacks their responses
		f.isolate(survivor.number)
		before.expect(f.T, "m")
		survivor.close()
		f.powerOff(leader)
		f.powerOff(f.nodes[2])
		f.nodes = f.nodes[1:2]
		_, err := force(survivor.disk)
		check(f.T, err)
		n := f.replace(survivor, survivor.disk)
		n.enter()
		n.consume("q", after, hub.ConsumerOptions{})
		if after.expect(f.T, "m"); !after.deliveries()[0].Returned {
			f.Error("the second delivery lacks the redelivered flag")
		}
	})
}

func TestForceNewClusterRefusesASingleNode(t *testing.T) {
	fs := vfs.NewMemory()
	open(t, fs, small()).close()
	if _, err := force(fs); !errors.Is(err, replication.ErrNoMember) {
		t.Errorf("got %v", err)
	}
}
