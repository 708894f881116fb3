package sim

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// store is the workload that treats the log as a shard does: commands put bodies, which stay in the log, and settle them.
type store struct {
	w        *world
	groups   []storeHistory
	outcomes []outcome // of the proposals, by their serial numbers
	backlog  int       // how many bodies clients leave in a group
}

// storeHistory is the state of a group according to the first node that applied each entry.
type storeHistory struct {
	digests map[uint64]uint64 // by index
	live    map[uint64]uint64 // serial numbers, by the ids of bodies
}

type outcome uint8

const (
	open outcome = iota
	committed
	refused // its proposer was told that no replica applies it
)

func newStore(w *world) *store {
	s := &store{w: w, groups: make([]storeHistory, w.settings.groups), backlog: pick(w.rng, 4, 20, 80)}
	for i := range s.groups {
		s.groups[i] = storeHistory{digests: make(map[uint64]uint64), live: make(map[uint64]uint64)}
	}
	return s
}

// storeApp has the machines of one process.
type storeApp struct {
	*store
	process  *process
	machines []*machine
}

func (s *store) start(p *process) app {
	a := &storeApp{store: s, process: p}
	for id := range s.groups {
		a.machines = append(a.machines, &machine{app: a, id: id})
	}
	return a
}

func (a *storeApp) options(group int) raftgroup.GroupOptions {
	m := a.machines[group]
	return raftgroup.GroupOptions{Machine: m, Leading: m.leading, LazyCommit: a.w.o.Seed%4 == 0, Bodies: raftgroup.Bodies{Each: m.eachBody, Length: commandLength}}
}

// eagerness is higher beside other calls, and while earlier proposals wait: there a leadership may just be ending.
func (a *storeApp) eagerness(group, calls int) int {
	switch m := a.machines[group]; {
	case !m.leads:
		return 1
	case calls > 0 && a.w.weather.stormy && len(m.pending) < 8:
		return 2 * a.w.settings.load
	}
	return a.w.settings.load
}

func (a *storeApp) act(group int) {
	switch m, n := a.machines[group], a.w.rng.IntN(10); {
	case n == 0 || n < 5 && !m.leads:
		m.readIndex()
	case n == 1 || !m.leads:
		m.readSome()
	default:
		m.propose()
	}
}

// advanced checks that no proposal outlives the first entry of a later leader.
func (a *storeApp) advanced(group int) {
	m, newest := a.machines[group], a.w.history.groups[group].newest
	if len(m.pending) > 0 && m.pending[0].term < newest.term && !bugs.MatchByOrder && m.group().Applied() >= newest.index {
		a.w.violated("a proposal of term %d waits on %s, which has applied the first entry of term %d in group %d",
			m.pending[0].term, a.process.address, newest.term, group)
	}
}

func (a *storeApp) tick()       {}
func (a *storeApp) receive(any) {}

func (s *store) unrest() string {
	for _, p := range s.w.members() {
		for _, m := range p.app.(*storeApp).machines {
			if len(m.pending) > 0 || m.reads > 0 {
				return fmt.Sprintf("%d proposals and %d reads of group %d wait on %s", len(m.pending), m.reads, m.id, p.address)
			}
			for _, b := range m.bodies {
				if err := m.read(b); err != nil {
					return fmt.Sprintf("%s: %v", p.address, err)
				}
			}
		}
	}
	return ""
}

// verify checks that every member has the bodies that were committed and not settled, and counts their bytes right.
func (s *store) verify() {
	s.rot()
	for _, p := range s.w.members() {
		for _, m := range p.app.(*storeApp).machines {
			live := s.groups[m.id].live
			for _, b := range m.bodies {
				if _, is := live[b.id]; !is {
					s.w.violated("settled body %d of group %d is back on %s", b.id, m.id, p.address)
				}
			}
			if len(m.bodies) != len(live) {
				s.w.violated("%s has %d of the %d bodies of group %d", p.address, len(m.bodies), len(live), m.id)
			}
			m.audit()
		}
	}
}

