package document

import (
	"hash/maphash"
	"sync/atomic"
)

// Changes tells many readers whether documents that they have read have changed, without a list of the readers. Each key and each
// collection hashes to a counter, and a reader remembers the sum of its counters. A change of another key with the same counter only causes
// a needless reading. It is safe for concurrent use.
type Changes struct {
	seed     maphash.Seed
	counters [1 << 18]atomic.Uint32
}

// NewChanges returns counters for all virtual hosts of a node.
func NewChanges() *Changes { return &Changes{seed: maphash.MakeSeed()} }

func (c *Changes) counter(vhost string, k Key) *atomic.Uint32 {
	type place struct {
		vhost string
		Key
	}
	return &c.counters[maphash.Comparable(c.seed, place{vhost, k})%uint64(len(c.counters))]
}

// Note counts a change of this node's replica. The zero key stands for all documents of the virtual host.
func (c *Changes) Note(vhost string, k Key) {
	c.counter(vhost, k).Add(1)
	c.counter(vhost, Key{Collection: k.Collection}).Add(1)
}

// A Watch covers some documents of a virtual host. One goroutine builds it, and any may then call Changed.
type Watch struct {
	changes  *Changes
	vhost    string
	counters []*atomic.Uint32
	sum      uint32
}

// Watch returns a watch that covers no document yet.
func (c *Changes) Watch(vhost string) *Watch {
	w := &Watch{changes: c, vhost: vhost}
	w.Add(Key{})
	return w
}

// Add adds a document, before it is read. A key without an owner stands for its whole collection.
func (w *Watch) Add(k Key) {
	counter := w.changes.counter(w.vhost, k)
	w.counters, w.sum = append(w.counters, counter), w.sum+counter.Load()
}

// Changed reports whether a document may have changed since it was added. It is true for nil.
func (w *Watch) Changed() bool {
	if w == nil {
		return true
	}
	sum := uint32(0)
	for _, counter := range w.counters {
		sum += counter.Load()
	}
	return sum != w.sum
}
