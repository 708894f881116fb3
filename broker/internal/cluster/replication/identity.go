package replication

import (
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// The identity, with the durable positions, is a record of the journal and not a file beside it, so it cannot be restored apart
// from the log.

// An Identity names the cluster and member of a journal. It is the journal's Node record, which a node that never had peers lacks: it is the first
// member of a cluster of its own. The record has, in unsigned LEB128:
//
//	member | start | groups | length of the cluster id | cluster id | length of the slot tables | slot tables |
//	for each peer: member, process, segment, offset
type Identity struct {
	Cluster string
	Member  uint64
	Start   uint64 // counts the starts in which the node has written
	Groups  int
	Slots   *slot.Layout // of the shards: a new member needs them before it has any log. Nil if there are none

	positions []DurablePosition
}

// A DurablePosition is the position up to which the journal of a peer is known to have been durable, and the process that said so.
type DurablePosition struct {
	Member, Process uint64
	End             journal.Position
}

func (id *Identity) durablePosition(member uint64) DurablePosition {
	for _, m := range id.positions {
		if m.Member == member {
			return m
		}
	}
	return DurablePosition{}
}

// Remembers returns up to which position the journal of a member is known to have been durable.
func (id *Identity) Remembers(member uint64) journal.Position { return id.durablePosition(member).End }

func (id *Identity) code(c *codec.Codec) {
	codec.Numbers(c, &id.Member, &id.Start)
	codec.Number(c, &id.Groups)
	c.Require(id.Groups >= 0 && id.Groups <= maxGroups)
	c.Text(&id.Cluster)
	slot.Code(c, &id.Slots)
	codec.Tail(c, &id.positions, codec.Unlimited, func(m *DurablePosition) {
		codec.Numbers(c, &m.Member, &m.Process, &m.End.Segment)
		codec.Number(c, &m.End.Offset)
	})
}

func (id *Identity) record() journal.Record {
	var c codec.Codec
	id.code(&c)
	return journal.Record{Type: journal.Node, Data: c.Out}
}

// ReadIdentity returns the identity in a journal that was just opened, if it has one.
func ReadIdentity(j *journal.Journal) (id Identity, ok bool, err error) {
	r, ok := j.State(journal.Node, 0)
	if !ok {
		return id, false, nil
	}
	id, err = decodeIdentity(r.Data)
	return id, err == nil, err
}

// MemberOf returns the member number in a Node record.
func MemberOf(r journal.Record) (uint64, error) {
	id, err := decodeIdentity(r.Data)
	return id.Member, err
}

var errIdentity = fmt.Errorf("the identity of the node cannot be read: %w", raftgroup.ErrDamaged)

func decodeIdentity(data []byte) (id Identity, err error) {
	c := codec.Reading(data, errIdentity)
	id.code(&c)
	return id, c.Err()
}

// maxGroups bounds the groups that an identity or an invitation may name.
const maxGroups = 1 << 12

// A change is how much the identity in memory differs from the one in the journal.
type change uint8

const (
	unchanged      change = iota
	changedEnd            // a peer's journal has grown
	changedProcess        // a process has started
)

// remember keeps the highest durable position of each other member.
func (n *Node) remember(m DurablePosition) {
	positions := &n.identity.positions
	i := slices.IndexFunc(*positions, func(o DurablePosition) bool { return o.Member == m.Member })
	switch {
	case i < 0 && (m.Member == n.identity.Member || n.catalogue.Roster().Removed(m.Member)):
	case i < 0:
		*positions, n.unsaved = append(*positions, m), changedProcess
	case (*positions)[i].End.Compare(m.End) >= 0:
	case (*positions)[i].Process != m.Process:
		(*positions)[i], n.unsaved = m, changedProcess
	default:
		(*positions)[i], n.unsaved = m, max(n.unsaved, changedEnd)
	}
}

// progress is the end of the journal as heartbeats have it. Records that only store the ends of peers do not move it: otherwise
// two idle nodes would each record the other's record for ever.
type progress struct {
	end     journal.Position
	records uint64 // that the journal had written then, and those since that do not count
}

// reportedEnd returns the end of the journal for heartbeats.
func (n *Node) reportedEnd() journal.Position {
	if j := n.o.Journal; !n.saving.Load() {
		if records := j.Stats().Records; records != n.progress.records {
			n.progress = progress{j.End(), records}
		}
	}
	return n.progress.end
}

// StoreIdentity makes the identity durable now, and not with a later tick. The first member needs that when it has stored its first
// roster: without an identity, its journal is that of a single node.
func (n *Node) StoreIdentity() error {
	stored := make(chan error, 1)
	n.mu.Lock()
	n.o.Journal.Append([]journal.Record{n.identity.record()}, func(_ []journal.Position, err error) { stored <- err })
	n.mu.Unlock()
	return <-stored
}

// saveIdentity writes the identity if it has changed, once at a time.
func (n *Node) saveIdentity(roster membership.Roster) {
	j := n.o.Journal
	if n.unsaved == unchanged || n.saving.Load() || !n.Verified() || roster.Revision == 0 && len(n.peers) == 0 || j.CheckSpace() != nil {
		return
	}
	if n.unsaved == changedEnd {
		n.progress.records++
	}
	n.identity.positions = slices.DeleteFunc(n.identity.positions, func(m DurablePosition) bool { return roster.Removed(m.Member) })
	n.unsaved = unchanged
	n.saving.Store(true)
	j.Append([]journal.Record{n.identity.record()}, func([]journal.Position, error) { n.saving.Store(false) }) // an error ends the process
}
