package history

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A script writes a history by hand. Each of its steps takes a second of a fake clock.
type script struct {
	*History
	a, b *Connection // on nodes of these names
}

func (s script) tick() Time {
	time.Sleep(time.Second)
	return s.Now()
}

func (s script) connect(node string) *Connection {
	s.tick()
	return s.Connect("client", node)
}

func (s script) publish(c *Connection, sequence uint32, o Outcome, queues ...string) *Publish {
	s.tick()
	p := s.Publish(Publish{ID: MessageID{1, sequence}, Connection: c, Queues: queues})
	p.Outcome, p.Answered = o, s.tick()
	return p
}

const first, again = false, true

func (s script) deliver(c *Connection, queue string, sequence uint32, redelivered bool, settlement Settlement) {
	s.tick()
	d := s.Deliver(Delivery{ID: MessageID{1, sequence}, Connection: c, Queue: queue, Redelivered: redelivered})
	if settlement != Held {
		d.Settlement, d.Settled = settlement, s.tick()
	}
}

func (s script) disturb(node string) {
	end := s.Disturb(node, s.tick())
	end(s.tick())
}

func (s script) call(v Verb, version int, o Outcome) {
	s.tick()
	op := s.Call(Operation{Connection: s.a, Key: "k", Verb: v, Version: version})
	if o != Unknown {
		op.Outcome, op.Return = o, s.tick()
	}
}

func (s script) claim(c *Connection, o Outcome) *Claim {
	s.tick()
	claim := s.Claim(c, "k")
	claim.Outcome, claim.Return = o, s.tick()
	return claim
}

// An example is a history with its only violation, if it has one.
type example struct {
	name  string
	want  Kind
	write func(script)
}

