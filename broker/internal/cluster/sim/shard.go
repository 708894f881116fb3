package sim

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// shard is one replica's state of the workload routing.
type shard struct {
	router *router
	id     int

	subscribed set
	holder     holder // of its client id
	watermarks sequence.Watermarks
	leases     visibility.Leases // in group 0

	// Only a leader has these.
	admission *sequence.Admission
	grantor   *visibility.Grantor // in group 0
}

// An entry is its kind and one record.
const (
	kindRequest = 1 + iota
	kindFence
	kindLease
	kindSuspension
	kindResumption
)

// requestEntry is a request with the leader's decision.
type requestEntry struct {
	serial, lease uint64
	refused       uint64 // one bit for each message
	watermark     sequence.Watermark
}

func (e *requestEntry) encode() []byte {
	data := []byte{kindRequest}
	for _, n := range [...]uint64{e.serial, e.lease, e.refused} {
		data = binary.LittleEndian.AppendUint64(data, n)
	}
	return e.watermark.Append(data)
}

func (e *requestEntry) decode(data []byte) error {
	u64 := binary.LittleEndian.Uint64
	e.serial, e.lease, e.refused = u64(data), u64(data[8:]), u64(data[16:])
	_, err := e.watermark.Decode(data[24:])
	return err
}

// forwarded is a request on its way to a leader.
type forwarded struct {
	group   int
	header  sequence.Header
	request *request
	void    bool // its claim is lost
}

// response is on its way back.
type response struct {
	group int
	sequence.Response
}

func (s *shard) group() *raftgroup.Group { return s.router.process.owners[s.id].group }

func (s *shard) leading(leads bool) {
	if s.admission, s.grantor = nil, nil; !leads {
		return
	}
	s.admission = sequence.NewAdmission(s.group().Term(), &s.watermarks)
	if s.id == 0 {
		s.grantor = new(visibility.Grantor)
	}
}

// propose proposes an entry. Only the end of the leadership may lose it.
func (s *shard) propose(data []byte) {
	err := s.group().Propose(raftgroup.Proposal{Data: data, Essential: true, Tag: s})
	if err != nil && !errors.Is(err, raftgroup.ErrNotLeading) && s.group().Err() == nil {
		s.router.w.violated("%s cannot propose in group %d: %v", s.router.process.address, s.id, err)
	}
}

// admit handles a request.
func (s *shard) admit(f forwarded) {
	if s.admission == nil {
		return
	}
	w := s.router.w
	switch s.admission.Admit(f.header) {
	case sequence.Dropped:
		if s.watermarks.Fenced(sequence.Fence{Member: f.header.Member, Lease: f.header.Lease}) {
			w.report["fenced requests"]++
		}
	case sequence.Duplicate:
		w.report["duplicate requests"]++
		s.respond(f.header.Origin)
	case sequence.Admitted:
		s.propose(s.decide(f).encode())
	}
}

// The reasons of refusals.
const (
	queueFull = iota
	staleRoutes
	claimLost
)

// decide refuses the messages with stale routes. Now and then a queue is full, which another leader could not know.
func (s *shard) decide(f forwarded) *requestEntry {
	w, reason := s.router.w, uint64(queueFull)
	if c := w.o.InjectedBugs; f.request.routed != f.header.Lease && !c.KeepStaleRoutes && !c.CheckLeaseEarly && !c.IgnoreLeaseNumber {
		reason = staleRoutes
	}
	e := &requestEntry{serial: f.request.serial, lease: f.header.Lease, watermark: f.header.Watermark(nil)}
	if c := f.request.claim; c != nil && (f.void || s.admission.Ended(c.member, c.tenure)) {
		e.refused, e.watermark.Refusals = 1, []sequence.Refusal{{Request: f.header.Number, Reason: claimLost}}
	}
	for i := range uint64(len(f.request.messages)) {
		if reason == staleRoutes || w.chance(10) {
			e.refused |= 1 << i
			e.watermark.Refusals = append(e.watermark.Refusals, sequence.Refusal{Request: f.header.Number, Token: i, Reason: reason})
		}
	}
	return e
}

func (s *shard) respond(to sequence.Origin) {
	r := sequence.Response{Term: s.group().Term(), Watermark: s.watermarks.Of(to)}
	r.Refusals = slices.Clone(r.Refusals)
	s.router.send(to.Member, response{s.id, r})
}

// grant handles the request for a lease.
func (s *shard) grant(r visibility.Request) {
	grantor := s.grantor
	if grantor == nil {
		return
	}
	s.group().ReadIndex(func(_ uint64, err error) {
		if err != nil || s.grantor != grantor {
			return
		}
		if g, ok := grantor.Grant(r, s.leases, s.router.now()); ok {
			s.router.send(r.Member, g)
		}
	})
}

// tick has a leader fence the leases that have ended, and that of group 0 change the leases.
func (s *shard) tick() {
	for _, l := range s.router.shards[0].leases {
		if s.admission != nil && !s.router.w.o.InjectedBugs.NoFence {
			s.followLease(l)
		}
	}
	if s.grantor == nil {
		return
	}
	for _, l := range s.leases {
		s.grantor.SetAbsence(l.Process, s.router.absenceOf(l), s.leases, s.router.now())
		s.grantor.Extend(l.Process, s.extensionFor(l), s.leases, s.router.now())
	}
	for _, l := range s.grantor.Tick(s.leases, s.router.now(), s.router.fenced) {
		s.propose(l.Append([]byte{kindLease}))
	}
}

