package batch

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A batch with messages for a full alarm.Backlog waits before it is handed over. If it waited afterwards, each new connection would add a batch.
// Only a batch with a large message waits afterwards, until the backlog is overrun.
//
// A connection that also consumes the full queue would wait for its own acknowledgements, and a connection that has ended cannot wait. Both go
// on until the backlog is overrun, and then their messages are refused.

// A Patience is what a publisher does at a full backlog.
type Patience uint8

// The kinds of patience.
const (
	Waits        Patience = iota // until Batch.Ended is closed; without that channel, the messages were admitted before, and pass
	Fails                        // its messages are refused at once
	SkipsOverrun                 // no client can repeat its messages, so only a queue that is overrun goes without them
)

// ErrBacklogFull is the cause of each error of BacklogFull.
var ErrBacklogFull = errcode.Wrapf(errcode.Unavailable, budget.ErrExhausted, "a queue for the message has used up the share of a backlog: consume or purge that queue")

// BacklogFull returns the refusal for a publisher that cannot wait for a full queue. It does not reveal the client id of a session.
func BacklogFull(q *client.Queue) error {
	if q.IsSession() {
		return errcode.Wrapf(errcode.Unavailable, ErrBacklogFull, "the session of a subscriber has used up the share of a backlog: `turnstone status` names it")
	}
	return errcode.Wrapf(errcode.Unavailable, ErrBacklogFull, "queue '%s' has used up the share of a backlog: consume or purge it", q.Name())
}

// Feeds records that the batch has a message which goes to a queue, now or after its delay.
func (b *Batch) Feeds(q *client.Queue) {
	if b.FullUntil(q) != nil && !slices.Contains(b.full, q) {
		b.full = append(b.full, q)
	}
}

// FullUntil returns a channel that is closed when a queue's backlog has room again; nil if it has room now.
func (b *Batch) FullUntil(q *client.Queue) <-chan struct{} {
	if home := q.Ephemeral().Home(); home != nil {
		return home.Full(ephemeral.Alarm{VirtualHost: b.host.Name(), Object: q.Ephemeral().ID})
	}
	full := q.FullBacklog()
	if full == nil || shard.BacklogQueue(full).Name() == b.Source && b.Source != "" {
		return nil
	}
	return full.Full()
}

// IsOverrun reports whether a queue must take no more messages. The home of a proxy reports only that its backlog is full.
func (b *Batch) IsOverrun(q *client.Queue) bool {
	return b.FullUntil(q) != nil && (q.IsProxy() || q.FullBacklog().IsOverrun())
}

// takeFull returns the full queues that the batch has messages for.
func (b *Batch) takeFull() (full []*client.Queue) {
	for _, h := range b.homes {
		if h.home.HasAlarms() {
			b.findFullAmong(h.items)
		}
	}
	if b.host.Memory().HasFullBacklog() {
		for _, s := range b.shard {
			b.findFullAmong(s.items)
		}
		for _, l := range b.local {
			b.findFullAmong(l.items)
		}
	}
	full, b.full = b.full, nil
	return full
}

func (b *Batch) findFullAmong(items []entry) {
	for i := range items {
		if it := &items[i]; it.isQueued() {
			b.Feeds(it.queue)
		}
	}
}

// isQueued reports whether the entry goes into a queue. Messages of QoS 0 bypass the queue of a session.
func (e *entry) isQueued() bool { return e.queue != nil && (e.qos > 0 || !e.queue.IsSession()) }

// AwaitBacklogs precedes Submit. It waits until the full queues that the batch feeds have room, or refuses their messages.
func (b *Batch) AwaitBacklogs() {
	if refusing := b.awaitFull(mayWithhold); len(refusing) > 0 {
		b.refuseFor(refusing)
	}
	b.awaitGates()
}

// AwaitBacklogsToHold is AwaitBacklogs before Hold. After an error nothing is kept.
func (b *Batch) AwaitBacklogsToHold() error {
	refusing := b.awaitFull(!mayWithhold) // a commit has no confirmation that could wait
	if len(refusing) == 0 {
		return nil
	}
	b.Discard()
	return BacklogFull(refusing[0])
}

// Discard drops the messages of the batch, and those that Hold has kept.
func (b *Batch) Discard() {
	for len(b.retain) > 0 {
		b.unstage(b.retain[len(b.retain)-1].message)
	}
	b.Hold() //nolint:errcheck // it empties the batch, whatever it returns
	b.Rollback()
}

// mayWithhold lets the confirmations of a batch wait in its place.
const mayWithhold = true

