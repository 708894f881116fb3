// Package commit is the commit pipeline of a shard or the metadata: it runs operations and makes their records durable, in
// batches. A Pipeline has a goroutine, a raft group and a state, which only that goroutine touches.
//
//	Post ─ inbox ─ Op.Run ─ Write ─ entry ─ raft group, journal, fsync ─ Action.Commit
//
// The goroutine runs all waiting operations. Durable changes are written into the entry that is being built, and an
// Action that the operation adds to it runs when the entry is applied. Actions run in the order of their entries,
// also those of operations that wrote nothing but must keep their place.
package commit

import (
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// An Op is an operation on a state.
type Op[S State] interface {
	// Run runs the operation on the pipeline's goroutine. Now is in milliseconds since 1970.
	Run(s S, now int64)
	// Size returns how many bytes the operation counts against the limit of the inbox. An operation of size zero
	// never waits for room.
	Size() int64
	// Abandon is called instead of Run when the pipeline has ended.
	Abandon()
}

// An Action ends an operation when its entry is applied, or was refused.
type Action[S State] interface {
	// Commit is called with the index of the entry.
	Commit(s S, now int64, index uint64)
	// Fail is called when the entry did not get into the log. See Repeats.
	Fail(s S, err error)
}

// State is the state on which the operations of a pipeline work. The pipeline's goroutine calls its methods.
type State interface {
	// HasEffects reports whether operations have left work for RunEffects. That may write.
	HasEffects() bool
	RunEffects()
	// Proposing is called before the entry that is being built is proposed. It may write.
	Proposing(now int64)
	// Flush is called when the pipeline has no more work for now.
	Flush()
	// Refused is called when the log refused an entry. Records are those of an entry with messages: the state writes
	// the records again that have no Action. They are nil for other entries.
	Refused(now int64, err error, records []byte, d journal.Durability)
	// Stopped is called when the pipeline has ended.
	Stopped()
}
