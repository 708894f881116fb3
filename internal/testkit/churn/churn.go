// Package churn is the driver of model tests: it adds, finds and removes keys in a data structure, and compares the structure
// with a plain slice. See docs/development/data-structures.md.
package churn

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// A Structure is a data structure seen as a set of keys. The functions report wrong values to the test themselves.
type Structure struct {
	// Value points to the structure. All memory that it reaches counts.
	Value any
	// Add adds a key that is not there. New keys are 1, 2, 3 and so on.
	Add func(key int)
	// Remove removes a key that is there.
	Remove func(key int)
	// Has reports whether a key is there; nil for a structure without lookups.
	Has func(key int) bool
	// Keys returns all keys.
	Keys func() []int
	// Check returns an error if an operation could take too many steps, or an invariant is broken; nil for no check.
	// It runs before the next lookup, so that a search without an end fails the test and does not hang it.
	Check func() error
}

// Options say what a structure can do, and what it may cost.
type Options struct {
	FIFO    bool // only the oldest key can be removed
	Returns bool // a key that was removed can be added again
	Sorted  bool // Keys returns the keys in rising order

	// The structure may reach FixedBytes, and BytesPerKey for each key that it has now.
	FixedBytes, BytesPerKey int

	Peak         int // the largest number of keys; zero is 20,000
	Replacements int // in the long run; zero is a million. With -short it is a fiftieth.
}

// maxSteady is the largest of the small sizes.
const maxSteady = 100

// An order chooses the key that is removed.
type order uint8

const (
	oldest order = iota
	anywhere
	newest // the others stay behind while the keys move on
)

// Run tests the structures that create returns. They are held steady at each size from 1 to 100, grown to their peak and shrunk
// again, and put through a long run of replacements.
func Run(t *testing.T, o Options, create func(*testing.T) Structure) {
	t.Helper()
	o.Peak, o.Replacements = cmp.Or(o.Peak, 20_000), cmp.Or(o.Replacements, 1_000_000)
	turns := 4 // how often the keys of a small size are replaced in each order
	if testing.Short() {
		o.Replacements, turns = o.Replacements/50, 1
	}
	orders := []order{oldest, anywhere, newest}
	if o.FIFO {
		orders = orders[:1]
	}
	begin := func(t *testing.T, random *rand.Rand, checkEvery int) *model {
		return &model{t: t, options: o, random: random, structure: create(t), has: []bool{false}, checkEvery: checkEvery}
	}
	steady := t.Run("steady", func(t *testing.T) {
		random := seed.Rand(t)
		for size := 1; size <= maxSteady; size++ {
			m := begin(t, random, 1)
			m.resize(size, oldest)
			for _, by := range orders {
				m.replace(turns*(size/2+10), by)
			}
			m.resize(0, orders[size%len(orders)])
		}
	})
	if !steady {
		return // the others check less often, and could hang
	}
	t.Run("peak", func(t *testing.T) {
		m := begin(t, seed.Rand(t), o.Peak/4+1)
		for _, by := range orders {
			for _, size := range []int{o.Peak, o.Peak / 50, 3} {
				m.resize(size, by)
				m.replace(20, by)
			}
		}
		m.resize(0, oldest)
	})
	t.Run("long", func(t *testing.T) {
		random := seed.Rand(t)
		for _, size := range []int{12, min(1000, o.Peak)} {
			m := begin(t, random, 10*size+1)
			m.resize(size, oldest)
			for _, by := range orders {
				m.replace(o.Replacements/len(orders), by)
			}
		}
	})
}

// A model has the keys that a structure must have.
type model struct {
	t          *testing.T
	options    Options
	random     *rand.Rand
	structure  Structure
	checkEvery int // operations

	keys       []int  // oldest first, until a key is removed from anywhere
	has        []bool // by key, for all that were ever added
	removed    []int  // the last few keys that may return
	operations int
}

// maxRemoved is how many removed keys may return.
const maxRemoved = 8

func (m *model) resize(size int, by order) {
	for len(m.keys) < size {
		m.add()
	}
	for len(m.keys) > size {
		m.remove(by)
	}
	m.compare()
	m.weigh()
}

func (m *model) replace(n int, by order) {
	for range n {
		m.remove(by)
		m.add()
	}
	m.compare()
	m.weigh()
}

func (m *model) add() {
	key := len(m.has)
	if len(m.removed) > 0 && m.random.IntN(4) == 0 {
		i := m.random.IntN(len(m.removed))
		key = m.removed[i]
		m.removed = slices.Delete(m.removed, i, i+1)
	} else {
		m.has = append(m.has, false)
	}
	m.structure.Add(key)
	m.keys, m.has[key] = append(m.keys, key), true
	m.changed(key)
}

func (m *model) remove(by order) {
	last := len(m.keys) - 1
	if by == anywhere {
		i := m.random.IntN(len(m.keys))
		m.keys[i], m.keys[last] = m.keys[last], m.keys[i]
	}
	var key int
	if by == oldest {
		key, m.keys = m.keys[0], m.keys[1:]
	} else {
		key, m.keys = m.keys[last], m.keys[:last]
	}
	m.structure.Remove(key)
	m.has[key] = false
	if m.options.Returns {
		if len(m.removed) == maxRemoved {
			m.removed = slices.Delete(m.removed, 0, 1)
		}
		m.removed = append(m.removed, key)
	}
	m.changed(key)
}

// changed follows each operation. It looks for the operation's key and for another one, which is there or was.
func (m *model) changed(key int) {
	if m.operations++; m.operations%m.checkEvery == 0 {
		m.check()
	}
	m.find(key)
	if m.operations%2 == 0 && len(m.keys) > 0 {
		m.find(m.keys[m.random.IntN(len(m.keys))])
	} else {
		m.find(1 + m.random.IntN(len(m.has)-1))
	}
}

func (m *model) find(key int) {
	if m.structure.Has != nil && m.structure.Has(key) != m.has[key] {
		m.fail("key %d is found: %t, want %t", key, !m.has[key], m.has[key])
	}
}

func (m *model) check() {
	if m.structure.Check == nil {
		return
	}
	if err := m.structure.Check(); err != nil {
		m.fail("%v", err)
	}
}

// compare compares all keys.
func (m *model) compare() {
	m.check()
	got, want := m.structure.Keys(), slices.Sorted(slices.Values(m.keys))
	if !m.options.Sorted {
		slices.Sort(got)
	}
	if !slices.Equal(got, want) {
		m.fail("the keys are %.300s, want %.300s", fmt.Sprint(got), fmt.Sprint(want))
	}
	for _, key := range m.keys[:min(len(m.keys), maxSteady)] {
		m.find(key)
	}
}

func (m *model) weigh() {
	if got, limit := Bytes(m.structure.Value), m.options.FixedBytes+m.options.BytesPerKey*len(m.keys); got > limit {
		m.fail("the structure keeps %d bytes, want at most %d", got, limit)
	}
}

func (m *model) fail(format string, args ...any) {
	m.t.Helper()
	m.t.Fatalf("with %d keys, after %d operations: %s", len(m.keys), m.operations, fmt.Sprintf(format, args...))
}
