package hub_test

import (
	"fmt"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestWorkQueuesFailOver is TestFailover with clients that use locks, groups, deferral, schedules, retries, duplicates and forwarding.
func TestWorkQueuesFailOver(t *testing.T) {
	forSeeds(t, max(seedCount()/2, 1), func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorkers(newFailover(t, seed, func(text string) { t.Error(text) }))
			for step := 0; step < *failoverSteps && !t.Failed(); step++ {
				w.step()
			}
			w.finish()
		})
	})
}

// The queues of the workers. The last one forwards to the first one.
const lockQueue, groupQueue, forwardingQueue = "w-locks", "w-groups", "w-forwards"

// workers are the clients of work queues, with what they were told. The ledger's mutex guards the maps, whose keys are names of messages.
type workers struct {
	*failover
	sent    []copyOf
	stored  map[string]bool // confirmed
	tried   map[string]bool // somebody has tried to remove it
	removed map[string]bool
	counts  map[string]int // the highest confirmed state of each group
	states  map[string]bool
}

func newWorkers(f *failover) *workers {
	n := f.leaderOf(0)
	for name, more := range map[string]object.Arguments{
		lockQueue: {}, groupQueue: {object.ExclusiveGroups: true}, forwardingQueue: {object.ForwardExchange: "", object.ForwardRoutingKey: lockQueue},
	} {
		more[object.LockDuration], more[object.DelayedRetryMin], more["x-delivery-limit"] = int64(2000), int64(300), int64(2)
		n.queue(name, object.QueueSpec{Durable: true, Arguments: workArguments(more)})
	}
	time.Sleep(time.Second)
	return &workers{failover: f, stored: map[string]bool{}, tried: map[string]bool{}, removed: map[string]bool{}, counts: map[string]int{}, states: map[string]bool{}}
}

func (w *workers) step() {
	if f := w.failover; f.rng.IntN(10) == 0 {
		f.any(f.handOver, f.handOver, f.gather, f.cut, f.starve, f.outage, f.heal, f.heal, f.crash, f.hang)
	} else {
		f.any(w.send, w.send, w.send, w.receive, w.receive, w.receiveGroup, w.receiveGroup, w.revisit, f.wait)
	}
}

// told runs a function with the ledger, unless the node that has told it has lost power.
func (w *workers) told(by *failoverNode, note func()) {
	if _, lost := w.lost.Load(by.hub); !lost {
		w.mu.Lock()
		defer w.mu.Unlock()
		note()
	}
}

// send publishes new messages and duplicates, in a transaction or not.
func (w *workers) send() {
	n, inTransaction := w.nodeFor(lockQueue), w.rng.IntN(4) == 0
	p := n.publisher(message.AMQP091)
	var names []string
	for range 1 + w.rng.IntN(6) {
		c := copyOf{w.one([]string{lockQueue, groupQueue, forwardingQueue}), fmt.Sprint("g", w.rng.IntN(4), ":", len(w.sent))}
		if len(w.sent) > 0 && w.rng.IntN(4) == 0 {
			c = w.sent[max(len(w.sent)-1-w.rng.IntN(10), 0)]
		}
		w.sent, names = append(w.sent, c), append(names, c.body)
		m := durable(dueIn(time.Duration(w.rng.IntN(12)-8)*time.Second, c.body))
		if inTransaction {
			p.put(c.queue, m)
		} else {
			p.send("", c.queue, m)
		}
	}
	if !inTransaction {
		p.Flush()
	}
	w.clients.Go(func() {
		refused := map[uint64]bool{}
		if inTransaction && w.refusal(p.Commit(nil)) {
			return
		} else if !inTransaction {
			for _, r := range p.awaitFor(time.Hour) {
				refused[r.Token] = true
			}
		}
		w.told(n, func() {
			for i, name := range names {
				w.stored[name] = w.stored[name] || !refused[uint64(i+1)]
			}
		})
	})
}

// outcomes returns random outcomes for a client, since only the test's goroutine may use the seed.
func (w *workers) outcomes() (all []queue.Outcome) {
	for range 1 + w.rng.IntN(6) {
		all = append(all, []queue.Outcome{queue.Accept, queue.Accept, queue.Fail, queue.Defer, queue.Reject, queue.Release}[w.rng.IntN(6)])
	}
	return all
}

// remove records an attempt to remove a message, which returns whether it has succeeded.
func (w *workers) remove(n *failoverNode, name string, attempt func() bool) {
	w.mu.Lock()
	w.tried[name] = true
	w.mu.Unlock()
	if attempt() {
		w.told(n, func() {
			if w.removed[name] {
				w.violate("%s was removed twice", name)
			}
			w.removed[name] = true
		})
	}
}

func (w *workers) settle(n *failoverNode, q *hub.Queue, d *queue.Delivery, o queue.Outcome) {
	attempt := func() bool {
		lost, err := q.Work().Settle([]hub.LockChange{{Token: queue.Token{ID: d.ID, Secret: d.Lock.Secret}, Outcome: o, Annotations: []byte("x")}})
		return !w.refusal(err) && len(lost) == 0
	}
	if o == queue.Accept {
		w.remove(n, nameOf(d.Message), attempt)
	} else {
		attempt()
	}
}

