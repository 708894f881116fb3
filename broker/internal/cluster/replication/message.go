package replication

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A Message goes from one node to another: a heartbeat, a refusal, a peer message, or else a message of a group. Messages may be lost, repeated
// and reordered. Neither end changes one after it was sent.
type Message struct {
	Process     uint64 // of the sender
	To          uint64 // the process for which a peer message or a message of a group is meant
	Heartbeat   *Heartbeat
	Refusal     *Refusal
	PeerMessage *PeerMessage
	Group       raftgroup.Message

	// Memory is the account in which a transport counts the message until it is sent. It may be nil, and is not on the wire.
	Memory *budget.Account
}

// A Heartbeat says who a process is, and how it is. That of a JoiningNode has only its address and level.
type Heartbeat struct {
	Address  string
	Supports feature.Level

	Cluster          string
	Sequence         uint64           // rises within the process
	StartEnd, End    journal.Position // up to which the journal was durable at the start, and is now
	Clock            int64            // milliseconds since 1970
	Report           *membership.Report
	DurablePositions []DurablePosition // that the sender remembers

	Accepted   uint64      // the process of the receiver that the sender has accepted; zero for none
	Invitation *Invitation // for a joining node
}

// An Invitation makes a joining node a member.
type Invitation struct {
	Process uint64 // of the joining node
	Member  uint64
	Groups  int
	Slots   *slot.Layout
}

// A Refusal answers the heartbeat of a process that the sender takes no message from.
type Refusal struct {
	Process uint64 // that is refused
	By      string // the sender's address
	Reason  Reason
}

// A Reason is the cause of a Refusal.
type Reason uint8

// The reasons. A node that is refused for OldDisk or Removed can return only as a new member.
const (
	OtherCluster Reason = 1 + iota
	OldVersion
	OldDisk
	Removed
)

func (r *Refusal) Error() string {
	why := map[Reason]string{
		OtherCluster: "it belongs to another cluster: correct the address, or start with an empty data directory",
		OldVersion:   "this version cannot read what the cluster writes: upgrade the node",
		OldDisk:      "this data directory is an old copy, or has lost its end: the node must join again with an empty one",
		Removed:      "this data directory was removed from the cluster: the node can join again with an empty one",
	}[r.Reason]
	return fmt.Sprintf("the node at %s refuses this one: %s", r.By, why)
}
