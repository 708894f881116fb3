package openwire_test

import (
	"bytes"
	"compress/zlib"
	"crypto/rand"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms/jmstest"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/openwire"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
)

// These tests send what the real client in test/conformance/openwire cannot be made to send at a chosen moment.

const version = command.NewestVersion

type encodable interface {
	Append([]byte, command.Version) []byte
}

// A client speaks in commands. It has one consumer and one producer.
type client struct {
	testing.TB
	conn       *net.TCPConn
	in         []byte
	last       int32 // id of a command
	sequence   int64
	dispatched []command.Message // that it has read and not taken
	receiver   command.ID        // of the last of them
}

var (
	consumer = command.ID{Type: command.TypeConsumerID, Connection: []byte("ID:c"), Session: 1, Value: 1}
	producer = command.ID{Type: command.TypeProducerID, Connection: []byte("ID:c"), Session: 1, Value: 1}
	queue    = command.Destination{Type: command.TypeQueue, Name: []byte("q")}
	local    = command.TransactionID{Type: command.TypeLocalTransactionID, Value: 1}
)

func greet(t testing.TB, b *jmstest.Broker) *client {
	c := &client{TB: t, conn: b.Dial(t)}
	c.write((&command.WireFormatInfo{Version: version}).Append(nil))
	return c
}

func login(reconnects bool) *command.ConnectionInfo {
	return &command.ConnectionInfo{
		Connection: command.ID{Type: command.TypeConnectionID, Connection: []byte("ID:c")}, ClientID: []byte("client"),
		User: []byte("ann"), Password: []byte("secret"), FaultTolerant: true, FailoverReconnect: reconnects,
	}
}

func connect(t testing.TB, b *jmstest.Broker, reconnects bool) *client {
	c := greet(t, b)
	c.must(login(reconnects))
	return c
}

func (c *client) write(b []byte) {
	c.Helper()
	_, err := c.conn.Write(b)
	jmstest.Check(c, err)
}

// ask sends a command that needs a response, and returns its id.
func (c *client) ask(cmd encodable) int32 {
	encoded := cmd.Append(nil, version)
	c.last++
	command.RequireResponse(encoded, c.last)
	c.write(encoded)
	return c.last
}

// next reads a command, and keeps it if it is a message.
func (c *client) next() command.Command {
	c.Helper()
	for chunk := make([]byte, 64<<10); ; {
		cmd, n, err := command.Read(c.in, 1<<24)
		if jmstest.Check(c, err); n == 0 {
			n, err = c.conn.Read(chunk)
			jmstest.Check(c, err)
			c.in = append(c.in, chunk[:n]...)
			continue
		}
		if c.in = c.in[n:]; cmd.Type == command.TypeMessageDispatch {
			var d command.Dispatch
			jmstest.Check(c, d.Decode(cmd.Fields, version))
			c.dispatched, c.receiver = append(c.dispatched, d.Message), d.Consumer
		}
		return cmd
	}
}

// response reads up to the next response, and returns its command's id and its exception.
func (c *client) response() (int32, string) {
	c.Helper()
	for {
		if cmd := c.next(); cmd.Type == command.TypeResponse || cmd.Type == command.TypeExceptionResponse {
			var r command.Response
			jmstest.Check(c, r.Decode(cmd.Fields, version))
			return r.Command, string(r.Exception.Class) + " " + string(r.Exception.Text)
		}
	}
}

// expect sends a command, whose exception must have a text; a space is none.
func (c *client) expect(cmd encodable, text string) {
	c.Helper()
	want := c.ask(cmd)
	if id, got := c.response(); id != want || !strings.Contains(got, text) || text == " " && got != " " {
		c.Fatalf("command %d, %T: got the response %d %q, want %q", want, cmd, id, got, text)
	}
}

func (c *client) must(cmd encodable) { c.Helper(); c.expect(cmd, " ") }

func (c *client) message(content []byte) *command.Message {
	c.sequence++
	return &command.Message{Type: command.TypeBytesMessage, Destination: queue, ID: command.MessageID{Producer: producer, Sequence: c.sequence}, Content: content}
}

