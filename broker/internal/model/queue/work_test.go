package queue

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// TestWorkAgainstModel plays random operations on a work queue. After each one it compares the state of every item with a model, and
// with a replica that has only seen what goes to the log.
func TestWorkAgainstModel(t *testing.T) {
	playRounds(t, seed.Rounds[uint64](8), func(r *rand.Rand, round uint64) { newWorkshop(t, r, round%2 == 1).play() })
}

const modelLock, modelRetryMin, modelRetryMax, modelGroups = 100, 20, 70, 5

// A job is the model of an item.
type job struct {
	state    State
	key      uint64
	count    uint32
	due      int64 // of its schedule, its retry or its lock; zero for a lock that ends with its group's
	deferred bool
	token    Token
	worker   *worker // nil if it is not delivered, or has outlived its consumer
}

// A worker is the model of a consumer. One with a secret has locked the group with its key.
type worker struct {
	*Consumer
	key, secret uint64
	until       int64
}

type workshop struct {
	*testing.T
	rand           *rand.Rand
	queue, replica *Queue
	exclusive      bool
	now            int64
	jobs           map[uint64]*job
	workers        []*worker
	lost           []Token
}

func newWorkshop(t *testing.T, r *rand.Rand, exclusive bool) *workshop {
	o := Options{NoDeadLetter: true, Work: &WorkOptions{LockMillis: modelLock, RetryMin: modelRetryMin, RetryMax: modelRetryMax, RetriesFailed: true, ExclusiveGroups: exclusive}}
	w := &workshop{T: t, rand: r, queue: New(o), replica: New(o), exclusive: exclusive, now: 1, jobs: map[uint64]*job{}}
	w.queue.Sources = &Sources{Now: func() int64 { return w.now }, Secret: r.Uint64}
	return w
}

func (w *workshop) play() {
	operations := []func(){w.publish, w.publish, w.schedule, w.cancel, w.join, w.leave, w.settle, w.settle, w.settle, w.renew, w.settleLate, w.takeDeferred, w.discard, w.wait}
	for step := 0; step < 400 && !w.Failed(); step++ {
		operations[w.rand.IntN(len(operations))]()
		w.pump()
		w.check()
	}
	for len(w.workers) > 0 {
		w.leave()
	}
	w.now += 10 * modelLock
	w.queue.Pump(w.now)
	w.queue.Purge(math.MaxUint64, math.MaxInt)
	if n, bytes := w.queue.asideSize(); n != 0 || bytes != 0 || w.queue.Unacked() != 0 || w.queue.Deadline() != 0 || len(w.queue.GroupKeys(0, 0, 1)) != 0 {
		w.Errorf("an emptied queue has %d items aside with %d bytes, %d unacked, the deadline %d and the groups %v", n, bytes, w.queue.Unacked(), w.queue.Deadline(), w.queue.GroupKeys(0, 0, 9))
	}
}

// pick returns a random job in a state; nil if there is none.
func (w *workshop) pick(s State) (uint64, *job) {
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(w.jobs)), func(id uint64) bool { return w.jobs[id].state != s })
	if len(ids) == 0 {
		return 0, nil
	}
	id := ids[w.rand.IntN(len(ids))]
	return id, w.jobs[id]
}

func (w *workshop) add(due int64) {
	it := Item{Message: &message.Message{Payload: []byte("x"), Owned: true}, Size: 1, Durable: true, Expiry: due, Flags: flagged(Scheduled, due != 0)}
	j := &job{due: due}
	if due != 0 {
		j.state = StateScheduled
	}
	if w.exclusive {
		it.Key = 1 + w.rand.Uint64N(modelGroups)
	}
	j.key, it.ID = it.Key, w.queue.NextID()
	w.jobs[it.ID] = j
	w.replica.Restore(it)
	w.queue.Enqueue(w.now, &it)
}

func (w *workshop) publish()  { w.add(0) }
func (w *workshop) schedule() { w.add(w.now + 1 + w.rand.Int64N(300)) }

func (w *workshop) cancel() {
	id, j := w.pick(State(w.rand.IntN(5)))
	if j == nil {
		return
	}
	if got := w.queue.Cancel(id); got != (j.state == StateScheduled) {
		w.Errorf("Cancel of an item that is %s = %t", j.state, got)
	} else if got {
		delete(w.jobs, id)
	}
}

func (w *workshop) discard() {
	if id, j := w.pick([]State{StateReady, StateRetrying, StateDeferred}[w.rand.IntN(3)]); j != nil {
		if delete(w.jobs, id); !w.queue.Discard(id) {
			w.Errorf("Discard does not find an item that is %s", j.state)
		}
	}
}

