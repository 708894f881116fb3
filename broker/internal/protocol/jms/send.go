package jms

import (
	"errors"
	"fmt"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/destination"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A sender is the side of a client that sends messages.
type sender struct {
	publisher *hub.Publisher // for the messages outside transactions
	spare     *hub.Publisher // of an ended transaction, with its routes
	limiter   *hub.RateLimiter
	holding   []*Transaction   // with messages since the last flush
	waits     []*hub.Publisher // that had messages at the last flush
	pending   bool             // the publisher has messages since then
	routed    int              // pairs of a message and a queue since then
	droppable bool             // the message at hand may be dropped for a rate
	scratch   *[]byte          // nil while there are no messages
	reserved  int64            // bytes in the account until the next flush
}

// scratches have the encoded messages of one read.
var scratches = sync.Pool{New: func() any { return new([]byte) }}

const keptScratch = 256 << 10

// beginSending makes the sender, unless there is one.
func (c *Client) beginSending() error {
	if c.sender != nil {
		return nil
	}
	s := new(sender)
	s.limiter = c.endpoint.Hub.NewRateLimiter(hub.RateLimiterOptions{Access: c.Access, Blockage: &c.Blockage, MayDrop: func(*message.Message) bool { return s.droppable }})
	publisher, err := s.newPublisher(c, c.confirm)
	if err != nil {
		return err
	}
	s.publisher, c.sender = publisher, s
	return nil
}

func (s *sender) newPublisher(c *Client, confirmed func(hub.Confirmation)) (*hub.Publisher, error) {
	if err := c.Account().Take(publisherBytes, "a producer"); err != nil {
		return nil, err
	}
	o := hub.PublisherOptions{
		Access: c.Access, Origin: c.Origin, Encoding: c.endpoint.encoding, Peer: c, Confirmed: confirmed, Ended: c.End.Done(), RateLimiter: s.limiter,
		Blockage: &c.Blockage, Account: c.Account(), Drains: c.OwnFlowControl, Sequences: true, HasConsumers: c.HasConsumers,
	}
	if c.OwnFlowControl {
		o.OnFull = c.onFull
	}
	return c.Host.NewPublisher(o), nil
}

func (c *Client) closeSender() {
	if s := c.sender; s != nil {
		if s.publisher.Close(); s.spare != nil {
			s.spare.Close()
		}
	}
}

// Scratch returns a buffer to which the front end appends the parts of a message. They stay valid until the next Flush. It follows
// Prepare, like Reserve.
func (c *Client) Scratch() *[]byte {
	if c.sender.scratch == nil {
		c.sender.scratch = scratches.Get().(*[]byte)
	}
	return c.sender.scratch
}

// Reserve counts memory for a message until the next Flush. It may call Flush first, and wait.
func (c *Client) Reserve(n int) error {
	if !c.Account().TryTakePartial(int64(n)) {
		c.Flush()
		if err := c.Conn.Reserve(int64(n), "a message"); err != nil {
			return err
		}
	}
	c.sender.reserved += int64(n)
	return nil
}

// A Target is the destinations of a producer's messages.
type Target struct {
	parts    []part
	prepared uint64 // the generation at which the destinations existed and were allowed
}

type part struct {
	destination.Destination
	exchange, key []byte
}

// NewTarget returns the target with some destinations.
func (c *Client) NewTarget(all []destination.Destination) (*Target, error) {
	t := new(Target)
	for _, d := range all {
		if c.Space().IsPattern(d) {
			return nil, errcode.Errorf(errcode.Invalid, "cannot send to %v: wildcards are for consumers", d)
		}
		exchange, key := c.Space().Route(d)
		t.parts = append(t.parts, part{d, []byte(exchange), []byte(key)})
	}
	return t, nil
}

// Prepare checks that the client may send to all destinations of a target, and creates their queues. It precedes each message, before that
// is encoded in Scratch: it may call Flush. Arguments, which may be nil, returns the arguments of a new queue.
func (c *Client) Prepare(t *Target, arguments func() (object.Arguments, error)) error {
	if err := c.beginSending(); err != nil {
		return err
	}
	s := c.sender
	if s.routed >= endpoint.MaxRouted || s.reserved > keptScratch || s.scratch != nil && len(*s.scratch) > keptScratch/2 {
		c.Flush()
		c.In.Yield()
	}
	if len(c.touched) > 0 && s.publisher.MustWait() {
		c.submitSettled()
	}
	generation := c.generation()
	if t.prepared == generation {
		return nil
	}
	for i := range t.parts {
		if _, err := s.publisher.Route(t.parts[i].exchange, t.parts[i].key); err != nil {
			return err
		}
	}
	for i := range t.parts {
		if err := c.provide(&t.parts[i], arguments); err != nil {
			return err
		}
	}
	t.prepared = generation
	c.Publishers.Store(1)
	return nil
}

// provide makes sure that the queue of a destination exists.
func (c *Client) provide(p *part, arguments func() (object.Arguments, error)) (err error) {
	switch {
	case p.MustExist, !p.IsQueue() && !p.IsTemporary(), c.Host.Queues.Lookup(p.Queue()) != nil:
		return nil
	case p.IsTemporary():
		_, err := c.Space().OwnTemporary(p.Destination) // which waits until the answer is certain
		if errcode.CodeOf(err) == errcode.Invalid {
			return nil
		}
		return err
	}
	var a object.Arguments
	if arguments != nil {
		if a, err = arguments(); err != nil {
			return err
		}
	}
	c.Flush()
	if !c.OwnFlowControl && c.IsBlocked() { // a full disk would refuse the queue
		c.AwaitRoom()
	}
	return c.Space().EnsureQueue(p.Name, a)
}

// Send publishes a message to a target that was just prepared, in a transaction unless that is nil. It sets the message's exchange and key.
// The receipt, which may be empty, is sent when the message is in its queues, or at once in a transaction. After an error there is none.
func (c *Client) Send(t *Target, m *message.Message, a router.Attributes, in *Transaction, receipt []byte) (err error) {
	s, token := c.sender, uint64(0)
	publisher := s.publisher
	if in != nil {
		if publisher, err = in.publishing(); err != nil {
			return err
		}
	} else if s.pending = true; m.Durable || len(receipt) > 0 {
		token = c.receipts.issued + 1
	}
	s.droppable = in == nil && token == 0
	expiry := m.Expiry // a delay or a topic policy changes it
	for i := 0; i < len(t.parts) && err == nil; i++ {
		var r *hub.Route
		if r, err = publisher.Route(t.parts[i].exchange, t.parts[i].key); err != nil {
			break
		}
		m.Exchange, m.Key, m.Encoding, m.Expiry = r.Exchange, r.Key, c.endpoint.encoding, expiry
		var routed int
		if routed, err = publisher.Publish(r, m, a, token); err == nil {
			c.receipts.issued = max(c.receipts.issued, token)
			if routed == 0 && len(t.parts[i].exchange) == 0 {
				t.prepared, err = 0, t.parts[i].missing(in == nil && len(receipt) > 0)
			}
		}
		s.routed += publisher.TakeLoad()
	}
	if err == nil {
		c.receipts.add(receipt, token != 0)
	} else if errcode.CodeOf(err) == errcode.TooFast && s.droppable { // it is counted
		return nil
	}
	return err
}

// ErrNoRequester is in the error for a reply whose queue has ended.
var ErrNoRequester = errors.New("the receiver of the reply has left")

// missing returns the error for a message whose queue does not exist. A reply would have ended with its queue, so it is refused only in the
// place of a receipt. A server that failed for it would get the same request again.
func (p *part) missing(hasReceipt bool) error {
	switch isReply := p.ForReplies || p.IsTemporary(); {
	case isReply && !hasReceipt:
		return nil
	case isReply:
		return errcode.Wrap(errcode.NotFound, fmt.Sprintf("queue %q does not exist any more: %v", p.key, ErrNoRequester), ErrNoRequester)
	case p.Kind == destination.Queue && !p.MustExist:
		return errcode.Errorf(errcode.NotFound, "queue %q was deleted while the message was sent", p.key)
	}
	return errcode.Errorf(errcode.NotFound, "queue %q does not exist: declare it first", p.key)
}

func (s *sender) submit(c *Client) {
	if s.pending {
		s.pending = false
		s.publisher.Submit()
		s.waits = append(s.waits, s.publisher)
	}
	for _, t := range s.holding {
		t.hold()
		s.waits = append(s.waits, t.publisher)
	}
	clear(s.holding)
	s.holding, s.routed = s.holding[:0], 0
	if s.scratch != nil && cap(*s.scratch) <= keptScratch {
		*s.scratch = (*s.scratch)[:0]
		scratches.Put(s.scratch)
	}
	if s.scratch = nil; s.reserved > 0 {
		c.Account().ReleasePartial(s.reserved)
		s.reserved = 0
	}
}

func (s *sender) wait(c *Client) {
	if len(s.waits) > 0 && !(c.OwnFlowControl && c.IsBlocked()) {
		for _, p := range s.waits {
			p.Wait()
		}
	}
	clear(s.waits)
	s.waits = s.waits[:0]
}

// onFull records that the client feeds a backlog which is full until a channel is closed.
func (c *Client) onFull(over <-chan struct{}) { c.fullBacklog.Store(&over) }

// IsBlocked reports whether the client's messages must wait for memory, disk or a backlog. Any goroutine may call it.
func (c *Client) IsBlocked() bool {
	over := c.fullBacklog.Load()
	return over != nil && !syncs.Closed(*over) || c.Host.HoldsBack()
}

// AwaitRoom waits until the client may send again or must end.
func (c *Client) AwaitRoom() {
	if err := c.beginSending(); err != nil {
		c.Stop(err)
		return
	}
	c.submit()
	c.sender.publisher.AwaitRoom()
	if over := c.fullBacklog.Load(); over != nil {
		c.sender.publisher.AwaitBacklog(*over)
	}
}
