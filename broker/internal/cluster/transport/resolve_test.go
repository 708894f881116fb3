package transport

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

func TestSlowLookup(t *testing.T) {
	withPipes(t, func(t *testing.T, n *pipeNetwork) {
		const slow = 13 * time.Second
		var ip atomic.Value
		n.lookup = func(ctx context.Context, _ string) ([]string, error) {
			if !syncs.Sleep(slow, ctx.Done()) {
				return nil, ctx.Err()
			}
			return []string{ip.Load().(string)}, nil
		}
		a, _ := n.start("a:1")
		startAt := func(at string) *testNode {
			b, host := n.start("b:1")
			n.hosts.Store(at+":1", host)
			ip.Store(at)
			return b
		}
		expectAfter := func(d time.Duration, what string) {
			t.Helper()
			a.Send("b:1", peerMessage(replication.Calls, nil))
			if elapse(d); !a.State("b:1").Connected {
				t.Fatalf("%s: no link after %s: %v", what, d, a.State("b:1").Err)
			}
		}
		b := startAt("192.0.2.1")
		expectAfter(slow+time.Second, "the first lookup")
		must.Succeed(t, b.Close())
		b = startAt("192.0.2.1")
		expectAfter(time.Second, "a restart at the known address")
		must.Succeed(t, b.Close())
		startAt("192.0.2.2")
		expectAfter(slow+time.Second, "a restart at another address")
	})
}
