package shard

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A Settlement ends deliveries with a transaction.
type Settlement struct {
	Queue    *Queue
	Consumer *queue.Consumer // nil if there are no Ranges
	Outcome  queue.Outcome
	Ranges   []queue.Range
	Locks    []queue.Token
	Ready    []uint64 // IDs of items that no consumer has; the transaction fails if one is gone

	due []queue.Item // scheduled items that are withdrawn already, and that the part enqueues anew
}

// withdraw takes the items of the settlement from their queue.
func (s *Settlement) withdraw(now int64) []queue.Item {
	items := s.due
	for _, r := range s.Ranges {
		items = append(items, s.Consumer.Withdraw(r.From, r.To)...)
	}
	for _, t := range s.Locks {
		items = append(items, s.Queue.Items().WithdrawLocked(now, t)...)
	}
	for _, id := range s.Ready {
		items = append(items, s.Queue.Items().WithdrawReady(id)...)
	}
	return items
}

// Settlement returns the settlement of some of the consumer's deliveries.
func (c *Consumer) Settlement(o queue.Outcome, ranges []queue.Range) Settlement {
	return Settlement{Queue: c.queue, Consumer: c.state, Outcome: o, Ranges: ranges}
}

// Part is the part of a transaction in one shard.
type Part struct {
	Items  []Enqueue
	Delays []Enqueue    // messages that wait in the shard for their time; it takes over their count, whatever the outcome
	Due    []DueMessage // delayed messages of the shard that are due
	// IsMove: the part moves delayed messages. A message that a full queue refuses goes to its sub-queue, and the rest continues.
	IsMove bool
	// IgnoreLimits: queues accept the messages however full they are.
	IgnoreLimits bool

	mayRepeat bool // its messages were in their queues before, and are no duplicates
}

// Bytes returns the size of the part's messages.
func (p *Part) Bytes() (n int64) {
	for _, list := range [...][]Enqueue{p.Items, p.Delays} {
		for items := range byMessage(list) {
			n += int64(items[0].Message.Size())
		}
	}
	return n
}

// Add adds messages to Items or to Delays.
func (p *Part) Add(items []Enqueue) {
	for _, it := range items {
		if it.Delay != nil {
			p.Delays = append(p.Delays, it)
		} else {
			p.Items = append(p.Items, it)
		}
	}
}

// A PartOp writes a part of a transaction, or the whole transaction if it has one part.
type PartOp struct {
	Part    *Part
	Settle  []Settlement
	Prepare *state.Part  // with the transaction's id and coordinator; nil when the part is the whole transaction
	Done    chan<- error // gets the outcome, also when the store stops

	admitted int64 // when its locks were valid
}

// Size is above zero, so that the part waits while the inbox is full.
func (o *PartOp) Size() int64 { return 1 }

// Abandon fails the part, as the shard stops.
func (o *PartOp) Abandon() { o.Refuse(errcode.ErrClosed) }

// Refuse fails a part that was not written.
func (o *PartOp) Refuse(err error) {
	UncountDelays(o.Part.Delays)
	o.Done <- err
}

// Run writes the part as an entry of its own.
func (o *PartOp) Run(s *Shard, now int64) {
	if err := o.Admit(s); err != nil {
		o.Refuse(err)
		return
	}
	s.Propose(now)
	o.Write(s, now)
}

// Write proposes an admitted part.
func (o *PartOp) Write(s *Shard, now int64) {
	p := o.Prepare
	if p == nil {
		p = &state.Part{}
	}
	p.Proposed = true
	for _, d := range o.Part.Due {
		if !d.host.Deleted() {
			p.Due = append(p.Due, d.entry)
		}
	}
	o.dropDeletedDelays()
	o.settle(s, p)
	entry, _ := s.Write(now, journal.Always)
	if o.Prepare != nil {
		*entry = record.AppendPrepare(*entry, p.ID, p.Coordinator, o.countRecords(p))
	}
	o.writeSettled(s, now, p)
	o.writeEnqueues(s, now, p)
	a := &prepareAction{part: p, prepare: o.Prepare != nil, done: o.Done}
	for _, it := range o.Part.Delays {
		a.delayed = append(a.delayed, state.ProposedDelay{Record: s.writeDelay(now, journal.Always, it), Host: it.Delay.Host})
	}
	o.writeSeen(now, p)
	s.OnEnqueue(a)
	s.Propose(now)
}

// dropDeletedDelays leaves out the delayed messages of a deleted virtual host.
func (o *PartOp) dropDeletedDelays() {
	o.Part.Delays = slices.DeleteFunc(o.Part.Delays, func(it Enqueue) bool {
		deleted := it.Delay.Host.Deleted()
		if deleted {
			it.Delay.Host.CountDelayed(-1)
		}
		return deleted
	})
}

