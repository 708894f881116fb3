//go:build faults

package router

// Hold calls a function under the table's lock: exclusive as for a change, or shared as for a route.
func (t *Table[T]) Hold(shared bool, f func()) {
	if shared {
		t.rlock()
		defer t.runlock()
	} else {
		t.lock()
		defer t.unlock()
	}
	f()
}
