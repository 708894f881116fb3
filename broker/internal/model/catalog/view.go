package catalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// A View is the objects of one revision. Taking it copies only pointers, and it stays valid when the state changes, so that sorting
// and encoding hold up no change. It is not safe for concurrent use.
type View struct {
	Revision uint64
	steps    []step // that put the objects, in no order
}

// View returns the objects of a kind; an empty kind means all.
func (s *State) View(kind object.Kind) View {
	v := View{Revision: s.revision}
	if kind == "" {
		v.steps = make([]step, 0, len(s.objects))
	}
	for k, objects := range s.byKind {
		if kind == "" || k == kind {
			v.steps = slices.Grow(v.steps, len(objects))
			for o, life := range objects {
				v.steps = append(v.steps, step{Put: o, Lifetime: life})
			}
		}
	}
	return v
}

// List is View.List for the objects of a kind.
func (s *State) List(owner string, kind object.Kind) []object.Object { return s.View(kind).List(owner) }

// In returns the objects of a kind that are in no other virtual host, in no order and without transient ones. They must not be modified.
func (s *State) In(vhost string, kind object.Kind) []*object.Object {
	ofKind, ofHost := s.byKind[kind], s.children[object.Key{Kind: object.KindVirtualHost, Name: vhost}]
	if kind.InVirtualHost() && len(ofHost) < len(ofKind) {
		found := make([]*object.Object, 0, len(ofHost))
		for k := range ofHost {
			if k.Kind == kind && s.transient[k] == nil {
				found = append(found, s.objects[k])
			}
		}
		return found
	}
	found := make([]*object.Object, 0, len(ofKind))
	for o, life := range ofKind {
		if life == nil && (!kind.InVirtualHost() || o.VirtualHost == vhost) {
			found = append(found, o)
		}
	}
	return found
}

// Count returns how many objects of a kind there are, transient ones included.
func (s *State) Count(kind object.Kind) int { return len(s.byKind[kind]) }

func sorted(steps []step) []step {
	slices.SortFunc(steps, func(a, b step) int { return a.Put.Key.Compare(b.Put.Key) })
	return steps
}

// List returns objects in dependency order, without transient ones; an empty owner means all.
func (v View) List(owner string) []object.Object {
	return v.Select(owner, func(object.Key) bool { return true })
}

// Select is List of the objects for whose key wanted returns true.
func (v View) Select(owner string, wanted func(object.Key) bool) (out []object.Object) {
	chosen := slices.DeleteFunc(slices.Clone(v.steps), func(st step) bool {
		return st.Lifetime != nil || owner != "" && st.Put.Owner != owner || !wanted(st.Put.Key)
	})
	out = slices.Grow(out, len(chosen))
	for _, st := range sorted(chosen) {
		out = append(out, *st.Put)
	}
	return out
}

// All returns the creation of every object, transient ones included, in dependency order.
func (v View) All() []Change {
	all := make([]Change, len(v.steps))
	for i, st := range sorted(v.steps) {
		all[i] = Change{Revision: st.Put.Revision, After: st.Put, Lifetime: st.Lifetime}
	}
	return all
}

// snapshot is the whole state. Format is raised when older versions cannot read it.
type snapshot struct {
	Format    int              `json:"format"`
	Revision  uint64           `json:"revision"`
	Objects   []*object.Object `json:"objects"`
	Transient []step           `json:"transient,omitempty"`
}

const snapshotFormat = 1

// Snapshot encodes a view of all kinds; Restore is the reverse.
func (v View) Snapshot() []byte {
	n := snapshot{Format: snapshotFormat, Revision: v.Revision}
	for _, st := range sorted(v.steps) {
		if st.Lifetime == nil {
			n.Objects = append(n.Objects, st.Put)
		} else {
			n.Transient = append(n.Transient, st)
		}
	}
	b, err := json.Marshal(n)
	if err != nil {
		panic(fmt.Sprintf("catalogue contains invalid JSON: %v", err))
	}
	return b
}

// Restore replaces the state by a snapshot. A snapshot that cannot be read changes nothing.
func (s *State) Restore(encoded []byte) error {
	var n snapshot
	if err := json.Unmarshal(encoded, &n); err != nil {
		return fmt.Errorf("decode catalogue snapshot: %w", err)
	}
	if n.Format != snapshotFormat {
		return fmt.Errorf("catalogue snapshot has format %d, this version reads %d", n.Format, snapshotFormat)
	}
	if slices.Contains(n.Objects, nil) || slices.ContainsFunc(n.Transient, func(st step) bool { return st.Put == nil || st.Lifetime == nil }) {
		return errors.New("catalogue snapshot: an object is incomplete")
	}
	*s = *New()
	s.revision = n.Revision
	for _, o := range n.Objects {
		s.link(o, nil)
	}
	for _, st := range n.Transient {
		s.link(st.Put, st.Lifetime)
	}
	return nil
}
