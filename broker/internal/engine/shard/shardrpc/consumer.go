package shardrpc

import (
	"math"
	"slices"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A Sink is the connection's side of a consumer. It is called under the client's lock, and must not call the client.
type Sink interface {
	// Deliver takes deliveries, and returns false if it has no room for more. Those on their way still arrive.
	Deliver(ds []queue.Delivery) bool
	Credit(queue.Credit)
	Cancelled()
	// Account returns the account in which deliveries are counted; nil for none.
	Account() *budget.Account
}

// A Consumer stands for a consumer of the leader. It has all that another leader needs to continue it, and keeps to the
// limits that the leader cannot see. Its methods are those of shard.Consumer.
type Consumer struct {
	client    *Client
	id, queue uint64
	claim     Holder                  // see JoinUnder; nil for none
	promise   atomic.Pointer[promise] // see awaitMemory

	// Guarded by client.mu.
	sink     Sink
	options  Options // with the prefetch limit of the connection
	noAck    bool
	flow     *queue.Flow
	limit    int    // as the leader has it
	order    uint64 // see Registration
	listed   int    // its index in Client.byQueue
	held     holdings
	nextTag  uint64
	reported uint64 // nextTag at the last registration
	progress queue.Progress
	asks     uint64
	refusals []sequence.Refusal // see carry

	round    uint64 // rises when the deliveries on their way are void
	received uint64 // bytes, in this round
	window   uint64 // see Update
	open     bool   // the sink has room
	permits  permits

	stopped, suspended bool
	gone               bool  // the leader has cancelled it
	err                error // of the last Get
}

// window is how many bytes may be on their way to a consumer. One delivery may be larger.
const window = 256 << 10

// Weight returns how many bytes a delivery takes of the window.
func Weight(d *queue.Delivery) uint64 { return uint64(d.Size) + itemOverhead }

var everything = queue.Range{From: 0, To: math.MaxUint64}

// NewConsumer returns a consumer that has not joined its queue yet.
func (c *Client) NewConsumer(queueID uint64, sink Sink, o Options, noAck bool, flow *queue.Flow) *Consumer {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastID++
	return &Consumer{client: c, id: c.lastID, queue: queueID, sink: sink, options: o, noAck: noAck, flow: flow, nextTag: 1}
}

// Join adds the consumer to its queue, paused.
func (k *Consumer) Join() (Result, error) {
	k.limit = k.wantedLimit()
	return k.client.await(&call{request: k.newCall(Join), joins: k, apply: func(r *Result) {
		k.order = r.Order
		k.client.addConsumer(k)
		k.send(&Update{Uses: !k.options.Passive && !k.options.Browse})
	}})
}

// JoinUnder is Join for the consumer of a session, which no leader continues when its claim is lost.
func (k *Consumer) JoinUnder(c Holder) (Result, error) {
	k.claim = c
	return k.Join()
}

func (k *Consumer) newCall(o Operation) Call {
	return Call{Operation: o, Queue: k.queue, Consumer: k.id}
}

// wantedLimit returns how many unsettled deliveries the leader should allow.
func (k *Consumer) wantedLimit() int {
	shared := k.flow.Limit()
	switch own := k.options.Limit; {
	case k.noAck:
		return 0
	case shared > 0 && (own == 0 || shared < own):
		return shared
	default:
		return own
	}
}

func (k *Consumer) leaderOptions() Options {
	o := k.options
	o.Limit = k.limit
	if k.client.resumed && k.claim != nil && k.claim.IsVoid() {
		o.Lease = LostTenure
	}
	return o
}

func (k *Consumer) registration() Registration {
	left := max(k.window, k.received) - k.received // for the deliveries that were on their way
	k.round, k.received, k.window = k.round+1, 0, left
	k.reported = k.nextTag
	k.permits.revoke() // the next leader does not know them
	if k.open {
		k.window = window
	}
	return Registration{
		Settlement: k.settlement(k.held.runs(everything)), Options: k.leaderOptions(), Progress: k.copyProgress(),
		Order: k.order, Round: k.round, NextTag: k.nextTag, Window: k.window, Asks: k.asks, Stopped: k.stopped, Suspended: k.suspended,
	}
}

func (k *Consumer) copyProgress() queue.Progress {
	p := k.progress
	p.Again, p.Marks = slices.Clone(p.Again), slices.Clone(p.Marks)
	return p
}

func (k *Consumer) settlement(runs []queue.Run) Settlement {
	return Settlement{Queue: k.queue, Consumer: k.id, Runs: runs}
}

// update sends the update that a function makes under the client's lock, unless that changes nothing.
func (k *Consumer) update(change func(*Update)) {
	k.client.mu.Lock()
	defer k.client.mu.Unlock()
	var u Update
	change(&u)
	k.send(&u)
}

// send sends a copy of an update unless it changes nothing; the client's lock is held.
func (k *Consumer) send(u *Update) {
	if u.Round != 0 || len(u.Runs) > 0 || u.Window != 0 || u.Change != nil || u.Uses {
		sent := *u
		sent.Queue, sent.Consumer = k.queue, k.id
		k.client.add(&pending{request: &sent, of: k})
	}
}

// rewind pauses the consumer, and has the leader take back the deliveries that have not reached the sink.
func (k *Consumer) rewind(u *Update) {
	k.round, k.received, k.window, k.open = k.round+1, 0, 0, false
	k.permits.revoke()
	u.Round, u.NextTag, u.Marks = k.round, k.nextTag, slices.Clone(k.progress.Marks)
	if k.options.Credited || k.options.Browse || len(k.progress.Again) > 0 {
		u.Progress = new(k.copyProgress())
	}
}

// widen moves the window on, if the sink has room and a part of it is used.
func (k *Consumer) widen(u *Update) {
	if k.open && k.received+window >= k.window+window/4 {
		k.window = k.received + window
		u.Window = k.window
	}
}

func (k *Consumer) followLimit(u *Update) {
	if limit := k.wantedLimit(); limit != k.limit {
		k.limit, u.Change = limit, queue.SetPrefetch{Limit: limit}
	}
}

// Keep sets whether new deliveries need settling, and calls a function between those of either kind.
func (k *Consumer) Keep(keep bool, between func()) (there bool) {
	k.update(func(u *Update) {
		if there = !k.gone; there {
			k.noAck = !keep
			between()
			k.followLimit(u)
		}
	})
	return there
}

var errTooLate = errcode.Errorf(errcode.Unavailable, "a message has gone to another consumer while this node was cut off: it may be delivered again")

// AwaitSettled calls done when the log has the settlements so far. It fails if the leader has refused one since the last call.
func (k *Consumer) AwaitSettled(done func(error)) {
	settled := func(refusals []sequence.Refusal, err error) {
		if len(refusals) > 0 {
			err = errTooLate
		}
		done(err)
	}
	k.client.send(&pending{request: &Update{Settlement: k.settlement(nil), Waits: true}, done: settled, expires: true, of: k})
}

// carry keeps the refusals of an update for which nobody waits, and returns them for the next one that has a caller. The client's
// lock is held.
func (k *Consumer) carry(refusals []sequence.Refusal, awaited bool) []sequence.Refusal {
	if len(refusals) > 0 {
		k.refusals = slices.Clone(refusals)
	}
	if awaited {
		refusals, k.refusals = k.refusals, nil
	}
	return refusals
}

// Receive calls done when the log has that the client of a session has received deliveries.
func (k *Consumer) Receive(ranges []queue.Range, done func(error)) {
	k.client.Send(&Update{Settlement: k.Settlement(ranges), Receives: true, Waits: true}, func(_ []sequence.Refusal, err error) { done(err) })
}

// Settlement returns the deliveries in ranges, for a transaction. Withdraw follows when the leader has taken them.
func (k *Consumer) Settlement(ranges []queue.Range) Settlement {
	k.client.mu.Lock()
	defer k.client.mu.Unlock()
	return k.settlement(k.held.runs(ranges...))
}

// Withdraw forgets deliveries that a transaction has taken. If a registration has listed them, and the transaction was rolled back before
// that arrived, the leader has given them to the consumer again. So they are released, which does nothing while the transaction has them.
func (k *Consumer) Withdraw(ranges []queue.Range) {
	k.update(func(u *Update) {
		u.Outcome, u.Runs = queue.Release, slices.DeleteFunc(k.held.take(ranges...), func(r queue.Run) bool { return r.Tag >= k.reported })
	})
}

// Get takes the next message. Without one, Err says whether the leader has answered.
func (k *Consumer) Get(maxBytes uint32) (d queue.Delivery, remaining int, ok bool) {
	get := k.newCall(Get)
	get.Before = uint64(maxBytes)
	r, err := k.client.call(get, func(r *Result) {
		if r.OK = r.OK && r.Delivery.Message != nil; r.OK {
			var u Update
			k.take(&r.Delivery, &u)
			k.send(&u)
		}
	})
	k.update(func(*Update) { k.err = err })
	if !r.OK {
		r.Delivery.Size = uint32(r.Before)
	}
	return r.Delivery, r.Ready, r.OK
}

// Err returns the error of the last Get.
func (k *Consumer) Err() (err error) {
	k.update(func(*Update) { err = k.err })
	return err
}

// Reattach resumes a suspended consumer with another sink, paused and without credit.
func (k *Consumer) Reattach(sink Sink, exclusive bool) (there bool, err error) {
	r := k.newCall(Reattach)
	r.Exclusive = exclusive
	result, err := k.client.call(r, func(*Result) {
		k.sink, k.options.Exclusive, k.stopped, k.suspended = sink, exclusive, false, false
		k.progress = queue.Progress{Marks: k.progress.Marks}
	})
	return !result.Gone, err
}

// Holdings returns the unsettled deliveries, in the order of their tags.
func (k *Consumer) Holdings() (all []queue.Holding) {
	k.update(func(*Update) {
		for _, h := range k.held.list {
			if !h.settled {
				all = append(all, queue.Holding{Tag: h.tag, ID: h.id})
			}
		}
	})
	return all
}

// Rehold makes a call that changes which deliveries a paused consumer holds: Claim or CountLost.
func (k *Consumer) Rehold(o Operation, numbers []uint64) {
	r := k.newCall(o)
	r.Numbers = numbers
	k.client.call(r, func(r *Result) { //nolint:errcheck // the consumer then holds what it did before
		if lengthOf(r.Runs) < k.nextTag+uint64(len(numbers)) { // each was delivered or claimed
			k.held.replace(r.Runs)
			k.nextTag = max(k.nextTag, r.NextTag)
		}
	})
}

// Change makes any change of a consumer. A change that ends deliveries waits until clients of other nodes see it.
func (k *Consumer) Change(change queue.Request) {
	switch r := change.(type) {
	case queue.CountLost:
		k.Rehold(CountLost, r.Tags)
	case queue.Claim:
		k.Rehold(Claim, r.IDs)
	case queue.StopConsumer, queue.SuspendConsumer, queue.RemoveConsumer:
		k.update(func(u *Update) { k.apply(change, u) })
		k.client.Call(Call{Operation: Sync}) //nolint:errcheck // without a leader there is nothing to see; the next leader gets the update
	default:
		k.update(func(u *Update) { k.apply(change, u) })
	}
}

// apply makes a change on this node, and describes it for the leader in an update; the client's lock is held.
func (k *Consumer) apply(change queue.Request, u *Update) {
	switch r := change.(type) {
	case queue.Settle:
		u.Outcome, u.Runs = r.Outcome, k.held.take(r.Ranges...)
	case queue.SettleAnnotated:
		u.Outcome, u.Annotations, u.Runs = r.Outcome, r.Annotations, k.held.take(r.Range)
	case queue.GrantCredit:
		k.progress.UpTo, k.progress.Drain, u.Change = r.UpTo, r.Drain, r
		if r.Drain || r.Ask {
			k.asks, k.progress.Ask = k.asks+1, true
		}
	case queue.SetPrefetch:
		k.options.Limit = r.Limit
		k.followLimit(u)
	case queue.Redeliver:
		if !k.suspended {
			r.Tags = slices.Clone(r.Tags)
			k.progress.Again, u.Change = append(k.progress.Again, r.Tags...), r
			k.stopped, k.progress.OnlyAgain = k.stopped || r.Only, k.progress.OnlyAgain || r.Only
		}
	case queue.JoinFlow:
		if k.flow == nil {
			k.flow = r.Flow
			r.Flow.Add(k.held.live)
		}
		if k.followLimit(u); k.open && !r.Flow.Open(true) { // it was stopped: other consumers get the messages
			k.rewind(u)
		}
	case queue.ResumeConsumer:
		k.followLimit(u)
		if k.flow.Open(k.noAck) { // otherwise the connection resumes it again when the flow has room
			k.open = true
			k.widen(u)
		}
	case queue.StopConsumer:
		k.rewind(u)
		k.stopped, u.Change = true, r
	case queue.SuspendConsumer:
		k.rewind(u)
		k.stopped, k.suspended, u.Change = true, true, r
		k.progress.Again, k.progress.OnlyAgain = nil, false
	case queue.RemoveConsumer:
		if k.client.consumers[k.id] != k {
			return
		}
		k.client.removeConsumer(k)
		k.rewind(u)
		u.Outcome, u.Runs, u.Change = r.Outcome, k.held.take(everything), queue.RemoveConsumer{}
		if u.Outcome == queue.Requeue && (k.client.unleased || k.client.failure != nil) { // in an outage a return does not count
			u.Outcome = queue.Release
		}
	}
}
