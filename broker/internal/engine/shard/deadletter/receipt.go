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
	b.partly, b.partlyBytes = nil, 0
	return all
}

// Forget removes the receipts of a transient dead letter that is no longer pending.
func (b *Backlog) Forget(id uint64) {
	if b.letters != nil {
		b.takePartly(id)
	}
}

// Estimates of memory, in bytes.
const (
	partialBytes = 128 // of a partialDelivery in its map
	receiptBytes = 160 // of a receipt in that map and in the shard's table, without the queue's name
)

func (p partialDelivery) size() int64 {
	n := partialBytes + len(p.annotations)
	for _, name := range p.has {
		n += receiptBytes + len(name)
	}
	return int64(n)
}

// ReceiptBytes estimates the memory of what the pending dead letters keep beside their items: receipts, and transient annotations.
func (b *Backlog) ReceiptBytes() int64 {
	if b.letters == nil {
		return 0
	}
	return b.partlyBytes
}

func (b *Backlog) setPartly(item uint64, p partialDelivery) {
	b.takePartly(item)
	if b.partly == nil {
		b.partly = make(map[uint64]partialDelivery)
	}
	b.partly[item] = p
	b.partlyBytes += p.size()
}

// takePartly removes and returns the state of a pending dead letter.
func (b *Backlog) takePartly(item uint64) partialDelivery {
	p, ok := b.partly[item]
	if !ok {
		return p
	}
	delete(b.partly, item)
	b.partlyBytes -= p.size()
	if len(b.partly) == 0 { // a map keeps its capacity
		b.partly = nil
	}
	return p
}
