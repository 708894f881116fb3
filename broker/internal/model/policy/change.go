package policy

import (
	"maps"
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/pattern"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An Effect tells which queues and exchanges a change of a Set concerns. Its cost for a name grows with the changed policies, and
// with the others only if one of those matches.
type Effect struct {
	before, after rankings
	changed       *ranking // the former and the new version of each changed policy
	defaults      *ranking // the same of topic policies
}

// Update applies an object of kind Policy or OperatorPolicy that was created, changed or, unless there, deleted.
func (s *Set) Update(o object.Object, there bool) {
	if there {
		s.Apply([]catalog.Change{{After: &o}})
	} else {
		s.Apply([]catalog.Change{{Before: &o}})
	}
}

// Apply applies changes of policies at once: no reader sees a part of them. Changes of topic policies count only for the effect.
func (s *Set) Apply(changes []catalog.Change) Effect {
	s.changing.Lock()
	defer s.changing.Unlock()
	before := s.load()
	e := Effect{before, rankings{before.users.clone(), before.operators.clone()}, newRanking(), newRanking()}
	for _, c := range changes {
		switch c.Object().Kind {
		case object.KindPolicy:
			e.update(e.after.users, c)
		case object.KindOperatorPolicy:
			e.update(e.after.operators, c)
		case object.KindTopicPolicy:
			e.defaults.collect(defaultsOf(c.Before))
			e.defaults.collect(defaultsOf(c.After))
		}
	}
	s.current.Store(new(e.after))
	return e
}

func (e Effect) update(r *ranking, c catalog.Change) {
	name := c.Object().Name
	e.changed.collect(r.byName[name])
	if delete(r.byName, name); c.After != nil {
		spec := catalog.Stored[object.PolicySpec](c.After)
		r.byName[name] = &policy{name: name, priority: spec.Priority, pattern: pattern.Stored(spec.Pattern), applyTo: spec.ApplyTo, definition: spec.Definition, author: c.After.Author()}
		e.changed.collect(r.byName[name])
	}
}

// defaultsOf returns the queues to which a topic policy gives defaults; nil if there are none, or no such policy.
func defaultsOf(o *object.Object) *policy {
	if o == nil {
		return nil
	}
	text := catalog.Stored[object.TopicPolicySpec](o).QueuePattern
	if text == "" {
		return nil
	}
	return &policy{pattern: pattern.Stored(text), applyTo: object.ApplyToQueues}
}

func newRanking() *ranking { return &ranking{byName: make(map[string]*policy)} }

// clone returns a copy that may be changed until it is first asked.
func (r *ranking) clone() *ranking {
	if r == nil {
		return newRanking()
	}
	return &ranking{byName: maps.Clone(r.byName)}
}

// collect adds a policy, unless it is nil, beside any other of its name.
func (r *ranking) collect(p *policy) {
	if p != nil {
		r.byName[strconv.Itoa(len(r.byName))] = p
	}
}

// Queue reports whether a queue with arguments of its own may have other settings now.
func (e Effect) Queue(name string, own object.Arguments) bool {
	kinds := queueKinds(own)
	return e.defaults.find(name, kinds) != nil || e.replaces(name, kinds)
}

// Exchange reports whether another policy, or another version of it, applies to an exchange now.
func (e Effect) Exchange(name string) bool { return e.replaces(name, exchangeKinds) }

func (e Effect) replaces(name string, kinds []object.ApplyTo) bool {
	differs := func(before, after *ranking) bool { return before.find(name, kinds) != after.find(name, kinds) }
	return e.changed.find(name, kinds) != nil && (differs(e.before.users, e.after.users) || differs(e.before.operators, e.after.operators))
}
