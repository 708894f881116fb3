package barrier

import "time"

// A Write is the write of a retained message, from before the message is routed until its outcome. One that was routed without a new
// subscription is thus committed, or has failed, when the subscription passes the barrier: the subscriber finds it in the log. The
// value is the epoch in which the write began, which is above zero.
type Write uint64

// writeTimeout is for how long a write holds answers back. Their callers have given up by then, and a publisher that has ended
// without an outcome must not stop all later rounds.
const writeTimeout = 10 * time.Second

// writes counts the writes without an outcome by their epochs.
type writes struct {
	current Write
	open    map[Write]*epoch
}

type epoch struct {
	count int
	ended time.Time // when a tick first found a later epoch; zero before
}

// BeginWrite begins a write. EndWrite must follow.
func (b *Barrier) BeginWrite() Write {
	b.mu.Lock()
	defer b.mu.Unlock()
	ws := &b.writes
	if ws.open[ws.current] == nil {
		ws.open[ws.current] = new(epoch)
	}
	ws.open[ws.current].count++
	return ws.current
}

// EndWrite ends a write that has its outcome, or was given up before it was sent.
func (b *Barrier) EndWrite(w Write) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.writes.open[w]
	if e == nil {
		return // it has timed out
	}
	if e.count--; e.count == 0 {
		delete(b.writes.open, w)
		b.answerLocked()
	}
}

// cut begins an epoch, and returns it.
func (ws *writes) cut() Write {
	ws.current++
	return ws.current
}

func (ws *writes) anyBelow(limit Write) bool {
	for w := range ws.open {
		if w < limit {
			return true
		}
	}
	return false
}

// expire forgets the writes of epochs that ended writeTimeout ago.
func (ws *writes) expire(now time.Time) {
	for w, e := range ws.open {
		switch {
		case w == ws.current:
		case e.ended.IsZero():
			e.ended = now
		case now.Sub(e.ended) >= writeTimeout:
			delete(ws.open, w)
		}
	}
}
