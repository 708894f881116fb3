package shard

import "github.com/turnstone-mq/turnstone/broker/internal/model/message"

// A standalone node does not log a transient message while its durable queues keep up. An orderly stop then has to write these unlogged
// messages, also if the disk is full. So all of them together must fit into the journal's reserve, and further messages are logged at once,
// as in a cluster. That also keeps the stop short.
//
// As in package budget, a queue may have as much of that room as is still free. A queue that stalls thus leaves room for the others.

// unloggedFraction is the part of a segment that the unlogged messages of a node may fill.
const unloggedFraction = 2

// An allowance decides which transient messages of a batch stay out of the log.
type allowance struct {
	taken int64 // bytes that the batch has added to Store.unlogged
	free  int64 // bytes that are left beside the batch; negative if there are too few
}

// takeAllowance counts the transient messages among some items as unlogged, until Shard.endAllowance.
func (st *Store) takeAllowance(items []Enqueue) (a allowance) {
	if st.logsAll {
		return a
	}
	for i := range items {
		if m := items[i].Message; !m.Durable {
			a.taken += int64(m.Size()) + message.Overhead
		}
	}
	if a.taken > 0 {
		a.free = st.Journal().SegmentBytes()/unloggedFraction - st.unlogged.Add(a.taken)
	}
	return a
}

// endAllowance follows the outcome of a batch. The queues count their messages at the end of the round, and the batch is uncounted then.
func (s *Shard) endAllowance(a allowance) { s.allowed += a.taken }

// releaseAllowances ends a round.
func (s *Shard) releaseAllowances() {
	if s.allowed != 0 {
		s.store.unlogged.Add(-s.allowed)
		s.allowed = 0
	}
}

// logs reports whether the log gets the message of some items.
func (a allowance) logs(items []Enqueue) bool {
	if a.taken == 0 || items[0].Message.Durable {
		return true
	}
	for i := range items {
		if q := items[i].Queue; q != nil && (q.persistsAll() || q.unloggedBytes() > a.free) {
			return true
		}
	}
	return false
}

// unloggedBytes returns the size of the queue's unlogged messages, in memory and in scratch files.
func (q *Queue) unloggedBytes() int64 { return q.held + q.spilled().Bytes() }
