package hub_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/offline"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

func withShards(n int) config.Config {
	c := small()
	c.Storage.Shards = n
	return c
}

func addShards(t *testing.T, fs vfs.FS, shards int) (before int, err error) {
	return offline.AddShards(t.Context(), hub.Options{Config: small(), FS: fs, Dir: "data", Logger: digests.Logger(t, fs, nil)}, shards)
}

// grown stops a broker, adds shards and starts it again.
func (b *bench) grown(fs vfs.FS, shards int, c config.Config) *bench {
	b.Helper()
	b.close()
	_, err := addShards(b.T, fs, shards)
	check(b.T, err)
	b = open(b.T, fs, c)
	if b.shards() != shards {
		b.Fatalf("%d shards, want %d", b.shards(), shards)
	}
	return b
}

func (b *bench) shards() int { return len(b.hub.Storage().RaftProgress()) - 1 }

// tenants returns enough names that some change their shard whenever shards are added.
func tenants(prefix string) (names []string) {
	for i := range 24 {
		names = append(names, fmt.Sprint(prefix, "-", i))
	}
	return names
}

// populate stores under each name a queue, a session and a producer with a message each, a retained message, a delayed message
// of QoS 2 whose PUBREL is missing, and a will. The last two are due in a minute, for the queue "heirs".
func (b *bench) populate(names []string) {
	b.Helper()
	p := b.publisher(message.MQTT)
	for _, name := range names {
		b.bound(name, name, nil)
		b.bind("amq.topic", "heirs", name+"-later")
		s := b.willing(name, "will of "+name, time.Minute)
		b.subscribes(s, name, 1)
		p.Delay(time.Minute)
		p.once(s, 7, name+"-later", "delayed "+name)
		p.send("amq.topic", "state/"+name, retained(1, name))
		p.settle()
		b.breaks(s)
		r, err := p.Route([]byte("amq.topic"), []byte(name))
		check(b.T, err)
		m := durable(name)
		m.Exchange, m.Key, m.Encoding = r.Exchange, r.Key, message.MQTT
		producer, err := b.host.OpenProducer(b.Context(), b.access.Identity(), name, hub.NeverExpires, nil)
		check(b.T, err)
		p.token++
		_, err = p.PublishTagged(r, &m, nil, p.token, producer, name)
		check(b.T, err)
		p.settle()
	}
}

// expectStored checks the queues, producers and retained messages of populate, and counts the rest. It changes nothing.
func (b *bench) expectStored(names []string) {
	b.Helper()
	for _, name := range names {
		if got := b.bodies(name); !slices.Equal(got, []string{name}) {
			b.Errorf("queue %s has %q", name, got)
		}
		producer, err := b.host.OpenProducer(b.Context(), b.access.Identity(), name, hub.NeverExpires, nil)
		check(b.T, err)
		var tags []string
		producer.Tags(func(tag string, whole bool) { tags = append(tags, fmt.Sprint(tag, " ", whole)) })
		if !slices.Equal(tags, []string{name + " true"}) {
			b.Errorf("producer %s has the tags %q", name, tags)
		}
	}
	if sessions, delayed := b.hub.SessionCount(), int(b.hub.DelayedCount()); sessions != len(names) || delayed != 2*len(names) {
		b.Errorf("%d sessions and %d delayed messages for %d names", sessions, delayed, len(names))
	}
	b.expectRetained(names)
	synctest.Wait()
	check(b.T, b.hub.Audit())
}

func (b *bench) expectRetained(want []string) {
	b.Helper()
	reader, _ := b.session("reader", true, newSink())
	if got := finds(reader, "state/#"); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		b.Errorf("%d messages are retained, want %d: %q", len(got), len(want), got)
	}
	check(b.T, reader.Close(b.Context()))
}

// expectDelivered lets the minute of populate pass, and checks the wills, the delayed messages and the sessions.
func (b *bench) expectDelivered(names []string) {
	b.Helper()
	time.Sleep(2 * time.Minute)
	var want []string
	for _, name := range names {
		want = append(want, "will of "+name, "delayed "+name)
		got := newSink()
		s, present := b.session(name, false, got)
		synctest.Wait()
		if !present || !s.HasPacketID(7) || !slices.Equal(got.bodies, []string{name}) {
			b.Errorf("session %s: present %t, has its packet %t, messages %q", name, present, s.HasPacketID(7), got.bodies)
		}
	}
	if got := b.read(); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		b.Errorf("%d messages were due, want %d: %q", len(got), len(want), got)
	}
}

func TestAddedShardsKeepEverything(t *testing.T) {
	for _, counts := range [][]int{{1, 2, 3}, {3, 4, 7}, {4, 16, 17}, {16, 24, 256}} {
		for _, checkpoints := range []bool{false, true} {
			t.Run(fmt.Sprint(counts, " checkpoints ", checkpoints), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					fs, c := vfs.NewMemory(), withShards(counts[0])
					b, names := open(t, fs, c), tenants("first")
					b.declareWillQueue()
					b.populate(names)
					for _, shards := range counts[1:] {
						if checkpoints {
							b.hub.Storage().Checkpoint()
						}
						b = b.grown(fs, shards, c)
						b.expectStored(names)
						more := tenants(fmt.Sprint("of", shards))
						b.populate(more)
						names = append(names, more...)
						b.close()
						b = open(t, fs, c)
						b.expectStored(names)
					}
					b.expectDelivered(names)
				})
			})
		}
	}
}

