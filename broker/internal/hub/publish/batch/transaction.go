package batch

import (
	"errors"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/transaction"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// heldMessages holds the messages of a batch for its next Commit.
type heldMessages struct {
	local  []shard.Enqueue
	remote []shard.Enqueue // for proxies
	direct heldDirect
	parts  transaction.Transaction
	delays int64 // delayed messages
	bytes  int64 // of the messages
	logged int64 // bytes of the messages for shards
	memory int64 // in the account: with the entries that Commit makes
}

// Hold keeps the batch for the next Commit, instead of handing it over. It fails when that becomes too much; then nothing is kept.
func (b *Batch) Hold() error {
	b.begin()
	h, before, memory := &b.held, b.held.delays, b.heldCost()
	b.holdDirect()
	h.local = append(h.local, b.takeLocal()...)
	for _, home := range b.homes {
		h.remote = append(h.remote, b.keep(home.items)...)
		home.items = home.items[:0]
	}
	for _, s := range b.shard {
		part := h.parts.Part(s.shard)
		had := len(part.Delays)
		h.logged += b.cost(s.items) / copies
		part.Add(b.keep(s.items))
		h.delays += int64(len(part.Delays) - had)
		s.items = s.items[:0]
	}
	for i := range b.messages {
		h.bytes += int64(b.messages[i].Size()) + 128
	}
	b.host.CancelDelayed(h.delays - before) // Commit counts them again; without one nothing would uncount them
	b.reset()
	if limit := b.host.Store().Limits().MessageBytes; h.bytes > limit {
		b.Rollback()
		return errcode.Errorf(errcode.Precondition, "transaction of more than %d bytes: commit more often, or raise limits.messageBytes", limit)
	}
	if err := b.Account.Take(memory, "a transaction"); err != nil {
		b.Rollback()
		return err
	}
	h.memory += memory
	return nil
}

// takeLocal takes the entries for transient queues out of the batch. It drops repetitions, which were delivered the first time.
func (b *Batch) takeLocal() (all []shard.Enqueue) {
	for _, l := range b.local {
		for _, it := range l.items {
			for m, end := it.messages(); m < end && (it.dedup == nil || !it.dedup.Repeated || it.shareID != 0); m++ {
				all = append(all, shard.Enqueue{Message: b.clone(m), Queue: l.queue.Unwrap(), QoS: it.delivery()})
			}
		}
		l.items = l.items[:0]
	}
	return all
}

// A remoteReservation is room in the queues of other nodes, which have the messages for it.
type remoteReservation struct {
	ticket ephemeral.Ticket
	homes  []*ephemeral.Peer
}

// reserveRemote sends the messages that Hold has kept for proxies. It fails if a queue has no room for them, and then none is taken.
// The batch must be empty.
func (b *Batch) reserveRemote(items []shard.Enqueue) (r remoteReservation, err error) {
	if len(items) == 0 {
		return r, nil
	}
	defer b.reset()
	for i, it := range items {
		if i == 0 || it.Message != items[i-1].Message {
			b.Add(it.Message)
		}
		q := client.QueueOf(it.Queue)
		*b.addTo(b.homeEntries(q.Ephemeral().Home())) = entry{message: int32(len(b.messages) - 1), queue: q, qos: it.QoS, token: 1}
	}
	r.ticket = b.host.Store().Ephemerals().NewTicket()
	for _, h := range b.homes {
		r.homes = append(r.homes, h.home)
	}
	refused := b.sendRemote(r.ticket)
	if len(refused) == 0 {
		return r, nil
	}
	r.resolve(false)
	if q := refused[0].Queue; q != nil {
		return r, shard.ErrTransactionFull(q.Unwrap(), errors.Is(refused[0].Err, queue.ErrSealed))
	}
	return r, refused[0].Err
}

// resolve returns when the messages are in their queues, or their room is free. Only a node that has lost its lease waits in vain.
func (r remoteReservation) resolve(commits bool) {
	if len(r.homes) == 0 {
		return
	}
	resolved, timeout := make(chan struct{}, len(r.homes)), time.After(shardrpc.Timeout)
	for _, home := range r.homes {
		home.Resolve(r.ticket, commits, func() { resolved <- struct{}{} })
	}
	for range r.homes {
		select {
		case <-resolved:
		case <-timeout:
			return
		}
	}
}

// heldCost returns the memory that the batch needs until it is committed.
func (b *Batch) heldCost() (n int64) {
	for i := range b.messages {
		n += int64(b.messages[i].Size()) + message.Overhead
	}
	for _, l := range b.local {
		for i := range l.items {
			n += (1 + int64(l.items[i].more)) * itemBytes
		}
	}
	for _, s := range slices.Concat(b.shard, b.homes) {
		n += b.cost(s.items) * (copies - 1) / copies // the messages themselves are counted above
	}
	return n
}

// Rollback drops the messages that Hold kept.
func (b *Batch) Rollback() {
	b.Account.Add(-b.held.memory)
	b.held = heldMessages{}
}

// Commit commits the messages that Hold kept together with settlements, and returns when that is durable and
// visible. If it fails, none of it happened, and deliveries that it would have settled may be back in their queues.
func (b *Batch) Commit(settlements []client.Settlement) error {
	h := b.held
	b.held = heldMessages{}
	defer b.Account.Add(-h.memory)
	if h.logged > 0 {
		b.retries.AwaitOutcomes(b.host.Store()) // the transaction must not overtake earlier messages
	}
	if b.waitsForDisk() {
		defer b.host.Store().Pressure().Finish(b.admitToLog(h.logged))
	}
	var after []client.Settlement
	for _, s := range settlements {
		if !s.IsLogged() {
			after = append(after, s)
			continue
		}
		part := h.parts.Part(s.Queue().Shard())
		part.Settle = append(part.Settle, s)
	}
	remote, err := b.reserveRemote(h.remote)
	if err != nil {
		return err
	}
	err = b.commitHere(&h)
	if remote.resolve(err == nil); err != nil {
		return err
	}
	b.commitDirect(&h.direct)
	for _, s := range after {
		s.Apply()
	}
	return nil
}

// commitHere commits the parts of a transaction in the shards, and in this node's transient queues.
func (b *Batch) commitHere(h *heldMessages) error {
	local, err := shard.Reserve(h.local)
	if err != nil {
		return err
	}
	if err := b.host.AdmitDelayed(h.delays); err != nil {
		local.Release()
		return err
	}
	if err := h.parts.Commit(); err != nil {
		local.Release() // the shards have uncounted the delayed messages
		return err
	}
	local.Commit()
	return nil
}
