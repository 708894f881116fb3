package outbox

import (
	"bytes"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// A box whose peer keeps up writes at once and counts nothing. Otherwise it counts its buffers. When the share of its connection is
// used up, the box is full with its first byte, so its producers hand over one batch at a time. Queues ask before they do; see
// budget.Account.MayDeliver. A small batch needs no question, so the box takes the one that reveals the shortage. Another batch that does
// not fit is dropped, and the connection ends.

// alwaysFits is how many waiting bytes are never refused: the responses to a client's requests.
const alwaysFits = 16 << 10

// smallBatch is the size of the deliveries that need no question, with room for the headers of their frames.
const smallBatch = 2 * budget.SmallDelivery

// memory is the part of the budget that a box holds. It is guarded by Outbox.mu.
type memory struct {
	account  *budget.Account
	counted  int
	flushing int // of the buffer and the bodies that the writer has
}

// SetAccount has the box count its buffers in an account from now on.
func (b *Outbox) SetAccount(a *budget.Account) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.memory.account.Add(int64(-b.memory.counted))
	b.memory.account, b.memory.counted = a, 0
}

// MemoryBytes returns the memory that the box has counted.
func (b *Outbox) MemoryBytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return int64(b.memory.counted)
}

// fullAt returns from how many waiting bytes the box is full.
func (b *Outbox) fullAt() int64 {
	switch {
	case b.refused.Load():
		return 0
	case b.short.Load():
		return 1
	}
	return int64(b.limit)
}

// uncounted returns by how many bytes the buffers exceed their count.
func (b *Outbox) uncounted() int {
	return cap(b.buf) + b.bodies.size() + b.memory.flushing - b.memory.counted
}

// tryCount counts the buffers if they fit, and otherwise cuts them down to the frames that wait and room for responses.
func (b *Outbox) tryCount() bool {
	more := b.uncounted()
	if more <= 0 {
		return true
	}
	if b.memory.account.TryTake(int64(more)) {
		b.memory.counted += more
		return true
	}
	b.short.Store(true)
	if kept := len(b.buf) + min(len(b.buf), alwaysFits); cap(b.buf) > kept {
		b.buf = append(make([]byte, 0, kept), b.buf...)
	}
	return false
}

// countBuffers counts the buffers, whether they fit or not.
func (b *Outbox) countBuffers() {
	if !b.tryCount() {
		more := b.uncounted()
		b.memory.account.Add(int64(more))
		b.memory.counted += more
	}
}

// admit counts the buffers after frames were appended behind so many bytes in the buffer and in bodies, or drops these frames.
func (b *Outbox) admit(frames, bodies int) error {
	if added := b.size() - frames - bodies; b.size() <= alwaysFits || added <= smallBatch && !b.short.Load() {
		b.countBuffers()
		return nil
	}
	if b.tryCount() {
		return nil
	}
	more := b.uncounted()
	if err := b.memory.account.TakeUnsent(int64(more)); err != nil {
		b.buf = bytes.Clone(b.buf[:frames])
		b.bodies.truncate(bodies)
		b.refused.Store(true)
		return err
	}
	b.memory.counted += more
	return nil
}

// uncount follows when the box has dropped a buffer.
func (b *Outbox) uncount() {
	if less := -b.uncounted(); less > 0 {
		b.memory.account.Add(int64(-less))
		b.memory.counted -= less
	}
	if b.memory.counted == 0 && b.short.Load() {
		b.short.Store(false)
	}
}
