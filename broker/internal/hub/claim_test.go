package hub_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A visitor is an MQTT connection to a member of a cluster, which ends when it is asked to.
type visitor struct {
	*hub.Session
	*sink
	present bool
	yielded chan bool // gets whether the claim is lost
	end     func()    // without DISCONNECT
}

func (n *failoverNode) visit(client string, expiry uint32, w *hub.Will) *visitor {
	n.Helper()
	v, err := n.tryVisit(client, expiry, w)
	check(n.T, err)
	return v
}

func (n *failoverNode) tryVisit(client string, expiry uint32, w *hub.Will) (*visitor, error) {
	v, opened := &visitor{sink: newSink(), yielded: make(chan bool, 1)}, make(chan struct{})
	defer close(opened)
	v.end = sync.OnceFunc(func() {
		if v.Session == nil {
			return
		}
		v.Close(n.Context()) //nolint:errcheck // the next holder does the rest
		v.TriggerWill()      //nolint:errcheck // likewise
		v.Release()
	})
	var once sync.Once
	yield := func(lost bool) {
		once.Do(func() {
			v.yielded <- lost
			go func() { <-opened; v.end() }()
		})
	}
	var err error
	v.Session, v.present, err = n.host.OpenSession(n.Context(), hub.SessionOptions{
		ClientID: client, Expiry: expiry, Access: n.access, Sink: v.sink, Origin: n.hub.NewOrigin(), Limit: 100, Will: w, Yield: yield,
	})
	if err == nil {
		v.Resume()
	}
	return v, err
}

func (v *visitor) publisher(n *failoverNode) *publisher {
	p := n.publisher(message.MQTT)
	p.SetClaim(v.Claim())
	return p
}

func lastWords(body string, delay time.Duration) *hub.Will {
	m := durable(body)
	m.Exchange, m.Key, m.Encoding, m.Owned = "amq.topic", "w", message.MQTT, true
	return &hub.Will{Message: &m, Delay: delay.Milliseconds()}
}

// TestSessionMovesWithItsExchanges: the next connection gets PUBREL for what the client has received, and the rest again, with the same
// packet identifiers. A message that the client repeats is stored once.
func TestSessionMovesWithItsExchanges(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		first := f.nodes[1].visit("c", hub.NeverExpires, nil)
		f.nodes[1].subscribes(first.Session, "t", 2)
		p := first.publisher(f.nodes[1])
		p.once(first.Session, 1, "t", "received")
		p.once(first.Session, 2, "t", "sent")
		p.settle()
		first.expect(f.T, "received", "sent")
		f.lead(f.nodes[1])
		check(f.T, errors.Join(<-received(first.Session, 1, 1), <-release(first.Session, 1)))
		f.lead(f.nodes[0])

		second := f.nodes[2].visit("c", hub.NeverExpires, nil)
		if lost := <-first.yielded; lost || !second.present || second.HasPacketID(1) || !second.HasPacketID(2) {
			f.Fatalf("lost %v, present %v, packets %v and %v", lost, second.present, second.HasPacketID(1), second.HasPacketID(2))
		}
		p = second.publisher(f.nodes[2])
		p.once(second.Session, 2, "t", "sent")
		p.once(second.Session, 1, "t", "next")
		p.settle()
		second.expect(f.T, "received", "sent", "next")
		if got := second.got; !got[0].Received || got[1].Received || !got[1].Returned || got[1].ID != first.got[1].ID || got[2].Returned {
			f.Errorf("deliveries %+v", got)
		}
	})
}

// TestLateMessageOfAFormerHolder: a node that was cut off sends its requests again under its next lease. The client has completed
// the exchange elsewhere by then.
func TestLateMessageOfAFormerHolder(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		listener := f.nodes[0].visit("listener", 0, nil)
		f.nodes[0].subscribes(listener.Session, "t", 2)
		first := f.nodes[2].visit("c", hub.NeverExpires, nil)
		late := first.publisher(f.nodes[2])
		late.once(first.Session, 1, "t", "once")
		f.isolate(2)
		late.Flush()

		var second *visitor
		f.takes(3*time.Second, "the takeover", func() { second = f.nodes[1].visit("c", hub.NeverExpires, nil) })
		p := second.publisher(f.nodes[1])
		p.once(second.Session, 1, "t", "once")
		p.settle()
		check(f.T, <-release(second.Session, 1))

		f.heal()
		if refused := late.await(); len(refused) != 1 || !errors.Is(refused[0].Err, hub.ErrClaimLost) || !<-first.yielded {
			f.Errorf("refused: %v", refused)
		}
		p.once(second.Session, 1, "t", "last")
		p.settle()
		listener.expect(f.T, "once", "last")
		if len(second.yielded) > 0 {
			f.Error("the second connection has ended")
		}
	})
}