// awaitFull waits for the full queues of the batch, and returns the queues that refuse its messages.
func (b *Batch) awaitFull(withholds bool) (refusing []*client.Queue) {
	full := b.takeFull()
	switch {
	case len(full) == 0 || b.Patience == Fails:
		return full
	case b.Patience == SkipsOverrun:
		return slices.DeleteFunc(full, func(q *client.Queue) bool { return !b.IsOverrun(q) })
	case b.Ended == nil:
		return nil
	}
	return slices.DeleteFunc(full, func(q *client.Queue) bool { return b.awaitQueue(q, withholds) })
}

// awaitQueue reports whether a full queue takes the batch's messages, now or after a wait.
func (b *Batch) awaitQueue(q *client.Queue, withholds bool) bool {
	over := b.FullUntil(q)
	if over == nil {
		return true
	}
	overrun, isOwn := b.IsOverrun(q), b.consumes(q)
	switch {
	case isOwn && !overrun, b.keepsCycling(q):
		return true
	case b.OnFull != nil && (isOwn || !overrun):
		b.OnFull(over)
		return true
	case isOwn || syncs.Closed(b.Ended):
		return !overrun
	case withholds && b.passWithheld(q, over):
		return true
	case b.Account.HasPartial() && !overrun: // the user's other large messages need that memory
		b.passed = append(b.passed, q)
		return true
	}
	b.beginWait()
	if b.awaitRoomOrCycle(q) {
		return true
	}
	return !syncs.Closed(b.Ended) || !b.IsOverrun(q)
}

// beginWait frees what others need while the batch waits.
func (b *Batch) beginWait() {
	b.retainFirst() // new subscribers wait for staged messages
	if b.OnBlock != nil {
		b.OnBlock()
	}
}

// awaitPassed waits for the full queues that the last batch has passed with a large message.
func (b *Batch) awaitPassed() {
	for _, q := range b.passed {
		b.awaitRoomIn(q)
	}
	b.passed = nil
}

func (b *Batch) awaitRoomIn(q *client.Queue) {
	over := b.FullUntil(q)
	if over == nil {
		return
	}
	var homeEnded <-chan struct{}
	if home := q.Ephemeral().Home(); home != nil {
		homeEnded = home.Closed()
	}
	b.AwaitBacklog(over, homeEnded)
}

// Refuses reports whether a full queue refuses the messages of the publisher, which cannot wait for that queue.
func (b *Batch) Refuses(q *client.Queue) bool {
	switch {
	case b.FullUntil(q) == nil:
		return false
	case b.Patience == Fails:
		return true
	}
	return b.IsOverrun(q) && (syncs.Closed(b.Ended) || b.OnFull == nil && b.consumes(q))
}

// consumes reports whether the publisher's connection has a consumer of a queue's full backlog.
func (b *Batch) consumes(q *client.Queue) bool {
	full := q.FullBacklog()
	if b.Origin == 0 || full == nil {
		return false
	}
	consumers := client.QueueOf(shard.BacklogQueue(full)).Consumers()
	return slices.ContainsFunc(consumers, func(c client.ConsumerInfo) bool { return c.Origin == b.Origin })
}

// AwaitBacklog blocks until a backlog has room, its home is gone, or the connection ends. HomeEnded is nil for a backlog on this node.
func (b *Batch) AwaitBacklog(over, homeEnded <-chan struct{}) {
	b.Blockage.Set(counters.BacklogLimit)
	defer b.Blockage.Set(counters.NoLimit)
	select {
	case <-over:
	case <-homeEnded:
	case <-b.Ended:
	case <-b.host.Store().Done():
	}
}

// refuseFor takes the messages for some queues out of the batch. A message with a token then goes to no queue at all, since its publisher
// learns of the refusal and may send the message again.
func (b *Batch) refuseFor(queues []*client.Queue) {
	isRefused := func(it entry) bool { return it.isQueued() && slices.Contains(queues, it.queue) }
	tokens := make(map[uint64]bool)
	b.eachList(func(items *[]entry) {
		for _, it := range *items {
			if isRefused(it) {
				b.host.Store().Stats().Refused.Add(1)
				b.Refuse(it.token, it.queue, BacklogFull(it.queue))
				tokens[it.token] = it.token != 0
			}
		}
	})
	b.eachList(func(items *[]entry) {
		*items = slices.DeleteFunc(*items, func(it entry) bool {
			if !tokens[it.token] || it.more > 0 {
				return isRefused(it)
			}
			b.once.offered = slices.DeleteFunc(b.once.offered, func(tag *onceTag) bool { return tag == it.dedup })
			return true
		})
	})
	isEmpty := func(to *shardEntries) bool { return len(to.items) == 0 }
	b.shard, b.homes = slices.DeleteFunc(b.shard, isEmpty), slices.DeleteFunc(b.homes, isEmpty)
}

// eachList calls fn for each list of entries in the batch.
func (b *Batch) eachList(fn func(items *[]entry)) {
	for _, to := range b.local {
		fn(&to.items)
	}
	for _, to := range slices.Concat(b.shard, b.homes) {
		fn(&to.items)
	}
}
