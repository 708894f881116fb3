package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/pool"
)

// An Arena is pooled memory with the items of an EnqueueOp and copies of their messages, which are not Owned. The log gets the messages,
// and consumers that keep up get them in the round in which they are committed, so most messages need no memory of their own. The shard
// clones only the messages that stay in a queue, and frees the arena after that round.
type Arena struct {
	items    *[]Enqueue
	messages *[]message.Message
	bytes    *[]byte
}

var (
	arenaItems    pool.Slices[Enqueue]
	arenaMessages pool.Slices[message.Message]
)

// maxArenaMessage is the size in bytes of the largest message in an arena. An outbox refers to a large body, which must therefore be kept.
const maxArenaMessage = 4 << 10

// SuitsArena reports whether a message belongs into an Arena. Otherwise its item needs a clone.
func SuitsArena(m *message.Message) bool { return m.Durable && !m.Owned && m.Size() <= maxArenaMessage }

// NewArena returns an arena with room for some items, and for messages with so many bytes in all.
func NewArena(items, messages, bytes int) Arena {
	return Arena{arenaItems.Get(items), arenaMessages.Get(messages), pool.GetBytes(bytes)}
}

// Copy returns a copy of a message in the arena.
func (a Arena) Copy(m *message.Message) *message.Message {
	n, from := len(*a.messages), len(*a.bytes)
	*a.messages = (*a.messages)[:n+1]
	c, at := &(*a.messages)[n], from+len(m.Properties)
	*c = *m // append would copy it twice
	all := append(append(*a.bytes, m.Properties...), m.Payload...)
	*a.bytes = all
	c.Properties, c.Payload = all[from:at:at], all[at:len(all):len(all)]
	return c
}

// Add adds an item, for the caller to fill in.
func (a Arena) Add() *Enqueue {
	*a.items = append(*a.items, Enqueue{})
	return &(*a.items)[len(*a.items)-1]
}

// Items returns the items that were added.
func (a Arena) Items() []Enqueue { return *a.items }

func (a Arena) free() {
	clear(*a.items)
	clear(*a.messages)
	arenaItems.Put(a.items)
	arenaMessages.Put(a.messages)
	pool.PutBytes(a.bytes)
}

// arenas has the arenas whose messages the shard has committed in its present round. The arena of an operation that fails is left to the
// garbage collector.
type arenas struct {
	committed []Arena
	keeper    message.Keeper
	expected  int              // how many more messages may need a clone
	last      *message.Message // the message that was cloned last, for its other queues
	lastClone *message.Message
}

// clone returns a copy of an arena's message that outlives the round.
func (as *arenas) clone(m *message.Message) *message.Message {
	if m != as.last {
		as.last, as.lastClone = m, as.keeper.Clone(m, max(as.expected, 1))
		as.expected--
	}
	return as.lastClone
}

// endRound frees the arenas, when all deliveries have been passed to their sinks.
func (as *arenas) endRound() {
	for _, a := range as.committed {
		a.free()
	}
	clear(as.committed)
	*as = arenas{committed: as.committed[:0]}
}
