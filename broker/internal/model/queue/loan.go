package queue

import (
	"slices"
	"sync"
)

// A loan is a list that has memory only while it is in use. Lists that kept the size of their largest round would let a client fill
// the memory with idle queues and consumers. The zero loan is empty.
type loan[T any] struct{ list *[]T }

// A lender has the memory of loans.
type lender[T any] struct{ pool sync.Pool }

var (
	deliveryLender lender[Delivery]
	itemLender     lender[Item]
)

// lend returns an empty list.
func (l *lender[T]) lend() *[]T {
	if list, ok := l.pool.Get().(*[]T); ok {
		return list
	}
	return new([]T)
}

func (l loan[T]) all() []T {
	if l.list == nil {
		return nil
	}
	return *l.list
}

// borrow returns the list for a change.
func (l *loan[T]) borrow(from *lender[T]) *[]T {
	if l.list == nil {
		l.list = from.lend()
	}
	return l.list
}

// add makes the list longer, and returns its new element.
func (l *loan[T]) add(from *lender[T]) *T {
	list := l.borrow(from)
	n := len(*list)
	if n == cap(*list) {
		*list = slices.Grow(*list, 1)
	}
	*list = (*list)[:n+1]
	return &(*list)[n]
}

// end empties the list, and gives its memory back.
func (l *loan[T]) end(to *lender[T]) {
	if l.list != nil {
		clear(*l.list)
		*l.list = (*l.list)[:0]
		to.pool.Put(l.list)
		l.list = nil
	}
}
