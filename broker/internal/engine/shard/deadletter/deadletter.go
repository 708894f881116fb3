// Package deadletter tracks the dead letters of a queue until its dead-letter exchange has taken them. It neither routes them nor
// owns a log.
package deadletter

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Messages that die in a queue go to its dead-letter exchange. One of a durable queue is settled only when the
// exchange's queues have it: a crash of a single node in between sends it twice, and never loses it. In a cluster both are one transaction.
//
// A dead letter may find no exchange, no queue, or only queues that are full. It then stays in its queue as a pending dead letter, which no
// consumer gets, and is sent again. Only the strategy at-most-once drops it. Dead letters that the broker itself cannot store, because the
// disk is full, stay with that strategy too, and so do durable ones while transient messages fill their share of memory.
//
// On a single node the log has a dead letter as an item of its queue until an attempt fails. In a cluster it has it as pending from
// its death on, or a new leader would deliver it again. During its first attempt it does not count against the limits in either case.
//
// The queue limits how many dead letters are on their way at a time: see queue.Deaths.Finish.

// Letter is a dead letter on its way to the exchange.
type Letter struct {
	queue.Dead
	// IsSetAside means that the attempt has published the letter to a sub-queue.
	IsSetAside bool
	// Deposals is how often the node had lost the leadership of the queue's shard when the attempt began.
	Deposals uint64

	epoch  uint32   // of the backlog when it was sent
	again  bool     // it was pending before this attempt
	logged bool     // the log has it as pending
	had    int      // how many queues had it before this attempt
	Has    []string // the queues that have it, beginning with those
	Err    error    // why it is pending after the attempt; nil when it is done with
	Final  bool     // with Err: no queue will take it soon, so a sub-queue should
	Loops  bool     // with Final: its only destinations have had it before
}

// IsRefused reports whether the letter belongs into the sub-queue after its attempt.
func (l *Letter) IsRefused() bool { return l.Err != nil && l.Final && len(l.Has) == 0 && l.ID != 0 }

// WasPending reports whether an earlier attempt has failed.
func (l *Letter) WasPending() bool { return l.again }

// fate returns the fate of a letter that is done with.
func (l *Letter) fate() fate.Fate {
	if l.IsSetAside {
		return fate.SetAside
	}
	if len(l.Has) > 0 {
		return fate.PassedOn
	}
	return l.Reason.Fate()
}

// Postpone leaves the letter pending. The queues to which this attempt has sent it get it again.
func (l *Letter) Postpone(why error) { l.Err, l.Has, l.Final = why, l.Has[:l.had], false }

// MaxBatch is how many dead letters are sent at once, MaxProbe how many pending ones while none of
// them can be delivered.
const (
	MaxBatch = 256
	MaxProbe = 32
)

// MaxPendingBytes is about how much memory the transient pending dead letters of a queue take.
const MaxPendingBytes = 1 << 20

// RetryInterval is the time between two attempts while no pending dead letter can be delivered.
const RetryInterval = 2 * time.Second

// A Backlog has the dead letters of one queue that are not done with. It belongs to the queue's owner.
type Backlog struct {
	*letters        // nil before the first, which most queues never have
	epoch    uint32 // how often it was cleared
}

type letters struct {
	sent        map[uint64]sentLetter      // on their way to the exchange, by item; those in their first attempt only if durable
	pending     *queue.Queue               // a queue without consumers; nil until the first one. The priority of an item is the reason of its death
	partly      map[uint64]partialDelivery // of pending ones
	partlyBytes int64                      // see ReceiptBytes
	after       uint64                     // the item after which the next attempt begins
	trying      int                        // how many pending ones are on their way
	size        int64                      // of those
	transient   int                        // how many letters that no log has are on their way
	timer       *time.Timer                // of the next attempt; nil before the first
	reason      string                     // of the newest warning
}

// open makes room for letters.
func (b *Backlog) open() {
	if b.letters == nil {
		b.letters = new(letters)
	}
}

type sentLetter struct {
	queue.Item
	pending bool // the log has it as pending
}

// partialDelivery is the state of a pending dead letter beside its item.
type partialDelivery struct {
	has         []string // the queues that have it
	annotations []byte   // annotations of an item that is not durable
}

// Add returns the queue's dead items as dead letters for the exchange. Durable items are kept in hand until the
// exchange's queues have them.
func (b *Backlog) Add(dead []queue.Dead) []Letter {
	b.open()
	list := make([]Letter, len(dead))
	for i := range dead {
		list[i].Dead, list[i].epoch = dead[i], b.epoch
		if dead[i].Durable {
			b.send(dead[i].Item, false)
		} else {
			b.transient++
		}
	}
	return list
}

