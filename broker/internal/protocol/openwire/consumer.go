package openwire

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

// A consumer is one of the client's consumers or browsers, and its jms.Receiver.
//
// The number of a delivery is its MessageID.BrokerSequence, which acknowledgements repeat. After a failover a client may acknowledge with
// the ids that it got on its earlier connection. So the first deliveries of such a client also get a name, from their producer and sequence.
type consumer struct {
	*jms.Subscription
	conn    *connection
	id      command.ID    // immutable
	timeout time.Duration // of the last pull
	toName  int           // deliveries that still get a name; guarded by the lock of deliveries
}

// maxConnectionID is the length of the longest id of a connection in the id of a consumer.
const maxConnectionID = 512

// maxPrefetch is the largest prefetch of the Java client.
const maxPrefetch = math.MaxInt16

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
		SettlesInBatches: i.OptimizedAcknowledge,
	}
	if i.NoLocal { // unlike the connection in the hub, this id outlasts a failover
		prefix := strings.NewReplacer("'", "''", "!", "!!", "%", "!%", "_", "!_").Replace(text(k.id.Connection))
		o.Unwanted = "JMSMessageID IS NOT NULL AND JMSMessageID LIKE '" + prefix + ":%' ESCAPE '!'"
	}
	if c.Reconnected {
		k.toName = maxPrefetch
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
		k.timeout = time.Duration(min(max(p.Timeout, -1), longest)) * time.Millisecond
		k.Pull(k.timeout)
	}
	return nil
}
