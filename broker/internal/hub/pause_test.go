package hub_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// longestPause is for how long a node may be cut off without a loss for its clients.
const longestPause = 10 * time.Second

// pause cuts a node off for some time, calls a function from the start of that time, and waits until the node serves again.
func (f *failover) pause(n *failoverNode, d time.Duration, meanwhile func()) {
	f.Helper()
	f.isolate(n.number)
	over := time.After(d)
	f.takes(d, "the work during the pause", meanwhile)
	<-over
	f.heal()
	f.awaitLeases()
}

// withPausedNode runs a test twice: the node that pauses leads all groups, or none.
func withPausedNode(t *testing.T, test func(f *failover, paused, other *failoverNode)) {
	for name, number := range map[string]int{"leader": 0, "follower": 2} {
		t.Run(name, func(t *testing.T) {
			withMembers(t, 3, func(f *failover) {
				f.nodes[1].hub.Node().HandOver(number != 0)
				test(f, f.nodes[number], f.nodes[1])
			})
		})
	}
}

// expectKept fails if a visitor was asked to yield.
func (f *failover) expectKept(all ...*visitor) {
	f.Helper()
	for i, v := range all {
		if len(v.yielded) > 0 {
			f.Errorf("connection %d has ended", i)
		}
	}
}

func TestPauseKeepsClientsAndTheirMessages(t *testing.T) {
	withPausedNode(t, func(f *failover, paused, other *failoverNode) {
		other.declareWillQueue()
		newTraffic(f).declare("q", false, nil)
		clean, persistent := paused.visit("clean", 0, lastWords("clean", 0)), paused.visit("persistent", 60, lastWords("persistent", 0))
		paused.subscribes(clean.Session, "t", 1)
		paused.subscribes(persistent.Session, "t", 1)
		_, exclusive := paused.listener("mine", nil, "t")
		consumer, held := paused.holding("q")
		remote := other.subscriber("remote", "u", 1)

		inbound, outbound := other.publisher(message.MQTT), clean.publisher(paused)
		outbound.send("amq.topic", "u", durable("out"))
		outbound.send("amq.topic", "w", durable("out"))
		f.pause(paused, longestPause, func() {
			outbound.Flush()
			inbound.send("amq.topic", "t", durable("early"))
			inbound.Flush()
			time.Sleep(5 * time.Second)
			inbound.send("amq.topic", "t", durable("late"))
			inbound.Flush()
			time.Sleep(time.Second)
			if inbound.AllConfirmed() {
				f.Error("a message is confirmed before its clean session has it")
			}
		})
		if refused := slices.Concat(inbound.await(), outbound.await()); len(refused) > 0 {
			f.Errorf("refused: %v", refused)
		}
		consumer.Settle(queue.Accept, hub.Range{From: 1, To: 1})
		time.Sleep(time.Minute)
		for _, s := range []*sink{clean.sink, persistent.sink, exclusive} {
			s.expect(f.T, "early", "late")
		}
		remote.expect(f.T, "out")
		held.expect(f.T, "m")
		f.expectKept(clean, persistent, remote)
		other.expectBodies("heirs", "out")
		other.expectBodies("q")
	})
}

