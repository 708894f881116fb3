package stomp

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/destination"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms"
	"github.com/turnstone-mq/turnstone/broker/stomp/frame"
)

// A subscription is one of the client's, and its jms.Receiver.
type subscription struct {
	*jms.Subscription
	conn         *connection
	id           string // in STOMP 1.0, the destination if the client has named none
	header       string // destination
	declared     string // the queue that the client has declared for topics; empty for none
	acknowledges bool   // the client has asked to
	hasID        bool
	cumulative   bool // an acknowledgement covers the earlier deliveries
	wider        int  // deliveries beyond the prefetch that open transactions have acknowledged

	last lastDestination // guarded by the lock of deliveries
}

// activeMQPrefetch is the prefetch of ActiveMQ's consumers that name none.
const activeMQPrefetch = 1000

// unsupported are the headers of SUBSCRIBE that would change the deliveries, with advice.
var unsupported = [...]struct{ name, advice string }{
	{"x-stream-offset", "there are no streams"},
	{"transformation", "maps and streams arrive as plain JSON without it"},
	{"activemq.retroactive", "use a durable subscription"},
}

func (c *connection) subscribe(f *frame.Frame) (*subscription, error) {
	s := &subscription{conn: c}
	var err error
	if s.id, s.hasID, err = c.subscriptionID(f); err != nil {
		return nil, err
	}
	if c.subscriptions.Get(s.id) != nil {
		return nil, fmt.Errorf("there is a subscription with the id %.80q already", s.id)
	}
	for _, u := range unsupported {
		if value, ok := f.Lookup(u.name); ok && string(value) != "false" {
			return nil, fmt.Errorf("the header %s is not supported: %s", u.name, u.advice)
		}
	}
	o := jms.Options{
		Durable: durableName(f), NoLocal: isTrue(f, "activemq.noLocal") || isTrue(f, "no-local"), Exclusive: isTrue(f, "activemq.exclusive"),
		Browse: isTrue(f, "browser"),
	}
	if text := bytes.TrimSpace(f.Get("selector")); len(text) > 0 {
		o.Selector = selector.ConvertPrefix + string(text)
	}
	if o.Destinations, err = c.destinations(f, "subscription-type"); err != nil {
		return nil, err
	}
	if err := errors.Join(s.readFlow(f, &o), c.readQueue(f, s.id, &o)); err != nil {
		return nil, err
	}
	s.header, s.declared = string(f.Get("destination")), o.Queue.Name
	return s, c.add(s, o)
}

func (c *connection) subscriptionID(f *frame.Frame) (id string, named bool, err error) {
	header, named := f.Lookup("id")
	if !named && c.version == frame.V10 {
		header, err = required(f, "destination")
	} else if !named {
		_, err = required(f, "id")
	}
	if len(header) > maxID {
		err = fmt.Errorf("the id of a subscription may have %d bytes", maxID)
	}
	return string(header), named, err
}

func (c *connection) add(s *subscription, o jms.Options) (err error) {
	o.Receiver, o.Tag = s, s.id
	if s.Subscription, err = c.Subscribe(o); err != nil {
		return err
	}
	c.subscriptions.Set(s.id, s)
	return nil
}

// readFlow reads how deliveries are acknowledged, and how many may be on their way.
func (s *subscription) readFlow(f *frame.Frame, o *jms.Options) (err error) {
	switch mode := string(f.Get("ack")); mode {
	case "", "auto":
		o.AutoAck = true
	case "client", "client-individual":
		s.acknowledges, s.cumulative = true, mode == "client"
	default:
		return fmt.Errorf("header ack: %.40q is none of auto, client and client-individual", mode)
	}
	if s.conn.activeMQ {
		o.Prefetch = activeMQPrefetch
	}
	if string(f.Get("consumer-window-size")) == "0" { // Artemis counts bytes, and has no buffer with zero
		o.Prefetch = 1
	}
	for _, h := range [...]struct {
		name  string
		field *int
		least int64
	}{{"prefetch-count", &o.Prefetch, 0}, {"activemq.prefetchSize", &o.Prefetch, 0}, {"x-priority", &o.Priority, math.MinInt32}, {"activemq.priority", &o.Priority, math.MinInt32}} {
		if text, ok := f.Lookup(h.name); ok {
			n, err := strconv.ParseInt(string(text), 10, 32)
			if *h.field = int(n); err != nil || n < h.least {
				return fmt.Errorf("header %s: %.40q is no such number", h.name, text)
			}
		}
	}
	if o.Browse { // the socket alone paces it
		o.AutoAck, o.Credited, o.Prefetch = true, true, math.MaxInt32
	}
	return nil
}

