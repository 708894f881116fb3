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

func (l loan[T]) all() []T {
	if l.list == nil {
		return nil
	}
	return *l.list
}

// add makes the list longer, and returns its new element.
func (l *loan[T]) add(from *lender[T]) *T {
	if l.list == nil {
		if l.list, _ = from.pool.Get().(*[]T); l.list == nil {
			l.list = new([]T)
		}
	}
	n := len(*l.list)
	if n == cap(*l.list) {
		*l.list = slices.Grow(*l.list, 1)
	}
	*l.list = (*l.list)[:n+1]
	return &(*l.list)[n]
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