// rot damages another entry on each member. All must get it back from their peers.
func (s *store) rot() {
	members, group := s.w.members(), s.w.rng.IntN(len(s.groups))
	if len(members) == 1 || slices.ContainsFunc(members, func(p *process) bool { return p.disk.damaged }) {
		return
	}
	bodies := slices.CompactFunc(slices.Clone(members[0].app.(*storeApp).machines[group].bodies), func(a, b body) bool { return a.index == b.index })
	for i, b := range bodies[:min(len(bodies), len(members))] {
		if members[i].rot(appendCommand(nil, put, b.id, b.serial)[1:]) {
			s.w.note("rotten bodies", members[i].node)
		}
	}
	s.w.await("damaged entries are not repaired", s.w.unrest)
}

// proposal is the tag of an entry.
type proposal struct {
	serial, term uint64
	ahead        bool // the leader has counted it already
}

// propose proposes an entry that puts some bodies and settles others.
func (m *machine) propose() {
	w, g := m.app.w, m.group()
	if g.Congested() {
		return
	}
	p := &proposal{serial: uint64(len(m.app.outcomes)), term: g.Term(), ahead: true}
	m.app.outcomes = append(m.app.outcomes, open)
	data, puts, kind := binary.LittleEndian.AppendUint64([]byte{0}, p.serial), w.rng.IntN(3), byte(put)
	if m.app.process.version == newVersion && (m.app.process.catalogue.roster.Level == newVersion || w.o.InjectedBugs.IgnoreLevel) {
		kind = newPut
	}
	for i := range uint64(puts) {
		data = appendCommand(data, kind, m.nextID+i, p.serial)
	}
	for i := w.rng.IntN(2 + 3*len(m.bodies)/m.app.backlog); i > 0 && len(m.bodies) > 0; i-- {
		data = appendCommand(data, settle, pick(w.rng, m.bodies...).id, p.serial)
	}
	if g.Propose(raftgroup.Proposal{Data: data, Essential: puts == 0, Tag: p}) != nil {
		m.app.outcomes[p.serial] = refused
		return
	}
	m.pending, m.nextID = append(m.pending, p), m.nextID+uint64(puts)
	m.entries++
	m.ahead++
}

// readIndex checks that a read covers every entry that any node had applied before it.
func (m *machine) readIndex() {
	w := m.app.w
	before := w.history.groups[m.id].applied
	done := func(index uint64, err error) {
		if m.reads--; err != nil {
			return
		}
		if w.report["reads"]++; index < before {
			w.violated("a read on %s gets index %d of group %d, after %d was applied", m.app.process.address, index, m.id, before)
		}
	}
	if m.reads++; m.leads && w.o.InjectedBugs.NoQuorumReads {
		done(m.group().Applied(), nil)
		return
	}
	m.group().ReadIndex(done)
}

// readSome reads bodies. One that is not settled must be there, unless the disk is damaged.
func (m *machine) readSome() {
	for range min(4, len(m.bodies)) {
		b := pick(m.app.w.rng, m.bodies...)
		_, live := m.app.groups[m.id].live[b.id]
		err := m.read(b)
		if released := errors.Is(err, raftgroup.ErrReleased); released && live || !released && err != nil && !m.app.process.disk.damaged {
			m.app.w.violated("%s: %v", m.app.process.address, err)
		}
	}
	m.audit()
}

// read reads a body. Wrong bytes are a violation whatever has happened to the disk.
func (m *machine) read(b body) error {
	defer m.group().Entries.EndRead()
	entry, err := m.group().Entries.Read(b.index)
	var data []byte
	if err == nil {
		data, err = entry.At(b.at)
	}
	if err != nil {
		return fmt.Errorf("body %d of group %d: %w", b.id, m.id, err)
	}
	if len(data) == 0 || !bytes.HasPrefix(data, appendCommand(nil, data[0], b.id, b.serial)) {
		m.app.w.violated("body %d of group %d has other bytes on %s", b.id, m.id, m.app.process.address)
	}
	return nil
}

func (m *machine) audit() {
	if err := m.group().Entries.Audit(); err != nil && m.group().Err() == nil {
		m.app.w.violated("%s, group %d: %v", m.app.process.address, m.id, err)
	}
}
