package hub_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
)

// A trio is three hubs that replicate their catalogue.
type trio struct {
	*testing.T
	network hubtest.Network
	disks   [3]vfs.FS
	hubs    [3]*hub.Hub
	onDeath func(node int, d hub.Death) // called before a node publishes a dead letter; nil for none
}

// withTrio runs a test on a cluster that has grown from a node with a disk.
func withTrio(t *testing.T, first func(*testing.T) vfs.FS, test func(*trio)) {
	synctest.Test(t, func(t *testing.T) {
		c := &trio{T: t, disks: [3]vfs.FS{first(t), vfs.NewMemory(), vfs.NewMemory()}}
		c.start(0)
		check(t, c.hubs[0].Node().WantMembers(t.Context(), hubtest.Slots(0, 1, 2)))
		c.start(1)
		c.start(2)
		c.await("the growth", func() bool { return new(c.hubs[0].Node().Members()).Settled() })
		test(c)
	})
}

func emptyDisk(*testing.T) vfs.FS { return vfs.NewMemory() }

// noErrors fails a test for each error in a log.
type noErrors struct {
	slog.Handler
	t *testing.T
}

func (h noErrors) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelError }
func (h noErrors) WithAttrs([]slog.Attr) slog.Handler           { return h }

func (h noErrors) Handle(_ context.Context, r slog.Record) error {
	text := r.Message
	r.Attrs(func(a slog.Attr) bool {
		text += " " + a.String()
		return true
	})
	h.t.Error(text)
	return nil
}

func (c *trio) start(i int) {
	c.Helper()
	peers := c.network.Peers(c, i)
	peers.MaxLagBytes = 1
	c.hubs[i] = hubtest.Open(c, hub.Options{
		Config: small(), FS: c.disks[i], Incarnation: peers.Name, Logger: digests.Logger(c.T, c, noErrors{slog.DiscardHandler, c.T}),
		Formats: deadLetterFormats{convert: c.deadLetterOf(i)}, Peers: peers,
	})
}

// await lets time pass only while a condition is false: with time, leaderships move for balance.
func (c *trio) await(what string, done func() bool) {
	c.Helper()
	poll.Within(time.Minute).Every(100*time.Millisecond).Until(c, what, func() bool {
		synctest.Wait()
		return done()
	})
}

// leader waits for a leader of the metadata other than some nodes.
func (c *trio) leader(except ...int) (i int) {
	c.Helper()
	c.await("an election", func() bool {
		for i = range c.hubs {
			if c.hubs[i].LeadsMetadata() && !slices.Contains(except, i) {
				return true
			}
		}
		return false
	})
	return i
}

// guest returns a client of a node.
func (c *trio) guest(i int) *bench { return guestOf(c.T, c.hubs[i]) }

func (c *trio) isolate(i int) {
	for other := range c.hubs {
		c.network.Cut(hubtest.Address(i), hubtest.Address(other))
	}
}

func (c *trio) try(i int, changes ...object.Change) error {
	results, err := c.hubs[i].Apply(c.Context(), "owner", changes, hub.ApplyOptions{})
	for _, r := range results {
		if r.Outcome == object.Refused || r.Outcome == object.Conflict {
			c.Errorf("%+v", r)
		}
	}
	return err
}

func (c *trio) apply(i int, changes ...object.Change) {
	c.Helper()
	check(c.T, c.try(i, changes...))
}

func (c *trio) object(kind object.Kind, vhost, name string, spec any) object.Change {
	o, err := object.New(kind, vhost, name, spec)
	check(c.T, err)
	return object.Change{Object: o}
}

func (c *trio) binding(vhost, exchange, queue string) object.Change {
	spec := object.BindingSpec{Source: exchange, DestinationType: object.DestinationQueue, Destination: queue}
	return c.object(object.KindBinding, vhost, spec.Name(), spec)
}

// tenant returns a virtual host with a user, a policy, and a queue behind the auto-delete exchange "x".
func (c *trio) tenant(vhost, queue string) []object.Change {
	return []object.Change{
		c.object(object.KindVirtualHost, "", vhost, object.VirtualHostSpec{}),
		c.object(object.KindUser, "", vhost, object.UserSpec{}),
		c.object(object.KindPermission, vhost, vhost, object.PermissionSpec{Read: queue}),
		c.object(object.KindPolicy, vhost, "for "+queue, object.PolicySpec{Pattern: ".*", Definition: object.Arguments{"max-length": int64(5)}}),
		c.object(object.KindExchange, vhost, "x", object.ExchangeSpec{Type: object.ExchangeFanout, Durable: true, AutoDelete: true}),
		c.object(object.KindQueue, vhost, queue, object.QueueSpec{Durable: true}),
		c.binding(vhost, "x", queue),
	}
}

