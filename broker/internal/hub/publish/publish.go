// Package publish routes messages: it finds their queues by exchange and key, checks permissions, limits and rates, and adds them
// to a batch. It serves connections, which reach it through package hub, and the broker's own messages: dead letters, delayed
// messages and announcements.
package publish

import (
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/throttle"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/session"
	"github.com/turnstone-mq/turnstone/broker/internal/model/known"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// Publisher publishes for one connection or channel. It belongs to one goroutine, the connection's reader.
type Publisher struct {
	host      *Host
	access    *auth.Access
	origin    uint64
	encoding  message.Encoding
	hasModes  bool                    // see Options
	relays    bool                    // see Options
	sequences bool                    // see Options
	peer      Peer                    // nil for none
	stamper   atomic.Pointer[stamper] // nil until a message goes to a rule, or is traced

	routes   cache
	leasedAt uint64 // the generation of the router when awaitLease last found a lease
	counted  int    // bytes in the account of the batch; see memory.go

	batch       batch.Batch
	picker      session.Picker
	counts      counts                        // of the batch, by Publish
	skip        func(*client.Queue) bool      // reports whether messages must not go to a queue; nil if they may go to all
	onceFor     *session.Session              // the session whose messages of QoS 2 are in the batch; nil for none
	rateLimiter *throttle.Limiter             // nil: there are no rate limits
	delayUntil  int64                         // when the next message is routed; zero is at once
	seed        uint64                        // see beginMove; zero for none
	byClient    bool                          // no-local compares the client id of the message
	undelayed   bool                          // see IgnoreDelays
	unstamped   bool                          // see KeepSenders
	flags       uint8                         // of deliveries; see flagsFor
	ownShare    bool                          // messages go only to the destinations of this node; see Host.serves
	copies      *batch.Copies                 // nil unless changed copies are being added
	observed    map[*Route]struct{}           // see Observe
	match       []router.Match[*client.Queue] // scratch
	asked       router.Message                // scratch
}

// Options configure Host.NewPublisher.
type Options struct {
	Access   *auth.Access
	Origin   uint64 // of Hub.NewOrigin
	Encoding message.Encoding
	Peer     Peer // nil without a connection
	// HasModes promises a call of Permit for each message. Without it, a topic must be allowed with every QoS and retain flag.
	HasModes bool
	// Sequences keeps the message.Sequencing of messages. Other publishers pass on messages that a queue may have had before.
	Sequences bool
	// Relays means that the messages were confirmed before, so that none is refused for a header that the broker cannot obey.
	Relays bool
	// Confirmed is called with rising tokens, by the goroutine that calls Submit or by a shard's. It must not block and
	// must not call the hub.
	Confirmed func(batch.Confirmation)
	// Ended is closed when the connection ends: a blocked Wait then returns. Nil is never.
	Ended <-chan struct{}
	// RateLimiter limits the publisher's rates; nil does not. It belongs to the publisher's goroutine.
	RateLimiter *throttle.Limiter
	// Blockage gets the alarm for which the publisher waits; it may be nil.
	Blockage *counters.Blockage
	// OnBlock sets batch.Batch.OnBlock.
	OnBlock func()
	// OnFull sets batch.Batch.OnFull.
	OnFull func(over <-chan struct{})
	// HasConsumers sets batch.Batch.HasConsumers.
	HasConsumers func() bool
	// Patience sets batch.Batch.Patience.
	Patience batch.Patience
	// ReportsUnretained sets batch.Batch.ReportsUnretained.
	ReportsUnretained bool
	// Drains sets batch.Batch.Drains.
	Drains bool
	// Account counts the publisher's routes and transaction until Close; it may be nil.
	Account *budget.Account
}

// internal is the access of the broker's own publishers: dead letters go to the exchange in the queue's arguments, on
// behalf of the user who declared the queue.
var internal = new(auth.Access)

// NewPublisher makes a publisher in the virtual host.
func (h *Host) NewPublisher(o Options) *Publisher {
	p := &Publisher{
		host: h, access: o.Access, origin: o.Origin, encoding: o.Encoding, hasModes: o.HasModes, peer: o.Peer, rateLimiter: o.RateLimiter,
		sequences: o.Sequences, relays: o.Relays,
	}
	if o.Account == nil {
		p.routes.maxBytes = maxUncountedBytes
	}
	if p.batch = batch.New(h.State, o.Confirmed); o.Confirmed != nil {
		p.batch.SetObserver((*observer)(p))
	}
	p.batch.Blockage, p.batch.Ended, p.batch.Account, p.batch.Drains = o.Blockage, o.Ended, o.Account, o.Drains
	p.batch.OnBlock, p.batch.ReportsUnretained, p.batch.Rerouter = o.OnBlock, o.ReportsUnretained, h
	p.batch.OnFull, p.batch.Origin, p.batch.Patience = o.OnFull, o.Origin, o.Patience
	p.batch.HasConsumers = o.HasConsumers
	p.batch.OnLate = func(i int32, share *client.Queue, token uint64) {
		p.add(i, &destination{Target: batch.Target{Queue: share}}, token)
		p.picker.Done()
	}
	return p
}

// awaitLease waits until the routes of a member of a cluster have every change whose client has its answer. Once is enough for a batch:
// its messages were all sent before the first is routed. But a batch can outlast the tenure, whose end takes the proxies out of the router.
// The broker's own publishers wait before they begin.
func (p *Publisher) awaitLease() error {
	if !p.batch.Empty() && p.leasedAt == p.host.Router.Generation() {
		return nil
	}
	return p.awaitLeaseSlow()
}

func (p *Publisher) awaitLeaseSlow() error {
	if p.access == internal {
		return nil
	}
	generation := p.host.Router.Generation()
	if err := p.host.AwaitLease(p.batch.Ended); err != nil {
		return err
	}
	if err := p.batch.Claim.Err(); err != nil {
		return err
	}
	p.leasedAt = generation
	return nil
}

// Claim returns the claim under which p publishes.
func (p *Publisher) Claim() *client.Claim { return p.batch.Claim }

// SetClaim has the following messages published under a claim: they are refused with client.ErrClaimLost when another node may
// have it. It submits the batch if that has messages under another claim, or under none.
func (p *Publisher) SetClaim(c *client.Claim) {
	if c != p.batch.Claim && !p.batch.Empty() {
		p.Submit()
	}
	p.batch.Claim = c
}

// Publish adds a message to the batch and returns how many queues it and its changed copies go to. The message and its contents must stay
// valid until the next Submit returns. Attributes may be nil. With a token other than zero, which must rise from call
// to call, the message takes part in confirmations.
func (p *Publisher) Publish(r *Route, m *message.Message, a router.Attributes, token uint64) (routed int, err error) {
	if p.batch.Empty() && p.access != internal {
		if err := p.admit(); err != nil {
			p.delayUntil = 0
			return 0, p.refused(r, err)
		}
	}
	var asks demands
	if a != nil && known.MayBeInProperties(m.Properties) {
		if asks, err = p.checkHeaders(a); err != nil {
			p.delayUntil = 0
			return 0, p.refused(r, err)
		}
	}
	if (r.Delays || p.host.Conventions.SchedulesByHeaders) && p.delayUntil == 0 && a != nil && !p.undelayed {
		p.delayAsHeaders(r, m, a)
	}
	if p.delayUntil != 0 {
		return p.publishDelayed(r, m, asks, token)
	}
	if asks != (demands{}) && !r.perMessage {
		if err := p.checkDemands(r, asks); err != nil {
			return 0, p.refused(r, err)
		}
	}
	if err := p.limit(r, m); err != nil {
		return 0, p.refused(r, err)
	}
	if m.Retain && len(m.Payload) > 0 {
		p.batch.AwaitDiskForRetained()
	}
	i := p.batch.Add(m)
	published := p.batch.Message(i)
	published.Origin, published.Mapping = p.origin, p.host.Mapping()
	if p.dropsSequencing(m) {
		published.Sequencing = message.Unsequenced
	}
	if m.Retain && !p.batch.IsRepeated() { // [MQTT-3.3.1-12]
		p.batch.Stage(i, token) // before the bindings are read: a new subscriber gets the message in either way
		if err := p.host.State.CheckSeals(); err != nil && p.access != internal {
			p.batch.RemoveLast()
			return 0, p.refused(r, err)
		}
	}
	if r.perMessage || m.Retain && r.version.router != p.host.Router.Generation() {
		if i, routed, err = p.routeMessage(r, i, a, asks, token); err != nil {
			return 0, p.refused(r, err)
		}
	}
	if p.batch.SetToken(token); p.host.Traces.On() {
		p.stamp(p.batch.Message(i))
		p.traceRoute(r, p.batch.Message(i), routed, token)
	} else if r.stamps {
		p.stamp(p.batch.Message(i))
	}
	for k := range r.to { // [MQTT-4.5.0-1]
		routed += p.add(i, &r.to[k], token)
	}
	if m.Retain && m.Encoding == message.MQTT {
		p.counts.add(max(routed, 1)) // it waits for subscribers
	} else {
		p.counts.add(routed)
	}
	return routed, nil
}

// dropsSequencing reports whether a message has a message.Sequencing that it must lose.
func (p *Publisher) dropsSequencing(m *message.Message) bool {
	return m.Sequencing != message.Unsequenced && (!p.sequences || p.host.State.Store().FeatureLevel() < feature.Fates)
}

// routeMessage finds the destinations of the batch's last message, and adds its changed copies. It returns the message's new index and
// how many queues the copies go to. After an error the batch no longer has the message.
func (p *Publisher) routeMessage(r *Route, i int32, a router.Attributes, asks demands, token uint64) (_ int32, routed int, err error) {
	var copies []*changedCopy
	if err = p.awaitLease(); err == nil { // Admit or a rate may have made the publisher wait
		copies, err = p.find(r, p.batch.Message(i), a)
	}
	if err == nil && asks != (demands{}) {
		err = p.checkDemands(r, asks)
	}
	if err != nil {
		p.batch.RemoveLast()
	} else if len(copies) > 0 {
		i, routed = p.addCopies(i, copies, token)
	}
	return i, routed, err
}

func (p *Publisher) limit(r *Route, m *message.Message) error {
	l := &r.Limits
	if l.MaxPayloadBytes > 0 && int64(len(m.Payload)) > l.MaxPayloadBytes {
		return errcode.Errorf(errcode.Invalid, "payload of %d bytes is more than the %d that its topic may have", len(m.Payload), l.MaxPayloadBytes)
	}
	if l.RetainForbidden {
		m.Retain = false
	}
	if l.MessageExpiryMillis > 0 {
		if at := p.host.Node.Now() + l.MessageExpiryMillis; m.Expiry == 0 || at < m.Expiry {
			m.Expiry = at
		}
	}
	if p.rateLimiter.Applies(r.meter) && !p.batch.IsRepeated() {
		return p.rateLimiter.Count(r.meter, m)
	}
	return nil
}

// add adds message i of the batch for one destination; it returns 1 if the destination takes it.
func (p *Publisher) add(i int32, d *destination, token uint64) int {
	published, share := p.batch.Message(i), (*client.Queue)(nil)
	if d.Queue.Shared() != nil {
		if share = d.Queue; p.batch.WasShared(share) { // [MQTT-4.3.3-2]
			return 1
		}
		q, o, ok := p.picker.Pick(share.Shared().(*session.Group), published)
		if !ok {
			return 0
		}
		d = new(p.destination(q, o))
	}
	if d.options.NoLocal && p.isOwn(published, d.Queue) { // [MQTT5-3.8.3-3]
		return 0
	}
	if p.skip != nil && p.skip(d.Queue) {
		return 0
	}
	qos := min(published.QoS, d.options.QoS) | d.burial // [MQTT-3.8.4-6], [MQTT5-4.8.2-3]
	if p.flags != 0 {
		qos |= p.flagsFor(d.Queue)
	}
	if p.copies != nil {
		p.copies.Enqueue(i, d.Target, share, qos, token)
	} else {
		p.batch.Enqueue(i, d.Target, share, qos, token)
	}
	return 1
}

// flagsFor returns the publisher's flags that the deliveries to a queue can have.
func (p *Publisher) flagsFor(q *client.Queue) uint8 {
	switch {
	case q.IsSubQueue(), q.IsSession(), p.host.State.Store().FeatureLevel() < feature.Fates:
		return 0
	case q.Durable():
		return p.flags &^ record.FlagDue
	case q.Ephemeral() != nil:
		return p.flags & record.FlagDue
	}
	return p.flags
}

// SpareHeads has queues refuse the following messages instead of dropping their oldest ones, replacing last values or making dead letters.
func (p *Publisher) SpareHeads() { p.flags |= record.FlagSparesHead | record.FlagKept }

// KeepRefused has full queues make no dead letters of the following messages, since the publisher sends them again.
func (p *Publisher) KeepRefused() { p.flags |= record.FlagKept }

// Confirm confirms a token without a message, in the order of confirmations.
func (p *Publisher) Confirm(token uint64) { p.batch.SetToken(token) }

// Refuse refuses the message of a token, which was not published, in the order of confirmations.
func (p *Publisher) Refuse(token uint64, err error) {
	p.batch.SetToken(token)
	p.batch.Refuse(token, nil, err)
}

// Flush is Submit and then Wait.
func (p *Publisher) Flush() {
	p.Submit()
	p.Wait()
}

// FlushPart is Flush with batch.Batch.SubmitPart, for a token with more messages than one batch should have.
func (p *Publisher) FlushPart() {
	p.picker.Done()
	p.batch.AwaitBacklogs()
	p.batch.SubmitPart()
	p.Wait()
}

// Wait blocks while the disk is full, while the messages of the virtual host fill their share of memory, or while the publisher is
// over its rate: a reader that waits here does not read its socket. It returns at once if the last Submit or Hold
// had no messages: consumers make room.
func (p *Publisher) Wait() {
	if p.batch.Wait() {
		p.rateLimiter.Wait(p.host.Node.Done(), p.batch.Ended)
	}
}

// Submit hands the batch to its queues. It blocks while a shard's inbox is full. A connection's publisher also blocks while the disk
// or the backlog of one of the queues is full.
func (p *Publisher) Submit() {
	defer p.countMemory()
	p.count()
	p.picker.Done()
	p.batch.AwaitBacklogs()
	if p.observed != nil {
		p.storeObserved()
	}
	p.batch.AwaitDisk() // outside of IfCurrent, for which the client's next connection waits
	if s := p.onceFor; s != nil {
		p.onceFor = nil
		if s.IfCurrent(p.batch.Submit) == nil {
			return
		}
		p.batch.DropOnce()
	}
	p.batch.Submit()
}

// CheckRetained returns why a message would not be retained, before it is published. The shard of its topic has the last word.
func (p *Publisher) CheckRetained(r *Route, m *message.Message) error {
	if r.Limits.RetainForbidden {
		return nil
	}
	if err := p.host.State.CheckRetained(m); err != nil {
		return p.refused(r, err)
	}
	return nil
}

// admit returns why a client may not begin a batch.
func (p *Publisher) admit() error {
	if err := p.batch.Admit(); err != nil {
		return err
	}
	return p.host.State.CheckSeals()
}

// Retain makes messages of the batch the retained ones of their topics, before Submit. It fails if the log refused
// one: for a message that only its topic keeps, there is no other sign of the loss.
func (p *Publisher) Retain() error { return p.batch.RetainAll() }

// AllConfirmed reports whether all published messages are confirmed.
func (p *Publisher) AllConfirmed() bool { return p.batch.AllConfirmed() }

// topicOf returns the topic that MQTT subscribers see for messages of a route.
func (p *Publisher) topicOf(r *Route) string {
	if p.encoding == message.MQTT {
		return r.Key
	}
	return p.host.Mapping().Topic(r.Key)
}

// isOwn reports whether a message was published by the client of a queue's subscription.
func (p *Publisher) isOwn(m *message.Message, q *client.Queue) bool {
	if p.byClient { // its connection may have ended long ago
		s := session.Of(q)
		return m.ClientID() != "" && s != nil && s.ClientID() == m.ClientID()
	}
	return p.origin != 0 && q.Origin() == p.origin
}
