// Package capacity releases the memory of slices and maps that were large once. The broker's lists and queues call it after a removal.
package capacity

import "maps"

// Trim returns s, or a copy with less capacity if s uses under a quarter of its own. A capacity up to keep always stays, so
// that a short slice which fills and empties does not allocate.
func Trim[S ~[]E, E any](s S, keep int) S {
	s, _ = TrimQueue(s, 0, keep)
	return s
}

// TrimQueue is Trim for a slice whose elements before head are no longer used. It returns the slice and its head, and leaves
// the elements of s unchanged.
func TrimQueue[S ~[]E, E any](s S, head, keep int) (S, int) {
	n := len(s) - head
	if cap(s) <= keep || n >= cap(s)/4 {
		return s, head
	}
	return append(make(S, 0, 2*n), s[head:]...), 0
}

// TrimMap is Trim for a map from which up to a number of keys were just removed. A map does not tell its capacity, so the caller keeps
// its peak length, which begins at zero.
func TrimMap[M ~map[K]V, K comparable, V any](m M, peak *int, removed, keep int) M {
	if *peak = max(*peak, len(m)+removed); *peak <= keep || len(m) >= *peak/4 {
		return m
	}
	*peak = len(m)
	smaller := make(M, len(m)) // a clone would keep the capacity
	maps.Copy(smaller, m)
	return smaller
}