// TestAddedShardsTakeNewQueues checks that a queue keeps its shard until it is deleted.
func TestAddedShardsTakeNewQueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		b := open(t, fs, withShards(1))
		used := func() int {
			shards := make(map[int]bool)
			for _, name := range tenants("q") {
				shards[b.queue(name, object.QueueSpec{Durable: true}).Shard().Number()] = true
			}
			return len(shards)
		}
		used()
		b = b.grown(fs, 3, small())
		if n := used(); n != 1 {
			t.Errorf("the existing queues are in %d shards", n)
		}
		for _, name := range tenants("q") {
			b.apply(deletion(object.KindQueue, "/", name, object.DeleteAlways), false)
		}
		if n := used(); n != 3 {
			t.Errorf("new queues are in %d of 3 shards", n)
		}
	})
}

func TestRepetitionAfterShardsWereAdded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		b, names := open(t, fs, withShards(1)), tenants("client")
		b.declareWillQueue()
		b.populate(names)
		b = b.grown(fs, 4, small())
		p := b.publisher(message.MQTT)
		for _, name := range names {
			p.Delay(time.Minute)
			p.once(b.back(name, nil), 7, name+"-later", "delayed "+name)
		}
		p.settle()
		time.Sleep(2 * time.Minute)
		if got := b.read(); len(got) != len(names) {
			t.Errorf("%d delayed messages arrived, want %d", len(got), len(names))
		}
	})
}

// TestSessionsBeginAgainInAddedShards replaces sessions that stayed in their old shards.
func TestSessionsBeginAgainInAddedShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		b, names := open(t, fs, withShards(1)), tenants("client")
		b.declareWillQueue()
		b.populate(names)
		b = b.grown(fs, 4, small())
		for i, name := range names {
			s, _ := b.session(name, true, newSink())
			s.State().AwaitWills(t.Context())
			if n := b.ready("heirs"); n != i+1 {
				t.Fatalf("%d wills were published before client %d goes on", n, i)
			}
			check(t, s.Close(t.Context()))
			s, _ = b.session(name, false, newSink())
			b.subscribes(s, "new", 1)
		}
		b = b.grown(fs, 8, small())
		for _, name := range names {
			if s, _ := b.session(name, false, newSink()); !slices.Equal(s.State().Filters(), []string{"new"}) {
				t.Errorf("session %s has the filters %q", name, s.State().Filters())
			}
		}
	})
}

func TestRetainedMessagesMoveAboveTheirLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		b, names := open(t, fs, withShards(1)), tenants("topic")
		b.declareWillQueue()
		b.populate(names)
		lower := small()
		lower.Limits.RetainedMessages = 3
		b.grown(fs, 4, lower).expectRetained(names)
	})
}

func TestOverdueMessageClearsAMovedTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		b := open(t, fs, withShards(1))
		p := b.publisher(message.MQTT)
		for _, name := range tenants("state/topic") {
			p.send("amq.topic", name, retained(1, name))
			p.later(time.Minute, "amq.topic", name, retained(1, ""))
		}
		p.settle()
		b.close()
		time.Sleep(2 * time.Minute)
		b = b.grown(fs, 4, small())
		synctest.Wait()
		b.expectRetained(nil)
	})
}

// TestPowerLossWhileShardsAreAdded cuts the power before each disk operation of AddShards and of the start after it.
func TestPowerLossWhileShardsAreAdded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original := vfstest.NewCrash()
		b, names := open(t, original, withShards(2)), tenants("name")
		b.declareWillQueue()
		b.populate(names)
		b.close()

		var mu sync.Mutex
		var losses []*vfstest.Crash
		disk := original.PowerLoss(0)
		disk.Before = func(vfstest.Op, string) {
			mu.Lock()
			defer mu.Unlock()
			losses = append(losses, disk.PowerLoss(uint64(len(losses))))
		}
		b.grown(disk, 5, small()).close()

		found := make(map[int]int)
		for i, n := 0, seed.Rounds(len(losses)); i < n; i++ {
			left := losses[i*(len(losses)-1)/(n-1)] // evenly spaced, with the first and the last
			b := open(t, left, small())
			found[b.shards()]++
			b.expectStored(names)
			b = b.grown(left, 5, small())
			b.expectStored(names)
			b.close()
		}
		if len(found) != 2 || found[2] == 0 || found[5] == 0 {
			t.Errorf("losses by the number of shards that they left: %v", found)
		}
	})
}

func TestAddShardsRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		if _, err := addShards(t, fs, 8); err == nil || !strings.Contains(err.Error(), "storage.shards") {
			t.Errorf("an empty directory: %v", err)
		}
		open(t, fs, small()).close()
		for shards, want := range map[int]string{3: "cannot be removed", 257: "limit of 256"} {
			if _, err := addShards(t, fs, shards); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%d shards: %v", shards, err)
			}
		}
		if before, err := addShards(t, fs, 4); before != 4 || err != nil {
			t.Errorf("as many shards as there are: %d before, %v", before, err)
		}
		if b := open(t, fs, small()); b.shards() != 4 {
			t.Errorf("%d shards", b.shards())
		}
	})
}

// TestRetainedMessagesOfADeletedHostDoNotMove adds shards after a power loss in the middle of a deletion.
func TestRetainedMessagesOfADeletedHostDoNotMove(t *testing.T) {
	disk := &moments{Crash: vfstest.NewCrash()}
	b := open(t, disk, withShards(1))
	b.tenant("")
	b.inhabit()
	disk.watch()
	b.tenant(object.DeleteAlways)
	b.close()
	for i, at := range disk.taken {
		_, err := addShards(t, at, 8)
		check(t, err)
		b := open(t, at, small())
		if _, err := b.hub.VirtualHost("tenant"); err != nil {
			b.tenant("")
			b.close()
			b = open(t, at, small())
			if r, d, s := b.remains(); r+d+s > 0 {
				t.Errorf("moment %d: %d retained, %d delayed messages, %d sessions and tags", i, r, d, s)
			}
		}
		b.close()
	}
}
