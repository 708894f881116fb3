package raftgroup

import (
	"maps"

	"go.etcd.io/raft/v3/raftpb"
)

// A replica cannot tell a lost message from one that waits in a slow connection, and small messages ask it to send large ones again.
// Raft repeats its first append to a lagging follower for each response to a heartbeat, and each read causes a heartbeat. Requests for
// chunks and repairs are repeated every few ticks. Without a limit the copies would pile up, and delay the entries of all groups.

// maxResendTicks is the longest pause, during which no copy of a message is sent.
const maxResendTicks = electionTicks

// resends limits how often a replica sends the same data to a peer. The pause begins with one tick, and doubles with each copy.
type resends struct {
	now  int64 // in ticks
	last map[flow]sentPart
}

// A flow is a series of messages with data for one peer: its appends, its snapshot, or the repair of one entry.
type flow struct {
	to       uint64
	snapshot bool
	repair   uint64 // the entry's index
}

// A flowPart identifies the data of a message within its flow.
type flowPart struct {
	term   uint64
	after  uint64 // of an append: the index before its first entry
	cursor Cursor // of a chunk
}

// A sentPart is the last part that a flow has sent.
type sentPart struct {
	flowPart
	at, pause int64
}

// flowOf returns the flow and the part of a message, and false for a message without data.
func flowOf(m *Message) (flow, flowPart, bool) {
	switch {
	case m.Raft.GetType() == raftpb.MsgApp:
		return flow{to: m.To}, flowPart{term: m.Raft.GetTerm(), after: m.Raft.GetIndex()}, len(m.Raft.Entries) > 0
	case m.Chunk != nil:
		return flow{to: m.To, snapshot: true}, flowPart{term: m.Chunk.Term, cursor: m.Chunk.At}, len(m.Chunk.Pieces)+len(m.Chunk.File) > 0
	case m.Repair != nil:
		return flow{to: m.To, repair: m.Repair.Index}, flowPart{}, len(m.Repair.Data) > 0
	}
	return flow{}, flowPart{}, false
}

// admit reports whether a message may be sent now, and records it if so. A refused message has the effect of a lost one.
func (r *resends) admit(m *Message) bool {
	f, part, hasData := flowOf(m)
	if !hasData {
		return true
	}
	pause := int64(1)
	if last, ok := r.last[f]; ok && last.flowPart == part {
		waited := r.now - last.at
		if waited < last.pause {
			return false
		}
		pause = min(2*waited, maxResendTicks)
	}
	r.last[f] = sentPart{part, r.now, pause}
	return true
}

// allowAppend ends the pause of the appends to a peer.
func (r *resends) allowAppend(to uint64) { delete(r.last, flow{to: to}) }

// tick advances the time, and forgets the flows that have ended.
func (r *resends) tick() {
	r.now++
	maps.DeleteFunc(r.last, func(_ flow, last sentPart) bool { return r.now-last.at > 2*maxResendTicks })
}
