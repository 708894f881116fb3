// Package smallmap is a map for a handful of entries, such as the sessions of a connection and the links of a session.
package smallmap

import (
	"iter"
	"maps"
	"slices"
)

// A Map keeps up to maxList entries in a slice, which takes a fifth of the memory of a map. The zero value is empty.
type Map[K comparable, V any] struct {
	list  []pair[K, V] // while large is nil
	large map[K]V      // from more than maxList entries until it is empty
}

type pair[K comparable, V any] struct {
	key   K
	value V
}

// maxList is how many entries a search through the slice finds faster than a map.
const maxList = 8

// Get returns the value of a key, or the zero value.
func (f *Map[K, V]) Get(key K) V {
	v, _ := f.Lookup(key)
	return v
}

// Lookup returns the value of a key, and whether the map has the key.
func (f *Map[K, V]) Lookup(key K) (v V, ok bool) {
	if f.large != nil {
		v, ok = f.large[key]
		return v, ok
	}
	for i := range f.list {
		if f.list[i].key == key {
			return f.list[i].value, true
		}
	}
	return v, false
}

// Of returns a Map with the entries of m, which it may keep.
func Of[K comparable, V any](m map[K]V) (f Map[K, V]) {
	if len(m) > maxList {
		return Map[K, V]{large: m}
	}
	f.list = slices.Grow(f.list, len(m))
	for k, v := range m {
		f.list = append(f.list, pair[K, V]{k, v})
	}
	return f
}

// AsMap returns the entries as a map, which the caller must not change.
func (f *Map[K, V]) AsMap() map[K]V {
	if len(f.list) == 0 {
		return f.large
	}
	return maps.Collect(f.All())
}

// Set gives a key its value.
func (f *Map[K, V]) Set(key K, v V) {
	if f.large != nil {
		f.large[key] = v
		return
	}
	for i := range f.list {
		if f.list[i].key == key {
			f.list[i].value = v
			return
		}
	}
	if len(f.list) < maxList {
		f.list = append(f.list, pair[K, V]{key, v})
		return
	}
	f.large = make(map[K]V, 2*maxList)
	for _, p := range f.list {
		f.large[p.key] = p.value
	}
	f.large[key], f.list = v, nil
}

// Delete removes a key.
func (f *Map[K, V]) Delete(key K) {
	if delete(f.large, key); len(f.large) == 0 {
		f.large = nil
	}
	for i := range f.list {
		if f.list[i].key == key {
			last := len(f.list) - 1
			f.list[i], f.list[last] = f.list[last], pair[K, V]{}
			f.list = f.list[:last]
			return
		}
	}
}

// Len returns the number of keys.
func (f *Map[K, V]) Len() int { return len(f.list) + len(f.large) }

// Clear removes all keys.
func (f *Map[K, V]) Clear() { f.list, f.large = nil, nil }

// All returns the keys and their values, in no order. The current key may be deleted meanwhile.
func (f *Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for k, v := range f.large {
			if !yield(k, v) {
				return
			}
		}
		for i := len(f.list) - 1; i >= 0; i-- {
			if i < len(f.list) && !yield(f.list[i].key, f.list[i].value) {
				return
			}
		}
	}
}
