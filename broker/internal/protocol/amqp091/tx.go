package amqp091

import (
	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// transaction is the settlements of a channel in tx mode since its last commit or rollback; published messages wait with
// the channel's publisher. Class tx of the specification.
type transaction struct {
	settled []settlement
	failed  error // the transaction has become too large: the next commit returns this
}

// settlement is an acknowledgement, rejection or nack that waits for the commit.
type settlement struct {
	tag      uint64
	multiple bool
	outcome  queue.Outcome
}

func (ch *channel) selectTx() error {
	if ch.in.confirming {
		return errorf(frame.PreconditionFailed, "cannot switch from confirm to tx mode")
	}
	if ch.transaction == nil {
		ch.transaction = &transaction{}
	}
	ch.view.transactional.Store(true)
	return nil
}

// isUnacked reports whether a delivery is unacknowledged.
func (ch *channel) isUnacked(tag uint64) bool {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	return ch.unacked.has(tag)
}

// settleLater notes a settlement for the commit. The tag must be live now.
func (ch *channel) settleLater(s settlement) error {
	t := ch.transaction
	switch {
	case !ch.isUnacked(s.tag) && (s.tag != 0 || !s.multiple):
		return errorf(frame.PreconditionFailed, "unknown delivery tag %d", s.tag)
	case len(t.settled) >= ch.conn.Config.Limits.UnackedPerChannel:
		return errorf(frame.PreconditionFailed, "more than %d acknowledgements in a transaction", len(t.settled))
	}
	if len(t.settled) == cap(t.settled) {
		more := max(len(t.settled), 16)
		if err := ch.takeMemory(int64(more)*settlementBytes, "a transaction"); err != nil {
			return err
		}
		t.settled = append(make([]settlement, 0, len(t.settled)+more), t.settled...)
	}
	t.settled = append(t.settled, s)
	return nil
}

// commitTx lets everything since the last commit take effect together. Deliveries that are not accepted, and changes of
// queues that are not durable, follow when the rest is durable.
func (ch *channel) commitTx() error {
	t := ch.transaction
	if t == nil {
		return errorf(frame.PreconditionFailed, "channel is not transactional")
	}
	ch.transaction = nil // settle is immediate now
	defer ch.renewTx(t)
	if t.failed != nil {
		ch.in.publisher.Rollback()
		return t.failed
	}
	for _, s := range t.settled {
		if err := ch.settle(s.tag, s.multiple, s.outcome); err != nil {
			ch.in.publisher.Rollback()
			return err
		}
	}
	if err := ch.in.publisher.Commit(ch.settlements()); err != nil {
		return err
	}
	ch.settledAll()
	return nil
}

// rollbackTx forgets published messages and acknowledgements; the deliveries stay with the channel, to be acknowledged
// again.
func (ch *channel) rollbackTx() error {
	if ch.transaction == nil {
		return errorf(frame.PreconditionFailed, "channel is not transactional")
	}
	ch.in.publisher.Rollback()
	ch.renewTx(ch.transaction)
	return nil
}

// renewTx begins the next transaction.
func (ch *channel) renewTx(ended *transaction) {
	ch.releaseMemory(int64(cap(ended.settled)) * settlementBytes)
	ch.transaction = &transaction{}
}

// settlements takes out the collected settlements for the hub.
func (ch *channel) settlements() (all []hub.Settlement) {
	for _, s := range ch.settling {
		for o := range s.settled {
			if len(s.settled[o]) > 0 {
				all = append(all, hub.Settlement{Consumer: s.hub, Outcome: queue.Outcome(o), Ranges: s.settled[o]})
				s.settled[o] = nil
			}
		}
	}
	return all
}
