package shardrpc

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/dedup"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// The wire format; docs/development/formats/requests.md describes it. The values of the kinds never change.

const (
	kindProbe uint8 = iota
	kindEnqueue
	kindRetain
	kindPart
	kindWrite
	kindUpdate
	kindRegister
	kindCall
	kindChange
	kindLeased
	kindEdit
)

func (*Enqueue) kind() uint8  { return kindEnqueue }
func (*Retain) kind() uint8   { return kindRetain }
func (*Part) kind() uint8     { return kindPart }
func (*Write) kind() uint8    { return kindWrite }
func (*Update) kind() uint8   { return kindUpdate }
func (*Register) kind() uint8 { return kindRegister }
func (*Call) kind() uint8     { return kindCall }
func (*Change) kind() uint8   { return kindChange }
func (*Leased) kind() uint8   { return kindLeased }
func (*Edit) kind() uint8     { return kindEdit }

func newRequest(kind uint8) Request {
	switch kind {
	case kindEnqueue:
		return new(Enqueue)
	case kindRetain:
		return new(Retain)
	case kindPart:
		return new(Part)
	case kindWrite:
		return new(Write)
	case kindUpdate:
		return new(Update)
	case kindRegister:
		return new(Register)
	case kindCall:
		return new(Call)
	case kindChange:
		return new(Change)
	case kindLeased:
		return new(Leased)
	case kindEdit:
		return new(Edit)
	}
	return nil
}

// Encode returns the peer message with an envelope for a shard. It lacks the origin, which the connection knows.
func (e *Envelope) Encode(shard int) []byte {
	var c coder
	if e.Request != nil {
		c.grow(e.Request.Size())
	}
	number(&c, &shard)
	e.code(&c)
	return c.Out
}

// ShardOf returns the shard that a peer message with an envelope or with events is about; -1 if it names none.
func ShardOf(data []byte) int {
	if shard, n := binary.Uvarint(data); n > 0 && shard <= math.MaxInt32 {
		return int(shard)
	}
	return -1
}

// Decode is the reverse of Encode. Ahead is by how many milliseconds the sender's clock is ahead. Only a large peer message is kept.
func (e *Envelope) Decode(data []byte, ahead int64) error {
	c := reading(data, ahead)
	number(&c, new(int))
	e.code(&c)
	return c.Err()
}

func (e *Envelope) code(c *coder) {
	numbers(c, &e.Number, &e.Received, &e.Term, &e.Lease, &e.Epoch)
	if codeKind(c, &e.Request); e.Request != nil {
		e.Request.code(c)
	}
}

// codeKind codes the kind of a request. Reading makes an empty request of that kind, or nil for a probe.
func codeKind(c *coder, r *Request) {
	kind := kindProbe
	if *r != nil {
		kind = (*r).kind()
	}
	if number(c, &kind); c.Reads() {
		*r = newRequest(kind)
		c.Require(*r != nil || kind == kindProbe)
	}
}

func (r *Leased) code(c *coder) {
	number(c, &r.Lease)
	codeKind(c, &r.Request)
	if c.Require(r.Request != nil && r.Request.kind() != kindLeased); c.Err() == nil {
		r.Request.code(c)
	}
}

func (r *Change) code(c *coder) {
	r.Host.code(c)
	c.Bytes(&r.Entry)
	number(c, &r.Forwarded)
	decides := r.Will != nil
	if c.Flags(&decides); !decides {
		return
	}
	if c.Reads() {
		r.Will = new(Will)
	}
	number(c, &r.Will.Queue)
	number(c, &r.Will.Event)
}

func (h *Host) code(c *coder) {
	c.Text(&h.Name)
	number(c, &h.Revision)
}

func (r *Enqueue) code(c *coder) {
	r.Host.code(c)
	var keeper message.Keeper
	var last *message.Message
	list(c, &r.Items, func(c *coder, it *Item) {
		number(c, &it.Queue)
		number(c, &it.QoS)
		same, once, delayed := it.Message == last, it.Dedup != nil, it.Delay != nil
		c.Flags(&same, &once, &delayed, &it.Again)
		c.Require(last != nil || !same)
		if !same {
			c.message(it.Message)
		}
		if last = it.Message; c.Reads() {
			last = readItem(c, r.Items, &keeper, same, once, delayed)
		}
		if once {
			codeDedup(c, it)
		}
		if delayed {
			c.time(&it.Delay.Due)
			list(c, &it.Delay.ExtraKeys, (*coder).Text)
		}
	})
}

