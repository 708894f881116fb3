package hub_test

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestJoiningMemberAwaitsTheUsers: a new member is in its own roster while it lacks the users.
func TestJoiningMemberAwaitsTheUsers(t *testing.T) {
	withSeeds(t, func(f *failover) {
		first := f.open(0, vfstest.NewCrash(), founds)
		f.nodes = []*failoverNode{first}
		f.resize(3, func() {})
		f.lead(first)
		joined := f.nodes[1]
		f.starved.Store(&replica{hubtest.Address(joined.number), 0})
		first.bench.user("ann", object.UserLimits{})

		ctx, cancel := context.WithTimeout(f.Context(), 3*time.Second)
		defer cancel()
		if err := joined.hub.Node().AwaitCatalogue(ctx); !errors.Is(err, context.DeadlineExceeded) {
			f.Fatalf("the wait of a member without the users has ended with %v", err)
		}
		f.heal()
		check(f.T, joined.hub.Node().AwaitCatalogue(f.Context()))
		joined.login("ann", "", "/")
		guest := auth.Credentials{User: "guest", Password: "guest", Peer: netip.MustParseAddr("127.0.0.1")}
		if _, err := joined.hub.Authority().Authenticate(f.Context(), guest); err == nil {
			f.Error("guest is admitted")
		}

		disk := f.powerOff(joined)
		f.isolate(joined.number)
		check(f.T, f.replace(joined, disk).hub.Node().AwaitCatalogue(ctx)) // a restart needs no quorum
		f.heal()
	})
}
