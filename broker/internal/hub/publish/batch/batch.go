// Package batch gathers the routed messages of one publisher, hands them to transient queues and to shards, and confirms them in
// order. It runs on the publisher's goroutine and knows no exchanges or permissions.
package batch

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/alarm"
)

// A Batch gathers messages with the queues that they go to, and hands them over: with Submit, or as one transaction
// with Hold and Commit. It belongs to one goroutine, that of a publisher.
type Batch struct {
	host  *client.Host
	order confirmOrder
	// OnLate routes a message of a shared subscription again, because the member that it went to has just left;
	// share is the subscription's queue.
	OnLate func(message int32, share *client.Queue, token uint64)
	// Rerouter gets such messages after Submit, if the member's queue was in a shard. Without one they are refused.
	Rerouter Rerouter
	// Blockage gets the alarm for which Wait waits; it may be nil.
	Blockage *counters.Blockage
	// OnBlock is called before the batch waits for a backlog, the disk or another node, which may take long. It may be nil.
	OnBlock func()
	// OnFull is for a front end that holds messages back by itself, and nil for others. It gets a channel of alarm.Backlog.Full, and the
	// batch that has met the full backlog does not wait.
	OnFull func(over <-chan struct{})
	// HasConsumers reports whether the publisher's connection consumes any queue; see withhold.go. It may be nil, and otherwise
	// needs Blockage and Account.
	HasConsumers func() bool
	// Origin is the publisher's connection; zero for none.
	Origin uint64
	// Source is the queue that the publisher drains, and whose backlog it never waits for; empty for none.
	Source string
	// FindSource is for a link or a rule, and nil for others. It returns the queue that they consume, in any virtual host; see cycle.go.
	FindSource func() *client.Queue
	// Patience is what the publisher does at a full backlog.
	Patience Patience
	// Ended is closed when the connection ends: the batch then waits for nothing. Nil is never.
	Ended <-chan struct{}
	// Account counts what Hold keeps; it may be nil.
	Account *budget.Account
	// ReportsUnretained refuses a message that is not retained because of a limit. Its queues get it all the same.
	ReportsUnretained bool
	// Drains means that the publisher consumes a queue of its virtual host, and settles a message only after publishing. It must not wait
	// for the memory of those very messages: Admit refuses it when the virtual host is far over its share, and until then lets it pass.
	Drains bool
	// Claim is the one under which Submit hands the batch to shards; nil for none.
	Claim *client.Claim

	messages []message.Message  // they alias the buffer of the connection's reader
	clones   []*message.Message // copies of the messages that are kept; nil for the others
	keeper   message.Keeper
	refused  []Refusal
	upTo     uint64 // the newest token of the batch; zero when no message has one

	locals    map[*client.Queue]*localEntries
	parts     []*shardEntries    // by shard number, made when first needed
	local     []*localEntries    // those that have entries
	shard     []*shardEntries    // likewise
	homes     []*shardEntries    // likewise, for the proxies of other nodes' objects
	shortcuts []*shortcutEntries // in a cluster; see shortcut.go
	remote    *remote            // nil until a target is such a proxy
	room      int                // capacity of the entries of all targets
	load      int                // see TakeLoad; in parts of which an entry has entryLoad

	full, passed []*client.Queue // see backlog.go
	cycling      []cycling       // see cycle.go
	gates        []gate          // see withhold.go
	retries      *client.Retries // see disk.go
	retain       []retaining
	retainsOnce  bool         // one of them is published only once
	once         onceMessage  // state of the message that is being added; empty for most
	held         heldMessages // kept by Hold for Commit

	large       int64 // the bytes of the large messages
	admitted    int64 // bytes that AwaitDisk has counted for the next Submit
	hadMessages bool  // the last Submit or Hold had messages
	hadDurable  bool  // some of them went to a shard

	tokens  uint32 // how many tokens the batch has
	partial bool   // during SubmitPart
}

// New returns the batch of a publisher. It calls confirmed with the outcome of messages; nil if the publisher
// wants no confirmations.
func New(v *client.Host, confirmed func(Confirmation)) Batch {
	return Batch{
		host: v, order: confirmOrder{confirmed: confirmed, totals: &v.Store().Stats().Messages},
		parts: make([]*shardEntries, len(v.Store().Shards())),
	}
}

