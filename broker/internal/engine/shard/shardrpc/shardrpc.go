// Package shardrpc lets the clients of a node use a shard whichever node leads it, and through changes of the leader. It has the
// node's side of that, a Client with its consumers, and the messages in both directions with their wire format. The leader's side
// is in package service. The node of the leader takes the same path, without the encoding.
//
// All requests of a node to a shard form one sequence, so a get stays behind the publish that preceded it. Events are never repeated,
// so the leader keeps no buffer of them.
//
//	Client ── Envelope: one numbered Request ──► leader    in order and once; package sequence
//	Client ◄── Events: outcomes, deliveries ──── Outlet    in order, or the client notices a gap
//
// receive.go takes the events, delivery.go passes deliveries to their Sink, and consumer.go sends the updates of consumers.
// shortcut.go has the messages that reach a consumer without its queue.
//
// The log of the shard knows which requests have taken effect. The consumers are known only to their node and to the leader's memory.
// So a client has one remedy for a new leader, a gap, and a leader that has given it up: it begins an epoch, with a Register
// that describes all its consumers, and repeats its calls. The invariants:
//
//   - A Register is behind all earlier requests. A leader has thus seen every settlement before it learns what a consumer still holds.
//   - Events and calls of other epochs are void. Deliveries that are lost that way are undone by the Register.
//   - A settlement names items as well as tags, so that a leader without the consumer can carry it out.
//   - A leader never forgets a delivery by itself. The client settles those of consumers without acknowledgements.
package shardrpc

import (
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/dedup"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"math"
)

// An Envelope has a request with its header. One without a request is a probe, which asks for the leader.
type Envelope struct {
	sequence.Header
	Epoch   uint64 // of the client when it sent the envelope
	Request Request
}

// A Request is one of the types of this file, or an Edit. Neither side changes it after it was sent.
type Request interface {
	kind() uint8
	code(*coder)
	// Size returns about how many bytes it counts against the window of its client.
	Size() int
}

// An Enqueue puts messages into queues. It becomes part of one entry of the log.
type Enqueue struct {
	Host  Host   // of the delayed messages
	Items []Item // those of one message are adjacent; a refusal names an item by its index plus one
}

// A Host names a virtual host as of a revision of the catalogue.
type Host struct {
	Name     string
	Revision uint64
}

// An Item is a message on its way to one queue; see shard.Enqueue.
type Item struct {
	Message *message.Message
	Queue   uint64 // zero for none
	QoS     uint8
	Share   uint32
	Dedup   *dedup.Message
	Delay   *Delay
	// Again means that the message may have reached a consumer by a shortcut.
	Again bool
}

// A Delay has a message wait in the shard.
type Delay struct {
	Due       int64
	ExtraKeys []string
}

// A Retain makes a message the retained one of its topic.
type Retain struct {
	Host    Host
	Message *message.Message
	Reports bool // the sender wants a refusal if the limit of retained messages is reached; earlier versions omit it
}

// A Part is the part of a transaction in one shard; see shard.Part.
type Part struct {
	Enqueue
	Settle, Reject       []Settlement
	Unlock               []LockedItems // it accepts them
	IsMove, IgnoreLimits bool

	Prepares    bool // otherwise it is the whole transaction
	ID          record.TransactionID
	Coordinator int
}

// A Settlement names deliveries of a consumer.
type Settlement struct {
	Queue, Consumer uint64
	Runs            []queue.Run
}

// A Write has the leader write a record that names no virtual host.
type Write struct{ Record record.Record }

// A Leased request is one of the holder of a claim. Its Lease is the number of the claim's tenure. It is refused when that tenure has
// ended, also if it is sent again under a later lease.
type Leased struct {
	Lease   uint64
	Request        // not a Leased one
	Claim   Holder // is not sent; nil for a request that takes effect although its claim is lost
}

// A Holder is the holder of a claim (package claim), as far as the Client needs it.
type Holder interface{ IsVoid() bool }

