package router

import "slices"

// KeepAbandoned makes the table keep an auto-delete exchange that loses its last binding, until Delete. The tables of
// several nodes need that: they differ in their MQTT subscriptions, so one node decides for all. It is called before the
// table is used.
func (t *Table[T]) KeepAbandoned() { t.abandoned = make(map[*exchange[T]]struct{}) }

// KeepsAbandoned reports whether KeepAbandoned was called.
func (t *Table[T]) KeepsAbandoned() bool { return t.abandoned != nil }

// Abandoned returns the sorted names of the exchanges that only KeepAbandoned has kept.
func (t *Table[T]) Abandoned() (names []string) {
	t.rlock()
	defer t.runlock()
	for x := range t.abandoned {
		if x.out == 0 { // otherwise it was bound again
			names = append(names, x.name)
		}
	}
	slices.Sort(names)
	return names
}
