package shard

import (
	"crypto/sha256"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A queue with a duplicate window drops a message whose ID it has seen, and confirms it like any other. That confirmation stands for the
// first copy, so a message is dropped only if the first copy cannot fail alone: it is committed, or in an entry that the log has accepted,
// or in the entry that is being built, with which the confirmation fails. While the first copy is in an undecided transaction, the
// second is refused, and its publisher tries again.

// duplicates has the IDs that are on their way to the log. The shard's goroutine owns it.
type duplicates struct {
	pending  map[seenKey]*seenAction
	open     *seenAction // of the entry that is being built; nil if that has no IDs
	proposed *seenAction // of the entry that is being proposed, likewise
}

type seenKey struct {
	queue uint64
	hash  record.IDHash
}

// seenAction applies the IDs of one entry.
type seenAction struct {
	records   []record.Seen
	refused   bool // the log has refused the entry; Fail follows the entries before it
	undecided bool // the entry prepares a transaction
}

// ErrUndecided refuses a message whose first copy is in a prepared transaction.
var ErrUndecided = errcode.Errorf(errcode.Unavailable, "a message with the same ID is part of a transaction that is not decided yet: send it again")

// detectsDuplicates reports whether the queue has a duplicate window.
func (q *Queue) detectsDuplicates() bool { return q.work != nil && q.work.DuplicateWindow > 0 }

// keyOf returns the key of a message in a queue with a duplicate window, and false if the message has no ID.
func (q *Queue) keyOf(m *message.Message) (k seenKey, ok bool) {
	id := q.host.store.Options.Keys.ID(m)
	if len(id) == 0 {
		return k, false
	}
	sum := sha256.Sum256(id)
	return seenKey{q.log.ID, record.IDHash(sum[:len(k.hash)])}, true
}

// isDuplicate reports whether the queue drops a message with a key. With an error it refuses the message.
func (q *Queue) isDuplicate(now int64, k seenKey) (bool, error) {
	if seen, err := q.hasSeen(now, k); seen || err != nil {
		return seen, err
	}
	return false, q.host.memory.CheckStates(state.SeenBytes, "an ID in the duplicate window")
}

// hasSeen reports whether the queue has had a message with a key. It returns ErrUndecided if that depends on a transaction.
func (q *Queue) hasSeen(now int64, k seenKey) (bool, error) {
	s := q.shard
	if a := s.duplicates.pending[k]; a != nil && a.undecided && !a.refused {
		return false, ErrUndecided
	} else if a != nil && !a.refused {
		return true, nil
	}
	item, seen := q.log.Seen.Find(now, k.hash)
	if seen && s.Replica.Transactions.IsPrepared(&q.log, item) {
		return false, ErrUndecided
	}
	return seen, nil
}

// writeSeen writes the ID of a new item. It must not be called between the records of a part.
func (q *Queue) writeSeen(now int64, k seenKey, item uint64, window int64) *seenAction {
	s := q.shard
	d := &s.duplicates
	if d.open == nil {
		d.open = new(seenAction)
		s.OnCommit(d.open)
	}
	if d.pending == nil {
		d.pending = make(map[seenKey]*seenAction)
	}
	a := d.open
	a.records = append(a.records, record.Seen{Queue: k.queue, Item: item, Hash: k.hash, Until: now + window})
	d.pending[k] = a
	entry, _ := s.Write(now, q.durability)
	*entry = record.Append(*entry, &a.records[len(a.records)-1])
	s.SetHasMessages()
	return a
}

func (a *seenAction) Commit(s *Shard, now int64, index uint64) {
	for i := range a.records {
		s.Replica.ApplyProposed(now, index, nil, &a.records[i])
	}
	a.Fail(s, nil)
}

func (a *seenAction) Fail(s *Shard, _ error) {
	d := &s.duplicates
	for _, r := range a.records {
		if k := (seenKey{r.Queue, r.Hash}); d.pending[k] == a {
			delete(d.pending, k)
		}
	}
	if d.open == a {
		d.open = nil
	}
}

// dropsDuplicate reports whether a message does not go to its queue, which has a duplicate window. Otherwise it writes the message's ID
// for the queue's next item.
func (a *enqueueAction) dropsDuplicate(now int64, e *Enqueue) bool {
	q := e.Queue
	k, ok := q.keyOf(e.Message)
	if !ok {
		return false
	}
	switch duplicate, err := q.isDuplicate(now, k); {
	case err != nil:
		a.reply.Refuse(q, e.Token, err)
	case duplicate:
		a.dropDuplicate(e)
	default:
		if !q.limits().fullFor(e.Message, e.QoS) {
			q.writeSeen(now, k, q.nextID(), q.work.DuplicateWindow)
		}
		return false
	}
	return true
}

// dropDuplicate has a message confirmed with the entry, without storing it.
func (a *enqueueAction) dropDuplicate(e *Enqueue) {
	e.Queue.host.store.Stats().Duplicates.Add(1)
	a.duplicates = append(a.duplicates, *e)
}

// dropDuplicates removes the duplicates from a part.
func (o *PartOp) dropDuplicates(now int64) (err error) {
	var own map[seenKey]bool
	o.Part.Items = slices.DeleteFunc(o.Part.Items, func(it Enqueue) bool {
		if !accepts(it) || err != nil {
			return false
		}
		var k seenKey
		var ok, duplicate bool
		if it.Queue.detectsDuplicates() {
			if k, ok = it.Queue.keyOf(it.Message); ok {
				duplicate, err = it.Queue.isDuplicate(now, k)
			}
		} else if s, isSend := o.dueSendOf(it.Queue, it.Message); isSend {
			_, _, k = s.keys()
			ok = true
			duplicate, err = it.Queue.hasSend(now, s)
		}
		if !ok {
			return false
		}
		if duplicate || own[k] {
			it.Queue.host.store.Stats().Duplicates.Add(1)
			return true
		}
		if own == nil {
			own = make(map[seenKey]bool)
		}
		own[k] = true
		return false
	})
	return err
}

// writeSeen writes the IDs of a part's messages behind its records. A rollback removes them again.
func (o *PartOp) writeSeen(now int64, p *state.Part) {
	for i := 0; i < len(p.Enqueues) && !o.Part.mayRepeat; i++ {
		it, q := &p.Enqueues[i].Item, QueueOf(p.Enqueues[i].Queue)
		if !it.Durable && o.Prepare != nil { // a replay of the rollback would not know the item
			continue
		}
		if q.detectsDuplicates() {
			if k, ok := q.keyOf(it.Message); ok {
				q.writeSeen(now, k, it.ID, q.work.DuplicateWindow).undecided = o.Prepare != nil
			}
		} else if s, ok := o.dueSendOf(q, it.Message); ok && q.hasRoomForSend() {
			_, _, k := s.keys()
			q.writeSeen(now, k, it.ID, sendMillis).undecided = o.Prepare != nil
		}
	}
}

const (
	// forgetMillis is how long an ID stays beyond its window, so that one record forgets many.
	forgetMillis = 1000
	// maxForgotten is about how many IDs one record forgets.
	maxForgotten = 1 << 14
)

// forgetTime returns when forgetSeen has work; zero is never.
func (q *Queue) forgetTime() int64 {
	switch end := q.log.Seen.End(0); {
	case end == 0 || q.work != nil && q.work.forgetting:
		return 0
	case q.hasTooManySends():
		return 1
	default:
		return end + forgetMillis
	}
}

// forgetSeen has the log forget the IDs whose window has ended, and the oldest sends if there are too many.
func (q *Queue) forgetSeen(now int64) {
	if at := q.forgetTime(); at == 0 || at > now {
		return
	}
	q.working().forgetting = true
	before := now
	if q.hasTooManySends() {
		before = q.log.Seen.End(min(q.log.Seen.Len()-keptSends, maxForgotten)) + 1
	} else if end := q.log.Seen.End(maxForgotten); end != 0 {
		before = min(now, end+1)
	}
	(&RecordOp{Records: []record.Record{&record.ForgetSeen{Queue: q.log.ID, Before: before}}, Durability: q.durability, Done: func(error) {
		q.work.forgetting = false
		q.Touch()
	}}).Run(q.shard, now)
}
