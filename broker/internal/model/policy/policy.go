// Package policy determines which policies apply to the queues and exchanges of one virtual host, and merges them with a
// queue's own arguments. It is a state machine without I/O: the hub passes it the catalogue's policies and asks it by name.
//
// One policy applies to a name, and one operator policy beside it: of those that match, the one of the highest priority,
// and of several of that priority the one whose name comes first.
package policy

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/pattern"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Set is the policies of one virtual host. Its methods are safe for concurrent use.
type Set struct {
	changing sync.Mutex
	current  atomic.Pointer[rankings] // nil: none
}

// rankings are the policies of a Set at one time.
type rankings struct{ users, operators *ranking }

func (s *Set) load() rankings {
	if r := s.current.Load(); r != nil {
		return *r
	}
	return rankings{}
}

// A policy is immutable.
type policy struct {
	name       string
	priority   int
	pattern    *pattern.Pattern
	applyTo    object.ApplyTo
	definition object.Arguments
	author     string // empty for none
}

// The policies that can apply to each kind of object.
var (
	exchangeKinds = []object.ApplyTo{object.ApplyToAll, object.ApplyToExchanges}
	classicKinds  = []object.ApplyTo{object.ApplyToAll, object.ApplyToQueues, object.ApplyToClassicQueues}
	quorumKinds   = []object.ApplyTo{object.ApplyToAll, object.ApplyToQueues, object.ApplyToQuorumQueues}
)

// queueKinds returns the policies that can apply to a queue.
func queueKinds(own object.Arguments) []object.ApplyTo {
	if own[object.QueueType] == object.QueueQuorum {
		return quorumKinds
	}
	return classicKinds
}

// Applied is the policies that apply to a queue or an exchange.
type Applied struct {
	Policy, Operator string           // their names; empty for none
	Author           string           // of Policy; empty for none
	Arguments        object.Arguments // with those of the object itself; not to be changed
}

// Queue returns the policies that apply to a queue with arguments of its own, and with defaults. Of a number that limits,
// the lowest of the queue's own, its policy's and its operator policy's counts (see lower); of everything else the queue's own, or
// else its operator policy's, or else its policy's. A default is for arguments that neither the queue nor its policy sets.
func (s *Set) Queue(name string, own, defaults object.Arguments) Applied {
	return s.Match(name, own, defaults).Apply(own)
}

// A Match is the policies whose patterns have chosen a queue. It is immutable.
type Match struct {
	user, operator *policy
	defaults       object.Arguments
}

// Match is the part of Queue that matches patterns, which can take long.
func (s *Set) Match(name string, own, defaults object.Arguments) Match {
	r, kinds := s.load(), queueKinds(own)
	return Match{r.users.find(name, kinds), r.operators.find(name, kinds), defaults}
}

// Apply is the rest of Set.Queue.
func (m Match) Apply(own object.Arguments) Applied {
	user, operator, defaults := m.user, m.operator, m.defaults
	if user == nil && operator == nil && len(defaults) == 0 {
		return Applied{Arguments: own}
	}
	a := Applied{Arguments: make(object.Arguments)}
	maps.Copy(a.Arguments, own)
	if user != nil {
		a.Policy, a.Author = user.name, user.author
		user.apply(a.Arguments, own)
	}
	for k, v := range defaults {
		if _, said := a.Arguments[k]; !said {
			a.Arguments[k] = v
		}
	}
	if operator != nil {
		a.Operator = operator.name
		operator.apply(a.Arguments, own)
	}
	return a
}

// apply adds the policy's settings of queues to the earlier ones. It replaces those that are neither limits nor the queue's own.
func (p *policy) apply(to, own object.Arguments) {
	for key, v := range p.definition {
		name, limit := object.PolicyArgument(key)
		if name == "" {
			continue // it is no setting of queues
		}
		before, said := to[name]
		switch _, owned := own[name]; {
		case said && limit:
			to[name] = lower(key, before, v)
		case !owned:
			to[name] = v
		}
	}
}

// lower returns the lower of two values of a limit. A negative value means no limit, and so does a consumer timeout of zero.
func lower(key string, a, b any) any {
	isNone := func(n int64) bool { return n < 0 || n == 0 && key == "consumer-timeout" }
	x, isX := a.(int64)
	y, isY := b.(int64)
	switch {
	case !isY, isX && isNone(y):
		return a
	case !isX, isNone(x):
		return b
	}
	return min(x, y)
}

// Exchange returns the policies that apply to an exchange with arguments of its own.
func (s *Set) Exchange(name string, own object.Arguments) Applied {
	p := s.load().users.find(name, exchangeKinds)
	if p == nil {
		return Applied{Arguments: own}
	}
	a := Applied{Policy: p.name, Author: p.author, Arguments: own}
	if alternate, ok := p.definition[object.AlternateExchange]; ok && own[object.AlternateExchange] == nil {
		a.Arguments = make(object.Arguments, len(own)+1)
		maps.Copy(a.Arguments, own)
		a.Arguments[object.AlternateExchange] = alternate
	}
	return a
}

// Authors returns the authors of the policies that have one, in any order and perhaps repeated.
func (s *Set) Authors() (all []string) {
	if users := s.load().users; users != nil {
		for _, p := range users.byName {
			if p.author != "" {
				all = append(all, p.author)
			}
		}
	}
	return all
}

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
			value = lower(key, merged[key], value)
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
