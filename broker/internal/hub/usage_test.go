package hub_test

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// withThreeNodes runs a test on a settled cluster, whose first node has the queues and sessions of the ledger.
func withThreeNodes(t *testing.T, test func(f *failover, a, b, c *failoverNode)) {
	withSeeds(t, func(f *failover) {
		f.found()
		f.resizeInOrder(3, func() {})
		test(f, f.nodes[0], f.nodes[1], f.nodes[2])
	})
}

// expectConnect connects a user to the virtual host "/", and returns the function that disconnects it.
func (b *bench) expectConnect(user string, admitted bool) (disconnect func()) {
	b.Helper()
	access := b.login(user, "", "/")
	v, err := b.hub.Connect(access)
	if admitted && err != nil || !admitted && errcode.CodeOf(err) != errcode.TooMany {
		b.Fatalf("%s connects: %v", user, err)
	}
	return func() { v.Disconnect(access) }
}

func TestLimitsCountAllNodes(t *testing.T) {
	withThreeNodes(t, func(f *failover, a, b, c *failoverNode) {
		const reported = 50 * time.Millisecond
		a.bench.user("ann", object.UserLimits{MaxConnections: 1, User: object.Rate{MessagesPerSecond: 10}})
		a.bench.user("bob", object.UserLimits{})
		root, err := object.New(object.KindVirtualHost, "", "/", object.VirtualHostSpec{MaxConnections: 2})
		check(f.T, err)
		_, err = a.hub.Apply(f.Context(), "", []object.Change{{Object: root}}, hub.ApplyOptions{})
		check(f.T, err)
		time.Sleep(time.Second)

		disconnect := a.expectConnect("ann", true)
		time.Sleep(reported)
		b.expectConnect("ann", false)
		disconnect()
		b.expectConnect("ann", true) // before the report has come
		c.expectConnect("bob", true)
		time.Sleep(reported)
		a.expectConnect("bob", false)

		b.paced("ann", "").expect(10, "x", 0, "10 in 0s")
		time.Sleep(300 * time.Millisecond)
		if _, took, _ := a.paced("ann", "").send(10, "x", 0); took < 600*time.Millisecond {
			f.Errorf("a second burst on another node takes %v", took)
		}

		f.isolate(b.number)
		time.Sleep(5 * time.Second)
		a.expectConnect("ann", true)
		f.heal()
	})
}

// TestAlarmsOfFullDisks: one full disk stops the publishers of its own node, and two those of all.
func TestAlarmsOfFullDisks(t *testing.T) {
	withThreeNodes(t, func(f *failover, a, b, c *failoverNode) {
		a.queue("ballast", object.QueueSpec{Durable: true})
		p := a.publisher(message.AMQP091)
		fill := func(n *failoverNode, want ...string) {
			n.faults.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
			hubtest.Patience.Until(f.T, "the disk is full", func() bool {
				p.send("", "ballast", durable(strings.Repeat(".", 4<<10)))
				p.Submit()
				return n.hub.Node().DiskFull()
			})
			time.Sleep(3 * time.Second)
			if got := []string{a.hub.Storage().Alarm(), b.hub.Storage().Alarm(), c.hub.Storage().Alarm()}; !slices.Equal(got, want) {
				f.Errorf("the alarms are %q, want %q", got, want)
			}
		}
		fill(c, "", "", "low on disk")
		if got := a.hub.Node().FullNodes(); a.hub.Node().OthersHaveRoom() || !c.hub.Node().OthersHaveRoom() || !slices.Equal(got, []string{c.hub.Node().NodeName()}) {
			f.Errorf("the full nodes are %q; the others have room: %v", got, c.hub.Node().OthersHaveRoom())
		}
		fill(b, "low on disk on other nodes of the cluster", "low on disk", "low on disk")
		if c.hub.Node().OthersHaveRoom() {
			f.Error("one of three members counts as enough room")
		}
		b.faults.Clear()
		c.faults.Clear()
		hubtest.Patience.Until(f.T, "the alarms end", func() bool { return a.hub.Storage().Alarm()+b.hub.Storage().Alarm()+c.hub.Storage().Alarm() == "" })
		p.await()
	})
}

func TestPasswordIsVerifiedOnce(t *testing.T) {
	withThreeNodes(t, func(f *failover, a, b, c *failoverNode) {
		a.bench.user("ann", object.UserLimits{})
		a.login("ann", "", "/")
		c.close()
		c = f.replace(c, c.disk)
		time.Sleep(5 * time.Second)
		for _, n := range []*failoverNode{b, c} {
			if n.login("ann", "", "/"); n.hub.Authority().Verifications() != 0 {
				f.Errorf("node %d has verified the password again", n.number)
			}
		}

		old := a.hub.Authority().Proof("ann")
		changed, err := object.New(object.KindUser, "", "ann", object.UserSpec{Password: "new"})
		check(f.T, err)
		_, err = b.hub.Apply(f.Context(), "", []object.Change{{Object: changed}}, hub.ApplyOptions{})
		check(f.T, err)
		b.hub.Authority().AddProof("ann", *old) // a late report
		if _, err := b.hub.Authority().Authenticate(f.Context(), auth.Credentials{User: "ann", Password: "ann"}); !errors.Is(err, auth.ErrCredentials) {
			f.Errorf("the former password: %v", err)
		}
	})
}

func TestClockSkewIsShown(t *testing.T) {
	withThreeNodes(t, func(f *failover, a, b, c *failoverNode) {
		const skew = 700 * time.Millisecond
		c.close()
		c = f.replace(c, c.disk, func(o *hub.Options) { o.Now = func() int64 { return time.Now().Add(skew).UnixMilli() } })
		time.Sleep(3 * time.Second)
		got := []time.Duration{a.hub.Node().ClockAhead(b.hub.Node().Member()), a.hub.Node().ClockAhead(c.hub.Node().Member()), c.hub.Node().ClockAhead(a.hub.Node().Member())}
		if !slices.Equal(got, []time.Duration{0, skew, -skew}) {
			f.Errorf("the clocks differ by %v", got)
		}
	})
}

// TestTakeoverBeforeTheReplicaKnows: the count of a connection may reach a node before the claim of its session does.
func TestTakeoverBeforeTheReplicaKnows(t *testing.T) {
	withThreeNodes(t, func(f *failover, a, b, _ *failoverNode) {
		a.bench.user("ann", object.UserLimits{MaxConnections: 1})
		f.lead(a)
		f.starved.Store(&replica{hubtest.Address(b.number), uint32(a.hub.GroupFor("/", "pump"))})
		a.access = a.login("ann", "pump", "/")
		_, err := a.hub.Connect(a.access)
		check(f.T, err)
		a.session("pump", false, newSink())
		time.Sleep(50 * time.Millisecond)
		time.AfterFunc(300*time.Millisecond, f.heal)
		if _, err := b.hub.Connect(b.login("ann", "pump", "/")); err != nil {
			f.Errorf("the takeover is refused: %v", err)
		}
	})
}
