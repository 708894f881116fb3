package shard

import (
	"fmt"
	"iter"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/dedup"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/pool"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// An Enqueue is a message on its way to one queue. The shard keeps the message, unless that is in an Arena.
type Enqueue struct {
	Message *message.Message
	Queue   *Queue         // nil: the message is delayed or only recorded for deduplication, or a forwarded item's queue is gone
	Late    bool           // a forwarded item's queue is gone, and Shard.HasEndedEmpty
	QoS     uint8          // with the flags of a delivery, see record.NewItem
	sheds   bool           // see state.ProposedItem.Overflows
	Share   uint32         // with Dedup: the shared subscription by which it comes, see record.DedupShare; zero for none
	Dedup   *dedup.Message // nil: the message needs no deduplication
	Token   uint64
	Delay   *Delay // nil: the message goes to the queue at once
}

// A Reply gets the outcome of a request with messages, on the shard's goroutine. Its methods must not block.
type Reply interface {
	// Refuse reports a message that was not stored; q is nil unless one queue refused it.
	Refuse(q *Queue, token uint64, err error)
	// Done is called once, when all other messages are in their queues.
	Done()
}

// NoReply is the Reply of a request for which no publisher waits.
type NoReply struct{}

// Refuse does nothing.
func (NoReply) Refuse(*Queue, uint64, error) {}

// Done does nothing.
func (NoReply) Done() {}

// An EnqueueOp is the part of a publisher's batch for one shard.
type EnqueueOp struct {
	Reply Reply
	Items []Enqueue // the items of one message must be adjacent
	Arena Arena     // that has the items; zero if they have memory of their own
	Whole bool      // it is a forwarded request: one entry has all its messages, and its refusals are known when that is written
}

// Size returns the bytes of the messages: they fill the inbox of the shard.
func (o *EnqueueOp) Size() (n int64) {
	for i := range o.Items {
		n += int64(o.Items[i].Message.Size()) + 64
	}
	return max(n, 1)
}

// Abandon refuses the messages, as the shard stops.
func (o *EnqueueOp) Abandon() { o.refuse(errcode.ErrClosed) }

func (o *EnqueueOp) refuse(err error) {
	UncountDelays(o.Items)
	for i := range o.Items {
		o.Reply.Refuse(nil, o.Items[i].Token, err)
	}
	o.Reply.Done()
}

// Run writes the messages into the pipeline's open entry. They reach their queues in enqueueAction.Commit.
func (o *EnqueueOp) Run(s *Shard, now int64) {
	if err := s.CheckLeader(); err != nil {
		o.refuse(err)
		return
	}
	buffer := proposedItems.Get(len(o.Items))
	*buffer = (*buffer)[:len(o.Items)]
	a := &enqueueAction{reply: o.Reply, items: (*buffer)[:0]}
	unlogged := s.store.takeAllowance(o.Items)
	for items := range byMessage(o.Items) {
		a.proposeMessage(s, now, items, unlogged)
		if s.Full() && !o.Whole {
			// The entry is full: the messages gathered so far are committed with it, the rest of the batch with the next one.
			a.partial = true
			s.OnEnqueue(a)
			a = &enqueueAction{reply: o.Reply, items: a.items[len(a.items):]}
			s.Propose(now)
		}
	}
	if o.Whole {
		a.refuseRepeated(s)
	}
	a.buffer, a.arena = buffer, o.Arena // the actions of earlier entries have run when this one does
	a.allowance = unlogged
	s.OnEnqueue(a)
}

// proposedItems pools the items of enqueue actions, which are all zero there.
var proposedItems pool.Slices[state.ProposedItem]

// byMessage yields the items of each message.
func byMessage(items []Enqueue) iter.Seq[[]Enqueue] {
	return func(yield func([]Enqueue) bool) {
		for first, end := 0, 0; first < len(items); first = end {
			for end < len(items) && items[end].Message == items[first].Message {
				end++
			}
			if !yield(items[first:end]) {
				return
			}
		}
	}
}

// proposeMessage writes one message for each of its queues in this shard that has room.
func (a *enqueueAction) proposeMessage(s *Shard, now int64, items []Enqueue, unlogged allowance) {
	m := items[0].Message
	if items[0].Dedup != nil {
		if items = a.deduplicate(s, now, items); len(items) == 0 {
			return
		}
		a.writeShares(s, now, items)
	}
	if p := items[0].Delay; p != nil {
		if p.Host.Deleted() {
			p.Host.CountDelayed(-1)
			return
		}
		d := journal.None
		if m.Durable {
			d = s.store.Durability()
		}
		rec := s.writeDelay(now, d, items[0])
		a.delayed = append(a.delayed, state.ProposedDelay{Record: rec, Host: p.Host, Token: items[0].Token})
		return
	}
	first, d := len(a.items), journal.None
	for i := range items {
		it := &items[i]
		q := it.Queue
		if q == nil || !q.takesMessages() {
			if it.QoS&record.FlagShared != 0 { // another member can get the message
				a.reply.Refuse(q, it.Token, ErrMemberLeft)
			} else if it.Late || q != nil && s.HasEndedEmpty(q.Identity()) {
				a.reply.Refuse(q, it.Token, errEndedEmpty)
			}
			continue // the queue was deleted after the message was routed: as if it had not been there
		}
		if q.detectsDuplicates() && a.dropsDuplicate(now, it) {
			continue
		}
		if m.Sequencing == message.Repeatable && q.remembersSends() && a.dropsRepeatedSend(now, it) {
			continue
		}
		if q.limits().fullFor(m, it.QoS) {
			a.refuse(*it)
			continue
		}
		if m.Durable || q.persistsAll() { // no publisher waits for the fsync of a transient message
			d = min(d, q.durability)
		}
		a.items = beginEnqueue(a.items, now, it)
	}
	if len(a.items) > first && unlogged.logs(items) {
		s.writeEnqueue(now, d, m, a.items[first:])
	}
}

// ErrMemberLeft refuses a message of a shared subscription for a session that has ended.
var ErrMemberLeft = errcode.Errorf(errcode.Unavailable, "the member of a shared subscription has just left")

// beginEnqueue appends the item of a message on its way to its queue, with an ID of its own.
func beginEnqueue(items []state.ProposedItem, now int64, e *Enqueue) []state.ProposedItem {
	items = append(items, state.ProposedItem{})
	p := &items[len(items)-1]
	p.Queue, p.Token, p.Overflows = &e.Queue.log, e.Token, e.sheds // field by field: a literal would be built on the stack and copied
	q, it := e.Queue, &p.Item
	q.initItem(it, now, e.Message, e.QoS)
	q.log.LastID = q.nextID()
	if q.IsSubQueue() {
		q.initBuried(it, e.QoS)
	}
	it.ID = q.log.LastID
	q.limits().addInFlight(it.Key, it.BodySize())
	return items
}

// nextID returns the ID of the next item that is proposed.
func (q *Queue) nextID() uint64 { return max(q.log.LastID+1, q.Items().NextID()) }

// writeEnqueue writes a message with the queues that it goes to.
func (s *Shard) writeEnqueue(now int64, d journal.Durability, m *message.Message, to []state.ProposedItem) {
	entry, at := s.Write(now, d)
	ref := queue.Ref{At: at, Share: record.Share(uint32(m.Size()), len(to))}
	written := record.BeginEnqueue(*entry, len(to))
	for i := range to {
		it := &to[i].Item
		written = record.AppendItem(written, to[i].Queue.ID, it, m)
		if it.Durable, it.Ref = true, ref; it.Has(queue.Scheduled) {
			record.MarkScheduled(written[at:])
		}
	}
	*entry = m.Append(written)
	s.SetHasMessages()
}

// refuseAll refuses a message that no queue of the shard has room for, and notifies its publisher.
func (a *enqueueAction) refuseAll(items []Enqueue) bool {
	for _, it := range items {
		q := it.Queue
		if q == nil || it.Delay != nil || q.log.Closed || !q.sealed && !q.limits().overflows() {
			return false
		}
	}
	for _, it := range items {
		a.refuse(it)
	}
	return true
}

// enqueueAction puts messages into their queues and confirms them to the publisher.
type enqueueAction struct {
	reply    Reply
	partial  bool // the rest of the batch follows in another entry
	items    []state.ProposedItem
	buffer   *[]state.ProposedItem // of these items and the earlier ones of the batch, from the pool; nil unless it is to be returned
	arena    Arena                 // of the batch, if the action has the buffer
	dedup    []record.Dedup        // deduplication entries in the log entry
	shares   []record.DedupShare
	repeated []repeatedMessage
	delayed  []state.ProposedDelay

	allowance  allowance // of the batch, if this is its last action
	duplicates []Enqueue // messages that their queues have dropped; only their queues and tokens stay valid
}

// Commit runs when a majority has stored the entry. The replica adds each item to its queue and calls Queue.Touch, so that Queue.effects
// delivers it at the end of the shard's round. Then the batch is confirmed.
func (a *enqueueAction) Commit(s *Shard, now int64, index uint64) {
	s.endAllowance(a.allowance)
	a.commitDedup(s, now, index)
	s.arenas.expected = len(a.items)
	s.Replica.Queues.Enqueue(now, index, a.items)
	for i := range a.delayed {
		s.Replica.ApplyProposed(now, index, a.delayed[i].Host, &a.delayed[i].Record)
	}
	if !a.partial {
		a.reply.Done()
	}
	if a.buffer != nil {
		clear(*a.buffer)
		proposedItems.Put(a.buffer)
		a.items, a.buffer = nil, nil
	}
	if a.arena != (Arena{}) {
		s.arenas.committed = append(s.arenas.committed, a.arena)
	}
}

func (a *enqueueAction) Fail(s *Shard, err error) {
	s.endAllowance(a.allowance)
	a.failDedup(s)
	for i := range a.items {
		f := &a.items[i]
		f.Queue.Owner.EndEnqueue(&f.Item)
		a.reply.Refuse(QueueOf(f.Queue), f.Token, Unavailable(err))
	}
	for _, d := range a.duplicates {
		a.reply.Refuse(d.Queue, d.Token, Unavailable(err))
	}
	for _, d := range a.delayed {
		d.Host.CountDelayed(-1)
		a.reply.Refuse(nil, d.Token, Unavailable(err))
	}
	if !a.partial {
		a.reply.Done()
	}
}

// Unavailable returns the client's error for a journal that does not accept more.
func Unavailable(err error) error {
	return errcode.Wrap(errcode.Unavailable, fmt.Sprintf("message could not be stored: %v", err), err)
}

// initItem fills in a zero item for a message that is enqueued now. Its expiry and key never change afterwards, even if
// the queue's arguments do.
func (q *Queue) initItem(it *queue.Item, now int64, m *message.Message, delivery uint8) {
	record.InitItem(it, m, delivery)
	if it.Expiry = q.Items().Options().Expiry(now, m.Expiry); q.work != nil {
		q.initWorkItem(it, now, m)
	}
}

func (q *Queue) initWorkItem(it *queue.Item, now int64, m *message.Message) {
	if source := q.keySource(); source != nil {
		q.host.store.setKey(it, *source, m)
	}
	if q.work.Schedules {
		q.schedule(it, now, m)
	}
}

// setKey gives an item the key of its message.
func (st *Store) setKey(it *queue.Item, source arguments.KeySource, m *message.Message) {
	key, closes := st.key(source, m)
	it.Key = key
	it.SetFlag(queue.Closes, closes)
}

// key returns the key that a message has in the items of a queue; zero for none.
func (st *Store) key(source arguments.KeySource, m *message.Message) (key uint64, closes bool) {
	text, closes := source.Key(&st.Options.Keys, m)
	switch {
	case source.Exclusive:
		return queue.GroupKey(text), false
	case text == nil:
		return 0, false
	}
	return max(slot.Hash(string(text)), 1), closes
}

func (a *enqueueAction) refuse(it Enqueue) {
	a.reply.Refuse(it.Queue, it.Token, it.Queue.limits().refuse(it.Message, it.QoS))
}