func TestWillsOfALostNode(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.nodes[0].declareWillQueue()
		f.nodes[0].visit("clean", 0, lastWords("clean", time.Hour))
		f.nodes[0].visit("delayed", 60, lastWords("delayed", 10*time.Second))
		f.nodes[0].visit("returns", 60, lastWords("returns", 10*time.Second))
		f.nodes[1].visit("stays", 0, lastWords("stays", 0))
		f.nodes[1].hub.Node().HandOver(false)
		f.nodes[2].hub.Node().HandOver(false)
		f.kill(f.nodes[0])
		n := f.nodes[2]
		time.Sleep(visibility.AbsenceTimeout)
		if len(n.bodies("heirs")) > 0 {
			f.Error("a will is published although its node may only pause")
		}
		for _, step := range []struct {
			after    time.Duration
			wills    []string
			sessions int
		}{{4 * time.Second, []string{"clean"}, 3}, {10 * time.Second, []string{"clean", "delayed"}, 3}, {time.Minute, []string{"clean", "delayed"}, 2}} {
			time.Sleep(step.after)
			if wills, sessions := n.bodies("heirs"), n.hub.SessionCount(); !slices.Equal(wills, step.wills) || sessions != step.sessions {
				f.Fatalf("wills %q and %d sessions, want %+v", wills, sessions, step)
			}
			n.visit("returns", 600, nil).end()
		}
	})
}

// TestSessionsOutlastTransfers: no timer of a connected session runs, and that of another one does not begin anew.
func TestSessionsOutlastTransfers(t *testing.T) {
	withTraffic(t, func(t *traffic) {
		t.nodes[0].declareWillQueue()
		var all []*visitor
		for i := range 6 {
			all = append(all, t.nodes[i%3].visit(fmt.Sprint("c", i), uint32(i%2*2), lastWords("will", 0)))
			t.nodes[i%3].visit(fmt.Sprint("away", i), 8, nil).end()
		}
		t.transferAll(10 * time.Second)
		for _, n := range t.nodes {
			if got := n.hub.SessionCount(); got != len(all) || slices.ContainsFunc(all, func(v *visitor) bool { return len(v.yielded) > 0 }) {
				t.Errorf("node %d has %d sessions, or a connection has ended", n.number, got)
			}
		}
		if wills := t.nodes[0].bodies("heirs"); len(wills) > 0 {
			t.Errorf("wills %q", wills)
		}
	})
}

// TestSharedMessagesOutliveTheirMember: it leaves while messages come through another node, or is lost with its node.
func TestSharedMessagesOutliveTheirMember(t *testing.T) {
	for name, leaves := range map[string]func(*failover, *visitor){
		"disconnects": func(_ *failover, v *visitor) { v.end() },
		"lost":        func(f *failover, _ *visitor) { f.kill(f.nodes[2]) },
	} {
		t.Run(name, func(t *testing.T) {
			withMembers(t, 3, func(f *failover) {
				f.network.SetLatency(3 * time.Millisecond)
				stays, goes := f.nodes[0].visit("stays", 0, nil), f.nodes[2].visit("goes", 0, nil)
				f.nodes[0].subscribes(stays.Session, "$share/g/t", 1)
				f.nodes[2].subscribes(goes.Session, "$share/g/t", 1)
				p, leaving := f.nodes[1].publisher(message.MQTT), new(sync.WaitGroup)
				for i := range 80 {
					if i == 20 {
						leaving.Go(func() { leaves(f, goes) })
					}
					p.send("amq.topic", "t", durable(fmt.Sprint(i)))
					p.Flush()
					time.Sleep(time.Millisecond)
				}
				leaving.Wait()
				time.Sleep(tenureTime)
				synctest.Wait()
				if got := slices.Compact(slices.Sorted(slices.Values(stays.bodies))); len(p.await()) > 0 || len(got) != 80 || len(stays.bodies) != 80 {
					f.Errorf("the other member has %d messages, %d different ones", len(stays.bodies), len(got))
				}
			})
		})
	}
}

