// Package counters has the counters of a running broker, to which shards, sessions, publishers and rate limiters add.
package counters

import (
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
)

// Totals are counts since the start, read by package metrics.
type Totals struct {
	Published     Counter // messages taken from publishers
	Delivered     Counter // messages given to consumers, QoS 0 included
	Refused       Counter // messages that a full queue refused
	Dropped       Counter // messages of QoS 0 that found no room or no connection
	DeadLettered  Counter // messages sent to a dead-letter exchange or a sub-queue
	Forwarded     Counter // messages that queues have passed on to their forward exchanges
	Duplicates    Counter // messages that queues have dropped within their duplicate windows
	ByShortcut    Counter // messages that were sent by a shortcut to the consumer of their queue
	Parcelled     Counter // messages that were sent to another node for its clean sessions and exclusive queues
	RetainRefused Counter // retained messages over the limit
	Expired       Counter // MQTT sessions that expired
	Withheld      Counter // messages in sessions' queues that their users are no longer permitted to get

	RateSlowed      Counter // times when a rate limited a publisher
	RateDropped     Counter // messages that a rate limit dropped or refused
	RateEnded       Counter // connections that a rate limit closed
	ConnectsRefused Counter // connections refused because their client or user connects too often
	UserFull        Counter // connections refused because their user has the maximum already

	RulesFailed Counter // filters and actions of bindings that failed on a message

	EventsPublished Counter // events of clients
	EventsDropped   Counter // events of clients for which there was no room

	Fates [fate.Number]Counter // messages that have left the queues which this node led at the time

	Messages Messages
	Churn    Churn
}

// Messages are details of Totals.Published and Totals.Delivered, counted once for a batch. The usual cases have no counter,
// since they follow from the totals: a message that goes to one queue, and a delivery without an acknowledgement.
// Counters that a reader subtracts from a total are added to before that total.
type Messages struct {
	ToConfirm      Counter // published with a request for a confirmation
	Confirmed      Counter
	Copies         Counter // queues that messages went to, beyond the first of each
	Unroutable     Counter // dropped, since they went to no queue
	Returned       Counter // returned to their publishers, since they went to no queue
	DeliveredToAck Counter // deliveries that wait for an acknowledgement
	Redelivered    Counter // deliveries and gets
	Acknowledged   Counter
	GetToAck       Counter
	GetAutoAck     Counter
	GetEmpty       Counter
}

// Churn counts connections, channels and queues as they come and go. Sessions of AMQP 1.0 are channels.
type Churn struct {
	ConnectionsOpened, ConnectionsClosed         Counter
	ChannelsOpened, ChannelsClosed               Counter
	QueuesDeclared, QueuesCreated, QueuesDeleted Counter
}

// Counter is a total that only grows. It fills a cache line, so that counters do not slow one another down.
type Counter struct {
	n atomic.Uint64
	_ [56]byte
}

// Add adds to the total.
func (c *Counter) Add(n uint64) { c.n.Add(n) }

// AddAny is Add for a number that is mostly zero: then it does not touch the counter.
func (c *Counter) AddAny(n uint64) {
	if n != 0 {
		c.n.Add(n)
	}
}

// Load returns the current total.
func (c *Counter) Load() uint64 { return c.n.Load() }

// A Limit is a resource or a rate for which a publisher waits.
type Limit uint32

// The limits.
const (
	NoLimit Limit = iota
	MemoryLimit
	PeerMemoryLimit // of the node that has a clean session or an exclusive queue
	DiskLimit
	RateLimit
	BacklogLimit // of a queue that the publisher feeds
	PeerLimit    // of the messages that wait for another node, which is away or slow
	RequestLimit // the connection's reader runs a request of its client
)

// A Blockage tells other goroutines why the publishers of a connection wait. It is written only around a wait.
type Blockage struct {
	state atomic.Uint32 // the limit for which the reader waits, plus oneWithheld times the count of AddWithheld
}

const oneWithheld = 1 << 8

// Set records the limit for which the connection's reader waits. The receiver may be nil.
func (b *Blockage) Set(l Limit) {
	if b != nil {
		b.state.Add(uint32(l) - b.state.Load()%oneWithheld)
	}
}

// AddWithheld counts the full backlogs for which confirmations wait while the reader goes on. The receiver may be nil.
func (b *Blockage) AddWithheld(n int32) {
	if b != nil {
		b.state.Add(uint32(n) * oneWithheld)
	}
}

// Withheld returns the count of AddWithheld.
func (b *Blockage) Withheld() int { return int(b.state.Load() / oneWithheld) }

// Limit returns the limit for which the publishers wait now.
func (b *Blockage) Limit() Limit {
	state := b.state.Load()
	if state >= oneWithheld && state%oneWithheld == 0 {
		return BacklogLimit
	}
	return Limit(state % oneWithheld)
}