// readItem completes the last of the items with its message, and makes its optional parts.
func readItem(c *coder, items []Item, keeper *message.Keeper, same, once, delayed bool) *message.Message {
	it := &items[len(items)-1]
	if same && c.Err() == nil {
		it.Message = items[len(items)-2].Message
	} else {
		it.Message = keeper.Clone(&c.last, max(1, cap(items)-len(items)+1))
	}
	if once {
		it.Dedup = new(dedup.Message)
	}
	if delayed {
		it.Delay = new(Delay)
	}
	return it.Message
}

func codeDedup(c *coder, it *Item) {
	d := it.Dedup
	number(c, &it.Share)
	number(c, &d.Producer)
	numbers(c, &d.Packet, &d.Shards)
	c.Text(&d.Tag)
	c.Flags(&d.Repeated)
}

func (r *Retain) code(c *coder) {
	r.Host.code(c)
	if c.message(r.Message); c.Reads() {
		r.Message = c.last.Clone()
	}
	if r.Reports || c.Reads() && c.In.More() { // it ends its envelope, and earlier versions ignore what follows
		c.Flags(&r.Reports)
	}
}

func (r *Part) code(c *coder) {
	r.Enqueue.code(c)
	list(c, &r.Settle, func(c *coder, s *Settlement) { s.code(c) })
	rejects, unlocks := len(r.Reject) > 0, len(r.Unlock) > 0
	if c.Flags(&r.IsMove, &r.IgnoreLimits, &r.Prepares, &rejects, &unlocks); rejects {
		list(c, &r.Reject, func(c *coder, s *Settlement) { s.code(c) })
	}
	if unlocks {
		list(c, &r.Unlock, func(c *coder, l *LockedItems) {
			number(c, &l.Queue)
			list(c, &l.Tokens, codeToken)
		})
	}
	for i := range r.ID {
		number(c, &r.ID[i])
	}
	number(c, &r.Coordinator)
}

func (s *Settlement) code(c *coder) {
	numbers(c, &s.Queue, &s.Consumer)
	list(c, &s.Runs, codeRun)
}

// maxDeliveries bounds the deliveries of all runs in a peer message, and with that the work that a few bytes can ask for.
const maxDeliveries = 1 << 26

func codeRun(c *coder, r *queue.Run) {
	numbers(c, &r.Tag, &r.ID)
	numbers(c, &r.Length, &r.Count)
	c.deliveries += uint64(r.Length)
	c.Require(r.Length > 0 && c.deliveries <= maxDeliveries && r.Tag > 0 && max(r.Tag, r.ID) <= math.MaxInt64-uint64(r.Length))
}

// code has the record as an entry of its own.
func (r *Write) code(c *coder) {
	var entry []byte
	if !c.Reads() {
		entry = record.Append(record.Begin(nil, 0), r.Record)
	}
	if c.Bytes(&entry); !c.Reads() {
		return
	}
	var in record.Reader
	err := in.Reset(entry)
	if c.Require(err == nil && in.More()); c.Err() == nil {
		r.Record, err = in.Next()
		c.Require(err == nil)
	}
}

func (r *Update) code(c *coder) {
	numbers(c, &r.Round, &r.NextTag, &r.Window)
	codeMarks(c, &r.Marks)
	r.Settlement.code(c)
	codeOutcome(c, &r.Outcome)
	c.Bytes(&r.Annotations)
	codeChange(c, &r.Change)
	c.Flags(&r.Waits, &r.Uses, &r.Receives)
	if c.Reads() && c.In.More() { // it ends its envelope, and earlier versions ignore what follows
		r.Progress = new(queue.Progress)
	}
	if p := r.Progress; p != nil {
		numbers(c, &p.Given, &p.UpTo)
		c.Flags(&p.Drain, &p.Ask, &p.OnlyAgain)
		list(c, &p.Again, number[uint64])
		codeMarks(c, &p.Marks)
	}
}