// An Observer gets each confirmation before the publisher does, under the same rules.
type Observer interface{ Confirmed(Confirmation) }

// SetObserver is called before the first message.
func (b *Batch) SetObserver(o Observer) { b.order.observer = o }

// ReportEachRefusal makes confirmations list a message once for each queue that refused it.
func (b *Batch) ReportEachRefusal() { b.order.eachRefusal = true }

// localEntries are the batch's messages for one transient queue, or for the connection of a session.
type localEntries struct {
	queue *client.Queue
	items []entry
}

// shardEntries are the batch's messages for the queues of one shard, or for the ephemeral objects of one peer, in order.
type shardEntries struct {
	shard *client.Shard
	home  *ephemeral.Peer
	items []entry
}

// entry is a message of a batch on its way to one queue.
type entry struct {
	message    int32         // index in the batch
	shareID    uint32        // see shard.Enqueue.Share
	queue      *client.Queue // nil: the entry only records the message for deduplication
	share      *client.Queue // queue of the shared subscription by which the message comes; nil for none
	qos        uint8
	copiesOnce bool     // the message is a changed copy of one that is published once; see changed.go
	more       uint16   // following messages of the batch that go the same way; only of QoS 0 for a session
	dedup      *onceTag // nil: the message needs no deduplication
	token      uint64

	delay *shard.Delay // the message waits in the shard; nil when it goes to the queue at once
}

// delivery returns the QoS with its flags.
func (e *entry) delivery() uint8 {
	if e.share != nil {
		return e.qos | record.FlagShared
	}
	return e.qos
}

// messages returns the indexes of the entry's messages: first is included, and end is not.
func (e *entry) messages() (first, end int32) { return e.message, e.message + 1 + int32(e.more) }

// A Target is a queue with its part of the batch. It is valid until Forget.
type Target struct {
	Queue *client.Queue
	local *localEntries // the queue is transient, or the session takes QoS 0 directly
	shard *shardEntries // the queue is durable, or a proxy
}

// Target returns the part of the batch for a queue.
func (b *Batch) Target(q *client.Queue) Target {
	t := Target{Queue: q}
	if q.Shard() != nil {
		t.shard = b.shardEntries(q.Shard())
	} else if home := q.Ephemeral().Home(); home != nil {
		t.shard = b.homeEntries(home)
	}
	if t.shard == nil || q.IsSession() {
		if t.local = b.locals[q]; t.local == nil {
			if b.locals == nil {
				b.locals = make(map[*client.Queue]*localEntries)
			}
			t.local = &localEntries{queue: q}
			b.locals[q] = t.local
		}
	}
	return t
}

func (b *Batch) shardEntries(s *client.Shard) *shardEntries {
	if b.parts[s.Number()] == nil {
		b.parts[s.Number()] = &shardEntries{shard: s}
	}
	return b.parts[s.Number()]
}

// Targets returns about how many Targets the batch keeps until Forget.
func (b *Batch) Targets() int { return len(b.locals) }

// Empty reports whether the batch has no messages.
func (b *Batch) Empty() bool { return len(b.messages) == 0 }

// Add adds a message and returns its index.
func (b *Batch) Add(m *message.Message) int32 {
	i := len(b.messages)
	b.messages = slices.Grow(b.messages, 1)[:i+1]
	b.messages[i] = *m // append would copy it twice
	b.large += sizeIfLarge(m)
	return int32(i)
}

// Message returns a message of the batch.
func (b *Batch) Message(i int32) *message.Message { return &b.messages[i] }

// HasToken reports whether the batch has messages to confirm.
func (b *Batch) HasToken() bool { return b.upTo != 0 }

// AllConfirmed reports whether every submitted batch is confirmed.
func (b *Batch) AllConfirmed() bool { return b.order.empty() }

// HeldBytes returns how many bytes Hold keeps.
func (b *Batch) HeldBytes() int64 { return b.held.bytes }

// RemoveLast removes the newest message.
func (b *Batch) RemoveLast() {
	i := len(b.messages) - 1
	b.unstage(int32(i))
	b.messages = b.messages[:i]
}

// SetToken requests a confirmation with the token once all messages added so far are in their queues.
func (b *Batch) SetToken(token uint64) {
	if token != 0 && token != b.upTo {
		b.upTo = token
		b.tokens++
	}
}

