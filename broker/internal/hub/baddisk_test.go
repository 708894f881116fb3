package hub_test

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	platformcounters "github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// withThree runs a test on three nodes that have done some work, and then checks the ledger.
func withThree(t *testing.T, test func(*failover)) {
	withSeeds(t, func(f *failover) {
		f.found()
		f.resize(3, f.publish)
		repeat(30, f.work)
		test(f)
		repeat(10, f.work)
		f.finish()
	})
}

// files returns the paths of the files with a suffix.
func (f *failover) files(disk vfs.FS, suffix string) (paths []string) {
	names, err := disk.List("data")
	check(f.T, err)
	for _, name := range names {
		if strings.HasSuffix(name, suffix) {
			paths = append(paths, filepath.Join("data", name))
		}
	}
	slices.Sort(paths)
	return paths
}

// comeBack starts a node that has stopped as its process would: again with Rejoin if it is expelled. It must end as a new member.
func (f *failover) comeBack(old *failoverNode, disk *vfstest.Crash, how ...startup) {
	f.nodes = slices.DeleteFunc(f.nodes, func(n *failoverNode) bool { return n == old })
	next, came := f.leaderOf(0).hub.Node().Members().Roster.Next, make(chan *failoverNode, 1)
	f.clients.Go(func() {
		expelled := make(chan struct{})
		n := f.open(old.number, disk, append(how, func(o *hub.Options) { o.Peers.OnExpelled = func(error) { close(expelled) } })...)
		select {
		case <-expelled:
			n.close()
			n = f.open(old.number, disk, append(how, rejoins)...)
		case <-time.After(5 * time.Second):
		}
		came <- n
	})
	hubtest.Patience.Until(f.T, "the node is a new member", func() bool {
		f.work()
		return len(came) > 0 && f.isSettled(3) && f.nodes[0].hub.Node().Members().Roster.Next > next
	})
	n := <-came
	n.enter()
	f.nodes = append(f.nodes, n)
}

func TestMemberWithABadDiskJoinsAgain(t *testing.T) {
	for name, spoil := range map[string]func(*failover, *failoverNode){
		"emptied": func(f *failover, n *failoverNode) {
			f.powerOff(n)
			f.comeBack(n, vfstest.NewCrash())
		},
		"restored from a backup": func(f *failover, n *failoverNode) {
			s, err := n.hub.Storage().Image()
			check(f.T, err)
			backup := copied(f.T, s)
			repeat(20, f.work)
			time.Sleep(time.Second)
			f.powerOff(n)
			f.comeBack(n, vfstest.NewCrash(), on(backup, "data"))
		},
		"without a checkpoint": func(f *failover, n *failoverNode) {
			n.hub.Storage().Checkpoint()
			disk := f.powerOff(n)
			for _, path := range f.files(disk, ".ckpt") {
				check(f.T, disk.Remove(path))
			}
			f.comeBack(n, disk)
		},
		"with flipped checkpoints": func(f *failover, n *failoverNode) {
			n.hub.Storage().Checkpoint()
			disk := f.powerOff(n)
			for _, path := range f.files(disk, ".ckpt") {
				disk.Flip(path, 60, 1)
			}
			f.comeBack(n, disk)
		},
		"without a segment": func(f *failover, n *failoverNode) {
			disk := f.powerOff(n)
			all := f.files(disk, segmentSuffix)
			check(f.T, disk.Remove(all[len(all)-1-f.rng.IntN(2)]))
			f.comeBack(n, disk)
		},
		"with a shortened segment": func(f *failover, n *failoverNode) {
			disk := f.powerOff(n)
			all := f.files(disk, segmentSuffix)
			old, err := disk.Open(all[len(all)-1])
			check(f.T, err)
			head := make([]byte, 100)
			_, err = old.ReadAt(head, 0)
			check(f.T, errors.Join(err, disk.Remove(all[len(all)-1])))
			short, err := disk.Create(all[len(all)-1])
			check(f.T, err)
			_, err = short.WriteAt(head, 0)
			check(f.T, errors.Join(err, short.Sync(), disk.SyncDir("data")))
			f.comeBack(n, disk)
		},
		"in a real directory": func(f *failover, n *failoverNode) {
			f.powerOff(n)
			dir := filepath.Join(f.TempDir(), "data")
			f.comeBack(n, vfstest.NewCrash(), on(vfs.OS, dir))
			n = f.nodes[2]
			n.close()
			f.comeBack(n, vfstest.NewCrash(), on(vfs.OS, dir), rejoins)
			if aside, _ := filepath.Glob(dir + "-before-member-*/*" + segmentSuffix); len(aside) == 0 {
				f.Error("the old data is not kept")
			}
		},
	} {
		t.Run(name, func(t *testing.T) { withThree(t, func(f *failover) { spoil(f, f.anyNode()) }) })
	}
}