func TestPauseLosesOnlyWhatIsClaimed(t *testing.T) {
	withPausedNode(t, func(f *failover, paused, other *failoverNode) {
		stays := []*visitor{paused.visit("a", 0, nil), paused.visit("b", 60, nil)}
		taken := []*visitor{paused.subscriber("clean", "t", 1), paused.visit("persistent", 60, nil), paused.visit("will", 0, lastWords("will", 0))}
		paused.subscribes(taken[1].Session, "t", 1)
		_, kept := paused.listener("kept", nil, "k")
		_, first := paused.listener("exclusive", nil, "t")
		_, second := paused.listener("durable", nil, "t")
		var takers []*visitor
		f.pause(paused, longestPause, func() {
			f.takes(5*time.Second, "the takeovers", func() {
				takers = []*visitor{other.visit("clean", 0, nil), other.visit("persistent", 60, nil), other.visit("will", 0, nil)}
			})
			f.takes(100*time.Millisecond, "the work of the other nodes", func() {
				_, err := other.exclusive("exclusive", nil)
				check(f.T, err)
				durable := hub.QueueDeclaration{Name: "durable", Spec: object.QueueSpec{Durable: true}, Origin: other.hub.NewOrigin()}
				_, err = other.host.Queues.Declare(f.Context(), other.access, durable)
				check(f.T, err)
				p := takers[1].publisher(other)
				p.once(takers[1].Session, 1, "t", "m")
				p.settle()
				check(f.T, <-release(takers[1].Session, 1))
			})
			if _, err := other.host.Queues.Find(other.access, "kept", 7); errcode.CodeOf(err) != errcode.Locked {
				f.Errorf("a look at an exclusive queue: %v", err)
			}
		})
		for i, v := range taken {
			if len(v.yielded) == 0 || !errors.Is(v.Claim().Err(), hub.ErrClaimLost) {
				f.Errorf("the node serves again, and connection %d has its client id", i)
			}
		}
		time.Sleep(time.Minute)
		f.expectKept(slices.Concat(stays, takers)...)
		f.expectSessions(5)
		takers[1].expect(f.T, "m")
		taken[1].expect(f.T)
		if kept.cancelled || !first.cancelled || !second.cancelled {
			f.Errorf("cancelled: %t, %t and %t", kept.cancelled, first.cancelled, second.cancelled)
		}
		for _, name := range []string{"kept", "exclusive", "durable"} {
			f.expectQueue(name, true, f.nodes...)
		}
	})
}

// The client gives up its connection during the pause, and repeats its message through another node.
func TestPauseVoidsTheRequestsOfAClientThatHasLeft(t *testing.T) {
	withPausedNode(t, func(f *failover, paused, other *failoverNode) {
		listener := other.visit("listener", 60, nil)
		other.subscribes(listener.Session, "t", 2)
		first := paused.visit("c", 60, nil)
		late := first.publisher(paused)
		late.once(first.Session, 1, "t", "once")
		f.pause(paused, longestPause, func() {
			late.Flush()
			first.Claim().Release()
			second := other.visit("c", 60, nil)
			p := second.publisher(other)
			p.once(second.Session, 1, "t", "once")
			p.settle()
			check(f.T, <-release(second.Session, 1))
		})
		time.Sleep(time.Second)
		listener.expect(f.T, "once")
	})
}

func TestRightTakenDuringAPauseHoldsAtTheReturn(t *testing.T) {
	withPausedNode(t, func(f *failover, paused, other *failoverNode) {
		other.bench.user("ann", object.UserLimits{})
		other.bench.user("bob", object.UserLimits{})
		paused.access, other.access = paused.login("ann", "c", "/"), other.login("bob", "", "/")
		v := paused.subscriber("c", "t", 1)
		p := other.publisher(message.MQTT)
		f.pause(paused, longestPause, func() {
			time.Sleep(5 * time.Second)
			p.send("amq.topic", "t", durable("secret"))
			p.Flush()
			_, err := other.put(object.KindPermission, "/", "ann", object.PermissionSpec{Configure: ".*", Write: "^$", Read: "^$"})
			check(f.T, err)
		})
		if _, err := v.publisher(paused).Route([]byte("amq.topic"), []byte("t")); err == nil {
			f.Error("the client may still publish")
		}
		p.await()
		if got := v.deliveries(); len(got) > 0 {
			f.Errorf("the client has got %d messages without its right", len(got))
		}
	})
}

