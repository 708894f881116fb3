package amqp10

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/dial"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/stream"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

// A peer is a scripted broker behind a pipe. It answers the handshake and the goodbye.
type peer struct {
	*testing.T
	end.End
	refuses bool // the attach
	out     chan []byte
	got     chan frame.Performative
}

func scripted(t *testing.T, test func(*peer)) {
	synctest.Test(t, func(t *testing.T) {
		p := &peer{T: t, out: make(chan []byte, 100), got: make(chan frame.Performative, 100)}
		e := &object.LinkEnd{URLs: []string{"amqp://127.0.0.1/plant"}, Username: "u", Password: "p", Address: "/queues/q"}
		guard := &dial.Guard{Rules: func() dial.Rules { return dial.Rules{Administrator: true} }, Connect: p.accept}
		p.End = New(end.Options{End: e, Dialer: must.Get(dial.New(e, guard)), MaxMessageBytes: 1000, Logger: slog.New(slog.DiscardHandler)})
		test(p)
	})
}

func (p *peer) accept(context.Context, netip.AddrPort) (net.Conn, error) {
	near, far := net.Pipe()
	go p.serve(stream.New(far, nil))
	go func() {
		for {
			select {
			case b := <-p.out:
				far.Write(b) //nolint:errcheck // the end may have closed the pipe
			case <-p.Context().Done():
				return
			}
		}
	}()
	return near, nil
}

func (p *peer) serve(in *stream.Conn) {
	size := func(b []byte) (int, error) {
		if bytes.HasPrefix(b, []byte("AMQP")) {
			return frame.ProtocolHeaderSize, nil
		}
		return frameSize(b)
	}
	for b, err := in.Next(size); err == nil; b, err = in.Next(size) {
		if b = bytes.Clone(b); b[0] == 'A' {
			if p.out <- b; b[4] == byte(frame.ProtocolSASL) {
				p.send(&frame.SASLMechanisms{Mechanisms: []string{"PLAIN"}})
			}
		} else if code, body, _ := performative(b); code != 0 { // zero after an error
			got := frame.New(code)
			if err := got.Decode(body, limits); err != nil {
				p.Error(err)
			}
			p.answer(got)
			p.got <- got
		}
	}
}

func (p *peer) answer(got frame.Performative) {
	switch got := got.(type) {
	case *frame.SASLInit:
		p.send(&frame.SASLOutcome{})
	case *frame.Open:
		p.send(&frame.Open{ContainerID: "peer", MaxFrameSize: frame.MinMax})
	case *frame.Begin:
		p.send(&frame.Begin{IncomingWindow: 2})
	case *frame.Attach:
		a := *got
		a.Role, a.InitialDeliveryCount, a.MaxMessageSize = !a.Role, frame.Some[uint32](0), 2000
		if p.refuses {
			a.Source, a.Target = nil, nil
			defer p.send(&frame.Detach{Error: &frame.Error{Condition: frame.NotFound}})
		}
		p.send(&a)
	case *frame.Detach, *frame.Close:
		p.send(got)
	}
}

func (p *peer) send(one frame.Performative) {
	p.out <- must.Get(frame.AppendFrame(nil, 0, one, maxFrameBytes))
}

// received returns the performatives of a type since its last call, and drops the others.
func received[P frame.Performative](p *peer) (all []P) {
	for synctest.Wait(); len(p.got) > 0; {
		if got, ok := (<-p.got).(P); ok {
			all = append(all, got)
		}
	}
	return all
}

func (p *peer) require(holds bool, got ...any) {
	if p.Helper(); !holds {
		p.Fatalf("got %.500v", got)
	}
}

func transfer(id uint32, payload []byte, more bool) *frame.Transfer {
	return &frame.Transfer{DeliveryID: frame.Some(id), DeliveryTag: []byte{1}, Payload: payload, More: more}
}

func TestTargetKeepsToWindowAndCredit(t *testing.T) {
	scripted(t, func(p *peer) {
		outcomes := end.NewOutcomes(end.NewSignal())
		target := must.Get(p.OpenTarget(p.Context(), outcomes))
		defer target.Close()
		p.require(received[*frame.Open](p)[0].Hostname == "vhost:plant")
		var all []*message.Message
		for _, size := range []int{1200, 3000, 1, 1, 1, 1, 1} {
			all = append(all, &message.Message{Encoding: message.MQTT, Key: "a", Payload: make([]byte, size)})
		}
		outcomes.Expect(len(all))
		go target.Send(p.Context(), all) //nolint:errcheck // the outcomes show it
		for _, step := range []struct{ window, credit, frames uint32 }{{2, 0, 0}, {2, 2, 2}, {100, 2, 2}, {100, 100, 4}} {
			p.send(&frame.Flow{IncomingWindow: step.window, Handle: frame.Some[uint32](0), LinkCredit: frame.Some(step.credit)})
			sent := received[*frame.Transfer](p)
			p.require(len(sent) == int(step.frames), step, len(sent))
		}
		rejected := func(c frame.Condition) frame.State {
			return (&frame.Rejected{Error: &frame.Error{Condition: c}}).State()
		}
		for i, state := range []frame.State{frame.Released, new(frame.Rejected).State(), rejected(frame.ResourceLimitExceeded), rejected(frame.DecodeError)} {
			p.send(&frame.Disposition{Role: frame.Receiver, First: uint32(i + 1), Settled: true, State: state})
		}
		p.send(&frame.Disposition{Role: frame.Receiver, Last: frame.Some[uint32](math.MaxInt32), State: frame.Accepted})
		p.require(received[*frame.Disposition](p)[0].Settled)
		letters := ""
		for _, err := range must.Get(outcomes.Take(nil)) {
			if r, ok := errors.AsType[*end.Refusal](err); ok && r.Final {
				letters += "f"
			} else if err != nil {
				letters += "r"
			} else {
				letters += "c"
			}
		}
		p.require(letters == "cfrrrfc", letters)
	})
}

