package hub_test

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// once publishes a message of QoS 2 with a packet identifier, and hands nothing over.
func (p *publisher) once(s *hub.Session, packet uint16, topic, body string) {
	p.Helper()
	r := p.route("amq.topic", topic)
	p.token++
	m := message.Message{Exchange: r.Exchange, Key: r.Key, Encoding: message.MQTT, QoS: 2, Durable: true, Payload: []byte(body)}
	if _, err := p.PublishOnce(r, &m, nil, p.token, s, packet); err != nil {
		p.Fatal(err)
	}
}

// release ends the exchange of a message, as PUBREL does, and returns the result that PUBCOMP waits for.
func release(s *hub.Session, packet uint16) <-chan error {
	done := make(chan error, 1)
	s.Complete([]uint16{packet}, func(err error) { done <- err })
	return done
}

// received is release for PUBREC of deliveries.
func received(s *hub.Session, from, to uint64) <-chan error {
	done := make(chan error, 1)
	s.Receive(func(err error) { done <- err }, hub.Range{From: from, To: to})
	return done
}

// producer opens a producer that never expires.
func (b *bench) producer(v *hub.VirtualHost, owner *auth.Access, name string) *hub.Producer {
	b.Helper()
	p, err := v.OpenProducer(context.Background(), owner.Identity(), name, hub.NeverExpires, nil)
	check(b.T, err)
	return p
}

func (b *bench) subscribes(s *hub.Session, filter string, qos uint8) {
	b.Helper()
	if _, err := s.Subscribe(context.Background(), []hub.Subscription{subscription(filter, qos)}); err != nil {
		b.Fatal(err)
	}
}

// TestPublishedOnTwoConnections: a client reconnects and resends its messages while the broker still processes those of its
// previous connection. [MQTT-4.3.3-2]
func TestPublishedOnTwoConnections(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	got := newSink()
	to, _ := b.session("subscriber", false, got)
	b.subscribes(to, "t", 2)
	first, _ := b.session("publisher", false, newSink())
	before, after := b.publisher(message.MQTT), b.publisher(message.MQTT)
	before.once(first, 1, "t", "one")
	second, _ := b.session("publisher", false, newSink())
	after.once(second, 1, "t", "one")
	after.settle()
	if err := <-release(second, 1); err != nil {
		t.Fatal(err)
	}
	before.Submit()
	after.once(second, 1, "t", "two")
	after.settle()
	late := release(first, 1)
	if err := <-late; err == nil {
		t.Error("a connection that was displaced ends an exchange")
	}
	after.once(second, 1, "t", "two")
	after.once(second, 2, "t", "three")
	after.settle()
	got.expect(t, "one", "two", "three")
}

// TestSeveralExchangesEndAtOnce: only the released identifiers stand for new messages. [MQTT5-4.3.3-12]
func TestSeveralExchangesEndAtOnce(t *testing.T) {
	for _, clean := range []bool{true, false} {
		b := open(t, vfs.NewMemory(), small())
		got := newSink()
		to, _ := b.session("subscriber", clean, got)
		b.subscribes(to, "t", 2)
		from, _ := b.session("publisher", clean, newSink())
		p := b.publisher(message.MQTT)
		publish := func(prefix string) {
			for packet := uint16(1); packet <= 3; packet++ {
				p.once(from, packet, "t", fmt.Sprint(prefix, packet))
			}
			p.settle()
		}
		publish("old")
		done := make(chan error, 1)
		from.Complete([]uint16{3, 1}, func(err error) { done <- err })
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		publish("new")
		got.expect(t, "old1", "old2", "old3", "new1", "new3")
	}
}

// TestReceivedOnAnotherConnection: a client learns that the broker knows of its PUBREC when no power loss changes that, on
// whatever connection. [MQTT5-4.3.3-4]
func TestReceivedOnAnotherConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaulty(vfs.NewMemory())
		b := open(t, disk, small())
		got := newSink()
		s, _ := b.session("s", false, got)
		b.subscribes(s, "t", 2)
		p := b.publisher(message.MQTT)
		m := durable("one")
		m.QoS = 2
		p.send("amq.topic", "t", m)
		p.settle()
		got.expect(t, "one")
		hang := make(chan struct{})
		disk.Inject(vfstest.Fault{Op: vfstest.OpSync, Hang: hang})
		pubrec := received(s, 1, 1)
		next := newSink()
		go func() { // ends when all others wait
			synctest.Wait()
			next.mu.Lock()
			if len(next.got) > 0 {
				t.Error("a client got an acknowledgement for a message that is not in the log")
			}
			next.mu.Unlock()
			disk.Clear()
			close(hang)
		}()
		b.session("s", false, next)
		next.wait(t, "delivery", func() bool { return len(next.got) > 0 })
		if err := <-pubrec; err != nil {
			t.Error(err)
		}
		if !next.got[0].Received {
			t.Error("a received message is delivered again")
		}
		if err := <-received(s, 1, 1); err == nil {
			t.Error("a connection that was displaced has PUBREL")
		}
	})
}

