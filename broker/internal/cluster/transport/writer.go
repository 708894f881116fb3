package transport

import (
	"bufio"
	"runtime"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/transport/wire"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/pool"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

const (
	// quantum is how many bytes a class writes in one turn.
	quantum = 128 << 10
	// recordBytes is the size of a full TLS record.
	recordBytes = 16 << 10
)

// A writer sends the messages of a connection's queue. The classes of data take turns, and Control has a turn before
// each of them. Frames are collected into full TLS records, and records into one write for each quantum; the rest is written as soon
// as the queue is empty.
//
// Large messages are not interleaved with each other, so that the peer never has memory for parts of several ones.
type writer struct {
	c       *connection
	p       *peer
	records *bufio.Writer
	lanes   [wire.Classes]lane
	pending int // bytes since the last flush
}

// A lane has the messages of one class that the writer has taken.
type lane struct {
	batch   batch
	next    int // index in the batch
	encoder *wire.Encoder
	pooled  *[]byte // the data of the encoder's message, if it goes back to the pool

	memory *budget.Account // of the encoder's message
	weight int64           // of the encoder's message; zero after its end
	waits  bool            // its next message is large, and another lane has had the turn
}

// end frees the memory of the encoder's message.
func (l *lane) end() {
	if l.pooled != nil {
		pool.PutBytes(l.pooled)
	}
	l.memory.Add(-l.weight)
	l.pooled, l.memory, l.weight = nil, nil, 0
}

// abandon frees the memory of all messages that the writer has taken.
func (w *writer) abandon() {
	for class := range w.lanes {
		l := &w.lanes[class]
		l.end()
		uncount(l.batch.messages[l.next:])
	}
}

// yields reports whether a lane must wait with a large message: another lane is sending one, or has been waiting for longer.
func (w *writer) yields(l *lane) bool {
	yields := false
	for class := range w.lanes {
		other := &w.lanes[class]
		yields = yields || other != l && (other.encoder.Busy() && other.weight >= budget.Large || other.waits && !l.waits)
	}
	l.waits = yields
	return yields
}

func newWriter(c *connection, p *peer) *writer {
	w := &writer{c: c, p: p, records: bufio.NewWriterSize(c.tls, recordBytes)}
	for class := range w.lanes {
		w.lanes[class].encoder = wire.NewEncoder(wire.Class(class), p.t.maxMessage())
	}
	return w
}

// run writes until the connection is closed. The ping timer and close wake it through the queue, because a select with a timer would
// cost more than a small message.
func (w *writer) run() error {
	defer w.abandon()
	var pingDue atomic.Bool
	ping := crash.AfterFunc(pingInterval, func() {
		pingDue.Store(true)
		w.c.queue.wake()
	})
	defer ping.Stop()
	for {
		if <-w.c.queue.ready; syncs.Closed(w.c.closed) {
			return nil
		}
		if pingDue.Swap(false) {
			ping.Reset(pingInterval)
			if _, err := w.records.Write(wire.AppendPing(w.records.AvailableBuffer())); err != nil {
				return err
			}
		}
		runtime.Gosched() // goroutines that are ready to run add their messages to the same write
		if err := w.drain(); err != nil {
			return err
		}
	}
}

// drain writes until the queue is empty.
func (w *writer) drain() error {
	for more := true; more; {
		more = false
		for _, class := range [...]wire.Class{wire.Control, wire.Log, wire.Control, wire.PeerMessages, wire.Control, wire.Direct} {
			n, err := w.turn(class)
			if w.pending += n; err == nil && w.pending >= quantum {
				err = w.flush()
			}
			if err != nil {
				return err
			}
			more = more || n > 0
		}
	}
	return w.flush()
}

// turn writes a quantum of a class, or all that it has, and returns the number of bytes.
func (w *writer) turn(class wire.Class) (written int, err error) {
	e := w.lanes[class].encoder
	for written < quantum {
		if !e.Busy() {
			if ok, err := w.begin(class); !ok {
				return written, err
			}
		}
		n, err := e.WriteFrame(w.records, quantum-written)
		if err != nil {
			return written, err
		}
		written += n
		w.p.counters.frames.Add(1)
	}
	return written, nil
}

// begin passes the next message of a class to its encoder, and reports whether there was one.
func (w *writer) begin(class wire.Class) (ok bool, err error) {
	for lane := &w.lanes[class]; ; {
		lane.end()
		if lane.next == len(lane.batch.messages) {
			lane.next = 0
			if lane.batch, err = w.c.queue.exchange(class, lane.batch); len(lane.batch.messages) == 0 {
				return false, err
			}
		}
		m := &lane.batch.messages[lane.next]
		weight := wire.Weight(m)
		if weight >= budget.Large && w.yields(lane) {
			return false, nil
		}
		lane.memory, lane.weight = m.Memory, weight
		tooLarge := lane.encoder.Begin(m)
		if p := m.PeerMessage; p != nil && p.Pooled {
			lane.pooled = &p.Data
		}
		*m = replication.Message{}
		if lane.next++; tooLarge == nil {
			return true, nil
		}
		w.p.t.warnings.log("a message for a peer was dropped", w.p.address, tooLarge)
	}
}

func (w *writer) flush() error {
	w.pending = 0
	if err := w.records.Flush(); err != nil {
		return err
	}
	return w.c.socket.flush()
}