// expectSame waits until all nodes have the same revision, and compares their objects, digests and running state.
func (c *trio) expectSame() {
	c.Helper()
	c.await("the replication", func() bool {
		return c.hubs[0].Catalog().Revision() == c.hubs[1].Catalog().Revision() && c.hubs[0].Catalog().Revision() == c.hubs[2].Catalog().Revision()
	})
	want, _, err := c.hubs[0].Catalog().Digests("owner")
	check(c.T, err)
	for i, h := range c.hubs {
		if got, _, _ := h.Catalog().Digests("owner"); !maps.Equal(got, want) || metadataDigest(h) != metadataDigest(c.hubs[0]) {
			c.Errorf("node %d has other objects than node 0", i)
		}
		compareLines(c.T, h.Installed(), c.hubs[0].Installed())
	}
}

func (c *trio) expectInstalled(line string, want bool) {
	c.Helper()
	for i, h := range c.hubs {
		if strings.Contains(h.Installed(), line) != want {
			c.Errorf("node %d: want %q %t, in\n%s", i, line, want, h.Installed())
		}
	}
}

// watch collects the changes of a node from now on, until the test or the stream ends.
func (c *trio) watch(i int) *watched {
	w, h := new(watched), c.hubs[i]
	revision := h.Catalog().Revision()
	go func() { // ends with the test
		for w.err == nil && c.Context().Err() == nil {
			var changes []catalog.Change
			changes, w.err = h.Catalog().Changes(c.Context(), revision+uint64(len(w.changes)))
			w.changes = append(w.changes, changes...)
		}
	}()
	return w
}

// watched may be read after synctest.Wait.
type watched struct {
	changes []catalog.Change
	err     error
}

func TestFollowersInstallChanges(t *testing.T) {
	withTrio(t, emptyDisk, func(c *trio) {
		watches := []*watched{c.watch(0), c.watch(1), c.watch(2)}
		before := c.hubs[0].Catalog().Revision()
		for round := range 4 {
			leader, name := c.leader(), fmt.Sprint("tenant", round)
			c.apply(leader, c.tenant(name, "q")...)
			if round > 0 {
				c.apply(leader, deletion(object.KindVirtualHost, "", fmt.Sprint("tenant", round-1), object.DeleteAlways))
			}
			c.expectSame()
			c.expectInstalled(name+` binding "x" to "q"`, true)
			c.expectInstalled(fmt.Sprint("tenant", round-1), false)
			c.hubs[leader].Node().HandOver(true)
			c.leader(leader)
			c.hubs[leader].Node().HandOver(false)
		}
		for i, w := range watches {
			if w.err != nil || len(w.changes) != int(c.hubs[0].Catalog().Revision()-before) || !reflect.DeepEqual(w.changes, watches[0].changes) {
				c.Errorf("the watch of node %d has %d changes: %v", i, len(w.changes), w.err)
			}
		}
	})
}

func TestIsolatedLeaderFailsItsChange(t *testing.T) {
	withTrio(t, emptyDisk, func(c *trio) {
		old := c.leader()
		c.isolate(old)
		if err := c.try(old, c.object(object.KindQueue, "/", "lost", object.QueueSpec{Durable: true})); errcode.CodeOf(err) != errcode.Unavailable || !strings.Contains(err.Error(), "may or may not") {
			c.Errorf("a leader without a quorum answers %v", err)
		}
		c.apply(c.leader(old), c.tenant("kept", "q")...)
		c.network.Heal()
		c.expectSame()
		c.expectInstalled("lost", false)
		c.expectInstalled(`kept queue "q"`, true)
	})
}

// TestFailedChangeIsInstalledWhenCommitted lets the old leader win the next election with an entry whose caller has given up.
func TestFailedChangeIsInstalledWhenCommitted(t *testing.T) {
	withTrio(t, emptyDisk, func(c *trio) {
		old := c.leader()
		for i := range c.hubs {
			c.isolate(i)
		}
		if err := c.try(old, c.object(object.KindQueue, "/", "late", object.QueueSpec{Durable: true})); errcode.CodeOf(err) != errcode.Unavailable {
			c.Errorf("a leader without a quorum answers %v", err)
		}
		c.network.Heal()
		c.isolate((old + 1) % 3)
		c.leader()
		c.network.Heal()
		c.expectSame()
		c.expectInstalled(`queue "late"`, true)
	})
}