// take settles the messages that a new consumer gets within a time. It lets the lock of the last one expire.
func (w *workers) take(n *failoverNode, q *hub.Queue, group uint64, wait time.Duration, outcomes []queue.Outcome) (leave func()) {
	s := newSink()
	c, err := q.Join(hub.ConsumerOptions{Sink: s, Origin: 1, Locks: true, Group: group, Limit: len(outcomes) + 1})
	if errcode.CodeOf(err) == errcode.Precondition || w.refusal(err) {
		return func() {}
	}
	c.Resume()
	time.Sleep(wait)
	for i, d := range s.deliveries() {
		if i < len(outcomes) {
			w.settle(n, q, &d, outcomes[i])
		}
	}
	return c.Close
}

func (w *workers) pause() time.Duration { return time.Duration(w.rng.IntN(2500)) * time.Millisecond }

func (w *workers) receive() {
	n, wait, outcomes := w.nodeFor(lockQueue), w.pause(), w.outcomes()
	w.clients.Go(func() { w.take(n, n.host.Queues.Lookup(lockQueue), 0, wait, outcomes)() })
}

// receiveGroup locks a group, takes some of its messages, and adds one to its state. Two owners would both store the same number.
func (w *workers) receiveGroup() {
	n, wait, outcomes, name := w.nodeFor(groupQueue), w.pause(), w.outcomes(), fmt.Sprint("g", w.rng.IntN(6))
	w.clients.Go(func() {
		q := n.host.Queues.Lookup(groupQueue)
		l, ok := lockGroup(q, name)
		if !ok {
			return
		}
		state, err := q.Work().GroupState(l.Group, l.Secret)
		if err != nil {
			return
		}
		defer w.take(n, q, l.Secret, wait, outcomes)()
		count, _ := strconv.Atoi(string(state))
		if q.Work().SetGroupState(l.Group, l.Secret, []byte(strconv.Itoa(count+1))) == nil {
			w.told(n, func() {
				key := fmt.Sprint(l.Group, "=", count+1)
				if w.states[key] {
					w.violate("two owners have stored %s", key)
				}
				w.states[key], w.counts[l.Group] = true, max(w.counts[l.Group], count+1)
			})
		}
	})
}

// lockGroup locks a group, or the next free one if no message has that name.
func lockGroup(q *hub.Queue, name string) (l hub.GroupLock, ok bool) {
	if name < "g4" {
		l, err := q.Work().LockGroup(name)
		return l, err == nil
	}
	var answered sync.WaitGroup
	answered.Add(1)
	q.Work().StartLockNextGroup(func(got hub.GroupLock, found bool, _ error) {
		l, ok = got, found
		answered.Done()
	})
	answered.Wait()
	return l, ok
}

// revisit settles deferred messages, cancels scheduled ones, and deletes dead letters.
func (w *workers) revisit() {
	n, outcomes, dead := w.nodeFor(lockQueue), w.outcomes(), w.rng.IntN(3) == 0
	w.clients.Go(func() {
		q := n.host.Queues.Lookup(lockQueue)
		if dead {
			q = n.host.Queues.SubQueue(q)
		}
		if q == nil { // its node has stopped
			return
		}
		all, err := peekAll(q)
		w.refusal(err)
		for _, p := range all {
			switch ids := []uint64{p.ID}; {
			case len(outcomes) == 0:
				return
			case p.State == queue.StateDeferred:
				if found, _ := q.Work().TakeDeferred(ids, true, 0); len(found) > 0 {
					w.settle(n, q, &found[0].Delivery, outcomes[0])
				}
			case p.State == queue.StateScheduled:
				w.remove(n, nameOf(p.Message), func() bool { k, err := q.Work().Cancel(ids); return k == 1 && err == nil })
			case dead:
				w.remove(n, nameOf(p.Message), func() bool { k, err := q.Work().Discard(ids); return k == 1 && err == nil })
			default:
				continue
			}
			outcomes = outcomes[1:]
		}
	})
}

// finish compares what is left with what the clients were told.
func (w *workers) finish() {
	w.failover.finish()
	n, left := w.anyNode(), map[string]bool{}
	for _, name := range []string{lockQueue, groupQueue, forwardingQueue} {
		for _, suffix := range []string{"", object.DeadLetterSuffix} {
			all, err := peekAll(n.host.Queues.LookupAny(name + suffix))
			check(w.T, err)
			for _, p := range all {
				if m := nameOf(p.Message); left[m] || w.removed[m] || name == forwardingQueue || p.State != queue.StateReady && p.State != queue.StateDeferred {
					w.violate("%s is %s in %s; it is a second copy: %t; it was removed: %t", m, p.State, name+suffix, left[m], w.removed[m])
				}
				left[nameOf(p.Message)] = true
			}
		}
	}
	for name, confirmed := range w.stored {
		if confirmed && !left[name] && !w.tried[name] {
			w.violate("%s was confirmed and is lost", name)
		}
	}
	for group, want := range w.counts {
		state, err := n.host.Queues.Lookup(groupQueue).Work().GroupState(group, 0)
		if got, _ := strconv.Atoi(string(state)); got < want || err != nil {
			w.violate("group %s has the state %q, %v; %d was confirmed", group, state, err, want)
		}
	}
	w.Logf("%d messages sent, %d removed, %d left; %d states stored", len(w.sent), len(w.removed), len(left), len(w.states))
}
