package jms

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/destination"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Protocol is a front end's side of a client.
type Protocol interface {
	// AppendRefusal writes that the broker has not taken a message, in the place of its receipt, which may be empty. Any goroutine may
	// call it, with locks held.
	AppendRefusal(dst, receipt []byte, err error) []byte
}

// A Client is a connection of STOMP or OpenWire. The front end's endpoint.Handler embeds it.
type Client struct {
	endpoint.Conn
	endpoint *Endpoint
	protocol Protocol
	// OwnFlowControl means that the front end holds messages back while IsBlocked, so the client never waits for memory by itself.
	OwnFlowControl bool
	// Reconnected means that the client has lost an earlier connection. That may still hold names of the client, which is then waited for.
	Reconnected bool

	// Owned by the reader.
	presence     endpoint.Presence
	sender       *sender // nil before the first message
	receipts     receipts
	transactions map[*Transaction]struct{}
	touched      []*source // with acknowledgements or credit since the last flush
	patterns     int       // subscriptions that have any

	// Shared with other goroutines.
	id           atomic.Pointer[clientID]
	fullBacklog  atomic.Pointer[<-chan struct{}] // see onFull
	tasks        endpoint.Tasks
	backpressure endpoint.Backpressure
	reviewed     atomic.Uint64 // the generation at which patterns were last matched; zero without patterns
	progress     atomic.Uint32 // the endpoint's second of the last acknowledgement
	sources      atomic.Int32  // of all subscriptions; written by the reader

	mu            sync.Mutex
	subscriptions map[uint32]*Subscription // by Slot; written by the reader, with mu held
	nextSlot      uint32                   // owned by the reader; where the search for a free slot begins
	firstNumber   uint64                   // immutable; of a delivery
	nextNumber    uint64                   // guarded by mu
	unsettled     int                      // guarded by mu
	names         names                    // guarded by mu
}

var errSilent = errors.New("no heartbeat from the client")

// Init prepares the client for endpoint.Endpoint.Run.
func (c *Client) Init(e *Endpoint, p Protocol) {
	c.endpoint, c.protocol, c.firstNumber, c.nextNumber = e, p, 1, 1
}

// ScatterNumbers lets the numbers of deliveries begin anywhere, so that a client's numbers from an earlier connection name none.
func (c *Client) ScatterNumbers() {
	c.firstNumber += rand.Uint64N(1 << 62)
	c.nextNumber = c.firstNumber
}

// Space returns the destinations of a client that has logged in.
func (c *Client) Space() destination.Space {
	return destination.Space{Host: c.Host, Access: c.Access, Origin: c.Origin, Config: c.Config}
}

// ErrOtherUser is the error of a second login on a connection with other rights than the first.
var ErrOtherUser = errcode.Errorf(errcode.Refused, "a connection cannot change its user or its virtual host: open another one")

// LogIn checks the credentials and enters a virtual host. That is the one in a name of the form VHOST:USER, or else the wanted one, or else
// the default: most clients send the broker's host name as the wanted one. The error is fit for the client.
func (c *Client) LogIn(wanted, user, password string) error {
	err := c.Admit()
	if err == nil {
		err = c.enter(c.credentials(wanted, user, password))
	}
	if err != nil {
		c.endpoint.refused.Add(1)
		c.Log(slog.LevelWarn, "login refused", "user", user, "error", auth.Reason(err))
	}
	return err
}

func (c *Client) enter(sent auth.Credentials) error {
	ctx, cancel := context.WithTimeout(context.Background(), c.Config.Limits.ConnectTimeout())
	defer cancel()
	switch access, err := c.Authenticate(ctx, sent); {
	case err != nil:
		return err
	case c.Access == nil:
		return c.Enter(access, endpoint.ParkedBytes+clientBytes)
	case access.Identity() != c.Access.Identity() || access.VirtualHost() != c.Access.VirtualHost():
		return ErrOtherUser
	}
	return nil
}

func (c *Client) credentials(wanted, user, password string) auth.Credentials {
	h := c.endpoint.Hub
	exists := func(vhost string) bool {
		_, err := h.VirtualHost(vhost)
		return err == nil
	}
	cr := c.Credentials()
	cr.VirtualHost, cr.User, cr.Password, cr.Certificate = object.DefaultVirtualHost, user, password, c.Certificate()
	plain := auth.UnescapeName(user)
	if colon := strings.LastIndexByte(plain, ':'); colon >= 0 && exists(plain[:colon]) && !h.Authority().HasUser(user) {
		cr.VirtualHost, cr.User = plain[:colon], plain[colon+1:]
	} else if wanted != "" && exists(wanted) {
		cr.VirtualHost = wanted
	}
	if h.Authority().OverridesPassword(cr.Certificate) {
		cr.Password = ""
	}
	cr.Anonymous = cr.User == "" && cr.Password == ""
	return cr
}

// Begin makes the connection live after the login. The peer counts as gone after a silence, and is never left without a byte for longer than
// an interval of at least a second. Zero turns either off.
func (c *Client) Begin(silence, interval time.Duration) {
	const longest = 24 * time.Hour
	var timeout, beat int32
	if silence > 0 {
		timeout = int32((min(silence, longest) + time.Second - 1) / time.Second)
	}
	if interval > 0 {
		if beat = int32(min(interval, longest)/time.Second) - 2; beat < 1 {
			beat = endpoint.EverySecond
		}
	}
	c.endpoint.opened.Add(1)
	c.Open(timeout, beat)
	c.presence.Connect(&c.Conn)
}