func codeOutcome(c *coder, o *queue.Outcome) {
	number(c, o)
	c.Require(*o <= queue.AcceptFiltered)
}

const (
	changeNone uint8 = iota
	changeStop
	changeSuspend
	changeRemove
	changePrefetch
	changeGrant
	changeRedeliver
)

// changes has an empty change of each kind.
var changes = [...]queue.Request{
	changeStop: queue.StopConsumer{}, changeSuspend: queue.SuspendConsumer{}, changeRemove: queue.RemoveConsumer{},
	changePrefetch: queue.SetPrefetch{}, changeGrant: queue.GrantCredit{}, changeRedeliver: queue.Redeliver{},
}

func kindOfChange(r queue.Request) uint8 {
	switch r.(type) {
	case queue.StopConsumer:
		return changeStop
	case queue.SuspendConsumer:
		return changeSuspend
	case queue.RemoveConsumer:
		return changeRemove
	case queue.SetPrefetch:
		return changePrefetch
	case queue.GrantCredit:
		return changeGrant
	case queue.Redeliver:
		return changeRedeliver
	}
	return changeNone
}

func codeChange(c *coder, v *queue.Request) {
	change, kind := *v, kindOfChange(*v)
	number(c, &kind)
	if c.Require(int(kind) < len(changes)); c.Reads() && c.Err() == nil {
		change = changes[kind]
	}
	switch r := change.(type) {
	case queue.SetPrefetch:
		number(c, &r.Limit)
		change = r
	case queue.GrantCredit:
		number(c, &r.UpTo)
		c.Flags(&r.Drain, &r.Ask)
		change = r
	case queue.Redeliver:
		list(c, &r.Tags, number[uint64])
		c.Flags(&r.Only)
		change = r
	}
	if c.Reads() {
		*v = change
	}
}

func (r *Register) code(c *coder) {
	number(c, &r.Epoch)
	list(c, &r.Consumers, func(c *coder, r *Registration) {
		r.Settlement.code(c)
		r.Options.code(c)
		numbers(c, &r.Order, &r.Round, &r.NextTag, &r.Window, &r.Asks)
		c.Require(r.NextTag > 0 && r.NextTag <= math.MaxInt64)
		numbers(c, &r.Given, &r.UpTo)
		c.Flags(&r.Stopped, &r.Suspended, &r.Drain, &r.Ask, &r.OnlyAgain)
		list(c, &r.Again, number[uint64])
		codeMarks(c, &r.Marks)
	})
}

func codeMarks(c *coder, marks *queue.Marks) {
	list(c, (*[]queue.Mark)(marks), func(c *coder, m *queue.Mark) {
		number(c, &m.Priority)
		number(c, &m.ID)
	})
	c.Require(len(*marks) <= 1+math.MaxUint8)
}

func (o *Options) code(c *coder) {
	numbers(c, &o.Limit, &o.Priority)
	leased, grouped := o.Lease != 0, o.Group != 0
	c.Flags(&o.Exclusive, &o.Credited, &o.Passive, &o.Discard, &o.Browse, &leased, &o.Locks, &grouped, &o.SettlesInBatches)
	if c.Bytes(&o.Selector); leased {
		number(c, &o.Lease)
	}
	if grouped {
		number(c, &o.Group)
	}
}

func (r *Call) code(c *coder) {
	numbers(c, &r.Epoch, &r.ID, &r.Queue, &r.Consumer, &r.Before)
	number(c, &r.Operation)
	c.Require(r.Operation < operations)
	r.Options.code(c)
	list(c, &r.Numbers, number[uint64])
	number(c, &r.Without)
	if c.Flags(&r.Unused, &r.On); r.Operation.IsWork() {
		if c.Reads() {
			r.Work = new(Work)
		}
		r.Work.code(c)
	}
}

func (c *coder) stamp(shard *int, s *Stamp) {
	number(c, shard)
	numbers(c, &s.Term, &s.Epoch, &s.Sequence)
}

