package sim

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// machine is one replica's state of the workload store. Like a shard, its leader gives the ids, and makes one change ahead of the log.
type machine struct {
	app *storeApp
	id  int
	g   *raftgroup.Group // while that is being made
	state

	leads   bool
	nextID  uint64
	ahead   uint64 // entries that state counts and the log has not committed
	pending []*proposal
	reads   int
}

// state follows from the log.
type state struct {
	bodies  []body // by id
	lastID  uint64
	entries uint64 // how many there were
	sum     uint64 // over the bodies
}

// body is the position of a command that puts one.
type body struct {
	id, serial, index uint64
	at                uint32
}

func (b body) hash() uint64 { return (b.id<<40 ^ b.index<<16 ^ uint64(b.at)) * 0x9e3779b97f4a7c15 }

// An entry is a zero, the serial number of its proposal, and commands. A command is its kind and the id of a body; those
// that put one go on with the serial number and some bytes that follow from the id.
const (
	put    = 1
	settle = 2
	newPut = 3 // of the new version

	entryHead   = 9
	commandHead = 9
)

func bodyLength(id uint64) int { return commandHead + 8 + int(id*2654435761>>8%400) }

func appendCommand(dst []byte, kind byte, id, serial uint64) []byte {
	start := len(dst)
	if dst = binary.LittleEndian.AppendUint64(append(dst, kind), id); kind == settle {
		return dst
	}
	for len(dst) < start+bodyLength(id) {
		dst = binary.LittleEndian.AppendUint64(dst, serial)
		serial = serial*6364136223846793005 + id
	}
	return dst[:start+bodyLength(id)]
}

func commandLength(data []byte) (int, error) {
	if data[0] == settle {
		return commandHead, nil
	}
	return bodyLength(binary.LittleEndian.Uint64(data[1:])), nil
}

func (m *machine) group() *raftgroup.Group {
	if m.g == nil {
		m.g = m.app.process.owners[m.id].group
	}
	return m.g
}

func (m *machine) Apply(e raftgroup.Entry, tag any) {
	w, past := m.app.w, &m.app.groups[m.id]
	serial, first := binary.LittleEndian.Uint64(e.Data[1:]), w.history.applied(m.app.process, m.id, e)
	m.change(e, first)
	if p, own := tag.(*proposal); own {
		if w.report["confirmed entries"]++; p.serial != serial {
			w.violated("entry %d of group %d confirms another proposal on %s", e.Index, m.id, m.app.process.address)
		}
		m.finish(p)
	}
	if m.app.outcomes[serial] == refused {
		w.violated("entry %d of group %d has a proposal that was refused", e.Index, m.id)
	}
	m.app.outcomes[serial] = committed
	digest := m.sum + m.lastID<<32 + m.entries - m.ahead
	if first {
		past.digests[e.Index] = digest
	} else if past.digests[e.Index] != digest {
		w.violated("the state after entry %d of group %d differs on %s", e.Index, m.id, m.app.process.address)
	}
}

// change applies the commands of an entry. First means that no node has applied it before.
func (m *machine) change(e raftgroup.Entry, first bool) {
	m.entries++
	for at := entryHead; at < len(e.Data); {
		kind, id := e.Data[at], binary.LittleEndian.Uint64(e.Data[at+1:])
		if kind == newPut && m.app.process.version == oldVersion {
			m.app.w.violated("%s cannot read entry %d of group %d", m.app.process.address, e.Index, m.id)
		}
		if kind == settle {
			m.settle(id, first)
			at += commandHead
			continue
		}
		m.put(body{id: id, serial: binary.LittleEndian.Uint64(e.Data[1:]), index: e.Index, at: uint32(at)}, first)
		at += bodyLength(id)
	}
}

