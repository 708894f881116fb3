package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/pool"
)

// A Loan is pooled memory with the items of an EnqueueOp and copies of their messages. The log gets the messages, and consumers that
// keep up get them in the round in which they are committed, so most messages need no memory of their own. The shard clones only those
// that wait in a queue, and ends the loan after that round.
type Loan struct {
	items    *[]Enqueue
	messages *[]message.Message
	bytes    *[]byte
}

var (
	lentItems    pool.Slices[Enqueue]
	lentMessages pool.Slices[message.Message]
)

// maxLent is the size in bytes of the largest message that is lent. An outbox refers to a large body, which must therefore be kept.
const maxLent = 4 << 10

// MayLend reports whether a message belongs into a Loan. Otherwise its item needs a clone.
func MayLend(m *message.Message) bool { return m.Durable && !m.Owned && m.Size() <= maxLent }

// NewLoan returns a loan with room for some items, and for messages with so many bytes in all.
func NewLoan(items, messages, bytes int) Loan {
	return Loan{lentItems.Get(items), lentMessages.Get(messages), pool.GetBytes(bytes)}
}

// Copy returns a copy of a message in the loan's memory.
func (l Loan) Copy(m *message.Message) *message.Message {
	from := len(*l.bytes)
	all := append(append(*l.bytes, m.Properties...), m.Payload...)
	*l.bytes, *l.messages = all, append(*l.messages, *m)
	c, at := &(*l.messages)[len(*l.messages)-1], from+len(m.Properties)
	c.Properties, c.Payload = all[from:at:at], all[at:len(all):len(all)]
	return c
}

// Add adds an item, for the caller to fill in.
func (l Loan) Add() *Enqueue {
	*l.items = append(*l.items, Enqueue{})
	return &(*l.items)[len(*l.items)-1]
}

// Items returns the items that were added.
func (l Loan) Items() []Enqueue { return *l.items }

func (l Loan) end() {
	clear(*l.items)
	clear(*l.messages)
	lentItems.Put(l.items)
	lentMessages.Put(l.messages)
	pool.PutBytes(l.bytes)
}

// loans are the loans whose messages the shard has committed in its present round. The loan of an operation that fails is left to the
// garbage collector.
type loans struct {
	committed []Loan
	keeper    message.Keeper
	expected  int              // how many more messages may need a clone
	last      *message.Message // the message that was cloned last, for its other queues
	lastClone *message.Message
}

// clone returns a copy of a lent message that outlives the round.
func (ls *loans) clone(m *message.Message) *message.Message {
	if m != ls.last {
		ls.last, ls.lastClone = m, ls.keeper.Clone(m, max(ls.expected, 1))
		ls.expected--
	}
	return ls.lastClone
}

// endRound ends the loans, when all deliveries have been passed to their sinks.
func (ls *loans) endRound() {
	for _, l := range ls.committed {
		l.end()
	}
	clear(ls.committed)
	*ls = loans{committed: ls.committed[:0]}
}