func (c *client) receive() command.Message {
	c.Helper()
	for len(c.dispatched) == 0 {
		c.next()
	}
	m := c.dispatched[0]
	c.dispatched = c.dispatched[1:]
	return m
}

func (c *client) consume(prefetch int32) {
	c.must(&command.ConsumerInfo{Consumer: consumer, Destination: queue, Prefetch: prefetch})
}

func accept(id command.MessageID, in command.TransactionID) *command.MessageAck {
	return &command.MessageAck{Transaction: in, Consumer: consumer, Type: command.Consumed, First: id, Last: id, Count: 1}
}

func TestAcknowledgementsPassABlockedProducer(t *testing.T) {
	config := jmstest.Config()
	config.Limits.MemoryBytes = 1 << 20
	b := jmstest.Start(t, openwire.Protocol, config)
	c := connect(t, b, false)
	temporary := command.Destination{Type: command.TypeTemporaryQueue, Name: []byte("ID:c:1")}
	c.must(&command.DestinationInfo{Destination: temporary})
	const size, n = 512 << 10, 400 // they fit into the backlog while they are compressed
	packed := deflate(t, make([]byte, size))
	for range n {
		m := c.message(packed)
		m.Type, m.Destination, m.Compressed = command.TypeObjectMessage, temporary, true
		c.write(m.Append(nil, version))
	}
	c.must(&command.ProducerInfo{Producer: producer})
	if held := b.Hub.Budget().Kinds()[budget.Transient].Bytes; held > n*size/4 {
		t.Errorf("the queue has %d bytes", held)
	}
	c.must(&command.ConsumerInfo{Consumer: consumer, Destination: temporary, Prefetch: 100})
	for i := range int64(n / 10) {
		m := c.receive()
		if c.write(accept(m.ID, command.TransactionID{}).Append(nil, version)); m.ID.Sequence != i+1 || len(m.Content) != size {
			t.Fatalf("got message %d with %d bytes, want message %d", m.ID.Sequence, len(m.Content), i+1)
		}
	}
}

func TestIDsOfAnEarlierConnection(t *testing.T) {
	b := jmstest.Start(t, openwire.Protocol, jmstest.Config())
	c := connect(t, b, false)
	c.must(c.message([]byte("first")))
	c.must(c.message([]byte("second")))
	c.consume(1)
	old := c.receive().ID

	c = connect(t, b, true) // it takes the client id over
	c.consume(0)
	c.must(&command.TransactionInfo{Transaction: local, Step: command.Begin})
	c.must(accept(old, local))
	c.expect(&command.TransactionInfo{Transaction: local, Step: command.Commit}, "TransactionRolledBackException")

	c.must(&command.ConsumerControl{Consumer: consumer, Prefetch: 1})
	if again := c.receive(); again.ID.Sequence != old.Sequence || again.Redeliveries != 1 {
		t.Fatalf("got %+v", again)
	}
	c.must(&command.TransactionInfo{Transaction: local, Step: command.Begin})
	c.must(accept(old, local))
	c.must(&command.TransactionInfo{Transaction: local, Step: command.Commit})
	c.receive()
	c.must(&command.RemoveInfo{Object: consumer, LastDelivered: old.BrokerSequence})
	c.consume(1)
	if next := c.receive(); string(next.Content) != "second" || next.Redeliveries != 0 {
		t.Fatalf("got %+v", next)
	}
}

func TestAcknowledgementsCoverOnlyWhatTheClientHasCounted(t *testing.T) {
	b := jmstest.Start(t, openwire.Protocol, jmstest.Config())
	c := connect(t, b, false)
	c.consume(10)
	var ids [6]command.MessageID
	for i := range ids {
		c.must(c.message([]byte{'0' + byte(i)}))
		ids[i] = c.receive().ID
	}
	c.must(&command.MessageAck{Consumer: consumer, Type: command.Expired, Last: ids[1], Count: 1}) // the .NET client names no first one
	c.expect(&command.MessageAck{Consumer: consumer, Type: command.Consumed, First: ids[2], Last: ids[4], Count: 2}, "in another order")
	c.must(&command.RemoveInfo{Object: consumer})
	c.consume(10)
	if left := string(c.receive().Content) + string(c.receive().Content) + string(c.receive().Content); left != "035" {
		t.Errorf("messages %s are left", left)
	}
}