// bound is a durable queue that takes the messages of a topic.
func (b *bench) bound(name, topic string, arguments object.Arguments) {
	b.Helper()
	b.queue(name, object.QueueSpec{Durable: true, Arguments: arguments})
	b.bind("amq.topic", name, topic)
}

// holds are the messages of a queue, in their order. They leave it.
func (b *bench) holds(name string) (bodies []string) {
	b.Helper()
	c := b.consume(name, newSink(), hub.ConsumerOptions{Passive: true})
	defer c.Close()
	for {
		d, _, ok := c.Get()
		if !ok {
			return bodies
		}
		bodies = append(bodies, string(d.Message.Payload))
		c.Settle(queue.Accept, hub.Range{From: d.Tag, To: d.Tag})
	}
}

var one = object.Arguments{"x-max-length": int64(1), "x-overflow": "reject-publish"}

// TestRepeatedAfterRefusal: a message that a full queue refuses has not been taken: it is repeated until there is room.
func TestRepeatedAfterRefusal(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.bound("q", "t", one)
	s, _ := b.session("publisher", false, newSink())
	p := b.publisher(message.MQTT)
	p.once(s, 1, "t", "one")
	p.once(s, 2, "t", "two")
	if refused := p.settle(); len(refused) != 1 || refused[0].Token != 2 {
		t.Fatalf("refused %v", refused)
	}
	s, _ = b.session("publisher", false, newSink())
	p = b.publisher(message.MQTT)
	p.once(s, 1, "t", "one") // is there, though the queue is full
	p.once(s, 2, "t", "two")
	if refused := p.settle(); len(refused) != 1 || refused[0].Token != 2 {
		t.Fatalf("refused %v", refused)
	}
	if got := b.holds("q"); !slices.Equal(got, []string{"one"}) {
		t.Fatalf("got %q", got)
	}
	p = b.publisher(message.MQTT)
	p.once(s, 2, "t", "two")
	if refused := p.settle(); len(refused) != 0 {
		t.Fatalf("refused %v", refused)
	}
	if got := b.holds("q"); !slices.Equal(got, []string{"two"}) {
		t.Fatalf("got %q", got)
	}
}

// TestIdentifierOfARefusedMessage: after a refusal, the same packet identifier means a new message, on any connection and
// even if a queue accepted the first one. [MQTT5-4.3.3-9]
func TestIdentifierOfARefusedMessage(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	var takes []string
	for _, name := range []string{"a", "b", "c", "d", "e", "f", "g", "h"} { // in different shards
		b.bound(name, "t", nil)
		takes = append(takes, name)
	}
	b.bound("full", "t", one)
	s, _ := b.session("publisher", false, newSink())
	p := b.publisher(message.MQTT)
	p.send("", "full", durable("before"))
	p.settle()
	p.once(s, 1, "t", "one")
	if refused := p.settle(); len(refused) != 1 {
		t.Fatalf("refused %v", refused)
	}
	s.Complete([]uint16{1}, func(error) {})
	s, _ = b.session("publisher", false, newSink())
	p.once(s, 1, "t", "two")
	p.settle()
	for _, name := range takes {
		if got := b.holds(name); !slices.Equal(got, []string{"one", "two"}) {
			t.Errorf("%s has %q", name, got)
		}
	}
}

// TestRepeatedBeforeItIsStored: a resent message gets the same result as the original.
func TestRepeatedBeforeItIsStored(t *testing.T) {
	disk := vfstest.NewFaulty(vfs.NewMemory())
	b := open(t, disk, small())
	b.bound("q", "t", nil)
	s, _ := b.session("publisher", false, newSink())
	disk.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
	b.queue("filler", object.QueueSpec{Durable: true})
	for filler, body := b.publisher(message.AMQP091), string(make([]byte, 64<<10)); len(filler.refused) == 0; {
		filler.send("", "filler", durable(body))
		filler.Submit() // does not wait for room
		filler.await()
	}
	p := b.publisher(message.MQTT)
	p.once(s, 1, "t", "one")
	p.once(s, 1, "t", "one")
	p.Submit()
	if refused := p.await(); len(refused) != 2 {
		t.Errorf("refused %v", refused)
	}
}

