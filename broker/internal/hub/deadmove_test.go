package hub_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestDeadLettersArriveOnce deposes the leader of their queue at each step of their way to a queue in another shard.
func TestDeadLettersArriveOnce(t *testing.T) {
	const latency = 10 * time.Millisecond
	stride := 1
	if testing.Short() {
		stride = 3
	}
	for step := 0; step < 9; step += stride {
		withMembers(t, 3, func(f *failover) {
			n, out := f.nodes[0], "out"
			for i := 0; n.hub.GroupFor("/", out) == n.hub.GroupFor("/", "in"); i++ {
				out = fmt.Sprint("out", i)
			}
			newTraffic(f).declare(out, false, nil)
			newTraffic(f).declare("in", false, object.Arguments{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": out})
			bodies, consumer := n.hold(3)
			f.network.SetLatency(latency)
			consumer.Settle(queue.Reject, hub.Range{From: 1, To: 3})
			time.Sleep(time.Duration(step)*latency + latency/2)
			f.silence(n, func() {})
			if got := n.bodies(out); !slices.Equal(got, bodies) || n.ready("in")+n.waiting("in") != 0 {
				f.Errorf("after %d steps the dead letters are %q", step, got)
			}
			if !testing.Short() {
				if time.Sleep(time.Minute); n.hub.OpenTransactions() > 0 {
					f.Errorf("after %d steps a transaction stays open", step)
				}
			}
		})
	}
}

// partlyDelivered leaves a dead letter of the queue "in" pending: the queue "healthy" has it, and the queue "full" has no room.
func (b *bench) partlyDelivered() {
	spec := object.ExchangeSpec{Type: object.ExchangeFanout, Durable: true}
	check(b.T, b.host.Exchanges.Declare(b.Context(), b.access, hub.ExchangeDeclaration{Name: "dlx", Spec: spec}))
	b.queue("in", letters("dlx"))
	b.queue("healthy", object.QueueSpec{Durable: true})
	b.queue("full", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-max-length": 1, "x-overflow": "reject-publish"}})
	b.bind("dlx", "healthy", "")
	b.bind("dlx", "full", "")
	p := b.publisher(message.AMQP091)
	p.send("", "full", durable("in the way"))
	p.send("", "in", durable("m"))
	p.settle()
	b.reject("in")
	time.Sleep(time.Second)
}

// expectDeliveredOnce makes room for the dead letter of partlyDelivered.
func (b *bench) expectDeliveredOnce() {
	b.Helper()
	_, err := b.host.Queues.Lookup("full").Purge()
	check(b.T, err)
	time.Sleep(2 * deadletter.RetryInterval)
	if healthy, full := b.bodies("healthy"), b.bodies("full"); len(healthy) != 1 || !slices.Equal(full, healthy) || b.hub.DedupEntries() > 0 {
		b.Errorf("the queues have %q and %q, and %d receipts are left", healthy, full, b.hub.DedupEntries())
	}
}

func TestReceiptsOfDeadLettersOutlastRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		b := open(t, fs, small())
		b.partlyDelivered()
		for range 2 { // from the log, and then from a checkpoint
			b.close()
			b = open(t, fs, small())
			time.Sleep(time.Second)
			b.hub.Storage().Checkpoint()
		}
		b.expectDeliveredOnce()
	})
}

func TestReceiptsOfDeadLettersOutlastTheLeader(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.nodes[0].partlyDelivered()
		f.lead(f.nodes[1])
		f.nodes[1].expectDeliveredOnce()
	})
}

func TestReceiptsEndWithTheirQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		b.partlyDelivered()
		_, err := b.host.Queues.Delete(t.Context(), b.access, "in", 1, false, false)
		check(t, err)
		if time.Sleep(time.Second); b.hub.DedupEntries() > 0 {
			t.Error("a receipt is left")
		}
	})
}