// The leader of a delayed message or a dead letter is cut off just before it sends the message. It loses its shard, but keeps its lease.
func TestMovesOfALeaderThatPausesBrieflyArriveOnce(t *testing.T) {
	for _, length := range []time.Duration{1800 * time.Millisecond, 2600 * time.Millisecond} {
		withMembers(t, 3, func(f *failover) {
			n := f.nodes[1]
			n.hub.Node().HandOver(false)
			n.queue("u", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-dead-letter-exchange": "amq.topic"}})
			v := n.subscriber("c", "t", 1)
			_, exclusive := n.listener("mine", nil, "u")
			p, dying := n.publisher(message.MQTT), durable("dead")
			p.later(time.Second, "amq.topic", "t", durable("due"))
			dying.Expiry = time.Now().Add(500 * time.Millisecond).UnixMilli()
			p.send("", "u", dying)
			p.settle()
			f.loseOf(replication.Parcels, 100)
			time.Sleep(900 * time.Millisecond)
			f.isolate(0)
			f.network.Loses.Store(nil)
			f.pause(f.nodes[0], length, func() {})
			time.Sleep(time.Minute)
			v.expectNow(f.T, "due")
			exclusive.expectNow(f.T, "dead")
		})
	}
}

// The leader of a delayed message is cut off just before it sends the message to a clean session and an exclusive queue.
func TestPauseVoidsTheMovesOfAFormerLeader(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		v := f.nodes[1].subscriber("c", "t", 1)
		_, exclusive := f.nodes[2].listener("mine", nil, "t")
		p := f.nodes[1].publisher(message.MQTT)
		p.later(time.Second, "amq.topic", "t", durable("due"))
		p.settle()
		time.Sleep(900 * time.Millisecond)
		f.pause(f.nodes[0], longestPause, func() { v.expect(f.T, "due") })
		time.Sleep(5 * time.Second)
		v.expect(f.T, "due")
		exclusive.expect(f.T, "due")
	})
}

// The node that has answered PUBREL starts again before the paused node has its completion.
func TestPacketIDIsFreeAfterAPause(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		lost, paused := f.nodes[1], f.nodes[2]
		v := paused.subscriber("subscriber", "t", 2)
		first := lost.visit("c", hub.NeverExpires, nil)
		p := first.publisher(lost)
		p.once(first.Session, 1, "t", "first")
		p.settle()
		f.isolate(paused.number)
		time.Sleep(4 * time.Second)
		check(f.T, <-release(first.Session, 1))
		first.end()
		f.heal()
		f.replace(lost, f.powerOff(lost)).enter()
		f.awaitLeases()

		second := f.nodes[0].visit("c", hub.NeverExpires, nil)
		p = second.publisher(f.nodes[0])
		p.once(second.Session, 1, "t", "second")
		p.settle()
		f.expectKept(v)
		v.expect(f.T, "first", "second")
	})
}

func TestRefusedDeclarationSeizesNoQueue(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		paused, other := f.nodes[2], f.nodes[1]
		unnamed, err := paused.host.Queues.Declare(f.Context(), paused.access, hub.QueueDeclaration{Exclusive: true, Origin: 1})
		check(f.T, err)
		paused.exclusiveQueue("mine", nil, "t")
		f.pause(paused, longestPause, func() {
			time.Sleep(5 * time.Second)
			if _, err := other.exclusive(unnamed.Name(), nil); errcode.CodeOf(err) != errcode.Refused {
				f.Errorf("a declaration with a reserved name: %v", err)
			}
			for _, a := range []object.Arguments{{"x-dead-letter-exchange": 1}, {"x-dead-letter-routing-key": "k"}} {
				d := hub.QueueDeclaration{Name: "mine", Spec: object.QueueSpec{Arguments: a}, Exclusive: true, Origin: other.hub.NewOrigin()}
				if _, err := other.host.Queues.Declare(f.Context(), other.access, d); errcode.CodeOf(err) != errcode.Precondition {
					f.Errorf("a declaration with %v: %v", a, err)
				}
			}
		})
		f.expectQueue(unnamed.Name(), true, f.nodes...)
		f.expectQueue("mine", true, f.nodes...)
	})
}

func TestPausedNodeCountsAsSilent(t *testing.T) {
	withPausedNode(t, func(f *failover, paused, other *failoverNode) {
		for _, n := range f.nodes {
			go n.hub.Node().ServePeers(f.Context(), func(request []byte) []byte { return request }) // ends with the test
		}
		ask := func(answers int, complete bool) {
			f.Helper()
			f.takes(100*time.Millisecond, "a request to the peers", func() {
				if responses, err := other.hub.Node().AskPeers(f.Context(), []byte("?")); len(responses) != answers || (err == nil) != complete {
					f.Errorf("%d responses, want %d: %v", len(responses), answers, err)
				}
			})
		}
		f.pause(paused, longestPause, func() {
			time.Sleep(7 * time.Second)
			ask(1, false)
		})
		ask(2, true)
		f.banish(paused, func() {
			time.Sleep(5 * time.Second)
			ask(1, true)
		})
	})
}

