package metadata

import "github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"

// ForceSoleMember appends a roster with one member to the log of a recovered store that has not started, and whose only voter that member is.
func (s *Store) ForceSoleMember(member uint64, voterSlot membership.VoterSlot) error {
	r, err := s.Roster().Only(member, voterSlot)
	if err != nil {
		return err
	}
	return s.Group().ForceEntry(rosterEntry(r))
}
