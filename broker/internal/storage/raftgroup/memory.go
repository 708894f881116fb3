package raftgroup

import (
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// Entries that replicas exchange are memory in transit (package budget). The nodes of the publishers limit how many are uncommitted. But
// a peer can lag behind by any amount, so the leaders read for it only as fast as its connection sends, and the peer drops what it cannot
// write yet. Raft repeats the dropped entries.

// The fractions of the budget.
const (
	arrivedFraction  = 8   // data that a follower has received, and not written yet
	readFraction     = 16  // data that leaders have read for their peers, and not sent yet
	inflightFraction = 64  // the entries that one group sends to a peer before their acknowledgement
	recentFraction   = 128 // the applied entries that one group keeps for its peers
	spareFraction    = 256 // the buffers of the entries that one solo group is writing
)

// The bounds in bytes for the entries in flight and for the recent entries. The bounds for recent entries apply to spare buffers too.
const (
	minInflight = 1 << 20
	maxInflight = 16 << 20
	minRecent   = 256 << 10
	maxRecent   = 4 << 20
)

// storeMemory is the memory of all groups of a node. The zero value counts nothing, and has the highest limits.
type storeMemory struct {
	budget    *budget.Budget
	arrived   budget.Stage
	unapplied *budget.Account
	read      *budget.Account
	reading   sync.Mutex // held from the look at read until the entry is counted there
}

func (m *storeMemory) open(b *budget.Budget) {
	m.budget, m.arrived = b, b.NewStage(arrivedFraction)
	m.unapplied, m.read = b.NewTransit(1), b.NewTransit(readFraction)
}

// share returns a fraction of the budget, within bounds. The receiver may be nil.
func (m *storeMemory) share(fraction, least, most int64) int64 {
	if m == nil || m.budget == nil {
		return most
	}
	return min(max(m.budget.Limit()/fraction, least), most)
}

// Budget returns Options.Budget.
func (s *Store) Budget() *budget.Budget { return s.memory.budget }

// ColdMemory returns the account in which a Cold message counts until it is sent.
func (s *Store) ColdMemory() *budget.Account { return s.memory.read }

// Admit reports whether the node has memory for the message of a peer. If so, the caller must pass the message to Group.Step. Any
// goroutine may call it.
func (s *Store) Admit(m *Message) bool {
	bytes := m.Bytes()
	if bytes == 0 {
		return true
	}
	account := s.memory.arrived.For(bytes)
	if !account.HasRoom() {
		return false
	}
	account.Add(bytes)
	m.admitted = bytes
	return true
}

// Bytes returns about how much memory the data of a message has; zero for a message without data.
func (m *Message) Bytes() (n int64) {
	switch {
	case m.Raft != nil && isFromLeader(m.Raft):
		for _, e := range m.Raft.Entries {
			n += int64(memoryOf(e))
		}
	case m.Chunk != nil:
		n = int64(len(m.Chunk.File))
		for _, p := range m.Chunk.Pieces {
			n += int64(len(p.Data))
		}
	case m.Repair != nil:
		n = int64(len(m.Repair.Data))
	}
	return n
}

// groupMemory is what one group has counted.
type groupMemory struct {
	arrived   []int64 // the admitted messages since the last Advance
	unapplied int64
}

// countStep is the unit in which unapplied entries are counted, so that most changes write no shared counter.
const countStep = 256 << 10

// recount ends an Advance. The writes now count the data that has arrived, and the connections count the data that was read.
func (g *Group) recount() {
	memory, own := &g.store.memory, &g.memory
	for _, bytes := range own.arrived {
		memory.arrived.For(bytes).Add(-bytes)
	}
	own.arrived = own.arrived[:0]
	memory.read.Add(-g.log.readBytes)
	g.log.readBytes = 0
	var unapplied int64
	if g.failed == nil && !g.solo.on {
		proposed := 2 * int64(g.proposals.bytes) // the machine keeps the messages of its proposals
		unapplied = max(proposed, int64(g.log.recentBytes-g.log.recentLimit())) / countStep * countStep
	}
	memory.unapplied.Add(unapplied - own.unapplied)
	own.unapplied = unapplied
}

// countWrite counts the data of a follower's write until HandleWritten.
func (g *Group) countWrite(w *Write) {
	if g.election.leading || g.solo.on {
		return
	}
	for i := range w.records {
		w.counted += int64(len(w.records[i].Data))
	}
	g.store.memory.arrived.For(w.counted).Add(w.counted)
}

// recentLimit returns how much memory applied entries may keep for peers that are slightly behind.
func (l *log) recentLimit() int { return int(l.memory.share(recentFraction, minRecent, maxRecent)) }
