package shard_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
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
