package hub

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// ProposeCommand writes a command of the catalogue into the log without any check, as older versions could.
func (h *Hub) ProposeCommand(command string) (err error) {
	const kindCommand = "\x01"
	h.metadata.Ask(func(g *raftgroup.Group) {
		err = g.Propose(raftgroup.Proposal{Data: []byte(kindCommand + command), Essential: true, Tag: new(int)})
	})
	return err
}

// MetadataEntries returns how many entries of the metadata's log are applied.
func (h *Hub) MetadataEntries() (n uint64) {
	h.metadata.Ask(func(g *raftgroup.Group) { n = g.Applied() })
	return n
}

// HoldChanges calls a function while no change of the metadata is made.
func (h *Hub) HoldChanges(fn func()) { h.metadata.Exclusively(fn) }

// ChangeSteps returns a measure of the work of installing changes.
func (h *Hub) ChangeSteps() uint64 { return h.metadata.ChangeSteps() }

// NewDraft returns a draft of an empty catalogue, with the hub's check of the memory.
func (h *Hub) NewDraft() *catalog.Draft {
	d := catalog.New().Draft(catalog.Passwords{})
	d.Admit(runtime{h}.Admission())
	return d
}

// HoldShards keeps all shards busy until a channel is closed.
func (h *Hub) HoldShards(until <-chan struct{}) {
	for _, s := range h.store.Shards() {
		s.Later(func(*shard.Shard, int64) { <-until })
	}
}

// HoldPolicyRounds has a virtual host behave as if a round of policies lasted until a channel is closed.
func HoldPolicyRounds(v *VirtualHost, until chan struct{}) { v.lastRound.Store(&until) }

// ChangePolicyUnseen changes a policy of a virtual host, and tells no queue.
func ChangePolicyUnseen(v *VirtualHost, o object.Object) { v.policies.Update(o, true) }
