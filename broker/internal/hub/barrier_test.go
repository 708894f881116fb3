package hub_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// maxBarrier is how long a barrier may wait for a node that does not apply.
const maxBarrier = 3 * time.Second

// shardOf returns the node's replica of the shard of a topic.
func (n *failoverNode) shardOf(topic string) *client.Shard {
	return hub.StateOf(n.host).Store().ShardFor("/", topic)
}

// retain publishes a retained message, and waits for its confirmation.
func (n *failoverNode) retain(topic, payload string) {
	n.Helper()
	p := n.publisher(message.MQTT)
	if p.send("amq.topic", topic, retained(1, payload)); len(p.settle()) > 0 {
		n.Fatalf("%s was refused", payload)
	}
}

// retainedOf returns the payload that the node's replica has for a topic.
func (n *failoverNode) retainedOf(topic string) string {
	if m, _ := n.host.Retained().Visible(topic); m != nil {
		return string(m.Payload)
	}
	return ""
}

func (n *failoverNode) awaitVisible(topic string) {
	n.Helper()
	check(n.T, n.shardOf(topic).AwaitVisible(n.Context()))
}

// starveOf has a node get no messages of the shard of a topic.
func (f *failover) starveOf(n *failoverNode, topic string) {
	f.starved.Store(&replica{hubtest.Address(n.number), uint32(n.hub.GroupFor("/", topic))})
}

// TestBarrierWaitsForNoTick: the shard is so busy that its leader does not announce each commit.
func TestBarrierWaitsForNoTick(t *testing.T) {
	const latency = time.Millisecond
	withMembers(t, 3, func(f *failover) {
		f.network.SetLatency(latency)
		leader, follower := f.nodes[0], f.nodes[1]
		for i := range 60 {
			value := fmt.Sprint(i)
			leader.retain("t", value)
			waited := f.nodes
			switch i % 3 {
			case 0:
				f.takes(2*latency, "a barrier", func() { leader.awaitVisible("t") })
			case 1:
				waited = f.nodes[1:2]
				f.takes(4*latency, "catching up", func() { check(f.T, follower.host.CatchUpRetained(f.Context(), "#")) })
			default:
				waited = f.nodes[1:2]
				time.Sleep(latency / 10)
				index := leader.shardOf("t").AppliedIndex()
				f.takes(2*latency, "an entry", func() { check(f.T, follower.shardOf("t").AwaitApplied(f.Context(), index)) })
			}
			for _, n := range waited {
				if got := n.retainedOf("t"); got != value {
					f.Fatalf("node %d has %q, want %q", n.number, got, value)
				}
			}
		}
	})
}

func TestCallersShareReadsAndRounds(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.network.SetLatency(time.Millisecond)
		var sent atomic.Int64
		f.network.Loses.Store(new(func(_ string, m replication.Message) bool {
			if m.Group.Raft.GetType() == raftpb.MsgReadIndex || m.PeerMessage != nil && m.PeerMessage.Service == replication.Barriers {
				sent.Add(1)
			}
			return false
		}))
		var clients sync.WaitGroup
		for i := range 2000 {
			clients.Go(func() {
				time.Sleep(time.Duration(i) * time.Microsecond)
				check(f.T, f.nodes[1].host.CatchUpRetained(f.Context(), "#"))
				f.nodes[1].awaitVisible(fmt.Sprint(i))
			})
		}
		if clients.Wait(); sent.Load() > 40 {
			f.Errorf("%d messages", sent.Load())
		}
	})
}

func TestSoleMemberWaitsForNothing(t *testing.T) {
	withMembers(t, 1, func(f *failover) {
		n := f.nodes[0]
		n.retain("t", "v")
		f.takes(0, "catching up and a barrier", func() {
			check(f.T, n.host.CatchUpRetained(f.Context(), "#"))
			n.awaitVisible("t")
		})
	})
}

func TestCatchUpOutlastsAnElection(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n := f.nodes[2]
		f.starveOf(n, "t")
		f.nodes[0].retain("t", "v")
		f.heal()
		f.isolate(0)
		if check(f.T, n.host.CatchUpRetained(f.Context(), "t")); n.retainedOf("t") != "v" {
			f.Errorf("the follower has %q", n.retainedOf("t"))
		}
		f.takes(shardrpc.Timeout, "a refusal", func() {
			if err := f.nodes[0].host.CatchUpRetained(f.Context(), "t"); errcode.CodeOf(err) != errcode.Unavailable {
				f.Errorf("the deposed leader: %v", err)
			}
		})
	})
}

