package visibility

import (
	"slices"
	"time"
)

// A Request asks the leader of group 0 for a lease, or for its renewal.
type Request struct {
	Process
	Sent   time.Duration // by the holder's clock
	Renews uint64        // the number of the lease that the holder takes for its own; such a request begins no other one
	Silent []uint64      // the members that it does not hear; see SilenceTimeout
}

// A Grant answers a request.
type Grant struct {
	Process
	Sent      time.Duration // of the request
	Number    uint64
	Extension Extension
}

// A Grantor begins, renews and ends leases for one term of a leader of group 0. The leader makes it when it has applied all entries of
// earlier terms, and must not call it once it is deposed. Its methods get the leases as applied.
type Grantor struct {
	timers      []timer // one for each member with a listed or proposed lease
	connections connections
}

type timer struct {
	Lease                  // with the newest state and extension that were proposed; without a number until it is listed
	ends     time.Duration // when all grants have run out at the holder
	renewed  time.Duration // when the last grant was made
	patience time.Duration // for how long after that the lease stays listed; see SetPatience
	wanted   Extension     // see Extend
	excused  bool          // since the last grant; see Excuse

	absence time.Duration // see SetAbsence
	lapsed  time.Duration // since when the process has been away, or this leader has known that
	returns bool          // the process is away, and has asked for a lease
	resumed bool          // that lease was proposed
}

// due returns the state that must be proposed next; zero for none.
func (t *timer) due(listed Lease, now time.Duration, fenced func(Lease) bool) State {
	runOut := t.State == Held && t.Number != 0 && now >= max(t.ends, t.renewed+t.patience)
	switch {
	case t.State == 0:
		return Held
	case runOut && t.absence > 0:
		return Lapsed
	case runOut, t.State == Away && listed.State == Away && now >= t.lapsed+t.absence:
		return Ended
	case t.State == Lapsed && fenced(t.Lease):
		return Away
	case t.State == Ended && fenced(t.Lease):
		return Fenced
	}
	return 0
}

// respect keeps the lease for as long as a grant with an extension lasts, if it is made now.
func (t *timer) respect(e Extension, now time.Duration) {
	t.ends = max(t.ends, now+e.lengthen(leaseTimeout))
}

// mayProposeExtension reports whether the wanted extension can be proposed. Only one change is under way at a time, so every
// later leader finds either the listed or the proposed extension. A shorter extension must cover the rest of all grants.
func (t *timer) mayProposeExtension(listed Lease, now time.Duration) bool {
	return t.wanted != t.Extension && listed.Extension == t.Extension && t.ends <= now+t.wanted.lengthen(leaseTimeout)
}

// Grant handles a request for a lease, after a ReadIndex of group 0 that began when the request had arrived. That proves that any later leader
// begins after the request was sent. A member without a lease gets no grant yet: the next Tick begins one.
func (g *Grantor) Grant(r Request, leases Leases, now time.Duration) (Grant, bool) {
	g.follow(leases, now)
	g.connections.note(r, now)
	switch t := g.find(r.Member); {
	case g.connections.yields(), t == nil && r.Renews != 0:
	case t == nil:
		g.timers = append(g.timers, timer{Lease: Lease{Process: r.Process}})
	case t.Process == r.Process && t.State == Away:
		t.returns = t.returns || r.Renews == 0
	case t.Process == r.Process && t.Number != 0 && t.State == Held:
		listed, _ := leases.Of(t.Process)
		extension := min(t.wanted, t.Extension, listed.Extension)
		t.renewed, t.excused = now, false
		t.respect(extension, now)
		return Grant{r.Process, r.Sent, t.Number, extension}, true
	}
	return Grant{}, false
}

// SetPatience sets how many times longer than usual the grantor waits for the renewal of a lease. That does not lengthen the grants, but
// the holder can renew its lease after a grant has run out.
func (g *Grantor) SetPatience(p Process, times int, leases Leases, now time.Duration) {
	g.follow(leases, now)
	if t := g.find(p.Member); t != nil && t.Process == p {
		t.patience = leaseTimeout * time.Duration(times)
	}
}

