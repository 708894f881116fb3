package shardrpc

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// leader is the member that a stage plays.
const leader = 2

var origin = sequence.Origin{Member: 1, Process: 7}

// A stage is a client whose leader the test plays, and the sink of its consumers.
type stage struct {
	account *budget.Account
	*Client
	t     *testing.T
	stamp Stamp      // of the leader's last events
	sent  []Envelope // since the last expect, as the leader decodes them
	last  uint64     // the number of the newest request
	got   []string   // by the sink and by callbacks, since the last expectGot
	full  bool       // the sink
}

func newStage(t *testing.T) *stage {
	s, start := &stage{t: t}, time.Now().Add(-time.Second)
	s.Client = NewClient(ClientOptions{
		Origin: origin, OnCounts: func([]Counts, bool) {}, Now: func() time.Duration { return time.Since(start) },
		Send: func(member uint64, e Envelope) {
			if err := e.Decode(e.Encode(0), 0); err != nil || (member == All) != (e.Request == nil) {
				t.Errorf("the client sends %+v to member %d: %v", e.Request, member, err)
			}
			s.sent, s.last = append(s.sent, e), max(s.last, e.Number)
		},
	})
	s.SetLease(1, 1)
	return s
}

// withLeader runs a test on a client that has registered with the leader of term 1.
func withLeader(t *testing.T, test func(*stage)) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		defer s.Close()
		s.elect(1)
		s.expect("Register")
		s.finish()
		test(s)
	})
}

func (s *stage) Deliver(ds []queue.Delivery) bool {
	for _, d := range ds {
		s.got = append(s.got, fmt.Sprint("item ", d.ID))
	}
	return !s.full
}

func (s *stage) Credit(queue.Credit)      { s.got = append(s.got, "credit") }
func (s *stage) Account() *budget.Account { return s.account }
func (s *stage) Cancelled()               { s.got = append(s.got, "cancelled") }

func peerMessage(s Stamp, events ...*Event) []byte {
	var c coder
	c.stamp(new(int), &s)
	for _, e := range events {
		c.event(e, nil)
	}
	return c.Out
}

func (s *stage) receive(stamp Stamp, events ...*Event) {
	if err := s.ReceiveEvents(leader, peerMessage(stamp, events...), 0); err != nil {
		s.t.Fatal(err)
	}
}

// elect has the leader of a term announce itself.
func (s *stage) elect(term uint64) {
	s.stamp = Stamp{Term: term}
	s.receive(s.stamp)
}

// emit sends the leader's next events.
func (s *stage) emit(events ...*Event) {
	s.stamp.Sequence++
	s.receive(s.stamp, events...)
	synctest.Wait()
}

// finish gives all requests their outcomes.
func (s *stage) finish(refusals ...sequence.Refusal) {
	s.emit(&Event{Kind: Done, Watermark: sequence.Watermark{Origin: origin, Last: s.last, Refusals: refusals}})
}

// expect checks the types of the requests that were sent, and returns them. The leader takes up the epoch of a Register.
func (s *stage) expect(want ...string) (requests []Request) {
	s.t.Helper()
	synctest.Wait()
	var types []string
	for _, e := range s.sent {
		if r, ok := e.Request.(*Register); ok {
			s.stamp.Epoch, s.stamp.Sequence = r.Epoch, 0
		}
		if e.Request != nil {
			requests, types = append(requests, e.Request), append(types, strings.TrimPrefix(fmt.Sprintf("%T", e.Request), "*shardrpc."))
		}
	}
	if s.sent = nil; !slices.Equal(types, want) {
		s.t.Fatalf("the client has sent %q, want %q", types, want)
	}
	return requests
}

func (s *stage) expectGot(want ...string) {
	s.t.Helper()
	if synctest.Wait(); !slices.Equal(s.got, want) {
		s.t.Fatalf("got %q, want %q", s.got, want)
	}
	s.got = nil
}

// answer runs a function that makes one call, and answers that.
func (s *stage) answer(call func(), r Result) {
	s.t.Helper()
	ended := make(chan struct{})
	go func() { defer close(ended); call() }()
	s.emit(&Event{Kind: Answered, Call: s.expect("Call")[0].(*Call).ID, Result: &r})
	<-ended
	s.finish()
}

func (s *stage) join(o Options, flow *queue.Flow) *Consumer {
	k := s.NewConsumer(5, s, o, false, flow)
	s.answer(func() {
		if _, err := k.Join(); err != nil {
			s.t.Error(err)
		}
	}, Result{})
	s.sent = nil // the update that confirms the join
	k.Change(queue.ResumeConsumer{})
	s.expect("Update")
	s.finish()
	return k
}

