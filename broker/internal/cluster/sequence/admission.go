package sequence

// An Admission decides which requests a leader proposes. It is ahead of the log, and ends with the leadership.
type Admission struct {
	term     uint64
	proposed Watermarks // without refusals
}

// A Verdict says what a leader does with a request.
type Verdict uint8

// The verdicts of Admit.
const (
	// Dropped requests are for another term, follow a gap, or are fenced. Their sender repeats them.
	Dropped Verdict = iota
	// Duplicate requests were proposed before. The leader responds with the applied watermark.
	Duplicate
	// Admitted requests must be proposed with their Watermark, before any later request or fence. A leader that cannot carry
	// one out refuses its messages, and proposes the watermark all the same. It responds when that is applied.
	Admitted
)

// NewAdmission returns the admission of a leader that has applied all entries of earlier terms.
func NewAdmission(term uint64, applied *Watermarks) *Admission {
	a := &Admission{term: term}
	for _, m := range applied.members {
		m.Refusals = nil
		a.proposed.members = append(a.proposed.members, m)
	}
	return a
}

// Current reports whether a request is meant for this leader, and is not fenced.
func (a *Admission) Current(h Header) bool {
	return h.Term == a.term && !a.proposed.Fenced(Fence{h.Member, h.Lease})
}

// Ended reports whether the end of a tenure was proposed or applied.
func (a *Admission) Ended(member, tenure uint64) bool { return a.proposed.Ended(member, tenure) }

// Admit judges a request.
func (a *Admission) Admit(h Header) Verdict {
	if !a.Current(h) {
		return Dropped
	}
	switch last := max(a.proposed.Of(h.Origin).Last, h.Received); { // requests without an effect on the log need no watermark
	case h.Number <= last:
		return Duplicate
	case h.Number > last+1:
		return Dropped
	}
	a.proposed.Advance(h.Watermark(nil))
	return Admitted
}

// Fence drops the requests of an ended lease from now on. It reports whether the fence is new, and must be proposed.
func (a *Admission) Fence(f Fence) bool {
	if a.proposed.Fenced(f) && !a.proposed.keeps(f) {
		return false
	}
	a.proposed.Fence(f)
	return true
}

// Suspend is Fence for a lease that has lapsed.
func (a *Admission) Suspend(s Suspension) bool { return a.proposed.Suspend(s) }

// Resume reports whether a lease ends the absence of its member, so that the resumption must be proposed.
func (a *Admission) Resume(r Resumption) bool { return a.proposed.Resume(r) }
