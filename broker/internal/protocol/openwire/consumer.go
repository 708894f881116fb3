package openwire

import (
	"errors"
	"fmt"
	"hash/maphash"
	"math"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

// A consumer is one of the client's consumers or browsers, and its jms.Receiver.
//
// The number of a delivery is its MessageID.BrokerSequence, which acknowledgements repeat. After a failover a client may acknowledge with
// the ids that it got on its earlier connection. So the first deliveries of such a client also get a name, from their producer and sequence.
type consumer struct {
	*jms.Subscription
	conn   *connection
	id     command.ID // immutable
	toName int        // deliveries that still get a name; guarded by the lock of deliveries
}

// maxConnectionID is the length of the longest id of a connection in the id of a consumer.
const maxConnectionID = 512

func (c *connection) consumer(id command.ID) *consumer {
	if s := c.sessions[id.Session]; s != nil {
		return s.consumers[id.Value]
	}
	return nil
}

func (c *connection) addConsumer(i *command.ConsumerInfo) error {
	switch {
	case i.Consumer.Type != command.TypeConsumerID || len(i.Consumer.Connection) > maxConnectionID:
		return fatal{fmt.Errorf("a consumer needs an id of at most %d bytes", maxConnectionID)}
	case c.consumer(i.Consumer) != nil || c.advisories.areFor(i.Consumer): // a client repeats a request whose response it has missed
		return nil
	case isAdvisory(i.Destination) && c.advisories.begin(i.Consumer):
		return nil
	case i.Retroactive:
		return errors.New("retroactive consumers are not supported: use a durable subscription")
	}
	return asInvalidDestination(c.subscribe(i))
}

func (c *connection) subscribe(i *command.ConsumerInfo) (err error) {
	k := &consumer{conn: c, id: i.Consumer}
	k.id.Connection = []byte(string(k.id.Connection))
	o := jms.Options{
		Receiver: k, Tag: fmt.Sprintf("%s:%d:%d", text(k.id.Connection), k.id.Session, k.id.Value), Selector: strings.TrimSpace(text(i.Selector)),
		Durable: text(i.Subscription), Prefetch: int(max(i.Prefetch, 0)), Credited: true, Browse: i.Browser, Exclusive: i.Exclusive, Priority: int(i.Priority),
	}
	if i.NoLocal { // unlike the connection in the hub, this id outlasts a failover
		prefix := strings.NewReplacer("'", "''", "!", "!!", "%", "!%", "_", "!_").Replace(text(k.id.Connection))
		o.Unwanted = "JMSMessageID IS NOT NULL AND JMSMessageID LIKE '" + prefix + ":%' ESCAPE '!'"
	}
	if c.Reconnected {
		k.toName = math.MaxInt16 // the largest prefetch of the Java client
	}
	if o.Destinations, err = c.destinations(i.Destination); err != nil {
		return err
	}
	s, err := c.session(k.id.Session)
	if err != nil {
		return err
	}
	defer c.dropIfEmpty(k.id.Session)
	if k.Subscription, err = c.Subscribe(o); err != nil {
		return err
	}
	s.consumers[k.id.Value] = k
	k.Start()
	return nil
}

// leave closes the consumer. The application has had its deliveries up to a number, if that is one of this connection's.
func (k *consumer) leave(lastDelivered int64) {
	if lastDelivered > 0 && k.conn.HasDelivered(uint64(lastDelivered)) {
		k.See(uint64(lastDelivered))
	}
	k.forget()
	k.Leave()
}

func (k *consumer) forget() {
	if c := k.conn; c.consumer(k.id) == k {
		delete(c.sessions[k.id.Session].consumers, k.id.Value)
		c.dropIfEmpty(k.id.Session)
	}
}

// Closed implements jms.Receiver.
func (k *consumer) Closed(cause error) {
	c := k.conn
	switch k.forget(); {
	case cause == nil:
	case errors.Is(cause, jms.ErrSubscriptionLost):
		c.Stop(cause)
	default:
		c.Out.Append(func(dst []byte) []byte {
			dst = (&command.ConsumerControl{Close: true, Consumer: k.id}).Append(dst, c.version)
			return c.appendException(dst, 0, false, fmt.Errorf("consumer %s was closed: %w", k.Tag, cause))
		})
	}
}

func (c *connection) controlConsumer(i *command.ConsumerControl) error {
	if k := c.consumer(i.Consumer); k != nil {
		k.SetPrefetch(int(max(i.Prefetch, 0)))
	}
	return nil
}

func (c *connection) pull(p *command.MessagePull) error {
	const longest = math.MaxInt64 / int64(time.Millisecond)
	if k := c.consumer(p.Consumer); k != nil {
		k.Pull(time.Duration(min(max(p.Timeout, -1), longest)) * time.Millisecond)
	}
	return nil
}

var seed = maphash.MakeSeed()

func (k *consumer) nameOf(id *command.MessageID) uint64 {
	return maphash.Comparable(seed, [...]int64{
		int64(maphash.Bytes(seed, id.Producer.Connection)), id.Producer.Session, id.Producer.Value, id.Sequence, k.id.Session, k.id.Value,
	})
}

// numberOf returns the number of the unsettled delivery that an id names.
func (k *consumer) numberOf(id *command.MessageID) (number uint64, ok bool) {
	if number = uint64(id.BrokerSequence); k.Holds(number) {
		return number, true
	}
	s, number := k.conn.Find(k.nameOf(id))
	return number, s == k.Subscription
}

var errNotHeld = errors.New("it acknowledges messages that this connection does not hold any more")

func (c *connection) acknowledge(cmd command.Command) error {
	var a command.MessageAck
	if err := a.Decode(cmd.Fields, c.version); err != nil {
		return err
	}
	k := c.consumer(a.Consumer)
	var first, last uint64
	held, whole := false, true
	if k != nil {
		last, held = k.numberOf(&a.Last)
	}
	if a.Type == command.Individual || a.First.BrokerSequence == a.Last.BrokerSequence {
		first = last
	} else if held && a.First.Producer.Type != 0 {
		if first, whole = k.numberOf(&a.First); !whole {
			first = 0
		}
	}
	if a.Transaction.Type != 0 && (a.Type == command.Consumed || a.Type == command.Individual) {
		return c.acknowledgeIn(a.Transaction, k, first, last, held && whole && first <= last)
	}
	switch {
	case !held: // a client also acknowledges what it got before a failover
	case a.Type == command.Delivered, a.Type == command.Redelivered:
		k.See(last)
	case a.Type == command.Poison:
		k.Reject(first, last, causeOf(a.Cause), false)
	case a.Type == command.Expired:
		k.Reject(first, last, "java.lang.Throwable: Message Expired", true)
	default:
		k.Settle(first, last, queue.Accept)
	}
	return nil
}

// acknowledgeIn accepts deliveries with a transaction. If the consumer, which may be nil, does not hold them, another one may have them.
func (c *connection) acknowledgeIn(id command.TransactionID, k *consumer, first, last uint64, held bool) error {
	in, err := c.transactionOf(id)
	switch {
	case err != nil:
		return err
	case held:
		in.Fail(in.Settle(k.Subscription, first, last, queue.Accept))
	case k == nil || !k.Browse:
		in.Fail(errNotHeld)
	}
	return nil
}

func causeOf(e command.Exception) string {
	if e.Class == nil {
		return ""
	}
	return text(e.Class) + ": " + text(e.Text)
}