// event codes an event. Deliveries that were read lack their messages, which are in messages, in the same order.
func (c *coder) event(e *Event, messages *[]message.Message) {
	number(c, &e.Kind)
	switch e.Kind {
	case Done:
		codeWatermark(c, &e.Watermark)
	case Applied:
		codeWatermark(c, &e.Watermark)
		number(c, &e.Index)
	case Resend:
	case Delivered:
		numbers(c, &e.Consumer, &e.Round)
		list(c, &e.Deliveries, func(c *coder, d *queue.Delivery) {
			if codeDelivery(c, d); c.Reads() {
				*messages = append(*messages, c.last)
			}
		})
	case Credited:
		numbers(c, &e.Consumer, &e.Round, &e.Asks)
		numbers(c, &e.Credit.Given, &e.Credit.Left, &e.Credit.Drained)
		number(c, &e.Credit.Available)
		c.Flags(&e.Credit.Drain)
	case Cancelled:
		number(c, &e.Consumer)
	case Permitted:
		numbers(c, &e.Consumer, &e.Round, &e.Permit)
	case Counted:
		backlogs := slices.ContainsFunc(e.Counts, func(n Counts) bool { return n.Backlog })
		c.Flags(&e.All, &backlogs)
		list(c, &e.Counts, func(c *coder, n *Counts) {
			numbers(c, &n.Queue, &n.Published, &n.Delivered, &n.Settled)
			numbers(c, &n.Unacked, &n.Consumers)
			c.Require(n.Unacked >= 0 && n.Consumers >= 0)
			if backlogs {
				c.Flags(&n.Backlog)
			}
		})
	case Answered:
		if number(c, &e.Call); c.Reads() {
			e.Result = new(Result)
		}
		e.Result.code(c)
	default:
		c.Require(false)
	}
}

func codeWatermark(c *coder, w *sequence.Watermark) {
	if !c.Reads() {
		c.Out = w.Append(c.Out)
		return
	}
	*w = sequence.Watermark{}
	c.resume(w.Decode(c.In.Rest()))
}

func codeDelivery(c *coder, d *queue.Delivery) {
	numbers(c, &d.Tag, &d.ID)
	c.Require(max(d.Tag, d.ID) < math.MaxInt64) // they come back in runs
	numbers(c, &d.Count, &d.Size)
	numbers(c, &d.Priority, &d.QoS)
	c.time(&d.Expiry)
	retained, shared, locked := d.Has(queue.Retained), d.Has(queue.Shared), d.Lock != nil
	unsure := d.Has(queue.Unsure)
	c.Flags(&d.Returned, &d.Durable, &retained, &shared, &d.Received, &locked, &unsure)
	if c.Reads() {
		d.SetFlag(queue.Unsure, unsure)
		d.SetFlag(queue.Retained, retained)
		d.SetFlag(queue.Shared, shared)
		if d.Lock = nil; locked {
			d.Lock = new(queue.Lock)
		}
	}
	if locked {
		number(c, &d.Lock.Secret)
		c.time(&d.Lock.Until)
	}
	c.Bytes(&d.Annotations)
	c.message(d.Message)
}

func (r *Result) code(c *coder) {
	number(c, &r.Code)
	c.Text(&r.Text)
	delivers, permits := r.Delivery.Message != nil, r.Shortcut != Shortcut{}
	works := r.Work != nil
	c.Flags(&r.Gone, &r.Busy, &r.OK, &delivers, &permits, &works)
	numbers(c, &r.Ready, &r.Unacked, &r.Consumers, &r.Removed, &r.Unreadable)
	numbers(c, &r.Before, &r.Order, &r.NextTag)
	c.Require(r.NextTag <= math.MaxInt64)
	list(c, &r.Runs, codeRun)
	list(c, &r.Standby, number[uint64])
	if s := &r.Shortcut; permits {
		numbers(c, &s.Member, &s.Consumer, &s.Permit)
	}
	if works && c.Reads() {
		r.Work = new(WorkResult)
	}
	if works {
		r.Work.code(c)
	}
	if !delivers {
		return
	}
	if codeDelivery(c, &r.Delivery); c.Reads() {
		r.Delivery.Message = c.last.Clone()
	}
}
