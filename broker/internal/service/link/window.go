package link

import (
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
)

// An entry is a delivery that is not settled yet.
type entry struct {
	message     message.Message  // as it is sent
	original    *message.Message // as it has come
	tag         uint64
	size        int64 // in the inbox's count; zero for the copy of a spilled delivery
	state       entryState
	redelivered bool
	attempts    int
	reason      error // for which it is set aside
}

type entryState uint8

const (
	unsent entryState = iota
	sent
	unreadable // nothing behind it is sent or settled
	diverted   // it waits for a place where it is set aside
	accepted   // by the target, or by that place
	skipped    // the link has not selected it
	rejected
	setAside // at its source
)

// settlement returns the state with which entries are settled together.
func (s entryState) settlement() entryState {
	if s == skipped {
		return accepted
	}
	return s
}

// A window has the deliveries of one source from their arrival to their settlement, in their order. It does no I/O.
type window struct {
	entries []entry
	memory  []entry  // entries is a part of it
	base    uint64   // the position of entries[0] among all deliveries of the flow
	next    int      // entries[:next] have no unsent one
	awaited []uint64 // the positions of the messages that the target has not answered, in the order in which they were sent
	// careful is the position before which messages are sent one at a time. That finds the message that a target ends its connection
	// for, and keeps messages from overtaking one that it refuses.
	careful uint64
}

// add appends a delivery.
func (w *window) add(d end.Delivery) *entry {
	if n := len(w.entries); n == cap(w.entries) { // the entries move to the front, with as much room behind them
		if 2*n >= len(w.memory) {
			w.memory = make([]entry, 2*n+4)
		}
		w.entries = w.memory[:copy(w.memory, w.entries)]
		clear(w.memory[n:])
	}
	w.entries = append(w.entries, entry{message: *d.Message, original: d.Message, tag: d.Tag, size: d.Size(), redelivered: d.Redelivered})
	return &w.entries[len(w.entries)-1]
}

// appendUnsent marks the messages that may be sent now as sent, and appends them.
func (w *window) appendUnsent(batch []*message.Message) []*message.Message {
	for ; w.next < len(w.entries); w.next++ {
		e, at := &w.entries[w.next], w.base+uint64(w.next)
		if e.state != unsent && e.state != unreadable {
			continue
		}
		if e.state == unreadable || len(w.awaited) > 0 && w.awaited[0] < w.careful {
			break
		}
		e.state, w.awaited, batch = sent, append(w.awaited, at), append(batch, &e.message)
	}
	return batch
}

// answer applies the target's next answers. It calls refused for each message that the target has tried and not taken, which is unsent
// again unless refused changes that. It returns how many messages the target has confirmed.
func (w *window) answer(answers []error, refused func(*entry, error)) (confirmed int) {
	for i, refusal := range answers {
		at, done := w.awaited[i], accepted
		if errors.Is(refusal, end.ErrFiltered) {
			refusal, done = nil, skipped
		}
		if refusal == nil {
			confirmed++
		}
		if at < w.base {
			continue // its source has ended, and delivers it again
		}
		e := &w.entries[at-w.base]
		if e.state = done; refusal == nil {
			continue
		}
		e.state, w.next = unsent, min(w.next, int(at-w.base))
		if !errors.Is(refusal, end.ErrSkipped) {
			refused(e, refusal)
		}
	}
	w.awaited = w.awaited[:copy(w.awaited, w.awaited[len(answers):])]
	return confirmed
}

// retryFirst has the first unsent message sent alone.
func (w *window) retryFirst() { w.careful = max(w.careful, w.base+uint64(w.next)+1) }

// suspectAwaited has all messages without an answer sent one at a time, after abandon.
func (w *window) suspectAwaited() {
	if len(w.awaited) > 0 {
		w.careful = max(w.careful, w.awaited[len(w.awaited)-1]+1)
	}
}

// abandon makes the messages without an answer unsent again, because their target has ended.
func (w *window) abandon() {
	for _, at := range w.awaited {
		if at >= w.base {
			w.entries[at-w.base].state = unsent
		}
	}
	w.awaited, w.next = w.awaited[:0], 0
}

// settled returns the oldest entries that have one settlement.
func (w *window) settled() []entry {
	n := 0
	for n < len(w.entries) && w.entries[n].state >= accepted && w.entries[n].state.settlement() == w.entries[0].state.settlement() {
		n++
	}
	return w.entries[:n]
}

// remove removes the oldest entries.
func (w *window) remove(n int) {
	clear(w.entries[:n])
	w.entries, w.base, w.next = w.entries[n:], w.base+uint64(n), max(w.next-n, 0)
}
