package lifecycle

import (
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/scrub"
)

// NewScrubber returns a scrubber for the logs of the shards and of the metadata.
func (st *Store) NewScrubber(totals *scrub.Totals) *scrub.Scrubber {
	return scrub.New(scrub.Options{Journal: st.Journal(), Log: st.Groups(), Compactor: st.compactor, Groups: st.owners(), Logger: st.Logger(), Totals: totals})
}

// An Examined shard is one of a broker that does not run.
type Examined struct {
	Group *raftgroup.Group
	// State lacks the messages that Dropped counts.
	State    *checkpoint.State
	Dropped  checkpoint.Dropped
	Declared []uint64          // ids of the queues of the state that belong to no session, rising
	Sessions map[uint64]string // descriptions by the ids of their queues
}

// Examine takes the place of Recover in a broker that will not start, and that has no catalogue: it recovers the shards, and reads
// the bodies of all their messages. For onSkip see replay.
func (st *Store) Examine(onSkip func(group uint32, index uint64, cause any)) (all []Examined, err error) {
	if _, err := st.replay(onSkip); err != nil {
		return nil, err
	}
	for _, s := range st.Shards() {
		all = append(all, examine(s.Shard))
	}
	return all, nil
}

func examine(s *shard.Shard) Examined {
	g := s.Group()
	defer g.Entries.EndRead()
	x, entries := Examined{Group: g, State: s.Replica.Snapshot()(), Sessions: make(map[uint64]string)}, make(map[uint64]func(uint32) bool)
	x.Dropped = x.State.DropUnreadable(func(ref queue.Ref) bool {
		has := entries[ref.Index]
		if has == nil {
			var err error
			if has, err = g.Entries.Pieces(ref.Index); g.HasPeers() && (err == nil || errors.Is(err, raftgroup.ErrReleased)) {
				has = func(uint32) bool { return true } // a follower lacks the bodies whose settlement it has yet to apply
			}
			entries[ref.Index] = has
		}
		return has(ref.At)
	})
	for q := range s.Replica.Queues.All() {
		if q.Session == nil {
			x.Declared = append(x.Declared, q.ID)
		} else {
			x.Sessions[q.ID] = fmt.Sprintf("session %q in vhost %q", q.Session.ClientID(), q.Host.Name())
		}
	}
	slices.Sort(x.Declared)
	return x
}
