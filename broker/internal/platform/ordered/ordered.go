// Package ordered has maps and sets that keep their order, in B-trees. They have no locks.
//
// They are interfaces for the sake of the compiler. It compiles all methods of a generic type again in each package that reaches the
// type through any field, and the trees' methods would take half of the time of each package above the queues. A function that is passed to
// a method escapes to the heap, so code that runs for each message uses Floor and Ceiling.
package ordered

import (
	"cmp"

	"github.com/tidwall/btree"
)

// A Map keeps its values in the order of their keys.
type Map[K cmp.Ordered, V any] interface {
	Len() int
	Get(key K) (V, bool)
	GetAt(index int) (K, V, bool)
	Min() (K, V, bool)
	Floor(key K) (V, bool)   // the value of the last key that is not greater
	Ceiling(key K) (V, bool) // the value of the first key that is not less
	Set(key K, value V) (old V, had bool)
	Delete(key K) (old V, had bool)
	Scan(yield func(K, V) bool)
	Ascend(from K, yield func(K, V) bool)
	Clone() Map[K, V] // takes constant time; another goroutine may use the result
}

// NewMap returns an empty map.
func NewMap[K cmp.Ordered, V any]() Map[K, V] { return treeMap[K, V]{new(btree.Map[K, V])} }

type treeMap[K cmp.Ordered, V any] struct{ *btree.Map[K, V] }

func (m treeMap[K, V]) Clone() Map[K, V] { return treeMap[K, V]{m.Copy()} }

func (m treeMap[K, V]) Floor(key K) (found V, ok bool) {
	m.Descend(key, func(_ K, value V) bool {
		found, ok = value, true
		return false
	})
	return found, ok
}

func (m treeMap[K, V]) Ceiling(key K) (found V, ok bool) {
	m.Ascend(key, func(_ K, value V) bool {
		found, ok = value, true
		return false
	})
	return found, ok
}

// A Set keeps its members in order. Its methods are like the methods of a Map.
type Set[T any] interface {
	Len() int
	GetAt(index int) (T, bool)
	Min() (T, bool)
	Max() (T, bool)
	Floor(member T) (T, bool)
	Ceiling(member T) (T, bool)
	Set(member T) (old T, had bool)
	Delete(member T) (old T, had bool)
	Scan(yield func(T) bool)
	Ascend(from T, yield func(T) bool)
	Clone() Set[T]
}

// NewSet returns an empty set. Two members are the same if neither is less than the other.
func NewSet[T any](less func(a, b T) bool) Set[T] {
	return treeSet[T]{btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
}

type treeSet[T any] struct{ *btree.BTreeG[T] }

func (s treeSet[T]) Clone() Set[T] { return treeSet[T]{s.Copy()} }

func (s treeSet[T]) Floor(member T) (found T, ok bool) {
	s.Descend(member, func(m T) bool {
		found, ok = m, true
		return false
	})
	return found, ok
}

func (s treeSet[T]) Ceiling(member T) (found T, ok bool) {
	s.Ascend(member, func(m T) bool {
		found, ok = m, true
		return false
	})
	return found, ok
}
