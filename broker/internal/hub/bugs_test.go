//go:build faults

package hub_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
)

// TestReplayInjectedBugs: the comparison of digests notices each broken promise within 20 seeds.
func TestReplayInjectedBugs(t *testing.T) {
	for name, broken := range map[string]*bool{
		"TTL computed at apply":                 &bugs.ExpiryAtApply,
		"commands for an unknown queue ignored": &bugs.IgnoreUnknownQueues,
		"capture with work in flight":           &bugs.CaptureInFlight,
	} {
		t.Run(name, func(t *testing.T) {
			*broken = true
			defer func() { *broken = false }()
			found := digests.ExpectDifference(t)
			for seed := uint64(1); seed <= 20; seed++ {
				if synctest.Test(t, func(t *testing.T) { newStore(t, seed).run(*replaySteps, found) }); found() {
					t.Log("found with seed", seed)
					return
				}
			}
			t.Error("20 seeds found no difference")
		})
	}
}

// TestDifferenceInABigStateIsFoundAtOnce: the whole state is compared seldom then, but the parts that an entry names always are.
func TestDifferenceInABigStateIsFoundAtOnce(t *testing.T) {
	bugs.ExpiryAtApply = true
	defer func() { bugs.ExpiryAtApply = false }()
	found := digests.ExpectDifference(t)
	synctest.Test(t, func(t *testing.T) {
		c := small()
		c.Storage.Shards = 1
		b := open(t, vfs.NewMemory(), c)
		b.queue("big", object.QueueSpec{Durable: true})
		b.queue("ttl", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-message-ttl": 1000}})
		p := b.publisher(message.AMQP091)
		p.fill("big", 20_000, durable("x"))
		for _, name := range []string{"big", "big", "ttl"} {
			p.send("", name, durable("x"))
			p.settle()
			if synctest.Wait(); found() != (name == "ttl") {
				t.Errorf("after a message for %s: found a difference: %t", name, found())
			}
		}
	})
}

// TestFailoverInjectedBugs: TestFailover notices each broken promise within 20 seeds.
func TestFailoverInjectedBugs(t *testing.T) {
	for name, broken := range map[string]*bool{
		"a deposed leader keeps its queues": &bugs.KeepQueuesWhenDeposed,
		"decide accepted after abort":       &bugs.DecideAfterAbort,
	} {
		t.Run(name, func(t *testing.T) {
			*broken = true
			defer func() { *broken = false }()
			var violated atomic.Bool
			differs := digests.ExpectDifference(t)
			found := func() bool { return differs() || violated.Load() }
			for seed := uint64(1); seed <= 20; seed++ {
				synctest.Test(t, func(t *testing.T) { newFailover(t, seed, func(string) { violated.Store(true) }).run(found) })
				if found() {
					t.Log("found with seed", seed)
					return
				}
			}
			t.Error("20 seeds found no fault")
		})
	}
}