// checkLeader checks that the shard leads, and has done so since the caller got the deliveries and due messages of the part.
func (o *PartOp) checkLeader(s *Shard) error {
	for _, d := range o.Part.Due {
		if !s.Replica.Delays.IsMoving(d.entry.Value) && !d.host.Deleted() {
			return ErrNotMoving
		}
	}
	err := s.CheckLeader()
	for _, settlement := range o.Settle {
		isLost := func(t queue.Token) bool { return !settlement.Queue.Items().IsLocked(o.admitted, t) }
		switch {
		case err != nil:
		case settlement.Consumer != nil && settlement.Consumer.Revoked.Load():
			err = ErrRevoked
		case !settlement.Queue.log.Closed && slices.ContainsFunc(settlement.Locks, isLost):
			err = shardrpc.ErrLockLost
		case slices.ContainsFunc(settlement.Ready, func(id uint64) bool { return !settlement.Queue.Items().IsReady(id) }):
			err = ErrNotMoving
		}
	}
	return err
}

// Admit checks whether the shard can write the part, and whether the queues have room. It removes the items without a queue, which a
// forwarded part has for queues that were deleted meanwhile.
func (o *PartOp) Admit(s *Shard) error {
	o.admitted = s.store.Now()
	if err := o.checkLeader(s); err != nil {
		return err
	}
	if err := o.dropDuplicates(o.admitted); err != nil {
		return err
	}
	if !o.Part.IgnoreLimits && slices.ContainsFunc(o.Part.Items, memberHasLeft) {
		return ErrMemberLeft // the next attempt chooses another member
	}
	o.Part.Items = slices.DeleteFunc(o.Part.Items, func(it Enqueue) bool { return it.Queue == nil })
	if o.Part.IgnoreLimits {
		return nil
	}
	if o.Part.IsMove {
		return o.admitMove(s)
	}
	room := 0 // how many items fit
	for ; room < len(o.Part.Items); room++ {
		it := o.Part.Items[room]
		if accepts(it) && it.Queue.limits().full(it.Message) {
			break
		}
		it.addInFlight()
	}
	for _, it := range o.Part.Items[:room] {
		it.removeInFlight()
	}
	if room < len(o.Part.Items) {
		q := o.Part.Items[room].Queue
		return ErrTransactionFull(q, q.sealed)
	}
	return nil
}

// admitMove finds a place in the log for the messages that full queues refuse: the sub-queue, or the queue itself if they become its dead
// letters. While members of the cluster know no deliveries to sub-queues, the queue takes them beyond its limit.
func (o *PartOp) admitMove(s *Shard) error {
	for _, it := range o.Part.Items {
		if it.Queue.sealed { // the move is tried again when the outcome is known
			return errcode.Errorf(errcode.Unavailable, "queue '%s' is being deleted", it.Queue.name)
		}
	}
	for i := range o.Part.Items {
		it := &o.Part.Items[i]
		if q := it.Queue; accepts(*it) && q.limits().full(it.Message) {
			s.store.Stats().Refused.Add(1)
			it.sheds = q.limits().deadLettersRefused()
			if !it.sheds && s.countsFates() {
				it.Queue, it.QoS = q.subQueueNow(), record.Burial(it.QoS, queue.MaxLen)
			}
		}
		it.addInFlight()
	}
	for _, it := range o.Part.Items {
		it.removeInFlight()
	}
	return nil
}

// settle withdraws the deliveries from their consumers. Durable ones stay in their queues' settling until the log
// has the entry: a checkpoint before that holds them.
func (o *PartOp) settle(s *Shard, p *state.Part) {
	for _, settlement := range o.Settle {
		q := settlement.Queue
		if q.log.Closed {
			continue
		}
		for _, it := range settlement.withdraw(o.admitted) {
			if it.Durable && it.Message != nil {
				s.store.bodies.Add(-int64(it.Size))
				it.Message = nil
			}
			p.Settled = append(p.Settled, state.SettledItem{
				Queue: &q.log, Item: it, Rejected: settlement.Outcome == queue.Reject, Fate: settlement.Outcome.Fate(), Stays: settlement.due != nil,
			})
		}
		q.Touch()
	}
	slices.SortFunc(p.Settled, func(a, b state.SettledItem) int {
		return cmp.Or(cmp.Compare(a.Queue.ID, b.Queue.ID), cmp.Compare(a.Item.ID, b.Item.ID))
	})
	p.EachSettlement(func(q *state.Queue, items []queue.Item, _ bool) { q.Settling.Add(items) })
	if s.countsFates() {
		p.Counts = countsOf(p.Settled)
	}
}

