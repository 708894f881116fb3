package jms

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/wildcard"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/filter"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/destination"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Options describe a subscription.
type Options struct {
	Receiver     Receiver
	Tag          string // the client's name for it
	Destinations []destination.Destination
	Selector     string
	// Unwanted is a further selector, for the messages of topics that the subscription drops. NoLocal drops its own connection's messages.
	Unwanted string
	NoLocal  bool
	// Durable is the name of a durable subscription. Queue, if it has a name, is the client's own declaration of the queue for topics.
	// Otherwise it is for the queues that the subscription creates.
	Durable string
	Queue   *hub.QueueDeclaration // it may be nil

	AutoAck bool // a delivery is settled when it is sent
	// Prefetch bounds the deliveries of each queue that are not settled; zero is no bound. With Credited it bounds those that are not
	// seen, and zero means that the client pulls each one.
	Prefetch  int
	Credited  bool
	Browse    bool // it needs Credited
	Exclusive bool // other consumers wait until this one leaves
	Priority  int  // from 0 to 127, with Exclusive
	// SettlesInBatches is hub.ConsumerOptions.SettlesInBatches. A Credited subscriber of topics may do so without saying it.
	SettlesInBatches bool
}

// A Receiver is a front end's side of a subscription. Any goroutine may call its Append methods, with locks held.
type Receiver interface {
	AppendMessage(dst []byte, d *Delivery) []byte
	// AppendEnd writes that a browser has got all messages, or that a pull has got none.
	AppendEnd(dst []byte) []byte
	// Closed is called by the reader when the subscription has ended. The cause is nil unless the broker has ended it by itself.
	Closed(cause error)
}

// A Subscription gets the messages of one or more queues for a client.
type Subscription struct {
	Options
	Slot   uint32 // no other subscription of the client has it meanwhile
	client *Client

	// Owned by the reader.
	sources  []*source   // written with client.mu held
	seen     uint64      // the application has had the deliveries below this number
	pins     int         // settlements in open transactions
	timer    *time.Timer // of a pull
	counted  int64       // bytes in the account, without the sources
	patterns bool
	started  bool
	state    state
	taken    []unacked.Settled[source] // scratch

	// Guarded by client.mu.
	held    unacked.Set[source]
	closed  bool
	waiting bool // the client waits for AppendEnd, or for a pulled message
}

type state uint8

const (
	open     state = iota
	draining       // stopped, and closed when its deliveries are settled
	leaving        // stopped, and closed when no transaction refers to it
)

// maxPatterns bounds the subscriptions of a client that have patterns of queues: each looks at all queues when one comes or goes.
const maxPatterns = 64

// ErrSelector is in the error for a selector that cannot be compiled.
var ErrSelector = errors.New("selector is invalid")

// InSlot returns the subscription that has a slot; nil for none.
func (c *Client) InSlot(slot uint32) *Subscription { return c.subscriptions[slot] }

// Subscribe makes a subscription, and creates the queues and bindings that it needs. Its deliveries begin with Start.
func (c *Client) Subscribe(o Options) (*Subscription, error) {
	if limit := c.Config.Limits.ConsumersPerChannel; len(c.subscriptions) >= limit {
		return nil, errcode.Errorf(errcode.TooMany, "a connection may have %d consumers: close some, or raise limits.consumersPerChannel", limit)
	}
	if _, err := filter.New(o.Selector, 0); err != nil {
		return nil, errcode.Wrap(errcode.Invalid, err.Error(), ErrSelector)
	}
	s := &Subscription{Options: o, client: c, patterns: slices.ContainsFunc(o.Destinations, c.Space().IsPattern)}
	if s.patterns && c.patterns >= maxPatterns {
		return nil, errcode.Errorf(errcode.TooMany, "a connection may have %d consumers with wildcards for queues", maxPatterns)
	}
	s.counted = int64(subscriptionBytes*len(o.Destinations) + len(o.Selector) + len(o.Unwanted) + len(o.Durable) + len(o.Tag))
	if err := c.Account().Take(s.counted, "a consumer"); err != nil {
		return nil, err
	}
	for c.subscriptions[c.nextSlot] != nil {
		c.nextSlot++
	}
	s.Slot = c.nextSlot
	c.mu.Lock()
	if c.subscriptions == nil {
		c.subscriptions = make(map[uint32]*Subscription)
	}
	c.subscriptions[s.Slot] = s
	c.mu.Unlock()
	if s.patterns {
		c.patterns++
		c.reviewed.CompareAndSwap(0, c.generation())
	}
	s.Queue = cmp.Or(s.Queue, new(hub.QueueDeclaration))
	if err := s.connect(); err != nil {
		s.Receiver = nil
		s.close(queue.Release, nil)
		return nil, err
	}
	s.Queue = nil // its arguments are not counted
	return s, nil
}