// TestStalePlanIsNotApplied holds a change on a leader that is deposed and elected again meanwhile.
func TestStalePlanIsNotApplied(t *testing.T) {
	withTrio(t, emptyDisk, func(c *trio) {
		old := c.leader()
		c.apply(old, c.tenant("kept", "q")...)
		err := c.hubs[old].DeleteAfter(func() {
			c.hubs[old].Node().HandOver(true)
			next := c.leader(old)
			c.apply(next, c.object(object.KindVirtualHost, "", "meanwhile", object.VirtualHostSpec{}))
			for i, h := range c.hubs {
				h.Node().HandOver(i != old)
			}
			c.await("the return", func() bool { // no plan chooses a node whose catalogue is behind
				for _, h := range c.hubs {
					h.Transfer(0, c.hubs[old].Node().Member())
				}
				return c.hubs[old].LeadsMetadata()
			})
		}, deletion(object.KindVirtualHost, "", "kept", object.DeleteAlways))
		if errcode.CodeOf(err) != errcode.Unavailable {
			c.Errorf("the change of an earlier leadership gives %v", err)
		}
		c.expectSame()
		c.expectInstalled("kept", true)
		c.expectInstalled("meanwhile", true)
	})
}

func TestStopEndsAWaitingChange(t *testing.T) {
	withTrio(t, emptyDisk, func(c *trio) {
		leader, failed := c.leader(), make(chan error, 1)
		c.isolate(leader)
		go func() { failed <- c.try(leader, c.tenant("tenant", "q")...) }() // ends with the hub
		synctest.Wait()
		check(c.T, c.hubs[leader].Close(c.Context()))
		if err := <-failed; !errors.Is(err, errcode.ErrClosed) {
			c.Errorf("the change gives %v", err)
		}
	})
}

func TestFollowerRestartsWithoutAQuorum(t *testing.T) {
	withTrio(t, emptyDisk, func(c *trio) {
		leader := c.leader()
		follower := (leader + 1) % 3
		c.apply(leader, c.tenant("before", "q")...)
		c.expectSame()
		check(c.T, c.hubs[follower].Close(c.Context()))
		c.apply(c.leader(follower), c.tenant("meanwhile", "q")...)
		c.isolate(follower)
		c.start(follower)
		c.network.Heal()
		c.expectSame()
		c.expectInstalled(`meanwhile queue "q"`, true)
	})
}

// outrun makes changes that fill more than a segment and leave nothing, and has the other nodes forget them.
func (c *trio) outrun(absent int) {
	var declared, deleted []object.Change
	for i := range 500 {
		name := fmt.Sprintf("%0200d", i)
		declared = append(declared, c.object(object.KindExchange, "/", name, object.ExchangeSpec{Type: object.ExchangeFanout, Durable: true}))
		deleted = append(deleted, deletion(object.KindExchange, "/", name, object.DeleteAlways))
	}
	for range 5 {
		c.apply(c.leader(absent), declared...)
		c.apply(c.leader(absent), deleted...)
	}
	synctest.Wait()
	for i, h := range c.hubs {
		if i != absent {
			h.Storage().Checkpoint()
		}
	}
}

func TestSnapshotReplacesTheCatalogue(t *testing.T) {
	withTrio(t, emptyDisk, func(c *trio) {
		leader := c.leader()
		behind := (leader + 1) % 3
		c.apply(leader, slices.Concat(c.tenant("deleted", "q"), c.tenant("replaced", "q"), c.tenant("changed", "q"))...)
		c.expectSame()
		w := c.watch(behind)
		c.isolate(behind)
		c.apply(leader, deletion(object.KindVirtualHost, "", "deleted", object.DeleteAlways), deletion(object.KindVirtualHost, "", "replaced", object.DeleteAlways))
		c.apply(leader, slices.Concat(c.tenant("replaced", "q"), c.tenant("changed", "other"), c.tenant("new", "q"))...)
		c.apply(leader, deletion(object.KindQueue, "changed", "q", object.DeleteAlways))
		c.outrun(behind)
		c.network.Heal()
		c.expectSame()
		c.expectInstalled("deleted", false)
		c.expectInstalled(`changed binding "x" to "other"`, true)
		if !errors.Is(w.err, hub.ErrCompacted) || len(w.changes) > 0 {
			c.Fatalf("the watch across a snapshot has %d changes and %v", len(w.changes), w.err)
		}
		w = c.watch(behind)
		c.apply(c.leader(), deletion(object.KindPolicy, "new", "for q", object.DeleteAlways))
		if c.expectSame(); w.err != nil || len(w.changes) != 1 {
			c.Errorf("the watch after a snapshot has %d changes and %v", len(w.changes), w.err)
		}
	})
}

