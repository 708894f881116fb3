package metadata

// Progress returns a channel that is closed when the node applies or installs an entry, or begins or ceases to lead.
func (s *Store) Progress() <-chan struct{} { return s.progress.Next() }

// Installed returns the revision of the objects that are in force in the running broker. It takes no lock.
func (s *Store) Installed() uint64 { return s.installed.Load() }

// AwaitRevision waits until the objects of a revision are in force. It returns false if ended is closed, or the store stops, before.
func (s *Store) AwaitRevision(ended <-chan struct{}, revision uint64) bool {
	return s.progress.Await(func() bool { return s.Installed() >= revision }, ended, s.stop)
}

// Probe passes through the store's goroutine and the lock of the catalogue. AwaitChange does the same for changes.
func (s *Store) Probe() {
	s.loop.Probe()
	s.Users()
}

// ChangeSteps returns a number that grows while changes are made and installed. It takes no lock.
func (s *Store) ChangeSteps() uint64 { return s.steps.Load() }

// CountChangeStep records that a piece of the current change is done.
func (s *Store) CountChangeStep() { s.steps.Add(1) }

// Committing reports whether the current change waits for the log.
func (s *Store) Committing() bool { return s.committing.Load() }