// connect joins the queues of all destinations.
func (s *Subscription) connect() error {
	var topics []destination.Destination
	space := s.client.Space()
	for _, d := range s.Destinations {
		var err error
		switch {
		case !d.IsQueue():
			topics = append(topics, d)
		case s.Durable != "":
			err = errcode.Errorf(errcode.Invalid, "%v is no topic, so it cannot have a durable subscription", d)
		case !space.IsPattern(d):
			err = s.joinQueue(d)
		}
		if err != nil {
			return err
		}
	}
	if s.patterns {
		if err := s.joinMatching(space.AppendShared(nil)); err != nil {
			return err
		}
	}
	if len(topics) > 0 {
		return s.joinTopics(topics)
	}
	return nil
}

func (s *Subscription) joinQueue(d destination.Destination) (err error) {
	c, space := s.client, s.client.Space()
	var q *hub.Queue
	o := sourceOptions{selector: s.Selector}
	if d.IsTemporary() {
		q, err = space.OwnTemporary(d)
	} else {
		o.check = c.Host.Queues.Reading(d.Name)
		if err = o.check(c.Access); err == nil && !d.MustExist { // before the result reveals whether the queue exists
			err = space.Ensure(d.Name, *s.Queue)
		}
		if err == nil {
			q, err = c.Host.Queues.Get(d.Name, c.Origin)
		}
	}
	if err != nil {
		return err
	}
	return s.join(q, o)
}

// joinMatching joins the queues that the patterns match, as far as the client may read them and has not joined them.
func (s *Subscription) joinMatching(all []*hub.Queue) error {
	c := s.client
	has := make(map[*hub.Queue]bool, len(s.sources))
	for _, k := range s.sources {
		has[k.queue] = true
	}
	patterns := slices.DeleteFunc(slices.Clone(s.Destinations), func(d destination.Destination) bool { return !c.Space().IsPattern(d) })
	for _, q := range all {
		matches := func(d destination.Destination) bool { return wildcard.Matches(d.Name, q.Name()) }
		if has[q] || !slices.ContainsFunc(patterns, matches) || c.Host.Queues.MayRead(c.Access, q.Name()) != nil {
			continue
		}
		err := s.join(q, sourceOptions{selector: s.Selector, check: c.Host.Queues.Reading(q.Name())})
		if code := errcode.CodeOf(err); err != nil && code != errcode.NotFound && code != errcode.Refused && code != errcode.Precondition {
			return err // a queue that is gone, or that takes no such consumer, does not end the subscription
		}
	}
	return nil
}

func (s *Subscription) joinTopics(topics []destination.Destination) error {
	c, space := s.client, s.client.Space()
	readsTopics := space.Reading(topics)
	o := sourceOptions{selector: s.Selector, ofTopics: true, check: readsTopics}
	switch {
	case s.Browse:
		return errcode.Errorf(errcode.Invalid, "%v is no queue, so it cannot be browsed", topics[0])
	case s.Durable != "":
		return s.joinDurable(topics)
	case s.Queue.Name != "":
		q, err := space.SubscribeAs(*s.Queue, topics)
		if err != nil {
			return err
		}
		o.check = func(a *auth.Access) error { return cmp.Or(c.Host.Queues.MayRead(a, q.Name()), readsTopics(a)) }
		return s.join(q, o)
	}
	q, err := space.Subscribe(c.endpoint.name+"-subscription-", topics, s.Queue.Spec.Arguments)
	if err != nil {
		return err
	}
	o.private = true
	if err := s.join(q, o); err != nil {
		return errors.Join(err, space.Abandon(q))
	}
	return nil
}