// IsOutage reports whether a request has failed because this node cannot serve now, so that another one may.
func (c *Client) IsOutage(err error) bool {
	return errors.Is(err, endpoint.ErrShutdown) || errors.Is(err, errcode.ErrClosed) || errors.Is(err, auth.ErrBusy) || c.Host != nil && c.Host.IsOutage(err)
}

// CountError records the error with which the front end answers a request.
func (c *Client) CountError(err error) {
	c.endpoint.errors.Add(1)
	c.AuditRefusal(err)
}

// NoteGoodbye records that the client closes the connection.
func (c *Client) NoteGoodbye() { c.presence.Closed = events.Disconnected{Reason: events.ByClient} }

// NoteFailure records why the broker closes the connection.
func (c *Client) NoteFailure(cause error) {
	reason := endpoint.CloseReason(errcode.CodeOf(cause) == errcode.Excess, endpoint.Dismissed(cause), cause)
	if errors.Is(cause, errTakenOver) {
		reason = events.TakenOver
	}
	c.presence.Closed = events.Disconnected{Reason: reason, Text: cause.Error()}
}

// Reset ends the client's transactions, subscriptions and temporary destinations, and gives up its client id. The connection stays.
func (c *Client) Reset() {
	crash.Each(c, c.submit)
	for t := range c.transactions {
		crash.Each(c, t.Rollback)
	}
	for _, s := range c.subscriptions {
		crash.Each(c, s.abort)
	}
	if c.Host != nil {
		c.Host.Queues.RemoveExclusive(c.Origin)
	}
	c.releaseID()
}

// Close implements endpoint.Handler.
func (c *Client) Close(cause error) {
	if errors.Is(cause, errSilent) {
		c.endpoint.timedOut.Add(1)
	}
	crash.Each(c, c.Unlist, c.Reset, c.closeSender, func() { c.presence.Disconnect(&c.Conn, cause) }, func() { c.tasks.Run(c, true) })
}

// HandleWritable implements endpoint.Handler.
func (c *Client) HandleWritable() { c.backpressure.Freed() }

// HandleNotify implements endpoint.Handler.
func (c *Client) HandleNotify() {
	c.tasks.Run(c, false)
	c.review()
	c.submit()
}

// later has the reader call a function. Any goroutine may call it.
func (c *Client) later(task func()) {
	if c.tasks.Add(task) {
		c.Notify()
	}
}

// Tick implements endpoint.Handler.
func (c *Client) Tick(bool) {
	if reviewed := c.reviewed.Load(); reviewed != 0 && reviewed != c.generation() {
		c.Notify()
	}
	if now := c.endpoint.Seconds(); now%unacked.CheckInterval == 0 {
		if err := c.checkProgress(now); err != nil {
			c.Stop(err)
		}
	}
}

// generation changes with the queues and the permissions of the virtual host. It is never zero.
func (c *Client) generation() uint64 {
	return 1 + c.Host.Router().Generation() + c.endpoint.Hub.Authority().Generation()
}

// checkProgress returns an error if the client has held a delivery for its consumer timeout, and has acknowledged nothing in that time. These
// clients prefetch a thousand messages by default, so the age of one delivery does not show that they are stuck.
func (c *Client) checkProgress(now uint32) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unsettled == 0 {
		return nil
	}
	idle := int64(now-c.progress.Load()) * 1000
	timeout := func(k *source) int64 {
		ms := unacked.Timeout(k.consumer, &c.Config.Limits)
		if k.subscription.Credited { // some of its modes acknowledge only when more messages come
			ms, _ = k.queue.ConsumerTimeout()
		}
		if ms > idle || k.subscription.Browse {
			return 0
		}
		return ms
	}
	for _, s := range c.subscriptions {
		if k, ms := s.held.Overdue(now, timeout); k != nil {
			return errcode.Errorf(errcode.Precondition, "no message of queue %q was acknowledged for %d ms: acknowledge sooner, or raise limits.consumerTimeoutMillis "+
				"or the queue's x-consumer-timeout", k.queue.Name(), ms)
		}
	}
	return nil
}

// Shrink implements endpoint.Handler.
func (c *Client) Shrink() {
	c.touched = nil
	c.receipts.shrink(c.Account())
}

// Flush submits the acknowledgements and messages since the last call, sends the receipts that are due, and waits while the client is over
// a limit. Messages that alias the read buffer or Scratch are invalid afterwards.
func (c *Client) Flush() {
	c.submit()
	if c.sender != nil {
		c.sender.wait(c)
	}
	if c.receipts.count(c.Account()) > maxReceiptBytes {
		c.AwaitReceipts()
	}
}

// submit is Flush without the waits. Acknowledgements go first, because they make room for messages.
func (c *Client) submit() {
	c.submitSettled()
	if c.sender != nil {
		c.sender.submit(c)
	}
	c.receipts.release(c, nil)
}

// Estimates of memory, in bytes.
const (
	clientBytes       = 1 << 10
	publisherBytes    = 4 << 10
	subscriptionBytes = 1 << 10
	sourceBytes       = 1 << 10
	selectorFactor    = 32 // for each byte of a selector's text
	settlementBytes   = 32
	nameBytes         = 64
)