// An idleClient is the handler of a connection that logs in with its first byte, and does nothing else.
type idleClient struct {
	endpoint.Conn
	login *auth.Access
}

func (c *idleClient) HandleInput() error {
	c.In.Take(len(c.In.Unread()))
	if err := c.Enter(c.login, endpoint.ParkedBytes); err != nil {
		return err
	}
	c.Open(0, 0)
	return nil
}

func (*idleClient) HandleStop(error)           {}
func (*idleClient) HandleNotify()              {}
func (*idleClient) HandleWritable()            {}
func (*idleClient) Shrink()                    {}
func (*idleClient) Close(error)                {}
func (*idleClient) Tick(bool)                  {}
func (*idleClient) Identity() (string, string) { return "test", "" }

func TestBanMadeDuringAPauseHoldsAtTheReturn(t *testing.T) {
	withPausedNode(t, func(f *failover, paused, other *failoverNode) {
		other.bench.user("ann", object.UserLimits{})
		e := endpoint.New(endpoint.Options{Hub: paused.hub, Logger: slog.New(slog.DiscardHandler)}, endpoint.Wire{Name: "test"})
		e.Start()
		defer func() { check(f.T, e.Shutdown(context.Background())) }()
		c := &idleClient{login: paused.login("ann", "", "/")}
		near, far := net.Pipe()
		go e.Run(c, far, "", func() {}) // ends with Shutdown at the latest
		_, err := near.Write([]byte{0})
		check(f.T, err)
		hubtest.Patience.Until(f.T, "the client is connected", c.Live)

		f.isolate(paused.number)
		time.Sleep(6 * time.Second)
		ban := object.BanSpec{BanTarget: object.BanTarget{User: "ann"}}
		_, err = other.put(object.KindBan, "", ban.Name(), ban)
		check(f.T, err)
		f.heal()
		for deadline := time.Now().Add(time.Minute); !paused.hub.Node().HasLease() && time.Now().Before(deadline); {
			time.Sleep(time.Millisecond) // much shorter than the endpoint's tick
		}
		if cause := c.End.Cause(); !errors.Is(cause, endpoint.ErrBanned) {
			f.Errorf("the node serves again, and the end of the connection has the cause %v", cause)
		}
	})
}

func TestWaitForAPausedNodeEndsWithTheConnection(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		paused, other := f.nodes[2], f.nodes[1]
		_, exclusive := paused.listener("mine", nil, "t")
		var blockage hub.Blockage
		ended, returned, sent := make(chan struct{}), make(chan struct{}), 0
		p := other.publisher(message.MQTT)
		p.Publisher = other.host.NewPublisher(hub.PublisherOptions{Access: other.access, Encoding: message.MQTT, Ended: ended, Blockage: &blockage})
		f.pause(paused, longestPause, func() {
			f.clients.Go(func() {
				defer close(returned)
				for ; sent < 40 && !syncs.Closed(ended); sent++ {
					p.send("amq.topic", "t", message.Message{Payload: make([]byte, 100<<10)})
					p.Flush()
				}
			})
			time.Sleep(5 * time.Second)
			if blockage.Limit() == 0 {
				f.Error("the publisher does not show as blocked")
			}
			close(ended)
			time.Sleep(100 * time.Millisecond)
			if !syncs.Closed(returned) || blockage.Limit() != 0 {
				f.Error("the publisher waits after the end of its connection")
			}
		})
		f.clients.Wait()
		time.Sleep(time.Second)
		if got := len(exclusive.all()); got != sent {
			f.Errorf("%d of %d messages have arrived", got, sent)
		}
	})
}

// TestRandomPauses has clients publish with QoS 2 to clean sessions and exclusive queues on all nodes, while one node after the other
// pauses. Some publishers move to another node meanwhile, and repeat their message there.
func TestRandomPauses(t *testing.T) {
	forSeeds(t, seedCount(), func(t *testing.T, seed uint64) {
		withMembers(t, 3+2*int(seed%3/2), func(f *failover) {
			f.rng = rand.New(rand.NewPCG(seed, 5))
			newPauses(f).run()
		})
	})
}