// TestLeaderDecidesAboutAutoDeleteExchanges lets a transient binding keep an exchange.
func TestLeaderDecidesAboutAutoDeleteExchanges(t *testing.T) {
	withTrio(t, emptyDisk, func(c *trio) {
		leader := c.leader()
		b := c.guest(leader)
		exchange := hub.ExchangeDeclaration{Name: "x", Spec: object.ExchangeSpec{Type: object.ExchangeFanout, Durable: true, AutoDelete: true}}
		check(c.T, b.host.Exchanges.Declare(c.Context(), b.access, exchange))
		b.queue("transient", object.QueueSpec{})
		b.bind("x", "transient", "")
		bound := []object.Change{c.object(object.KindQueue, "/", "q", object.QueueSpec{Durable: true}), c.binding("/", "x", "q")}
		c.apply(leader, bound...)
		c.apply(leader, deletion(object.KindQueue, "/", "q", object.DeleteAlways))
		c.apply(leader, bound...)
		synctest.Wait()
		c.expectInstalled(`/ binding "x" to "q"`, true)

		c.apply(leader, deletion(object.KindQueue, "/", "q", object.DeleteAlways))
		_, err := b.host.Queues.Delete(c.Context(), b.access, "transient", 1, false, false)
		check(c.T, errors.Join(err, b.host.Exchanges.Declare(c.Context(), b.access, exchange)))
		c.expectSame()
		c.expectInstalled(`/ exchange "x"`, true)

		c.apply(leader, bound...)
		c.apply(leader, deletion(object.KindQueue, "/", "q", object.DeleteAlways))
		c.expectSame()
		c.expectInstalled(`/ exchange "x"`, false)
	})
}

// TestNewLeaderDeletesUnboundExchanges stops the leader whose exclusive queue has kept an exchange.
func TestNewLeaderDeletesUnboundExchanges(t *testing.T) {
	withTrio(t, emptyDisk, func(c *trio) {
		leader := c.leader()
		b := c.guest(leader)
		c.apply(leader, c.object(object.KindExchange, "/", "x", object.ExchangeSpec{Type: object.ExchangeFanout, Durable: true, AutoDelete: true}),
			c.object(object.KindQueue, "/", "q", object.QueueSpec{Durable: true}), c.binding("/", "x", "q"))
		_, err := b.host.Queues.Declare(c.Context(), b.access, hub.QueueDeclaration{Name: "transient", Exclusive: true, Origin: 1})
		check(c.T, errors.Join(err, b.host.Exchanges.Bind(c.Context(), b.access, hub.Binding{Source: "x", Destination: "transient", Origin: 1})))
		c.apply(leader, deletion(object.KindQueue, "/", "q", object.DeleteAlways))
		b.close()
		c.leader(leader)
		c.start(leader)
		c.expectSame()
		c.expectInstalled(`/ exchange "x"`, false)
	})
}

func TestNewMembersKnowAddedShards(t *testing.T) {
	grown := func(t *testing.T) vfs.FS {
		fs := vfs.NewMemory()
		b := open(t, fs, withShards(2))
		for _, name := range tenants("old") {
			b.queue(name, object.QueueSpec{Durable: true})
		}
		b.grown(fs, 5, small()).close()
		return fs
	}
	withTrio(t, grown, func(c *trio) {
		var queues []object.Change
		for _, name := range tenants("new") {
			queues = append(queues, c.object(object.KindQueue, "/", name, object.QueueSpec{Durable: true}))
		}
		c.apply(c.leader(), queues...)
		c.expectSame()
		check(c.T, c.hubs[1].Close(c.Context()))
		if _, err := addShards(c.T, c.disks[1], 8); err == nil || !strings.Contains(err.Error(), "cluster") {
			c.Errorf("shards for a member of a cluster: %v", err)
		}
	})
}
