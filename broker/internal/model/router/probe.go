package router

// Probe waits until nothing holds the table's lock, not even a reader. Meanwhile it holds up new readers, as a change does.
func (t *Table[T]) Probe() {
	t.lock()
	defer t.unlock()
}

// TryProbe reports whether nothing holds the table's lock now.
func (t *Table[T]) TryProbe() bool {
	if !t.mu.TryLock() {
		return false
	}
	t.applyPosted()
	t.unlock()
	return true
}
