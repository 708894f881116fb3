package batch

import (
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// Estimates of memory, in bytes.
const (
	// copies is how often a message is in memory on its way to the log: in the request, the entry and the journal's write.
	copies = 3
	// itemBytes is what a message needs for each of its queues meanwhile.
	itemBytes = 256
	// targetBytes is the size of a Target of a transient queue.
	targetBytes = 100
)

// cost returns the memory that entries need on their way to a shard's log.
func (b *Batch) cost(entries []entry) int64 {
	n, last := len(entries)*itemBytes, int32(-1)
	for i := range entries {
		if at := entries[i].message; at != last {
			n, last = n+copies*b.messages[at].Size()+message.Overhead, at
		}
	}
	return int64(n)
}

// A part is the messages of a submission for one shard.
type part struct {
	*submission
	loan budget.Loan
	turn *syncs.Turn
}

// newPart waits until the virtual host has memory for entries.
func (b *Batch) newPart(s *submission, entries []entry) *part {
	turn := b.host.Store().AwaitTurn(b.largeBytes(entries))
	return &part{s, b.host.Memory().Borrow(b.cost(entries), b.host.Store().Done(), b.Ended), turn}
}

// largeBytes returns the size of the large messages among some entries.
func (b *Batch) largeBytes(entries []entry) (n int64) {
	last := int32(-1)
	for i := 0; b.large > 0 && i < len(entries); i++ {
		if at := entries[i].message; at != last {
			n, last = n+sizeIfLarge(&b.messages[at]), at
		}
	}
	return n
}

func sizeIfLarge(m *message.Message) int64 {
	if size := int64(m.Size()); size >= budget.Large {
		return size
	}
	return 0
}

// awaitTurn waits until the batch's large messages, if it has any, may leave the node.
func (b *Batch) awaitTurn() *syncs.Turn { return b.host.Store().AwaitTurn(b.large) }

// Done records that the shard has finished the part.
func (p *part) Done() {
	p.loan.Repay()
	p.turn.End()
	p.submission.Done()
}

// excessFraction is the part of the budget by which messages may exceed the share of their virtual host.
const excessFraction = 16

// Admit waits before the first message of a batch while the messages of the virtual host exceed its share. Wait alone would let
// each new connection add a batch. A publisher that cannot wait, since its connection has ended, is refused if the excess is large.
func (b *Batch) Admit() error {
	memory := b.host.Memory()
	if memory.Excess() == 0 {
		return nil
	}
	if b.Ended != nil && !b.Drains {
		b.awaitMemory()
		if !syncs.Closed(b.Ended) {
			return nil
		}
	}
	return AdmitAtOnce(b.host)
}

// AdmitAtOnce is Admit for a publisher that cannot wait.
func AdmitAtOnce(h *client.Host) error {
	if farExceedsShare(h) {
		return errcode.Wrapf(errcode.TooMany, budget.ErrExhausted, "the messages in vhost '%s' exceed its share of limits.memoryBudgetBytes", h.Name())
	}
	return nil
}

func farExceedsShare(h *client.Host) bool {
	excess := h.Memory().Excess()
	return excess > 0 && excess > h.Store().Budget().Limit()/excessFraction
}

// MustWait reports whether Admit would wait.
func (b *Batch) MustWait() bool { return b.Empty() && !b.Drains && b.host.Memory().Excess() > 0 }

func (b *Batch) awaitMemory() {
	b.Blockage.Set(counters.MemoryLimit)
	b.host.Memory().Wait(b.host.Store().Done(), b.Ended)
	b.Blockage.Set(counters.NoLimit)
}

// grow appends an empty entry, and counts the room that this takes.
func (b *Batch) grow(entries []entry) []entry {
	before := cap(entries)
	entries = append(entries, entry{})
	b.room += cap(entries) - before
	b.load += entryLoad
	return entries
}

// entryLoad is how many messages that extend an entry weigh as much as a new one.
const entryLoad = 32

// TakeLoad returns the work that the batch has gained since the last call, in pairs of a message and a queue. Messages of QoS 0 that
// follow each other to a session count as a fraction.
func (b *Batch) TakeLoad() (pairs int) {
	pairs, b.load = b.load/entryLoad, b.load%entryLoad
	return pairs
}

// Load returns what TakeLoad would return.
func (b *Batch) Load() int { return b.load / entryLoad }

// KeptBytes estimates the memory that an empty batch keeps for the next one.
func (b *Batch) KeptBytes() int {
	shortcuts := 0
	for _, l := range b.shortcuts {
		shortcuts += targetBytes + cap(l.messages)*int(unsafe.Sizeof(l))
	}
	return shortcuts + b.room*int(unsafe.Sizeof(entry{})) + len(b.locals)*targetBytes + cap(b.messages)*int(unsafe.Sizeof(message.Message{}))
}

// Forget invalidates the Targets that Target has returned, and frees the memory that KeptBytes counts. The batch must be empty.
func (b *Batch) Forget() {
	for _, l := range b.shortcuts {
		l.messages = nil
	}
	clear(b.parts)
	b.homes, b.remote = nil, nil
	b.locals, b.local, b.shard, b.messages, b.clones, b.room = nil, nil, nil, nil, nil, 0
}

// AwaitRoom blocks while the disk is full, or the messages of the virtual host fill their share of memory.
func (b *Batch) AwaitRoom() {
	b.awaitDisk()
	b.awaitMemory()
}
