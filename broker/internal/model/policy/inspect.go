package policy

import (
	"maps"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// Clone returns a set with the same policies, which changes independently.
func (s *Set) Clone() *Set {
	c := new(Set)
	c.current.Store(s.current.Load())
	return c
}

// Definition returns the definitions of the policies that apply as one, with the lower of two limits; nil without a policy.
// The caller must not change it.
func (s *Set) Definition(a Applied) object.Arguments {
	r := s.load()
	if a.Operator == "" {
		return definitionOf(r.users, a.Policy)
	}
	merged := make(object.Arguments)
	maps.Copy(merged, definitionOf(r.users, a.Policy))
	for key, value := range definitionOf(r.operators, a.Operator) {
		if _, limit := object.PolicyArgument(key); limit {
			value = lower(merged[key], value)
		}
		merged[key] = value
	}
	return merged
}

func definitionOf(r *ranking, name string) object.Arguments {
	if p := r.get(name); p != nil {
		return p.definition
	}
	return nil
}
