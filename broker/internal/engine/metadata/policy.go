package metadata

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A PolicyChange is a change of a policy, with the index of its entry in the log.
type PolicyChange struct {
	Index uint64
	catalog.Change
}

// maxPolicyChanges is how many changes of policies a start remembers at least, for entries that are older than they are.
const maxPolicyChanges = 10_000

// IsPolicy reports whether objects of a kind change the settings of queues.
func IsPolicy(k object.Kind) bool {
	return k == object.KindPolicy || k == object.KindOperatorPolicy || k == object.KindTopicPolicy
}

// rememberPolicies keeps the changes of policies of an entry that is replayed.
func (m machine) rememberPolicies(index uint64, changes []catalog.Change) {
	for _, c := range changes {
		if IsPolicy(c.Object().Kind) {
			m.policyChanges = append(m.policyChanges, PolicyChange{index, c})
		}
	}
	if n := len(m.policyChanges); n > 2*maxPolicyChanges {
		m.policyChanges = slices.Clone(m.policyChanges[n-maxPolicyChanges:])
	}
}

// PolicyChanges returns the changes of policies that Recover has found in the log, oldest first, until ForgetPolicyChanges.
func (s *Store) PolicyChanges() []PolicyChange { return s.policyChanges }

// ForgetPolicyChanges clears PolicyChanges.
func (s *Store) ForgetPolicyChanges() { s.policyChanges = nil }
