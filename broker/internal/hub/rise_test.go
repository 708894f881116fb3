package hub_test

import (
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// expectLevel checks the feature level of the metadata and of every shard.
func (b *bench) expectLevel(want feature.Level) {
	b.Helper()
	levels := append(b.hub.ShardLevels(), b.hub.Catalog().FeatureLevel())
	if slices.ContainsFunc(levels, func(l feature.Level) bool { return l != want }) {
		b.Errorf("the shards and the metadata have the levels %v, want %d", levels, want)
	}
}

// TestPowerLossDuringTheRise cuts the power before each operation on the disk in the first start of an older directory.
func TestPowerLossDuringTheRise(t *testing.T) {
	for _, name := range []string{"marked", "level-7"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, _ := unpackReleased(t, name)
				var mu sync.Mutex
				var losses []*vfstest.Crash
				disk := releasedDisk(t, name)
				disk.Before = func(vfstest.Op, string) {
					mu.Lock()
					defer mu.Unlock()
					losses = append(losses, disk.PowerLoss(uint64(len(losses))))
				}
				begin(t, disk, small()).close()
				if len(losses) < 4 {
					t.Fatalf("the start has only %d operations", len(losses))
				}
				for i, n := 0, min(len(losses), seed.Rounds(len(losses))); i < n; i++ {
					left := losses[i*(len(losses)-1)/(n-1)] // evenly spaced, with the first and the last
					r.checkContents(t, left, string(readReleased(t, name, ".txt")))
				}
			})
		})
	}
}

// TestOldClusterOpensWithoutALostMember starts two of three members of cd1b7cc, and then replaces the third.
func TestOldClusterOpensWithoutALostMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // ends the calls of a test that fails
		var r releasedDirectory
		check(t, json.Unmarshal(readReleased(t, "cluster/contents", ".json"), &r))
		time.Sleep(time.Until(time.Unix(r.Made, 0).Add(time.Hour)))
		f := newCluster(t, 1, func(text string) { t.Error(text) })
		f.config, f.user = small(), r.User

		first := f.open(0, releasedDisk(t, "cluster/node-0"))
		time.Sleep(10 * time.Second)
		if first.serves() {
			t.Error("one of three members serves")
		}
		f.nodes = []*failoverNode{first, f.open(1, releasedDisk(t, "cluster/node-1"))}
		f.awaitLeases()
		if level := first.hub.Catalog().FeatureLevel(); level != feature.Oldest {
			t.Errorf("a member serves at level %d", level)
		}
		first.enter()
		time.Sleep(20 * time.Second) // the lost member's lease ends, and expired data is removed
		first.expectLevel(feature.Oldest)
		compareLines(t, r.contents(first.bench), string(readReleased(t, "cluster/contents", ".txt")))

		f.nodes = append(f.nodes, f.open(2, vfstest.NewCrash()))
		hubtest.Patience.Until(t, "the level has risen", func() bool { return first.hub.Catalog().FeatureLevel() == feature.Supported })
		time.Sleep(time.Second)
		for _, n := range f.nodes {
			n.expectLevel(feature.Supported)
			check(t, n.hub.Audit())
		}
	})
}

// TestStandaloneNodeRemembersALeftShare: the messages of a group stay in that group when a former member ends after a restart.
func TestStandaloneNodeRemembersALeftShare(t *testing.T) {
	for _, checkpoint := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			fs := vfs.NewMemory()
			b := open(t, fs, small())
			mover, _ := b.session("mover", false, newSink())
			b.subscribes(mover, "$share/left/t", 1)
			b.tell("t", " for the left group")
			for _, group := range []string{"left", "other"} {
				s, _ := b.session(group, false, newSink())
				b.subscribes(s, "$share/"+group+"/t", 1)
			}
			_, err := mover.Unsubscribe(t.Context(), []string{"$share/left/t"})
			check(t, err)
			if checkpoint {
				b.hub.Storage().Checkpoint()
			}
			b.close()

			b = open(t, fs, small())
			left, other := newSink(), newSink()
			b.session("left", false, left)
			b.session("other", false, other)
			b.session("mover", true, newSink())
			synctest.Wait()
			if len(left.bodies) != 1 || len(other.bodies) != 0 {
				t.Errorf("checkpoint %t: the group that was left has %q, and the other one %q", checkpoint, left.bodies, other.bodies)
			}
		})
	}
}

func TestByteLimitCountsOnlyBodiesAfterAddShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		b := open(t, fs, small()).grown(fs, 6, small())
		b.queue("q", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-max-length-bytes": 1000}})
		p := b.publisher(message.AMQP091)
		for range 10 {
			m := durable(strings.Repeat("b", 100))
			m.Properties = make([]byte, 200)
			p.send("", "q", m)
		}
		p.settle()
		if n := b.ready("q"); n != 10 {
			t.Errorf("the queue keeps %d of 10 messages", n)
		}
	})
}

// TestStandaloneNodeLogsNoTransientQueue declares the queue by its object, which a member would keep in a shard.
func TestStandaloneNodeLogsNoTransientQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		b.want(object.KindQueue, "/", "q", object.QueueSpec{})
		if q := b.host.Queues.Lookup("q"); q.Shard() != nil {
			t.Errorf("the queue is in shard %d", q.Shard().Number())
		}
	})
}