// Enqueue adds message i for a queue. Share is the queue of the shared subscription by which it comes; nil for none.
func (b *Batch) Enqueue(i int32, t Target, share *client.Queue, qos uint8, token uint64) {
	var id uint32
	if share != nil && b.once.tag != nil {
		id = shareID(share)
	}
	var it *entry
	tag := b.once.tag
	switch {
	case t.local == nil || t.shard != nil && qos > 0:
		if it = b.addTo(t.shard); t.shard.home != nil {
			tag = b.once.ephemeralTag()
		}
	case b.once.any() && (qos > 0 || !t.Queue.IsSession()) && b.host.Store().Ephemerals() != nil:
		it, tag = b.addLocal(t.local), b.once.offer()
	case id != 0: // the member has no log, so the publisher's shard records the delivery
		*b.addTo(b.shardEntries(b.once.by.Shard)) = entry{message: i, shareID: id, dedup: b.once.tag, token: token}
		it = b.addLocal(t.local)
	case b.IsRepeated():
		return // it was delivered the first time
	case qos == 0 && share == nil && t.Queue.IsSession() && t.local.extend(i):
		b.load++
		return
	default:
		it = b.addLocal(t.local)
	}
	it.message, it.shareID, it.queue, it.share, it.qos, it.dedup, it.token = i, id, t.Queue, share, qos, tag, token
}

// extend adds message i of QoS 0 to the last entry, if that ends just before it. A wide fan-out then needs no memory for each delivery.
func (l *localEntries) extend(i int32) bool {
	if len(l.items) == 0 {
		return false
	}
	last := &l.items[len(l.items)-1]
	if _, end := last.messages(); end != i || last.qos != 0 || last.share != nil || last.more == math.MaxUint16 {
		return false
	}
	last.more++
	return true
}

// addLocal and addTo add an empty entry, for the caller to fill in place.
func (b *Batch) addLocal(l *localEntries) *entry {
	if len(l.items) == 0 {
		b.local = append(b.local, l)
	}
	l.items = b.grow(l.items)
	return &l.items[len(l.items)-1]
}

func (b *Batch) addTo(s *shardEntries) *entry {
	if len(s.items) == 0 && s.home != nil {
		b.homes = append(b.homes, s)
	} else if len(s.items) == 0 {
		b.shard = append(b.shard, s)
	}
	s.items = b.grow(s.items)
	return &s.items[len(s.items)-1]
}

// Refuse records that a message is refused. Without a token its publisher is not notified.
func (b *Batch) Refuse(token uint64, q *client.Queue, err error) {
	if token != 0 {
		b.refused = append(b.refused, Refusal{Token: token, Err: err, Queue: q})
	}
}

// begin records whether the batch has messages, before it is handed over. It returns false if the batch has neither
// messages nor tokens.
func (b *Batch) begin() bool {
	if b.remote != nil {
		b.remote.sentTo = b.remote.sentTo[:0]
	}
	b.hadMessages, b.hadDurable = len(b.messages) > 0, false
	return b.hadMessages || b.upTo != 0
}

// Submit hands the batch over: to transient queues itself, and to each shard by client.Shard.Enqueue, which in a cluster is
// forwarded.enqueue. It blocks while a shard's inbox is full or messages on their way to the log fill their memory, and briefly while a
// member that gets messages past the log is busy.
func (b *Batch) Submit() {
	if !b.begin() {
		return
	}
	if b.retainsOnce {
		b.retainFirst()
	}
	b.fenceUnlogged()
	b.submitLocal(b.host.Store().Now())
	b.submitShortcuts()
	var f *submission
	if b.upTo != 0 || len(b.shard) > 0 || b.partial || b.admitted > 0 {
		f = b.order.begin(b.upTo, 1+len(b.shard)+len(b.retain), b.refused)
		b.refused, f.tokens = nil, b.tokens
		f.pressure, f.admitted, b.admitted = b.host.Store().Pressure(), b.admitted, 0
		b.order.totals.ToConfirm.AddAny(uint64(b.tokens))
	}
	b.submitRemote(f, ephemeral.AtOnce)
	for _, s := range b.shard {
		p := b.newPart(f, s.items) // before the messages are copied
		if s.shard.TakesArenas() {
			arena := b.fillArena(s.items)
			s.shard.EnqueueArena(arena, b.catchStrays(p, s.items, arena.Items()))
		} else {
			items := b.keep(s.items)
			b.enqueue(s.shard, items, b.catchStrays(p, s.items, items))
		}
		s.items = s.items[:0]
	}
	b.countLogged()
	b.submitRetained(f)
	if f != nil {
		f.Done()
	}
	b.hadDurable = len(b.shard) > 0
	b.reset()
}

