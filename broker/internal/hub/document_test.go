package hub_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

const counters = "counter"

// count raises the version of an owner's counter, and publishes OWNER VERSION.
func count(ctx context.Context, v *hub.VirtualHost, owner string, padding int) (version uint64, err error) {
	err = v.Documents().Update(ctx, owner, func(tx *document.Tx) error {
		d, _ := tx.Get(counters, "")
		d.Version, d.Body = d.Version+1, make([]byte, padding)
		version = d.Version
		tx.Put(d)
		tx.Notify("counted", func() []byte { return fmt.Append(nil, owner, " ", version) })
		return nil
	})
	return version, err
}

func versionOf(ctx context.Context, v *hub.VirtualHost, owner string) (version uint64, err error) {
	err = v.Documents().View(ctx, owner, func(tx *document.Tx) error {
		d, _ := tx.Get(counters, "")
		version = d.Version
		return nil
	})
	return version, err
}

func (b *bench) count(owner string, padding int) {
	b.Helper()
	_, err := count(b.Context(), b.host, owner, padding)
	check(b.T, err)
}

func (b *bench) expectVersion(owner string, want uint64) {
	b.Helper()
	if got, err := versionOf(b.Context(), b.host, owner); got != want || err != nil {
		b.Fatalf("%s has version %d, want %d: %v", owner, got, want, err)
	}
}

func TestDocumentsSurviveCompactionBackupsAndNewShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		b := open(t, fs, small())
		var owners []string
		for i := range 300 {
			owners = append(owners, fmt.Sprintf("owner-%03d", i))
			b.count(owners[i], 10)
		}
		const rewrites = 300 // 19 MiB through a journal of 1 MiB segments
		for range rewrites {
			b.count("busy", 64<<10)
			time.Sleep(100 * time.Millisecond)
		}
		if n := b.hub.Storage().JournalSegments(); n > 8 {
			t.Errorf("%d segments are left", n)
		}
		restored := open(t, b.restoredDisk(), small())
		for _, b := range []*bench{restored, b.grown(fs, 7, small())} {
			b.expectVersion("busy", rewrites)
			var listed []string
			for owner, err := range b.host.Documents().Owners(t.Context(), counters, "busy") {
				check(t, err)
				b.expectVersion(owner, 1)
				listed = append(listed, owner)
			}
			if !slices.Equal(listed, owners) {
				t.Errorf("%d owners are listed, want %d in their order", len(listed), len(owners))
			}
		}
	})
}

func TestDocumentsExpireAndEndWithTheirVirtualHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		b := open(t, fs, small())
		store := b.host.Documents()
		check(t, store.Update(t.Context(), "brief", func(tx *document.Tx) error {
			tx.PutUntil(document.Document{Key: document.Key{Collection: counters}, Version: 7}, tx.Now().Add(time.Hour))
			return nil
		}))
		b.count("lasting", 0)
		b.close()
		b = open(t, fs, small())
		b.expectVersion("brief", 7)
		time.Sleep(time.Hour + time.Second)
		b.expectVersion("brief", 0)
		if time.Sleep(time.Minute); b.host.Documents().Len() != 1 {
			t.Errorf("%d documents take memory, want one", b.host.Documents().Len())
		}

		host := object.Object{Key: object.Key{Kind: object.KindVirtualHost, Name: "/"}, Spec: []byte("{}")}
		for _, deletion := range []object.Deletion{object.DeleteAlways, ""} {
			_, err := b.hub.Apply(t.Context(), "", []object.Change{{Object: host, Delete: deletion}}, hub.ApplyOptions{})
			check(t, err)
		}
		if used := b.hub.Budget().Kinds()[budget.Documents].Bytes; used != 0 {
			t.Errorf("the documents of a deleted virtual host take %d bytes", used)
		}
		b.close()
		open(t, fs, small()).expectVersion("lasting", 0)
	})
}