// AddLogged is Add for dead letters that the log has as pending from their first attempt on. It also returns the durable ones, for
// AppendPending.
func (b *Backlog) AddLogged(dead []queue.Dead) (list []Letter, durable []*Letter) {
	b.begin()
	list = make([]Letter, len(dead))
	for i := range dead {
		l := &list[i]
		l.Dead, l.epoch = dead[i], b.epoch
		if l.Durable {
			l.Priority, l.logged = uint8(l.Reason), true
			l.SetFlag(queue.Deferred, false)
			b.send(l.Item, true)
			durable = append(durable, l)
		} else {
			b.transient++
		}
	}
	return list, durable
}

// Sent reports whether letters are on their way from the backlog as it is now: it was not cleared since.
func (b *Backlog) Sent(batch []Letter) bool {
	return !slices.ContainsFunc(batch, func(l Letter) bool { return l.epoch != b.epoch })
}

// Waiting returns how many dead letters are pending, including the current attempt's letters, and the size of their bodies.
func (b *Backlog) Waiting() (n int, bytes int64) {
	if b.Pending() == nil {
		return 0, 0
	}
	return b.pending.Ready() + b.trying, b.pending.Bytes() + b.size
}

func (b *Backlog) send(it queue.Item, pending bool) {
	if b.sent == nil {
		b.sent = make(map[uint64]sentLetter)
	}
	b.sent[it.ID] = sentLetter{Item: it, pending: pending}
}

// Restore adds a pending dead letter.
func (b *Backlog) Restore(it queue.Item, why queue.DeathReason) {
	it.Priority = uint8(why)
	it.SetFlag(queue.Deferred, false)
	b.begin().Restore(it)
}

// Take removes and returns a pending dead letter that no queue has, unless it is gone or in an attempt.
func (b *Backlog) Take(id uint64) (items []queue.Item) {
	if b.Pending() != nil {
		b.pending.Remove(id, id, func(it *queue.Item) { items = append(items, *it) })
		b.takePartly(id)
	}
	return items
}

func (b *Backlog) begin() *queue.Queue {
	if b.open(); b.pending == nil {
		b.pending = queue.New(queue.Options{Overflow: queue.RejectPublish})
	}
	return b.pending
}

// Snapshot returns the durable pending dead letters; nil when there are none.
func (b *Backlog) Snapshot() *queue.Snapshot {
	if b.Pending() == nil {
		return nil
	}
	var sent []queue.Item
	for _, l := range b.sent {
		if l.pending {
			sent = append(sent, l.Item)
		}
	}
	if b.pending.Ready()+len(sent) == 0 {
		return nil
	}
	return b.pending.Snapshot(sent)
}

// A Result is the work that an attempt leaves for the queue's owner.
type Result struct {
	Settled        []queue.Item // durable items that are done with
	Fates          []fate.Fate  // of those
	Unlogged       fate.Counts  // the other letters that are done with
	Pending        []*Letter    // durable ones that the log does not yet have as pending
	Received, Void []Receipt    // to add to the log, and to remove from it
	Died, Finished int          // counts of those in their first attempt: the ones in Settled, and the others
	Published      int          // how many reached a queue as dead letters
	Forwarded      int          // how many others did
	FreedBytes     int64        // of durable bodies that left memory
	Progress       bool         // a pending one is done with
	NewReasons     []string     // reasons for pending ones, without repetitions of the last
}

// Finish handles the outcome of an attempt: dead letters with an error stay as pending.
func (b *Backlog) Finish(batch []Letter) (r Result) {
	for i := range batch {
		l := &batch[i]
		if l.Err == nil && len(l.Has) > 0 && l.Reason == queue.Forwarded {
			r.Forwarded++
		} else if l.Err == nil && len(l.Has) > 0 {
			r.Published++
		}
		if l.ID == 0 || l.epoch != b.epoch { // without an ID, a full queue refused it: it never was in the queue
			continue
		}
		delete(b.sent, l.ID)
		if !l.Durable {
			b.transient--
		}
		if l.again {
			b.trying--
			b.size -= int64(l.BodySize())
			r.Progress = r.Progress || l.Err == nil || l.IsRefused()
		}
		switch {
		case l.Err != nil:
			b.keep(l, &r)
			if l.Durable && !l.logged {
				r.Pending = append(r.Pending, l)
			}
		case l.Durable:
			r.Settled, r.Void = append(r.Settled, l.Item), appendReceipts(r.Void, l.ID, l.Has[:l.had])
			r.Fates = append(r.Fates, l.fate())
		default:
			r.Unlogged[l.fate()]++
		}
		switch {
		case l.again:
		case l.Durable && l.Err == nil:
			r.Died++
		default:
			r.Finished++
		}
	}
	return r
}

