package hub_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// hop is the latency between the nodes. Prepare, decide and resolve take four hops each.
const hop = 2 * time.Millisecond

// transfer is a transaction on the client's node that takes a message from a queue and puts one into another. The two other nodes lead
// these queues, and the target's shard is the coordinator.
type transfer struct {
	*failover
	client, coordinator, participant *failoverNode
	source, target                   string
	consumer                         *hub.Consumer
}

func withTransfer(t *testing.T, test func(*transfer)) {
	withMembers(t, 3, func(f *failover) {
		for _, n := range f.nodes {
			n.hub.Node().HandOver(false)
		}
		time.Sleep(5 * time.Second)
		x := &transfer{failover: f}
		x.assignRoles()
		x.client.queue("dead", object.QueueSpec{Durable: true})
		x.client.queue(x.target, object.QueueSpec{Durable: true})
		x.client.queue(x.source, object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}})
		p, got := x.client.publisher(message.AMQP091), newSink()
		p.send("", x.source, durable("taken"))
		p.settle()
		x.consumer = x.client.consume(x.source, got, hub.ConsumerOptions{Limit: 1})
		got.expect(f.T, "taken")
		x.consumer.Stop()
		f.network.SetLatency(hop)
		test(x)
	})
}

// assignRoles names two queues with different leaders.
func (x *transfer) assignRoles() {
	leaderOf := func(name string) *failoverNode { return x.leaderOf(x.nodes[0].hub.GroupFor("/", name)) }
	x.target, x.coordinator = "target", leaderOf("target")
	for i := 0; x.participant == nil || x.participant == x.coordinator; i++ {
		if i == 100 {
			x.Fatal("one node leads all shards")
		}
		x.source = fmt.Sprint("source-", i)
		x.participant = leaderOf(x.source)
	}
	x.client = x.nodes[slices.IndexFunc(x.nodes, func(n *failoverNode) bool { return n != x.coordinator && n != x.participant })]
}

// loseRequests has the requests of other nodes to the shard of a queue lost.
func (x *transfer) loseRequests(name string) {
	shard := x.client.hub.GroupFor("/", name) - 1
	x.network.Loses.Store(new(func(_ string, m replication.Message) bool {
		return m.PeerMessage != nil && m.PeerMessage.Service == replication.Requests && shardrpc.ShardOf(m.PeerMessage.Data) == shard
	}))
}

// commit begins the commit.
func (x *transfer) commit(o queue.Outcome) <-chan error {
	p, done := x.client.publisher(message.AMQP091), make(chan error, 1)
	p.put(x.target, durable("put"))
	go func() {
		done <- p.Commit([]hub.Settlement{{Consumer: x.consumer, Outcome: o, Ranges: []hub.Range{{From: 1, To: 1}}}})
	}()
	return done
}

// committed reports whether the transaction has taken effect, and fails if only a part has.
func (x *transfer) committed(on *failoverNode, o queue.Outcome) bool {
	x.Helper()
	left, put, dead := on.bodies(x.source), on.bodies(x.target), slices.Compact(on.bodies("dead"))
	if len(left)+len(put) != 1 || (len(dead) == 1) != (o == queue.Reject && len(put) == 1) {
		x.Errorf("the source has %q, the target %q, and the dead letters are %q", left, put, dead)
	}
	return len(put) == 1
}

// eachStep runs a test with times at which a commit is between two hops: one for each request, and one for its entry.
func eachStep(t *testing.T, test func(x *transfer, at time.Duration)) {
	stride := 2 * hop
	if testing.Short() {
		stride = 5 * hop
	}
	for at := hop / 2; at < 14*hop; at += stride {
		t.Run(at.String(), func(t *testing.T) { withTransfer(t, func(x *transfer) { test(x, at) }) })
	}
}

// TestTransactionOutlastsALeader: the client sees a pause, and no error.
func TestTransactionOutlastsALeader(t *testing.T) {
	for _, role := range []string{"coordinator", "participant"} {
		t.Run(role, func(t *testing.T) {
			eachStep(t, func(x *transfer, at time.Duration) {
				victim, done := x.participant, x.commit(queue.Accept)
				if role == "coordinator" {
					victim = x.coordinator
				}
				time.Sleep(at)
				x.kill(victim)
				x.takes(time.Second, "the commit", func() { check(x.T, <-done) })
				x.consumer.Close()
				if time.Sleep(3 * time.Second); !x.committed(x.client, queue.Accept) || x.client.hub.OpenTransactions() > 0 {
					x.Errorf("not committed, or %d parts and outcomes are left", x.client.hub.OpenTransactions())
				}
			})
		})
	}
}