func TestAFailedTransactionChangesAndPublishesNothing(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.collectCounts()
	refusal := errors.New("refused")
	for want, last := range map[string]func(*document.Tx) error{
		"refused": func(*document.Tx) error { return refusal },
		"larger than the limit": func(tx *document.Tx) error {
			tx.Put(document.Document{Body: make([]byte, document.MaxBytes+1)})
			return nil
		},
		"no NUL": func(tx *document.Tx) error {
			tx.Mark("index", "a\x00b", true)
			return nil
		},
	} {
		err := b.host.Documents().Update(t.Context(), "owner", func(tx *document.Tx) error {
			tx.Put(document.Document{Key: document.Key{Collection: counters}, Version: 9})
			tx.Notify("counted", func() []byte { return []byte("never") })
			return last(tx)
		})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the transaction fails with %v, want %q", err, want)
		}
	}
	b.count("owner", 0)
	s := b.collect("counts")
	s.expect(t, "owner 1")
}

// collectCounts binds the queue "counts" to the messages of count.
func (b *bench) collectCounts() {
	b.Helper()
	b.queue("counts", object.QueueSpec{Durable: true})
	spec := object.BindingSpec{Source: "amq.topic", DestinationType: object.DestinationQueue, Destination: "counts", RoutingKey: "counted"}
	hubtest.Put(b, b.hub, object.KindBinding, "/", spec.Name(), spec)
}

// TestDocumentsFailOver is TestFailover with writers and readers of a few documents on all nodes.
func TestDocumentsFailOver(t *testing.T) {
	forSeeds(t, max(seedCount()/2, 1), func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) {
			c := newTallying(newFailover(t, seed, func(text string) { t.Error(text) }))
			for step := 0; step < *failoverSteps && !t.Failed(); step++ {
				if f := c.failover; f.rng.IntN(10) == 0 {
					f.any(f.handOver, f.handOver, f.gather, f.cut, f.starve, f.outage, f.heal, f.heal, f.crash, f.hang)
				} else {
					f.any(c.write, c.write, c.write, c.write, c.read, f.wait)
				}
			}
			c.finish()
		})
	})
}

// tallying has what the clients of counters were told. The ledger's mutex guards the maps.
type tallying struct {
	*failover
	highest   map[string]uint64 // by owner
	confirmed map[string]bool   // OWNER VERSION
}

var counterOwners = []string{"a", "b", "c", "d"}

func newTallying(f *failover) *tallying {
	f.leaderOf(0).collectCounts()
	time.Sleep(time.Second)
	return &tallying{failover: f, highest: map[string]uint64{}, confirmed: map[string]bool{}}
}

// request makes a request about a counter on some node, and checks that its version is at least above all that were known before it.
func (c *tallying) request(above uint64, call func(*hub.VirtualHost, string) (uint64, error)) {
	owner := c.one(counterOwners)
	n := c.nodeFor(owner)
	c.alone(fmt.Sprint("counter ", owner, n.number), func() {
		c.mu.Lock()
		known := c.highest[owner]
		c.mu.Unlock()
		version, err := call(n.host, owner)
		if _, lost := c.lost.Load(n.hub); lost || c.refusal(err) {
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		name := fmt.Sprint(owner, " ", version)
		if version < known+above || above > 0 && c.confirmed[name] {
			c.violate("node %d reports %s after version %d", n.number, name, known)
		}
		c.highest[owner], c.confirmed[name] = max(c.highest[owner], version), c.confirmed[name] || above > 0
	})
}

func (c *tallying) write() {
	c.request(1, func(v *hub.VirtualHost, owner string) (uint64, error) {
		return count(context.Background(), v, owner, 2000)
	})
}

func (c *tallying) read() {
	c.request(0, func(v *hub.VirtualHost, owner string) (uint64, error) {
		return versionOf(context.Background(), v, owner)
	})
}

func (c *tallying) finish() {
	c.failover.finish()
	n, notified := c.anyNode(), map[string]uint64{}
	for _, body := range n.bodies("counts") {
		owner, number, _ := strings.Cut(body, " ")
		if notified[owner]++; number != strconv.FormatUint(notified[owner], 10) {
			c.violate("notice %q came in the place of version %d", body, notified[owner])
		}
	}
	for _, owner := range counterOwners {
		if n.expectVersion(owner, notified[owner]); notified[owner] < c.highest[owner] {
			c.violate("%s has version %d, and %d was confirmed", owner, notified[owner], c.highest[owner])
		}
	}
	c.Logf("versions %v", notified)
}

func TestAFullDiskTakesOnlyEssentialChangesOfDocuments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaulty(vfs.NewMemory())
		b := open(t, disk, small())
		b.count("kept", 0)
		b.count("revoked", 0)
		disk.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
		var err error
		for i := 0; err == nil; i++ {
			_, err = count(t.Context(), b.host, fmt.Sprint("filler", i), 200<<10)
		}
		if _, err := count(t.Context(), b.host, "kept", 0); errcode.CodeOf(err) != errcode.Unavailable {
			t.Errorf("a write to a full disk is answered with %v", err)
		}
		check(t, b.host.Documents().Update(t.Context(), "revoked", func(tx *document.Tx) error {
			tx.SetEssential()
			tx.Remove(counters, "")
			return nil
		}))
		b.expectVersion("revoked", 0)
		disk.Clear()
		time.Sleep(time.Minute)
		b.count("kept", 0)
		b.expectVersion("kept", 2)
	})
}

