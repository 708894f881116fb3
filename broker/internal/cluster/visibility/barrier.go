package visibility

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
)

// A Report says which changes the routes of a process contain. Each process sends one to all, itself included, with its heartbeats.
type Report struct {
	Process
	Applied Positions
}

// A Barrier holds the answers to changes until the routes of all processes with a lease contain them. T is the caller's answer.
// Answers pass in the order of Add. The zero value is empty.
type Barrier[T any] struct {
	waiting []waiter[T] // oldest first
	read    int         // how many of them have their index
	reading int         // how many of the next ones the read under way is for
	reports []Report
}

type waiter[T any] struct {
	answer T
	change Position
	index  uint64 // of group 0: leases that begin later have the change
}

// keptWaiters is for how many answers there stays room, however few wait.
const keptWaiters = 64

// Add holds an answer. Its change must be final: committed, if the source is a group.
func (b *Barrier[T]) Add(change Position, answer T) {
	b.waiting = append(b.waiting, waiter[T]{answer: answer, change: change})
}

// Len returns how many answers wait.
func (b *Barrier[T]) Len() int { return len(b.waiting) }

// BeginRead reports whether the caller must now begin a ReadIndex of group 0, and pass its result to EndRead. All answers that were added
// during one read share the next.
func (b *Barrier[T]) BeginRead() bool {
	if b.reading > 0 {
		return false
	}
	b.reading = b.Len() - b.read
	return b.reading > 0
}

// EndRead takes the result of a read. After an error BeginRead asks for another one.
func (b *Barrier[T]) EndRead(index uint64, err error) {
	for ; b.reading > 0 && err == nil; b.reading-- {
		b.waiting[b.read].index = index
		b.read++
	}
	b.reading = 0
}

// Receive takes a report, which it does not keep. Reports count only for a process with a listed lease.
func (b *Barrier[T]) Receive(r Report, leases Leases) {
	b.reports = slices.DeleteFunc(b.reports, func(old Report) bool {
		_, listed := leases.Of(old.Process)
		return !listed
	})
	if old := b.find(r.Process); old != nil {
		old.Applied = append(old.Applied[:0], r.Applied...)
	} else if _, listed := leases.Of(r.Process); listed {
		b.reports = append(b.reports, Report{r.Process, slices.Clone(r.Applied)})
	}
}

// Next returns the next answer that may be sent. The leases are those after the entry of group 0 with the index applied.
func (b *Barrier[T]) Next(leases Leases, applied uint64) (answer T, ok bool) {
	if b.read == 0 {
		return answer, false
	}
	w := &b.waiting[0]
	lacks := func(l Lease) bool {
		r := b.find(l.Process)
		return l.IsAwaited() && l.Number <= w.index && (r == nil || r.Applied.Of(w.change.Source) < w.change.Number)
	}
	if applied < w.index || slices.ContainsFunc(leases, lacks) {
		return answer, false
	}
	answer, *w = w.answer, waiter[T]{}
	b.waiting = capacity.Trim(b.waiting[1:], keptWaiters)
	b.read--
	return answer, true
}

func (b *Barrier[T]) find(p Process) *Report {
	if i := slices.IndexFunc(b.reports, func(r Report) bool { return r.Process == p }); i >= 0 {
		return &b.reports[i]
	}
	return nil
}
