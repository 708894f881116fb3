package hub_test

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (f *failover) expectSessions(want int) {
	f.Helper()
	for _, n := range f.nodes {
		if got := n.hub.SessionCount(); got != want {
			f.Errorf("node %d has %d sessions, want %d", n.number, got, want)
		}
	}
}

// TestCleanSessionsEndWithTheLease: a node gets its fence while its connections are still attached, and leads some of their sessions.
func TestCleanSessionsEndWithTheLease(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		for _, n := range f.nodes {
			n.hub.Node().HandOver(false)
		}
		time.Sleep(time.Minute)
		for i := range 24 {
			f.nodes[i%3].visit(fmt.Sprint("c", i), 0, lastWords("gone", 0)) // the log has a session with a will
		}
		held := func() (n int) {
			for i := range 24 {
				if f.nodes[0].host.Holder(fmt.Sprint("c", i)) != 0 {
					n++
				}
			}
			return n
		}
		f.network.Loses.Store(new(func(_ string, m replication.Message) bool {
			return m.PeerMessage != nil && m.PeerMessage.Service == replication.Leases
		}))
		hubtest.Patience.Until(f.T, "a lease is fenced", func() bool { return held() < 24 })
		f.network.Loses.Store(nil)
		time.Sleep(5 * time.Second)
		f.expectSessions(held())
	})
}

// TestFullDisksLetAClientLeave: its id makes the records of its end as large as a message.
func TestFullDisksLetAClientLeave(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n, id := f.nodes[0], strings.Repeat("c", 5000)
		v := f.nodes[1].visit(id, 0, nil)
		n.queue("ballast", object.QueueSpec{Durable: true})
		for _, n := range f.nodes {
			n.faults.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
			defer n.faults.Clear()
		}
		p := n.publisher(message.AMQP091)
		hubtest.Patience.Until(f.T, "the disks are full", func() bool {
			p.send("", "ballast", durable(strings.Repeat(".", 30<<10)))
			p.Submit()
			return n.hub.Storage().Alarm() != ""
		})
		time.Sleep(5 * time.Second)
		v.end()
		time.Sleep(5 * time.Second)
		if f.expectSessions(0); n.host.Holder(id) != 0 {
			f.Error("the claim is held")
		}
	})
}

// TestDeduplicationEndsWithItsVirtualHost: the entries of a session are in other shards than the record that drops it.
func TestDeduplicationEndsWithItsVirtualHost(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n := f.nodes[1]
		publishOnce := func(n *failoverNode) *visitor {
			v := n.visit("c", hub.NeverExpires, nil)
			n.subscribes(v.Session, "t", 2)
			p := v.publisher(n)
			p.once(v.Session, 1, "t", "m")
			p.settle()
			return v
		}
		publishOnce(n).end()
		n.tenant("")
		host, err := n.hub.VirtualHost("tenant")
		check(f.T, err)
		publishOnce(&failoverNode{bench: &bench{T: f.T, hub: n.hub, host: host, access: n.access}}).end()
		n.tenant(object.DeleteAlways)
		time.Sleep(3 * time.Minute)
		for _, n := range f.nodes {
			if got := n.hub.DedupEntries(); got != 1 {
				f.Errorf("node %d has %d entries, want that of the other virtual host", n.number, got)
			}
		}
	})
}

// TestLateSessionOfAnOlderShard: a node applies the changes of a session after its successor has begun in an added shard.
func TestLateSessionOfAnOlderShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, disk := newCluster(t, 1, func(text string) { t.Error(text) }), vfstest.NewCrash()
		b, names := open(t, disk, withShards(1)), tenants("client")
		for _, name := range names {
			b.session(name, false, newSink())
		}
		b.grown(disk, 4, small()).close()
		f.nodes = []*failoverNode{f.open(0, disk, founds)}
		n := f.nodes[0]
		n.enter()
		f.resizeInOrder(3, func() {})
		f.lead(n)
		f.awaitLeases()

		id := names[slices.IndexFunc(names, func(name string) bool { return n.hub.GroupFor("/", name) != 1 })]
		f.starved.Store(&replica{hubtest.Address(f.nodes[2].number), 1})
		old := n.visit(id, 0, nil)
		old.end()
		n.visit(id, 60, nil)
		time.Sleep(100 * time.Millisecond)
		f.heal()
		time.Sleep(5 * time.Second)
		f.expectSessions(len(names))
	})
}