// TestNodeThatCannotApplyLosesItsLease: it holds up one barrier, and gets no lease until it has caught up.
func TestNodeThatCannotApplyLosesItsLease(t *testing.T) {
	const away = 10 * time.Second
	for name, disturb := range map[string]func(*failover, *failoverNode){
		"hung disk": func(_ *failover, n *failoverNode) { n.hang(away) },
		"full disk": func(f *failover, n *failoverNode) {
			n.faults.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
			n.faults.Inject(vfstest.Fault{Op: vfstest.OpWrite, Name: ".received", Err: syscall.ENOSPC}) // or a snapshot lets it catch up
			for range 30 {
				f.nodes[0].retain("t", strings.Repeat(" ", 20<<10))
			}
			time.AfterFunc(away, n.faults.Clear)
		},
		"far behind": func(f *failover, n *failoverNode) {
			f.starveOf(n, "t")
			time.AfterFunc(away, f.heal)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withMembers(t, 3, func(f *failover) {
				leader, n := f.nodes[0], f.nodes[2]
				reason := "copy of a shard is behind"
				if name == "hung disk" {
					reason = "disk does not answer"
				}
				disturb(f, n)
				leader.retain("t", "first")
				f.takes(maxBarrier, "the first barrier", func() { leader.awaitVisible("t") })
				for i := range 12 {
					if _, err := n.hub.Node().Outage(); err == nil || !strings.Contains(err.Error(), reason) {
						f.Fatalf("outage: %v", err)
					}
					leader.retain("t", fmt.Sprint(i, strings.Repeat(" ", 20<<10)))
					f.takes(0, "a later barrier", func() { leader.awaitVisible("t") })
					time.Sleep(500 * time.Millisecond)
				}
				leader.retain("t", "last")
				for !n.serves() {
					time.Sleep(time.Millisecond)
				}
				if got := n.retainedOf("t"); got != "last" {
					f.Errorf("the node serves with %.10q", got)
				}
			})
		})
	}
}

// TestNewLeaseWaitsForTheShards: the node falls behind just when it has asked for a lease.
func TestNewLeaseWaitsForTheShards(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		leader, n := f.nodes[0], f.nodes[2]
		f.network.Loses.Store(new(func(_ string, m replication.Message) bool {
			const request = 2
			return m.PeerMessage != nil && m.PeerMessage.Service == replication.Leases && m.PeerMessage.From == n.hub.Node().Member() && m.PeerMessage.Data[0] == request
		}))
		time.Sleep(3300 * time.Millisecond)
		f.starveOf(n, "t")
		leader.retain("t", "v")
		leader.awaitVisible("t")
		f.network.Loses.Store(nil)
		if time.Sleep(2 * time.Second); n.serves() || len(leader.hub.Node().LeaseHolders()) != 3 {
			f.Fatalf("serves: %t; leases of %v", n.serves(), leader.hub.Node().LeaseHolders())
		}
		f.heal()
		f.awaitLeases()
	})
}

// TestSlowNodeKeepsItsLease: each of its writes takes half a second, while barriers follow each other.
func TestSlowNodeKeepsItsLease(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		leader, n := f.nodes[0], f.nodes[2]
		for i := range 12 {
			n.hang(500 * time.Millisecond)
			leader.retain("t", fmt.Sprint(i))
			if leader.awaitVisible("t"); !n.serves() || n.retainedOf("t") != fmt.Sprint(i) {
				f.Fatalf("round %d: serves: %t, has %q", i, n.serves(), n.retainedOf("t"))
			}
			n.faults.Clear()
		}
	})
}

// TestBarrierWaitsForARetainedMessage: no node shows a staged message, and a barrier ends only with its outcome.
func TestBarrierWaitsForARetainedMessage(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		from, reader := f.nodes[1], f.nodes[2]
		from.retain("t", "old")
		f.network.LoseFor(500*time.Millisecond, replication.Requests)
		p := from.publisher(message.MQTT)
		p.send("amq.topic", "t", retained(0, "new"))
		p.Submit()
		if w := from.request("GET /v1/list/retained?vhost=/"); !strings.Contains(w.Body.String(), `"old"`) {
			f.Errorf("before the commit: %s", w.Body)
		}
		reader.awaitVisible("other")
		if check(f.T, reader.host.CatchUpRetained(f.Context(), "t")); reader.retainedOf("t") != "new" {
			f.Errorf("after the barrier: %q", reader.retainedOf("t"))
		}
	})
}

func TestAdminAPIFindsRetainedMessagesOnALaggingNode(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		for _, c := range []struct{ line, want, left string }{
			{"GET /v1/list/retained?vhost=/", `"v"`, "v"},
			{"DELETE /v1/retained?vhost=/&filter=a/1", `"messages":1`, ""},
			{"DELETE /v1/retained?vhost=/&filter=a/%2B", `"messages":1`, ""},
		} {
			f.starveOf(f.nodes[2], "a/1")
			f.nodes[0].retain("a/1", "v")
			time.AfterFunc(300*time.Millisecond, f.heal)
			if w := f.nodes[2].request(c.line); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), c.want) {
				f.Errorf("%s: %d %s", c.line, w.Code, w.Body)
			}
			if got := f.nodes[0].retainedOf("a/1"); got != c.left {
				f.Errorf("%s leaves %q", c.line, got)
			}
			f.nodes[0].retain("a/1", "")
			f.nodes[0].awaitVisible("a/1")
		}
	})
}