// countsOf returns the records that count the durable items which a part settles for good.
func countsOf(settled []state.SettledItem) (counts []record.Count) {
	for i := range settled {
		it := &settled[i]
		if it.Rejected || it.Stays || !it.Item.Durable {
			continue
		}
		if n := len(counts); n == 0 || counts[n-1].Queue != it.Queue.ID || counts[n-1].Fate != it.Fate {
			counts = append(counts, record.Count{Queue: it.Queue.ID, Fate: it.Fate})
		}
		counts[len(counts)-1].Messages++
	}
	return counts
}

// countRecords returns how many records the part has.
func (o *PartOp) countRecords(p *state.Part) (n int) {
	p.EachSettlement(func(*state.Queue, []queue.Item, bool) { n++ })
	o.eachMessage(func([]Enqueue) { n++ })
	n += len(o.Part.Delays) + len(p.Counts)
	if len(p.Due) > 0 {
		n++
	}
	return n
}

func (o *PartOp) writeSettled(s *Shard, now int64, p *state.Part) {
	p.EachSettlement(func(q *state.Queue, items []queue.Item, rejected bool) {
		entry, _ := s.Write(now, journal.Always)
		if rejected {
			*entry = record.AppendReject(*entry, q.ID, items)
		} else {
			*entry = record.AppendSettle(*entry, q.ID, items)
		}
	})
	for _, c := range p.Counts {
		entry, _ := s.Write(now, journal.Always)
		*entry = record.AppendCount(*entry, c)
	}
	if len(p.Due) > 0 {
		entry, _ := s.Write(now, journal.Always)
		*entry = record.BeginDue(*entry, p.Due[0].Value.Host.Name(), len(p.Due))
		for _, e := range p.Due {
			*entry = record.AppendDelayed(*entry, e.Due, e.Value.Ref)
		}
	}
}

// eachMessage calls fn for each message that a queue takes. A part costs an fsync anyway, so its transient messages are logged too.
func (o *PartOp) eachMessage(fn func([]Enqueue)) {
	for items := range byMessage(o.Part.Items) {
		if slices.ContainsFunc(items, accepts) {
			fn(items)
		}
	}
}

// accepts reports whether the queue takes messages; a deleted queue counts as one that never existed.
func accepts(it Enqueue) bool { return it.Queue != nil && it.Queue.takesMessages() }

// needsMember reports whether a message comes by a shared subscription with QoS 1 or 2, so that it must not end with its session.
func needsMember(it Enqueue) bool {
	return it.QoS&record.FlagShared != 0 && it.QoS != record.FlagShared
}

// memberHasLeft reports whether a message needs another member of its shared subscription.
func memberHasLeft(it Enqueue) bool { return needsMember(it) && !accepts(it) }

func (o *PartOp) writeEnqueues(s *Shard, now int64, p *state.Part) {
	o.eachMessage(func(items []Enqueue) {
		first := len(p.Enqueues)
		for _, it := range items {
			if accepts(it) {
				p.Enqueues = beginEnqueue(p.Enqueues, now, &it)
			}
		}
		s.writeEnqueue(now, journal.Always, items[0].Message, p.Enqueues[first:])
	})
}

// prepareAction keeps a part until its decision, or commits it when it is the whole transaction.
type prepareAction struct {
	part    *state.Part
	delayed []state.ProposedDelay
	prepare bool
	done    chan<- error
}

func (a *prepareAction) Commit(s *Shard, now int64, index uint64) {
	s.Replica.Transactions.ApplyProposed(now, index, a.part, a.delayed, a.prepare)
	a.done <- nil
}

func (a *prepareAction) Fail(s *Shard, err error) {
	s.Replica.Transactions.Withdraw(s.store.Now(), a.part)
	for i := range a.delayed {
		a.delayed[i].Host.CountDelayed(-1)
	}
	a.done <- Unavailable(err)
}

// ErrUnknownOutcome is in the error of a request whose records another leader may still commit.
var ErrUnknownOutcome = raftgroup.ErrUnknownOutcome

// ErrAborted is the error of a transaction that was aborted before its decision.
var ErrAborted = errcode.Errorf(errcode.Unavailable, "transaction took too long and was rolled back")

// AdmitDecision checks that no abort precedes a decide that is written now. An abort is forgotten some time after the shard's own part
// was rolled back.
func (s *Shard) AdmitDecision(id record.TransactionID) error {
	if p := s.Replica.Transactions.Prepared[id]; (p == nil || s.Replica.Transactions.IsAborted(id)) && !bugs.DecideAfterAbort {
		return ErrAborted
	}
	return nil
}

// AdmitAbort has an abort that is about to be written precede any later decision. It is a RecordOp.Admit that refuses nothing.
func (s *Shard) AdmitAbort(id record.TransactionID) error {
	s.Replica.Transactions.Aborting[id] = true
	return nil
}
