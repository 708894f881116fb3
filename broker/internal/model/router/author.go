package router

import (
	"maps"
	"slices"
	"strings"
	"sync/atomic"
)

// A binding can have authors: the clients whose rights it rests on. The caller judges them, and suspends the binding while they lack
// the right. A suspended binding exists, but is not in the index of its source, so it costs a message nothing.

// Authors are the names of a binding's authors. They are immutable, and the bindings of a table share equal ones.
type Authors struct{ names []string }

// Names returns the names, which must not be changed. Nil Authors have none.
func (a *Authors) Names() []string {
	if a == nil {
		return nil
	}
	return a.names
}

func authorsKey(names []string) string { return strings.Join(names, "\x00") }

// authorship is the part of a table that knows the authors. The table's lock guards its maps.
type authorship[T comparable] struct {
	authors   map[string]*Authors // by authorsKey
	authored  map[*Authors]list[T]
	mentions  map[string]int // how many of the Authors have a name
	suspended atomic.Int64
}

func (b *binding[T]) isSuspended() bool { return b.bound != nil && b.bound.suspended }

// Routes reports whether a binding exists, and is not suspended.
func (t *Table[T]) Routes(b Binding[T]) bool {
	t.rlock()
	defer t.runlock()
	found := t.lookUp(b)
	return found != nil && !found.bound.suspended
}

// AuthorsOf returns the authors of a binding; nil if it has none, or does not exist.
func (t *Table[T]) AuthorsOf(b Binding[T]) *Authors {
	t.rlock()
	defer t.runlock()
	if found := t.lookUp(b); found != nil {
		return found.bound.authors
	}
	return nil
}

// SetAuthors replaces the authors of a binding, and suspends or resumes it. It ignores a binding that does not exist.
func (t *Table[T]) SetAuthors(b Binding[T], names []string, suspended bool) {
	t.lock()
	defer t.unlock()
	if found := t.lookUp(b); found != nil {
		t.setAuthors(found, names)
		t.setSuspended(found, suspended)
	}
}

// Suspend suspends or resumes a binding, unless its authors have changed since it was described. It reports whether that is a change.
func (t *Table[T]) Suspend(b Binding[T], suspended bool) bool {
	t.lock()
	defer t.unlock()
	found := t.lookUp(b)
	return found != nil && found.bound.authors == b.Authors && t.setSuspended(found, suspended)
}

// SetAuthor sets the client whose rights the alternate in an exchange's arguments rests on. It ignores an exchange that does not exist.
func (t *Table[T]) SetAuthor(exchange, author string) {
	t.lock()
	defer t.unlock()
	if x := t.exchanges[exchange]; x != nil {
		x.author = author
	}
}

// AuthorOf returns the author of an exchange; empty for none.
func (t *Table[T]) AuthorOf(exchange string) string {
	t.rlock()
	defer t.runlock()
	if x := t.exchanges[exchange]; x != nil {
		return x.author
	}
	return ""
}

// AllAuthors returns the different authors of all bindings.
func (t *Table[T]) AllAuthors() []*Authors {
	t.rlock()
	defer t.runlock()
	return slices.Collect(maps.Keys(t.authored))
}

// BindingsBy lists the bindings that have some authors.
func (t *Table[T]) BindingsBy(a *Authors) []Binding[T] {
	t.rlock()
	defer t.runlock()
	return describe(t.authored[a])
}

// IsAuthor reports whether a name is among the authors of any binding.
func (t *Table[T]) IsAuthor(name string) bool {
	t.rlock()
	defer t.runlock()
	return t.mentions[name] > 0
}

// SuspendedCount returns how many bindings are suspended.
func (t *Table[T]) SuspendedCount() int { return int(t.suspended.Load()) }

func (t *Table[T]) setSuspended(b *binding[T], suspended bool) (changed bool) {
	switch x := b.source; {
	case b.bound.suspended == suspended:
		return false
	case suspended:
		x.remove(b)
		x.suspended.add(b, inIndex)
		t.suspended.Add(1)
	default:
		x.suspended.remove(b, inIndex)
		x.add(b)
		t.suspended.Add(-1)
	}
	b.bound.suspended = suspended
	t.generation.Add(1)
	return true
}

func (s *authorship[T]) setAuthors(b *binding[T], names []string) {
	if b.bound == nil || slices.Equal(b.bound.authors.Names(), names) {
		return
	}
	if former := b.bound.authors; former != nil {
		s.release(former, b)
		b.bound.authors = nil
	}
	if len(names) == 0 {
		return
	}
	a := s.intern(names)
	bindings := s.authored[a]
	bindings.add(b, inAuthored)
	s.authored[a], b.bound.authors = bindings, a
}

// intern returns the Authors with some names, which must get a binding before the table is unlocked.
func (s *authorship[T]) intern(names []string) *Authors {
	key := authorsKey(names)
	if a := s.authors[key]; a != nil {
		return a
	}
	if s.authors == nil {
		s.authors, s.authored, s.mentions = make(map[string]*Authors), make(map[*Authors]list[T]), make(map[string]int)
	}
	a := &Authors{slices.Clone(names)}
	s.authors[key] = a
	for _, name := range names {
		s.mentions[name]++
	}
	return a
}

// release takes a binding from its authors, and forgets them with their last one.
func (s *authorship[T]) release(a *Authors, b *binding[T]) {
	bindings := s.authored[a]
	bindings.remove(b, inAuthored)
	if len(bindings) > 0 {
		s.authored[a] = bindings
		return
	}
	delete(s.authored, a)
	delete(s.authors, authorsKey(a.names))
	for _, name := range a.names {
		s.mentions[name]--
		if s.mentions[name] == 0 {
			delete(s.mentions, name)
		}
	}
}