func (s *Subscription) joinDurable(topics []destination.Destination) error {
	c := s.client
	d, err := c.durable(s.Durable)
	if err != nil {
		return err
	}
	return c.whileLocked(func() error {
		q, err := c.Space().SubscribeDurably(d, topics, s.Selector, c.endpoint.Hub.Authority())
		if err != nil {
			return err
		}
		if err = s.join(q, sourceOptions{ofTopics: true, private: true, exclusive: true, check: c.Space().Reading(topics)}); errcode.CodeOf(err) == errcode.Refused {
			return d.InUse()
		}
		return err
	})
}

// Start begins the deliveries.
func (s *Subscription) Start() {
	s.started = true
	if s.Browse && s.Prefetch > 0 {
		s.await()
	}
	for _, k := range s.sources {
		k.start()
	}
	s.endIfEmpty()
}

// review joins the queues that have come to match a pattern.
func (c *Client) review() {
	if c.patterns == 0 {
		return
	}
	if generation := c.generation(); c.reviewed.Swap(generation) == generation {
		return
	}
	all := c.Space().AppendShared(nil)
	for _, s := range c.subscriptions {
		if s.state != open || s.Browse || !s.patterns {
			continue
		}
		switch err := s.joinMatching(all); {
		case c.IsOutage(err):
			c.Stop(err)
		case err != nil:
			s.fail(err)
		}
	}
}

// fail ends a subscription that cannot go on.
func (s *Subscription) fail(cause error) {
	s.client.Log(slog.LevelInfo, "consumer closed", "error", cause)
	s.close(queue.Release, cause)
}

// Drain ends the deliveries, and closes the subscription when the client has settled all that it holds.
func (s *Subscription) Drain() { s.stop(draining) }

// Leave ends the deliveries, and closes the subscription when no transaction refers to it. The deliveries that the client holds then
// return to their queues, and those that were seen count as failed.
func (s *Subscription) Leave() { s.stop(leaving) }

func (s *Subscription) stop(next state) {
	s.client.submitSettled()
	if s.state == open && (next == draining || s.AutoAck || s.pins > 0) { // otherwise later messages would overtake those that return
		for _, k := range s.sources {
			k.consumer.Stop()
		}
	}
	s.state = next
	s.closeIfDone()
}

func (s *Subscription) closeIfDone() {
	if s.state == open || s.pins > 0 || s.state == draining && s.holds() {
		return
	}
	s.client.mu.Lock()
	s.closed = true
	s.client.mu.Unlock()
	if s.state = leaving; s.seen > 0 {
		s.Settle(0, s.seen-1, queue.Fail)
	}
	s.close(queue.Release, nil)
}

// abort closes the subscription with its connection. Unless the broker stops, the application may have had any delivery.
func (s *Subscription) abort() {
	if s.state == open && !errors.Is(s.client.End.Cause(), endpoint.ErrShutdown) {
		s.close(queue.Fail, nil)
		return
	}
	s.pins = 0
	s.Leave()
}

func (s *Subscription) close(unsettled queue.Outcome, cause error) {
	c := s.client
	if c.InSlot(s.Slot) != s {
		return
	}
	c.mu.Lock()
	delete(c.subscriptions, s.Slot)
	c.mu.Unlock()
	c.submitSettled()
	s.stopTimer()
	for _, k := range s.sources {
		k.close(unsettled)
	}
	c.mu.Lock()
	c.unsettled -= s.held.Len()
	s.closed, s.held = true, unacked.Set[source]{}
	c.forgetSettledLocked()
	c.mu.Unlock()
	if s.sources, s.state = nil, leaving; s.patterns {
		if c.patterns--; c.patterns == 0 {
			c.reviewed.Store(0)
		}
	}
	if c.Account().Add(-s.counted); s.Receiver != nil {
		s.Receiver.Closed(cause)
	}
}

// dropsExpired reports whether a queue drops its expired messages, which are otherwise dead letters.
func (c *Client) dropsExpired(q *hub.Queue) bool {
	keeps, said, _ := c.Host.Queues.PoliciesOf(q).Arguments.Bool(object.DeadLetterExpired)
	return said && !keeps
}