// SubmitPart is Submit in the middle of the messages of one token. The next Submit confirms all tokens of both, and reports their refusals.
func (b *Batch) SubmitPart() {
	upTo, tokens := b.upTo, b.tokens
	b.upTo, b.tokens, b.partial = 0, 0, true
	b.Submit()
	b.upTo, b.tokens, b.partial = upTo, tokens, false
}

// submitLocal delivers messages to transient queues and to the connections of sessions.
func (b *Batch) submitLocal(now int64) {
	if carrier := b.host.Store().Carrier(); carrier != nil {
		b.submitDirect(carrier)
		b.markTaken()
	}
	for i := 0; i < len(b.local); i++ { // OnLate may add entries
		l := b.local[i]
		items := l.items
		if l.queue.IsSession() {
			items = b.deliverNow(l.queue.Subscriber(), items)
		}
		if len(items) > 0 && l.queue.Shard() == nil {
			for _, it := range b.enqueueTransient(now, l.queue, items) {
				b.OnLate(it.message, it.share, it.token)
			}
		}
		l.items = l.items[:0]
	}
}

// enqueueTransient adds entries to a transient queue. It returns those of shared subscriptions whose member has just left:
// they need another member.
func (b *Batch) enqueueTransient(now int64, to *client.Queue, items []entry) (late []entry) {
	q, ok := to.Unwrap().LockTransient()
	if !ok {
		return slices.DeleteFunc(slices.Clone(items), func(it entry) bool { return it.share == nil })
	}
	passing := true // once a message has not passed, the following ones seldom do
	for i := range items {
		it := &items[i]
		m := &b.messages[it.message]
		if it.dedup.isIn(to) {
			continue
		}
		if it.qos&record.AsideFlags != 0 && q.SetAside(b.clone(it.message), it.delivery()) {
			continue
		}
		if q.Full(m, it.qos) {
			b.Refuse(it.token, to, q.Refuse(b.clone(it.message), it.delivery()))
			b.withdrawOffer(it.dedup, to)
			continue
		}
		if passing = passing && !m.Owned && q.PassOn(now, m, it.delivery()); passing {
			continue
		}
		if q.WouldKeep(m, it.share != nil) || m.Owned {
			m = b.clone(it.message) // the batch's buffer is used again
		}
		q.Enqueue(now, m, it.delivery())
	}
	q.Unlock()
	return nil
}

// deliveries pools the slices that are passed to sinks; each is used for one call.
var deliveries = sync.Pool{New: func() any { return new([]queue.Delivery) }}

// deliverNow gives messages of QoS 0 to the connection of a session and returns the others.
func (b *Batch) deliverNow(s state.Subscriber, items []entry) (rest []entry) {
	first := 0
	for first < len(items) && items[first].qos > 0 {
		first++
	}
	if first == len(items) {
		return items
	}
	ds := deliveries.Get().(*[]queue.Delivery)
	rest = items[:first]
	for i := first; i < len(items); i++ {
		it := &items[i]
		if it.qos > 0 {
			rest = append(rest, *it)
			continue
		}
		for m, end := it.messages(); m < end; m++ {
			*ds = append(*ds, queue.Delivery{})
			record.InitItem(&(*ds)[len(*ds)-1].Item, &b.messages[m], it.delivery())
		}
	}
	s.DeliverNow(*ds)
	clear(*ds)
	*ds = (*ds)[:0]
	deliveries.Put(ds)
	return rest
}

// reset begins a new batch. Refusals are kept.
func (b *Batch) reset() {
	b.keeper.Done()
	b.large = 0
	clear(b.messages)
	clear(b.clones)
	b.messages, b.clones = b.messages[:0], b.clones[:0]
	b.local, b.shard, b.retain, b.upTo = b.local[:0], b.shard[:0], b.retain[:0], 0
	b.homes, b.retainsOnce, b.once.spare, b.once.offered, b.tokens = b.homes[:0], false, nil, nil, 0
}

