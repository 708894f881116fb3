package client

import (
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// When the disks of a majority have just become full, a leader refuses most messages that are on their way. It cannot let them wait,
// because the settlements that make room come behind them. So the publisher's node keeps a refused request, and sends it again when
// there is room. The publisher's memory and its admission to the log stay counted meanwhile.
//
// The order of the publisher's messages is kept. Later requests wait behind a kept request, and kept requests are sent one at a time,
// when no other request is on its way. If a shard has taken a later request all the same, its kept requests are refused.

// Retries keeps the requests of one publisher that a leader has refused for lack of space. It is safe for concurrent use.
type Retries struct {
	// Ended is closed when the publisher's connection ends. Its kept requests are then refused.
	Ended <-chan struct{}

	mu      sync.Mutex
	count   uint64     // guarded by mu; requests so far
	sent    int        // guarded by mu; requests that are on their way for the first time
	kept    []*attempt // guarded by mu; by their numbers
	running bool       // guarded by mu; a goroutine is in run
}

// An attempt is a request with its callback.
type attempt struct {
	number  uint64
	shard   *Shard
	claim   *Claim
	request shardrpc.Enqueue
	done    func([]sequence.Refusal, error)
}

// retryInterval is the shortest time between a refusal and the next attempt.
const retryInterval = 100 * time.Millisecond

// Enqueue is Shard.Enqueue in a cluster.
func (r *Retries) Enqueue(s *Shard, c *Claim, items []shard.Enqueue, reply shard.Reply) {
	s.forward(c, items, reply, r)
}

// AwaitEnd waits while the kept requests are being sent again, so that the publisher does not keep adding to them. It does not wait for
// a full disk.
func (r *Retries) AwaitEnd(st *Store) {
	for r.isRunning() && !st.Pressure().Disk.Blocked() && !r.hasEnded(st) {
		syncs.Sleep(retryInterval, r.Ended)
	}
}

// AwaitOutcomes waits until all requests have their final outcomes, or the connection ends. The receiver may be nil.
func (r *Retries) AwaitOutcomes(st *Store) {
	for pause := time.Millisecond; r != nil && !r.isIdle() && !r.hasEnded(st); pause = min(2*pause, retryInterval) {
		syncs.Sleep(pause, r.Ended)
	}
}

func (r *Retries) isIdle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.running && r.sent == 0
}

func (r *Retries) isRunning() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.running
}

func (r *Retries) publish(a *attempt) {
	r.mu.Lock()
	r.count++
	a.number = r.count
	waits := r.running
	if waits {
		r.kept = append(r.kept, a)
	} else {
		r.sent++
	}
	r.mu.Unlock()
	if !waits {
		a.shard.rpc.Publish(a.shard.under(a.claim, &a.request), func(refusals []sequence.Refusal, err error) { r.finishFirst(a, refusals, err) })
	}
}

func (a *attempt) refuse() {
	a.done([]sequence.Refusal{{Token: shardrpc.WholeRequest, Reason: shardrpc.ReasonNoSpace}}, nil)
}

// lacksSpace reports whether a leader has refused a whole request for lack of space.
func lacksSpace(refusals []sequence.Refusal) bool {
	return slices.ContainsFunc(refusals, func(r sequence.Refusal) bool {
		return r.Token == shardrpc.WholeRequest && r.Reason == shardrpc.ReasonNoSpace
	})
}

// finishFirst gets the first outcome of a request.
func (r *Retries) finishFirst(a *attempt, refusals []sequence.Refusal, err error) {
	if lacksSpace(refusals) && !syncs.Closed(a.shard.store.Done()) {
		r.keep(a)
		return
	}
	for _, overtaken := range r.takeOvertaken(a) {
		overtaken.refuse()
	}
	a.done(refusals, err)
}

func (r *Retries) keep(a *attempt) {
	st := a.shard.store
	st.Pressure().HandleRefusal(journal.ErrFull)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sent--
	at := len(r.kept)
	for at > 0 && r.kept[at-1].number > a.number {
		at--
	}
	r.kept = slices.Insert(r.kept, at, a)
	if !r.running {
		r.running = true
		st.Running().Go(func() { r.run(st) }) // ends when no request is kept, at the latest with the connection or the store
	}
}

// takeOvertaken follows the final outcome of a request that was sent once. It removes the earlier requests for the same shard.
func (r *Retries) takeOvertaken(by *attempt) (overtaken []*attempt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sent--
	r.kept = slices.DeleteFunc(r.kept, func(a *attempt) bool {
		is := a.shard == by.shard && a.number < by.number
		if is {
			overtaken = append(overtaken, a)
		}
		return is
	})
	return overtaken
}

// run sends the kept requests again.
func (r *Retries) run(st *Store) {
	for {
		ends := r.hasEnded(st)
		a, more := r.next(ends)
		switch {
		case !more:
			return
		case a == nil:
			r.awaitRoom(st)
		default:
			r.repeat(st, a)
		}
	}
}

func (r *Retries) hasEnded(st *Store) bool { return syncs.Closed(r.Ended) || syncs.Closed(st.Done()) }

// next takes the oldest kept request. While another request is on its way, it returns nil unless the connection ends.
func (r *Retries) next(ends bool) (a *attempt, more bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case len(r.kept) == 0:
		r.kept, r.running = nil, false
		return nil, false
	case r.sent > 0 && !ends:
		return nil, true
	}
	a = r.kept[0]
	r.kept = slices.Delete(r.kept, 0, 1)
	return a, true
}

func (r *Retries) awaitRoom(st *Store) {
	syncs.Sleep(retryInterval, st.Done())
	st.Pressure().Disk.Wait(st.Done(), r.Ended)
}

// repeat sends a request whenever there is room, until the request has another outcome or the connection ends.
func (r *Retries) repeat(st *Store, a *attempt) {
	st.Pressure().Disk.Wait(st.Done(), r.Ended)
	isOver := func() bool { return r.hasEnded(st) || a.claim != nil && a.claim.IsOver() } // the next holder sends the message again
	for {
		isRefused := make(chan bool, 1)
		isSent := a.shard.rpc.PublishUnless(isOver, a.shard.under(a.claim, &a.request), func(refusals []sequence.Refusal, err error) {
			if !lacksSpace(refusals) {
				a.done(refusals, err)
			}
			isRefused <- lacksSpace(refusals)
		})
		if !isSent {
			break
		}
		if !<-isRefused { // is signalled also when the store stops
			return
		}
		st.Pressure().HandleRefusal(journal.ErrFull)
		r.awaitRoom(st)
	}
	a.refuse()
}
