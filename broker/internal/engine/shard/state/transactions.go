package state

import (
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
)

// Transactions has the shard's share of the open transactions; package transaction describes the protocol. Of the records Decide and
// Abort, the first in the log of the coordinator counts.
type Transactions struct {
	Prepared map[record.TransactionID]*Part // the parts that are not resolved
	Decided  map[record.TransactionID]bool  // committed by this shard; kept until all parts are resolved
	Aborted  map[record.TransactionID]bool  // this shard will not commit them
	Aborting map[record.TransactionID]bool  // the leader adds the aborts that are on their way to the log

	replica *Replica
	open    *Part // the part whose records are being applied; nil for other records
}

// A Part is the part of a transaction in one shard. Its changes are set aside until it is resolved.
type Part struct {
	ID          record.TransactionID
	Coordinator int // the number of the shard that decides
	Enqueues    []ProposedItem
	Settled     []SettledItem
	Counts      []record.Count // of the settled items
	Due         []DelayedEntry // the delayed messages that it moves
	Proposed    bool           // by this process, so its enqueues count as on their way to their queues
	Abandoned   bool           // the process does not try again to move its due messages

	delays []DelayedEntry // the messages that it delays
}

// A SettledItem is an item that a transaction settles.
type SettledItem struct {
	Queue    *Queue
	Item     queue.Item
	Rejected bool      // it becomes a pending dead letter
	Fate     fate.Fate // of another item; only its proposer knows it
	Stays    bool      // the part enqueues it anew in the same queue, so it has no fate yet; only its proposer knows it
}

// A ProposedDelay is a delayed message on its way to the log.
type ProposedDelay struct {
	Record record.Delay
	Host   *Host
	Token  uint64 // by which its publisher knows it
}

func newTransactions(r *Replica) Transactions {
	return Transactions{
		replica: r, Prepared: make(map[record.TransactionID]*Part), Decided: make(map[record.TransactionID]bool),
		Aborted: make(map[record.TransactionID]bool), Aborting: make(map[record.TransactionID]bool),
	}
}

// IsAborted reports whether the log has an abort of a transaction, or is about to.
func (ts *Transactions) IsAborted(id record.TransactionID) bool {
	return ts.Aborting[id] || ts.Aborted[id]
}

// FirstPrepared returns the lowest ID of the transferable items that prepared parts have for a queue; zero for none.
func (ts *Transactions) FirstPrepared(q *Queue) (id uint64) {
	for _, p := range ts.Prepared {
		for i := range p.Enqueues {
			if e := &p.Enqueues[i]; e.Queue == q && e.Item.IsTransferable() && (id == 0 || e.Item.ID < id) {
				id = e.Item.ID
			}
		}
	}
	return id
}

// IsPrepared reports whether a prepared part enqueues an item.
func (ts *Transactions) IsPrepared(q *Queue, item uint64) bool {
	for _, p := range ts.Prepared {
		if slices.ContainsFunc(p.Enqueues, func(e ProposedItem) bool { return e.Queue == q && e.Item.ID == item }) {
			return true
		}
	}
	return false
}

// EachSettlement calls fn for the durable settled items of each queue, and again where they change between accepted and rejected.
func (p *Part) EachSettlement(fn func(q *Queue, items []queue.Item, rejected bool)) {
	for i := 0; i < len(p.Settled); {
		var items []queue.Item
		q, rejected := p.Settled[i].Queue, p.Settled[i].Rejected
		for ; i < len(p.Settled) && p.Settled[i].Queue == q && p.Settled[i].Rejected == rejected; i++ {
			if p.Settled[i].Item.Durable {
				items = append(items, p.Settled[i].Item)
			}
		}
		if len(items) > 0 {
			fn(q, items, rejected)
		}
	}
}

// ApplyProposed applies the entry with a part that this process has proposed. Unless the part is prepared, it is the whole
// transaction, and takes effect.
func (ts *Transactions) ApplyProposed(now int64, index uint64, p *Part, delays []ProposedDelay, prepared bool) {
	ts.endProposal(p)
	items := p.Enqueues
	ts.open, p.Enqueues = p, items[:0]
	ts.replica.Queues.Enqueue(now, index, items)
	for i := range delays {
		ts.replica.ApplyProposed(now, index, delays[i].Host, &delays[i].Record)
	}
	if ts.open = nil; prepared {
		ts.Prepared[p.ID] = p
	} else {
		ts.commit(now, p)
	}
}

// Withdraw undoes a part that this process has proposed, and that the log has refused.
func (ts *Transactions) Withdraw(now int64, p *Part) {
	ts.endProposal(p)
	ts.rollBack(now, p, false)
}

