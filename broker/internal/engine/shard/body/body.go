// Package body reads the bodies of stored messages back from a shard's log, by their references.
//
// An entry of the log has many messages and one checksum. A Reader therefore reads an entry whole, and caches the last few. That
// suits a backlog whose messages lie side by side. Where most of an entry was not wanted, as when many queues were filled in turn or
// delayed messages fall due in another order, the Reader keeps its outline, and reads the other messages one by one (outline.go).
package body

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A Reader reads messages from the log of one group. It belongs to the goroutine that owns the group.
type Reader struct {
	group    func() *raftgroup.Group
	cache    cache
	outlines outlines
	names    names // of the message that was read last
	// usedUp has the indexes of recent entries of which most was wanted, each at its index modulo the length.
	usedUp [256]uint64
}

// NewReader returns a reader for a group, which need not exist yet.
func NewReader(group func() *raftgroup.Group, shared *Allowance) *Reader {
	return &Reader{group: group, outlines: outlines{shared: shared}}
}

// Reset empties the cache.
func (r *Reader) Reset() {
	r.cache = cache{}
	r.outlines.reset()
}

const (
	// maxCached is the size of the largest entry that stays in the cache after End.
	maxCached = 512 << 10
	// cachedFraction is the part of the allowance that a reader's cache keeps after End, if that is more than maxCached.
	cachedFraction = 32
)

// End ends a series of reads, and frees the memory that only such a series needs.
func (r *Reader) End() {
	g := r.group()
	g.Entries.EndRead()
	r.dropLarge()
	if r.cache.hasGrown {
		r.cache.trim(max(maxCached, r.outlines.shared.Limit()/cachedFraction), r.retire)
	}
	r.outlines.end(g)
}

// dropLarge takes a large entry out of the cache. Only the newest one can be large.
func (r *Reader) dropLarge() {
	if e := &r.cache.entries[r.cache.newest]; e.size > maxCached {
		r.retire(*e)
		*e = cachedEntry{}
	}
}

const (
	// minOutlined is the size of the smallest entry that is worth an outline.
	minOutlined = 256
	// maxWaste is how many times the wanted bytes an entry may have, to be read whole again.
	maxWaste = 3
)

// retire keeps the outline of an entry that leaves the cache, if little of it was wanted. It makes an exception for the read that
// follows a thorough one: a selector examines all messages, then the few that match are delivered, and the entry is not needed again.
func (r *Reader) retire(e cachedEntry) {
	switch size, recent := e.size+journal.RecordOverhead, &r.usedUp[e.index%uint64(len(r.usedUp))]; {
	case size < minOutlined:
	case e.wanted >= size-size/4:
		*recent = e.index
	case size <= maxWaste*e.wanted:
	case *recent == e.index:
		*recent = 0
	default:
		r.outlines.add(e.index, e.body.Outline(boundaries))
	}
}

// A cache has the entries that were read last.
type cache struct {
	entries  [8]cachedEntry
	newest   int  // index in entries
	hasGrown bool // since trim
}

// cachedEntry is an entry read from the log: the bodies of a backlog lie side by side.
type cachedEntry struct {
	index  uint64
	body   raftgroup.Body
	size   int // of the body
	wanted int // about how many of its bytes were asked for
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
	data, from, err := r.stored(ref)
	if err != nil {
		return err
	}
	is, err := record.DecodeEnqueued(data, m)
	if err != nil {
		return err
	}
	if !is {
		one, err := decode(ref, data)
		if err != nil {
			return err
		}
		*m = *one.Message
	}
	from.count(m)
	m.Owned = from.isMostly(m)
	return nil
}

// stored returns the bytes of the log from a record on, and the cached entry that has them; nil if they were read alone.
func (r *Reader) stored(ref queue.Ref) (data []byte, from *cachedEntry, err error) {
	if from = r.cache.find(ref.Index); from == nil {
		if data, ok := r.outlines.read(r.group(), ref); ok {
			return data, nil, nil
		}
		body, err := r.group().Entries.Read(ref.Index)
		if err != nil {
			return nil, nil, err
		}
		r.dropLarge()
		r.retire(r.cache.add(cachedEntry{index: ref.Index, body: body, size: body.Size()}))
		from = r.cache.find(ref.Index)
	}
	data, err = from.body.At(ref.At)
	return data, from, err
}

// recordOverhead is about how many bytes a record has beside the texts of its message.
const recordOverhead = 16

// count records that a message of the entry was wanted. The receiver may be nil.
func (e *cachedEntry) count(m *message.Message) {
	if e != nil {
		e.wanted += m.Size() + len(m.Exchange) + len(m.Publisher) + recordOverhead
	}
}

// isMostly reports whether a message that aliases the entry may be kept without a copy, because it holds little else. The receiver may be nil.
func (e *cachedEntry) isMostly(m *message.Message) bool {
	return e != nil && e.size <= 2*m.Size()
}

// Stored is a message that a record of the log has.
type Stored struct {
	Message      *message.Message
	ExtraKeys    []string // further keys of a delayed message
	Lifetime     int64    // how many milliseconds a will lives once it is due; zero is for ever
	SessionQueue uint64   // the session's queue, for a will; zero for other messages
}

// ReadStored reads a record that holds a message. The caller may keep the message: it holds little memory beside its own.
func (r *Reader) ReadStored(ref queue.Ref) (Stored, error) {
	data, from, err := r.stored(ref)
	if err != nil {
		return Stored{}, err
	}
	one, err := decode(ref, data)
	if err != nil {
		return one, err
	}
	from.count(one.Message)
	one.Message.Owned = from.isMostly(one.Message)
	one.Message = one.Message.Clone()
	return one, nil
}

func decode(ref queue.Ref, data []byte) (one Stored, err error) {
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
	return one, nil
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

// add puts an entry in place of the oldest one, which it returns.
func (c *cache) add(e cachedEntry) (oldest cachedEntry) {
	c.newest = (c.newest + 1) % len(c.entries)
	oldest, c.entries[c.newest] = c.entries[c.newest], e
	c.hasGrown = true
	return oldest
}

// trim keeps the newest entries that fit into so many bytes, and passes the others to a function.
func (c *cache) trim(bytes int64, dropped func(cachedEntry)) {
	c.hasGrown = false
	for age := range c.entries {
		e := &c.entries[(c.newest+len(c.entries)-age)%len(c.entries)]
		if bytes -= int64(e.size); bytes < 0 {
			dropped(*e)
			*e = cachedEntry{}
		}
	}
}

// ReadDocument returns a copy of the value in a record.Document.
func (r *Reader) ReadDocument(ref queue.Ref) ([]byte, error) {
	data, from, err := r.stored(ref)
	if err != nil {
		return nil, err
	}
	rec, err := record.ReadAt(ref.At, data)
	if err != nil {
		return nil, err
	}
	d, ok := rec.(*record.Document)
	if !ok {
		return nil, fmt.Errorf("entry %d has no document at offset %d", ref.Index, ref.At)
	}
	if from != nil {
		from.wanted += d.Size() + recordOverhead
	}
	return d.Value, nil
}
