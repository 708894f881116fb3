// Package checkpoint is the durable state of a shard as plain data, with its file format (docs/development/formats/checkpoint.md)
// and its digest. A checkpoint holds positions of messages, never bodies. Package shard captures and restores the state, and
// package raftgroup owns the files.
package checkpoint

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/keyindex"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// State is the durable state of a shard after one entry of its log.
type State struct {
	LastID uint64 // newest id of a session's queue or of a producer
	Level  feature.Level

	Queues      []Queue
	DeadLetters []Queue // pending ones, without Next; the priority of an item is the reason of its death
	Annotations []Annotations
	InUse       []uint64       // ids of auto-delete queues that have had a consumer
	Counts      []record.Count // one for each queue and fate that has messages

	Retries     []record.SetAside // of the items in Queues, in the order of their IDs
	GroupStates []record.GroupState
	Seen        []record.Seen

	Watermarks sequence.Watermarks
	Claims     []record.Claim

	Sessions  []Session
	Wills     []Will
	Producers []record.Producer
	Owners    []record.Owner
	Packets   []record.Dedup // deduplication entries of sessions
	Tags      []record.Dedup // deduplication entries of producers
	Shares    []record.DedupShare

	Retained        []Retained
	UnnamedRetained []Retained // of older checkpoints, without topics
	Delayed         []Delayed  // in the order in which they are due

	Documents []Documents

	Parts          []Part
	Decided        []record.TransactionID
	Aborted        []record.TransactionID
	DueInParts     []PartMessages // delayed messages that parts remove
	DelayedInParts []PartMessages // delayed messages that parts add
	Rejections     []Rejection
	CountsInParts  []PartCount
}

// A PartCount is a count that takes effect with a part.
type PartCount struct {
	ID record.TransactionID
	record.Count
}

// A Rejection marks an item that a part settles as rejected.
type Rejection struct {
	ID          record.TransactionID
	Queue, Item uint64
}

// A Queue has the durable items of one queue.
type Queue struct {
	ID     uint64
	Next   uint64          // ID of its next item
	Items  *queue.Snapshot // in a captured state
	Blocks [][]byte        // the items in a state of Read, for queue.Queue.RestoreBlock
}

// Annotations are the annotations that consumers left on an item.
type Annotations struct {
	Queue, Item uint64
	Text        []byte
}

// A Session is a durable MQTT session.
type Session struct {
	VirtualHost string
	State       []byte // an encoded record.SessionState
}

// A Will is the will of a session. A scheduled one is among the delayed messages, too.
type Will struct {
	Queue                 uint64 // of the session
	Delay, Wait, Lifetime int64  // see record.Will
	Due                   int64  // zero unless it is scheduled
	Ref                   queue.Ref
}

// Retained is the position of a retained message.
type Retained struct {
	VirtualHost, Topic string
	Ref                queue.Ref
}

// Documents are the positions of a virtual host's documents.
type Documents struct {
	VirtualHost string
	Index       *keyindex.Index
}

// Delayed is the position of a delayed message.
type Delayed struct {
	VirtualHost string
	Due         int64 // milliseconds since 1970
	Ref         queue.Ref
}

// A Part is the shard's part of a transaction that is prepared and not resolved.
type Part struct {
	ID          record.TransactionID
	Coordinator int
	Queues      []PartItems // in the order of their ids
}

// PartItems are the items that a part enqueues and settles in one queue.
type PartItems struct {
	Queue             uint64
	Enqueued, Settled []queue.Item
}

// Items returns the part's items of a queue, for the caller to add to. They are valid until the next call.
func (p *Part) Items(id uint64) *PartItems {
	i, found := slices.BinarySearchFunc(p.Queues, id, func(q PartItems, id uint64) int { return cmp.Compare(q.Queue, id) })
	if !found {
		p.Queues = slices.Insert(p.Queues, i, PartItems{Queue: id})
	}
	return &p.Queues[i]
}

// PartMessages are delayed messages of a part.
type PartMessages struct {
	ID       record.TransactionID
	Messages []Delayed
}

// Write writes a captured state. It sorts the state's lists, so that the bytes do not depend on the order of maps.
func (s *State) Write(w *raftgroup.CheckpointWriter) {
	c := &coder{w: w}
	for _, code := range s.sections()[:sectionsAt[max(s.Level, feature.Oldest)]] {
		code(c)
	}
}

// Read reads a state that this version or an older one wrote.
func Read(r *raftgroup.CheckpointReader) (*State, error) {
	s, c := new(State), &coder{r: r}
	for i, code := range s.sections() {
		if i >= requiredSections && !r.More() {
			break
		}
		code(c)
		if err := c.err(); err != nil {
			return nil, err
		}
	}
	return s, nil
}