// TestReleasedTwice: PUBCOMP waits until the log knows that an exchange is over, whichever PUBREL it answers.
func TestReleasedTwice(t *testing.T) {
	disk := vfstest.NewFaulty(vfs.NewMemory())
	b := open(t, disk, small())
	b.bound("q", "t", nil)
	s, _ := b.session("publisher", false, newSink())
	p := b.publisher(message.MQTT)
	p.once(s, 1, "t", "one")
	p.settle()
	hang := make(chan struct{})
	disk.Inject(vfstest.Fault{Op: vfstest.OpSync, Hang: hang})
	first, second := release(s, 1), release(s, 1)
	select {
	case <-first: //nolint:errcheck // that it comes counts
		t.Error("the first PUBREL is answered too early")
	case <-second: //nolint:errcheck // likewise
		t.Error("the second PUBREL is answered too early")
	case <-time.After(50 * time.Millisecond):
	}
	disk.Clear()
	close(hang)
	for _, done := range []<-chan error{first, second} {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	if s.HasPacketID(1) {
		t.Error("the exchange is not over")
	}
}

// TestTagUsedAgain: a sender that has settled a delivery may use its tag at once, and resend the new delivery.
func TestTagUsedAgain(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.bound("q", "t", nil)
	s := b.producer(b.host, b.access, "sender")
	p := b.publisher(message.AMQP10)
	tagged := func(body string) {
		t.Helper()
		r := p.route("amq.topic", "t")
		p.token++
		m := message.Message{Exchange: r.Exchange, Key: r.Key, Encoding: message.AMQP10, QoS: 1, Durable: true, Payload: []byte(body)}
		if _, err := p.PublishTagged(r, &m, nil, p.token, s, "tag"); err != nil {
			t.Fatal(err)
		}
		p.Submit()
	}
	for range 20 {
		tagged("one")
		tagged("one")
		p.await()
		s.Settle([]string{"tag"})
		tagged("two")
		tagged("two")
		p.await()
		s.Tags(func(tag string, whole bool) {
			if !whole {
				t.Error("the second message is not everywhere")
			}
		})
		s.Settle([]string{"tag"})
		if got := b.holds("q"); !slices.Equal(got, []string{"one", "two"}) {
			t.Fatalf("got %q", got)
		}
	}
}

// TestReceivedBeforeACrash: a client sends PUBREC on one connection and continues the session on the next one, and the power fails before
// the log has the PUBREC. After a PUBREL, the client would take the PUBLISH that is repeated for another message. [MQTT-4.3.3-2]
func TestReceivedBeforeACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newStalling()
		b := open(t, disk, small())
		first, second := newSink(), newSink()
		s, _ := b.session("s", false, first)
		b.subscribes(s, "t", 2)
		p := b.publisher(message.MQTT)
		for i := range 10 {
			m := durable(fmt.Sprint(i))
			m.QoS = 2
			p.send("amq.topic", "t", m)
		}
		p.settle()
		synctest.Wait()
		disk.stall()
		received(s, 1, 10)
		go func() { // ends when the disk goes on
			s, _, err := b.host.OpenSession(t.Context(), hub.SessionOptions{ClientID: "s", Expiry: hub.NeverExpires, Access: b.access, Sink: second, Limit: 100})
			if err != nil {
				t.Error(err)
				return
			}
			s.Resume()
		}()
		time.Sleep(time.Second)
		synctest.Wait()
		released := len(second.got)
		var after []*vfstest.Crash // with and without the last write
		for seed := range uint64(8) {
			after = append(after, disk.PowerLoss(seed))
		}
		disk.goOn()
		synctest.Wait()
		for _, disk := range after {
			b, third := open(t, disk, small()), newSink()
			b.session("s", false, third)
			synctest.Wait()
			if len(third.got) != 10 {
				t.Fatalf("%d messages are left of 10", len(third.got))
			}
			for i := range released {
				if !third.got[i].Received {
					t.Errorf("message %q is published again after its PUBREL", third.bodies[i])
				}
			}
		}
	})
}

// A refusal would free the packet identifier. If the client missed that refusal, its next repetition would be stored again.
func TestRepeatedDelayedMessageIsNotRefusedAtTheLimit(t *testing.T) {
	c := small()
	c.Limits.DelayedMessages = 1
	b := open(t, vfs.NewMemory(), c)
	s, _ := b.session("publisher", false, newSink())
	p := b.publisher(message.MQTT)
	for range 2 {
		p.Delay(time.Hour)
		p.once(s, 1, "t", "later")
		if refused := p.settle(); len(refused) > 0 {
			t.Fatal(refused[0].Err)
		}
	}
	if n := b.hub.DelayedCount(); n != 1 {
		t.Errorf("%d messages are delayed", n)
	}
}

// The client could not release the message without its PUBREC, and so could never free that memory.
func TestRepetitionNeedsNoMemoryForItsExchange(t *testing.T) {
	const admittedTogether = 64
	b := open(t, vfs.NewMemory(), small())
	s, _ := b.session("publisher", false, newSink())
	p := b.publisher(message.MQTT)
	for id := range uint16(admittedTogether) {
		p.once(s, id+1, "t", "x")
	}
	p.settle()
	ballast := b.hub.Budget().Open(budget.Connections, "other")
	defer ballast.Close()
	ballast.Add(2 * b.hub.Budget().Limit())
	if repeated, fresh := s.BeginPublish(1), s.BeginPublish(admittedTogether+1); repeated != nil || fresh == nil {
		t.Errorf("a repetition gets %v, and a new message %v", repeated, fresh)
	}
}