// LostTenure stands for the tenure in the requests and the consumers of a lost claim. Every leader refuses it.
const LostTenure = math.MaxUint64

// Unwrap returns the request inside a Leased one, and any other itself.
func Unwrap(r Request) Request {
	if l, ok := r.(*Leased); ok {
		return l.Request
	}
	return r
}

// A Change has the leader write the records of a claim, a session or a producer.
type Change struct {
	Host  Host   // whose deletion refuses it; without a name for none
	Entry []byte // the records, as an entry of the log; the leader gives ids to those that have none
	// Will has the leader decide about the will of a session. The entry then has its next will, or nothing.
	Will *Will
	// Forwarded refuses the end of a session that has messages of shared subscriptions with this ID or a higher one. Zero does not.
	Forwarded uint64
}

// A Will is a reason to decide about the will of a session.
type Will struct {
	Queue uint64
	Event uint8
}

// NewChange returns a change with some records.
func NewChange(h Host, records ...record.Record) *Change {
	r := &Change{Host: h, Entry: record.Begin(nil, 0)}
	for _, rec := range records {
		r.Entry = record.Append(r.Entry, rec)
	}
	return r
}

// maxEssential is the size up to which the log takes a change also when it refuses messages.
const maxEssential = 4 << 10

// onlyEnds reports whether a change adds nothing. The log takes it whatever its size is: a claim whose release is refused stays held.
func (r *Change) onlyEnds() bool {
	ends := true
	err := record.Each(r.Entry, func(rec record.Record) {
		switch rec := rec.(type) {
		case *record.Release, *record.EndSession, *record.EndProducer:
		case *record.ChangeSession:
			ends = ends && len(rec.State.Subscriptions) == 0
		default:
			ends = false
		}
	})
	return ends && err == nil
}

// An Update changes a consumer. Its parts take effect in the order of the fields, with no delivery between them.
type Update struct {
	// Round is above zero if the deliveries from NextTag on must be undone. The consumer then has no window.
	Round, NextTag uint64
	Marks          queue.Marks // of the deliveries before NextTag
	// Progress goes with a Round if the undone deliveries may have used credit, moved a browser on, or been repetitions. Earlier
	// versions omit it.
	Progress *queue.Progress

	Settlement
	Outcome     queue.Outcome
	Annotations []byte

	Window uint64        // up to how many bytes the leader may deliver in this round; zero leaves it as it is
	Change queue.Request // nil for none
	Waits  bool          // a client waits until the log has the consumer's settlements

	// Uses follows a Join that has its answer: only now may an auto-delete queue go when it has no consumer. Before, the consumer
	// ends with its epoch, and the call is repeated.
	Uses bool
	// Receives means that the deliveries are not settled: the client of a session has received them.
	Receives bool
}

// A Register begins an epoch. The client has no other consumers than these.
type Register struct {
	Epoch     uint64
	Consumers []Registration
}

// A Registration is the state of a consumer as its node knows it.
type Registration struct {
	Settlement // with the deliveries that it holds
	Options
	queue.Progress

	Order              uint64 // in which it joined its queue
	Round, NextTag     uint64
	Window             uint64
	Asks               uint64 // how many of its grants have asked for an answer
	Stopped, Suspended bool
}

// Options are those of a consumer that concern the leader; see shard.ConsumerOptions.
type Options struct {
	Limit, Priority                               int
	Exclusive, Credited, Passive, Discard, Browse bool
	SettlesInBatches                              bool
	Selector                                      []byte
	Lease                                         uint64 // of the claim of a session; see Leased. Zero for none

	// See queue.ConsumerOptions. With Locks the node holds no deliveries: they are settled by their tokens.
	Locks bool
	Group uint64
}

