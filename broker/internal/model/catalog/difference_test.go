package catalog

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// TestChangesTo follows the changes between random states. No object may exist without those that it refers to.
func TestChangesTo(t *testing.T) {
	for seed := range uint64(100) {
		g := &generator{t: t, Rand: rand.New(rand.NewPCG(seed, 2))} //nolint:gosec // reproducible
		earlier, later := New(), New()
		g.advance(later, 20)
		if err := earlier.Restore(later.Snapshot()); err != nil {
			t.Fatal(err)
		}
		g.advance(later, g.IntN(20))
		for _, c := range earlier.ChangesTo(later) {
			earlier.follow(t, c)
		}
		if earlier.revision = later.revision; !bytes.Equal(earlier.Snapshot(), later.Snapshot()) {
			t.Errorf("seed %d: the changes lead to another state", seed)
		}
	}
}

func (g *generator) advance(s *State, plans int) {
	for range plans {
		p, err := s.Plan(Anyone, g.changes(), plain)
		if err == nil && p.Command != nil {
			_, err = s.Apply(p.Command)
		}
		if err != nil {
			g.t.Fatal(err)
		}
	}
}

func (s *State) follow(t *testing.T, c Change) {
	k := c.Object().Key
	if s.objects[k] != c.Before || c.After == nil && len(s.children[k]) > 0 || c.Before != nil && c.After != nil && c.Before.ID != c.After.ID {
		t.Fatalf("the change of %s does not fit", k)
	}
	if c.Before != nil {
		delete(s.objects, k)
		s.unlink(c.Before)
	}
	if c.After == nil {
		return
	}
	for _, parent := range parents(c.After) {
		if s.objects[parent] == nil {
			t.Fatalf("%s comes before %s", k, parent)
		}
	}
	s.objects[k] = c.After
	s.link(c.After, nil)
}