var histories = []example{
	{"a requeued message is acknowledged", "", func(s script) {
		s.publish(s.a, 1, Accepted, "q")
		s.deliver(s.a, "q", 1, first, Requeued)
		s.deliver(s.b, "q", 1, again, Acked)
	}},
	{"unconfirmed messages may or may not arrive", "", func(s script) {
		s.publish(s.a, 1, Unknown, "q")
		s.publish(s.a, 2, Unknown, "q")
		s.deliver(s.a, "q", 2, first, Acked)
	}},
	{"a confirmed message never arrives", Lost, func(s script) { s.publish(s.a, 1, Accepted, "q") }},
	{"a requeued message never returns", Lost, func(s script) {
		s.publish(s.a, 1, Accepted, "q")
		s.deliver(s.a, "q", 1, first, Requeued)
	}},
	{"one queue of a fanout lacks a message", Lost, func(s script) {
		s.publish(s.a, 1, Accepted, "q", "single")
		s.deliver(s.a, "q", 1, first, Acked)
	}},
	{"a dead letter never arrives", Lost, func(s script) {
		s.publish(s.a, 1, Accepted, "q")
		s.deliver(s.a, "q", 1, first, Rejected)
	}},
	{"a dead letter arrives twice", "", func(s script) {
		s.publish(s.a, 1, Accepted, "q")
		s.deliver(s.a, "q", 1, first, Rejected)
		s.deliver(s.a, "dead", 1, first, Acked)
		s.deliver(s.a, "dead", 1, first, Acked)
	}},
	{"a dead letter was not rejected", NeverPublished, func(s script) {
		s.publish(s.a, 1, Unknown, "q")
		s.deliver(s.a, "dead", 1, first, Acked)
	}},
	{"a message has no publisher", NeverPublished, func(s script) { s.deliver(s.a, "q", 1, first, Acked) }},
	{"a message is in the wrong queue", NeverPublished, func(s script) {
		s.publish(s.a, 1, Unknown, "single")
		s.deliver(s.a, "q", 1, first, Acked)
	}},
	{"a refused message arrives", RefusedDelivered, func(s script) {
		s.publish(s.a, 1, Refused, "q")
		s.deliver(s.a, "q", 1, first, Acked)
	}},
	{"a copy follows the acknowledgement", StoredTwice, func(s script) {
		s.publish(s.a, 1, Accepted, "q")
		s.deliver(s.a, "q", 1, first, Acked)
		s.deliver(s.b, "q", 1, first, Acked)
	}},
	{"the flag is missing after a failure", Unflagged, func(s script) {
		s.publish(s.a, 1, Accepted, "q")
		s.deliver(s.a, "q", 1, first, Held)
		s.disturb(AllNodes)
		s.deliver(s.b, "q", 1, first, Acked)
	}},
	{"a stopped node passes on an old delivery", "", func(s script) {
		s.publish(s.a, 1, Accepted, "q")
		s.disturb("a")
		s.deliver(s.b, "q", 1, again, Acked)
		s.deliver(s.a, "q", 1, first, Acked)
	}},
	{"messages overtake each other", OutOfOrder, func(s script) {
		s.publish(s.a, 1, Accepted, "q")
		s.publish(s.a, 2, Accepted, "q")
		s.deliver(s.a, "q", 2, first, Acked)
		s.deliver(s.a, "q", 1, first, Acked)
	}},
	{"a higher priority overtakes", "", func(s script) {
		s.publish(s.a, 1, Accepted, "q")
		s.publish(s.a, 2, Accepted, "q").Priority = 1
		s.deliver(s.a, "q", 2, first, Acked)
		s.deliver(s.a, "q", 1, first, Acked)
	}},
	{"the acknowledgement of a survivor is lost", AfterAck, func(s script) {
		s.publish(s.a, 1, Accepted, "q")
		s.deliver(s.a, "q", 1, first, Acked)
		s.disturb("c")
		s.deliver(s.b, "q", 1, again, Acked)
	}},
	{"an acknowledgement is lost with its node", "", func(s script) {
		s.publish(s.a, 1, Accepted, "q")
		s.deliver(s.a, "q", 1, first, Acked)
		s.disturb("a")
		s.deliver(s.b, "q", 1, again, Acked)
	}},
	{"an acknowledgement before a confirm is lost", AfterAck, func(s script) {
		s.publish(s.a, 1, Accepted, "q")
		s.deliver(s.a, "q", 1, first, Acked)
		s.publish(s.a, 2, Accepted, "q")
		s.disturb(AllNodes)
		c := s.connect("b")
		s.deliver(c, "q", 1, again, Acked)
		s.deliver(c, "q", 2, again, Acked)
	}},
	{"a survivor's message goes to another consumer", WhileHeld, func(s script) {
		s.publish(s.a, 1, Accepted, "q")
		s.deliver(s.a, "q", 1, first, Held)
		s.disturb("c")
		s.deliver(s.b, "q", 1, again, Acked)
	}},
	{"a closed connection returns its message", "", func(s script) {
		s.publish(s.a, 1, Accepted, "q")
		s.deliver(s.a, "q", 1, first, Held)
		s.a.Ended = s.tick()
		s.deliver(s.b, "q", 1, again, Acked)
	}},
	{"a second consumer becomes active", TwoActive, func(s script) {
		s.publish(s.a, 1, Accepted, "single")
		s.publish(s.a, 2, Accepted, "single")
		s.deliver(s.a, "single", 1, first, Acked)
		s.deliver(s.b, "single", 2, first, Acked)
	}},
	{"a survivor sees an error", SurvivorFailed, func(s script) {
		s.disturb("b")
		s.Fail(s.a, errors.New("closed"))
	}},
	{"a failed node's client sees an error", "", func(s script) {
		s.disturb("a")
		s.Fail(s.a, errors.New("closed"))
	}},
	{"a new connection fails after the recovery", SurvivorFailed, func(s script) {
		s.disturb("a")
		s.Fail(s.connect("a"), errors.New("closed"))
	}},
	{"a survivor waits for a minute", EndlessWait, func(s script) { s.publish(s.a, 1, Refused, "q").Answered += time.Minute }},
	{"an object is declared, read and deleted", "", func(s script) {
		s.call(Declare, 1, Accepted)
		s.call(Declare, 2, Refused)
		s.call(Read, 1, Accepted)
		s.call(Delete, 0, Accepted)
		s.call(Read, 0, NotFound)
	}},
	{"a declaration without a response takes effect late", "", func(s script) {
		s.call(Declare, 1, Unknown)
		s.call(Read, 0, NotFound)
		s.call(Read, 1, Accepted)
	}},
	{"a declared object is not found", NotLinearizable, func(s script) {
		s.call(Declare, 1, Accepted)
		s.call(Read, 0, NotFound)
	}},
	{"a deleted object is found", NotLinearizable, func(s script) {
		s.call(Declare, 1, Accepted)
		s.call(Delete, 0, Accepted)
		s.call(Read, 0, Accepted)
	}},
	{"an object has two versions", NotLinearizable, func(s script) {
		s.call(Declare, 1, Accepted)
		s.call(Declare, 2, Accepted)
	}},
	{"a key has too many operations", CheckerTimeout, func(s script) {
		for range MaxOperations + 1 {
			s.call(Read, 0, NotFound)
		}
	}},
	{"a name has two holders", NotLinearizable, func(s script) {
		s.claim(s.a, Accepted)
		s.disturb("c")
		s.claim(s.b, Accepted)
	}},
	{"a name ends with its node", "", func(s script) {
		s.claim(s.a, Accepted)
		s.disturb("a")
		s.claim(s.b, Refused)
		s.claim(s.b, Accepted)
	}},
	{"an exclusive queue is missed long after its node was disturbed", "", func(s script) {
		s.a.HoldsExclusiveQueues = true
		s.disturb("a")
		time.Sleep(time.Minute)
		s.Fail(s.a, errors.New("no queue"))
	}},
	{"an exclusive queue is missed after another node was disturbed", SurvivorFailed, func(s script) {
		s.a.HoldsExclusiveQueues = true
		s.disturb("b")
		s.Fail(s.a, errors.New("no queue"))
	}},
	{"a released name stays locked", NotLinearizable, func(s script) {
		c := s.claim(s.a, Accepted)
		c.Releasing, c.Released = s.tick(), s.tick()
		s.claim(s.b, Refused)
	}},
}

func TestCheck(t *testing.T) {
	for _, test := range slices.Concat(histories, transactionHistories, topicHistories, sessionHistories, requestHistories) {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := script{History: New()}
				s.a, s.b = s.connect("a"), s.connect("b")
				s.AddQueue(Queue{Name: "q"})
				s.AddQueue(Queue{Name: "single", SingleActive: true})
				s.AddQueue(Queue{Name: "dead", DeadLettersOf: "q"})
				test.write(s)
				var want []Kind
				if test.want != "" {
					want = []Kind{test.want}
				}
				if found := s.Check(true); !slices.EqualFunc(found, want, func(v Violation, k Kind) bool { return v.Kind == k }) {
					t.Errorf("found %q, want %q", found, want)
				}
			})
		})
	}
}
