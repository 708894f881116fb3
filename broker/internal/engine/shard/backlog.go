package shard

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/alarm"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/scratch"
)

// Every queue of some size has an alarm.Backlog, whose monitor evicts the queue when memory is short. The owner then only copies the
// messages that no log has into runs of a scratch.Set, and the monitor writes the runs. Each spilled item is one part of its run.
//
// A queue and its sub-queue share one set, since an item moves between them with its Ref. The queue pins the set until the queue ends,
// and so does each spilled dead letter on its way to an exchange.

// backlog is a Queue as the owner of its alarm.Backlog.
type backlog struct{ *Queue }

var _ alarm.Queue = backlog{}

// BacklogQueue returns the queue that a backlog belongs to.
func BacklogQueue(b *alarm.Backlog) *Queue { return b.Queue.(backlog).Queue }

// count brings the alarm.Backlog up to date.
func (q backlog) count(u alarm.Usage) {
	b := q.Backlog()
	if b == nil {
		if max(u.Stored, u.Transient+u.Index) < alarm.MinBacklog {
			return
		}
		b = q.host.memory.NewBacklog(q)
		q.changeWorkView(func(w *workView) { w.backlog = b })
	}
	b.Set(u)
}

// end follows the end of the queue.
func (q backlog) end() {
	q.Backlog().Close()
	if set := q.workView().spilled; set != nil {
		set.Unpin()
	}
}

// spilled returns the runs of the queue's spilled items; nil if it never had any. It is safe for concurrent use.
func (q *Queue) spilled() *scratch.Set { return q.family().workView().spilled }

// family returns the queue that has the scratch.Set.
func (q *Queue) family() *Queue {
	return cmp.Or(q.Parent(), q)
}

// Evict implements alarm.Queue.
func (q backlog) Evict(bytes int64, ended func()) {
	q.send(localStep(func(*Queue, int64) {
		defer ended()
		w := runWriter{queue: q.family(), room: bytes}
		done := q.Items().Evict(w.add)
		if pending := q.log.Dead.Pending(); pending != nil {
			done = pending.Evict(w.add) && done
		}
		w.endRun()
		q.limits().countMemory()
		if done {
			q.Backlog().Evicted()
		}
	}), noWait)
}

// errTooSlow ends a clean session whose backlog is full.
var errTooSlow = errcode.Errorf(errcode.TooMany, "the client does not keep up with its messages, which fill the share of a backlog: acknowledge them faster, or subscribe to fewer")

// OnStall implements alarm.Queue. The publishers of a session that ends with its connection do not wait for that end.
func (q backlog) OnStall() {
	if q.IsSession() && q.shard == nil {
		q.Session().Subscriber.Disconnect(errTooSlow)
	}
}

// A runWriter gathers the messages of an eviction into runs.
type runWriter struct {
	queue *Queue
	room  int64 // bytes that it may still take
	id    uint64
	data  []byte
	parts int
}

// add is a queue.SpillFunc.
func (w *runWriter) add(m *message.Message) (queue.Ref, bool) {
	if w.room <= 0 {
		return queue.Ref{}, false
	}
	if m.Size() >= minShared {
		return w.addAlone(m), true
	}
	if len(w.data)+m.Size() > scratch.RunBytes {
		w.endRun()
	}
	if w.parts == 0 {
		w.id = w.set().NewID()
	}
	at := len(w.data)
	w.data = m.AppendForPeer(w.data)
	w.parts++
	w.room -= int64(len(w.data) - at)
	return queue.SpilledAt(w.id, uint32(at)), true
}

const (
	// minShared is the size from which a message has a run to itself, which all its queues share.
	minShared = 16 << 10
	// maxShared is how many such runs a node remembers.
	maxShared = 4096
)

// sharedRuns has the runs of the large messages that were spilled last.
type sharedRuns struct {
	mu        sync.Mutex
	byMessage map[weak.Pointer[message.Message]]*scratch.Run // guarded by mu
}

