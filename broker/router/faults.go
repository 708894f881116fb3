//go:build faults

package router

// Hold calls a function under the table's lock: exclusive as for a change, or shared as for a route.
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
