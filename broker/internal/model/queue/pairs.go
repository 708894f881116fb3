package queue

import (
	"sort"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/ordered"
)

// A pair is a member of an ordered set: an item with its group, or an item or a group with a time.
type pair struct{ major, minor uint64 }

// pairs is an ordered set. The zero value is empty.
type pairs struct{ tree ordered.Set[pair] }

func (s *pairs) add(major, minor uint64) {
	if s.tree == nil {
		s.tree = ordered.NewSet(func(a, b pair) bool { return a.major < b.major || a.major == b.major && a.minor < b.minor })
	}
	s.tree.Set(pair{major, minor})
}

func (s *pairs) remove(major, minor uint64) {
	if s.tree != nil {
		s.tree.Delete(pair{major, minor})
	}
}

func (s *pairs) len() int {
	if s.tree == nil {
		return 0
	}
	return s.tree.Len()
}

// first returns the first minor part that goes with a major one, from a number on; zero for none. Something must have been added.
func (s *pairs) first(major, from uint64) uint64 {
	if p, ok := s.tree.Ceiling(pair{major, from}); ok && p.major == major {
		return p.minor
	}
	return 0
}

// ascend calls fn for the minor parts that go with a major one, from a number on, until fn returns false.
func (s *pairs) ascend(major, from uint64, fn func(minor uint64) bool) {
	if s.tree != nil {
		s.tree.Ascend(pair{major, from}, func(p pair) bool { return p.major == major && fn(p.minor) })
	}
}

// A timeline has numbers in the order of their times, which are above zero. The zero value is empty.
type timeline struct{ set pairs }

func (t *timeline) add(at int64, n uint64)    { t.set.add(uint64(at), n) }
func (t *timeline) remove(at int64, n uint64) { t.set.remove(uint64(at), n) }
func (t *timeline) len() int                  { return t.set.len() }

// next returns the earliest time; zero if there is none.
func (t *timeline) next() int64 {
	if t.len() == 0 {
		return 0
	}
	p, _ := t.set.tree.Min()
	return int64(p.major)
}

// due returns the first number if its time has come. The caller removes it.
func (t *timeline) due(now int64) (n uint64, ok bool) {
	if t.len() == 0 {
		return 0, false
	}
	p, _ := t.set.tree.Min()
	return p.minor, int64(p.major) <= now
}

// after returns at most n numbers whose times are after one, of which the first ones are skipped.
func (t *timeline) after(at int64, skip, n int) (numbers []uint64) {
	nth := func(i int) pair { p, _ := t.set.tree.GetAt(i); return p }
	first := sort.Search(t.len(), func(i int) bool { return int64(nth(i).major) > at })
	for i := first + skip; i < t.len() && len(numbers) < n; i++ {
		numbers = append(numbers, nth(i).minor)
	}
	return numbers
}
