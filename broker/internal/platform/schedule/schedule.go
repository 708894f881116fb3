// Package schedule keeps values in the order of the times at which they are due, those of the same time in the order in which
// they were added. A Schedule is a value with methods: no goroutine, no clock; time is an argument, in milliseconds since 1970.
//
// It is a heap: the values are small and many, the earliest one is read all the time, and few are removed before
// they are due. A removed value stays in the heap, marked, until it is first or until half of the heap is marked.
package schedule

import (
	"cmp"
	"container/heap"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
)

// A Schedule holds values, no two of them equal. The zero Schedule is empty and ready for use.
type Schedule[T comparable] struct {
	heap entries[T]
	gone map[place[T]]struct{} // removed and still in the heap
	next uint64

	index map[place[T]]struct{} // of the waiting values; nil before the first Has
}

// place distinguishes entries of the same value by their time.
type place[T comparable] struct {
	due   int64
	value T
}

func (e *Entry[T]) place() place[T] { return place[T]{e.Due, e.Value} }

// Entry is a value with the time at which it is due.
type Entry[T comparable] struct {
	Due   int64
	order uint64 // in which it was added
	Value T
}

func (e *Entry[T]) before(o *Entry[T]) bool {
	return e.Due < o.Due || e.Due == o.Due && e.order < o.order
}

// Len returns how many values wait.
func (s *Schedule[T]) Len() int { return len(s.heap) - len(s.gone) }

// Add adds a value.
func (s *Schedule[T]) Add(due int64, v T) {
	if s.index != nil {
		s.index[place[T]{due, v}] = struct{}{}
	}
	if _, ok := s.gone[place[T]{due, v}]; ok { // it was removed, and is added again
		delete(s.gone, place[T]{due, v})
		return
	}
	heap.Push(&s.heap, Entry[T]{Due: due, order: s.next, Value: v})
	s.next++
}

// Restore adds an entry of Take again, at its former place among the values with the same time.
func (s *Schedule[T]) Restore(e Entry[T]) {
	if s.index != nil {
		s.index[e.place()] = struct{}{}
	}
	heap.Push(&s.heap, e)
}

// Has reports whether a value is scheduled for a time. The first call makes an index, which takes more memory than
// the values do, and stays until DropIndex.
func (s *Schedule[T]) Has(due int64, v T) bool {
	if s.index == nil {
		s.sweep()
		s.index = make(map[place[T]]struct{}, len(s.heap))
		for i := range s.heap {
			s.index[s.heap[i].place()] = struct{}{}
		}
	}
	_, ok := s.index[place[T]{due, v}]
	return ok
}

// DropIndex frees the index that Has made.
func (s *Schedule[T]) DropIndex() { s.index = nil }

// Remove removes a value that is scheduled for a time.
func (s *Schedule[T]) Remove(due int64, v T) {
	delete(s.index, place[T]{due, v})
	if s.gone == nil {
		s.gone = make(map[place[T]]struct{})
	}
	s.gone[place[T]{due, v}] = struct{}{}
	s.sweepIfHalfGone()
}

func (s *Schedule[T]) sweepIfHalfGone() {
	if len(s.gone) > len(s.heap)/2 {
		s.sweep()
	}
}

// Next returns when the earliest value is due; ok is false when there is none.
func (s *Schedule[T]) Next() (due int64, ok bool) {
	for len(s.heap) > 0 {
		if _, removed := s.gone[s.heap[0].place()]; !removed {
			return s.heap[0].Due, true
		}
		delete(s.gone, s.heap[0].place())
		s.pop()
	}
	return 0, false
}

// Peek returns the value that Take would remove.
func (s *Schedule[T]) Peek(now int64) (v T, ok bool) {
	if due, some := s.Next(); !some || due > now {
		return v, false
	}
	return s.heap[0].Value, true
}

// Take removes and returns the earliest value if it is due.
func (s *Schedule[T]) Take(now int64) (e Entry[T], ok bool) {
	if due, some := s.Next(); !some || due > now {
		return e, false
	}
	e = s.pop()
	s.sweepIfHalfGone()
	return e, true
}

// Drop removes and returns the values for which the function returns true, in no order.
func (s *Schedule[T]) Drop(which func(T) bool) (dropped []Entry[T]) {
	s.sweep()
	s.heap = slices.DeleteFunc(s.heap, func(e Entry[T]) bool {
		if !which(e.Value) {
			return false
		}
		delete(s.index, e.place())
		dropped = append(dropped, e)
		return true
	})
	s.order()
	return dropped
}

// Entries returns a copy of the entries, in no order.
func (s *Schedule[T]) Entries() []Entry[T] {
	s.sweep()
	return slices.Clone(s.heap)
}

// Each calls fn for each value, in no order.
func (s *Schedule[T]) Each(fn func(T)) {
	for i := range s.heap {
		if _, removed := s.gone[s.heap[i].place()]; !removed {
			fn(s.heap[i].Value)
		}
	}
}

// Sort puts entries into the order in which they are due.
func Sort[T comparable](entries []Entry[T]) {
	slices.SortStableFunc(entries, func(a, b Entry[T]) int {
		return cmp.Or(cmp.Compare(a.Due, b.Due), cmp.Compare(a.order, b.order))
	})
}

// sweep takes removed entries out of the heap.
func (s *Schedule[T]) sweep() {
	if len(s.gone) == 0 {
		return
	}
	s.heap = slices.DeleteFunc(s.heap, func(e Entry[T]) bool {
		_, removed := s.gone[e.place()]
		return removed
	})
	s.gone = nil
	s.order()
}

// order makes a heap of the entries again, after some were removed.
func (s *Schedule[T]) order() {
	s.heap = capacity.Trim(s.heap, keptEntries)
	heap.Init(&s.heap)
}

// pop removes and returns the first entry of the heap.
func (s *Schedule[T]) pop() Entry[T] {
	first := s.heap[0]
	delete(s.index, first.place())
	heap.Pop(&s.heap)
	return first
}

// keptEntries is for how many entries there stays room, however few wait.
const keptEntries = 16

// entries is a heap.Interface, earliest first.
type entries[T comparable] []Entry[T]

func (h *entries[T]) Len() int           { return len(*h) }
func (h *entries[T]) Less(i, j int) bool { return (*h)[i].before(&(*h)[j]) }
func (h *entries[T]) Swap(i, j int)      { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }
func (h *entries[T]) Push(e any)         { *h = append(*h, e.(Entry[T])) }

// Pop returns nil: the caller has read the first entry, which saves an allocation.
func (h *entries[T]) Pop() any {
	*h = capacity.Trim(slices.Delete(*h, len(*h)-1, len(*h)), keptEntries)
	return nil
}