func (m *machine) put(b body, first bool) {
	if b.id <= m.lastID {
		m.app.w.violated("id %d of group %d is given twice", b.id, m.id)
	}
	m.bodies, m.lastID, m.sum = append(m.bodies, b), b.id, m.sum+b.hash()
	m.group().Entries.AddLive(b.index, int64(bodyLength(b.id)))
	if first {
		m.app.groups[m.id].live[b.id] = b.serial
	}
}

func (m *machine) settle(id uint64, first bool) {
	i, found := slices.BinarySearchFunc(m.bodies, id, func(b body, id uint64) int { return cmp.Compare(b.id, id) })
	if found {
		m.group().Entries.AddLive(m.bodies[i].index, -int64(bodyLength(id)))
		m.sum -= m.bodies[i].hash()
		m.bodies = slices.Delete(m.bodies, i, i+1)
	}
	if first {
		delete(m.app.groups[m.id].live, id)
	}
}

// finish ends the wait for a proposal.
func (m *machine) finish(p *proposal) {
	i := slices.Index(m.pending, p)
	if i < 0 {
		m.app.w.violated("a proposal of group %d is answered twice on %s", m.id, m.app.process.address)
	}
	m.pending = slices.Delete(m.pending, i, i+1)
	if p.ahead {
		m.entries--
		m.ahead--
	}
}

func (m *machine) Dropped(tag any, err error) {
	p := tag.(*proposal)
	m.app.w.report["dropped proposals"]++
	m.finish(p)
	if !errors.Is(err, raftgroup.ErrNotLeading) {
		return
	}
	if m.app.outcomes[p.serial] == committed {
		m.app.w.violated("a committed proposal of group %d is refused on %s", m.id, m.app.process.address)
	}
	m.app.outcomes[p.serial] = refused
}

// leading is raftgroup.GroupOptions.Leading. A deposed leader builds its state from the log again.
func (m *machine) leading(leads bool) {
	if m.leads, m.nextID = leads, m.lastID+1; leads || m.ahead == 0 {
		return
	}
	m.ahead = 0
	for _, p := range m.pending {
		p.ahead = false
	}
	if m.app.w.o.InjectedBugs.KeepDeposed {
		return
	}
	m.app.w.report["rebuilt states"]++
	g := m.group()
	g.Entries.ResetLive()
	m.state = state{}
	g.Reread(func(r *raftgroup.CheckpointReader) error { //nolint:errcheck,gosec // it ends the replica
		err := m.Restore(g, r)
		if m.id == 0 {
			r.Block() // the roster
		}
		return err
	}, func(e raftgroup.Entry) {
		if e.Data[0] != rosterEntry {
			m.change(e, false)
		}
	})
}

func (m *machine) eachBody(first, last uint64, fn func(index uint64, at uint32, bytes int64)) {
	for _, b := range m.bodies {
		if first <= b.index && b.index <= last {
			fn(b.index, b.at, int64(bodyLength(b.id)))
		}
	}
}

func (m *machine) Restore(g *raftgroup.Group, r *raftgroup.CheckpointReader) error {
	m.g, m.state = g, state{entries: r.Uvarint()}
	last := r.Uvarint()
	for n := r.Uvarint(); n > 0 && r.Err() == nil; n-- {
		m.put(body{id: r.Uvarint(), serial: r.Uvarint(), index: r.Uvarint(), at: uint32(r.Uvarint())}, false)
	}
	m.lastID = last
	return r.Err()
}

func (m *machine) Capture() func(*raftgroup.CheckpointWriter) error {
	m.app.w.report["checkpoints"]++
	bodies, entries, last := slices.Clone(m.bodies), m.entries-m.ahead, m.lastID
	return func(w *raftgroup.CheckpointWriter) error {
		w.Uvarint(entries)
		w.Uvarint(last)
		w.Uvarint(uint64(len(bodies)))
		for _, b := range bodies {
			for _, n := range [...]uint64{b.id, b.serial, b.index, uint64(b.at)} {
				w.Uvarint(n)
			}
		}
		return nil
	}
}
