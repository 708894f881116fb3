// Package keyindex maps keys, in their order, to positions in a log. Each shard has such an index of the documents of a virtual host.
//
// Neighbouring keys are packed into immutable blocks, in which a key has only the bytes that differ from the key before it. A B-tree holds
// the blocks. A B-tree of single entries takes about four times the memory (BenchmarkMemory), and the garbage collector follows a pointer
// for each of its keys. The blocks are also the format of checkpoints, so an index is captured and restored without being rebuilt.
package keyindex

import (
	"bytes"
	"errors"
	"iter"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/ordered"
)

// An Entry is the value of a key.
type Entry struct {
	Ref     queue.Ref
	Expires int64 // seconds since 1970; zero is never
}

// HasExpired reports whether the entry's time is over, at a time in seconds since 1970.
func (e Entry) HasExpired(now int64) bool { return e.Expires != 0 && e.Expires <= now }

// An Index belongs to one goroutine.
type Index struct {
	blocks   ordered.Set[block] // by their first keys
	length   int
	expiring int // entries with a time
	bytes    int64

	// Scratch.
	items  []item
	keys   []byte
	packed []byte
}

// An item is an entry with its key.
type item struct {
	key []byte
	Entry
}

const (
	// maxBlock is the size above which a block is split, and minBlock the size below which it takes in the next block.
	maxBlock = 1024
	minBlock = maxBlock / 4
	// blockOverhead is about how much memory a block takes beside its data.
	blockOverhead = 112
)

// New returns an empty index.
func New() *Index {
	return &Index{blocks: ordered.NewSet(func(a, b block) bool { return a.first < b.first })}
}

// Len returns the number of keys.
func (x *Index) Len() int { return x.length }

// Bytes returns about how much memory the index takes.
func (x *Index) Bytes() int64 { return x.bytes }

// HasExpiring reports whether an entry has a time.
func (x *Index) HasExpiring() bool { return x.expiring > 0 }

// Clone returns a copy in constant time. Another goroutine may use it.
func (x *Index) Clone() *Index {
	return &Index{blocks: x.blocks.Clone(), length: x.length, expiring: x.expiring, bytes: x.bytes}
}

// blockOf returns the block to which a key belongs; an empty block if there is none at all.
func (x *Index) blockOf(key string) block {
	found, ok := x.blocks.Floor(block{first: key})
	if !ok {
		found, _ = x.blocks.Min()
	}
	return found
}

// Get returns the entry of a key.
func (x *Index) Get(key string) (_ Entry, found bool) {
	c, found := x.seek(x.blockOf(key), key)
	if !found {
		return Entry{}, false
	}
	return c.entry, true
}

// seek returns a cursor that has just read a key, if the block has it.
func (x *Index) seek(b block, key string) (c cursor, found bool) {
	c = cursor{rest: b.data, key: x.keys[:0]}
	for !found && c.next() && string(c.key) <= key {
		found = string(c.key) == key
	}
	x.keys = c.key
	return c, found
}

// Set sets the entry of a key, and returns the entry that it had.
func (x *Index) Set(key string, e Entry) (old Entry, had bool) {
	if old, had = x.replace(key, e); had {
		return old, true
	}
	i, had := x.open(key)
	if had {
		old, x.items[i].Entry = x.items[i].Entry, e
	} else {
		x.items = slices.Insert(x.items, i, item{[]byte(key), e})
	}
	x.pack(x.items)
	return old, had
}

// replace is Set for the usual change: the key exists, and keeps its time. It copies the block without unpacking it.
func (x *Index) replace(key string, e Entry) (old Entry, ok bool) {
	b := x.blockOf(key)
	c, found := x.seek(b, key)
	if !found || c.entry.Expires != e.Expires {
		return old, false
	}
	x.packed = append(appendEntry(append(x.packed[:0], b.data[:len(b.data)-c.fromEntry]...), e), c.rest...)
	changed := newBlock(string(x.packed))
	changed.expires = b.expires
	x.blocks.Set(changed)
	x.bytes += int64(len(changed.data) - len(b.data))
	return c.entry, true
}

