package hub_test

import (
	"errors"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
)

// These tests are about what the former holder of a claim does to clean sessions, whose messages pass no log and so no fence.

// linger is visit for a connection that is slow to end: it does not yield.
func (n *failoverNode) linger(client string) *visitor {
	n.Helper()
	v := &visitor{sink: newSink()}
	var err error
	v.Session, _, err = n.host.OpenSession(n.Context(), hub.SessionOptions{
		ClientID: client, Expiry: hub.NeverExpires, Access: n.access, Sink: v.sink, Origin: n.hub.NewOrigin(), Limit: 100,
	})
	check(n.T, err)
	v.end = func() {
		v.Close(n.Context()) //nolint:errcheck // the claim is lost
		v.Release()
	}
	return v
}

// TestLateCompletionOfAFormerHolder: a node handles a PUBREL under its next lease. The packet identifier is that of another message by then.
func TestLateCompletionOfAFormerHolder(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		others := []*visitor{f.nodes[0].subscriber("a", "t", 2), f.nodes[1].subscriber("b", "t", 2)}
		first := f.nodes[2].linger("c")
		defer first.end()
		p := first.publisher(f.nodes[2])
		p.once(first.Session, 1, "t", "old")
		p.settle()
		f.isolate(2)

		second := f.nodes[1].visit("c", hub.NeverExpires, nil)
		check(f.T, <-release(second.Session, 1))
		f.heal()
		f.awaitLeases()
		own := f.nodes[2].subscriber("d", "t", 2)
		p = second.publisher(f.nodes[1])
		p.once(second.Session, 1, "t", "new")
		p.settle()

		if err := <-release(first.Session, 1); err == nil {
			f.Error("the late PUBREL succeeds")
		}
		p.once(second.Session, 1, "t", "new")
		p.once(second.Session, 2, "t", "last")
		p.settle()
		for _, v := range others {
			v.expect(f.T, "old", "new", "last")
		}
		own.expect(f.T, "new", "last")
	})
}

// TestLateBatchOfAFormerHolder: a batch begins under one lease, and gets a further message under the next. The client has completed that
// message elsewhere by then.
func TestLateBatchOfAFormerHolder(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		other := f.nodes[0].subscriber("a", "t", 2)
		first := f.nodes[2].linger("c")
		defer first.end()
		late := first.publisher(f.nodes[2])
		late.once(first.Session, 1, "unheard", "begins the batch")
		f.isolate(2)

		second := f.nodes[1].visit("c", hub.NeverExpires, nil)
		f.heal()
		f.awaitLeases()
		own := f.nodes[2].subscriber("d", "t", 2)
		p := second.publisher(f.nodes[1])
		p.once(second.Session, 2, "t", "once")
		p.settle()
		check(f.T, <-release(second.Session, 2))

		late.once(first.Session, 2, "t", "once")
		late.Flush()
		if refused := late.await(); len(refused) != 2 || !errors.Is(refused[1].Err, hub.ErrClaimLost) {
			f.Errorf("refused: %v", refused)
		}
		p.once(second.Session, 2, "t", "next")
		p.settle()
		other.expect(f.T, "once", "next")
		own.expect(f.T, "once", "next")
	})
}

// TestTakeoverWaitsForCompletions: a completion that arrived later would remove the key of the next holder's message.
func TestTakeoverWaitsForCompletions(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		const delay = 500 * time.Millisecond
		first := f.nodes[2].visit("c", hub.NeverExpires, nil)
		f.loseOf(replication.Parcels, 100)
		began := time.Now()
		time.AfterFunc(delay, func() { f.loses.Store(nil) })
		completed := release(first.Session, 1)
		f.nodes[1].visit("c", hub.NeverExpires, nil)
		if waited := time.Since(began); waited < delay {
			f.Errorf("the next connection has the session after %v, while a completion is on its way", waited)
		}
		check(f.T, <-completed)
	})
}
