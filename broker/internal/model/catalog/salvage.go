package catalog

import "github.com/turnstone-mq/turnstone/broker/object"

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
	for i := len(deleted) - 1; i >= 0; i-- {
		c.Steps = append(c.Steps, step{Delete: &deleted[i]})
	}
	s.Execute(&c)
	return deleted
}
