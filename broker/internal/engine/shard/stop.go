package shard

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// An orderly stop of a standalone node logs the unlogged messages of its durable queues; see unlogged.go. They keep
// their IDs, and thus their places among the persistent ones. The shard applies these entries from their bytes, as the next start does.

// The stop waits up to deadLetterTimeout for the dead letters that are on their way to other queues, and up to roomTimeout for room in
// the journal. It looks again after each stopInterval.
const (
	deadLetterTimeout = 5 * time.Second
	roomTimeout       = 5 * time.Second
	stopInterval      = time.Millisecond
)

// StoreTransient writes the transient messages of durable queues to the log. No client may be connected.
// The queues deliver nothing afterwards.
func (st *Store) StoreTransient() {
	if st.logsAll || !st.serving {
		return
	}
	st.stopping.Store(true)
	st.holdQueues()
	for _, s := range st.shards {
		var queues []*Queue
		s.Ask(func(s *Shard) {
			queues = slices.DeleteFunc(slices.Collect(s.Queues), func(q *Queue) bool { return q.held == 0 && q.spilled() == nil })
		})
		w := stopWriter{shard: s}
		for _, q := range queues {
			w.storeQueue(q)
		}
		w.flush()
		if w.lost > 0 {
			st.Logger().Error("cannot store transient messages at the stop: they are lost", "shard", s.Number(), "messages", w.lost, "error", w.err)
		}
	}
}

// holdQueues lets no further message die, and waits for those that have died.
func (st *Store) holdQueues() {
	deadline := time.Now().Add(deadLetterTimeout)
	for moving := true; moving && time.Now().Before(deadline); {
		moving = false
		for _, s := range st.shards {
			s.Ask(func(s *Shard) {
				for q := range s.Queues {
					q.Items().OnHold = true
					moving = moving || q.log.Dead.HasTransientOnTheWay()
				}
			})
		}
		if moving {
			time.Sleep(stopInterval)
		}
	}
}

// A stopWriter writes the messages of one shard, and waits for one entry at a time.
type stopWriter struct {
	shard   *Shard
	writers []func(now int64) // of the next entry, one for each message
	bytes   int
	lost    int
	err     error
}

func (w *stopWriter) add(size int, write func(now int64)) {
	if w.bytes+size > commit.MaxEntry {
		w.flush()
	}
	w.writers, w.bytes = append(w.writers, write), w.bytes+size
}

func (w *stopWriter) storeQueue(q *Queue) {
	w.storeItems(q, q.Items, func(now int64, it *queue.Transient) { q.writeTransient(now, it) })
	w.storeItems(q, q.log.Dead.Pending, func(now int64, it *queue.Transient) {
		entry := q.writeTransient(now, it)
		*entry = record.AppendDead(*entry, q.log.ID, queue.DeathReason(it.Priority), []queue.Item{it.Item})
	})
}

// storeItems takes the transient items out of a part of a queue, which may be nil. It reads spilled messages for one entry at a time.
func (w *stopWriter) storeItems(q *Queue, part func() *queue.Queue, write func(now int64, it *queue.Transient)) {
	var taker *queue.TransientTaker
	q.do(func(*Queue, int64) {
		if items := part(); items != nil {
			taker = items.TakeTransient()
		}
	})
	for more := taker != nil; more; {
		var items []queue.Transient
		q.do(func(*Queue, int64) { items = taker.Next() })
		for _, it := range items {
			if err := q.readTransient(&it); err != nil {
				w.lost, w.err = w.lost+1, cmp.Or(w.err, err)
				continue
			}
			w.add(int(it.Size)+len(it.Annotations), func(now int64) { write(now, &it) })
		}
		more = len(items) > 0
	}
}

// readTransient gives a spilled item its message. It frees the disk space unless the item stays with its consumer.
func (q *Queue) readTransient(t *queue.Transient) (err error) {
	if !t.Stays || !t.IsSpilled() {
		return q.unspill(&t.Item)
	}
	t.Message, err = q.read(&t.Item)
	t.Ref = queue.Ref{}
	return err
}

// writeTransient writes the records that restore an item, and returns their entry.
func (q *Queue) writeTransient(now int64, t *queue.Transient) *[]byte {
	p := []state.ProposedItem{{Queue: &q.log, Item: t.Item}}
	p[0].Item.SetFlag(queue.Deferred, false)
	q.shard.writeEnqueue(now, journal.Always, t.Message, p)
	entry, _ := q.shard.Write(now, journal.Always)
	if t.Returned {
		returned := []queue.Return{{ID: t.ID, Count: t.Count, Annotations: t.Annotations}}
		*entry = record.AppendAnnotations(record.AppendReturn(*entry, q.log.ID, returned), q.log.ID, returned)
	}
	if t.Due != 0 {
		*entry = record.Append(*entry, &record.SetAside{Queue: q.log.ID, Items: []queue.Aside{{ID: t.ID, Due: t.Due}}})
	}
	return entry
}

// flush writes the added messages as an entry of their own.
func (w *stopWriter) flush() {
	if len(w.writers) == 0 {
		return
	}
	a, hasRoom := &replayAction{done: make(chan error, 1)}, w.awaitRoom()
	ran := w.shard.Ask(func(s *Shard) {
		now := s.store.Now()
		s.Propose(now)
		for _, write := range w.writers {
			write(now)
		}
		entry, _ := s.Write(now, journal.Always)
		a.entry = bytes.Clone(*entry)
		s.OnCommit(a)
		if hasRoom { // otherwise an essential entry would wait for space, and the stop with it
			s.SetEssential()
		}
		s.Propose(now)
	})
	err := raftgroup.ErrNotLeading
	if ran {
		err = <-a.done
	}
	if err != nil {
		w.lost, w.err = w.lost+len(w.writers), cmp.Or(w.err, err)
	}
	w.writers, w.bytes = nil, 0
}

// awaitRoom reports whether the journal can take the next entry. On a full disk, the entry may use the whole reserve, since no append
// follows the stop. A checkpoint or a compaction may have borrowed that reserve for a moment.
func (w *stopWriter) awaitRoom() bool {
	j, needed := w.shard.store.Journal(), int64(w.bytes+len(w.writers)*message.Overhead)
	hasRoom := func() bool { return j.CheckSpace() == nil || j.SpaceWhenFull() >= int64(j.Stats().Waiting)+needed }
	for deadline := time.Now().Add(roomTimeout); !hasRoom(); time.Sleep(stopInterval) {
		if w.err != nil || time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// A replayAction applies its entry like one of another process.
type replayAction struct {
	entry []byte
	done  chan error
}

func (a *replayAction) Commit(s *Shard, _ int64, index uint64) {
	s.Replica.Replay(raftgroup.Entry{Index: index, Data: a.entry})
	a.done <- nil
}

func (a *replayAction) Fail(_ *Shard, err error) { a.done <- err }
