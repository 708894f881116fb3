package metadata

import (
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Salvage is catalog.State.Salvage for a store that is recovered and has not started. It saves the result as the checkpoint. Member is
// the node's number, or zero for a single node; the roster has it afterwards.
func (s *Store) Salvage(added []object.Object, member uint64) (deleted []object.Key, err error) {
	deleted = s.state.Salvage(added)
	r := s.Roster()
	if _, listed := r.Member(member); member != 0 && !listed {
		r.Members, r.Wanted = []membership.Member{{Number: member, Name: "salvaged"}}, []membership.VoterSlot{{Name: "salvaged", Member: member}}
		r.Revision, r.Next, r.Level = r.Revision+1, max(r.Next, member+1), max(r.Level, feature.Oldest)
		if err := (machine{s}).applyRoster(r.Encode(), true); err != nil {
			return nil, err
		}
	}
	return deleted, s.group.Checkpoints.SaveState(machine{s}.Capture())
}

// ForceSoleMember appends a roster with one member to the log of a recovered store that has not started, and whose only voter that member is.
func (s *Store) ForceSoleMember(member uint64, voterSlot membership.VoterSlot) error {
	r, err := s.Roster().Only(member, voterSlot)
	if err != nil {
		return err
	}
	return s.Group().ForceEntry(rosterEntry(r))
}
