package raftgroup_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// machine is the state of a stage's replica. An entry "name" or "name padding" is a body, which stays in the log until an
// entry "-name" settles it.
type machine struct {
	group    *raftgroup.Group
	bodies   []body           // oldest first
	outcomes map[string]error // of this process's proposals, by name
	repaired []uint64
}

type body struct {
	name  string
	index uint64
	size  int
}

func nameOf(data string) string {
	name, _, _ := strings.Cut(data, " ")
	return name
}

// padded returns some entries of about a size, named b0, b1 and so on.
func padded(count, size int) (entries []string) {
	for i := range count {
		entries = append(entries, fmt.Sprintf("b%d %s", i, strings.Repeat(".", size)))
	}
	return entries
}

func (m *machine) Apply(e raftgroup.Entry, tag any) {
	if tag != nil {
		m.outcomes[tag.(string)] = nil
	}
	name, settles := strings.CutPrefix(nameOf(string(e.Data)), "-")
	if !settles {
		m.put(body{name, e.Index, len(e.Data)})
	} else if i := slices.IndexFunc(m.bodies, func(b body) bool { return b.name == name }); i >= 0 {
		m.group.Entries.AddLive(m.bodies[i].index, -int64(m.bodies[i].size))
		m.bodies = slices.Delete(m.bodies, i, i+1)
	}
}

func (m *machine) put(b body) {
	m.bodies = append(m.bodies, b)
	m.group.Entries.AddLive(b.index, int64(b.size))
}

func (m *machine) Dropped(tag any, err error) { m.outcomes[tag.(string)] = err }

func (m *machine) Restore(g *raftgroup.Group, r *raftgroup.CheckpointReader) error {
	for m.group, m.bodies = g, nil; r.More() && r.Err() == nil; {
		m.put(body{r.Text(), r.Uvarint(), int(r.Uvarint())})
	}
	return r.Err()
}

func (m *machine) Capture() func(*raftgroup.CheckpointWriter) error {
	bodies := slices.Clone(m.bodies)
	return func(w *raftgroup.CheckpointWriter) error {
		for _, b := range bodies {
			w.Text(b.name)
			w.Uvarint(b.index)
			w.Uvarint(uint64(b.size))
		}
		return nil
	}
}

func (m *machine) describe() raftgroup.Bodies {
	return raftgroup.Bodies{
		Each: func(first, last uint64, fn func(index uint64, at uint32, bytes int64)) {
			for _, b := range m.bodies {
				if first <= b.index && b.index <= last {
					fn(b.index, 0, int64(b.size))
				}
			}
		},
		Length:   func(data []byte) (int, error) { return len(data), nil },
		Repaired: func(index uint64) { m.repaired = append(m.repaired, index) },
	}
}