// owner returns the worker that has a group; nil for none.
func (w *workshop) owner(key uint64) *worker {
	for _, k := range w.workers {
		if k.key == key {
			return k
		}
	}
	for _, j := range w.jobs {
		if j.key == key && j.worker != nil {
			return j.worker
		}
	}
	return nil
}

func (w *workshop) join() {
	if len(w.workers) > 3 {
		return
	}
	k, o := new(worker), ConsumerOptions{Limit: 1 + w.rand.IntN(4), Locks: !w.exclusive}
	if w.exclusive && w.rand.IntN(3) > 0 {
		k.key, k.secret = 1+w.rand.Uint64N(modelGroups), w.rand.Uint64()
		k.until = w.queue.LockGroup(w.now, k.key, k.secret)
		if free := w.owner(k.key) == nil; free != (k.until == w.now+modelLock) {
			w.Errorf("LockGroup = %d at %d, and the group is free: %t", k.until, w.now, free)
		}
		if k.until == 0 {
			return
		}
		o.Group, o.Locks = k.secret, true
	}
	o.Owner = k
	k.Consumer = w.queue.AddConsumer(o)
	w.workers = append(w.workers, k)
}

func (w *workshop) leave() {
	if len(w.workers) > 0 {
		k := w.workers[w.rand.IntN(len(w.workers))]
		k.Remove(Release)
		w.remove(k, Release)
	}
}

// remove is the model of a consumer's end: locks outlive it unless they belong to a group.
func (w *workshop) remove(k *worker, o Outcome) {
	w.workers = slices.DeleteFunc(w.workers, func(other *worker) bool { return other == k })
	for id, j := range w.jobs {
		if j.worker == k {
			if j.worker = nil; w.exclusive {
				w.back(id, o)
			}
		}
	}
}

// back is the model of a settlement.
func (w *workshop) back(id uint64, o Outcome) {
	j := w.jobs[id]
	w.lost = append(w.lost, j.token)
	if j.state, j.worker, j.due = StateReady, nil, 0; o == Fail || o == Defer {
		j.count++
	}
	switch j.deferred = j.deferred || o == Defer; {
	case o == Accept || o == Reject:
		delete(w.jobs, id)
	case j.deferred:
		j.state = StateDeferred
	case o == Fail:
		j.state, j.due = StateRetrying, w.now+min(modelRetryMin*int64(j.count), modelRetryMax)
	}
}

func (w *workshop) settle() {
	if id, j := w.pick(StateDelivered); j != nil {
		o := []Outcome{Accept, Accept, Reject, Release, Fail, Defer}[w.rand.IntN(6)]
		if !w.queue.SettleLock(w.now, j.token, o, nil) {
			w.Errorf("the lock of item %d is lost at %d, before %d", id, w.now, j.due)
		}
		w.back(id, o)
	}
	if len(w.lost) > 0 {
		if t := w.lost[w.rand.IntN(len(w.lost))]; w.queue.SettleLock(w.now, t, Accept, nil) || w.queue.Renew(w.now, t) != 0 {
			w.Errorf("an old token of item %d works", t.ID)
		}
	}
}

// settleLate repeats what another node does for a consumer that has not learned of the end of a lock. Nothing may change.
func (w *workshop) settleLate() {
	if len(w.lost) == 0 {
		return
	}
	id := w.lost[w.rand.IntN(len(w.lost))].ID
	run := Run{Tag: 1, ID: id, Length: 1}
	if w.queue.SettleRun(nil, run, Accept, nil) {
		w.Errorf("item %d is accepted after the end of its lock", id)
	}
	if j := w.jobs[id]; j != nil && j.count > 0 {
		c := w.queue.AddConsumer(ConsumerOptions{Passive: true})
		if c.Adopt([]Run{run}, 2); c.Unsettled() > 0 {
			w.Errorf("item %d is adopted after the end of its lock", id)
		}
		c.Remove(Release)
	}
}

func (w *workshop) renew() {
	_, j := w.pick(StateDelivered)
	if j == nil {
		return
	}
	got := w.queue.Renew(w.now, j.token)
	if j.due != 0 {
		j.due = got
	} else {
		got = w.queue.RenewGroup(w.now, j.worker.secret)
		j.worker.until = got
	}
	if got != w.now+modelLock {
		w.Errorf("a lock that is renewed at %d lasts until %d", w.now, got)
	}
}

