package hub_test

import (
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestSlowClusterKeepsLeadersAndLeases: one node waits for its processor, and then no message arrives for three seconds.
func TestSlowClusterKeepsLeadersAndLeases(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		terms := func() (sum uint64) {
			for _, g := range f.nodes[1].hub.Groups() {
				sum += g.Term
			}
			return sum
		}
		before := terms()
		for range 3 {
			f.nodes[2].hub.NoteDelay(time.Second)
		}
		time.Sleep(2 * time.Second)
		f.network.Loses.Store(new(func(string, replication.Message) bool { return true }))
		time.Sleep(3 * time.Second)
		f.network.Loses.Store(nil)
		f.awaitLeases()
		f.isolate(2)
		time.Sleep(4 * time.Second)
		f.heal()
		f.awaitLeases()
		if _, lost := f.nodes[0].hub.Node().LostLeases(); lost > 0 || terms() != before || f.nodes[0].hub.Node().Slowdown() != replication.MaxSlowdown {
			f.Errorf("%d lost leases and %d elections with a slowdown of %d", lost, terms()-before, f.nodes[0].hub.Node().Slowdown())
		}
	})
}

// servesWithoutMessages slows a cluster down, and reports whether its nodes still serve after five seconds without any message.
func (f *failover) servesWithoutMessages() bool {
	for range 3 {
		f.nodes[2].hub.NoteDelay(time.Second)
	}
	time.Sleep(3 * time.Second)
	f.network.Loses.Store(new(func(string, replication.Message) bool { return true }))
	defer f.network.Loses.Store(nil)
	time.Sleep(5 * time.Second)
	return f.nodes[0].serves() && f.nodes[1].serves() && f.nodes[2].serves()
}

func TestSlowClusterExtendsItsLeases(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		if !f.servesWithoutMessages() {
			f.Error("a lease has run out while the cluster is slowed down")
		}
		time.Sleep(2 * time.Minute) // the slowdown ends
		f.isolate(2)
		time.Sleep(2 * time.Second)
		if f.nodes[2].serves() {
			f.Error("a lease is still extended after the slowdown")
		}
		time.Sleep(5 * time.Second)
		if _, lost := f.nodes[0].hub.Node().LostLeases(); lost != 1 {
			f.Errorf("%d leases count as lost, want 1", lost)
		}
	})
}

// TestSlowNodeDoesNotBlameItsDisk: a process that waits for a processor also notices the end of an fsync late.
func TestSlowNodeDoesNotBlameItsDisk(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n := f.nodes[2]
		n.queue("q", object.QueueSpec{Durable: true})
		for range 3 {
			n.hub.NoteDelay(time.Second)
		}
		n.hang(20 * time.Second)
		p := f.nodes[0].publisher(message.AMQP091)
		p.send("", "q", durable("m"))
		p.settle()
		f.isolate(2)
		blamesDisk := func(after time.Duration) bool {
			time.Sleep(after)
			_, err := n.hub.Node().Outage()
			if err == nil {
				f.Fatal("the node has a lease, although it is cut off")
			}
			return strings.Contains(err.Error(), "disk")
		}
		if early, late := blamesDisk(3*time.Second), blamesDisk(7*time.Second); early || !late {
			f.Errorf("the node blames its disk after 3 s: %t, and after 10 s: %t", early, late)
		}
		time.Sleep(10 * time.Second)
	})
}