// TestTransactionOfALostNodeEndsSoon: it takes effect as a whole or not at all, and no node leads all shards when it is forgotten.
func TestTransactionOfALostNodeEndsSoon(t *testing.T) {
	eachStep(t, func(x *transfer, at time.Duration) { x.loseClient(at, queue.Accept) })
}

func (x *transfer) loseClient(at time.Duration, o queue.Outcome) {
	done := x.commit(o)
	time.Sleep(at)
	x.kill(x.client)
	time.Sleep(3 * time.Second)
	committed := x.committed(x.coordinator, o)
	if err := <-done; err == nil && !committed || err != nil && !hub.IsInDoubt(err) {
		x.Errorf("committed: %t, but the client got %v", committed, err)
	}
	if !committed {
		time.Sleep(30 * time.Second) // an abort is kept
	}
	for _, n := range []*failoverNode{x.coordinator, x.participant} {
		if open := n.hub.OpenTransactions(); open > 0 {
			x.Errorf("node %d has %d parts and outcomes", n.number, open)
		}
	}
}

// TestTransactionOfAReturningNodeLosesNothing: the node reports its deliveries before it learns that a part, which is rolled back by
// then, had taken them.
func TestTransactionOfAReturningNodeLosesNothing(t *testing.T) {
	for _, closes := range []bool{true, false} {
		withTransfer(t, func(x *transfer) {
			done := x.commit(queue.Accept)
			time.Sleep(3 * hop / 2) // the parts have arrived, and their answers have not
			x.isolate(x.client.number)
			time.Sleep(4 * time.Second)
			x.heal()
			if err := <-done; err == nil || hub.IsInDoubt(err) {
				x.Fatalf("the commit ends with %v", err)
			}
			if closes {
				x.consumer.Close()
			}
			if n := x.client.host.Queues.Lookup(x.source).Count(); n.Ready != 1 {
				x.Errorf("the consumer has ended: %t, and the source has %+v", closes, n)
			}
		})
	}
}

// TestTransactionOutlastsASlowPart: the coordinator waits for a node that is alive.
func TestTransactionOutlastsASlowPart(t *testing.T) {
	withTransfer(t, func(x *transfer) {
		x.loseRequests(x.source)
		done := x.commit(queue.Accept)
		time.Sleep(8 * time.Second)
		x.network.Loses.Store(nil)
		check(x.T, <-done)
		if x.consumer.Close(); !x.committed(x.client, queue.Accept) {
			x.Error("not committed")
		}
	})
}

// TestRejectionIsPartOfATransaction: the node of the client cannot take it along.
func TestRejectionIsPartOfATransaction(t *testing.T) {
	for _, at := range []time.Duration{3 * hop / 2, 11 * hop / 2, 21 * hop / 2} { // prepared, decided, resolved
		t.Run(at.String(), func(t *testing.T) { withTransfer(t, func(x *transfer) { x.loseClient(at, queue.Reject) }) })
	}
}

// TestRejectionInOneShard: the transaction is one entry.
func TestRejectionInOneShard(t *testing.T) {
	withTransfer(t, func(x *transfer) {
		check(x.T, x.client.publisher(message.AMQP091).Commit([]hub.Settlement{{Consumer: x.consumer, Outcome: queue.Reject, Ranges: []hub.Range{{From: 1, To: 1}}}}))
		x.kill(x.client)
		time.Sleep(5 * time.Second)
		if left, dead := x.coordinator.bodies(x.source), x.coordinator.bodies("dead"); len(left) > 0 || len(dead) == 0 {
			x.Errorf("the source has %q, and the dead letters are %q", left, dead)
		}
	})
}

// TestPreparedRejectionIsInCheckpoints: the participant's leader restarts before the decision.
func TestPreparedRejectionIsInCheckpoints(t *testing.T) {
	withTransfer(t, func(x *transfer) {
		x.loseRequests(x.target)
		done := x.commit(queue.Reject)
		time.Sleep(time.Second)
		x.participant.hub.Storage().Checkpoint()
		x.participant.close()
		restarted := x.replace(x.participant, x.participant.disk)
		x.lead(restarted)
		x.network.Loses.Store(nil)
		check(x.T, <-done)
		x.consumer.Close()
		if time.Sleep(time.Second); !x.committed(x.client, queue.Reject) {
			x.Error("not committed")
		}
	})
}
