package shard_test

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestDeclareQueueWhoseRemovalFailed: an unused queue that could not be removed goes when that is tried again, unless it was declared
// in between.
func TestDeclareQueueWhoseRemovalFailed(t *testing.T) {
	for _, again := range []bool{true, false} {
		for _, durable := range []bool{true, false} {
			b := &bench{T: t, fs: vfs.NewMemory()}
			b.open()
			spec := object.QueueSpec{Durable: durable, AutoDelete: true}
			q := b.declare("q", spec)
			shard.Spare(q.Unwrap(), true)
			c, err := b.host.Queues.Consume(b.access, "q", client.ConsumerOptions{Sink: noSink{}})
			if err != nil {
				t.Fatal(err)
			}
			c.Close()
			q.AwaitRemoval()
			if again && b.declare("q", spec) != q {
				t.Error("the queue went although its removal waits")
			}
			shard.Spare(q.Unwrap(), false)
			q.AwaitRemoval()
			if _, err := b.host.Queues.Get("q", 1); (err == nil) != again {
				t.Errorf("durable %v, declared again %v: %v", durable, again, err)
			}
		}
	}
}
