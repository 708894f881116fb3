package ephemeral

import (
	"errors"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/stream"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/tally"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
)

// A Record is a record in the stream of changes:
//
//	kind u8 | id of the object, or zero | fields
type Record interface {
	kind() kind
	code(c *codec.Codec)
}

// A dependent record is applied when a revision of the catalogue is in force.
type dependent interface{ needs() uint64 }

type kind uint8

// The kinds are on the wire.
const (
	kindSession kind = 1 + iota
	kindSubscriptions
	kindQueue
	kindBinding
	kindCounts
	kindEnd
	kindSnapshotEnd
	kindProgress
	kindObjection
	kindYield
	kindQuestion
	kindSeal
	kindOwner
	kindConfirmation
	kindResumption // this kind and the following ones need feature.Fates
	kindSeizure
	kindLateCompletion
	kindFence
)

var newRecord = [...]func() Record{
	kindSession:        func() Record { return new(Session) },
	kindSubscriptions:  func() Record { return new(Subscriptions) },
	kindQueue:          func() Record { return new(Queue) },
	kindBinding:        func() Record { return new(Binding) },
	kindCounts:         func() Record { return new(Counts) },
	kindEnd:            func() Record { return new(end) },
	kindSnapshotEnd:    func() Record { return new(snapshotEnd) },
	kindProgress:       func() Record { return new(Progress) },
	kindObjection:      func() Record { return new(objection) },
	kindYield:          func() Record { return new(yield) },
	kindQuestion:       func() Record { return new(question) },
	kindSeal:           func() Record { return new(Seal) },
	kindOwner:          func() Record { return new(Owner) },
	kindConfirmation:   func() Record { return new(Confirmation) },
	kindResumption:     func() Record { return new(resumption) },
	kindSeizure:        func() Record { return new(seizure) },
	kindLateCompletion: func() Record { return new(completion) },
	kindFence:          func() Record { return new(fence) },
}

var errMalformed = errors.New("a record about clean sessions or exclusive queues is malformed")

// usualRecordBytes is a size that most records do not exceed.
const usualRecordBytes = 120

// A coder is a codec with room for a usual record. Coders are pooled, because a codec that a Record gets is on the heap.
type coder struct {
	codec.Codec
	room [usualRecordBytes]byte
}

var coders = sync.Pool{New: func() any { return new(coder) }}

func getCoder() *coder { return coders.Get().(*coder) }

func (c *coder) release() {
	c.Codec = codec.Codec{}
	coders.Put(c)
}

// encode returns a record for a stream, without spare capacity.
func encode(id uint64, r Record) []byte {
	c := getCoder()
	defer c.release()
	c.Out = codec.AppendNumbers(append(c.room[:0], byte(r.kind())), id)
	r.code(&c.Codec)
	return append(stream.NewRecord(len(c.Out)), c.Out...)
}

func decode(data []byte) (id uint64, r Record, err error) {
	c := getCoder()
	defer c.release()
	c.Codec = codec.Reading(data, errMalformed)
	k, id := c.In.Byte(), c.In.Uvarint()
	if int(k) >= len(newRecord) || newRecord[k] == nil {
		return 0, nil, errMalformed
	}
	r = newRecord[k]()
	r.code(&c.Codec)
	return id, r, c.Err()
}

// A Place is where an object is: in the virtual host that had a name at a revision, and with a connection.
type Place struct {
	VirtualHost string
	Revision    uint64
	Origin      uint64
}

func (p *Place) code(c *codec.Codec) {
	c.Text(&p.VirtualHost)
	codec.Numbers(c, &p.Revision, &p.Origin)
}

func (p *Place) needs() uint64 { return p.Revision }

// A Session begins a clean session.
type Session struct {
	Place
	ClientID string
	Owner    auth.Identity
	// Logged means that the connection also has a claim and a session in the log, for its will or its shared subscriptions.
	Logged bool
}

func (*Session) kind() kind { return kindSession }

func (s *Session) code(c *codec.Codec) {
	s.Place.code(c)
	c.Text(&s.ClientID)
	c.Text((*string)(&s.Owner))
	c.Bool(&s.Logged)
}

// An Owner replaces the owner of a session whose client has renewed its login.
type Owner struct{ Identity auth.Identity }

func (*Owner) kind() kind { return kindOwner }

func (o *Owner) code(c *codec.Codec) { c.Text((*string)(&o.Identity)) }

// Subscriptions changes the subscriptions of a session.
type Subscriptions struct {
	Added   []router.Subscription
	Removed []string
}

func (*Subscriptions) kind() kind { return kindSubscriptions }

