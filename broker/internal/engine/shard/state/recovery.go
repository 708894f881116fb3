package state

import (
	"fmt"
	"maps"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// Data is misplaced when it is not in the shard of its name. That applies to retained messages whose slot has gone to a new shard, and
// to the data of a directory that some older versions opened with more shards than it was made with. Recovery keeps such data
// where it is, in queues and retained messages that clients cannot see. Package migration moves it before clients are admitted.

// Recovering reports whether the replica replays its log at a start.
func (r *Replica) Recovering() bool { return r.recovering }

// A Position is the place of a record in the log.
type Position struct {
	group uint32
	index uint64
	at    uint32
}

func (p Position) String() string {
	return fmt.Sprintf("group %d, entry %d, offset %d", p.group, p.index, p.at)
}

// Replaying returns the position of the record that recovery is applying; zero between two entries.
func (s *Set) Replaying() Position { return s.replaying }

func (r *Replica) markReplay(at Position) {
	if r.recovering {
		r.set.replaying = at
	}
}

// declaredElsewhere returns the declared queue with an id that another shard has, during recovery; nil if there is none.
func (r *Replica) declaredElsewhere(id uint64) *Queue {
	if !r.recovering {
		return nil
	}
	for _, other := range r.set.replicas {
		if q := other.Queues.Get(id); q != nil && q.Declared && other != r {
			return q
		}
	}
	return nil
}

// Misplaced returns the misplaced queues, each with the declared queue in the shard of its name.
func (qs *Queues) Misplaced() map[*Queue]*Queue { return maps.Clone(qs.homes) }

// Misplaced returns the positions of the misplaced retained messages. The caller must not change the map.
func (rt *Retained) Misplaced() map[Topic]queue.Ref { return rt.misplaced }

// List adds the recovered sessions and producers to their virtual hosts. Where two shards have one name, the shard of the name has the
// newer state.
func (cs *Clients) List() {
	set := cs.replica.set
	for name, id := range cs.newest {
		own := &set.replicas[set.ShardFor(name.host.name, ClientOf(name.name))].Clients
		switch s, p := cs.Session(id), cs.producers[id]; {
		case own != cs && own.Get(own.newest[name]) != nil:
			cs.end(entry{}, id)
		case s != nil:
			s.expiry = cs.sessions[s]
			name.host.Sessions[name.name] = s
		case p != nil:
			name.host.Producers[name.name] = p
		}
	}
}

// EndRecovery ends the recovery of all replicas.
func (s *Set) EndRecovery() {
	s.spreadIDs()
	for _, r := range s.replicas {
		r.recovering, r.Clients.newest = false, nil
		r.reader = record.Reader{} // it aliases a whole segment
		r.Delays.DropIndex()
	}
}

// spreadIDs makes the shards give different ids to clients: each counts in steps of the number of shards.
func (s *Set) spreadIDs() {
	count, last, apart := uint64(len(s.replicas)), uint64(0), true
	for _, r := range s.replicas {
		n := r.Clients.lastID &^ clientBit
		last, apart = max(last, n), apart && n%count == uint64(r.number)
	}
	if apart {
		return
	}
	for _, r := range s.replicas {
		r.Clients.lastID = clientBit | (last/count+1)*count + uint64(r.number)
	}
}
