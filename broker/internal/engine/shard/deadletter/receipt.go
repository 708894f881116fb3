package deadletter

import (
	"encoding/binary"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
)

// A Receipt says that a queue has a durable dead letter which is pending for other queues. The log of the letter's own queue has it as
// a deduplication entry, with that queue in the place of the producer. Its tag is:
//
//	item uvarint | name of the queue that has it
type Receipt = record.MessageID

// MoveKey returns the key by which clean sessions and exclusive queues take a durable dead letter of a queue only once.
func (l *Letter) MoveKey(queue uint64) record.DedupKey {
	return record.DedupKey{Producer: queue, MessageID: record.MessageID{Tag: string(binary.AppendUvarint(nil, l.ID))}}
}

func appendReceipts(to []Receipt, item uint64, queues []string) []Receipt {
	for _, name := range queues {
		to = append(to, Receipt{Tag: string(binary.AppendUvarint(nil, item)) + name})
	}
	return to
}

// RestoreReceipt adds a receipt of the log. It returns false if the dead letter is not pending.
func (b *Backlog) RestoreReceipt(r Receipt) bool {
	item, n := binary.Uvarint([]byte(r.Tag))
	if n <= 0 || b.Pending() == nil || !b.pending.IsReady(item) {
		return false
	}
	b.setPartly(item, partialDelivery{has: append(b.partly[item].has, r.Tag[n:])})
	return true
}

// TakeReceipts removes the receipts of the pending dead letters that are in no attempt, before the letters are dropped.
func (b *Backlog) TakeReceipts() (all []Receipt) {
	if b.letters == nil {
		return nil
	}
	for item, p := range b.partly {
		all = appendReceipts(all, item, p.has)
	}
	b.partly = nil
	return all
}

// Forget removes the receipts of a transient dead letter that is no longer pending.
func (b *Backlog) Forget(id uint64) {
	if b.letters != nil {
		delete(b.partly, id)
	}
}
