package policy

import (
	"cmp"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// A ranking is policies that compete for names. It is immutable, and safe for concurrent use. A nil ranking has none.
type ranking struct {
	byName map[string]*policy

	// Most patterns begin with a literal prefix, so that a name meets only a few of them.
	indexed  sync.Once
	byPrefix map[string][]*policy // the one that wins comes first
	lengths  []int                // of the prefixes, ascending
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
	for _, n := range r.lengths {
		if n > len(name) {
			break
		}
		for _, p := range r.byPrefix[name[:n]] {
			if winner != nil && winner.compare(p) < 0 {
				break
			}
			if p.pattern.Match(name) && slices.Contains(kinds, p.applyTo) {
				winner = p
				break
			}
		}
	}
	return winner
}

func (r *ranking) index() {
	r.byPrefix = make(map[string][]*policy)
	for _, p := range r.byName {
		prefix := p.pattern.Prefix()
		r.byPrefix[prefix] = append(r.byPrefix[prefix], p)
	}
	for prefix, list := range r.byPrefix {
		slices.SortFunc(list, (*policy).compare)
		r.lengths = append(r.lengths, len(prefix))
	}
	slices.Sort(r.lengths)
	r.lengths = slices.Compact(r.lengths)
}