func TestAResponseStaysBehindEarlierNotices(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.collectCounts()
	var want []string
	for version := 1; version <= 50; version++ {
		b.count("owner", 0)
		check(t, b.host.Documents().Publish(t.Context(), "owner", "counted", func() []byte { return []byte("read") }))
		want = append(want, fmt.Sprint("owner ", version), "read")
	}
	s := b.collect("counts")
	s.expect(t, want...)
}

func TestNoticesWaitForAMoveThatIsLeftOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		b.collectCounts()
		s, id := hub.StateOf(b.host).DocumentsOf("owner").Shard, record.TransactionID{1}
		check(t, <-(&client.Part{Shard: s}).Prepare(id, s))
		s.HoldNotices(id)
		b.count("owner", 0)
		if time.Sleep(time.Second); b.ready("counts") != 0 {
			t.Error("the notice has overtaken the move")
		}
		check(t, <-s.Resolve(id, false))
		if time.Sleep(time.Second); b.ready("counts") != 1 {
			t.Error("the notice is not delivered after the move")
		}
	})
}

func TestOnlyTheirOwnLimitRefusesDocuments(t *testing.T) {
	c := small()
	c.Limits.DocumentBytes, c.Limits.DelayedMessages = 10_000, 1
	b := open(t, vfs.NewMemory(), c)
	b.collectCounts()
	p := b.publisher(message.AMQP091)
	p.later(time.Hour, "", "counts", durable("uses up the limit"))
	p.settle()
	b.count("a", 6000)
	if _, err := count(t.Context(), b.host, "b", 6000); errcode.CodeOf(err) != errcode.TooMany {
		t.Errorf("a document beyond the limit is answered with %v", err)
	}
	b.count("a", 6000)
	b.count("a", 0)
	b.count("b", 6000)
}

func TestLargeTransactionsTakeTurnsAndHappenOnce(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.collectCounts()
	const owners = 100
	var writers sync.WaitGroup
	for i := range owners {
		writers.Go(func() {
			if version, err := count(t.Context(), b.host, strconv.Itoa(i), 20<<10); version != 1 || err != nil {
				t.Errorf("owner %d gets version %d: %v", i, version, err)
			}
		})
	}
	writers.Wait()
	if n := b.host.Documents().Len(); n != owners {
		t.Errorf("%d documents are stored", n)
	}
}

// The messages that fill the memory may be those that the rule has yet to settle, so its wait would have no end.
func TestTheNoticesOfARuleDoNotWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		b.queue("notices", object.QueueSpec{Durable: true})
		check(t, b.host.Exchanges.Bind(t.Context(), b.access, hub.Binding{Source: "amq.topic", Destination: "notices", Key: "#"}))
		memory, full, begun := hub.StateOf(b.host).Memory(), 2*b.hub.Budget().Limit(), time.Now()
		memory.AddBacklog(full)
		defer memory.AddBacklog(-full)
		err := b.host.Documents().Update(document.WithTrail(t.Context(), []byte{}), "pump", func(tx *document.Tx) error {
			tx.Notify("changed", func() []byte { return nil })
			return nil
		})
		if !errors.Is(err, budget.ErrExhausted) || time.Since(begun) > 0 {
			t.Errorf("the transaction ends after %v with %v", time.Since(begun), err)
		}
	})
}
