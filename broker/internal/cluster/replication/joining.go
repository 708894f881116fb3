package replication

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// A JoiningNode is a node without usable data. It never joins by itself: it answers the heartbeats of a cluster that wants
// it, until one has an invitation.
type JoiningNode struct {
	Endpoint
	Cluster string // the only one whose invitation it takes; empty for any
}

// Receive handles a message, and returns the node's identity if it is an invitation.
func (a *JoiningNode) Receive(m Message) (Identity, bool) {
	h := m.Heartbeat
	if h == nil || h.Report == nil || a.Cluster != "" && h.Cluster != a.Cluster {
		return Identity{}, false
	}
	if i := h.Invitation; i != nil && i.Process == a.Process && i.Groups > 0 && i.Groups <= maxGroups {
		return Identity{Cluster: h.Cluster, Member: i.Member, Groups: i.Groups, Slots: i.Slots}, true
	}
	a.Send(h.Address, Message{Process: a.Process, Heartbeat: &Heartbeat{Address: a.Address, Supports: a.Supports}})
	return Identity{}, false
}

// Join makes the journal of a joining node that was invited. One that it had is kept in a directory beside it, with the new
// member's number in its name: a cluster invites only while all its groups have a quorum without the joining node.
func Join(o journal.Options, id Identity) (*journal.Journal, error) {
	o.FS = cmp.Or(o.FS, vfs.OS)
	exists, err := journal.Exists(o.FS, o.Dir)
	if err == nil && exists {
		aside := fmt.Sprintf("%s-before-member-%d", o.Dir, id.Member)
		if err = journal.SetAside(o.FS, o.Dir, aside); err == nil && o.Logger != nil {
			o.Logger.Warn("the node joins as a new member; its old data can be deleted when it has caught up", "directory", aside)
		}
	}
	if err != nil {
		return nil, err
	}
	j, err := journal.Open(o)
	if err != nil {
		return nil, err
	}
	if err := j.AppendNow(id.record()); err != nil {
		return nil, errors.Join(fmt.Errorf("store the identity of member %d: %w", id.Member, err), j.Close())
	}
	return j, nil
}
