package state

import (
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// A work queue keeps its items in trees, and a million of them take seconds to build. A replica that is silent for so long has its node
// hand over all leaderships, and each handover needs another rebuild. A deposed leader therefore replaces its work queues in steps,
// between which it serves its group:
//
//  1. Shelve empties them, so that the old and the new trees are not in memory together.
//  2. Replace restores all else, and notes the references of the shelved queues' new items.
//  3. Unshelve builds their trees.
//
// The group asks only for the references to the log, and a shelf has them throughout. Nothing else may use the replica meanwhile.

// A shelf stands in for the contents of a queue.
type shelf struct {
	refs   []queue.Ref
	blocks [][]byte // of the new items, after Replace
}

func (s *shelf) add(ref queue.Ref) { s.refs = append(s.refs, ref) }

// Shelve empties the work queues of a follower before a Replace. It calls step after each.
func (r *Replica) Shelve(step func()) {
	qs := &r.Queues
	qs.shelves = make(map[*Queue]*shelf)
	for _, q := range qs.byID {
		if !q.Items.HasWork() && q.Seen == nil {
			continue
		}
		s, delivered := new(shelf), q.Items.MaybeDelivered
		q.eachRef(0, math.MaxUint64, s.add)
		q.empty()
		qs.shelves[q], q.Items.MaybeDelivered = s, delivered
		step()
	}
}

// stock is the part of Queues.restore for a shelved queue.
func (s *shelf) stock(r *Replica, blocks [][]byte) error {
	s.blocks = blocks
	for _, block := range blocks {
		err := queue.EachInBlock(block, func(it *queue.Item) {
			r.addLive(it.Ref)
			s.add(it.Ref)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Unshelve restores the shelved queues from the checkpoint of the Replace. It calls step after every few hundred items.
func (r *Replica) Unshelve(c *checkpoint.State, step func()) error {
	qs := &r.Queues
	for q, s := range qs.shelves {
		for _, block := range s.blocks {
			if err := q.Items.RestoreBlock(block, func(*queue.Item) {}); err != nil {
				return err
			}
			step()
		}
	}
	qs.restoreWork(c, qs.isShelved, step)
	shelves := qs.shelves
	qs.shelves = nil
	for q := range shelves {
		q.Owner.Replaced()
	}
	return nil
}

func (qs *Queues) isShelved(q *Queue) bool { return qs.shelves[q] != nil }
