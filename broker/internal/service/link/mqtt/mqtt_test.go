package mqtt

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/dial"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/stream"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

// A peer is a scripted broker behind pipes. It accepts each connection with its connack, and grants each subscription.
type peer struct {
	*testing.T
	end.End
	version      packet.Version
	connack      packet.Connack
	refuseBridge bool
	mute         bool         // to pings
	forbidden    atomic.Value // a filter
	conn         net.Conn
	got          chan packet.Packet
	inbox        *end.Inbox
	outcomes     *end.Outcomes
}

func scripted(t *testing.T, v packet.Version, settings object.LinkMQTT, test func(*peer)) {
	synctest.Test(t, func(t *testing.T) {
		p := &peer{T: t, version: v, got: make(chan packet.Packet, 1000)}
		e := &object.LinkEnd{URLs: []string{"mqtt://127.0.0.1"}, MQTT: settings}
		if v == packet.V311 {
			e.Protocol = object.LinkMQTT311
		}
		guard := &dial.Guard{Rules: func() dial.Rules { return dial.Rules{Administrator: true} }, Connect: p.accept}
		p.End = New(end.Options{
			Spec: new(object.LinkSpec), End: e, Identity: "identity", Filters: []end.Filter{{Filter: "a/#", QoS: 2}},
			Dialer: must.Get(dial.New(e, guard)), MaxMessageBytes: 1 << 20, Logger: slog.New(slog.DiscardHandler),
		})
		test(p)
	})
}

func (p *peer) accept(context.Context, netip.AddrPort) (net.Conn, error) {
	near, far := net.Pipe()
	p.conn = far
	go p.serve(far)
	return near, nil
}

func (p *peer) serve(conn net.Conn) {
	defer conn.Close() //nolint:errcheck // a pipe
	in := stream.New(conn, nil)
	for size := (&connection{client: p.End.(*client)}).size; ; {
		frame, err := in.Next(size)
		if err != nil {
			return
		}
		got := packet.New(packet.TypeOf(frame))
		if err := got.Decode(bytes.Clone(frame), p.version); err != nil {
			p.Error(err)
		}
		switch got := got.(type) {
		case *packet.Pingreq:
			if !p.mute {
				go p.send(new(packet.Pingresp))
			}
			continue
		case *packet.Connect:
			if got.Bridge && p.refuseBridge {
				p.send(&packet.Connack{Reason: packet.UnsupportedVersion})
				return
			}
			p.send(&p.connack)
		case *packet.Subscribe:
			answer := &packet.Suback{PacketID: got.PacketID}
			for _, s := range got.Subscriptions {
				reason := packet.GrantedQoS2
				if p.forbidden.Load() == s.Filter {
					reason = packet.Failure
				}
				answer.Reasons = append(answer.Reasons, reason)
			}
			go p.send(answer)
		case *packet.Disconnect:
			return
		}
		p.got <- got
	}
}

func (p *peer) send(all ...packet.Packet) {
	for _, one := range all {
		p.conn.Write(one.Append(nil, p.version)) //nolint:errcheck // the end may have closed the pipe
	}
}

// received returns the packets of a type since its last call, and drops the others.
func received[P packet.Packet](p *peer) (all []P) {
	for synctest.Wait(); len(p.got) > 0; {
		if got, ok := (<-p.got).(P); ok {
			all = append(all, got)
		}
	}
	return all
}

func (p *peer) source(limit int) end.Source {
	p.inbox = end.NewInbox(limit, nil, end.NewSignal())
	return must.Get(p.OpenSource(p.Context(), p.inbox))
}

func (p *peer) target() end.Target {
	p.outcomes = end.NewOutcomes(end.NewSignal())
	p.outcomes.Expect(100)
	return must.Get(p.OpenTarget(p.Context(), p.outcomes))
}

func (p *peer) publish(t end.Target, qos uint8, topics ...string) {
	var all []*message.Message
	for _, topic := range topics {
		all = append(all, &message.Message{Encoding: message.MQTT, Key: topic, QoS: qos, Retain: true})
	}
	go t.Send(p.Context(), all) //nolint:errcheck // the outcomes show it
}

func (p *peer) deliveries() ([]end.Delivery, error) {
	synctest.Wait()
	return p.inbox.Take(nil)
}

// answers has a letter for each new answer: confirmed, retry or final.
func (p *peer) answers() (letters string) {
	synctest.Wait()
	all, _ := p.outcomes.Take(nil) // only the answers count
	for _, err := range all {
		if r, ok := errors.AsType[*end.Refusal](err); ok && r.Final {
			letters += "f"
		} else if err != nil {
			letters += "r"
		} else {
			letters += "c"
		}
	}
	return letters
}