// SetAbsence sets for how long a process may be away after its lease has lapsed. With zero, which is the default, its tenure ends with the lease.
func (g *Grantor) SetAbsence(p Process, d time.Duration, leases Leases, now time.Duration) {
	g.follow(leases, now)
	if t := g.find(p.Member); t != nil && t.Process == p {
		t.absence = d
	}
}

// Excuse starts the timers again, as a new leader would, because this leader hears no majority and so can renew nothing. It does that once
// between two grants, so a lease still ends if the leader can commit without the silent members.
func (g *Grantor) Excuse(leases Leases, now time.Duration) {
	g.follow(leases, now)
	for i := range g.timers {
		if t := &g.timers[i]; !t.excused {
			t.excused = true
			t.respect(0, now)
			t.lapsed = now
		}
	}
}

// NoteStall keeps each lease for two timeouts after its last grant, because this leader gets no confirmation of its term. It may still hear
// the members, if only its own messages are lost.
func (g *Grantor) NoteStall(leases Leases, now time.Duration) {
	g.follow(leases, now)
	for i := range g.timers {
		t := &g.timers[i]
		t.respect(0, t.renewed+leaseTimeout)
	}
}

// Extend sets the extension that the grants of a process should have. Tick proposes it, and a longer one takes effect when it is listed.
func (g *Grantor) Extend(p Process, e Extension, leases Leases, now time.Duration) {
	g.follow(leases, now)
	if t := g.find(p.Member); t != nil && t.Process == p {
		t.wanted = e
	}
}

// Release lets the next Tick end the lease and the tenure of a process that no longer uses it, and asks for no renewal.
func (g *Grantor) Release(p Process, leases Leases, now time.Duration) {
	g.follow(leases, now)
	if t := g.find(p.Member); t != nil && t.Process == p {
		t.ends, t.patience, t.absence, t.returns = now, 0, 0, false
	}
}

// Tick returns the records to propose, each in an entry of its own. They are returned once, so only the end of the leadership may lose
// them. Fenced reports whether every shard has committed the fence that the state of a lease asks for.
func (g *Grantor) Tick(leases Leases, now time.Duration, fenced func(Lease) bool) (records []Lease) {
	g.follow(leases, now)
	for i := range g.timers {
		t := &g.timers[i]
		listed, _ := leases.Of(t.Process)
		switch next := t.due(listed, now, fenced); {
		case t.resumed:
			continue
		case t.returns && t.State == Away && listed.State == Away:
			t.resumed = true
			records = append(records, t.next())
			continue
		case next == Away: // the process cannot return earlier, however long the fences have taken
			t.State, t.lapsed = next, now
		case next != 0:
			t.State = next
		case t.State == Held && t.Number != 0 && t.mayProposeExtension(listed, now):
			if t.wanted > t.Extension { // a deposed leader that has proposed the same extension may see it listed, and grant it
				t.respect(t.wanted, now)
			}
			t.Extension = t.wanted
		default:
			continue
		}
		records = append(records, t.Lease)
	}
	return records
}

// follow gives each listed lease a timer. A new one runs for the whole time, because an earlier leader may just have renewed the lease.
func (g *Grantor) follow(leases Leases, now time.Duration) {
	g.timers = slices.DeleteFunc(g.timers, func(t timer) bool {
		l, _ := leases.Of(t.Process)
		return t.Number != l.Number
	})
	for _, l := range leases {
		if g.find(l.Member) == nil {
			g.timers = append(g.timers, timer{Lease: l, ends: now + l.Extension.lengthen(leaseTimeout), renewed: now, lapsed: now})
		}
	}
}

func (g *Grantor) find(member uint64) *timer {
	if i := slices.IndexFunc(g.timers, func(t timer) bool { return t.Member == member }); i >= 0 {
		return &g.timers[i]
	}
	return nil
}