func TestOneNodeGivesAnExclusiveSubscription(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.network.SetLatency(3 * time.Millisecond)
		owners := make(chan *visitor, len(f.nodes))
		var all sync.WaitGroup
		for i, n := range f.nodes {
			v := n.visit(fmt.Sprint("c", i), 0, nil)
			all.Go(func() {
				time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
				if err := v.Reserve("t"); err == nil {
					n.subscribes(v.Session, "$exclusive/t", 1)
					owners <- v
				} else if errcode.CodeOf(err) != errcode.TooMany {
					f.Error(err)
				}
			})
		}
		all.Wait()
		late := f.nodes[1].visit("late", 0, nil)
		if len(owners) != 1 || late.Reserve("t") == nil {
			f.Fatalf("%d owners, or one more", len(owners))
		}
		(<-owners).end()
		check(f.T, late.Reserve("t"))
	})
}

// TestTakeoversAmongLostPeerMessages: of connections that come to all nodes at once, one is left, and it gets the messages.
func TestTakeoversAmongLostPeerMessages(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		first := f.nodes[0].visit("c", 60, nil)
		f.nodes[0].subscribes(first.Session, "t", 1)
		f.loseOf(replication.Claims, 50)
		all := make([]*visitor, 6)
		var coming sync.WaitGroup
		for i := range all {
			coming.Go(func() { all[i] = f.nodes[i%3].visit("c", 60, nil) })
		}
		coming.Wait()
		all = slices.DeleteFunc(append(all, first), func(v *visitor) bool { return len(v.yielded) > 0 })
		if len(all) != 1 {
			f.Fatalf("%d connections are left", len(all))
		}
		p := f.nodes[1].publisher(message.MQTT)
		p.send("amq.topic", "t", durable("m"))
		p.settle()
		all[0].expect(f.T, "m")
		all[0].Settle(queue.Accept, hub.Range{From: 1, To: 1})
	})
}

// TestSharedMessagesOfAFormerMemberOutliveRestarts: the node that ends the session knows the subscription from its log or a checkpoint alone.
func TestSharedMessagesOfAFormerMemberOutliveRestarts(t *testing.T) {
	for name, filler := range map[string]int{"log": 0, "checkpoint": 300} {
		t.Run(name, func(t *testing.T) {
			withMembers(t, 3, func(f *failover) {
				n := f.nodes[0]
				stays, goes := n.visit("stays", 3600, nil), n.visit("goes", 3600, nil)
				n.subscribes(goes.Session, "$share/g/t", 1)
				p := n.publisher(message.MQTT)
				p.send("amq.topic", "t", durable("job"))
				p.Flush()
				p.await()
				n.subscribes(stays.Session, "$share/g/t", 1)
				_, err := goes.Unsubscribe(f.Context(), []string{"$share/g/t"})
				check(f.T, err)
				for range filler {
					n.subscribes(goes.Session, strings.Repeat("x", 4000), 1)
					_, err := goes.Unsubscribe(f.Context(), []string{strings.Repeat("x", 4000)})
					check(f.T, err)
				}
				stays.end()
				goes.end()
				for _, old := range slices.Clone(f.nodes) {
					time.Sleep(5 * time.Second)
					f.replace(old, f.powerOff(old), func(o *hub.Options) { o.Peers.Join = true }).enter()
				}
				time.Sleep(5 * time.Second)
				stays = f.nodes[1].visit("stays", 3600, nil)
				f.nodes[2].visit("goes", 0, nil).end()
				time.Sleep(time.Second)
				synctest.Wait()
				if !slices.Equal(stays.bodies, []string{"job"}) {
					f.Errorf("the other member has %q", stays.bodies)
				}
			})
		})
	}
}

// TestOwnerRepeatsAnExclusiveSubscription: another client is trying to get it at that moment.
func TestOwnerRepeatsAnExclusiveSubscription(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		owner := f.nodes[1].visit("owner", 0, nil)
		check(f.T, owner.Reserve("t"))
		f.nodes[1].subscribes(owner.Session, "$exclusive/t", 1)
		trying, err := f.nodes[2].host.Claim(f.Context(), "exclusive\x00t", hub.ClaimOptions{})
		check(f.T, err)
		defer trying.Release()
		check(f.T, owner.Reserve("t"))
	})
}