func (p *peer) require(holds bool, got ...any) {
	if p.Helper(); !holds {
		p.Fatalf("got %.500v", got)
	}
}

func (p *peer) requireError(err error, text string) {
	p.Helper()
	p.require(err != nil && strings.Contains(err.Error(), text), err)
}

func TestTargetKeepsToThePeersLimits(t *testing.T) {
	scripted(t, packet.V5, object.LinkMQTT{}, func(p *peer) {
		p.connack.Properties = p.connack.Properties.AppendNumber(packet.ReceiveMaximum, 2).AppendNumber(packet.MaximumQoS, 1).
			AppendNumber(packet.RetainAvailable, 0).AppendNumber(packet.MaximumPacketSize, 20)
		target := p.target()
		defer target.Close()
		p.publish(target, 2, "a", "bad/#", strings.Repeat("x", 14), "b", strings.Repeat("x", 13))
		sent := received[*packet.Publish](p)
		p.require(len(sent) == 2 && sent[0].QoS == 1 && !sent[0].Retain, sent)
		p.send(&packet.Puback{PacketID: 60000}, &packet.Pubcomp{PacketID: sent[0].PacketID})
		p.require(p.answers() == "")
		p.send(&packet.Puback{PacketID: sent[1].PacketID, Reason: packet.QuotaExceeded}, &packet.Puback{PacketID: sent[0].PacketID})
		p.send(&packet.Puback{PacketID: received[*packet.Publish](p)[0].PacketID, Reason: packet.NotAuthorized})
		p.publish(target, 0, "c")
		got := p.answers()
		p.require(got == "cffrfc", got)
	})
}

func TestResumedSessionIsReleasedBeforeQoS2(t *testing.T) {
	scripted(t, packet.V311, object.LinkMQTT{}, func(p *peer) {
		p.connack.SessionPresent = true
		target := p.target()
		defer target.Close()
		p.publish(target, 2, strings.Split(strings.Repeat("a", 30), "")...)
		released := received[*packet.Pubrel](p)
		p.require(len(released) == ids2, released)
		for _, r := range released {
			p.send(&packet.Pubcomp{PacketID: r.PacketID})
		}
		sent := received[*packet.Publish](p)
		p.require(len(sent) == window311, sent)
		p.send(&packet.Pubrec{PacketID: sent[0].PacketID})
		p.require(len(received[*packet.Pubrel](p)) == 1 && p.answers() == "")
		p.send(&packet.Pubcomp{PacketID: sent[0].PacketID})
		p.require(p.answers() == "c")
	})
}

func TestSourceAcknowledgesAtSettle(t *testing.T) {
	scripted(t, packet.V5, object.LinkMQTT{}, func(p *peer) {
		source := p.source(10)
		defer source.Close()
		s := received[*packet.Subscribe](p)[0].Subscriptions[0]
		p.require(s.NoLocal && s.RetainAsPublished && s.RetainHandling == 1, s)
		kept := packet.Properties(nil).AppendUser("k", "v")
		all := kept.AppendNumber(packet.MessageExpiry, 5).AppendNumber(packet.SubscriptionID, 1).AppendNumber(packet.PayloadFormat, 1)
		p.send(&packet.Publish{QoS: 2, PacketID: 7, Retain: true, Topic: []byte("other"), Properties: all, Payload: []byte{0xff}})
		got := must.Get(p.deliveries())
		m := got[0].Message
		p.require(m.Key == "other" && m.Owned && m.Durable && m.Retain && bytes.Equal(m.Properties, kept) && m.Expiry == time.Now().UnixMilli()+5000, m)
		p.require(len(received[packet.Packet](p)) == 0)
		p.require(source.Settle(p.Context(), []uint64{got[0].Tag}, end.Accept) == nil && received[*packet.Pubrec](p)[0].PacketID == 7)
		p.send(&packet.Pubrel{PacketID: 7})
		p.require(len(received[*packet.Pubcomp](p)) == 1)
		p.require(source.Stop(p.Context()) == nil)
		p.send(&packet.Publish{Topic: []byte("a")})
		p.require(len(must.Get(p.deliveries())) == 0)
		p.conn.Write([]byte{0x30, 0xff, 0xff, 0xff, 0x7f}) //nolint:errcheck // a pipe
		_, err := p.deliveries()
		p.requireError(err, "is more than")
	})
}