// The virtual host lacks ActiveMQ's queue for dead letters.
func TestPoisonIsSetAside(t *testing.T) {
	b := jmstest.Start(t, openwire.Protocol, jmstest.Config())
	hubtest.Put(t, b.Hub, object.KindQueue, "rabbit", "q", object.QueueSpec{Durable: true})
	c, info := greet(t, b), login(false)
	info.User = []byte("rabbit:ann")
	c.must(info)
	c.must(c.message([]byte("poison")))
	c.consume(1)
	c.must(&command.MessageAck{Consumer: consumer, Type: command.Poison, Last: c.receive().ID, Count: 1})
	v, err := b.Hub.VirtualHost("rabbit")
	jmstest.Check(t, err)
	poll.Within(jmstest.WaitTimeout).Until(t, "the message is set aside", func() bool { return v.Queues.Lookup("q").Metrics().Fates[fate.SetAside] == 1 })
}

func TestPullOutlastsADuplicate(t *testing.T) {
	c := connect(t, jmstest.Start(t, openwire.Protocol, jmstest.Config()), false)
	c.must(c.message([]byte("repeated")))
	c.must(c.message([]byte("next")))
	c.consume(0)
	c.must(&command.MessagePull{Consumer: consumer})
	cause := command.Exception{Class: []byte("java.lang.Throwable"), Text: []byte("Suppressing duplicate delivery on connection")}
	c.must(&command.MessageAck{Consumer: consumer, Type: command.Poison, Last: c.receive().ID, Count: 1, Cause: cause})
	if m := c.receive(); string(m.Content) != "next" {
		t.Errorf("got %+v", m)
	}
}

func TestPullLeavesNoCreditBehind(t *testing.T) {
	b := jmstest.Start(t, openwire.Protocol, jmstest.Config())
	c := connect(t, b, false)
	send := func(to string) {
		m := c.message([]byte(to))
		m.Destination.Name = []byte(to)
		c.must(m)
	}
	busy := command.ID{Type: command.TypeConsumerID, Session: 2}
	c.must(&command.ConsumerInfo{Consumer: busy, Destination: command.Destination{Type: command.TypeQueue, Name: []byte("other,q")}, Priority: 1})
	c.must(&command.MessagePull{Consumer: busy})
	send("other")
	c.receive()
	c.consume(1)
	send("q")
	if c.receive(); c.receiver.Session != consumer.Session {
		t.Errorf("the message went to the consumer %+v", c.receiver)
	}
}

func deflate(t testing.TB, plain []byte) []byte {
	var packed bytes.Buffer
	w := zlib.NewWriter(&packed)
	_, err := w.Write(plain)
	jmstest.Check(t, err)
	jmstest.Check(t, w.Close())
	return packed.Bytes()
}

