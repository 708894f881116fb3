package shard

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// A Settlement ends deliveries with a transaction.
type Settlement struct {
	Consumer *Consumer
	Outcome  queue.Outcome
	Ranges   []Range
}

// IsLogged reports whether the settlement is part of the transaction: in a shard it accepts, or in a cluster it rejects. Others follow
// the commit.
func (s Settlement) IsLogged() bool {
	q := s.Consumer.queue
	if s.Outcome == queue.Reject {
		return q.forwards() && q.shard.store.FeatureLevel() >= feature.Claims
	}
	return q.shard != nil && s.Outcome == queue.Accept
}

// Part is the part of a transaction in one shard.
type Part struct {
	Shard  *Shard
	Items  []Enqueue
	Settle []Settlement
	Delays []Enqueue    // messages that wait in the shard for their time; it takes over their count, whatever the outcome
	Due    []DueMessage // delayed messages of the shard that are due
	// IsMove: the part moves delayed messages. Messages that a full queue refuses are left out, and the rest continues.
	IsMove bool
	// IgnoreLimits: queues accept the messages however full they are.
	IgnoreLimits bool
}

// Commit commits a transaction that has one part. Like the following requests it returns a channel that gets the outcome,
// also when the store stops.
func (p *Part) Commit() <-chan error { return p.send(nil) }

// Prepare writes the part and keeps it aside until Resolve.
func (p *Part) Prepare(id record.TransactionID, coordinator *Shard) <-chan error {
	return p.send(&preparedPart{id: id, coordinator: coordinator.number})
}

func (p *Part) send(prepare *preparedPart) <-chan error {
	done := make(chan error, 1)
	if p.forwards() {
		p.forward(prepare, done)
	} else {
		p.Shard.Post(&partOp{part: p, prepare: prepare, done: done})
	}
	return done
}

// preparedPart is a part of a transaction that waits for its decision.
type preparedPart struct {
	id          record.TransactionID
	coordinator int // number of the shard that decides
	enqueues    []proposedItem
	settled     []settledItem
	delays      []delayedEntry // delayed messages, scheduled when the part takes effect
	due         []delayedEntry
	live        bool // enqueues count in their queues' inFlight
	abandoned   bool // see ResolveAbandoned
}

// settledItem is an item that the transaction settles.
type settledItem struct {
	queue    *Queue
	item     queue.Item
	rejected bool // it becomes a pending dead letter
}

// partOp writes a part of a transaction, or the whole transaction if it has one part.
type partOp struct {
	part    *Part
	prepare *preparedPart // nil when the part is the whole transaction
	done    chan error
}

func (o *partOp) Size() int64 { return 1 }
func (o *partOp) Abandon()    { o.refuse(errcode.ErrClosed) }

func (o *partOp) refuse(err error) {
	for _, it := range o.part.Delays {
		it.Delay.Host.CancelDelayed(1)
	}
	o.done <- err
}

func (o *partOp) Run(s *Shard, now int64) {
	if err := o.admit(s); err != nil {
		o.refuse(err)
		return
	}
	s.Propose(now) // the part is an entry of its own
	o.write(s, now)
}

// write proposes an admitted part.
func (o *partOp) write(s *Shard, now int64) {
	p := o.prepare
	if p == nil {
		p = &preparedPart{}
	}
	p.live = true
	for _, d := range o.part.Due {
		if !d.host.deleted.Load() {
			p.due = append(p.due, d.delayedEntry)
		}
	}
	o.dropDeletedDelays()
	o.settle(s, p)
	entry, _ := s.Write(now, journal.Always)
	if o.prepare != nil {
		*entry = record.AppendPrepare(*entry, p.id, p.coordinator, o.countRecords(p))
	}
	o.writeSettled(s, now, p)
	o.writeEnqueues(s, now, p)
	a := &prepareAction{part: p, prepare: o.prepare != nil, done: o.done}
	for _, it := range o.part.Delays {
		a.delayed = append(a.delayed, pendingDelay{record: s.writeDelay(now, journal.Always, it), host: it.Delay.Host})
	}
	s.OnEnqueue(a)
	s.Propose(now)
}

// dropDeletedDelays leaves out the delayed messages of a deleted virtual host.
func (o *partOp) dropDeletedDelays() {
	o.part.Delays = slices.DeleteFunc(o.part.Delays, func(it Enqueue) bool {
		deleted := it.Delay.Host.deleted.Load()
		if deleted {
			it.Delay.Host.CancelDelayed(1)
		}
		return deleted
	})
}

// checkLeader checks that the shard leads, and has done so since the caller got the deliveries and due messages of the part.
func (o *partOp) checkLeader(s *Shard) error {
	for _, d := range o.part.Due {
		if _, moves := s.moving[d.Value]; !moves && !d.host.deleted.Load() {
			return ErrNotMoving
		}
	}
	err := s.CheckLeader()
	for _, settlement := range o.part.Settle {
		err = cmp.Or(err, settlement.Consumer.check())
	}
	return err
}