func (w *runWriter) addAlone(m *message.Message) queue.Ref {
	set, shared, key := w.set(), &w.queue.host.store.sharedRuns, weak.Make(m)
	id := set.NewID()
	shared.mu.Lock()
	defer shared.mu.Unlock()
	if run := shared.byMessage[key]; run != nil && set.Share(id, run) {
		return queue.SpilledAt(id, 0)
	}
	if shared.byMessage == nil || len(shared.byMessage) >= maxShared {
		shared.byMessage = make(map[weak.Pointer[message.Message]]*scratch.Run)
	}
	data := m.AppendForPeer(collector.Bytes(ephemeral.MessageBytes(m)))
	shared.byMessage[key] = set.Add(id, data, 1)
	w.room -= int64(len(data))
	return queue.SpilledAt(id, 0)
}

func (w *runWriter) set() *scratch.Set {
	q := w.queue
	if q.spilled() == nil {
		var total *atomic.Int64
		if q.shard != nil {
			total = &q.host.store.unlogged
		}
		q.changeWorkView(func(w *workView) { w.spilled = q.host.store.Scratch().NewSet(total) })
	}
	return q.spilled()
}

func (w *runWriter) endRun() {
	if w.parts > 0 {
		w.queue.spilled().Add(w.id, w.data, w.parts)
		w.data, w.parts = nil, 0
	}
}

var errSpilled = errors.New("a message in a scratch file is damaged")

// readSpilled fills m with the message of a spilled item. The message aliases its run, which never changes. It is safe for concurrent use.
func (q *Queue) readSpilled(m *message.Message, ref queue.Ref) error {
	run, err := q.spilled().Read(ref.Run())
	if err != nil {
		return err
	}
	in := codec.NewReader(run[ref.At:], errSpilled)
	m.ReadFromPeer(&in, 0)
	m.Owned = len(run) <= 2*m.Size()
	return in.Err()
}

// releaseSpilled frees the disk space of the spilled items that have left for good.
func (q *Queue) releaseSpilled(from *queue.Queue) {
	if runs := from.Effects.TakeReleased(); len(runs) > 0 {
		q.spilled().Release(runs...)
	}
}

// unspill gives an item that has left its queue its message again, and frees its disk space. After an error the item has no message.
func (q *Queue) unspill(it *queue.Item) error {
	if !it.IsSpilled() {
		return nil
	}
	var m message.Message
	err := q.readSpilled(&m, it.Ref)
	q.spilled().Release(it.Ref.Run())
	it.Ref = queue.Ref{}
	if err != nil {
		q.reportLost(err)
		return err
	}
	it.Message = m.Clone()
	return nil
}

// reportLost logs that a spilled message cannot be read. No other copy exists.
func (q *Queue) reportLost(err error) {
	if st := q.host.store; st.unreadable.due(st.Now()) {
		st.Logger().Error("transient messages cannot be read back from the disk, and are lost", "vhost", q.host.Name(), "queue", q.name, "error", err)
	}
}

// pinned returns letters that begin an attempt, whose spilled messages must outlast the queue. unspillLetters follows.
func (q DeadLetters) pinned(letters []deadletter.Letter) []deadletter.Letter {
	for i := range letters {
		if letters[i].IsSpilled() {
			q.spilled().Pin()
		}
		if q.shard != nil {
			letters[i].Deposals = q.shard.deposals.Load()
		}
	}
	return letters
}

// unspillLetters reads the spilled messages of some letters. A letter whose message is lost is done with.
func (q DeadLetters) unspillLetters(letters []deadletter.Letter) {
	for i := range letters {
		l := &letters[i]
		if l.IsSpilled() {
			q.unspill(&l.Item) //nolint:errcheck // it is logged
			q.spilled().Unpin()
		}
		if !l.Durable && l.Message == nil {
			l.Err = nil
		}
	}
}