func (s *Subscriptions) code(c *codec.Codec) {
	codec.List(c, &s.Added, codec.Unlimited, func(sub *router.Subscription) {
		c.Text(&sub.Filter)
		codec.Byte(c, &sub.QoS)
		c.Require(sub.QoS <= router.MaxQoS)
		c.Flags(&sub.NoLocal, &sub.RetainAsPublished)
		codec.Number(c, &sub.SubscriptionID)
	})
	codec.List(c, &s.Removed, codec.Unlimited, c.Text)
}

// A Queue begins an exclusive queue.
type Queue struct {
	Place
	Name                string
	Durable, AutoDelete bool   // as declared
	Arguments           []byte // in JSON; empty for none
}

func (*Queue) kind() kind { return kindQueue }

func (q *Queue) code(c *codec.Codec) {
	q.Place.code(c)
	c.Text(&q.Name)
	c.Flags(&q.Durable, &q.AutoDelete)
	c.Bytes(&q.Arguments)
}

// A Confirmation says that a queue has won its name; see Ref.Confirm.
type Confirmation struct{ noFields }

func (*Confirmation) kind() kind { return kindConfirmation }

// A Seal begins an object that has the ephemeral queues and sessions of a virtual host stay empty, on all nodes. A node objects if one of
// its own has messages.
type Seal struct{ Place }

func (*Seal) kind() kind { return kindSeal }

// A Binding binds a queue to the exchange that had a name at a revision, or unbinds it.
type Binding struct {
	Source    string
	Revision  uint64
	Key       string
	Arguments []byte // in JSON; empty for none
	Removed   bool
}

func (*Binding) kind() kind      { return kindBinding }
func (b *Binding) needs() uint64 { return b.Revision }

func (b *Binding) code(c *codec.Codec) {
	c.Text(&b.Source)
	codec.Number(c, &b.Revision)
	c.Text(&b.Key)
	c.Bytes(&b.Arguments)
	c.Bool(&b.Removed)
}

// Counts are the counts of an object's queue, for lists and metrics.
type Counts tally.QueueMetrics

func (*Counts) kind() kind { return kindCounts }

func (n *Counts) code(c *codec.Codec) {
	codec.Numbers(c, &n.Ready, &n.Unacked, &n.Consumers, &n.DeadLetters)
	codec.Number(c, &n.Bytes)
	codec.Numbers(c, &n.Published, &n.Delivered, &n.Settled)
	if c.Reads() && c.In.More() || n.Fates != (fate.Counts{}) { // a member below feature.Fates sends none, and ignores them
		for f := range n.Fates {
			codec.Number(c, &n.Fates[f])
		}
	}
}

// Progress is what a node has done that a new client of another node must not miss.
type Progress struct {
	// EventVersion is the version of the node's last client event.
	EventVersion uint64
	// Staging means that the node has routed retained messages that no log has yet.
	Staging bool
	// Retained has an entry of each shard that includes the retained messages which the node has stored there. It is immutable.
	Retained []uint64
}

func (*Progress) kind() kind { return kindProgress }

func (p *Progress) code(c *codec.Codec) {
	codec.Number(c, &p.EventVersion)
	c.Bool(&p.Staging)
	codec.List(c, &p.Retained, codec.Unlimited, func(index *uint64) { codec.Number(c, index) })
}

// The records without fields.
type (
	end         struct{ noFields } // of an object
	snapshotEnd struct{ noFields } // its id is the highest that the sender has seen
	objection   struct{ noFields } // to the name of an object of the receiver; see Observer.Begin
	yield       struct{ noFields } // asks the receiver to end an object
	question    struct{ noFields } // asks for the counts that have changed
	resumption  struct{ noFields } // its id is the new lease of a sender that was away
	seizure     struct{ noFields } // of an object whose home is away
)

// A completion frees keys of Taken at a member that was away when their publisher completed them. Its id is the lease that had lapsed.
type completion struct {
	member uint64
	keys   []record.DedupKey
}

func (*completion) kind() kind { return kindLateCompletion }

func (r *completion) code(c *codec.Codec) {
	codec.Number(c, &r.member)
	codec.List(c, &r.keys, codec.Unlimited, func(k *record.DedupKey) {
		codec.Number(c, &k.Producer)
		codec.Number(c, &k.Packet)
		c.Text(&k.Tag)
	})
}

// A fence says that the leases of a member are fenced whose numbers are below its id.
type fence struct{ member uint64 }

func (*fence) kind() kind { return kindFence }

func (r *fence) code(c *codec.Codec) { codec.Number(c, &r.member) }

type noFields struct{}

func (noFields) code(*codec.Codec) {}

func (*end) kind() kind         { return kindEnd }
func (*snapshotEnd) kind() kind { return kindSnapshotEnd }
func (*objection) kind() kind   { return kindObjection }
func (*yield) kind() kind       { return kindYield }
func (*question) kind() kind    { return kindQuestion }
func (*resumption) kind() kind  { return kindResumption }
func (*seizure) kind() kind     { return kindSeizure }