func (w *workshop) takeDeferred() {
	id, j := w.pick(StateDeferred)
	if j == nil {
		return
	}
	var secret uint64
	k := w.owner(j.key)
	if !w.exclusive {
		k = nil
	} else if k == nil || k.secret == 0 {
		return
	} else {
		secret = k.secret
	}
	if _, ok := w.queue.FindDeferred(id, secret); !ok {
		w.Fatalf("the deferred item %d is not found", id)
	}
	l, _ := w.queue.TakeDeferred(w.now, id, secret, true)
	w.deliver(id, k, l)
}

func (w *workshop) deliver(id uint64, k *worker, l *Lock) {
	j := w.jobs[id]
	j.state, j.worker, j.token, j.due = StateDelivered, k, Token{id, l.Secret}, w.now+modelLock
	if k != nil && k.secret != 0 {
		j.due = 0
	}
}

// wait lets time pass, but not beyond the deadline that the queue announces.
func (w *workshop) wait() {
	w.now = Earlier(w.now+w.rand.Int64N(60), Earlier(w.queue.Deadline(), w.queue.NextScheduled()))
	for _, k := range slices.Clone(w.workers) {
		if k.secret != 0 && k.until <= w.now {
			w.remove(k, Fail)
		}
	}
	for _, it := range w.queue.WithdrawDue(w.now, math.MaxInt, math.MaxInt64) {
		if j := w.jobs[it.ID]; j.state != StateScheduled || j.due != w.now {
			w.Errorf("an item that is %s until %d is due at %d", j.state, j.due, w.now)
		}
		delete(w.jobs, it.ID)
		w.queue.FinishWithdrawn(&it, false)
		w.replica.Remove(it.ID, it.ID, func(*Item) {})
	}
	for id, j := range w.jobs {
		switch {
		case j.due == 0 || j.due > w.now:
		case j.due < w.now || j.state == StateScheduled:
			w.Errorf("the queue has missed %d, the deadline of an item that is %s", j.due, j.state)
		case j.state == StateDelivered:
			w.back(id, Fail)
		default:
			j.state, j.due = StateReady, 0
		}
	}
}

func (w *workshop) pump() {
	w.queue.Pump(w.now)
	for _, r := range w.queue.Effects.TakeReturned(math.MaxInt) {
		w.replica.RestoreCount(r.ID, r.Count)
	}
	for _, change := range w.queue.Effects.TakeAside() {
		w.replica.RestoreAside(change)
	}
	w.queue.Effects.TakeEvicted()
	gone, _ := w.queue.Effects.Take(func(c *Consumer, all []Delivery) {
		k := c.Owner.(*worker)
		for _, d := range all {
			if j := w.jobs[d.ID]; j == nil || j.state != StateReady || d.Count != j.count || d.Lock == nil {
				w.Fatalf("got %+v, which is %+v in the model", d, j)
			}
			if owner := w.owner(d.Key); w.exclusive && owner != k && (owner != nil || k.secret != 0) {
				w.Errorf("item %d goes to a consumer that does not own its group", d.ID)
			}
			for id, j := range w.jobs {
				if j.state == StateReady && j.key == d.Key && id < d.ID && w.exclusive {
					w.Errorf("item %d overtakes %d", d.ID, id)
				}
			}
			w.deliver(d.ID, k, d.Lock)
		}
	})
	for _, it := range gone {
		w.replica.Remove(it.ID, it.ID, func(*Item) {})
	}
}

// peekAll reads all items in small steps.
func (w *workshop) peekAll(q *Queue, group uint64) (all []Peeked) {
	for from := uint64(0); ; {
		found, next := q.Peek(w.now, View{From: from, Count: 7, Group: group})
		if all, from = append(all, found...), next; next == 0 {
			return all
		}
	}
}

func (w *workshop) check() {
	ids, counts := slices.Sorted(maps.Keys(w.jobs)), map[State]int{}
	leader, replica := w.peekAll(w.queue, 0), w.peekAll(w.replica, 0)
	if len(leader) != len(ids) || len(replica) != len(ids) {
		w.Fatalf("the model has %d items, the queue %d and the replica %d", len(ids), len(leader), len(replica))
	}
	for i, id := range ids {
		j := w.jobs[id]
		counts[j.state]++
		state, due := j.state, j.due
		if state == StateDelivered {
			due = 0
		}
		if p := leader[i]; p.ID != id || p.State != state || p.Due != due || p.Count != j.count {
			w.Errorf("at %d the queue has item %d %s until %d with the count %d; want %d %+v", w.now, p.ID, p.State, p.Due, p.Count, id, j)
		}
		if state == StateDelivered {
			if state = StateReady; j.deferred {
				state = StateDeferred
			}
		}
		if p := replica[i]; p.ID != id || p.State != state || p.Due != due || p.Count != j.count {
			w.Errorf("at %d the replica has item %d %s until %d with the count %d; want %d %+v", w.now, p.ID, p.State, p.Due, p.Count, id, j)
		}
	}
	if q, want := w.queue, (AsideCounts{counts[StateScheduled], counts[StateDeferred], counts[StateRetrying]}); q.Aside() != want || q.Ready() != counts[StateReady] || q.Unacked() != counts[StateDelivered] {
		w.Errorf("the queue counts %d ready, %d unacked and %+v; want %v", q.Ready(), q.Unacked(), q.Aside(), counts)
	}
	if w.exclusive {
		w.checkGroup(1+w.rand.Uint64N(modelGroups), ids)
	}
	w.checkIdle()
}

