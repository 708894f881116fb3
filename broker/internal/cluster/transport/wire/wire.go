// Package wire is the format of the connection between two nodes: the hello, frames, and the encoding of a replication.Message.
// docs/development/formats/peer.md describes it. The package has no socket, goroutine or clock.
//
// A message is encoded as a head and bodies. The bodies are its large byte strings, such as the data of entries. The sender
// does not copy them, and the receiver gives each one that may be kept its own memory, so that it pins nothing else.
package wire

import (
	"errors"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
)

// ErrMalformed is the cause of errors for input that no node sends.
var ErrMalformed = errors.New("malformed input")

// A Class is a sequence of messages that keep their order. The frames of different classes are interleaved.
type Class uint8

// The classes. The values are on the wire.
const (
	Control      Class = iota // small messages that never wait behind data
	Log                       // entries, snapshots and repairs
	PeerMessages              // all but the urgent ones and those of Direct
	Direct                    // peer messages with messages that bypass the log, which the others never wait behind

	// Classes is the number of classes.
	Classes = 4
)

// ClassOf returns the class of a message.
//
// A raft heartbeat may overtake appends: its commit index is at most what the follower has acknowledged, and its Keep only
// limits how much of the applied log the follower keeps.
func ClassOf(m *replication.Message) Class {
	switch g := &m.Group; {
	case m.PeerMessage != nil && (m.PeerMessage.Service == replication.Direct || m.PeerMessage.Service == replication.Parcels):
		return Direct
	case m.PeerMessage != nil && !m.PeerMessage.Service.Urgent():
		return PeerMessages
	case g.Chunk != nil, g.Repair != nil, g.Raft.GetType() == raftpb.MsgApp, g.Raft.GetType() == raftpb.MsgSnap:
		return Log
	}
	return Control
}

// overhead stands for the memory of a message or an entry without its bytes.
const overhead = 128

// Weight returns about how much memory a message holds.
func Weight(m *replication.Message) int64 {
	n := int64(2 * overhead)
	switch g := &m.Group; {
	case m.PeerMessage != nil:
		n += int64(len(m.PeerMessage.Data))
	case g.Raft != nil:
		for _, e := range g.Raft.Entries {
			n += overhead + int64(len(e.Data))
		}
	case g.Chunk != nil:
		n += int64(len(g.Chunk.File))
		for _, p := range g.Chunk.Pieces {
			n += overhead + int64(len(p.Data))
		}
	case g.Repair != nil:
		n += int64(len(g.Repair.Data))
	}
	return n
}