// A Call is a request whose caller waits for a Result. It is repeated in each epoch until it has one.
type Call struct {
	Epoch, ID       uint64
	Operation       Operation
	Queue, Consumer uint64

	Options          // Join; Reattach has Exclusive
	Numbers []uint64 // Claim: item IDs; CountLost: tags
	Before  uint64   // Purge; CountPassed: how many messages; Get: the largest size, which older leaders ignore
	Unused  bool     // Lock
	Without uint8    // Lock
	On      bool     // Lock: not only check; DiscardWhenEmpty
	Work    *Work    // nil unless the operation IsWork
}

// An Operation is the kind of a Call. The values are on the wire.
type Operation uint8

// The operations, named after methods of package shard. Sync only waits for the requests before it.
const (
	Sync Operation = iota
	Join
	Get
	Reattach
	Claim
	CountLost
	Count
	Standby
	Purge
	Exists
	Redeclare
	Lock
	Unlock
	DiscardWhenEmpty
	AwaitWills
	OpenShortcut // like the next, see shortcut.go
	CountPassed

	// These have fields of Work, and are named after methods of client.Work.
	Peek            // View; Group if Named
	TakeDeferred    // IDs, Locked, Secret
	SettleLocks     // Locks
	RenewLocks      // Locks
	CancelScheduled // IDs
	DiscardItems    // IDs
	CountAll
	LockGroup      // Secret; Group if Named
	RenewGroup     // Secret
	UnlockGroup    // Secret
	GetGroupState  // Group, Secret
	SetGroupState  // Group, Secret, State
	ListGroups     // From and Count of View
	CheckLocks     // Locks
	ReleasePending // none; the Call's On discards. A cluster needs feature.Fates

	operations
)

const (
	// itemOverhead and requestOverhead are about the bytes of memory beside the messages.
	itemOverhead    = 64
	requestOverhead = 128
	runBytes        = 24
)

func (r *Enqueue) Size() int {
	n := requestOverhead
	for i := range r.Items {
		if n += itemOverhead; i == 0 || r.Items[i].Message != r.Items[i-1].Message {
			n += r.Items[i].Message.Size()
		}
	}
	return n
}

func (r *Retain) Size() int   { return requestOverhead + r.Message.Size() }
func (r *Write) Size() int    { return requestOverhead }
func (r *Change) Size() int   { return requestOverhead + len(r.Entry) }
func (r *Update) Size() int   { return requestOverhead + runBytes*len(r.Runs) + len(r.Annotations) }
func (r *Register) Size() int { return requestOverhead * (1 + len(r.Consumers)) }
func (r *Call) Size() int     { return requestOverhead + r.Work.size() }

// Needs calls fn for the queues that a request names, and returns its virtual host, if it names one.
func Needs(r Request, fn func(queue uint64)) Host {
	switch r := Unwrap(r).(type) {
	case *Change:
		return r.Host
	case *Enqueue:
		for i := range r.Items {
			if i == 0 || r.Items[i].Queue != r.Items[i-1].Queue {
				fn(r.Items[i].Queue)
			}
		}
		return r.Host
	case *Retain:
		return r.Host
	case *Edit:
		return r.Host
	case *Part:
		return Needs(&r.Enqueue, fn)
	case *Register:
		for i := range r.Consumers {
			fn(r.Consumers[i].Queue)
		}
	case *Call:
		fn(r.Queue)
	}
	return Host{}
}

// Stores reports whether a request may bring messages, which a log without room refuses.
func Stores(r Request) bool {
	switch r := Unwrap(r).(type) {
	case *Enqueue, *Part:
		return true
	case *Change:
		return len(r.Entry) > maxEssential && !r.onlyEnds()
	case *Retain:
		return len(r.Message.Payload) > 0
	case *Edit:
		return !r.Essential
	}
	return false
}

// IsOrdered reports whether a call must follow the messages that were published before it.
func (o Operation) IsOrdered() bool {
	return o == Get || o == Count || o == Purge || o == Lock || o == OpenShortcut
}

// AwaitsDeletion reports whether a call is repeated until a deletion of its queue has an outcome.
func (o Operation) AwaitsDeletion() bool { return o == Join || o == Exists || o == Redeclare }
