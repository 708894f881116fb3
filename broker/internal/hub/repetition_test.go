package hub_test

import (
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// Requests that a node repeats, since their answers were lost or their leader has changed.

// moveQueue hands the shard of a queue to a node.
func (f *failover) moveQueue(name string, to *failoverNode) {
	group := to.hub.GroupFor("/", name)
	to.hub.Node().HandOver(false)
	f.leaderOf(group).hub.Transfer(group, to.hub.Node().Member())
	time.Sleep(time.Second)
}

// TestSelectorSeesUndoneDeliveryAsRedelivered: the first message was on its way to another consumer when this one got the second.
func TestSelectorSeesUndoneDeliveryAsRedelivered(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", false, nil)
		leaving := f.nodes[2].consume("q", newSink(), hub.ConsumerOptions{Limit: 1, Priority: 1})
		time.Sleep(100 * time.Millisecond)
		got, p := newSink(), f.nodes[0].publisher(message.AMQP091)
		f.nodes[0].consume("q", got, hub.ConsumerOptions{Select: has("red"), Selector: []byte("red")})
		f.network.LoseFor(500*time.Millisecond, replication.Events)
		p.send("", "q", durable("red 1"))
		p.send("", "q", durable("red 2"))
		p.settle()
		leaving.Close()
		if got.expect(f.T, "red 2", "red 1"); got.got[0].Returned || !got.got[1].Returned {
			f.Errorf("redelivered: %t and %t", got.got[0].Returned, got.got[1].Returned)
		}
	})
}

func TestTransientDelayedMessageOutlivesItsNode(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", false, nil)
		p := f.nodes[2].publisher(message.AMQP091)
		p.later(time.Second, "", "q", message.Message{Payload: []byte("later")})
		p.settle()
		f.nodes[2].close()
		time.Sleep(5 * time.Second)
		if got := f.nodes[1].bodies("q"); !slices.Equal(got, []string{"later"}) {
			f.Errorf("the queue has %q", got)
		}
	})
}
