package member

import (
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata/liveness"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A member of a cluster has the leader of the metadata make its changes (package metarpc), and reads its own copy of the catalogue. It
// answers a client only with what every node with a lease has installed, so no later answer of another node contradicts it.

const (
	// passwordTimeout is the time that a change has for each user beside liveness.Timeout: passwords are slow to hash.
	passwordTimeout = time.Second / 2
	// lockedTimeout is the time in which a conditional deletion must be made. A shard's leader of an earlier version ignores its claim,
	// and ends the lock of the queue after five seconds.
	lockedTimeout = 4 * time.Second
)

// Submit applies a request. When it returns, the change is durable and in force on every node that serves clients.
func (n *Node) Submit(ctx context.Context, r metadata.Request) ([]object.Result, error) {
	if n.keeper == nil {
		r.Client = false // its catalogue has no transient objects
		return n.metadata.Apply(ctx, r)
	}
	timeout := liveness.Timeout
	for _, c := range r.Changes {
		if err := catalog.CheckForm(c); err != nil { // JSON would not bring it to the leader as it is
			return nil, errcode.Errorf(errcode.Precondition, "%v", err)
		}
		if c.Kind == object.KindUser {
			timeout += passwordTimeout
		}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if r.Lease != 0 {
		timeout = lockedTimeout
	}
	call, endCall := context.WithTimeout(ctx, timeout)
	defer endCall()
	results, revision, err := n.relay.Apply(call, r)
	if err != nil {
		return nil, err
	}
	if err := n.keeper.AwaitVisible(ctx, revision); errcode.CodeOf(err) == errcode.Unavailable {
		return nil, errcode.Errorf(errcode.Unavailable, "the change is stored, but not in force everywhere: %v", err)
	} else if err != nil {
		return nil, err
	}
	return results, nil
}
