package hub_test

import (
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Requests that a node repeats, since their answers were lost or their leader has changed.

// loseFor has the network lose the peer messages of a service for half a second.
func (f *failover) loseFor(service replication.Service) {
	f.loses.Store(new(func(m replication.Message) bool { return m.PeerMessage != nil && m.PeerMessage.Service == service }))
	time.AfterFunc(500*time.Millisecond, func() { f.loses.Store(nil) })
}

// moveQueue hands the shard of a queue to a node.
func (f *failover) moveQueue(name string, to *failoverNode) {
	group := to.hub.GroupFor("/", name)
	to.hub.Node().HandOver(false)
	f.leaderOf(group).hub.Transfer(group, to.hub.Node().Member())
	time.Sleep(time.Second)
}

func TestAutoDeleteQueueOutlastsARepeatedJoin(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", true, nil)
		n := f.nodes[2]
		n.host.Queues.Lookup("q").Count() // the node knows the leader
		f.loseFor(replication.Events)
		c := n.consume("q", newSink(), hub.ConsumerOptions{})
		f.moveQueue("q", f.nodes[1])
		c.Close()
		eventually(f.T, "the queue is gone", func() bool {
			_, err := n.host.Queues.Get("q", 1)
			return errcode.CodeOf(err) == errcode.NotFound
		})
	})
}

// creditSink counts the answers to grants.
type creditSink struct {
	*sink
	answers chan queue.Credit
}

func (s creditSink) Credit(_ *hub.Consumer, c queue.Credit) { s.answers <- c }

func TestDrainIsAnsweredOnce(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", false, nil)
		n, s := f.nodes[2], creditSink{newSink(), make(chan queue.Credit, 10)}
		c, err := n.host.Queues.Consume(n.access, "q", hub.ConsumerOptions{Sink: s, Credited: true})
		check(f.T, err)
		c.Grant(5, true, false)
		<-s.answers
		if f.moveQueue("q", f.nodes[1]); len(s.answers) > 0 {
			f.Errorf("the next leader has answered again: %+v", <-s.answers)
		}
	})
}

// TestSelectorSeesUndoneDeliveryAsRedelivered: the first message was on its way to another consumer when this one got the second.
func TestSelectorSeesUndoneDeliveryAsRedelivered(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", false, nil)
		leaving := f.nodes[2].consume("q", newSink(), hub.ConsumerOptions{Limit: 1, Priority: 1})
		time.Sleep(100 * time.Millisecond)
		got, p := newSink(), f.nodes[0].publisher(message.AMQP091)
		f.nodes[0].consume("q", got, hub.ConsumerOptions{Select: has("red"), Selector: []byte("red")})
		f.loseFor(replication.Events)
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

// TestReattachedConsumerSeesUndoneDeliveryAsRedelivered: the delivery was undone while the consumer was suspended.
func TestReattachedConsumerSeesUndoneDeliveryAsRedelivered(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", false, nil)
		leaving := f.nodes[2].consume("q", newSink(), hub.ConsumerOptions{Limit: 1, Priority: 1})
		time.Sleep(100 * time.Millisecond)
		got, p := newSink(), f.nodes[0].publisher(message.AMQP091)
		c := f.nodes[0].consume("q", got, hub.ConsumerOptions{})
		f.loseFor(replication.Events)
		p.send("", "q", durable("1"))
		p.send("", "q", durable("2"))
		p.settle()
		c.Suspend()
		leaving.Close()
		_, err := c.Reattach(got, false)
		check(f.T, err)
		c.Resume()
		if got.expect(f.T, "2", "1"); !got.got[1].Returned {
			f.Error("the late message does not count as redelivered")
		}
	})
}