// endProposal records that the settled items and due messages of a part are no longer on their way to the log.
func (ts *Transactions) endProposal(p *Part) {
	p.EachSettlement(func(q *Queue, items []queue.Item, _ bool) { q.Settling.Drop(len(items)) })
	for _, e := range p.Due {
		delete(ts.replica.Delays.moving, e.Value)
	}
}

func (ts *Transactions) apply(e entry, rec record.Record) bool {
	switch rec := rec.(type) {
	case *record.Prepare:
		ts.open = &Part{ID: rec.ID, Coordinator: rec.Coordinator}
	case *record.Prepared:
		ts.Prepared[ts.open.ID] = ts.open
		ts.open = nil
	case *record.Decide:
		if !ts.Aborted[rec.ID] || bugs.DecideAfterAbort {
			ts.Decided[rec.ID] = true
		}
	case *record.Abort:
		if delete(ts.Aborting, rec.ID); !ts.Decided[rec.ID] {
			ts.Aborted[rec.ID] = true
		}
	case *record.Resolve:
		ts.resolve(e.now, rec)
	case *record.Forget:
		delete(ts.Decided, rec.ID)
		delete(ts.Aborted, rec.ID)
	default:
		return false
	}
	return true
}

func (ts *Transactions) resolve(now int64, rec *record.Resolve) {
	p := ts.Prepared[rec.ID]
	switch delete(ts.Prepared, rec.ID); {
	case p == nil:
	case rec.Commits:
		ts.commit(now, p)
	default:
		ts.rollBack(now, p, true)
	}
}

// commit makes a part's messages visible, and finishes the items that it settled.
func (ts *Transactions) commit(now int64, p *Part) {
	r := ts.replica
	for i := range p.Enqueues {
		if e := &p.Enqueues[i]; p.Proposed {
			r.Queues.putProposed(now, e.Queue, &e.Item)
			if e.Overflows && !e.Queue.Closed {
				e.Queue.Items.Shed(e.Item.ID)
			}
		} else {
			r.Queues.putReplayed(now, e.Queue, e.Item)
		}
	}
	for _, c := range p.Counts {
		r.Queues.count(c)
	}
	ts.finishSettled(now, p)
	r.Delays.add(p.delays...)
	for _, e := range p.Due {
		r.Delays.forget(e.Value)
	}
}

// finishSettled removes the items that a committed part settles, or makes them pending dead letters.
func (ts *Transactions) finishSettled(now int64, p *Part) {
	var rejecting *Queue // the last queue that has got dead letters
	for i := range p.Settled {
		s, q := &p.Settled[i], p.Settled[i].Queue
		switch {
		case q.Closed:
			continue
		case s.Rejected:
			q.Dead.Restore(s.Item, queue.Rejected)
		case s.Item.Durable:
			ts.replica.RemoveLive(s.Item.Ref)
		}
		if p.Proposed && !s.Rejected && !s.Stays {
			q.Owner.Left(s.Fate, s.Item.Durable && len(p.Counts) > 0)
		}
		q.Items.FinishWithdrawn(&s.Item, s.Rejected)
		q.Owner.Resume(now)
		if s.Rejected && q != rejecting {
			rejecting = q
			q.Owner.Rejected()
		}
	}
}

// rollBack drops a part. Applied means that the log has it.
func (ts *Transactions) rollBack(now int64, p *Part, applied bool) {
	r := ts.replica
	for i := range p.Enqueues {
		e := &p.Enqueues[i]
		if p.Proposed {
			e.Queue.Owner.EndEnqueue(&e.Item)
		}
		if applied && e.Item.Durable && !e.Queue.Closed {
			r.RemoveLive(e.Item.Ref)
			e.Queue.unsee(e.Item.ID)
		}
	}
	for _, e := range p.delays {
		r.Delays.forget(e.Value)
	}
	for _, e := range p.Due {
		if p.Proposed && !p.Abandoned { // the goroutine that moves them tries again
			r.Delays.moving[e.Value] = e
		} else {
			r.Delays.add(e)
		}
	}
	for _, s := range p.Settled {
		switch {
		case s.Queue.Closed:
			continue
		case applied: // a replay of the log sees that it was returned
			s.Item.Returned = true
			s.Queue.Items.Restore(s.Item)
		default:
			s.Queue.Items.UndoSettle(s.Item)
		}
		s.Queue.Owner.Resume(now)
	}
}

// eachItem calls fn for the durable items of the prepared parts, also in queues that are gone.
func (ts *Transactions) eachItem(fn func(*Queue, queue.Ref)) {
	for _, p := range ts.Prepared {
		for i := range p.Enqueues {
			if e := &p.Enqueues[i]; e.Item.Durable {
				fn(e.Queue, e.Item.Ref)
			}
		}
		for _, s := range p.Settled {
			if s.Item.Durable {
				fn(s.Queue, s.Item.Ref)
			}
		}
	}
}

