package sequence

import "slices"

// A Watermark says up to which number the log has the requests of a process. As a record it has the refusals of the requests in its
// entry; one record may stand for several requests. As state it has all refusals after Received.
type Watermark struct {
	Origin
	Last     uint64
	Received uint64    // up to which number the sender has the outcomes
	Refusals []Refusal // by request
}

// Watermark returns the record for an admitted request.
func (h Header) Watermark(refusals []Refusal) Watermark {
	return Watermark{Origin: h.Origin, Last: h.Number, Received: h.Received, Refusals: refusals}
}

// A Fence is the record after which a shard takes no request that a member sent under a lease, or under an older one. It also ends
// the tenure of that lease.
type Fence struct{ Member, Lease uint64 }

// A Suspension is the record that fences a lease, and keeps its tenure (package visibility).
type Suspension struct {
	Fence
	Tenure uint64
}

// A Resumption is the record that a member which was away has a new lease.
type Resumption Fence

// Watermarks are the part of a shard's replicated state that has the watermark and the fence of each member. The zero value is empty.
type Watermarks struct {
	members []member // in the order of their first records
}

type member struct {
	Watermark
	fence uint64
	kept  uint64 // the tenure that has outlasted a fence; zero for none
	away  bool   // it has no lease after that fence
}

// Clone returns a copy that shares no memory with ws.
func (ws *Watermarks) Clone() Watermarks {
	members := slices.Clone(ws.members)
	for i := range members {
		members[i].Refusals = slices.Clone(members[i].Refusals)
	}
	return Watermarks{members}
}

// Len returns how many members have a watermark or a fence.
func (ws *Watermarks) Len() int { return len(ws.members) }

func (ws *Watermarks) find(number uint64) *member {
	for i := range ws.members {
		if ws.members[i].Member == number {
			return &ws.members[i]
		}
	}
	return nil
}

func (ws *Watermarks) findOrAdd(number uint64) *member {
	if ws.find(number) == nil {
		ws.members = append(ws.members, member{Watermark: Watermark{Origin: Origin{Member: number}}})
	}
	return ws.find(number)
}

// Advance applies a record, which it does not keep. The first one of a process replaces the watermark of its predecessor.
func (ws *Watermarks) Advance(record Watermark) {
	m := ws.findOrAdd(record.Member)
	if m.Process != record.Process {
		m.Watermark = Watermark{Origin: record.Origin}
	}
	m.Last, m.Received = record.Last, max(m.Received, record.Received)
	received := len(m.Refusals) - len(after(m.Refusals, m.Received))
	m.Refusals = append(slices.Delete(m.Refusals, 0, received), record.Refusals...)
}

// Of returns the watermark of a process. Its refusals are valid until the next Advance.
func (ws *Watermarks) Of(o Origin) Watermark {
	if m := ws.find(o.Member); m != nil && m.Process == o.Process {
		return m.Watermark
	}
	return Watermark{Origin: o}
}

// Fence applies a fence.
func (ws *Watermarks) Fence(f Fence) {
	m := ws.findOrAdd(f.Member)
	m.fence = max(m.fence, f.Lease)
	if m.kept <= f.Lease {
		m.kept, m.away = 0, false
	}
}

// Suspend applies a suspension, and reports whether it took effect.
func (ws *Watermarks) Suspend(s Suspension) bool {
	if ws.Fenced(s.Fence) {
		return false
	}
	m := ws.findOrAdd(s.Member)
	m.fence, m.kept, m.away = s.Lease, s.Tenure, true
	return true
}

// Resume applies a resumption, and reports whether it took effect.
func (ws *Watermarks) Resume(r Resumption) bool {
	if !ws.Away(r.Member) || ws.Fenced(Fence(r)) {
		return false
	}
	ws.find(r.Member).away = false
	return true
}

// keeps reports whether a fence would end a tenure that has outlasted an earlier fence.
func (ws *Watermarks) keeps(f Fence) bool {
	m := ws.find(f.Member)
	return m != nil && m.kept != 0 && m.kept <= f.Lease
}

// Away reports whether a member has a tenure, and its newest lease is fenced.
func (ws *Watermarks) Away(member uint64) bool {
	m := ws.find(member)
	return m != nil && m.away
}

// Ended reports whether a tenure of a member has ended. Zero, which is no tenure, has always ended.
func (ws *Watermarks) Ended(member, tenure uint64) bool {
	return tenure == 0 || ws.Fenced(Fence{member, tenure}) && ws.find(member).kept != tenure
}

// Fenced reports whether a fence, or one of a later lease, was applied. Zero, which is no lease, is always fenced.
func (ws *Watermarks) Fenced(f Fence) bool {
	m := ws.find(f.Member)
	return f.Lease == 0 || m != nil && f.Lease <= m.fence
}

// after returns the refusals of the requests after one.
func after(refusals []Refusal, request uint64) []Refusal {
	for len(refusals) > 0 && refusals[0].Request <= request {
		refusals = refusals[1:]
	}
	return refusals
}
