package policy

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// A ranking is policies that compete for names. It is immutable, and safe for concurrent use. A nil ranking has none.
type ranking struct {
	byName map[string]*policy

	// Most patterns have a literal text, so that a name meets only a few of them.
	indexed  sync.Once
	byPrefix table // those whose longest text begins the name; under the empty text those without any
	byPart   table // the others
	floating list  // all of byPart
}

// A list is policies in the order of compare.
type list []*policy

// A table has policies by a text.
type table struct {
	lists   map[string]list
	lengths []int // of the texts, ascending
}

func (p *policy) compare(o *policy) int {
	return cmp.Or(cmp.Compare(o.priority, p.priority), cmp.Compare(p.name, o.name))
}

// get returns the policy of a name; nil if there is none.
func (r *ranking) get(name string) *policy {
	if r == nil {
		return nil
	}
	return r.byName[name]
}

// find returns the policy that applies to a name; nil if none does.
func (r *ranking) find(name string, kinds []object.ApplyTo) (winner *policy) {
	if r == nil {
		return nil
	}
	r.indexed.Do(r.index)
	winner = r.byPrefix.find(name, name, kinds, nil)
	if len(r.floating) <= len(name)*len(r.byPart.lengths) { // fewer steps than the lookups
		return r.floating.find(name, kinds, winner)
	}
	for i := range len(name) {
		winner = r.byPart.find(name[i:], name, kinds, winner)
	}
	return winner
}

// find is list.find for the policies under all beginnings of a text.
func (t *table) find(text, name string, kinds []object.ApplyTo, winner *policy) *policy {
	for _, n := range t.lengths {
		if n > len(text) {
			break
		}
		winner = t.lists[text[:n]].find(name, kinds, winner)
	}
	return winner
}

// find returns the first policy that applies to a name and beats the winner so far, or else that winner, which may be nil.
func (l list) find(name string, kinds []object.ApplyTo, winner *policy) *policy {
	for _, p := range l {
		if winner != nil && winner.compare(p) <= 0 {
			break
		}
		if p.pattern.Match(name) && slices.Contains(kinds, p.applyTo) {
			return p
		}
	}
	return winner
}

func (r *ranking) index() {
	for _, p := range slices.SortedFunc(maps.Values(r.byName), (*policy).compare) {
		if prefix, part := p.pattern.Prefix(), p.pattern.Part(); len(prefix) >= len(part) {
			r.byPrefix.add(prefix, p)
		} else {
			r.byPart.add(part, p)
			r.floating = append(r.floating, p)
		}
	}
}

func (t *table) add(text string, p *policy) {
	if t.lists == nil {
		t.lists = make(map[string]list)
	}
	t.lists[text] = append(t.lists[text], p)
	if at, found := slices.BinarySearch(t.lengths, len(text)); !found {
		t.lengths = slices.Insert(t.lengths, at, len(text))
	}
}