func (w *workshop) checkGroup(key uint64, ids []uint64) {
	want := slices.DeleteFunc(ids, func(id uint64) bool { return w.jobs[id].key != key })
	if got := w.peekAll(w.queue, key); !slices.EqualFunc(got, want, func(p Peeked, id uint64) bool { return p.ID == id }) {
		w.Errorf("Peek shows %d items of a group, want %v", len(got), want)
	}
}

// checkIdle fails if a consumer holds nothing although an item waits that it may have.
func (w *workshop) checkIdle() {
	for _, k := range w.workers {
		for id, j := range w.jobs {
			if k.Unsettled() == 0 && j.state == StateReady && (!w.exclusive || k.key == j.key || k.secret == 0 && w.owner(j.key) == nil) {
				w.Errorf("item %d waits beside an idle consumer", id)
			}
		}
	}
}

// TestPeekShowsEachDeliveryOnce has deliveries with and without locks, also at one consumer.
func TestPeekShowsEachDeliveryOnce(t *testing.T) {
	w := newWorkshop(t, rand.New(rand.NewPCG(1, 1)), false)
	q, locking := w.queue, w.queue.options
	q.Configure(Options{})
	q.AddConsumer(ConsumerOptions{})
	q.AddConsumer(ConsumerOptions{Locks: true})
	for i := range 40 {
		if w.publish(); i == 20 {
			q.Configure(locking)
		}
	}
	isDelivered := func(p Peeked, id uint64) bool { return p.ID == id && p.State == StateDelivered }
	if got := w.peekAll(q, 0); !slices.EqualFunc(got, slices.Sorted(maps.Keys(w.jobs)), isDelivered) {
		t.Errorf("Peek shows %d items, want all 40 as delivered and in order", len(got))
	}
}

func BenchmarkPeekAtLocked(b *testing.B) {
	for _, n := range []int{1000, 100_000} {
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			q := New(Options{})
			q.Sources = &Sources{Now: func() int64 { return 1 }, Secret: rand.Uint64}
			q.AddConsumer(ConsumerOptions{Locks: true})
			for range n {
				q.Enqueue(1, &Item{Durable: true, Message: &message.Message{Owned: true}})
				q.Effects.Take(func(*Consumer, []Delivery) {})
			}
			for b.Loop() {
				q.Peek(1, View{Count: 1})
			}
		})
	}
}

func TestWorkSnapshotOutlastsChanges(t *testing.T) {
	w := newWorkshop(t, rand.New(rand.NewPCG(1, 1)), true)
	q, retry := w.queue, Aside{ID: 1, Due: 50}
	w.publish()
	q.RestoreAside(retry)
	q.SetGroupState(GroupState{Name: "a", Data: []byte("old"), At: 1})
	s := q.WorkSnapshot()
	q.Pump(retry.Due)
	q.SetGroupState(GroupState{Name: "a", Data: []byte("new"), At: 2})
	if states := s.GroupStates(); len(states) != 1 || string(states[0].Data) != "old" || !slices.Equal(s.Retries(), []Aside{retry}) {
		t.Errorf("the snapshot has the states %v and the retries %v", states, s.Retries())
	}
}

func TestConsumerOutlastsItsAbandonedQueue(t *testing.T) {
	w := newWorkshop(t, rand.New(rand.NewPCG(1, 1)), true)
	q := w.queue
	c := q.AddConsumer(ConsumerOptions{})
	w.publish()
	q.Pump(1)
	if q.Unacked() != 1 {
		t.Fatalf("the consumer holds %d items, want 1", q.Unacked())
	}
	q.Abandon()
	c.Remove(Release)
	if q.Unacked() != 0 {
		t.Errorf("%d items are unacknowledged without a consumer", q.Unacked())
	}
}
