package catalog

import (
	"encoding/json"
	"fmt"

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