// Wait blocks while the disk is full, or while the messages of the virtual host fill their share of memory here or on the node
// of a subscriber, unless the last Submit or Hold had no messages: consumers make room. It returns when Ended is closed, and whether there were messages.
func (b *Batch) Wait() bool {
	if !b.hadMessages {
		return false
	}
	b.awaitPassed()
	if b.hadDurable && b.host.Store().Pressure().Disk.Blocked() {
		b.awaitDisk()
	}
	if b.host.Memory().Full() && !b.Drains {
		b.awaitMemory()
	}
	if b.remote != nil {
		b.awaitHomes()
	}
	return true
}

// A Confirmation reports that every message with a token up to UpTo (and after the previous confirmation) is in the queues
// that it was routed to, except those refused, which are in the order of their tokens. Refused is valid during the call.
type Confirmation struct {
	UpTo    uint64
	Refused []Refusal
}

// A Refusal is a message that a queue refused. A message has one, however many queues refused it, except after
// Batch.ReportEachRefusal.
type Refusal struct {
	Token uint64
	Err   error
	Queue *client.Queue // nil when all queues refused it, or when the message was routed to none
}

// submission is a submitted batch: it is done when each shard that it goes to has finished its part.
type submission struct {
	order   *confirmOrder
	upTo    uint64
	waiting atomic.Int32
	tokens  uint32 // to count as confirmed

	pressure *alarm.Monitor
	admitted int64 // bytes; see Batch.AwaitDisk

	mu      sync.Mutex
	refused []Refusal // guarded by mu
}

// Refuse records a message that was not stored. The receiver may be nil if the token is zero.
func (s *submission) Refuse(refuser *shard.Queue, token uint64, err error) {
	q := client.QueueOf(refuser)
	if token == 0 {
		return
	}
	s.mu.Lock()
	s.refused = append(s.refused, Refusal{Token: token, Err: err, Queue: q})
	s.mu.Unlock()
}

// Done records that one part of the batch is finished; the last one triggers the confirmation.
func (s *submission) Done() {
	if s == nil {
		return
	}
	if s.waiting.Add(-1) == 0 {
		if s.admitted > 0 {
			s.pressure.Finish(s.admitted)
		}
		s.order.release()
	}
}

// confirmOrder keeps the batches of one publisher in order: a batch is confirmed when it and all before it are done.
type confirmOrder struct {
	observer    Observer           // nil for none
	confirmed   func(Confirmation) // nil for no confirmations
	eachRefusal bool               // see Batch.ReportEachRefusal
	totals      *counters.Messages // nil if no submission has tokens to count

	mu      sync.Mutex
	batches []*submission // guarded by mu, oldest first
	carried []Refusal     // guarded by mu; of released batches that confirm nothing, for the next confirmation
}

// begin adds a batch with the given number of parts.
func (o *confirmOrder) begin(upTo uint64, parts int, refused []Refusal) *submission {
	f := &submission{order: o, upTo: upTo, refused: refused}
	f.waiting.Store(int32(parts))
	o.mu.Lock()
	o.batches = append(o.batches, f)
	o.mu.Unlock()
	return f
}

// empty reports whether all batches are confirmed.
func (o *confirmOrder) empty() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.batches) == 0
}

// release confirms the batches that are done, up to the first that is not.
func (o *confirmOrder) release() {
	o.mu.Lock()
	defer o.mu.Unlock()
	n := 0
	for _, f := range o.batches {
		if f.waiting.Load() > 0 {
			break
		}
		n++
		switch {
		case o.confirmed == nil:
		case f.upTo == 0:
			o.carried = append(o.carried, f.refused...)
		default:
			f.refused, o.carried = append(f.refused, o.carried...), nil
			slices.SortFunc(f.refused, func(a, b Refusal) int { return cmp.Compare(a.Token, b.Token) })
			if !o.eachRefusal { // several queues may refuse one message
				f.refused = slices.CompactFunc(f.refused, func(a, b Refusal) bool { return a.Token == b.Token })
			}
			if n := int(f.tokens) - len(f.refused); n > 0 {
				o.totals.Confirmed.Add(uint64(n))
			}
			c := Confirmation{UpTo: f.upTo, Refused: f.refused}
			if o.observer != nil {
				o.observer.Confirmed(c)
			}
			o.confirmed(c)
		}
	}
	clear(o.batches[:n])
	o.batches = o.batches[n:]
	if len(o.batches) == 0 {
		o.batches = nil
	}
}
