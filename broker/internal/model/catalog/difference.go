package catalog

import "slices"

// ChangesTo returns the changes that lead to a later state: deletions, each before those of the objects that it refers to, and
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