func delivery(tag, id uint64) queue.Delivery {
	return queue.Delivery{Tag: tag, Item: queue.Item{ID: id, Message: &message.Message{Encoding: message.MQTT}}}
}

// delivered returns an event of the consumer's round, with items whose IDs are their tags.
func delivered(k *Consumer, tags ...uint64) *Event {
	e := &Event{Kind: Delivered, Consumer: k.id, Round: k.round}
	for _, tag := range tags {
		e.Deliveries = append(e.Deliveries, delivery(tag, tag))
	}
	return e
}

func enqueue(size int) Request {
	return &Enqueue{Items: []Item{{Message: &message.Message{Encoding: message.MQTT, Payload: make([]byte, size)}}}}
}

// done returns a callback that records the outcome of a request.
func (s *stage) done(name string) func([]sequence.Refusal, error) {
	return func(refusals []sequence.Refusal, err error) {
		switch {
		case errors.Is(err, raftgroup.ErrUnknownOutcome):
			name += " unknown"
		case errors.Is(err, errcode.ErrClosed):
			name += " closed"
		case len(refusals) > 0 || err != nil:
			name += " refused"
		}
		s.got = append(s.got, name)
	}
}

// count makes a call in the background, and returns the channel of its error.
func (s *stage) count() <-chan error {
	ended := make(chan error, 1)
	go func() {
		_, err := s.Call(Call{Operation: Count})
		ended <- err
	}()
	synctest.Wait()
	return ended
}

func (s *stage) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); s.Tick() {
		time.Sleep(100 * time.Millisecond)
	}
}

func TestRequestsWaitForALeaderAndALease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.SetLease(0, 0)
		s.Publish(enqueue(1), s.done("a"))
		s.Publish(enqueue(1), s.done("b"))
		if len(s.sent) != 1 {
			t.Errorf("%d probes", len(s.sent))
		}
		s.elect(1)
		s.expect()
		s.SetLease(1, 1)
		s.expect("Enqueue", "Enqueue", "Register")
		s.finish(sequence.Refusal{Request: 2, Token: 1})
		if s.expectGot("a", "b refused"); !s.Idle() {
			t.Error("the client is not idle")
		}
	})
}

func TestNewEpochDescribesTheConsumers(t *testing.T) {
	for name, upset := range map[string]func(*stage, *Consumer){
		"gap":        func(s *stage, k *Consumer) { s.stamp.Sequence++; s.emit(delivered(k, 5)) },
		"new leader": func(s *stage, _ *Consumer) { s.elect(2) },
		"given up":   func(s *stage, _ *Consumer) { s.receive(Stamp{Term: 1, Sequence: 1}) },
		"new lease":  func(s *stage, _ *Consumer) { s.SetLease(2, 2) },
		"malformed": func(s *stage, _ *Consumer) {
			if s.stamp.Sequence++; s.ReceiveEvents(leader, append(peerMessage(s.stamp), 99), 0) == nil {
				s.t.Error("an unknown event is accepted")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withLeader(t, func(s *stage) {
				k := s.join(Options{Limit: 9}, nil)
				s.emit(delivered(k, 1, 2, 3))
				s.expectGot("item 1", "item 2", "item 3")
				k.Change(queue.Settle{Outcome: queue.Accept, Ranges: []queue.Range{{From: 1, To: 1}}})
				counted := s.count()
				s.expect("Update", "Call")
				s.finish()
				old, late := s.stamp, delivered(k, 4)

				upset(s, k)
				sent := s.expect("Register", "Call")
				r := sent[0].(*Register).Consumers[0]
				if !slices.Equal(r.Runs, []queue.Run{{Tag: 2, ID: 2, Length: 2}}) || r.NextTag != 4 || r.Limit != 9 || r.Window != window {
					s.t.Errorf("the registration is %+v", r)
				}
				old.Sequence++
				s.receive(old, late)
				s.expectGot()
				s.emit(delivered(k, 4), &Event{Kind: Answered, Call: sent[1].(*Call).ID, Result: &Result{}})
				if s.expectGot("item 4"); <-counted != nil {
					s.t.Error("the repeated call has failed")
				}
				s.expect()
			})
		})
	}
}

func TestOlderTermIsIgnored(t *testing.T) {
	withLeader(t, func(s *stage) {
		s.Publish(enqueue(1), s.done("a"))
		s.expect("Enqueue")
		old := s.stamp
		s.elect(3)
		s.expect("Enqueue", "Register")
		old.Sequence++
		s.receive(old, &Event{Kind: Done, Watermark: sequence.Watermark{Origin: origin, Last: s.last}}, &Event{Kind: Resend})
		s.expectGot()
		s.expect()
		s.emit(&Event{Kind: Resend})
		s.expect("Enqueue", "Register")
		s.finish()
		s.expectGot("a")
	})
}

