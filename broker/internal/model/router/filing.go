package router

import "github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"

// A file lists bindings under values that they ask for, so that a message meets only the bindings that have something in common
// with it. A binding is in one file at most.
type file[T comparable] struct {
	filed map[headerValue][]filing[T]
	names map[string]int // under which something is filed: how many lists
}

// A filing is a binding in one of the lists of a file.
type filing[T comparable] struct {
	*binding[T]
	place int // which of the binding's places the list is
}

// headerValue is a value of a header in a form that can be compared: numbers by value.
type headerValue struct {
	name, text string
	number     float64
	kind       uint8 // of the values that are equal only to their like
	system     uint8 // a selector.Header, which has no name
}

func newFile[T comparable]() file[T] {
	return file[T]{filed: make(map[headerValue][]filing[T]), names: make(map[string]int)}
}

// put files a binding under each of its places.
func (x *file[T]) put(b *binding[T], places []headerValue) {
	b.bound.special.filedAt = make([]int32, len(places))
	for i, v := range places {
		l := x.filed[v]
		if l == nil {
			x.names[v.name]++
		}
		b.bound.special.filedAt[i] = int32(len(l))
		x.filed[v] = append(l, filing[T]{b, i})
	}
}

// take is the reverse of put.
func (x *file[T]) take(b *binding[T], places []headerValue) {
	for i, v := range places {
		l, at := x.filed[v], b.bound.special.filedAt[i]
		if last := len(l) - 1; last > 0 {
			moved := l[last]
			moved.bound.special.filedAt[moved.place] = at
			l[at] = moved
			l[last] = filing[T]{}
			x.filed[v] = capacity.Trim(l[:last], fewLinks)
			continue
		}
		delete(x.filed, v)
		if x.names[v.name]--; x.names[v.name] == 0 {
			delete(x.names, v.name)
		}
	}
}

func (x *file[T]) each(visit func(*binding[T])) {
	for _, l := range x.filed {
		for _, f := range l {
			if f.place == 0 { // it may be filed under others, too
				visit(f.binding)
			}
		}
	}
}
