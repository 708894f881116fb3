package catalog

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Command is a decoded change of the state: steps in order.
type Command struct {
	Steps []step `json:"steps"`
}

// A step puts or deletes.
type step struct {
	Put      *object.Object `json:"put,omitempty"`
	Delete   *object.Key    `json:"delete,omitempty"`
	Lifetime *Lifetime      `json:"lifetime,omitempty"` // of Put
}

// An UndecodableError describes a command that is no JSON, or is nested too deeply. No version can apply it.
type UndecodableError struct {
	Objects []object.Key // that it would have put, as far as they can be read
	Err     error
}

func (e *UndecodableError) Error() string { return "decode catalogue command: " + e.Err.Error() }

// Decode is the reverse of Draft.Command.
func Decode(encoded []byte) (*Command, error) {
	c := new(Command)
	if err := json.Unmarshal(encoded, c); err != nil {
		if !json.Valid(encoded) {
			return nil, &UndecodableError{Objects: keysIn(encoded), Err: err}
		}
		return nil, fmt.Errorf("decode catalogue command: %w", err)
	}
	for i, st := range c.Steps {
		if (st.Put == nil) == (st.Delete == nil) {
			return nil, fmt.Errorf("catalogue command: step %d neither puts nor deletes", i)
		}
	}
	return c, nil
}

// keysIn returns the keys of the objects that a command puts, without reading their specs.
func keysIn(encoded []byte) (keys []object.Key) {
	const specDepth = 5 // command, steps, step, object, spec
	var shallow []byte
	previous := 0
	for c, depth := range nesting(encoded) {
		if depth < specDepth {
			shallow = append(shallow, c)
		} else if previous < specDepth {
			shallow = append(shallow, "null"...)
		}
		previous = depth
	}
	var c Command
	if json.Unmarshal(shallow, &c) != nil {
		return nil
	}
	for _, st := range c.Steps {
		if st.Put != nil {
			keys = append(keys, st.Put.Key)
		}
	}
	return keys
}

// Apply is Decode and Execute. A command that cannot be read changes nothing.
func (s *State) Apply(encoded []byte) ([]Change, error) {
	c, err := Decode(encoded)
	if err != nil {
		return nil, err
	}
	return s.Execute(c), nil
}

// Execute changes the state by a command and returns the changes, each with its revision.
func (s *State) Execute(c *Command) []Change {
	changes := make([]Change, 0, len(c.Steps))
	for _, st := range c.Steps {
		if st.Put != nil {
			changes = append(changes, s.put(*st.Put, st.Lifetime))
		} else if s.objects[*st.Delete] != nil {
			changes = append(changes, s.delete(*st.Delete))
		}
	}
	return changes
}

// ChangesTo returns the changes that lead to a later state: deletions, each before the deletions of the objects that it refers to, and
// then creations and updates in dependency order. An object that was deleted and created again has both. All have the
// revision of the later state.
func (s *State) ChangesTo(later *State) []Change {
	var deleted, written []Change
	for k, before := range s.objects {
		if after := later.objects[k]; after == nil || after.ID != before.ID {
			deleted = append(deleted, Change{Revision: later.revision, Before: before, Lifetime: s.transient[k]})
		}
	}
	for k, after := range later.objects {
		switch before := s.objects[k]; {
		case before == nil || before.ID != after.ID:
			written = append(written, Change{Revision: later.revision, After: after, Lifetime: later.transient[k]})
		case before.Revision != after.Revision:
			written = append(written, Change{Revision: later.revision, Before: before, After: after, Lifetime: later.transient[k]})
		}
	}
	slices.SortFunc(deleted, func(a, b Change) int { return b.Before.Key.Compare(a.Before.Key) })
	slices.SortFunc(written, func(a, b Change) int { return a.After.Key.Compare(b.After.Key) })
	return append(deleted, written...)
}

// Salvage makes a state consistent that has missed some commands. It adds objects, unless they exist, and then deletes those that
// refer to one that is missing, and returns their keys.
func (s *State) Salvage(added []object.Object) (deleted []object.Key) {
	present := make(map[object.Key]bool)
	all := s.View("").All() // each after those that it refers to
	for _, c := range all {
		present[c.After.Key] = true
	}
	var c Command
	for i, o := range added {
		if !present[o.Key] {
			present[o.Key], c.Steps = true, append(c.Steps, step{Put: &added[i]})
		}
	}
	for _, change := range all {
		o := change.After
		for _, parent := range parents(o) {
			if !present[parent] && present[o.Key] {
				present[o.Key], deleted = false, append(deleted, o.Key)
			}
		}
	}
	for _, k := range slices.Backward(deleted) {
		c.Steps = append(c.Steps, step{Delete: &k})
	}
	s.Execute(&c)
	return deleted
}
