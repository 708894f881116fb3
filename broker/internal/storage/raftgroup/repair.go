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
func (g *Group) unansweredTicks(index uint64) int {
	for _, r := range g.repairs {
		if r.index == index && !r.writing {
			return r.ticks
		}
	}
	return 0
}

// givesUp reports whether a snapshot goes without an entry that cannot be read. A sole voter's snapshot does: no other copy can turn
// up, and the group could never grow. The new replicas then set its messages aside as this one does.
func (g *Group) givesUp(index uint64, cause error) bool {
	if !g.soleVoter() || !errors.Is(asDamage(cause), ErrDamaged) || g.unansweredTicks(index) <= hopelessTicks {
		return false
	}
	g.store.logger.Error("cannot read an entry; new members get the data without its messages", "group", g.id, "entry", index, "error", cause)
	return true
}

func (g *Group) beginRepair(index uint64, cause error) {
	known := func(r *repair) bool { return r.index == index }
	if !g.HasPeers() || slices.ContainsFunc(g.repairs, known) || bugs.NoRepair {
		return
	}
	if len(g.repairs) == maxRepairs {
		i := slices.IndexFunc(g.repairs, func(r *repair) bool { return !r.writing && r.ticks > hopelessTicks })
		if i < 0 {
			return
		}
		g.repairs = slices.Delete(g.repairs, i, i+1)
	}
	g.store.logger.Warn("cannot read an entry; fetching it from another node", "group", g.id, "entry", index, "error", cause)
	g.log.markDamaged(index)
	g.repairs = append(g.repairs, &repair{index: index})
}

// tickRepairs asks all peers for the entries that the log no longer needs whole, and forgets those without live pieces.
func (g *Group) tickRepairs() {
	g.repairs = slices.DeleteFunc(g.repairs, func(r *repair) bool {
		if r.writing || r.index >= g.log.first {
			return false
		}
		if r.ticks++; r.ticks%repairTicks != 1 {
			return false
		}
		live := g.liveEntries(r.index, r.index, func(uint64) bool { return true })
		if len(live) == 0 || live[0].from == gone {
			return true
		}
		r.asked = live[0]
		for _, peer := range g.members.current.all() {
			if peer != g.options.Replica {
				g.send(peer, Message{Repair: &Repair{Index: r.index, Offsets: r.asked.pieces}})
			}
		}
		return false
	})
}

func (g *Group) handleRepair(from uint64, m *Repair) {
	if len(m.Data) > 0 {
		g.storeRepair(m)
		return
	}
	if m.Index > g.log.applied || g.options.Bodies.Length == nil {
		return
	}
	defer g.EndRead()
	if data, err := g.readPieces(m.Index, m.Offsets); err == nil {
		g.send(from, Message{Repair: &Repair{Index: m.Index, Data: data}})
	}
}

// storeRepair writes the pieces that a peer has sent, if it has all that were asked for. One that lacks a piece has applied its settlement,
// which this replica will do before it asks again.
func (g *Group) storeRepair(m *Repair) {
	i := slices.IndexFunc(g.repairs, func(r *repair) bool { return r.index == m.Index && r.asked.from != gone && !r.writing })
	if i < 0 || !g.store.hasRoom(len(m.Data)) {
		return
	}
	r := g.repairs[i]
	for _, at := range r.asked.pieces {
		if _, err := findMoved(m.Data, at); err != nil {
			return
		}
	}
	r.writing = true
	w := &Write{records: []journal.Record{{Type: journal.Relocation, Group: g.id, Index: m.Index, Data: m.Data}}}
	w.onDone = func(at []journal.Position) {
		r.asked.to = newPlace(at[0], true)
		g.ApplyMoves([]Move{r.asked})
		g.repairs = slices.DeleteFunc(g.repairs, func(o *repair) bool { return o == r })
		g.store.logger.Info("repaired an entry", "group", g.id, "entry", m.Index)
		if g.options.Bodies.Repaired != nil {
			g.options.Bodies.Repaired(m.Index)
		}
	}
	g.write(w, journal.Always)
}
