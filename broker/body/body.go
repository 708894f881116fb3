// Package body reads the bodies of stored messages back from a shard's log, by their references, and caches the last few
// entries. It is internal to the broker.
package body

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/cluster"
	"github.com/turnstone-mq/turnstone/broker/message"
	"github.com/turnstone-mq/turnstone/broker/queue"
	"github.com/turnstone-mq/turnstone/broker/record"
)

// A Reader reads messages from the log of one group. It belongs to the goroutine that owns the group.
type Reader struct {
	group func() *cluster.Group
	cache cache
	names names // of the message that was read last
}

// NewReader returns a reader for a group, which need not exist yet.
func NewReader(group func() *cluster.Group) *Reader { return &Reader{group: group} }

// Reset empties the cache.
func (r *Reader) Reset() { r.cache = cache{} }

// A cache has the entries that were read last.
type cache struct {
	entries [8]cachedEntry
	newest  int // index in entries
}

// cachedEntry is an entry read from the log: the bodies of a backlog lie side by side.
type cachedEntry struct {
	index uint64
	body  cluster.Body
}

// names are the strings that neighbouring messages in the log mostly have in common.
type names struct{ Exchange, Key, Publisher string }

// Read returns the message of an enqueue or retain record in the log. The message aliases the bytes read; where its
// names equal those of the previous message, it shares them.
func (r *Reader) Read(ref queue.Ref) (*message.Message, error) {
	m := &message.Message{Exchange: r.names.Exchange, Key: r.names.Key, Publisher: r.names.Publisher}
	if err := r.ReadInto(m, ref); err != nil {
		return nil, err
	}
	r.names = names{m.Exchange, m.Key, m.Publisher}
	return m, nil
}

// ReadInto is like Read but fills m, without an allocation when its names equal those of the previous message.
func (r *Reader) ReadInto(m *message.Message, ref queue.Ref) error {
	data, err := r.stored(ref)
	if err != nil {
		return err
	}
	is, err := record.DecodeEnqueued(data, m)
	if err != nil {
		return err
	}
	if !is {
		one, err := r.ReadStored(ref)
		if err != nil {
			return err
		}
		*m = *one.Message
	}
	m.Owned = true
	return nil
}

// stored returns the bytes of the log from a record on.
func (r *Reader) stored(ref queue.Ref) ([]byte, error) {
	body, err := r.entry(ref.Index)
	if err != nil {
		return nil, err
	}
	return body.At(ref.At)
}

// Stored is a message that a record of the log has.
type Stored struct {
	Message      *message.Message
	ExtraKeys    []string // further keys of a delayed message
	Lifetime     int64    // how many milliseconds a will lives once it is due; zero is for ever
	SessionQueue uint64   // the session's queue, for a will; zero for other messages
}

// ReadStored reads a record that holds a message.
func (r *Reader) ReadStored(ref queue.Ref) (one Stored, err error) {
	data, err := r.stored(ref)
	if err != nil {
		return one, err
	}
	rec, err := record.ReadAt(ref.At, data)
	if err != nil {
		return one, err
	}
	switch rec := rec.(type) {
	case *record.Enqueue:
		one.Message = rec.Message
	case *record.Retain:
		one.Message = rec.Message
	case *record.Delay:
		one.Message, one.ExtraKeys = rec.Message, rec.ExtraKeys
	case *record.KeepWill:
		one.Message, one.Lifetime, one.SessionQueue = rec.Message, rec.Lifetime, rec.Queue
	default:
		return one, fmt.Errorf("record at %d of entry %d holds no message", ref.At, ref.Index)
	}
	one.Message.Owned = true
	return one, nil
}

func (r *Reader) entry(index uint64) (cluster.Body, error) {
	if e := r.cache.find(index); e != nil {
		return e.body, nil
	}
	body, err := r.group().Read(index)
	if err == nil {
		r.cache.add(cachedEntry{index: index, body: body})
	}
	return body, err
}

// find returns the entry with an index; nil if the cache does not have it.
func (c *cache) find(index uint64) *cachedEntry {
	for i := range c.entries {
		if c.entries[i].index == index {
			return &c.entries[i]
		}
	}
	return nil
}

// add puts an entry in place of the oldest one.
func (c *cache) add(e cachedEntry) {
	c.newest = (c.newest + 1) % len(c.entries)
	c.entries[c.newest] = e
}