func TestBothDirectionsShareAConnection(t *testing.T) {
	scripted(t, packet.V311, object.LinkMQTT{StateTopic: "state"}, func(p *peer) {
		target := p.target()
		p.send(&packet.Publish{QoS: 1, PacketID: 1, Topic: []byte("early")})
		source := p.source(10)
		connects := received[*packet.Connect](p)
		p.require(len(connects) == 1 && connects[0].Bridge && connects[0].ClientID == "identity" && connects[0].Will.Retain, connects)
		p.require(len(must.Get(p.deliveries())) == 1)
		target.Close()
		p.require(string(received[*packet.Publish](p)[0].Payload) == stateDown)
		_, err := p.deliveries()
		p.requireError(err, "other direction")

		p.connack.SessionPresent = true
		target = p.target()
		defer target.Close()
		source.Close() // of the old connection
		defer p.source(10).Close()
		p.require(len(received[*packet.Subscribe](p)) == 0)
		must.Get(p.deliveries())
	})
}

func TestFullInboxDoesNotBlockTheTarget(t *testing.T) {
	scripted(t, packet.V311, object.LinkMQTT{}, func(p *peer) {
		source, target := p.source(1), p.target()
		defer source.Close()
		go func() {
			for id := range uint16(10) {
				p.send(&packet.Publish{QoS: 1, PacketID: id + 1, Topic: []byte("a"), Payload: make([]byte, 1<<20)})
			}
			p.send(&packet.Puback{PacketID: firstID1})
		}()
		p.publish(target, 1, "b")
		p.require(p.answers() == "")
		time.Sleep(stallTimeout)
		p.require(p.answers() == "c")
		for next := uint16(1); ; {
			got, err := p.deliveries()
			if err != nil {
				p.require(errors.Is(err, errGap) && next == 7, err, next)
				return
			}
			p.require(len(got) > 0)
			for _, d := range got {
				p.require(uint16(d.Tag) == next && source.Settle(p.Context(), []uint64{d.Tag}, end.Accept) == nil, d.Tag)
				p.inbox.Release(1, d.Size())
				next++
			}
		}
	})
}

func TestSilentPeerIsNoticedWhileTheInboxIsFull(t *testing.T) {
	for _, mute := range []bool{false, true} {
		scripted(t, packet.V5, object.LinkMQTT{}, func(p *peer) {
			p.mute, p.connack.Properties = mute, packet.Properties(nil).AppendNumber(packet.ServerKeepAlive, 2)
			defer p.source(1).Close()
			for range 5 {
				p.send(&packet.Publish{Topic: []byte("a")})
			}
			time.Sleep(5 * time.Second)
			got, err := p.deliveries()
			p.require(len(got) == 2 && (err != nil) == mute, got, err)
		})
	}
}

func TestReceivedMessagesOutliveTheConnection(t *testing.T) {
	scripted(t, packet.V5, object.LinkMQTT{}, func(p *peer) {
		source := p.source(1).(end.Volatile)
		defer source.Close()
		one := &packet.Publish{Topic: []byte("a")}
		p.send(one, one, one) // the third waits in the backlog
		must.Get(p.conn.Write(new(packet.Disconnect).Append(one.Append(nil, p.version), p.version)))
		synctest.Wait()
		p.require(source.Stop(p.Context()) == nil)
		got, err := p.deliveries()
		p.require(len(got) == 4 && err != nil, got, err)
	})
}

func TestBridgeFlagIsLeftOutOnlyForOneDirection(t *testing.T) {
	scripted(t, packet.V311, object.LinkMQTT{}, func(p *peer) {
		p.refuseBridge = true
		p.source(1).Close()
		p.require(!received[*packet.Connect](p)[0].Bridge)
		p.End.(*client).Writes = true
		_, err := p.OpenSource(p.Context(), p.inbox)
		p.requireError(err, "both directions")
		p.require(p.End.(end.Remover).Remove(p.Context(), true) == nil && received[*packet.Connect](p)[0].CleanStart)
	})
}

func TestRefusedFilterIsReportedAndTriedAgain(t *testing.T) {
	for _, version := range []packet.Version{packet.V311, packet.V5} {
		scripted(t, version, object.LinkMQTT{}, func(p *peer) {
			c := p.End.(*client)
			c.Filters = append(c.Filters, end.Filter{Filter: "retired/#"})
			p.forbidden.Store("retired/#")
			source := p.source(10)
			defer source.Close()
			p.requireError(p.inbox.TakeWarning(), "retired/#")
			p.send(&packet.Publish{Topic: []byte("a")})
			p.require(len(must.Get(p.deliveries())) == 1)
			received[*packet.Subscribe](p)
			p.forbidden.Store("")
			time.Sleep(time.Minute)
			again := received[*packet.Subscribe](p)
			p.require(len(again) == 1 && len(again[0].Subscriptions) == 1 && p.inbox.TakeWarning() == nil, again)
		})
	}
}

