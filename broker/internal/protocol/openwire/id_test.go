package openwire_test

import (
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/known"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms/jmstest"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/openwire"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
)

// pairOf returns the part of an id by which a client recognizes a duplicate.
func pairOf(id command.MessageID) string {
	id.Text = nil
	return string(id.AppendText(nil))
}

// queueOf returns the queue of the tests.
func queueOf(t *testing.T, b *jmstest.Broker) *hub.Queue {
	v, err := b.Hub.VirtualHost("/")
	jmstest.Check(t, err)
	return v.Queues.Lookup("q")
}

// Each broker has data of its own, as after a restore, and each queue is declared again. All messages have the same id as text.
func TestNoTwoMessagesShareAnID(t *testing.T) {
	var pairs []string
	for range 2 {
		b := jmstest.Start(t, openwire.Protocol, jmstest.Config())
		c := connect(t, b, false)
		temporary := command.Destination{Type: command.TypeTemporaryQueue, Name: []byte("ID:c:1")}
		for _, d := range []command.Destination{queue, queue, temporary, temporary} {
			c.must(&command.DestinationInfo{Destination: d})
			reader := consumer
			reader.Value = int64(len(pairs))
			c.must(&command.ConsumerInfo{Consumer: reader, Destination: d, Prefetch: 10})
			for _, persistent := range []bool{true, true, false} {
				m := c.message(nil)
				m.Destination, m.Persistent, m.ID.Text = d, persistent, []byte("ID:copied:1:1:1")
				c.must(m)
				got := c.receive().ID
				if string(got.Text) != "ID:copied:1:1:1" || slices.Contains(pairs, pairOf(got)) {
					t.Fatalf("got the id %s as %s after %q", got.Text, pairOf(got), pairs)
				}
				pairs = append(pairs, pairOf(got))
			}
			c.must(&command.RemoveInfo{Object: reader})
			c.must(&command.DestinationInfo{Destination: d, Remove: true})
		}
	}
}

// A message that comes back from a dead-letter exchange is no duplicate, for the queue or for the client.
func TestMessageThatIsPublishedAgainGetsANewID(t *testing.T) {
	b := jmstest.Start(t, openwire.Protocol, jmstest.Config())
	hubtest.Put(t, b.Hub, object.KindQueue, "/", "q", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-dead-letter-exchange": ""}})
	c := connect(t, b, false)
	c.consume(10)
	m := c.message(nil)
	m.Persistent = true
	c.must(m)
	first := c.receive().ID
	poison := accept(first, command.TransactionID{})
	poison.Type = command.Poison
	c.must(poison)
	if again := c.receive().ID; pairOf(first) != pairOf(m.ID) || pairOf(again) == pairOf(first) || string(again.Text) != pairOf(first) {
		t.Errorf("sent %s, got %s, and then %s as %s", pairOf(m.ID), pairOf(first), again.Text, pairOf(again))
	}
}

// sendAll sends persistent messages of a producer without waiting between them.
func (c *client) sendAll(producerOf func(sequence int64) int64, sequences ...int64) {
	c.Helper()
	var all []byte
	for _, sequence := range sequences {
		m := c.message(nil)
		m.Persistent, m.ID.Sequence, m.ID.Producer.Value = true, sequence, producerOf(sequence)
		all = append(all, m.Append(nil, version)...)
	}
	c.write(all)
	c.must(&command.ProducerInfo{Producer: producer})
}

func upTo(n int64) (all []int64) {
	for i := range n {
		all = append(all, i+1)
	}
	return all
}

func TestRepeatedSendIsStoredOnce(t *testing.T) {
	b := jmstest.Start(t, openwire.Protocol, jmstest.Config())
	c, one := connect(t, b, false), func(int64) int64 { return 1 }
	c.sendAll(one, upTo(200)...)
	c.sendAll(one, 202)
	jmstest.Check(t, c.conn.Close())
	c = connect(t, b, true)
	c.sendAll(one, upTo(203)...)
	c.consume(1000)
	for _, want := range append(upTo(200), 202, 201, 203) {
		if got := c.receive().ID.Sequence; got != want {
			t.Fatalf("got the message %d, want %d", got, want)
		}
	}
}

// The copies of a send are due together or one after the other, or only one of them waits, as when its time passes during the failover.
func TestRepeatedDelayedSendIsStoredOnce(t *testing.T) {
	b := jmstest.Start(t, openwire.Protocol, jmstest.Config())
	c := connect(t, b, false)
	c.consume(100)
	send := func(sequence int64, header string, millis int64) {
		m := c.message(nil)
		m.Persistent, m.ID.Sequence = true, sequence
		m.Properties = command.Value{Kind: command.Long, Bits: uint64(millis)}.Append(command.AppendName(command.AppendCount(nil, 1), []byte(header)))
		c.must(m)
	}
	expect := func(want int64) {
		t.Helper()
		if got := c.receive().ID.Sequence; got != want {
			t.Fatalf("got the message %d, want %d", got, want)
		}
	}
	for i, delays := range [][2]int64{{1, 1}, {1, 0}, {0, 1}} {
		sequence := int64(i + 1)
		send(sequence, known.ScheduledDelay, delays[0])
		expect(sequence)
		send(sequence, known.ScheduledDelay, delays[1])
	}
	due := time.Now().UnixMilli() + 200
	for _, sequence := range []int64{4, 5, 4, 5} {
		send(sequence, known.ScheduledDelivery, due)
	}
	send(6, known.ScheduledDelay, 250)
	for got := []int64{}; len(got) < 3; {
		sequence := c.receive().ID.Sequence
		if sequence < 4 || slices.Contains(got, sequence) {
			t.Fatalf("got the message %d again", sequence)
		}
		got = append(got, sequence)
	}
}

func TestSendsTakeBoundedMemory(t *testing.T) {
	const n, most = 20_000, 2400 << 10
	for name, producerOf := range map[string]func(int64) int64{"one producer": func(int64) int64 { return 1 }, "many": func(i int64) int64 { return i }} {
		b := jmstest.Start(t, openwire.Protocol, jmstest.Config())
		connect(t, b, false).sendAll(producerOf, upTo(n)...)
		q := queueOf(t, b)
		poll.Within(jmstest.WaitTimeout).Until(t, name+": the queue keeps few sends", func() bool { return q.Metrics().StateBytes <= most })
		if q.Count().Ready != n {
			t.Errorf("%s: the queue has %d messages", name, q.Count().Ready)
		}
	}
}
