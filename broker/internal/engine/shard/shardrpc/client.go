package shardrpc

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

const (
	// Timeout is for how long callers wait while the leader does not respond. It outlasts the absence of a node, and its return.
	Timeout = 15 * time.Second

	// A client probes when it has not heard the leader for this long: while it waits, while it has consumers, and otherwise, since
	// only a client that has registered gets the counts of queues.
	waitingProbeInterval   = 200 * time.Millisecond
	consumingProbeInterval = 500 * time.Millisecond
	idleProbeInterval      = 2 * time.Second
)

// All is the member number that stands for all members, the sender included.
const All = 0

// ClientOptions of NewClient.
type ClientOptions struct {
	Shard  int
	Origin sequence.Origin
	// Send passes an envelope to the shard on a member, or on All. It must not block or call the client, and may lose the envelope.
	Send func(member uint64, e Envelope)
	// Unsent is the account of the envelopes that Send has not passed on yet; it may be nil. They are not repeated meanwhile.
	Unsent *budget.Account
	// OnCounts gets the counts of the leader, and may keep them; see Event. It must not block or call the client.
	OnCounts func(counts []Counts, all bool)
	// Now returns the time of a monotonic clock, which is above zero.
	Now func() time.Duration
}

// A Client has the requests and the consumers of one node in one shard. It is safe for concurrent use.
type Client struct {
	o       ClientOptions
	waiting atomic.Int64  // since when requests or calls have waited without any outcome; zero if there are none
	applied atomic.Uint64 // see Applied; set under mu

	mu        sync.Mutex
	room      sync.Cond // the window has room, or waits must end
	sender    *sequence.Sender[*pending]
	leader    uint64 // zero until one has spoken
	term      uint64
	lease     uint64 // the last valid one
	unleased  bool   // it has run out
	resumed   bool   // it continues a tenure, whose end therefore does not stop the requests of lost claims
	epoch     uint64
	sequence  uint64        // of the last events of the epoch
	register  *pending      // of the epoch, until it has its outcome
	heard     time.Duration // when the leader last spoke
	probed    time.Duration
	failure   error // why waits end at once: the leader has not responded for Timeout, or the client is closed
	closed    bool
	lastID    uint64 // of consumers and calls
	consumers map[uint64]*Consumer
	byQueue   map[uint64][]*Consumer // the same consumers
	calls     map[uint64]*call
	patient   int               // how many of the calls may take long although the leader responds
	discards  map[uint64]bool   // queues with DiscardWhenEmpty, which is the leader's state
	passed    map[uint64]uint64 // by queue: messages of shortcuts that the leader has not counted
	scratch   scratch
}

// pending is a request without an outcome.
type pending struct {
	request Request
	done    func(refusals []sequence.Refusal, err error) // nil for none
	expires bool                                         // done gets an error after Timeout, though the request may still take effect
	of      *Consumer                                    // whose update it is; nil for other requests
}

// NewClient returns a client. It sends nothing before SetLease.
func NewClient(o ClientOptions) *Client {
	c := &Client{
		o: o, sender: sequence.NewSender[*pending](o.Origin),
		consumers: make(map[uint64]*Consumer), byQueue: make(map[uint64][]*Consumer), calls: make(map[uint64]*call), discards: make(map[uint64]bool),
		passed: make(map[uint64]uint64),
	}
	c.room.L = &c.mu
	return c
}

// Publish sends a request with messages. It blocks while the window is full. Done gets the outcome however long that takes, unless
// the client is closed or the request was not sent at all; it must not block.
func (c *Client) Publish(r Request, done func([]sequence.Refusal, error)) {
	c.PublishUnless(nil, r, done)
}