func TestStalledSourcesKeepToTheBudget(t *testing.T) {
	const limit, links = 8 << 20, 12
	for _, bytes := range []int{1, 10 << 10, 900 << 10} {
		scripted(t, packet.V5, object.LinkMQTT{}, func(first *peer) {
			b := budget.New(func() int64 { return limit })
			one := (&packet.Publish{Topic: []byte("a"), Payload: make([]byte, bytes)}).Append(nil, packet.V5)
			flood := slices.Repeat(one, 6<<20/len(one))
			var read atomic.Int64
			var sources []end.Source
			var last *peer
			for range links {
				p := &peer{T: first.T, mute: true, version: packet.V5, got: make(chan packet.Packet, 1000)}
				o := first.End.(*client).Options
				o.Budget = b
				o.Dialer = must.Get(dial.New(o.End, &dial.Guard{Rules: func() dial.Rules { return dial.Rules{Administrator: true} }, Connect: p.accept}))
				p.End, p.inbox = New(o), end.NewInbox(1000, b.OpenLane(budget.Keeping, ""), end.NewSignal())
				sources, last = append(sources, must.Get(p.OpenSource(p.Context(), p.inbox))), p
				go func() {
					for part := range slices.Chunk(flood, 32<<10) {
						n, _ := p.conn.Write(part) // the end of the source ends the flood
						read.Add(int64(n))
					}
				}()
				synctest.Wait()
			}
			if used := b.Used(); used > limit*2/3 || read.Load() > used+links*stream.ReaderBytes {
				t.Errorf("with messages of %d bytes, the links have read %d bytes and count %d", bytes, read.Load(), used)
			}
			for _, s := range sources[:links-1] {
				s.Close()
			}
			if got, _ := last.deliveries(); len(got) == 0 && bytes < end.SmallMessage {
				t.Errorf("beside stalled links, a link gets no message of %d bytes", bytes)
			}
			sources[links-1].Close()
		})
	}
}

func TestLargeMessageWithoutMemoryIsShedForTheOtherDirection(t *testing.T) {
	scripted(t, packet.V5, object.LinkMQTT{}, func(p *peer) {
		b := budget.New(func() int64 { return 8 << 20 })
		p.End.(*client).Budget = b
		other := b.OpenLane(budget.Keeping, "")
		other.Add(4 << 20)
		source, target := p.source(10), p.target()
		defer source.Close()
		defer target.Close()
		p.publish(target, 1, "out")
		sent := received[*packet.Publish](p)
		large := &packet.Publish{Topic: []byte("a"), Payload: make([]byte, 600<<10)}
		go p.send(large, &packet.Puback{PacketID: sent[0].PacketID}, large)
		p.require(p.answers() == "")
		time.Sleep(2 * stallTimeout)
		p.require(p.answers() == "c")
		other.Close()
		got, err := p.deliveries()
		p.require(err == nil && len(got) == 1 && len(got[0].Message.Payload) == 600<<10 && b.Used() == 0, len(got), err, b.Used())
	})
}

func TestBacklogWithoutASourceLeavesShortMemory(t *testing.T) {
	scripted(t, packet.V5, object.LinkMQTT{}, func(p *peer) {
		b := budget.New(func() int64 { return 8 << 20 })
		p.End.(*client).Budget = b
		defer p.target().Close()
		p.send(&packet.Publish{QoS: 1, PacketID: 1, Topic: []byte("a"), Payload: make([]byte, 600<<10)})
		synctest.Sleep(2 * stallTimeout)
		p.require(b.Used() > 600<<10, "the backlog is shed although its lane has room")

		other := b.OpenLane(budget.Keeping, "")
		other.Add(1 << 20)
		synctest.Sleep(stallTimeout)
		other.Close()
		p.send(&packet.Publish{QoS: 1, PacketID: 2, Topic: []byte("a")})
		synctest.Wait()
		p.require(b.Used() == 0, b.Used())

		defer p.source(10).Close()
		got, err := p.deliveries()
		p.require(len(got) == 0 && errors.Is(err, errGap) && len(received[*packet.Puback](p)) == 0, len(got), err)
	})
}

func TestSheddingEndsWithTheBacklog(t *testing.T) {
	scripted(t, packet.V5, object.LinkMQTT{}, func(p *peer) {
		b := budget.New(func() int64 { return 64 << 20 })
		p.End.(*client).Budget = b
		target := p.target()
		defer target.Close()
		p.publish(target, 1, "unanswered")
		for range maxBacklogBytes >> 20 {
			p.send(&packet.Publish{Topic: []byte("a"), Payload: make([]byte, 1<<20)})
		}
		synctest.Sleep(2 * stallTimeout)
		other := b.OpenLane(budget.Keeping, "")
		other.Add(16 << 20)
		synctest.Sleep(stallTimeout)
		other.Close()
		defer p.source(10).Close()
		p.send(&packet.Publish{Topic: []byte("a/later")})
		got, err := p.deliveries()
		p.require(err == nil && len(got) == 1 && got[0].Message.Key == "a/later", len(got), err)
	})
}
