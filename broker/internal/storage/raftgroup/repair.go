package raftgroup

import (
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// An applied entry that cannot be read is repaired in two steps. A checkpoint makes it unnecessary for recovery and for peers. Then its
// live pieces come from any peer, and are written as if they had been moved. So replicas with damage in different entries lose nothing.

// A Repair asks for pieces of an entry, or brings them.
type Repair struct {
	Index   uint64
	Offsets []uint32 // of the pieces, rising; in a request
	Data    []byte   // see packPieces; in a response
}

// repairs are a group's repairs that are under way.
type repairs struct {
	g    *Group
	open []*repair
}

// repair is an entry that is being repaired.
type repair struct {
	index   uint64
	ticks   int
	asked   Move // the pieces of the newest request
	writing bool
}

const (
	maxRepairs  = 8 // at once; further entries are found again by the next read
	repairTicks = 3 // between two requests
	// hopelessTicks is for how long peers are asked before an entry counts as lost. The requests go on while no other entry needs a turn.
	hopelessTicks = 100
)

// unansweredTicks returns for how long peers have been asked for an entry.
func (rs *repairs) unansweredTicks(index uint64) int {
	for _, r := range rs.open {
		if r.index == index && !r.writing {
			return r.ticks
		}
	}
	return 0
}

// givesUp reports whether a snapshot goes without an entry that cannot be read. A sole voter's snapshot does: no other copy can turn
// up, and the group could never grow. The new replicas then set its messages aside as this one does.
func (rs *repairs) givesUp(index uint64, cause error) bool {
	if !rs.g.members.soleVoter() || !errors.Is(asDamage(cause), ErrDamaged) || rs.unansweredTicks(index) <= hopelessTicks {
		return false
	}
	rs.g.store.logger.Error("cannot read an entry; new members get the data without its messages", "group", rs.g.id, "entry", index, "error", cause)
	return true
}

func (rs *repairs) begin(index uint64, cause error) {
	known := func(r *repair) bool { return r.index == index }
	if !rs.g.HasPeers() || slices.ContainsFunc(rs.open, known) || bugs.NoRepair {
		return
	}
	if len(rs.open) == maxRepairs {
		i := slices.IndexFunc(rs.open, func(r *repair) bool { return !r.writing && r.ticks > hopelessTicks })
		if i < 0 {
			return
		}
		rs.open = slices.Delete(rs.open, i, i+1)
	}
	rs.g.store.logger.Warn("cannot read an entry; fetching it from another node", "group", rs.g.id, "entry", index, "error", cause)
	rs.g.log.markDamaged(index)
	rs.open = append(rs.open, &repair{index: index})
}

// tick asks all peers for the entries that the log no longer needs whole, and forgets those without live pieces.
func (rs *repairs) tick() {
	rs.open = slices.DeleteFunc(rs.open, func(r *repair) bool {
		if r.writing || r.index >= rs.g.log.first {
			return false
		}
		if r.ticks++; r.ticks%repairTicks != 1 {
			return false
		}
		live := rs.g.Entries.live(r.index, r.index, always)
		if len(live) == 0 || live[0].from == gone {
			return true
		}
		r.asked = live[0]
		rs.g.broadcast(Message{Repair: &Repair{Index: r.index, Offsets: r.asked.pieces}})
		return false
	})
}

func (rs *repairs) handle(from uint64, m *Repair) {
	if len(m.Data) > 0 {
		rs.store(m)
		return
	}
	if m.Index > rs.g.log.applied || rs.g.options.Bodies.Length == nil {
		return
	}
	defer rs.g.Entries.EndRead()
	if data, err := rs.g.Entries.readPieces(m.Index, m.Offsets); err == nil {
		rs.g.send(from, Message{Repair: &Repair{Index: m.Index, Data: data}})
	}
}

// store writes the pieces that a peer has sent, if it has all that were asked for. One that lacks a piece has applied its settlement,
// which this replica will do before it asks again.
func (rs *repairs) store(m *Repair) {
	i := slices.IndexFunc(rs.open, func(r *repair) bool { return r.index == m.Index && r.asked.from != gone && !r.writing })
	if i < 0 || !rs.g.store.hasRoom(len(m.Data)) {
		return
	}
	r := rs.open[i]
	for _, at := range r.asked.pieces {
		if _, err := findMoved(m.Data, at); err != nil {
			return
		}
	}
	r.writing = true
	w := &Write{records: []journal.Record{{Type: journal.Relocation, Group: rs.g.id, Index: m.Index, Data: m.Data}}}
	w.onDone = func(at []journal.Position) {
		r.asked.to = newPlace(at[0], true)
		rs.g.Entries.ApplyMoves([]Move{r.asked})
		rs.open = slices.DeleteFunc(rs.open, func(o *repair) bool { return o == r })
		rs.g.store.logger.Info("repaired an entry", "group", rs.g.id, "entry", m.Index)
		if rs.g.options.Bodies.Repaired != nil {
			rs.g.options.Bodies.Repaired(m.Index)
		}
	}
	rs.g.writes.write(w, journal.Always)
}
