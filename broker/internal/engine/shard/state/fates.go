package state

import (
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
)

// Fates count the messages that have left a queue. The counts of durable items follow from the log, so they are the same on every replica,
// and outlast restarts and changes of leader. The other counts end with the process. The queue's owner changes them, and any goroutine
// may call Load.
type Fates struct{ counters atomic.Pointer[fateCounters] } // nil until a message leaves

type fateCounters struct{ logged, unlogged fate.Counters }

func (f *Fates) open() *fateCounters {
	c := f.counters.Load()
	if c == nil {
		c = new(fateCounters)
		f.counters.Store(c)
	}
	return c
}

// AddLogged applies a record.Count.
func (f *Fates) AddLogged(of fate.Fate, n int) { f.open().logged.Add(of, n) }

// AddUnlogged counts messages for which there is no record.Count.
func (f *Fates) AddUnlogged(of fate.Fate, n int) { f.open().unlogged.Add(of, n) }

// SetUnlogged replaces the counts of a proxy.
func (f *Fates) SetUnlogged(counts fate.Counts) { f.open().unlogged.Store(counts) }

// Load returns the counts of all messages.
func (f *Fates) Load() (counts fate.Counts) {
	if c := f.counters.Load(); c != nil {
		counts = c.logged.Load()
		counts.Add(c.unlogged.Load())
	}
	return counts
}

func (f *Fates) logged() (counts fate.Counts) {
	if c := f.counters.Load(); c != nil {
		counts = c.logged.Load()
	}
	return counts
}

func (f *Fates) setLogged(counts fate.Counts) {
	if counts != f.logged() {
		f.open().logged.Store(counts)
	}
}

func (q *Queue) captureFates(c *checkpoint.State) {
	for f, n := range q.Fates.logged() {
		if n > 0 {
			c.Counts = append(c.Counts, record.Count{Queue: q.ID, Fate: fate.Fate(f), Messages: n})
		}
	}
}

// count applies a record, or adds it to the part of a transaction.
func (qs *Queues) count(rec record.Count) {
	if part := qs.replica.Transactions.open; part != nil {
		part.Counts = append(part.Counts, rec)
		return
	}
	if q := qs.byID[rec.Queue]; q != nil {
		q.Fates.AddLogged(rec.Fate, int(rec.Messages))
	}
}
