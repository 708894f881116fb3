package catalog

// Snapshot is View.Snapshot.
func (s *State) Snapshot() []byte { return s.View("").Snapshot() }
