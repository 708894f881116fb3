package state

import (
	"bytes"
	"iter"
	"maps"
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// Queues has the shard's queues, including the queues of sessions.
type Queues struct {
	replica *Replica
	byID    map[uint64]*Queue
	homes   map[*Queue]*Queue // of misplaced queues; see Misplaced
	shelves map[*Queue]*shelf // nil except during a rebuild; see shelf.go
}

func newQueues(r *Replica) Queues {
	return Queues{replica: r, byID: make(map[uint64]*Queue), homes: make(map[*Queue]*Queue)}
}

// Get returns the queue with an id; nil if there is none.
func (qs *Queues) Get(id uint64) *Queue { return qs.byID[id] }

// All yields the queues in any order. The caller may drop them meanwhile.
func (qs *Queues) All() iter.Seq[*Queue] { return maps.Values(qs.byID) }

// Add adds a declared queue. If the log had the queue before the catalogue, the queue inherits from that orphan, which Add returns.
func (qs *Queues) Add(q *Queue) (orphan *Queue) {
	orphan = qs.byID[q.ID]
	if qs.byID[q.ID] = q; orphan != nil {
		q.inherit(orphan)
		qs.replica.Transactions.replaceQueue(orphan, q)
		if !record.IsSubQueueID(q.ID) && qs.byID[record.SubQueueID(q.ID)] != nil {
			qs.SubQueue(q)
		}
	}
	return orphan
}

func (qs *Queues) make(id uint64, h *Host, s *Session, home *Queue) *Queue {
	q := qs.replica.owner.NewQueue(h, s, home)
	q.ID, qs.byID[id] = id, q
	return q
}

// getOrMake returns the queue of a record, as an orphan or a misplaced queue if need be; nil if it belonged to a session that has ended.
func (qs *Queues) getOrMake(id uint64) *Queue {
	r := qs.replica
	r.Clients.sawID(id)
	if q := qs.byID[id]; q != nil || IsClientID(id) || bugs.IgnoreUnknownQueues {
		return q
	}
	if parent := qs.byID[record.ParentID(id)]; parent != nil {
		return qs.SubQueue(parent)
	}
	home := r.declaredElsewhere(id)
	if home == nil {
		return qs.make(id, r.set.unknown, nil, nil)
	}
	q := qs.make(id, home.Host, nil, home)
	qs.homes[q] = home
	return q
}

// Drop drops a queue, unless it is gone. Its items need no settling: nothing refers to its id again.
func (qs *Queues) Drop(q *Queue) {
	if q.Closed {
		return
	}
	r := qs.replica
	q.Closed = true
	q.eachRef(0, math.MaxUint64, r.RemoveLive)
	r.Transactions.eachItem(func(of *Queue, ref queue.Ref) {
		if of == q {
			r.RemoveLive(ref)
		}
	})
	delete(qs.byID, q.ID)
	delete(qs.homes, q)
	q.Owner.Dropped()
	if sub := qs.byID[record.SubQueueID(q.ID)]; sub != nil && !IsClientID(q.ID) {
		qs.Drop(sub)
	}
}

// MarkMaybeDelivered makes all present items count as redelivered. The mark is not in checkpoints: a replica that cannot know
// it sets it.
func (qs *Queues) MarkMaybeDelivered() {
	for _, q := range qs.byID {
		q.Items.EndRestore()
	}
}

// A ProposedItem is an item between its proposal and its commit. Until then its reference lacks the index of the entry.
type ProposedItem struct {
	Queue *Queue
	Token uint64 // by which its publisher knows it
	Item  queue.Item
	// Overflows marks a transaction's item that becomes a dead letter at the commit. Only its proposer knows that, so the queue keeps it
	// after a crash.
	Overflows bool
}

// Enqueue applies the records of items that this process has proposed.
func (qs *Queues) Enqueue(now int64, index uint64, items []ProposedItem) {
	live := int64(0)
	for i := range items {
		p := &items[i]
		if live += p.locate(index); !qs.waitsInPart(p) {
			qs.putProposed(now, p.Queue, &p.Item)
		}
	}
	if live > 0 {
		qs.replica.owner.CountLive(index, live)
	}
}

func (qs *Queues) enqueue(e entry, rec *record.Enqueue) {
	live := int64(0)
	for i := range rec.Items {
		if id := rec.Items[i].Queue; record.IsSubQueueID(id) { // its items have IDs of its parent
			parent := qs.getOrMake(record.ParentID(id))
			parent.LastID = max(parent.LastID, rec.Items[i].Item.ID)
		}
		p := ProposedItem{Queue: qs.getOrMake(rec.Items[i].Queue), Item: rec.Items[i].Item}
		if p.Queue == nil {
			continue
		}
		if rec.Undecided && qs.replica.recovering {
			p.Item = qs.decide(e, p.Queue, p.Item, rec.Message)
		}
		if bugs.ExpiryAtApply {
			p.Item.Expiry = p.Queue.Items.Options().Expiry(e.now, rec.Message.Expiry)
		}
		if live += p.locate(e.index); !qs.waitsInPart(&p) {
			qs.putReplayed(e.now, p.Queue, p.Item)
		}
	}
	if live > 0 {
		qs.replica.owner.CountLive(e.index, live)
	}
}

// locate completes the reference of an item that the log has now, and returns how many bytes of its entry it keeps alive.
func (p *ProposedItem) locate(index uint64) (live int64) {
	q, it := p.Queue, &p.Item
	if !it.Durable || q.Closed {
		return 0
	}
	it.Ref.Index, q.LastID = index, max(q.LastID, it.ID)
	return int64(it.Ref.Share)
}

// waitsInPart adds an item to the part of a transaction if its entry is one, and reports that.
func (qs *Queues) waitsInPart(p *ProposedItem) bool {
	part := qs.replica.Transactions.open
	if part != nil {
		part.Enqueues = append(part.Enqueues, *p)
	}
	return part != nil
}

// putProposed adds a committed item that this process has proposed to its queue.
func (qs *Queues) putProposed(now int64, q *Queue, it *queue.Item) {
	q.Owner.EndEnqueue(it)
	if qs.adaptHead(it); !q.Closed {
		q.Owner.Enqueue(now, it)
	}
}

// putReplayed adds any other committed item to its queue. The leader has applied the queue's limits.
func (qs *Queues) putReplayed(now int64, q *Queue, it queue.Item) {
	if qs.adaptHead(&it); !q.Closed {
		q.Items.Restore(it)
		q.Owner.Resume(now)
	}
}

// adaptHead has the whole message count against the queue's limit in the replay of the levels at which it did.
func (qs *Queues) adaptHead(it *queue.Item) {
	if level := qs.replica.Members.Level; level > feature.Base && level < feature.Parameters {
		it.Head = 0
	}
}

func (qs *Queues) apply(e entry, rec record.Record) bool {
	switch rec := rec.(type) {
	case *record.Enqueue:
		qs.enqueue(e, rec)
	case *record.Settle:
		qs.settle(rec, false)
	case *record.Reject: // it is in a prepared part, or in an entry that is the whole transaction
		if qs.replica.Transactions.open != nil {
			qs.settle((*record.Settle)(rec), true)
		} else {
			qs.kill((*record.Settle)(rec), queue.Rejected)
		}
	case *record.Dead:
		qs.kill(&rec.Settle, rec.Reason)
	case *record.Count:
		qs.count(*rec)
	case *record.Receive:
		qs.receive(rec)
	case *record.Return:
		qs.countReturns(rec)
	case *record.Annotate:
		qs.annotate(rec)
	case *record.InUse:
		qs.setUsed(e, rec)
	case *record.DeleteQueue:
		if q := qs.changing(rec.Queue); q != nil {
			qs.Drop(q)
		}
	case *record.MaybeDelivered:
		qs.MarkMaybeDelivered()
	default:
		return qs.applyWork(e, rec)
	}
	return true
}

// changing returns the queue of a record that changes its items; nil if it is gone.
func (qs *Queues) changing(id uint64) *Queue {
	q := qs.byID[id]
	if q != nil {
		q.Owner.Changed()
	}
	return q
}

func (qs *Queues) settle(rec *record.Settle, rejected bool) {
	q, part := qs.changing(rec.Queue), qs.replica.Transactions.open
	if q == nil {
		return
	}
	remove := func(it *queue.Item) {
		if part != nil {
			part.Settled = append(part.Settled, SettledItem{Queue: q, Item: *it, Rejected: rejected})
			return
		}
		qs.replica.RemoveLive(it.Ref)
		q.Items.Annotations.Trim(it.ID)
	}
	for _, run := range rec.Runs {
		q.Items.Remove(run.First, run.Last, remove)
		if q.Dead.Pending() != nil {
			q.Dead.Pending().Remove(run.First, run.Last, remove)
		}
	}
}

// kill makes items pending dead letters.
func (qs *Queues) kill(rec *record.Settle, why queue.DeathReason) {
	if q := qs.changing(rec.Queue); q != nil {
		for _, run := range rec.Runs {
			q.Items.Remove(run.First, run.Last, func(it *queue.Item) { q.Dead.Restore(*it, why) })
		}
	}
}

func (qs *Queues) receive(rec *record.Receive) {
	if q := qs.changing(rec.Queue); q != nil {
		for _, run := range rec.Runs {
			q.Items.MarkReceived(run.First, run.Last)
		}
	}
}

func (qs *Queues) countReturns(rec *record.Return) {
	if q := qs.changing(rec.Queue); q != nil {
		for _, it := range rec.Items {
			q.holderOf(it.ID).RestoreCount(it.ID, it.Count)
		}
	}
}

func (qs *Queues) annotate(rec *record.Annotate) {
	q := qs.changing(rec.Queue)
	if q == nil {
		return
	}
	for _, item := range rec.Items {
		if q.holderOf(item).IsReady(item) { // otherwise it was settled earlier in the same entry
			q.Items.Annotations.Restore(item, bytes.Clone(rec.Annotations))
		}
	}
}

func (qs *Queues) setUsed(e entry, rec *record.InUse) {
	q := qs.byID[rec.Queue]
	if q == nil && !e.proposed { // a proposer lacks the queue only if it has deleted it since
		q = qs.getOrMake(rec.Queue)
	}
	if q != nil {
		q.Used = rec.Used
	}
}

func (qs *Queues) capture(c *checkpoint.State) {
	for _, q := range qs.byID {
		q.capture(c)
	}
}

func (qs *Queues) restore(c *checkpoint.State) error {
	for _, saved := range c.Queues {
		qs.replica.owner.CountStep()
		q := qs.getOrMake(saved.ID)
		if q == nil {
			continue // the session had ended
		}
		if err := qs.restoreItems(q, saved.Blocks); err != nil {
			return err
		}
		q.Items.SkipIDs(saved.Next)
		q.LastID = max(q.LastID, saved.Next-1)
	}
	for _, rec := range c.Counts {
		qs.count(rec)
	}
	for _, id := range c.InUse {
		if q := qs.byID[id]; q != nil {
			q.Used = true
		}
	}
	for _, a := range c.Annotations {
		if q := qs.byID[a.Queue]; q != nil {
			q.Items.Annotations.Restore(a.Item, a.Text)
		}
	}
	for _, saved := range c.DeadLetters {
		q := qs.getOrMake(saved.ID)
		if err := q.Dead.RestoreBlocks(saved.Blocks, qs.addLive); err != nil {
			return err
		}
		if s := qs.shelves[q]; s != nil {
			q.eachRef(0, math.MaxUint64, s.add)
		}
	}
	qs.restoreWork(c, func(q *Queue) bool { return !qs.isShelved(q) }, qs.replica.owner.CountStep)
	return nil
}

func (qs *Queues) addLive(it *queue.Item) { qs.replica.addLive(it.Ref) }

func (qs *Queues) restoreItems(q *Queue, blocks [][]byte) error {
	if s := qs.shelves[q]; s != nil {
		return s.stock(qs.replica, blocks)
	}
	for _, block := range blocks {
		if err := q.Items.RestoreBlock(block, qs.addLive); err != nil {
			return err
		}
		qs.replica.owner.CountStep()
	}
	return nil
}

// clear drops all items, and the orphans and deleted queues that next lacks. A declared queue stays: it may be newer than next.
func (qs *Queues) clear(next *checkpoint.State) {
	present := queuesIn(next)
	for id, q := range qs.byID {
		if s := qs.shelves[q]; s != nil {
			s.refs = s.refs[:0]
		} else {
			q.empty()
		}
		if q.Session == nil && !present[id] && (q.IsOrphan() || q.Deleted) {
			qs.Drop(q)
			delete(qs.shelves, q)
		}
	}
}

// empty drops the contents of a follower's queue.
func (q *Queue) empty() {
	q.Owner.Clearing()
	q.Items, q.Settling, q.Unreadable, q.Used, q.Ending = q.Items.Emptied(), queue.Settling{}, nil, false, false
	q.Seen = nil
	q.Fates.setLogged(fate.Counts{})
	q.Dead.Clear()
}

// queuesIn returns the ids of the queues in a checkpoint.
func queuesIn(c *checkpoint.State) map[uint64]bool {
	ids := make(map[uint64]bool, len(c.Queues))
	for i := range c.Queues {
		ids[c.Queues[i].ID] = true
	}
	return ids
}

func (qs *Queues) eachRef(first, last uint64, fn func(queue.Ref)) {
	for _, q := range qs.byID {
		if s := qs.shelves[q]; s == nil {
			q.eachRef(first, last, fn)
		} else {
			for _, ref := range s.refs {
				fn(ref)
			}
		}
	}
}

// dropHost does nothing: each declared queue has a record for its deletion.
func (*Queues) dropHost(entry, *Host) {}