// readQueue reads RabbitMQ's headers about the subscription's queue.
func (c *connection) readQueue(f *frame.Frame, id string, o *jms.Options) (err error) {
	d := new(hub.QueueDeclaration)
	o.Queue = d
	if d.Spec.Arguments, err = queueArguments(f); err != nil || o.Durable != "" {
		return err
	}
	if o.Destinations[0].IsQueue() {
		d.Spec.AutoDelete, d.Exclusive = isTrue(f, "auto-delete"), isTrue(f, "exclusive") && !c.activeMQ
		return nil
	}
	d.Spec.Durable, d.Spec.AutoDelete = c.keepsQueue(f), string(f.Get("auto-delete")) != "false"
	d.Name, d.Exclusive = c.declaredQueue(f, id), isTrue(f, "exclusive")
	return nil
}

// keepsQueue reports whether a frame has RabbitMQ's headers for a durable subscription. They mean nothing to ActiveMQ, whose clients send
// them with all frames. So there they count only beside RabbitMQ's other headers.
func (c *connection) keepsQueue(f *frame.Frame) bool {
	if c.activeMQ && len(f.Get("x-queue-name")) == 0 && string(f.Get("auto-delete")) != "false" {
		return false
	}
	return isTrue(f, "durable") || isTrue(f, "persistent")
}

// declaredQueue returns the queue of a subscription to topics that other connections can find again; empty if the broker names it.
func (c *connection) declaredQueue(f *frame.Frame, id string) string {
	if name := f.Get("x-queue-name"); len(name) > 0 || !c.keepsQueue(f) {
		return string(name)
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%s", f.Get("destination"), id))
	return "stomp-subscription-" + base64.RawURLEncoding.EncodeToString(sum[:16])
}

// durableName returns the name of a durable subscription of ActiveMQ or Artemis; empty for none.
func durableName(f *frame.Frame) string {
	return cmp.Or(string(f.Get("activemq.subscriptionName")), string(f.Get("durable-subscription-name")), string(f.Get("durable-subscriber-name")))
}

func isTrue(f *frame.Frame, header string) bool {
	return bytes.EqualFold(f.Get(header), []byte("true"))
}

// subscribeToReplies returns a temporary queue of RabbitMQ, whose subscription has the queue's name as its id.
func (c *connection) subscribeToReplies(name string) (destination.Destination, error) {
	if len(name) > maxID {
		return destination.Destination{}, fmt.Errorf("the name of a temporary queue may have %d bytes", maxID)
	}
	d, err := c.temporary(name, destination.TemporaryQueue)
	if err != nil || c.subscriptions.Get(name) != nil {
		return d, err
	}
	s := &subscription{conn: c, id: name, hasID: true}
	if err := c.add(s, jms.Options{Destinations: []destination.Destination{d}, AutoAck: true}); err != nil {
		return d, err
	}
	s.Start()
	return d, nil
}

// unsubscribe ends a subscription. With the headers of a durable subscription it also deletes that.
func (c *connection) unsubscribe(f *frame.Frame) error {
	id, _, err := c.subscriptionID(f)
	durable := durableName(f)
	if err != nil && durable == "" {
		return err
	}
	s := c.subscriptions.Get(id)
	if s == nil && c.version == frame.V10 { // which may name the destination instead
		for _, other := range c.subscriptions.All() {
			if other.header == string(f.Get("destination")) {
				s = other // All begins with the newest of a few subscriptions, so the oldest one wins
			}
		}
	}
	deletes := isTrue(f, "durable") || isTrue(f, "persistent")
	if s != nil {
		c.subscriptions.Delete(s.id)
		if c.activeMQ || deletes || durable != "" {
			s.Leave()
		} else {
			s.Drain() // RabbitMQ still takes the acknowledgements
		}
	}
	switch {
	case durable != "":
		return asHarmless(c.Unsubscribe(durable))
	case s == nil:
		return harmless{fmt.Errorf("there is no subscription with the id %.80q", id)}
	case deletes && s.declared != "":
		return c.Space().Delete(destination.Destination{Kind: destination.Queue, Name: s.declared})
	}
	return nil
}

func asHarmless(err error) error {
	if err == nil {
		return nil
	}
	return harmless{err}
}

// Closed implements jms.Receiver.
func (s *subscription) Closed(cause error) {
	c := s.conn
	if c.subscriptions.Get(s.id) == s { // a drained subscription may have a successor
		c.subscriptions.Delete(s.id)
	}
	if cause != nil { // a client has no other way to learn of it
		c.Stop(fmt.Errorf("subscription %.80q has ended: %w", s.id, cause))
	}
}