// flip inverts a bit in each stored copy of a text.
func (f *failover) flip(n *failoverNode, text string) {
	for _, path := range f.files(n.disk, segmentSuffix) {
		file, err := n.disk.Open(path)
		if err != nil {
			continue // it was released
		}
		content := make([]byte, f.config.Storage.SegmentBytes)
		file.ReadAt(content, 0) //nolint:errcheck // it may be shorter
		if at := bytes.Index(content, []byte(text)); at >= 0 {
			n.disk.Flip(path, int64(at), 1)
		}
	}
}

// TestFlippedBodiesAreRepaired: a leader delivers messages of each kind although its own copies are damaged.
func TestFlippedBodiesAreRepaired(t *testing.T) {
	withSeeds(t, func(f *failover) {
		f.config.Limits.BodyCacheBytes = 1
		f.found()
		f.resize(3, f.publish)
		n := f.anyNode()
		f.lead(n)
		n.queue("q", object.QueueSpec{Durable: true})
		n.queue("dying", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-message-ttl": 40_000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "q"}})
		p := n.publisher(message.AMQP091)
		p.send("", "q", durable("the queued one"))
		p.send("", "dying", durable("the dead one"))
		p.later(40*time.Second, "", "q", durable("the delayed one"))
		p.settle()
		p = n.publisher(message.MQTT)
		p.send("amq.topic", "kept", retained(1, "the retained one"))
		p.send("amq.topic", "to/c-0", durable("the one of a session"))
		p.settle()
		repeat(60, f.publish)
		time.Sleep(5 * time.Second)
		n.hub.Storage().Checkpoint()
		want := []string{"the dead one", "the delayed one", "the queued one"}
		for _, text := range append(want, "the retained one", "the one of a session") {
			f.flip(n, text)
		}
		s := n.collect("q")
		time.Sleep(time.Minute)
		synctest.Wait()
		if got := slices.Sorted(slices.Values(s.bodies)); !slices.Equal(got, want) {
			f.Errorf("got %q, want %q", got, want)
		}
		s = newSink()
		client, _ := n.connects("guest", "c-0", s)
		s.expect(f.T, "the one of a session")
		check(f.T, leave(client))
		n = f.replace(n, f.powerOff(n))
		n.enter()
		f.lead(n)
		reader, _ := n.session("reader", true, newSink())
		hubtest.Patience.Until(f.T, "the retained message is read", func() bool { return len(finds(reader, "kept")) == 1 })
		check(f.T, leave(reader))
		f.finish()
	})
}

// TestGrowthWithAnUnreadableMessage: a single node that cannot copy a message grows without it.
func TestGrowthWithAnUnreadableMessage(t *testing.T) {
	withSeeds(t, func(f *failover) {
		f.config.Limits.BodyCacheBytes = 1
		f.found()
		n := f.nodes[0]
		q, p := n.queue("q", object.QueueSpec{Durable: true}), n.publisher(message.AMQP091)
		f.clients.Wait() // its entry must have no other message
		p.send("", "q", durable("the damaged one"))
		p.settle()
		f.flip(n, "the damaged one")
		if got := n.bodies("q"); len(got) > 0 {
			f.Fatalf("got %q", got)
		}
		f.resize(3, f.publish)
		f.lead(n)
		_, err := q.Purge()
		check(f.T, err)
		f.finish()
	})
}

func (n *failoverNode) leadsAny() bool {
	return slices.ContainsFunc(n.hub.Groups(), func(s raftgroup.Status) bool { return s.Leads })
}

func TestHungDiskHandsOver(t *testing.T) {
	withThree(t, func(f *failover) {
		n := f.leaderOf(0)
		n.hang(15 * time.Second)
		repeat(20, f.publish)
		time.Sleep(10 * time.Second)
		if n.leadsAny() {
			f.Errorf("the node still leads: %+v", n.hub.Groups())
		}
		f.expectConfirmations()
	})
}

// expectConfirmations publishes to the leader of each queue.
func (f *failover) expectConfirmations() {
	f.Helper()
	for _, name := range failoverQueues {
		hubtest.Patience.Until(f.T, "a confirmation", func() bool { return f.submit(name) })
	}
}

// submit publishes a message without waiting for an alarm to end, and reports whether it was confirmed.
func (f *failover) submit(name string) bool {
	p := f.leaderOf(f.nodes[0].hub.GroupFor("/", name)).publisher(message.AMQP091)
	c, m := f.message(name)
	m.Payload = fmt.Append(m.Payload, strings.Repeat(".", 2000))
	p.send("", name, m)
	p.Submit()
	time.Sleep(50 * time.Millisecond)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.upTo == 0 || len(p.refused) > 0 {
		return false
	}
	f.promise(p.hub, f.confirmed, c)
	return true
}

// TestFullDisks: one full disk stops nothing; with two, publishers wait until there is room again.
func TestFullDisks(t *testing.T) {
	withThree(t, func(f *failover) {
		f.clients.Wait()
		fill := func(n *failoverNode) {
			n.faults.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
			hubtest.Patience.Until(f.T, "the disk is full", func() bool {
				if f.submit(f.one(failoverQueues)); n.hub.Storage().Alarm() == "" {
					return false
				}
				time.Sleep(5 * time.Second) // compaction may make room
				return n.hub.Storage().Alarm() != ""
			})
		}
		fill(f.nodes[0])
		if f.nodes[0].leadsAny() {
			f.Error("the node with the full disk leads")
		}
		repeat(10, f.expectConfirmations)
		fill(f.nodes[1])
		repeat(50, func() { f.submit(f.one(failoverQueues)) })
		if f.submit(failoverQueues[0]) {
			f.Error("a message is confirmed with two full disks")
		}
		repeat(20, f.consume)
		for _, n := range f.nodes {
			n.faults.Clear()
		}
		f.expectConfirmations()
	})
}

// TestAllNodesStopWithoutAQuorum: each stop ends in time, with requests on their way, and nothing that was confirmed is lost.
func TestAllNodesStopWithoutAQuorum(t *testing.T) {
	withThree(t, func(f *failover) {
		f.gather()
		time.Sleep(3 * time.Second)
		for _, n := range f.nodes {
			f.isolate(n.number)
		}
		repeat(3, func() {
			f.publish()
			f.commit()
			f.consume()
			f.listen()
			f.disturb()
			f.redeclare()
		})
		for _, n := range f.nodes {
			began := time.Now()
			if n.close(); time.Since(began) > 5*time.Second {
				f.Errorf("the stop took %v", time.Since(began))
			}
		}
		f.heal()
		for _, n := range f.nodes {
			f.replace(n, n.disk).enter()
		}
	})
}

const segmentSuffix = ".seg"

// TestMessagesOnTheirWayWaitForFullDisks: the disks become full while more is on its way than the leader may put into the reserve.
func TestMessagesOnTheirWayWaitForFullDisks(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", false, nil)
		for _, n := range f.nodes {
			n.faults.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
		}
		f.network.SetLatency(20 * time.Millisecond)
		n := f.nodes[1]
		var want []string
		for i := range 200 {
			want = append(want, fmt.Sprintf("%01000d", i))
		}
		p := n.publisher(message.AMQP091)
		p.Publisher = n.host.NewPublisher(hub.PublisherOptions{
			Access: n.access, Encoding: message.AMQP091, Confirmed: p.confirmed, Ended: f.Context().Done(), Blockage: new(platformcounters.Blockage),
		})
		time.AfterFunc(20*time.Second, func() {
			for _, n := range f.nodes {
				n.faults.Clear()
			}
		})
		for _, body := range want {
			p.send("", "q", durable(body))
			p.Flush()
			time.Sleep(time.Millisecond) // of the bubble's clock; an entry with all messages would not fit into these segments
		}
		if refused := p.awaitFor(time.Minute); len(refused) > 0 {
			f.Errorf("%d messages are refused: %v", len(refused), refused[0].Err)
		}
		expectBodies(f.T, n.bodies("q"), want)
	})
}
