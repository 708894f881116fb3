//go:build faults

package router

// Hold calls a function under the table's lock: that of changes, or the shared one of routes.
func (t *Table[T]) Hold(shared bool, f func()) {
	if shared {
		t.mu.RLock()
		defer t.mu.RUnlock()
	} else {
		t.mu.Lock()
		defer t.mu.Unlock()
	}
	f()
}