func (ts *Transactions) replaceQueue(old, q *Queue) {
	for _, p := range ts.Prepared {
		for i := range p.Enqueues {
			if p.Enqueues[i].Queue == old {
				p.Enqueues[i].Queue = q
			}
		}
		for i := range p.Settled {
			if p.Settled[i].Queue == old {
				p.Settled[i].Queue = q
			}
		}
	}
}

func (ts *Transactions) capture(c *checkpoint.State) {
	for _, p := range ts.Prepared {
		p.capture(c)
	}
	c.Decided, c.Aborted = slices.Collect(maps.Keys(ts.Decided)), slices.Collect(maps.Keys(ts.Aborted))
}

func (p *Part) capture(c *checkpoint.State) {
	part := checkpoint.Part{ID: p.ID, Coordinator: p.Coordinator}
	for _, e := range p.Enqueues {
		if e.Item.Durable && !e.Queue.Closed {
			items := part.Items(e.Queue.ID)
			items.Enqueued = append(items.Enqueued, e.Item)
		}
	}
	for _, s := range p.Settled {
		if s.Item.Durable && !s.Queue.Closed {
			items := part.Items(s.Queue.ID)
			items.Settled = append(items.Settled, s.Item)
			if s.Rejected {
				c.Rejections = append(c.Rejections, checkpoint.Rejection{ID: p.ID, Queue: s.Queue.ID, Item: s.Item.ID})
			}
		}
	}
	c.Parts = append(c.Parts, part)
	for _, count := range p.Counts {
		c.CountsInParts = append(c.CountsInParts, checkpoint.PartCount{ID: p.ID, Count: count})
	}
	if len(p.Due) > 0 {
		c.DueInParts = append(c.DueInParts, checkpoint.PartMessages{ID: p.ID, Messages: captureDelayed(p.Due)})
	}
	if len(p.delays) > 0 {
		c.DelayedInParts = append(c.DelayedInParts, checkpoint.PartMessages{ID: p.ID, Messages: captureDelayed(p.delays)})
	}
}

func (ts *Transactions) restore(c *checkpoint.State) error {
	rejected := make(map[checkpoint.Rejection]bool, len(c.Rejections))
	for _, r := range c.Rejections {
		rejected[r] = true
	}
	for _, saved := range c.Parts {
		ts.Prepared[saved.ID] = ts.restorePart(saved, rejected)
	}
	for _, count := range c.CountsInParts {
		p := ts.Prepared[count.ID]
		p.Counts = append(p.Counts, count.Count)
	}
	for _, part := range c.DueInParts {
		ts.Prepared[part.ID].Due = ts.replica.Delays.count(part.Messages)
	}
	for _, part := range c.DelayedInParts {
		ts.Prepared[part.ID].delays = ts.replica.Delays.count(part.Messages)
	}
	for _, id := range c.Decided {
		ts.Decided[id] = true
	}
	for _, id := range c.Aborted {
		ts.Aborted[id] = true
	}
	return nil
}

func (ts *Transactions) restorePart(saved checkpoint.Part, rejected map[checkpoint.Rejection]bool) *Part {
	p := &Part{ID: saved.ID, Coordinator: saved.Coordinator}
	for _, items := range saved.Queues {
		q := ts.replica.Queues.getOrMake(items.Queue)
		if q == nil {
			continue
		}
		for i, it := range slices.Concat(items.Enqueued, items.Settled) {
			ts.replica.addLive(it.Ref)
			q.LastID = max(q.LastID, it.ID)
			if i < len(items.Enqueued) {
				p.Enqueues = append(p.Enqueues, ProposedItem{Queue: q, Item: it})
			} else {
				p.Settled = append(p.Settled, SettledItem{Queue: q, Item: it, Rejected: rejected[checkpoint.Rejection{ID: p.ID, Queue: q.ID, Item: it.ID}]})
			}
		}
	}
	return p
}

func (ts *Transactions) clear(*checkpoint.State) {
	clear(ts.Prepared)
	clear(ts.Decided)
	clear(ts.Aborted)
	clear(ts.Aborting)
}

// eachRef leaves the delayed messages of parts to Delays.
func (ts *Transactions) eachRef(_, _ uint64, fn func(queue.Ref)) {
	ts.eachItem(func(q *Queue, ref queue.Ref) {
		if !q.Closed {
			fn(ref)
		}
	})
}

// dropHost does nothing: Delays drops the delayed messages of parts, and their items end with their queues.
func (*Transactions) dropHost(entry, *Host) {}
