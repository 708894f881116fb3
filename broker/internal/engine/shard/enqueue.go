package shard

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/dedup"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// An Enqueue is a message on its way to one queue. The shard keeps the message.
type Enqueue struct {
	Message *message.Message
	Queue   *Queue         // nil: the message is delayed, or only recorded for deduplication
	QoS     uint8          // with the flags of a delivery, see record.NewItem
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

// noReply is the Reply of a request for which no publisher waits.
type noReply struct{}

func (noReply) Refuse(*Queue, uint64, error) {}
func (noReply) Done()                        {}

// Enqueue puts messages into queues of the shard. The items of one message must be adjacent.
// It blocks while the shard's inbox is full. With a claim, the messages are refused when that is lost.
func (s *Shard) Enqueue(c *Claim, items []Enqueue, reply Reply) {
	if s.forwards() && len(items) > 0 {
		s.forwardEnqueue(c, items, reply)
		return
	}
	s.Post(&enqueueOp{reply: reply, items: items})
}

// enqueueOp is the part of a publisher's batch for one shard.
type enqueueOp struct {
	reply Reply
	items []Enqueue
	whole bool // it is a forwarded request: one entry has all its messages, and its refusals are known when that is written
}

func (o *enqueueOp) Size() (n int64) {
	for i := range o.items {
		n += int64(o.items[i].Message.Size()) + 64
	}
	return max(n, 1)
}

func (o *enqueueOp) Abandon() { o.refuse(errcode.ErrClosed) }

func (o *enqueueOp) refuse(err error) {
	for i := range o.items {
		if d := o.items[i].Delay; d != nil {
			d.Host.delayed.Add(-1)
		}
		o.reply.Refuse(nil, o.items[i].Token, err)
	}
	o.reply.Done()
}

// Run writes the messages into the pipeline's open entry. They reach their queues in enqueueAction.Commit.
func (o *enqueueOp) Run(s *Shard, now int64) {
	if err := s.CheckLeader(); err != nil {
		o.refuse(err)
		return
	}
	a := &enqueueAction{reply: o.reply, items: make([]proposedItem, 0, len(o.items))}
	for i := 0; i < len(o.items); {
		n := 1
		for i+n < len(o.items) && o.items[i+n].Message == o.items[i].Message {
			n++
		}
		s.proposeMessage(now, a, o.items[i:i+n])
		if s.Full() && !o.whole {
			// The entry is full: the messages gathered so far are committed with it, the rest of the batch with the next one.
			a.partial = true
			s.OnEnqueue(a)
			a = &enqueueAction{reply: o.reply, items: a.items[len(a.items):]}
			s.Propose(now)
		}
		i += n
	}
	if o.whole {
		a.refuseRepeated(s)
	}
	s.OnEnqueue(a)
}

// proposeMessage writes one message for those of its queues in this shard that have room.
func (s *Shard) proposeMessage(now int64, a *enqueueAction, items []Enqueue) {
	m := items[0].Message
	if items[0].Dedup != nil {
		if items = s.deduplicate(now, a, items); len(items) == 0 {
			return
		}
		s.writeShares(now, a, items)
	}
	if p := items[0].Delay; p != nil {
		if p.Host.deleted.Load() {
			p.Host.delayed.Add(-1)
			return
		}
		rec := s.writeDelay(now, s.store.durability(), items[0])
		a.delayed = append(a.delayed, pendingDelay{record: rec, host: p.Host, token: items[0].Token})
		return
	}
	first, d := len(a.items), journal.None
	for _, it := range items {
		q := it.Queue
		if q == nil || !accepts(it) {
			if it.QoS&record.FlagShared != 0 { // another member can get the message when the publisher repeats it
				a.reply.Refuse(q, it.Token, errMemberLeft)
			}
			continue // the queue was deleted after the message was routed: as if it had not been there
		}
		if q.full(m) {
			s.refuse(q, it, a)
			continue
		}
		d = min(d, q.durability)
		a.items = beginEnqueue(a.items, now, &it)
	}
	if s.logs(m) && len(a.items) > first {
		s.writeEnqueue(now, d, m, a.items[first:])
	}
}

var errMemberLeft = errcode.Errorf(errcode.Unavailable, "the member of a shared subscription has just left")

// logs reports whether a message is written to the log. In a cluster all are: a change of leader must lose none.
func (s *Shard) logs(m *message.Message) bool { return m.Durable || s.client != nil }

// beginEnqueue appends the item of a message on its way to its queue, with an ID of its own.
func beginEnqueue(items []proposedItem, now int64, e *Enqueue) []proposedItem {
	items = append(items, proposedItem{queue: e.Queue, token: e.Token})
	q, it := e.Queue, &items[len(items)-1].item
	q.initItem(it, now, e.Message, e.QoS)
	q.lastID = max(q.lastID, q.state.NextID()-1) + 1
	it.ID = q.lastID
	q.addInFlight(it.Key, it.BodySize())
	return items
}

// endEnqueue is the reverse of beginEnqueue, whether the item was committed or not.
func (q *Queue) endEnqueue(it *queue.Item) { q.removeInFlight(it.Key, it.BodySize()) }

// writeEnqueue writes a message with the queues that it goes to.
func (s *Shard) writeEnqueue(now int64, d journal.Durability, m *message.Message, to []proposedItem) {
	entry, at := s.Write(now, d)
	ref := queue.Ref{At: at, Share: record.Share(uint32(m.Size()), len(to))}
	*entry = record.BeginEnqueue(*entry, len(to))
	for i := range to {
		it := &to[i].item
		*entry = record.AppendItem(*entry, to[i].queue.id, it, m)
		it.Durable, it.Ref = true, ref
	}
	*entry = m.Append(*entry)
	s.SetHasMessages()
}

// refuseAll refuses a message that no queue of the shard has room for, and notifies its publisher.
func (s *Shard) refuseAll(a *enqueueAction, items []Enqueue) bool {
	for _, it := range items {
		q := it.Queue
		if q == nil || it.Delay != nil || q.closed || !q.sealed && !q.overflows() {
			return false
		}
	}
	for _, it := range items {
		s.refuse(it.Queue, it, a)
	}
	return true
}

func (s *Shard) refuse(q *Queue, it Enqueue, a *enqueueAction) {
	a.reply.Refuse(q, it.Token, q.refuse(it.Message, it.QoS))
}

// proposedItem is an item between proposal and commit. Until then its reference lacks the index of the entry.
type proposedItem struct {
	queue *Queue
	token uint64
	item  queue.Item
}

// enqueueAction puts messages into their queues and confirms them to the publisher.
type enqueueAction struct {
	reply    Reply
	partial  bool // the rest of the batch follows in another entry
	items    []proposedItem
	dedup    []record.Dedup // deduplication entries in the log entry
	shares   []record.DedupShare
	repeated []repeatedMessage
	delayed  []pendingDelay
}

// Commit runs when the entry is applied. The applier passes each item to put; then the batch is confirmed.
func (a *enqueueAction) Commit(s *Shard, now int64, index uint64) {
	a.commitDedup(s, now, index)
	entry := applier{shard: s, index: index, now: now, proposed: true}
	entry.enqueueAll(a.items)
	for i := range a.delayed {
		s.applyProposed(now, index, a.delayed[i].host, &a.delayed[i].record)
	}
	if !a.partial {
		a.reply.Done()
	}
}

// put adds a committed item to its queue. If this process proposed it, consumers get it and the queue's limits apply.
func (s *Shard) put(now int64, f *proposedItem, proposed bool) {
	q, it := f.queue, &f.item
	if proposed {
		q.endEnqueue(it)
	}
	if s.level > feature.Base && s.level < feature.Parameters {
		it.Head = 0 // an older replica counts all of it, and as the next leader would drop what seems over the limit
	}
	switch {
	case q.closed:
	case !proposed:
		q.state.Restore(*it)
		s.resume(q, now)
	default:
		if it.Durable && !s.store.keepBody(q, int64(it.Size)) {
			it.Message = nil
		}
		q.state.Enqueue(now, it)
		s.touch(q)
	}
}

// resume follows up on a change of a queue by a record that was not proposed in this term.
func (s *Shard) resume(q *Queue, now int64) {
	if !s.serving {
		return
	}
	if q.active() {
		q.state.Pump(now)
	}
	s.touch(q)
}

func (a *enqueueAction) Fail(s *Shard, err error) {
	a.failDedup(s)
	for i := range a.items {
		f := &a.items[i]
		f.queue.endEnqueue(&f.item)
		a.reply.Refuse(f.queue, f.token, unavailable(err))
	}
	for _, d := range a.delayed {
		d.host.delayed.Add(-1)
		a.reply.Refuse(nil, d.token, unavailable(err))
	}
	if !a.partial {
		a.reply.Done()
	}
}

// unavailable returns the client's error for a journal that does not accept more.
func unavailable(err error) error {
	return errcode.Wrap(errcode.Unavailable, fmt.Sprintf("message could not be stored: %v", err), err)
}

// initItem fills in a zero item for a message that is enqueued now. Its expiry and key never change afterwards, even if
// the queue's arguments do.
func (q *Queue) initItem(it *queue.Item, now int64, m *message.Message, delivery uint8) {
	record.InitItem(it, m, delivery)
	it.Expiry = q.state.Expiry(now, m.Expiry)
	if q.keySource != (arguments.KeySource{}) {
		q.host.store.setKey(it, q.keySource, m)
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
	text, closes := source.Key(&st.options.Keys, m)
	if text == nil {
		return 0, false
	}
	return max(Hash(string(text)), 1), closes
}