// followLease proposes the record that the state of a lease asks for, unless the shard has it.
func (s *shard) followLease(l visibility.Lease) {
	f := sequence.Fence{Member: l.Member, Lease: l.Number}
	switch {
	case l.State == visibility.Ended && s.admission.Fence(f):
		s.propose(f.Append([]byte{kindFence}))
	case l.State == visibility.Lapsed && s.admission.Suspend(sequence.Suspension{Fence: f, Tenure: l.Tenure()}):
		s.propose(binary.LittleEndian.AppendUint64(f.Append([]byte{kindSuspension}), l.Tenure()))
	case l.State == visibility.Held && s.watermarks.Away(l.Member) && !s.router.w.chance(10): // as if the leader's catalogue were behind
	case l.State == visibility.Held && s.admission.Resume(sequence.Resumption(f)):
		s.propose(f.Append([]byte{kindResumption}))
	}
}

// applyFence applies a record of followLease.
func (s *shard) applyFence(kind byte, data []byte) error {
	var f sequence.Fence
	rest, err := f.Decode(data)
	switch kind {
	case kindSuspension:
		s.watermarks.Suspend(sequence.Suspension{Fence: f, Tenure: binary.LittleEndian.Uint64(rest)})
	case kindResumption:
		s.watermarks.Resume(sequence.Resumption(f))
	default:
		s.watermarks.Fence(f)
		if s.holder.member == f.Member && s.holder.tenure <= f.Lease {
			s.holder = holder{}
		}
	}
	return err
}

// extensionFor extends each lease during every fourth period, which differs between leaders. It does so only for every third seed,
// because fewer faults outlast a longer lease, and the fences need those faults.
func (s *shard) extensionFor(l visibility.Lease) visibility.Extension {
	const period = 3 * time.Second
	if s.router.w.o.Seed%3 == 0 && (uint64(s.router.now()/period)+l.Member+s.group().Term())%4 == 0 {
		return 1
	}
	return 0
}

func (s *shard) Apply(e raftgroup.Entry, tag any) {
	a := s.router
	first := a.w.history.applied(a.process, s.id, e)
	var err error
	switch data := e.Data[1:]; e.Data[0] {
	case kindRequest:
		err = s.applyRequest(e.Index, data, first, tag != nil)
	case kindFence, kindSuspension, kindResumption:
		err = s.applyFence(e.Data[0], data)
	case kindLease:
		var l visibility.Lease
		l, err = visibility.DecodeLease(data)
		if s.leases.Apply(e.Index, l); first {
			a.leaseChanged(e.Index, l)
		}
	}
	digest := crc32.ChecksumIEEE(s.encode())
	if first {
		a.digests[s.id][e.Index], a.holders[s.id] = digest, s.holder
	}
	if err != nil || a.digests[s.id][e.Index] != digest && !a.w.o.InjectedBugs.ForgetRefusals {
		a.w.violated("the state after entry %d of group %d differs on %s (%v)", e.Index, s.id, a.process.address, err)
	}
}

func (s *shard) applyRequest(index uint64, data []byte, first, own bool) error {
	var e requestEntry
	if err := e.decode(data); err != nil {
		return err
	}
	q := s.router.requests[e.serial]
	if first {
		s.router.tookEffect(q, s.id, e, index)
	}
	if q.claim != nil && e.refused == 0 {
		s.applyClaim(q, first)
	}
	if q.messages == nil && q.claim == nil {
		if s.subscribed &^= 1 << q.session; q.on {
			s.subscribed |= 1 << q.session
		}
	}
	if s.router.w.o.InjectedBugs.ForgetRefusals && !own {
		e.watermark.Refusals = nil
	}
	if s.watermarks.Advance(e.watermark); s.admission != nil {
		s.respond(e.watermark.Origin)
	}
	return nil
}

// Dropped has nothing to do: senders repeat their requests, and the next leader continues from its state.
func (s *shard) Dropped(any, error) {}

func (s *shard) encode() []byte {
	state := append(make([]byte, 0, 256), byte(s.subscribed))
	for _, n := range [...]uint64{s.holder.member, s.holder.tenure, s.holder.token} {
		state = binary.LittleEndian.AppendUint64(state, n)
	}
	return s.leases.Append(s.watermarks.Append(state))
}

func (s *shard) Capture() func(*raftgroup.CheckpointWriter) error {
	state := s.encode()
	return func(w *raftgroup.CheckpointWriter) error {
		w.Block(state)
		return nil
	}
}

func (s *shard) Restore(_ *raftgroup.Group, r *raftgroup.CheckpointReader) error {
	state := r.Block()
	if r.Err() != nil {
		return r.Err()
	}
	s.subscribed = set(state[0])
	u64 := binary.LittleEndian.Uint64
	s.holder = holder{u64(state[1:]), u64(state[9:]), u64(state[17:])}
	rest, err := s.watermarks.Decode(state[25:])
	if err == nil {
		s.leases, err = visibility.DecodeLeases(rest)
	}
	return err
}