// admit checks whether the shard can write the part, and whether the queues have room.
func (o *partOp) admit(s *Shard) error {
	if err := o.checkLeader(s); err != nil {
		return err
	}
	if o.part.IgnoreLimits {
		return nil
	}
	if o.part.IsMove {
		return o.admitMove(s)
	}
	room := 0 // how many items fit
	for ; room < len(o.part.Items); room++ {
		it := o.part.Items[room]
		if accepts(it) && it.Queue.full(it.Message) {
			break
		}
		it.addInFlight()
	}
	for _, it := range o.part.Items[:room] {
		it.removeInFlight()
	}
	if room < len(o.part.Items) {
		q := o.part.Items[room].Queue
		return errFull(q, q.sealed)
	}
	return nil
}

// admitMove leaves out messages that full queues refuse.
func (o *partOp) admitMove(s *Shard) error {
	for _, it := range o.part.Items {
		if !accepts(it) && it.QoS&record.FlagShared != 0 {
			return errMemberLeft // another member may have it
		}
		if it.Queue.sealed { // the move is tried again when the outcome is known
			return errcode.Errorf(errcode.Unavailable, "queue '%s' is being deleted", it.Queue.name)
		}
	}
	o.part.Items = slices.DeleteFunc(o.part.Items, func(it Enqueue) bool {
		q := it.Queue
		if accepts(it) && q.full(it.Message) {
			s.refuse(q, it, &enqueueAction{reply: noReply{}})
			return true
		}
		it.addInFlight()
		return false
	})
	for _, it := range o.part.Items {
		it.removeInFlight()
	}
	return nil
}

// settle withdraws the deliveries from their consumers. Durable ones stay in their queues' settling until the log
// has the entry: a checkpoint before that holds them.
func (o *partOp) settle(s *Shard, p *preparedPart) {
	for _, sess := range o.part.Settle {
		q := sess.Consumer.queue
		if q.closed {
			continue
		}
		for _, r := range sess.Ranges {
			for _, it := range q.state.Withdraw(sess.Consumer.state, r.From, r.To) {
				if it.Durable && it.Message != nil {
					s.store.bodies.Add(-int64(it.Size))
					it.Message = nil
				}
				p.settled = append(p.settled, settledItem{queue: q, item: it, rejected: sess.Outcome == queue.Reject})
			}
		}
		s.touch(q)
	}
	slices.SortFunc(p.settled, func(a, b settledItem) int {
		return cmp.Or(cmp.Compare(a.queue.id, b.queue.id), cmp.Compare(a.item.ID, b.item.ID))
	})
	p.eachRecord(func(q *Queue, items []queue.Item, _ bool) { q.settling.Add(items) })
}

// eachRecord calls fn for the durable settled items of each queue, and again where they change between accepted and rejected.
func (p *preparedPart) eachRecord(fn func(q *Queue, items []queue.Item, rejected bool)) {
	for i := 0; i < len(p.settled); {
		var items []queue.Item
		q, rejected := p.settled[i].queue, p.settled[i].rejected
		for ; i < len(p.settled) && p.settled[i].queue == q && p.settled[i].rejected == rejected; i++ {
			if p.settled[i].item.Durable {
				items = append(items, p.settled[i].item)
			}
		}
		if len(items) > 0 {
			fn(q, items, rejected)
		}
	}
}

// countRecords returns how many records the part has.
func (o *partOp) countRecords(p *preparedPart) (n int) {
	p.eachRecord(func(*Queue, []queue.Item, bool) { n++ })
	o.eachMessage(func([]Enqueue) { n++ })
	n += len(o.part.Delays)
	if len(p.due) > 0 {
		n++
	}
	return n
}

func (o *partOp) writeSettled(s *Shard, now int64, p *preparedPart) {
	p.eachRecord(func(q *Queue, items []queue.Item, rejected bool) {
		entry, _ := s.Write(now, journal.Always)
		if rejected {
			*entry = record.AppendReject(*entry, q.id, items)
		} else {
			*entry = record.AppendSettle(*entry, q.id, items)
		}
	})
	if len(p.due) > 0 {
		entry, _ := s.Write(now, journal.Always)
		*entry = record.BeginDue(*entry, p.due[0].Value.host.name, len(p.due))
		for _, e := range p.due {
			*entry = record.AppendDelayed(*entry, e.Due, e.Value.ref)
		}
	}
}

// eachMessage calls fn for each durable message, with the queues that take it.
func (o *partOp) eachMessage(fn func([]Enqueue)) {
	items := o.part.Items
	for i := 0; i < len(items); {
		n := 1
		for i+n < len(items) && items[i+n].Message == items[i].Message {
			n++
		}
		if o.part.Shard.logs(items[i].Message) && slices.ContainsFunc(items[i:i+n], accepts) {
			fn(items[i : i+n])
		}
		i += n
	}
}

// accepts reports whether the queue takes messages; a deleted queue counts as one that never existed.
func accepts(it Enqueue) bool { return !it.Queue.closed && !it.Queue.ending }