func TestTimeoutAndRecovery(t *testing.T) {
	withLeader(t, func(s *stage) {
		s.Publish(enqueue(1), s.done("published"))
		s.Send(enqueue(1), s.done("sent"))
		counted := s.count()
		s.pass(Timeout - time.Second)
		s.expectGot()
		s.pass(time.Second)
		if s.expectGot("sent unknown"); errcode.CodeOf(<-counted) != errcode.Unavailable || s.Stall() < Timeout {
			s.t.Error("the call has not timed out")
		}
		s.Publish(enqueue(1), s.done("late"))
		s.expectGot("late unknown")

		s.sent = nil
		s.emit(&Event{Kind: Resend})
		s.expect("Enqueue", "Enqueue", "Call", "Register")
		s.finish()
		s.Publish(enqueue(1), s.done("next"))
		s.expect("Enqueue")
		s.finish()
		s.expectGot("published", "next")
	})
}

func TestPublishersWaitForTheWindow(t *testing.T) {
	withLeader(t, func(s *stage) {
		s.Publish(enqueue(4<<20), s.done("large"))
		go s.Publish(enqueue(1), s.done("small"))
		s.expect("Enqueue")
		if s.sender.Len() != 1 {
			s.t.Error("the publisher has not waited")
		}
		s.finish()
		s.expect("Enqueue")
		s.finish()
		s.expectGot("large", "small")
	})
}

func TestCloseEndsAllWaits(t *testing.T) {
	withLeader(t, func(s *stage) {
		counted, blocked := s.count(), make(chan error, 1)
		s.Publish(enqueue(4<<20), s.done("large"))
		go s.Publish(enqueue(1), func(_ []sequence.Refusal, err error) { blocked <- err })
		s.expect("Call", "Enqueue")
		s.Close()
		if !errors.Is(<-counted, errcode.ErrClosed) || !errors.Is(<-blocked, errcode.ErrClosed) {
			s.t.Error("a wait has ended with another error")
		}
		s.Send(enqueue(1), s.done("late"))
		s.finish()
		s.pass(time.Minute)
		if s.expectGot("large closed", "late closed"); len(s.sent) > 0 {
			s.t.Errorf("the closed client sends %+v", s.sent)
		}
	})
}

func TestWindowOfAConsumerFollowsItsSink(t *testing.T) {
	withLeader(t, func(s *stage) {
		k := s.join(Options{}, nil)
		deliver := func(tag uint64) {
			e := delivered(k, tag)
			e.Deliveries[0].Size = window/2 - itemOverhead
			s.emit(e)
		}
		deliver(1)
		if u := s.expect("Update")[0].(*Update); u.Window != window*3/2 {
			s.t.Errorf("the window is %d", u.Window)
		}
		s.full = true
		deliver(2)
		s.expect()
		k.Change(queue.ResumeConsumer{})
		if u := s.expect("Update")[0].(*Update); u.Window != 2*window {
			s.t.Errorf("the window is %d after the pause", u.Window)
		}
	})
}

func TestDeliveriesBeyondTheFlowGoBack(t *testing.T) {
	withLeader(t, func(s *stage) {
		var flow queue.Flow
		flow.SetLimit(2)
		k := s.join(Options{}, &flow)
		s.emit(delivered(k, 1, 2, 3), delivered(k, 4))
		s.expectGot("item 1", "item 2")
		if u := s.expect("Update")[0].(*Update); u.Round == 0 || u.NextTag != 3 || u.Window != 0 {
			s.t.Errorf("the update is %+v", u)
		}
	})
}

func TestNonsenseOfALeaderIsIgnored(t *testing.T) {
	withLeader(t, func(s *stage) {
		k := s.join(Options{Passive: true}, nil)
		s.emit(delivered(k, 1), &Event{Kind: Credited, Consumer: k.id}, &Event{Kind: Cancelled, Consumer: 99}, &Event{Kind: Answered, Call: 99, Result: &Result{}})
		s.expectGot()
		s.answer(func() {
			if _, _, ok := k.Get(queue.AnySize); ok {
				s.t.Error("Get has succeeded without a message")
			}
		}, Result{OK: true})
		s.answer(func() { k.Rehold(Claim, []uint64{7}) }, Result{Runs: []queue.Run{{Tag: 1, ID: 7, Length: 1 << 20}}})
		if n := len(k.Holdings()); n != 0 {
			s.t.Errorf("the consumer holds %d deliveries", n)
		}
		s.answer(func() { k.Rehold(Claim, []uint64{7}) }, Result{Runs: []queue.Run{{Tag: 1, ID: 7, Length: 1}}, NextTag: 2})
		if n := len(k.Holdings()); n != 1 {
			s.t.Errorf("the consumer holds %d deliveries after a claim", n)
		}
	})
}
