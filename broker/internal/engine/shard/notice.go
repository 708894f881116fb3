package shard

import (
	"maps"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
)

// The notices of an edit are delayed messages that are due at once. They are thus in the log with the change, and reach their queues once
// whichever node leads. Their due time is the index of the newest applied entry. As a time that is in 1970, and it keeps the order of a
// document's versions whatever the clocks of successive leaders say.
//
// A failure can leave a move open for some seconds. Its notices then appear in their queues late, or come back to be moved again. So that
// later notices do not overtake them, the leader moves none until those transactions have ended in all shards.

// holdInterval is how often the mover looks whether they have.
const holdInterval = 20 * time.Millisecond

// NoticeTime returns the due time of a notice that is written now. Those in the log are not due later. The shard's goroutine calls it.
func (s *Shard) NoticeTime() int64 { return int64(s.Group().Applied()) }

// HoldNotices has the leader move no notices until a transaction that the shard coordinates has ended. It is safe for concurrent use.
func (s *Shard) HoldNotices(id record.TransactionID) {
	s.Ask(func(*Shard) {
		s.dropEndedHolds()
		s.documents.holds[id] = struct{}{}
	})
}

// holdForFormerLeaders is HoldNotices for all transactions that may be moves of earlier leaders.
func (s *Shard) holdForFormerLeaders() {
	clear(s.documents.holds)
	for id, p := range s.Replica.Transactions.Prepared {
		if len(p.Due) > 0 {
			s.documents.holds[id] = struct{}{}
		}
	}
	for id := range s.Replica.Transactions.Decided {
		s.documents.holds[id] = struct{}{}
	}
}

func (s *Shard) dropEndedHolds() {
	open := &s.Replica.Transactions
	maps.DeleteFunc(s.documents.holds, func(id record.TransactionID, _ struct{}) bool { return open.Prepared[id] == nil && !open.Decided[id] })
}

// holdsNotices reports whether the next due message is a notice that has to wait.
func (s *Shard) holdsNotices() bool {
	s.dropEndedHolds()
	due, some := s.Replica.Delays.Next()
	return len(s.documents.holds) > 0 && some && due <= s.NoticeTime() && s.IsLeader()
}