// PublishUnless is Publish, unless isOver returns true when the window has room. It then returns false, and does not call done. IsOver
// is called under the client's lock, and may be nil.
func (c *Client) PublishUnless(isOver func() bool, r Request, done func([]sequence.Refusal, error)) bool {
	c.mu.Lock()
	for c.sender.Full() && c.failure == nil {
		c.room.Wait()
	}
	if isOver != nil && isOver() {
		c.mu.Unlock()
		return false
	}
	err := c.failure
	if err == nil {
		c.add(&pending{request: r, done: done})
	}
	c.mu.Unlock()
	if err != nil {
		done(nil, err)
	}
	return true
}

// PublishNow is Publish that does not wait for room in the window, and has no outcome. The caller bounds such requests.
func (c *Client) PublishNow(r Request) { c.send(&pending{request: r}) }

// Send sends a request without blocking. Done, which may be nil, gets the outcome, or after Timeout an error that is
// raftgroup.ErrUnknownOutcome.
func (c *Client) Send(r Request, done func([]sequence.Refusal, error)) {
	c.send(&pending{request: r, done: done, expires: true})
}

func (c *Client) send(p *pending) {
	c.mu.Lock()
	done, err := p.done, c.failure
	if err != nil {
		p.done = nil
	}
	if err == nil || !Stores(p.request) { // settlements and decisions must still take effect
		c.add(p)
	}
	c.mu.Unlock()
	if err != nil && done != nil {
		done(nil, err)
	}
}

// Drain calls done when the requests so far have their outcomes, however long that takes, or when the client is closed. It does not block.
func (c *Client) Drain(done func()) {
	c.mu.Lock()
	closed := c.closed
	c.add(&pending{request: &Update{Waits: true}, done: func([]sequence.Refusal, error) { done() }})
	c.mu.Unlock()
	if closed {
		done()
	}
}

// Applied returns an index of the shard's log up to which it has the records of all requests with an outcome.
func (c *Client) Applied() uint64 { return c.applied.Load() }

// add queues a request; mu is held.
func (c *Client) add(p *pending) {
	if c.closed {
		return
	}
	c.sender.Add(p, p.request.Size())
	now := c.o.Now()
	c.waiting.CompareAndSwap(0, int64(now))
	c.flush(now)
	if c.leader == 0 {
		c.probe(now, waitingProbeInterval)
	}
}

// flush sends the requests that are due; mu is held.
func (c *Client) flush(now time.Duration) {
	for h, p, ok := c.sender.Next(now); ok; h, p, ok = c.sender.Next(now) {
		if l, ok := p.request.(*Leased); ok && c.resumed && l.Claim != nil && l.Claim.IsVoid() {
			p.request = &Leased{Lease: LostTenure, Request: l.Request}
		}
		c.o.Send(c.leader, Envelope{Header: h, Epoch: c.epoch, Request: p.request})
	}
}

// probe asks for the leader, unless it has spoken or was asked within an interval; mu is held.
func (c *Client) probe(now, interval time.Duration) {
	if last := max(c.heard, c.probed); last == 0 || now-last >= interval {
		c.probed = now
		c.o.Send(All, Envelope{Header: sequence.Header{Origin: c.o.Origin}})
	}
}

// beginEpoch describes the consumers to the leader, and repeats the calls; mu is held.
func (c *Client) beginEpoch() {
	c.epoch, c.sequence = c.epoch+1, 0
	r := &Register{Epoch: c.epoch}
	for _, id := range slices.Sorted(maps.Keys(c.consumers)) {
		if k := c.consumers[id]; !k.gone {
			r.Consumers = append(r.Consumers, k.registration())
		}
	}
	c.register = &pending{request: r}
	c.add(c.register)
	for _, id := range slices.Sorted(maps.Keys(c.discards)) {
		c.addCall(Call{Operation: DiscardWhenEmpty, Queue: id, On: true})
	}
	for _, id := range slices.Sorted(maps.Keys(c.calls)) {
		k := c.calls[id]
		if k.joins != nil {
			k.request.Options = k.joins.leaderOptions() // its claim may be lost by now
		}
		c.addCall(k.request)
	}
}