func TestWrongMessagesKeepTheConnection(t *testing.T) {
	b := jmstest.Start(t, openwire.Protocol, jmstest.Config())
	hubtest.Put(t, b.Hub, object.KindQueue, "/", "full", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-max-length": 0, "x-overflow": "reject-publish"}})
	c := connect(t, b, false)
	nested := bytes.Repeat([]byte{byte(command.List), 0, 0, 0, 1}, 10_000)
	for text, change := range map[string]func(*command.Message){
		"when it is not compressed": func(m *command.Message) {
			m.Type, m.Compressed, m.Content = command.TypeObjectMessage, true, deflate(t, make([]byte, 8<<20))
		},
		"its compressed body":         func(m *command.Message) { m.Type, m.Compressed = command.TypeMapMessage, true },
		"limits.messageBytes is":      func(m *command.Message) { m.Content = make([]byte, 1<<20+1) },
		"limits.tableDepth":           func(m *command.Message) { m.Type, m.Content = command.TypeStreamMessage, nested },
		"MessageFormatException":      func(m *command.Message) { m.Properties = []byte{0, 0, 0, 1, 0} },
		"BlobMessage is not":          func(m *command.Message) { m.Type = command.TypeBlobMessage },
		"XA transactions are not":     func(m *command.Message) { m.Transaction.Type = command.TypeXATransactionID },
		"InvalidDestinationException": func(m *command.Message) { m.Destination.Type = command.TypeTemporaryTopic },
		"ResourceAllocationException": func(m *command.Message) { m.Destination.Name = []byte("full") },
	} {
		m := c.message([]byte("body"))
		change(m)
		c.expect(m, text)
	}
	c.must(&command.TransactionInfo{Transaction: local, Step: command.Begin})
	for _, size := range []int{1, 1<<20 + 1} { // the client does not wait for the sends of a transaction
		m := c.message(make([]byte, size))
		m.Transaction = local
		c.write(m.Append(nil, version))
	}
	c.expect(&command.TransactionInfo{Transaction: local, Step: command.Commit}, "TransactionRolledBackException")
	c.must(c.message([]byte("only")))
	if c.consume(1); string(c.receive().Content) != "only" {
		t.Error("a refused message is in the queue")
	}
}

func TestNothingBeforeTheLogin(t *testing.T) {
	b := jmstest.Start(t, openwire.Protocol, jmstest.Config())
	c := greet(t, b)
	c.expect(c.message(nil), "not logged in")
	wrong := login(false)
	wrong.Password = nil
	c.expect(wrong, "java.lang.SecurityException")

	c = greet(t, b)
	c.write([]byte{0, 1, 0, 0}) // 64 KiB would follow
	if rest, _ := io.ReadAll(c.conn); !bytes.Contains(rest, []byte("may have 16384")) {
		t.Errorf("got %q", rest)
	}
}

func TestMessagesAreNotAllocated(t *testing.T) {
	c := connect(t, jmstest.Start(t, openwire.Protocol, jmstest.Config()), false)
	const n = 2000
	m := c.message([]byte("body"))
	m.Destination.Type, m.Properties = command.TypeTopic, command.Value{Kind: command.Int}.Append(command.AppendName(command.AppendCount(nil, 1), []byte("p")))
	batch := bytes.Repeat(m.Append(nil, version), n)
	if allocs := testing.AllocsPerRun(5, func() { c.write(batch); c.must(m) }); allocs > n/10 {
		t.Errorf("%.0f allocations for %d messages", allocs, n)
	}
}

// FuzzConnection sends anything over a connection that holds a message. The broker must end the connection or go on, without a panic.
func FuzzConnection(f *testing.F) {
	id := command.MessageID{Producer: producer, Sequence: 1}
	other := command.ID{Type: command.TypeConsumerID, Session: 2}
	for _, commands := range [][]encodable{
		{&command.TransactionInfo{Transaction: local}, accept(id, local), &command.Message{Type: command.TypeMapMessage, Destination: queue, Transaction: local, ID: id}, &command.TransactionInfo{Transaction: local, Step: command.Commit}},
		{&command.ConsumerInfo{Consumer: other, Destination: queue, Browser: true}, &command.MessagePull{Consumer: other, Timeout: 1}, &command.RemoveInfo{Object: other}},
		{&command.ProducerInfo{Producer: producer, Window: 1}, &command.MessageAck{Consumer: consumer, Type: command.Poison, Last: id}, &command.RemoveInfo{Object: login(true).Connection}, login(true)},
	} {
		var input []byte
		for _, cmd := range commands {
			input = cmd.Append(input, version)
		}
		f.Add(input)
	}
	b := jmstest.Start(f, openwire.Protocol, jmstest.Config())
	f.Fuzz(func(t *testing.T, input []byte) {
		c, info := greet(t, b), login(true)
		info.ClientID = []byte("ID:" + rand.Text()) // so that it does not wait for the names of the last round
		temporary := command.Destination{Type: command.TypeTemporaryQueue, Name: info.ClientID}
		c.must(info)
		m := c.message(nil)
		m.Destination = temporary
		c.must(&command.DestinationInfo{Destination: temporary})
		c.must(m)
		c.must(&command.ConsumerInfo{Consumer: consumer, Destination: temporary, Prefetch: 1})
		c.conn.Write(input) //nolint:errcheck // the broker may have ended the connection
		c.conn.CloseWrite() //nolint:errcheck // likewise
		if answers, _ := io.ReadAll(c.conn); bytes.Contains(answers, []byte("internal error")) && !bytes.Contains(input, []byte("internal error")) {
			t.Errorf("got %q", answers)
		}
	})
}