func TestSourceKeepsTheBytesAndSettlesInRanges(t *testing.T) {
	scripted(t, func(p *peer) {
		inbox := end.NewInbox(2, nil, end.NewSignal())
		source := must.Get(p.OpenSource(p.Context(), inbox))
		defer source.Close()
		p.require(received[*frame.Flow](p)[0].LinkCredit.Value == 2)
		head, body := frame.AppendAnnotated(nil, nil, "x-exchange", "e", "x-routing-key", "k"), frame.AppendData(nil, []byte("payload"))
		p.send(transfer(5, append((&frame.Header{Durable: true}).Append(nil), head...), true))
		p.send(transfer(5, body, false))
		p.send(transfer(6, append((&frame.Properties{Subject: []byte("s")}).Append(nil), body...), false))
		p.require(len(received[frame.Performative](p)) == 0)
		got := must.Get(inbox.Take(nil))
		m := got[0].Message
		p.require(m.Owned && m.Durable && m.Exchange == "e" && m.Key == "k" && bytes.Equal(m.Properties, head) && bytes.Equal(m.Payload, body), m)
		p.require(got[1].Message.Key == "s" && source.Settle(p.Context(), []uint64{got[0].Tag, got[1].Tag}, end.Accept) == nil)
		sent := received[frame.Performative](p)
		d, f := sent[0].(*frame.Disposition), sent[1].(*frame.Flow)
		p.require(d.First == 5 && d.Last.Value == 6 && d.State.Code == frame.CodeAccepted && f.DeliveryCount.Value == 2 && f.LinkCredit.Value == 2, d, f)
		p.require(source.Stop(p.Context()) == nil)
		p.send(transfer(7, body, false))
		p.require(received[*frame.Flow](p)[0].LinkCredit.Value == 0 && len(must.Get(inbox.Take(nil))) == 0)
	})
}

func TestSourceFailsAtABadPeer(t *testing.T) {
	for want, act := range map[string]func(*peer){
		"without credit":     func(p *peer) { p.send(transfer(0, nil, false)); p.send(transfer(1, nil, false)) },
		"read from the peer": func(p *peer) { p.out <- []byte{0x7f, 0, 0, 0, 2, 0, 0, 0} },
		"resource-deleted":   func(p *peer) { p.send(&frame.Detach{Error: &frame.Error{Condition: frame.ResourceDeleted}}) },
		"silent":             func(*peer) { time.Sleep(30 * time.Second) },
	} {
		scripted(t, func(p *peer) {
			inbox := end.NewInbox(1, nil, end.NewSignal())
			defer must.Get(p.OpenSource(p.Context(), inbox)).Close()
			act(p)
			synctest.Wait()
			_, err := inbox.Take(nil)
			p.require(err != nil && strings.Contains(err.Error(), want), err, want)
		})
	}
}

func TestBadMessagesAreUnreadable(t *testing.T) {
	scripted(t, func(p *peer) {
		inbox := end.NewInbox(4, nil, end.NewSignal())
		defer must.Get(p.OpenSource(p.Context(), inbox)).Close()
		p.send(transfer(0, []byte{1, 2}, false))
		p.send(transfer(1, frame.AppendData(nil, make([]byte, 1001)), false))
		for i := range 6 {
			p.send(transfer(2, make([]byte, 60_000), i < 5))
		}
		p.send(transfer(3, frame.AppendData(nil, []byte("good")), false))
		synctest.Wait()
		got := must.Get(inbox.Take(nil))
		p.require(len(got) == 4, got)
		for i, d := range got {
			p.require(d.Tag == uint64(i) && (d.Unreadable == nil) == (i == 3), d)
		}
	})
}

// The engine then sends one message at a time, to find the cause.
func TestAnEndedSessionOrLinkIsARefusal(t *testing.T) {
	for _, last := range []frame.Performative{&frame.End{}, &frame.Detach{}} {
		scripted(t, func(p *peer) {
			outcomes := end.NewOutcomes(end.NewSignal())
			defer must.Get(p.OpenTarget(p.Context(), outcomes)).Close()
			p.send(last)
			synctest.Wait()
			_, err := outcomes.Take(nil)
			_, isRefusal := errors.AsType[*end.Refusal](err)
			p.require(isRefusal, err)
		})
	}
}

func TestRefusedAttachFailsTheOpen(t *testing.T) {
	scripted(t, func(p *peer) {
		p.refuses = true
		_, err := p.OpenTarget(p.Context(), end.NewOutcomes(end.NewSignal()))
		p.require(err != nil && strings.Contains(err.Error(), "amqp:not-found"), err)
	})
}

func TestLargeMessageWaitsForMemory(t *testing.T) {
	scripted(t, func(p *peer) {
		p.End.(*client).MaxMessageBytes = 1 << 20
		b := budget.New(func() int64 { return 8 << 20 })
		other := b.OpenLane(budget.Keeping, "")
		other.Add(4 << 20)
		inbox := end.NewInbox(2, b.OpenLane(budget.Keeping, ""), end.NewSignal())
		defer must.Get(p.OpenSource(p.Context(), inbox)).Close()
		for part := range slices.Chunk(frame.AppendData(nil, make([]byte, 600<<10)), 32<<10) {
			p.send(transfer(0, part, len(part) == 32<<10))
		}
		synctest.Wait()
		p.require(len(must.Get(inbox.Take(nil))) == 0)
		other.Close()
		synctest.Wait()
		got := must.Get(inbox.Take(nil))
		p.require(len(got) == 1 && b.Used() == got[0].Size(), len(got), b.Used())
	})
}