// Delete removes a key, and returns the entry that it had.
func (x *Index) Delete(key string) (old Entry, had bool) {
	if old, had = x.Get(key); !had {
		return old, false
	}
	isSmall := len(x.blockOf(key).data) < minBlock
	i, _ := x.open(key)
	x.items = slices.Delete(x.items, i, i+1)
	if isSmall {
		next, _ := x.blocks.Ceiling(block{first: key})
		x.unpack(next)
	}
	x.pack(x.items)
	return old, true
}

// open moves the block of a key into items, and returns the place of the key there.
func (x *Index) open(key string) (i int, found bool) {
	x.items, x.keys = x.items[:0], x.keys[:0]
	x.unpack(x.blockOf(key))
	return slices.BinarySearchFunc(x.items, []byte(key), func(it item, key []byte) int { return bytes.Compare(it.key, key) })
}

// unpack takes a block out of the tree, and appends its entries to items.
func (x *Index) unpack(b block) {
	if b.data == "" {
		return
	}
	x.blocks.Delete(b)
	x.bytes -= int64(len(b.data)) + blockOverhead
	c := cursor{rest: b.data, key: x.packed[:0]}
	for c.next() {
		x.keys = append(x.keys, c.key...)
		x.items = append(x.items, item{x.keys[len(x.keys)-len(c.key):], c.entry})
		x.count(c.entry, -1)
	}
}

// pack adds items to the tree, in as many blocks as they need.
func (x *Index) pack(items []item) {
	switch x.packed = appendItems(x.packed[:0], items); {
	case len(items) == 0:
	case len(x.packed) > maxBlock && len(items) > 1:
		x.pack(items[:len(items)/2])
		x.pack(items[len(items)/2:])
	default:
		b := newBlock(string(x.packed))
		for i := range items {
			b.note(items[i].Entry)
			x.count(items[i].Entry, 1)
		}
		x.add(b)
	}
}

func (x *Index) add(b block) {
	x.blocks.Set(b)
	x.bytes += int64(len(b.data)) + blockOverhead
}

func (x *Index) count(e Entry, n int) {
	if x.length += n; e.Expires != 0 {
		x.expiring += n
	}
}

// From yields the keys from one on, in their order. A key is valid until the next. The index must not change meanwhile.
func (x *Index) From(first string) iter.Seq2[[]byte, Entry] {
	return func(yield func([]byte, Entry) bool) {
		var c cursor
		reached := false
		x.blocks.Ascend(x.blockOf(first), func(b block) bool {
			for c.rest = b.data; c.next(); {
				if reached = reached || string(c.key) >= first; reached && !yield(c.key, c.entry) {
					return false
				}
			}
			return true
		})
	}
}

// Expired returns up to limit keys whose time is over, at a time in seconds since 1970. It unpacks only the blocks that have such keys.
func (x *Index) Expired(now int64, limit int) (keys []string) {
	var c cursor
	x.blocks.Scan(func(b block) bool {
		if b.expires == 0 || b.expires > now {
			return true
		}
		for c.rest = b.data; len(keys) < limit && c.next(); {
			if c.entry.HasExpired(now) {
				keys = append(keys, string(c.key))
			}
		}
		return len(keys) < limit
	})
	return keys
}

// Blocks yields the blocks in their order. None is empty.
func (x *Index) Blocks(yield func(data string) bool) {
	x.blocks.Scan(func(b block) bool { return yield(b.data) })
}

var errMalformed = errors.New("a block of an index of documents is malformed")

// AppendBlock is the reverse of Blocks. After an error the index is void.
func (x *Index) AppendBlock(data string) error {
	var before []byte
	last, _ := x.blocks.Max()
	for c := (cursor{rest: last.data}); c.next(); {
		before = c.key
	}
	b, c := newBlock(data), cursor{rest: data}
	for c.next() {
		if x.length > 0 && bytes.Compare(c.key, before) <= 0 {
			return errMalformed
		}
		before = append(before[:0], c.key...)
		b.note(c.entry)
		x.count(c.entry, 1)
	}
	if c.malformed || data == "" {
		return errMalformed
	}
	x.add(b)
	return nil
}
