package shard_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestRebuildServesTheGroup: ticks and votes wait for a slice of the log, and not for all of it.
func TestRebuildServesTheGroup(t *testing.T) {
	forwarding(t, func(b *bench) {
		const count, size = 40, 4 << 10
		q := b.autoDelete()
		for range count {
			b.publish("q", strings.Repeat("x", size), 0)
		}
		synctest.Wait() // no shard replays an entry while the hook is set
		longest, total, err := shard.WaitsInRebuild(q.Shard().Shard)
		if err != nil || total < count*size || longest > total/2 {
			t.Errorf("the group has waited for %d of %d bytes: %v", longest, total, err)
		}
	})
}

// TestRebuildOfAWorkQueueHasSteps: the group is served while the trees are built, and finds the references of all items each time.
func TestRebuildOfAWorkQueueHasSteps(t *testing.T) {
	forwarding(t, func(b *bench) {
		const count, maxStep = 3000, 512
		spec := object.QueueSpec{Durable: true, Arguments: object.Arguments{object.ExclusiveGroups: true}}
		q, err := b.host.Queues.Declare(b.Context(), b.access, hub.QueueDeclaration{Name: "q", Spec: spec})
		if err != nil {
			b.Fatal(err)
		}
		for range count {
			b.publish("q", "x", 0)
		}
		synctest.Wait()
		s, built := q.Shard().Shard, 0
		err = shard.WatchRebuild(s, func() {
			ready := q.Unwrap().Items().Ready()
			if ready > built+maxStep {
				b.Errorf("one step has restored %d items", ready-built)
			}
			if err := s.Group().Entries.Audit(); err != nil {
				b.Error(err)
			}
			built = ready
		})
		if err != nil || built != count || q.Stats().Ready != count {
			b.Errorf("the last step has seen %d items, and the queue has %d: %v", built, q.Stats().Ready, err)
		}
	})
}