// pauses is the state of TestRandomPauses.
type pauses struct {
	*failover
	subscribers []*visitor
	sinks       []*sink // of the subscribers and of the exclusive queues
	senders     []*roamer
	sent        []string
}

// A roamer is a client that publishes with the packet identifier 1, through any node.
type roamer struct {
	*visitor
	name      string
	node      *failoverNode
	publisher *publisher
	body      string // of the message without PUBCOMP; empty for none
}

func newPauses(f *failover) *pauses {
	p := &pauses{failover: f}
	f.nodes[0].declareWillQueue()
	for _, n := range f.nodes {
		n.hub.Node().HandOver(false)
		name := fmt.Sprint(n.number)
		v := n.visit("subscriber"+name, uint32(f.rng.IntN(2)*60), lastWords(name, 0))
		n.subscribes(v.Session, "t", 2)
		_, exclusive := n.listener("exclusive"+name, nil, "t")
		p.subscribers, p.sinks = append(p.subscribers, v), append(p.sinks, v.sink, exclusive)
		r := &roamer{name: "sender" + name}
		r.connect(n)
		p.senders = append(p.senders, r)
	}
	return p
}

func (r *roamer) connect(n *failoverNode) {
	r.node, r.visitor = n, n.visit(r.name, hub.NeverExpires, nil)
	r.publisher = r.visitor.publisher(n)
	if r.body != "" {
		r.publisher.once(r.Session, 1, "t", r.body)
		r.publisher.Flush()
	}
}

// begin routes a message, unless the last one is unfinished.
func (p *pauses) begin(r *roamer) {
	if r.body == "" {
		r.body = fmt.Sprint(len(p.sent))
		p.sent = append(p.sent, r.body)
		r.publisher.once(r.Session, 1, "t", r.body)
	}
}

func (p *pauses) finish(r *roamer) {
	if refused := r.publisher.settle(); len(refused) > 0 {
		p.Fatalf("message %s of %s: %v", r.body, r.name, refused)
	}
	check(p.T, <-release(r.Session, 1))
	r.body = ""
}

func (p *pauses) run() {
	for range 6 {
		p.round(p.anyNode())
	}
	time.Sleep(time.Minute)
	p.expectKept(p.subscribers...)
	p.nodes[0].expectBodies("heirs")
	slices.Sort(p.sent)
	for i, s := range p.sinks {
		s.mu.Lock()
		if got := slices.Sorted(slices.Values(s.bodies)); !slices.Equal(got, p.sent) {
			p.Errorf("receiver %d has %q, want %q", i, got, p.sent)
		}
		s.mu.Unlock()
	}
}

// round pauses one node. Each sender has a message under way, which a part of the cluster may have.
func (p *pauses) round(paused *failoverNode) {
	p.network.SetLatency(time.Millisecond)
	for _, r := range p.senders {
		p.begin(r)
	}
	early := p.rng.IntN(len(p.senders) + 1)
	for _, r := range p.senders[:early] {
		r.publisher.Flush()
	}
	time.Sleep(time.Duration(p.rng.IntN(3000)) * time.Microsecond)
	length := time.Duration(p.rng.IntN(int(longestPause/time.Millisecond))) * time.Millisecond
	var former []*visitor
	p.isolate(paused.number)
	p.clients.Go(func() {
		time.Sleep(length)
		p.heal()
	})
	for _, r := range p.senders[early:] {
		r.publisher.Flush()
	}
	for _, r := range p.senders {
		if to := p.anyNode(); to != paused && p.rng.IntN(2) == 0 {
			former = append(former, r.visitor)
			r.connect(to)
		}
	}
	for _, r := range p.senders {
		p.finish(r)
		p.begin(r)
		p.finish(r)
	}
	p.clients.Wait()
	p.awaitLeases()
	for _, v := range former {
		if len(v.yielded) == 0 {
			p.Errorf("after %v without node %d, a client id has two connections", length, paused.number)
		}
	}
	for _, r := range p.senders {
		p.expectKept(r.visitor)
	}
}