func (o *partOp) writeEnqueues(s *Shard, now int64, p *preparedPart) {
	for _, it := range o.part.Items {
		if !s.logs(it.Message) && accepts(it) {
			p.enqueues = beginEnqueue(p.enqueues, now, &it)
		}
	}
	o.eachMessage(func(items []Enqueue) {
		first := len(p.enqueues)
		for _, it := range items {
			if accepts(it) {
				p.enqueues = beginEnqueue(p.enqueues, now, &it)
			}
		}
		s.writeEnqueue(now, journal.Always, items[0].Message, p.enqueues[first:])
	})
}

// prepareAction keeps a part until its decision, or commits it when it is the whole transaction.
type prepareAction struct {
	part    *preparedPart
	delayed []pendingDelay
	prepare bool
	done    chan error
}

func (a *prepareAction) Commit(s *Shard, now int64, index uint64) {
	p := a.part
	a.written(s)
	entry, items := applier{shard: s, index: index, now: now, proposed: true, part: p}, p.enqueues
	p.enqueues = items[:0]
	entry.enqueueAll(items)
	for i := range a.delayed {
		entry.host = a.delayed[i].host
		entry.apply(&a.delayed[i].record)
	}
	if a.prepare {
		entry.apply(&record.Prepared{})
	} else {
		s.commitPart(now, p)
	}
	a.done <- nil
}

func (a *prepareAction) Fail(s *Shard, err error) {
	a.written(s)
	s.rollbackPart(s.store.Now(), a.part, false)
	for i := range a.delayed {
		a.delayed[i].host.CancelDelayed(1)
	}
	a.done <- unavailable(err)
}

// written removes the part's settled items and due messages from those on their way to the log.
func (a *prepareAction) written(s *Shard) {
	a.part.eachRecord(func(q *Queue, items []queue.Item, _ bool) { q.settling.Take(len(items)) })
	for _, e := range a.part.due {
		delete(s.moving, e.Value)
	}
}

// commitPart makes a part's messages visible and finishes the items that it settled.
func (s *Shard) commitPart(now int64, p *preparedPart) {
	for i := range p.enqueues {
		s.put(now, &p.enqueues[i], p.live)
	}
	s.finishSettled(now, p.settled)
	for _, e := range p.delays {
		s.delays.Add(e.Due, e.Value)
	}
	if len(p.delays) > 0 {
		s.announceDue()
	}
	for _, e := range p.due {
		s.undelay(e.Value)
	}
}

// finishSettled removes the items that a committed part settles, or makes them pending dead letters.
func (s *Shard) finishSettled(now int64, settled []settledItem) {
	var rejecting *Queue // the last one that has got dead letters
	for i := range settled {
		g, q := &settled[i], settled[i].queue
		switch {
		case q.closed:
			continue
		case g.rejected:
			q.dead.Restore(g.item, queue.Rejected)
		case g.item.Durable:
			s.removeLive(g.item.Ref)
		}
		q.state.FinishWithdrawn(&g.item, g.rejected)
		s.resume(q, now)
		if g.rejected && q != rejecting && s.serving && q.active() {
			rejecting = q
			q.later(func(q *Queue, _ int64) { q.tryDeadLetters(true) })
		}
	}
}

// reject applies a Reject, which is in a prepared part or in an entry that is the whole transaction.
func (a *applier) reject(rec *record.Reject) {
	if a.part == nil {
		a.dead(&record.Dead{Settle: record.Settle(*rec), Reason: queue.Rejected})
		return
	}
	before := len(a.part.settled)
	a.settle((*record.Settle)(rec))
	for i := before; i < len(a.part.settled); i++ {
		a.part.settled[i].rejected = true
	}
}

// rollbackPart drops a part. Applied means that the log has it.
func (s *Shard) rollbackPart(now int64, p *preparedPart, applied bool) {
	for i := range p.enqueues {
		f := &p.enqueues[i]
		if p.live {
			f.queue.endEnqueue(&f.item)
		}
		if applied && f.item.Durable && !f.queue.closed {
			s.removeLive(f.item.Ref)
		}
	}
	for _, e := range p.delays {
		s.undelay(e.Value)
	}
	for _, e := range p.due {
		if p.live && !p.abandoned { // the goroutine that moves them tries again
			s.moving[e.Value] = e
		} else {
			s.delays.Add(e.Due, e.Value)
			s.announceDue()
		}
	}
	for _, g := range p.settled {
		if g.queue.closed {
			continue
		}
		if applied { // a replay of the log sees that it was returned
			g.item.Returned = true
			g.queue.state.Restore(g.item)
		} else {
			g.queue.state.UndoSettle(g.item)
		}
		s.resume(g.queue, now)
	}
}

func (s *Shard) resolvePart(now int64, id record.TransactionID, commits bool) {
	p := s.prepared[id]
	if p == nil {
		return
	}
	delete(s.prepared, id)
	if commits {
		s.commitPart(now, p)
	} else {
		s.rollbackPart(now, p, true)
	}
}