// SetLease sets the numbers of the node's valid lease and of its tenure; zero while it has no lease. The claims must know by then
// whether they are lost.
func (c *Client) SetLease(number, tenure uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sender.SetLease(number)
	if c.unleased = number == 0; c.unleased {
		c.excuseClosed()
		return
	}
	c.resumed = number != tenure
	if !c.Idle() { // the requests have waited for the lease, and not for the leader
		c.waiting.Store(int64(c.o.Now()))
	}
	if number != c.lease && c.lease != 0 && c.leader != 0 { // the fence of the last one has ended the consumers
		c.beginEpoch()
	}
	c.lease = number
	c.flush(c.o.Now())
}

// excuseClosed keeps the deliveries of consumers that have just ended from counting towards a delivery limit: their clients may have
// left because this node did not respond. Mu is held.
func (c *Client) excuseClosed() {
	for p := range c.sender.All() {
		if u, ok := p.request.(*Update); ok && u.Outcome == queue.Requeue && u.Change == (queue.RemoveConsumer{}) {
			excused := *u
			excused.Outcome, p.request = queue.Release, &excused
		}
	}
}

// Stall returns for how long requests have waited without any outcome, or any other sign of progress.
func (c *Client) Stall() time.Duration {
	if since := c.waiting.Load(); since != 0 {
		return c.o.Now() - time.Duration(since)
	}
	return 0
}

// hearingTimeout is for how long after its last word a leader counts as in contact. A waiting client probes far more often.
const hearingTimeout = 2 * time.Second

// HearsLeader reports whether the leader has spoken lately.
func (c *Client) HearsLeader() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.heard != 0 && c.o.Now()-c.heard < hearingTimeout
}

// NoteProgress has Stall begin again: the requests wait for a shard that is only busy.
func (c *Client) NoteProgress() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.Idle() && !c.unleased && c.failure == nil {
		c.waiting.Store(int64(c.o.Now()))
	}
}

// Idle reports whether all requests have their outcomes.
func (c *Client) Idle() bool { return c.waiting.Load() == 0 }

// SetSlowdown is sequence.Sender.SetSlowdown.
func (c *Client) SetSlowdown(times int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sender.SetSlowdown(times)
}

// Tick must be called with every tick of the node.
func (c *Client) Tick() {
	c.mu.Lock()
	c.reportPassed()
	now := c.o.Now()
	switch {
	case c.closed:
	case !c.Idle():
		if c.o.Unsent.Used() > 0 {
			c.sender.Postpone(now)
		}
		c.flush(now)
		c.probe(now, waitingProbeInterval)
	case len(c.consumers) > 0:
		c.probe(now, consumingProbeInterval)
	case c.lease != 0:
		c.probe(now, idleProbeInterval)
	}
	if c.failure == nil && c.Stall() >= Timeout {
		c.failure = c.errTimeout()
	}
	c.expireCalls(now)
	c.endWaits()
}

func (c *Client) errTimeout() error {
	return errcode.Wrapf(errcode.Unavailable, raftgroup.ErrUnknownOutcome,
		"shard %d has had no leader that this node can reach for %v: check the members of the cluster", c.o.Shard, Timeout)
}

// Close ends all waits with errcode.ErrClosed. The client sends nothing afterwards.
func (c *Client) Close() {
	c.mu.Lock()
	c.closed, c.failure = true, errcode.ErrClosed
	c.expireCalls(c.o.Now())
	c.endWaits()
}

// endWaits gives the failure, if there is one, to the requests that do not outlast it. It unlocks mu.
func (c *Client) endWaits() {
	var ended []func([]sequence.Refusal, error)
	err := c.failure
	if err != nil {
		c.room.Broadcast()
		for p := range c.sender.All() {
			if p.done != nil && (p.expires || c.closed) {
				ended, p.done = append(ended, p.done), nil
			}
		}
	}
	c.mu.Unlock()
	for _, done := range ended {
		done(nil, err)
	}
}