// keep keeps a dead letter as pending.
func (b *Backlog) keep(l *Letter, r *Result) {
	it := l.Item
	if it.Durable && it.Message != nil {
		r.FreedBytes += int64(it.Size)
		it.Message = nil
	}
	b.Restore(it, l.Reason)
	kept := partialDelivery{has: l.Has}
	if it.Durable {
		r.Received = appendReceipts(r.Received, l.ID, l.Has[l.had:])
	} else {
		kept.annotations = l.Annotations
	}
	if len(kept.has)+len(kept.annotations) > 0 {
		b.setPartly(it.ID, kept)
	}
	if reason := l.Err.Error(); reason != b.reason && !l.IsRefused() {
		b.reason = reason
		r.NewReasons = append(r.NewReasons, reason)
	}
}

// Retry returns the next pending dead letters, in turn: some of them may be deliverable while others are not.
func (b *Backlog) Retry(n int, source *queue.Queue) []Letter {
	if !b.CanRetry() {
		return nil
	}
	items := b.pending.TakeNext(b.after, n)
	if len(items) == 0 {
		items = b.pending.TakeNext(0, n)
	}
	if len(items) == 0 {
		return nil
	}
	b.after, b.trying = items[len(items)-1].ID, len(items)
	list := make([]Letter, len(items))
	for i, it := range items {
		kept := b.takePartly(it.ID)
		list[i] = Letter{Dead: queue.Dead{Item: it, Reason: queue.DeathReason(it.Priority), Annotations: kept.annotations}, epoch: b.epoch, again: true, logged: it.Durable}
		list[i].had, list[i].Has = len(kept.has), kept.has
		if it.Durable {
			list[i].Annotations = source.Annotations.Of(it.ID)
		} else {
			b.transient++
		}
		b.send(it, true)
		b.size += int64(it.BodySize())
	}
	return list
}

// HasTransientOnTheWay reports whether a letter that no log has is in an attempt.
func (b *Backlog) HasTransientOnTheWay() bool { return b.letters != nil && b.transient > 0 }

// CanRetry reports whether dead letters are pending and no attempt is under way.
func (b *Backlog) CanRetry() bool {
	return b.Pending() != nil && b.trying == 0 && b.pending.Ready() > 0
}

// RetryLater has retry called after RetryInterval. It must be the same function in every call.
func (b *Backlog) RetryLater(retry func()) {
	if b.open(); b.timer == nil {
		b.timer = crash.AfterFunc(RetryInterval, retry)
		return
	}
	b.timer.Reset(RetryInterval)
}

// Abandon empties the backlog of a queue that has ended, and cancels RetryLater. The letters that are on their way may still be moved.
func (b *Backlog) Abandon() {
	if b.letters != nil && b.timer != nil {
		b.timer.Stop()
	}
	b.letters = nil
}

// Clear empties the backlog. Finish ignores the letters that are on their way.
func (b *Backlog) Clear() {
	b.Abandon()
	b.epoch++
}

// RestoreBlocks adds pending dead letters of a checkpoint, and calls fn for each.
func (b *Backlog) RestoreBlocks(blocks [][]byte, fn func(*queue.Item)) error {
	for _, block := range blocks {
		if err := b.begin().RestoreBlock(block, fn); err != nil {
			return err
		}
	}
	return nil
}

// Pending returns the pending dead letters that are in no attempt; nil if there never was one.
func (b *Backlog) Pending() *queue.Queue {
	if b.letters == nil {
		return nil
	}
	return b.pending
}

// EachSent calls fn for the items that are on their way to the exchange.
func (b *Backlog) EachSent(fn func(*queue.Item)) {
	if b.letters == nil {
		return
	}
	for _, l := range b.sent {
		fn(&l.Item)
	}
}

// FirstAttempts returns the durable items on their way to the exchange that the log still has in their queue.
func (b *Backlog) FirstAttempts() (items []queue.Item) {
	if b.letters == nil {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(b.sent)) {
		if l := b.sent[id]; !l.pending {
			items = append(items, l.Item)
		}
	}
	return items
}

// AppendPending writes the records that make dead letters of a queue pending, one for each reason.
func AppendPending(entry []byte, queueID uint64, dead []*Letter) []byte {
	slices.SortFunc(dead, func(x, y *Letter) int {
		return cmp.Or(cmp.Compare(x.Reason, y.Reason), cmp.Compare(x.ID, y.ID))
	})
	for len(dead) > 0 {
		var items []queue.Item
		why := dead[0].Reason
		for ; len(dead) > 0 && dead[0].Reason == why; dead = dead[1:] {
			items = append(items, dead[0].Item)
		}
		entry = record.AppendDead(entry, queueID, why, items)
	}
	return entry
}
